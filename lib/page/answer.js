// answer.js: runs the query of the state, and shows its answer with status and hints.
import { $, el, save } from "./dom.js";
import { ApiError, ChangeRefused, ask, explain, rows, sheet } from "./api.js";
import { drawChart, markPartial, showChart } from "./chart.js";
import { confirmChange } from "./confirm.js";
import { binWidths, countFigures } from "./counts.js";
import { remember, showError } from "./editor.js";
import { prepareEvents, showRepeats } from "./events.js";
import {
    amountsOf,
    groupsByTime,
    intervalOf,
    measurementOf,
    pointsOf,
    quoteText,
    statementsOf,
    usesRange,
} from "./influxql.js";
import { idOf, pivot, usual } from "./pivot.js";
import { describeExpiry } from "./policies.js";
import { drawRange, setRange } from "./range.js";
import { aggregated, columnOf, endsOf, queryOf, seriesCountOf } from "./selection.js";
import { sheetOf } from "./sheet.js";
import { state } from "./state.js";
import { formatCount, renewTables, tables } from "./table.js";
import { ALL_TIME, bounds, parameters, step } from "./time.js";
import { listDatabases } from "./tree.js";

/**
 * A state, and what is sent for it. "The last hour" has become two times.
 * @typedef {object} Question
 * @property {import("./state.js").State} state
 * @property {string} query
 * @property {import("./time.js").Span} span
 * @property {{db: string, params: string}} options
 * @property {AbortSignal} signal
 * @typedef {{results: import("./api.js").Result[], cut: boolean}} Answer
 * @typedef {{pressedRun?: boolean, again?: boolean}} Mode `again` marks a refresh
 */

/** @type {AbortController | null} */
let running = null; // ends the query under way
let repeatable = false; // the query changes nothing, has no syntax error, and was not cancelled
let timer = 0; // of the next refresh
let overdue = false; // a refresh was left out because nobody could see it

/** @param {string} text */
const say = (text) => ($("status").textContent = text);
// What is on the screen belongs to another query, or is no longer true.
/** @param {boolean} stale */
const dim = (stale) => $("data").classList.toggle("stale", stale);

// What the server refuses is shown as an error.
/** @param {() => Promise<any>} action */
async function attempt(action) {
    try {
        return await action();
    } catch (e) {
        if (!(e instanceof ApiError)) throw e;
        showError(e.message);
    }
}

/* ---- when to ask ---- */

// isNew: the state has another question. pressedRun: only then may the query change data.
/** @type {(isNew: boolean, pressedRun: boolean) => void} */
export function drawAnswer(isNew, pressedRun) {
    if (isNew) {
        repeatable = true;
        $("warnings").textContent = $("hints").textContent = "";
        say("Running…");
        dim(true);
        load({ pressedRun });
        return;
    }
    drawChart();
    if (overdue) resume();
    else scheduleRefresh();
}

// The interval begins when a query has ended, so requests never overlap.
function scheduleRefresh() {
    clearTimeout(timer);
    if (!state.refresh || !repeatable || running) return;
    timer = setTimeout(() => ((overdue = true), resume()), 1000 * state.refresh);
}

// Makes a refresh that is due, if somebody can see it.
export function resume() {
    if (overdue && !document.hidden && !state.view) load({ again: true });
}

/** @param {AbortController | null} next */
function setRunning(next) {
    running = next;
    overdue = false;
    $("data").setAttribute("aria-busy", !!next);
    scheduleRefresh();
}

export function cancel() {
    if (!running) return;
    running.abort();
    say(repeatable ? "Cancelled." : "No longer waiting. The change may still take effect.");
    repeatable = false;
    dim(true);
    setRunning(null);
}

/* ---- asking ---- */

// Runs the state's query in place of the one under way.
/** @param {Mode} mode */
async function load(mode) {
    running?.abort();
    const controller = new AbortController(),
        { signal } = controller;
    setRunning(controller);
    const span = bounds(state),
        options = { db: state.db, params: parameters(span) };
    const question = { state, query: queryOf(state), span, options, signal };
    try {
        const outcome = await (question.query ? execute(question, mode) : showNothing());
        if (outcome) await showHints(question, outcome);
    } catch (e) {
        if (!signal.aborted) throw e;
    } finally {
        if (!signal.aborted) setRunning(null);
    }
}

// The server tells whether a query is a change. `done` is then the status for its success.
/** @type {(q: Question, pressedRun?: boolean) => Promise<Answer & {done?: string}>} */
async function askOrChange(question, pressedRun) {
    const { query, options, signal } = question;
    try {
        return await ask(query, options, signal);
    } catch (e) {
        if (!(e instanceof ChangeRefused)) throw e;
        repeatable = false;
        const done = pressedRun && (await confirmChange(question));
        if (!done) throw e;
        const answer = await ask(query, { ...options, read_only: false }, signal);
        await listDatabases(true);
        return { ...answer, done };
    }
}

