// counts.js: histograms, and counts by the values of a field, as lists of bars.
import { el, name } from "./dom.js";
import { rows } from "./api.js";
import { bare, groupsByTime, pointsOf, statementsOf, tagsText } from "./influxql.js";
import { formatCount } from "./table.js";

const BINS = 20; // at most about so many in a histogram
const MOST_BARS = 50; // of a list
const MOST_LISTS = 20; // of a statement

/** @typedef {import("./api.js").Result} Result */

// The field and the parameter in "floor(field / $bin1)"; null if the statement has none.
/** @param {string} statement */
function binOf(statement) {
    const found = /\bfloor\((\0+|\w+) \/ \$(bin\d*)\b/.exec(bare(statement));
    const start = (found?.index || 0) + "floor(".length;
    return found && { field: statement.slice(start, start + found[1].length), key: found[2] };
}

// 3 * 0.1 is 0.30000000000000004.
/** @param {number} n */
const rounded = (n) => (Number.isInteger(n) ? n : Number(n.toPrecision(15)));

// 1, 2 or 5 times a power of ten, so that each bin has as many steps of a decimal reading.
/** @type {(spread: number, whole: boolean) => number} */
function widthFor(spread, whole) {
    const least = spread / BINS;
    if (!least || (whole && least <= 1)) return 1;
    const power = 10 ** Math.floor(Math.log10(least));
    return rounded(power * ([1, 2, 5].find((n) => n * power >= least) || 10));
}

// The values of $bin1 and so on. They fit the data, as $step fits the range.
/** @param {import("./answer.js").Question} question */
export async function binWidths({ query, options, signal }) {
    /** @type {Record<string, number>} */
    const widths = {};
    for (const statement of statementsOf(query)) {
        const bin = binOf(statement),
            points = bin && pointsOf(statement);
        if (!bin || !points) continue;
        const x = bin.field,
            columns = `spread(${x}) AS spread, max(${x} - floor(${x})) AS fraction`;
        const [found] = await rows(`SELECT ${columns} FROM (${points})`, options, signal);
        widths[bin.key] = widthFor(Number(found?.spread || 0), !found?.fraction);
    }
    return widths;
}

// [label, count] for each bin from `first` to `last`, also for the empty ones.
/** @type {(counts: any[][], width: number, first: number, last: number) => any[][]} */
function bins(counts, width, first, last) {
    const byNumber = new Map(counts.map(([start, n]) => [Math.round(start / width), n]));
    const length = last - first + 1;
    if (length > MOST_BARS) return counts;
    return Array.from({ length }, (_, i) => first + i).map((i) => [
        `${rounded(i * width)} to < ${rounded((i + 1) * width)}`,
        byNumber.get(i) || 0,
    ]);
}

// most: the count that fills the width.
/** @type {(caption: string, counts: any[][], most: number) => HTMLElement} */
function figure(caption, counts, most) {
    const cells = counts.slice(0, MOST_BARS).flatMap(([label, count]) => {
        const bar = el("i", { className: count ? "" : "none" });
        bar.style.width = (100 * count) / most + "%";
        return [name(label || '""'), el("b", {}, formatCount(count)), el("span", {}, bar)];
    });
    const rest = leftOut(counts.length - MOST_BARS, "values");
    return el("figure", {}, el("figcaption", {}, name(caption)), el("div", {}, cells), rest);
}

/** @type {(n: number, what: string) => HTMLElement[]} */
const leftOut = (n, what) =>
    n > 0 ? [el("p", { className: "bad" }, `Only the table has the other ${n} ${what}.`)] : [];

// For "SELECT count(x) … GROUP BY x", or by "x bin": a figure for each group of the other tags,
// all with the same bins and scale. Rounds the bins in the result, for the table and the file.
/** @type {(result: Result, params: Record<string, number>) => HTMLElement[]} */
function figuresOf({ statement, series }, params) {
    const counted = /^SELECT count\((?:"((?:[^"\\]|\\.)*)"|(\w+))\) FROM\b/i.exec(statement) || [];
    const field = (counted[1] || counted[2] || "").replace(/\\(.)/g, "$1");
    const key = [field + " bin", field].find((k) => Object.hasOwn(series[0]?.tags || {}, k));
    if (!field || !key || groupsByTime(statement)) return [];
    const width = params[binOf(statement)?.key || ""],
        groups = new Map();
    let [first, last, most] = [Infinity, -Infinity, 1];
    for (const { tags = {}, values } of series) {
        most = Math.max(most, values[0][1]);
        if (!width) continue;
        if (width < 1) tags[key] = String(rounded(+tags[key]));
        const number = Math.round(+tags[key] / width);
        [first, last] = [Math.min(first, number), Math.max(last, number)];
    }
    for (const { name: measurement, tags: { [key]: value, ...tags } = {}, values } of series) {
        const caption = `${measurement} count(${field}) ${tagsText(tags)}`.trim();
        if (!groups.has(caption)) groups.set(caption, []);
        groups.get(caption).push([value, values[0][1]]);
    }
    /** @param {any[][]} counts */
    const sorted = (counts) => (key === field ? counts.sort((a, b) => b[1] - a[1]) : counts);
    return [...groups]
        .slice(0, MOST_LISTS)
        .map(([caption, counts]) =>
            figure(caption, width ? bins(counts, width, first, last) : sorted(counts), most),
        )
        .concat(leftOut(groups.size - MOST_LISTS, "groups"));
}

// The figures of each result that has such counts.
/** @type {(results: Result[], params: string) => Map<Result, HTMLElement[]>} */
export function countFigures(results, params) {
    const all = results.map((result) => figuresOf(result, JSON.parse(params)));
    return new Map(results.flatMap((result, i) => (all[i].length ? [[result, all[i]]] : [])));
}
