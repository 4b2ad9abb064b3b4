// chart.js: numbers over time as lines, by dygraphs. The legend below has a button for each line.
import { $, el, name } from "./dom.js";
import { formatTime, formatNumber } from "./table.js";

const MOST_LINES = 50;
// A gap is so many times as long as the usual distance of so many points on each side. The chart
// of tsm-query has the same rule (lib/result/chart.c).
const GAP = 2.5,
    NEIGHBOURS = 8;

let graph = null;
let lines = []; // {label, last, hidden}
let data = []; // see pivot()
let zoomed = () => {};

const css = (variable) =>
    getComputedStyle(document.documentElement).getPropertyValue(variable).trim();
const isNumber = (v) => typeof v === "number" || (typeof v === "string" && /^-?\d{16,}$/.test(v));

// The upper quartile: a few gaps nearby do not change it.
const usual = (distances) =>
    distances.sort((a, b) => a - b)[Math.floor((3 * (distances.length - 1)) / 4)] ?? 0;

// A time in each gap between the points of a line.
function gaps(points) {
    const times = [...new Set(points)].sort((a, b) => a - b);
    const distances = times.slice(1).map((t, i) => t - times[i]);
    const isGap = (d, i) =>
        d > GAP * usual(distances.slice(Math.max(0, i - NEIGHBOURS), i)) &&
        d > GAP * usual(distances.slice(i + 1, i + 1 + NEIGHBOURS));
    if (distances.length < 2) return [];
    return distances.flatMap((d, i) => (isGap(d, i) ? [times[i] + d / 2] : []));
}

// A row for each time, [time, value of each line]. null: no point; NaN: a gap. Returns {lines, data,
// more}; more: how many lines were left out. intervals: each row is one, so a null in it is a gap.
// Among raw points a null only means that another field has a point at that time.
export function pivot(results, intervals) {
    const found = [],
        byTime = new Map();
    let more = 0;
    for (const series of results.flatMap((r) => r.series)) {
        if (series.columns[0] !== "time") continue;
        const tags = Object.entries(series.tags || {})
            .filter(([, v]) => v)
            .map(([k, v]) => `${k}=${v}`)
            .join(" ");
        series.columns.forEach((column, c) => {
            if (c === 0 || !series.values.some((v) => isNumber(v[c]))) return;
            if (found.length === MOST_LINES) return void more++;
            const line = { name: series.name, column, tags, last: null },
                at = found.push(line);
            const times = [];
            const put = (time, value) => {
                if (!byTime.has(time)) byTime.set(time, [time]);
                byTime.get(time)[at] = value;
            };
            let newest = -Infinity; // the rows may have any order
            for (const row of series.values) {
                if (!intervals && !isNumber(row[c])) continue;
                const time = Date.parse(row[0]),
                    value = isNumber(row[c]) ? Number(row[c]) : NaN;
                times.push(time);
                put(time, value);
                if (isNumber(row[c]) && time >= newest) [newest, line.last] = [time, value];
            }
            for (const time of gaps(times)) put(time, NaN);
        });
    }
    const differ = (part) => new Set(found.map((l) => l[part])).size > 1;
    const parts = ["name", "column", "tags"].filter(differ);
    for (const line of found)
        line.label = (parts.length ? parts : ["name", "column"])
            .map((part) => line[part])
            .filter(Boolean)
            .join(" ");
    const data = [...byTime.values()].sort((a, b) => a[0] - b[0]);
    for (const row of data) for (let i = 0; i <= found.length; i++) row[i] ??= null;
    return { lines: found, data, more };
}

function legend() {
    $("legend").replaceChildren(
        ...lines.map((line, i) =>
            el(
                "button",
                { type: "button", "aria-pressed": !line.hidden, "data-line": i },
                el("i", { className: "line-" + (i % 8) }),
                name(line.label),
                el("b"),
            ),
        ),
    );
    showValues(null);
}

// Those of a row of the data; null: the last ones.
function showValues(row) {
    $("moment").textContent = row ? formatTime(row[0]) : "";
    $("legend")
        .querySelectorAll("b")
        .forEach((b, i) => {
            const value = row ? row[i + 1] : lines[i].last;
            b.textContent = value === null ? "" : formatNumber(value);
        });
}

function options() {
    return {
        colors: lines.map((_, i) => css("--line-" + (i % 8))),
        visibility: lines.map((l) => !l.hidden),
        gridLineColor: css("--border"),
        axisLineColor: css("--border"),
    };
}

export function showChart({ lines: found, data: rows }, range) {
    const wasHidden = new Set(lines.filter((l) => l.hidden).map((l) => l.label));
    lines = found;
    data = rows;
    lines.forEach((l) => (l.hidden = wasHidden.has(l.label)));
    $("picture").hidden = data.length < 2;
    if (data.length < 2) return;
    const all = {
        ...options(),
        file: data,
        dateWindow: range ? [range.from, range.to] : null,
        valueRange: null,
        labels: ["time", ...lines.map((_, i) => String(i))], // names stay out of dygraphs
        drawPoints: data.length < 50,
        pointSize: 2,
    };
    if (graph) graph.updateOptions(all);
    else make(all);
    legend();
}

// A number at the axis: as many digits as tell it from the next one.
function tick(value, granularity, get, g) {
    const [low, high] = g.yAxisRange(),
        size = Math.max(Math.abs(low), Math.abs(high));
    const digits = Math.min(Math.max(Math.ceil(Math.log10(size / (high - low))) + 2, 3), 15) || 3;
    const [unit, by] = [
        ["T", 1e12],
        ["G", 1e9],
        ["M", 1e6],
        ["k", 1e3],
    ].find((u) => size >= 10 * u[1]) || ["", 1];
    return Number((value / by).toPrecision(digits)) + unit;
}

// dygraphs writes "23&#160;Dec".
const date = (...args) => Dygraph.dateAxisLabelFormatter(...args).replace("&#160;", "\u00a0");

function make(all) {
    const mouse = { ...Dygraph.defaultInteractionModel };
    // A finger scrolls the page.
    for (const touch of ["touchstart", "touchmove", "touchend"]) delete mouse[touch];
    Dygraph.PLUGINS = Dygraph.PLUGINS.filter((plugin) => plugin !== Dygraph.Plugins.Legend); // ours is below
    const { file, ...rest } = all;
    graph = new Dygraph($("chart"), file, {
        ...rest,
        interactionModel: mouse,
        connectSeparatedPoints: true,
        strokeWidth: 1.5,
        highlightCircleSize: 3,
        axisLabelFontSize: 11,
        rightGap: 8,
        axes: {
            y: { axisLabelWidth: 52, axisLabelFormatter: tick },
            x: { ticker: Dygraph.dateTicker, axisLabelFormatter: date, drawGrid: false },
        },
        highlightCallback: (event, x, points, row) => showValues(data[row]),
        unhighlightCallback: () => showValues(null),
        zoomCallback: (from, to) => zoomed(from, to),
    });
}

// onZoom(from, to) is called when a range was dragged in the chart.
export function prepareChart(onZoom) {
    zoomed = onZoom;
    $("legend").onclick = (event) => {
        const line = lines[event.target.closest("button")?.dataset.line];
        if (!line) return;
        line.hidden = !line.hidden;
        event.target.closest("button").setAttribute("aria-pressed", !line.hidden);
        graph.updateOptions(options());
    };
    matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () =>
        graph?.updateOptions(options()),
    );
}
