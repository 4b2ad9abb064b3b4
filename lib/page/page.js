// page.js: starts the page, runs queries, and keeps the query in the address.
//
// The part behind "#" (db, q, last or from and to, refresh, view) is all that a link needs.
import { $, el, save } from "./dom.js";
import {
    ApiError,
    ChangeRefused,
    ask,
    explain,
    logOut,
    onLogin,
    rows,
    sheet,
    user,
} from "./api.js";
import { remember, setDatabase, setQuery, showEditor, showError } from "./editor.js";
import {
    amountsOf,
    groupsByTime,
    intervalOf,
    mayHoldPassword,
    measurementOf,
    pointsOf,
    usesRange,
    utcTimes,
} from "./influxql.js";
import {
    bounds,
    fromAddress,
    parameters,
    setRange,
    showOwnRange,
    showRange,
    step,
    toAddress,
} from "./range.js";
import { markPartial, pivot, prepareChart, resizeCharts, showChart, usual } from "./chart.js";
import { columnsOf, isAutomatic, preparePickers, split, withInterval } from "./pickers.js";
import { describeExpiry, schema, showTree } from "./tree.js";
import { showServer, hideServer } from "./server.js";
import { formatCount, formatTime, renewTables, tables, timeZone } from "./table.js";

// "Trusted types": the browser refuses every text that a script makes markup of, but for those that
// went through here. dygraphs writes the labels of its axes in that way: they stay text.
window.trustedTypes?.createPolicy("default", {
    createHTML: (text) => text.replace(/&/g, "&amp;").replace(/</g, "&lt;"),
});

let running = null; // ends the query under way
let repeatable = null; // the last {query, db}, unless it changes data or has a syntax error
let timer = 0; // of the next refresh
let overdue = false; // a refresh was left out because nobody could see it

const options = () => ({ db: $("database").value, params: parameters() });

/* ---- queries ---- */

// mayChange: the reader has pressed Run. A link or another range of time never changes data.
function run({ keepAddress = false, mayChange = false } = {}) {
    const query = $("query").value.trim();
    if (!query) return;
    showError("");
    $("status").textContent = "…";
    $("warnings").textContent = $("hints").textContent = "";
    showOwnRange(null);
    if (keepAddress) $("to-data").href = location.hash;
    else writeAddress(query);
    repeatable = { query, db: $("database").value };
    load(repeatable, { mayChange });
}

// Runs a query in place of the one under way, and shows its result, hints and range.
async function load({ query, db }, mode) {
    running?.abort();
    clearTimeout(timer);
    overdue = false;
    const { signal } = (running = new AbortController());
    try {
        const now = Date.now();
        const given = { db, params: parameters() };
        const outcome = await execute(query, given, mode, signal);
        if (!outcome) return;
        const { hints, range = null } = await explain(query, given, outcome, signal);
        if (!outcome.error) {
            const note = await attempt(() => describeExpiry(query, now - range?.from, db, signal));
            $("hints").textContent = (note || "") + hints;
            showOwnRange(usesRange(query) ? null : range);
            await attempt(async () => markPartial(await withData(range, query, db, signal)));
        } else if (hints && $("error").textContent) {
            // Typing removes the error, and then it must not come back.
            showError($("error").textContent.replace(outcome.error, (error) => error + hints));
        }
    } catch (e) {
        if (!signal.aborted) throw e;
    } finally {
        if (!signal.aborted) {
            running = null;
            scheduleRefresh();
        }
    }
}

// Narrows the range of clicked bars to where the data begins and ends, as after expiry.
async function withData(range, query, db, signal) {
    const { length } = intervalOf(query, step());
    if (!range?.from || !length || !split(query) || !amountsOf(query).includes(true)) return range;
    const params = parameters({ from: range.from - length, to: bounds().to + length });
    // A reading stands for the usual time until the next one, and is seldom on the dot.
    const edge = async (order, sign) => {
        const points = pointsOf(query, `ORDER BY time ${order} LIMIT 100`);
        const found = await rows(points, { db, params }, signal);
        const times = [...new Set(found.map((row) => Date.parse(row.time)))];
        const distance = usual(times.slice(1).map((t, i) => Math.abs(t - times[i])));
        return times[0] + sign * (distance ? distance + length / 100 : length / 20);
    };
    const [from, to] = await Promise.all([edge("ASC", -1), edge("DESC", 1)]);
    return { from: from > range.from ? from : range.from, to: to < range.to ? to : range.to };
}

// A line for each parameter of the query, and for each time that is not the reader's.
function describeTimes(query, params) {
    const local = (time) => `${formatTime(time)} in ${timeZone()}`;
    const bound = Object.entries(JSON.parse(params))
        .filter(([key]) => new RegExp(`\\$"?${key}\\b`).test(query))
        .map(([key, value]) => `$${key} is ${value.duration || local(Math.round(value / 1e6))}`);
    const typed = utcTimes(query).map(([literal, time]) => `${literal} is ${local(time)}`);
    if (typed.length) typed.unshift("Times without an offset are UTC:");
    return [...bound, ...new Set(typed)].join("\n");
}