// Returns {error} or {empty, tagged} for explain(), or null if the query waits for Run.
/** @type {(question: Question, mode: Mode) => Promise<object | null>} */
async function execute(question, { pressedRun, again = false }) {
    const { query, span, options, signal } = question,
        began = performance.now();
    try {
        const events = await prepareEvents(question);
        options.params = parameters(span, { ...events.params, ...(await binWidths(question)) });
        const [answer, combined] = await Promise.all([
            askOrChange(question, pressedRun),
            countSeries(question),
        ]);
        signal.throwIfAborted();
        if (!again) remember(options.db, query);
        const more = showAnswer(question, answer, combined, again);
        showStatus(question, answer, answer.done ? 0 : performance.now() - began);
        showNotes(answer, more);
        showRepeats(answer, events, span.from);
        const error = answer.results.find((r) => r.error)?.error;
        const all = answer.results.flatMap((r) => r.series);
        if (answer.done && !all.length) say(error ? "" : answer.done);
        const tagged =
            all.length > 0 && all.every((s) => Object.values(s.tags || {}).every(Boolean));
        return error ? { error } : { empty: !all.length, tagged };
    } catch (e) {
        if (signal.aborted || !(e instanceof ApiError)) throw e;
        return showFailure(e, pressedRun);
    }
}

// How many stored series each aggregated line combines, by idOf() the line. 0: unknown.
/** @param {Question} question */
async function countSeries({ state: s, options, signal }) {
    const fields = aggregated(s),
        query = fields.map((field) => seriesCountOf(s, field)).join(";");
    const { results } = query ? await ask(query, options, signal) : { results: [] };
    const counts = new Map();
    for (const { id, series } of results)
        for (const { name, tags, values } of series)
            counts.set(idOf(name, columnOf(s, fields[id]), tags), values[0][1]);
    /** @type {(id: string, column: string) => number} */
    return (id, column) => counts.get(id) ?? +!fields.some((f) => columnOf(s, f) === column);
}

/* ---- showing ---- */

function showNothing() {
    repeatable = false;
    showChart(pivot([]), null);
    $("counts").replaceChildren();
    $("answer").replaceChildren();
    say(state.measurement ? "Choose a field." : "");
    dim(false);
}

/** @type {(e: Error, pressedRun?: boolean) => object | null} */
function showFailure(e, pressedRun) {
    dim(true);
    if (e instanceof ChangeRefused) {
        const waits = "This query may change data. Read it before you press Run.";
        say(pressedRun ? "Cancelled. Nothing has changed." : waits);
        return null;
    }
    if (e.message.startsWith("error parsing query")) repeatable = false;
    say("");
    showError(e.message);
    return { error: e.message };
}

// Returns the number of lines that are not drawn.
/** @type {(q: Question, answer: Answer, combined: Function, again: boolean) => number} */
function showAnswer({ state: { zone }, query, span, options }, { results, cut }, combined, again) {
    const counts = countFigures(results, options.params);
    const picture = pivot(
        results.filter((r) => !counts.has(r)),
        step(span),
        combined,
    );
    const interval = intervalOf(query, step(span)).length;
    if (!again) markPartial(null);
    showChart({ ...picture, zone, interval, cut }, usesRange(query) ? span : null);
    $("counts").replaceChildren(...[...counts.values()].flat());
    if (again) renewTables($("answer"), tables(results, zone));
    else $("answer").replaceChildren(...tables(results, zone));
    showError(results.flatMap((r) => r.error || []).join("\n"));
    dim(false);
    return picture.more;
}

/** @type {(id: string, label: string, action: () => Promise<any>) => HTMLElement} */
const button = (id, label, action) =>
    el("button", { type: "button", id, onclick: () => attempt(action) }, label);

// The buttons keep the answer and its question, whatever is chosen later.
/** @type {(question: Question, answer: Answer, took: number) => void} */
function showStatus(question, answer, took) {
    const all = answer.results.flatMap((r) => r.series),
        count = all.reduce((n, s) => n + s.values.length, 0),
        failed = answer.results.some((r) => r.error);
    if (failed && !count) return void say("");
    const label = answer.cut ? "Save all as CSV" : "Save CSV";
    $("status").replaceChildren(
        `${formatCount(count)} ${count === 1 ? "row" : "rows"} in ${formatCount(all.length)} series`,
        took ? `, ${Math.round(took)} ms ` : " ",
        count && !failed ? button("save", label, () => saveCsv(question, answer)) : "",
        !count && usesRange(question.query)
            ? button("find", "Go to where the data is", () => findData(question))
            : "",
    );
}

