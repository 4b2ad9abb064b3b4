// pivot.js: turns an answer into the lines and rows that chart.js draws.
import { isNumber } from "./api.js";
import { amountsOf, groupsByTime, intervalOf, tagsText, zoneOf } from "./influxql.js";
import { fromWall, isZone, toWall } from "./time.js";

/**
 * One column of one series.
 * @typedef {object} Line
 * @property {string} id see idOf()
 * @property {string} name of the measurement
 * @property {string} column
 * @property {string} tags
 * @property {any} last the newest value
 * @property {string} [label] for the legend
 * @property {boolean} [bar] it has amounts for intervals
 * @property {number} [low]
 * @property {number} [high]
 * @property {any[][]} [points] [time, value] by time, if they are booleans or texts
 *
 * @typedef {{length: number, months: number, amounts: boolean[], zone: string}} Bars
 * @typedef {{intervals: boolean, bars: Bars | null}} Form that of a statement
 * @typedef {(time: number, value: number, span?: object | null) => void} Put sets a line's cell
 */

const MOST_LINES = 50;
// A gap is so many times as long as the usual distance of so many points on each side. The chart
// of tsm-query has the same rule (lib/result/chart.c).
const GAP = 2.5,
    NEIGHBOURS = 8;
const HOUR = 3600000;

// The upper quartile: a few gaps nearby do not change it.
/** @param {number[]} distances */
export const usual = (distances) =>
    distances.sort((a, b) => a - b)[Math.floor((3 * (distances.length - 1)) / 4)] ?? 0;

// A time in each gap between the points of a line.
/** @param {number[]} points */
function gaps(points) {
    const times = [...new Set(points)].sort((a, b) => a - b);
    const distances = times.slice(1).map((t, i) => t - times[i]);
    /** @type {(distance: number, index: number) => boolean} */
    const isGap = (d, i) =>
        d > GAP * usual(distances.slice(Math.max(0, i - NEIGHBOURS), i)) &&
        d > GAP * usual(distances.slice(i + 1, i + 1 + NEIGHBOURS));
    if (distances.length < 2) return [];
    return distances.flatMap((d, i) => (isGap(d, i) ? [times[i] + d / 2] : []));
}

// The interval that begins at a time of the API: {from, to, day}. day has the query's zone.
/** @type {(time: string, bars: Bars) => {from: number, to: number, day: string}} */
function spanOf(time, { length, months, zone }) {
    const from = Date.parse(time),
        day = time.slice(0, 10);
    if (length <= HOUR) return { from, to: from + length, day };
    const next = new Date(toWall(from, zone) + (months ? 0 : length));
    next.setUTCMonth(next.getUTCMonth() + months);
    return { from, to: fromWall(+next, zone), day };
}

// How a statement's bars lie: intervalOf() with {amounts, zone}. null if it has none.
/** @type {(statement: string, stepLength: number) => Bars | null} */
function barsOf(statement, stepLength) {
    const interval = intervalOf(statement, stepLength),
        amounts = amountsOf(statement),
        zone = isZone(zoneOf(statement)) ? zoneOf(statement) : "UTC";
    return interval.length > 0 && amounts.includes(true) ? { ...interval, amounts, zone } : null;
}

// Names a line in the state.
/** @type {(measurement: string, column: string, tags?: Record<string, string>) => string} */
export const idOf = (measurement, column, tags) =>
    `${measurement} ${column} ${tagsText(tags)}`.trim();

// "number", "event", or "" for a column that is not drawn. The texts of SELECT * may be tags.
/** @type {(values: any[], statement: string) => string} */
function kindOf(values, statement) {
    if (values.some((v) => typeof v === "boolean")) return "event";
    if (values.every((v) => v === null || isNumber(v)))
        return values.some(isNumber) ? "number" : "";
    return /^SELECT\s*\*/i.test(statement) ? "" : "event";
}