// Whether a query that the server has called a change may run. The words also count within names
// and comments: a needless question is better than a missing one.
async function confirmChange(query, { db, params }, signal) {
    if (!/DELETE|DROP|ALTER|INTO/i.test(query)) return true;
    const dialog = $("confirm");
    $("confirm-query").textContent = query;
    $("confirm-times").textContent = describeTimes(query, params);
    $("confirm-database").textContent = db || "none";
    dialog.showModal();
    const confirmed = await new Promise((resolve) => {
        $("confirm-yes").onclick = () => resolve(true);
        $("confirm-no").onclick = dialog.oncancel = signal.onabort = () => resolve(false);
    });
    dialog.close();
    return confirmed;
}

// Returns {error} or {empty, tagged} for explain(), or null if the query waits for Run.
// `again` marks a refresh.
async function execute(query, given, { mayChange, again }, signal) {
    let began = performance.now();
    try {
        let changes = false;
        const answer = await ask(query, given, signal).catch(async (e) => {
            if (!(e instanceof ChangeRefused)) throw e;
            repeatable = null;
            if (!mayChange || !(await confirmChange(query, given, signal))) throw e;
            changes = true;
            began = performance.now();
            return ask(query, { ...given, read_only: false }, signal);
        });
        if (!again) remember(given.db, query);
        showAnswer(query, answer, performance.now() - began, again);
        if (changes) showDatabases();
        const error = answer.results.find((r) => r?.error)?.error;
        const empty = answer.results.every((r) => !r.series.length);
        // The server does not say how many rows a change has affected.
        if (changes && empty) $("status").textContent = error ? "" : "Done.";
        const hasTags = (s) => Object.values(s.tags || {}).every(Boolean);
        const tagged = !empty && answer.results.every((r) => r.series.every(hasTags));
        return error ? { error } : { empty, tagged };
    } catch (e) {
        if (signal.aborted || !(e instanceof ApiError)) throw e;
        if (e instanceof ChangeRefused) {
            $("status").textContent = mayChange
                ? "Cancelled. Nothing has changed."
                : "This query may change data. Read it before you press Run.";
            return null;
        }
        if (e.message.startsWith("error parsing query")) repeatable = null;
        $("status").textContent = "";
        showError(e.message);
        return { error: e.message };
    }
}

// The interval begins when a query has ended, so requests never overlap.
function scheduleRefresh() {
    const seconds = Number($("refresh").value);
    clearTimeout(timer);
    overdue = false;
    if (seconds && repeatable && !running) timer = setTimeout(refresh, 1000 * seconds);
}

// The query box is neither read nor written here: the user may be typing the next query.
function refresh() {
    overdue = document.hidden || $("data").hidden;
    if (!overdue) load(repeatable, { again: true });
}

function showAnswer(query, { results, cut }, took, again) {
    const all = results.flatMap((r) => r.series),
        count = all.reduce((n, s) => n + s.values.length, 0);
    // The alias of a clicked field hides its function.
    columnsOf(query).forEach(([, call, field, alias], i) => {
        if (field === alias) for (const s of all) s.columns[i + 1] = `${call}(${s.columns[i + 1]})`;
    });
    const range = bounds(),
        interval = intervalOf(query, step(range)),
        amounts = amountsOf(query);
    const bars = { ...interval, amounts, local: query.includes(`'${timeZone()}'`) };
    const hasBars = interval.length > 0 && amounts.includes(true);
    const lines = pivot(results, groupsByTime(query), hasBars ? bars : null),
        ranged = usesRange(query);
    // The first interval may begin before the range, and be longer than usual.
    const earliest = range.from - (1.1 * interval.length || step(range)),
        first = lines.data.find((row) => row[0] > earliest)?.[0] ?? range.from;
    showChart(lines, ranged ? { from: Math.min(first, range.from), to: range.to } : null, again);
    const messages = results.flatMap((r) => r.messages || []).map((m) => `${m.level}: ${m.text}`);
    $("warnings").textContent = [...new Set(messages)].join("\n");
    showError(
        results
            .map((r) => r.error)
            .filter(Boolean)
            .join("\n"),
    );
    const plural = (n, one, more) => `${formatCount(n)} ${n === 1 ? one : more}`;
    $("status").replaceChildren(
        `${plural(count, "row", "rows")} in ${formatCount(all.length)} series, ${Math.round(took)} ms`,
        cut ? "; the rest is left out" : "",
        lines.more ? `; ${lines.more} more lines are not drawn` : "",
        " ",
        count
            ? el(
                  "button",
                  { type: "button", id: "save", onclick: () => attempt(() => saveCsv(query)) },
                  "Save CSV",
              )
            : "",
        !count && ranged
            ? el(
                  "button",
                  { type: "button", id: "find", onclick: () => attempt(() => findData(query)) },
                  "Go to where the data is",
              )
            : "",
    );
    if (again) renewTables($("answer"), tables(results));
    else $("answer").replaceChildren(...tables(results));
}

