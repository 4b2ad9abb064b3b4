// confirm.js: the question before a query that may destroy data, with the counts of its dry run.
import { $, el } from "./dom.js";
import { ApiError, dryRun } from "./api.js";
import { utcTimes } from "./influxql.js";
import { formatCount, table } from "./table.js";
import { formatTime } from "./time.js";

/** @typedef {import("./answer.js").Question} Question */

// A line for each parameter of the query, and for each time that is not in the user's zone.
/** @param {Question} question */
function describeTimes({ state: { zone }, query, options }) {
    const local = (/** @type {any} */ time) => `${formatTime(time, zone)} in ${zone}`;
    const bound = Object.entries(JSON.parse(options.params))
        .filter(([key]) => new RegExp(`\\$"?${key}\\b`).test(query))
        .map(([key, value]) => `$${key} is ${value.duration || local(Math.round(value / 1e6))}`);
    const typed = utcTimes(query).map(([literal, time]) => `${literal} is ${local(time)}`);
    if (typed.length) typed.unshift("Times without an offset are UTC:");
    return [...bound, ...new Set(typed)].join("\n");
}

// Returns whether the query is known to delete nothing.
/** @type {(question: Question, signal: AbortSignal) => Promise<boolean>} */
async function showCounts({ query, options }, signal) {
    const place = $("confirm-counts");
    place.replaceChildren(el("p", {}, "Counting…"));
    try {
        const counts = await dryRun(query, options, signal);
        const lines = (counts || []).map((c) => [c.policy, c.measurement, formatCount(c.values)]);
        if (!counts) place.replaceChildren();
        else if (!lines.length) place.replaceChildren(el("p", {}, "No value matches."));
        else place.replaceChildren(table(["policy", "measurement", "values to delete"], lines));
        return counts?.length === 0;
    } catch (e) {
        if (signal.aborted) return false;
        if (!(e instanceof ApiError)) throw e;
        place.replaceChildren(el("p", { className: "bad" }, "The dry run failed: " + e.message));
        return false;
    }
}

// Asks whether a query that the server has called a change may run. Returns the status for its
// success, or "" for no. The words also count within names and comments: a needless question is
// better than a missing one.
/** @param {Question} question */
export async function confirmChange(question) {
    if (!/DELETE|DROP|ALTER|INTO/i.test(question.query)) return "Done.";
    const dialog = $("confirm"),
        counting = new AbortController();
    $("confirm-query").textContent = question.query;
    $("confirm-times").textContent = describeTimes(question);
    $("confirm-database").textContent = question.options.db || "none";
    $("confirm-yes").disabled = true;
    dialog.showModal();
    const isEmpty = showCounts(question, counting.signal);
    isEmpty.then(() => counting.signal.aborted || ($("confirm-yes").disabled = false));
    const confirmed = await new Promise((resolve) => {
        $("confirm-yes").onclick = () => resolve(true);
        $("confirm-no").onclick = dialog.oncancel = question.signal.onabort = () => resolve(false);
    });
    counting.abort();
    dialog.close();
    return !confirmed ? "" : (await isEmpty) ? "No value matched the delete." : "Done.";
}