// Calls put(time, value, span) for each row of a column of numbers, and notes the line's extremes.
// With intervals, a null is a gap. Among raw points it means that only another field has a point.
/** @type {(line: Line, rows: any[][], form: Form, put: Put) => void} */
function addNumbers(line, rows, { intervals, bars }, put) {
    const times = [];
    let newest = -Infinity; // the rows may have any order
    if (line.bar) line.low = line.high = 0;
    for (const [start, cell] of rows) {
        if (!intervals && cell === null) continue;
        const span = bars && spanOf(start, bars),
            time = span ? (span.from + span.to) / 2 : Date.parse(start),
            value = cell === null ? NaN : Number(cell);
        times.push(time);
        put(time, value, span);
        if (cell === null) continue;
        line.low = Math.min(line.low ?? value, value);
        line.high = Math.max(line.high ?? value, value);
        if (time >= newest) [newest, line.last] = [time, value];
    }
    for (const time of gaps(times)) put(time, NaN);
}

// Events stay in line.points, since two may share a millisecond. The cursor needs a row for each.
/** @type {(line: Line, rows: any[][], put: Put) => void} */
function addEvents(line, rows, put) {
    line.points = rows
        .flatMap(([time, value]) => (value === null ? [] : [[Date.parse(time), value]]))
        .sort((a, b) => a[0] - b[0]);
    line.last = line.points.at(-1)?.[1];
    for (const [time] of line.points) put(time, 0);
}

// A label has the tags of its line, and what else tells it from the others. combined(id, column)
// gives the number of stored series in a line, or 0 if that is unknown.
/** @type {(all: Line[], combined: Function) => void} */
function addLabels(all, combined) {
    const differ = (/** @type {"name" | "column"} */ part) =>
        all.some((line) => line[part] !== all[0][part]);
    const [names, columns] = [differ("name"), differ("column")];
    for (const line of all) {
        const isAlone = all.length === 1 || (!names && !columns && !line.tags),
            count = combined(line.id, line.column);
        const parts = [
            (names || isAlone) && line.name,
            (columns || isAlone) && line.column,
            line.tags,
            count > 1 ? `(${count} series combined)` : !count && "(may combine series)",
        ];
        line.label = parts.filter(Boolean).join(" ");
    }
}

// Returns {lines, data, more, bars}. data has a row for each time, [time, value of each line]:
// null is no point, and NaN a gap. more: how many lines were left out. bars: the first barsOf().
// A row of bars also has the members of spanOf(), and its time is the middle of that.
/** @type {(results: import("./api.js").Result[], step?: number, combined?: Function) => any} */
export function pivot(results, stepLength = 0, combined = () => 1) {
    /** @type {{lines: Line[], more: number, bars: Bars | null}} */
    const picture = { lines: [], more: 0, bars: null };
    const byTime = new Map();
    for (const { statement, series } of results) {
        const form = { intervals: groupsByTime(statement), bars: barsOf(statement, stepLength) };
        picture.bars ??= series.length ? form.bars : null;
        for (const s of series.filter(({ columns }) => columns[0] === "time"))
            for (let c = 1; c < s.columns.length; c++) {
                const kind = kindOf(
                    s.values.map((row) => row[c]),
                    statement,
                );
                if (kind && picture.lines.length === MOST_LINES) picture.more++;
                else if (kind) addLine(picture.lines, byTime, s, c, kind, form);
            }
    }
    addLabels(picture.lines, combined);
    const data = [...byTime.values()].sort((a, b) => a[0] - b[0]);
    for (const row of data) for (let i = 0; i <= picture.lines.length; i++) row[i] ??= null;
    return { ...picture, data };
}

// Adds column c of a series to the lines, and its values to the rows.
/** @type {(all: Line[], byTime: Map<number, any>, series: import("./api.js").Series, c: number,
 *     kind: string, form: Form) => void} */
function addLine(all, byTime, { name, tags, columns, values }, c, kind, form) {
    const column = columns[c];
    /** @type {Line} */
    const line = { id: idOf(name, column, tags), name, column, tags: tagsText(tags), last: null };
    const at = all.push(line),
        rows = values.map((row) => [row[0], row[c]]);
    /** @type {Put} */
    const put = (time, value, span) => {
        if (span || !byTime.has(time))
            byTime.set(time, Object.assign(byTime.get(time) || [time], span));
        byTime.get(time)[at] = value;
    };
    if (kind === "event") return addEvents(line, rows, put);
    // A wildcard gives more columns than the query names.
    const amounts = form.bars?.amounts || [false];
    line.bar = amounts.length === columns.length - 1 ? amounts[c - 1] : amounts.every(Boolean);
    addNumbers(line, rows, form, put);
}