// What the server refuses is shown as an error.
async function attempt(action) {
    try {
        return await action();
    } catch (e) {
        if (!(e instanceof ApiError)) throw e;
        showError(e.message);
    }
}

async function saveCsv(query) {
    const name = (measurementOf(query) || "answer").replace(/[^\p{L}\p{N}.-]+/gu, "_");
    save([...name].slice(0, 60).join("") + ".csv", await sheet(query, options()));
}

// Old data is outside of every range that ends now.
async function findData(query) {
    const always = { ...options(), params: parameters({ from: -9e12, to: 9e12 }) };
    const ends = await Promise.all(
        (pointsOf(query) ? ["ASC", "DESC"] : []).map((order) =>
            rows(pointsOf(query, `ORDER BY time ${order} LIMIT 1`), always),
        ),
    );
    const times = ends.flat().map((row) => Date.parse(row.time));
    if (times.length) setRange(Math.min(...times), Math.max(...times) + 1000);
    else $("status").textContent = "There is no data.";
}

/* ---- the address ---- */

function withRefresh(parts) {
    const address = new URLSearchParams(parts);
    if ($("refresh").value) address.set("refresh", $("refresh").value);
    else address.delete("refresh");
    return "#" + address;
}

function writeAddress(query) {
    const shown = mayHoldPassword(query) ? {} : { q: query };
    const address = withRefresh({ db: $("database").value, ...shown, ...toAddress() });
    if (address !== location.hash) history.pushState(null, "", address);
    $("to-data").href = address;
}

function readAddress() {
    const address = new URLSearchParams(location.hash.slice(1)),
        server = address.get("view") === "server";
    $("server").hidden = !server;
    $("data").hidden = server;
    document.body.classList.toggle("server", server);
    $("to-server").ariaCurrent = server ? "page" : null;
    $("to-data").ariaCurrent = server ? null : "page";
    hideServer();
    if (server) return showServer();
    resizeCharts();
    if (!address.has("q") || (location.hash === $("to-data").hash && $("answer").firstChild)) {
        if (overdue) refresh();
        return;
    }
    $("refresh").value = address.get("refresh");
    if ($("refresh").selectedIndex < 0) $("refresh").value = "";
    fromAddress(address);
    setQuery(address.get("q"), address.get("db"));
    run({ keepAddress: true });
}

/* ---- the start ---- */

function logIn(refusal) {
    const dialog = $("login"),
        form = dialog.querySelector("form");
    $("login-error").textContent = refusal;
    if (!dialog.open) dialog.showModal();
    return new Promise((resolve) => {
        form.onsubmit = (event) => {
            event.preventDefault();
            dialog.close();
            resolve([$("user").value, $("password").value]);
        };
        dialog.oncancel = (event) => event.preventDefault();
    });
}

function openMenu(open) {
    document.body.classList.toggle("menu", open);
    $("menu").setAttribute("aria-expanded", open);
}

async function showDatabases() {
    try {
        await showTree((database, query) => {
            setQuery(query, database);
            run();
        });
    } catch (e) {
        return showError(e.message);
    }
    const before = $("database").value;
    $("database").replaceChildren(...schema.databases.map((d) => el("option", { value: d }, d)));
    setDatabase(before || schema.databases.find((d) => d !== "_internal") || "");
    $("log-out").hidden = !user();
    $("log-out").textContent = `Log out ${user()}`;
}

onLogin(logIn);
showRange(() => {
    if (isAutomatic($("query").value)) setQuery(withInterval($("query").value));
    run();
});
preparePickers((edit) =>
    attempt(async () => {
        const before = $("query").value,
            query = await edit(before.trim());
        if ($("query").value !== before) return;
        setQuery(query);
        run();
    }),
);
showEditor(() => run({ mayChange: true }));
prepareChart((from, to) => usesRange($("query").value) && setRange(from, to));
$("ask").onsubmit = (event) => {
    event.preventDefault();
    run({ mayChange: true });
};
$("refresh").onchange = () => {
    $("to-data").href = withRefresh(location.hash.slice(1));
    history.replaceState(null, "", $("to-data").href);
    scheduleRefresh();
};
document.onvisibilitychange = () => overdue && refresh();
$("menu").onclick = () => openMenu(!document.body.classList.contains("menu"));
$("log-out").onclick = logOut;
window.onpopstate = readAddress; // also when the reader changes what is behind "#"
readAddress();
showDatabases();