// All that the screen leaves out, and the warnings of the server.
/** @type {(answer: Answer, more: number) => void} */
function showNotes({ results, cut }, more) {
    const notes = results.flatMap((r) => r.messages || []).map((m) => `${m.level}: ${m.text}`);
    if (cut)
        notes.push("The answer is cut: later rows and series are missing. Choose a shorter range.");
    if (more) notes.push(`Only the table has the other ${formatCount(more)} lines.`);
    $("warnings").textContent = [...new Set(notes)].join("\n");
}

/** @type {(question: Question, outcome: {error?: string, empty?: boolean}) => Promise<void>} */
async function showHints(question, outcome) {
    const { state: s, query, span, options, signal } = question,
        { error, empty } = outcome;
    // Clicked events are read without a beginning. That is not the range of the bars before them.
    const subject = s.fields.length && !error && !empty ? statementsOf(query)[0] : query;
    const { hints, range = null } = await explain(subject, options, outcome, signal);
    if (!error) {
        const age = Date.now() - (range?.from ?? span.from),
            note = await attempt(() => describeExpiry(s, age, signal));
        $("hints").textContent = (note || "") + hints;
        if (!usesRange(query)) drawRange(range);
        await attempt(async () => markPartial(await withData(range, question)));
    } else if (hints && $("error").textContent) {
        // Typing removes the error, and then it must not come back.
        showError($("error").textContent.replace(error, () => error + hints));
    }
}

// Narrows the range of clicked bars to where the data begins and ends, as after expiry.
/** @type {(range: import("./time.js").Span | null, question: Question) => Promise<any>} */
async function withData(range, { state: s, query, span, signal }) {
    const [first] = statementsOf(query),
        { length } = intervalOf(first, step(span));
    if (!range?.from || !length || !s.fields.length || !amountsOf(first).includes(true))
        return range;
    const params = parameters({ from: range.from - length, to: span.to + length });
    // A reading stands for the usual time until the next one, and is seldom on the dot.
    /** @type {(order: string, selector: string, sign: number) => Promise<number>} */
    const edge = async (order, selector, sign) => {
        const points = pointsOf(first, `ORDER BY time ${order} LIMIT 100`),
            queries = [points, ...endsOf(s, selector)];
        const found = await Promise.all(queries.map((q) => rows(q, { db: s.db, params }, signal)));
        const times = [...new Set(found[0].map((row) => Date.parse(row.time)))];
        const distance = usual(times.slice(1).map((t, i) => Math.abs(t - times[i])));
        const end = sign * Math.max(...found.flat().map((row) => sign * Date.parse(row.time)));
        if (!Number.isFinite(end)) return NaN; // no data, so nothing is narrowed
        return end + sign * (distance ? distance + length / 100 : length / 20);
    };
    const [from, to] = await Promise.all([edge("ASC", "first", -1), edge("DESC", "last", 1)]);
    return { from: from > range.from ? from : range.from, to: to < range.to ? to : range.to };
}

/* ---- the buttons of an answer ---- */

// Only the rest of a cut answer has to come from the server.
/** @type {(question: Question, answer: Answer) => Promise<void>} */
async function saveCsv({ state: s, query, options }, { results, cut }) {
    const name = (measurementOf(query) || "answer").replace(/[^\p{L}\p{N}.-]+/gu, "_");
    // In a typed query, or beside time(), a zone could change the rows.
    const zoned = statementsOf(query).map((text) =>
        groupsByTime(text) ? text : `${text} tz(${quoteText(s.zone)})`,
    );
    const whole = s.fields.length ? zoned.join(";") : query,
        file = cut ? await sheet(whole, options) : sheetOf(results, s.zone);
    save([...name].slice(0, 60).join("") + ".csv", file);
}

// Old data is outside of every range that ends now.
/** @param {Question} question */
async function findData({ query, options, signal }) {
    const always = { ...options, params: parameters(ALL_TIME) };
    const queries = statementsOf(query).flatMap((statement) =>
        ["ASC", "DESC"].map((order) => pointsOf(statement, `ORDER BY time ${order} LIMIT 1`)),
    );
    const ends = await Promise.all(queries.filter(Boolean).map((q) => rows(q, always, signal)));
    const times = ends.flat().map((row) => Date.parse(row.time));
    if (query !== queryOf(state)) return;
    if (times.length) setRange(Math.min(...times), Math.max(...times) + 1000);
    else say("There is no data.");
}
