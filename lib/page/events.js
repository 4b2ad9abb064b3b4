// events.js: the parameters of a query for booleans and texts, and what its answer leaves out.
import { $, el } from "./dom.js";
import { rows } from "./api.js";
import { bare, policyOf } from "./influxql.js";
import { findPolicy } from "./policies.js";
import { changing, pointCountOf } from "./selection.js";
import { change } from "./state.js";
import { formatCount } from "./table.js";
import { nanoseconds, parameters } from "./time.js";

const MOST_TEXTS = 300; // so many points fit, even if they repeat a text

/** @typedef {{params: object, since: number, points: number}} Events points: of changing() */

// $since: from then on each change is known. That is $from, unless older points are downsampled.
// $repeats: whether a text is shown that is the same as the one before, as a second alarm is.
/** @type {(question: import("./answer.js").Question) => Promise<Events>} */
export async function prepareEvents({ state: s, query, span, options: { db }, signal }) {
    if (!/\$(since|repeats)\b/.test(bare(query))) return { params: {}, since: 0, points: 0 };
    const { border } = await findPolicy(db, policyOf(query), signal);
    const since = Math.min(Math.max(span.from, border), span.to),
        options = { db, params: parameters({ ...span, from: since }) };
    let points = 0,
        texts = 0;
    for (const field of changing(s)) {
        const count = (await rows(pointCountOf(s, field), options, signal))[0]?.count || 0;
        points += count;
        if (field.type === "string") texts += count;
    }
    return { params: { since: nanoseconds(since), repeats: texts <= MOST_TEXTS }, since, points };
}

/** @type {(answer: import("./answer.js").Answer, events: Events, from: number) => void} */
export function showRepeats({ results, cut }, { since, points }, from) {
    const times = results
        .filter((r) => /\$since\b/.test(bare(r.statement)))
        .flatMap((r) => r.series.flatMap((s) => s.values.map(([time]) => Date.parse(time))));
    const shown = times.filter((time) => time >= since).length,
        repeats = cut ? 0 : points - shown;
    const all = el("button", { type: "button", onclick: () => change({ fn: "raw" }) }, "Show all");
    $("changes").replaceChildren(
        times.some((t) => t < from) ? "A row before the range has the value at its start. " : "",
        ...(repeats > 0 ? [`Repeated values not shown: ${formatCount(repeats)}. `, all] : []),
    );
}
