// chart.js: numbers over time as lines or bars, by dygraphs. The legend has a button for each.
// Fields of different scale get their own charts, which share the time axis, zoom and cursor.
import { $, el, name } from "./dom.js";
import { formatTime, formatNumber } from "./table.js";

const MOST_LINES = 50;
// A gap is so many times as long as the usual distance of so many points on each side. The chart
// of tsm-query has the same rule (lib/result/chart.c).
const GAP = 2.5,
    NEIGHBOURS = 8;
// Fields share a chart if each of them spans at least this part of its height.
const LEAST_HEIGHT = 0.2;
const HOUR = 3600000;

const charts = []; // {figure, graph, members}; members are indexes of lines
let zoom = null; // [from, to] that the user has dragged
let lines = []; // {label, last, low, high, hidden, bar}
let data = []; // see pivot()
let bars = null; // see pivot()
let covered = null; // see markPartial()
let zoomed = () => {};

const css = (variable) =>
    getComputedStyle(document.documentElement).getPropertyValue(variable).trim();
const isNumber = (v) => typeof v === "number" || (typeof v === "string" && /^-?\d{16,}$/.test(v));

// The upper quartile: a few gaps nearby do not change it.
export const usual = (distances) =>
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

// The interval that begins at a time of the API: {from, to, day}. day has the query's zone.
function spanOf(time, { length, months, local }) {
    const from = Date.parse(time),
        day = time.slice(0, 10),
        next = new Date(day);
    next.setUTCMonth(next.getUTCMonth() + months);
    let to = from + (months ? next - Date.parse(day) : length);
    if (local && length > HOUR)
        to += 60000 * (new Date(to).getTimezoneOffset() - new Date(from).getTimezoneOffset());
    return { from, to, day };
}

// A row for each time, [time, value of each line]. null: no point; NaN: a gap. Returns {lines, data,
// more}; more: how many lines were left out. intervals: each row is one, so a null in it is a gap.
// Among raw points a null only means that another field has a point at that time.
// bars: intervalOf() with {amounts, local: in the browser's zone}. Then a row also has the members
// of spanOf(), and its time is the middle of that.
export function pivot(results, intervals, bars = null) {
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
            // A wildcard gives more columns than the query names.
            const named = bars?.amounts.length === series.columns.length - 1;
            line.bar = !!bars && (named ? bars.amounts[c - 1] : bars.amounts.every(Boolean));
            if (line.bar) line.low = line.high = 0;
            const times = [];
            const put = (time, value, span) => {
                if (span || !byTime.has(time))
                    byTime.set(time, Object.assign(byTime.get(time) || [time], span));
                byTime.get(time)[at] = value;
            };
            let newest = -Infinity; // the rows may have any order
            for (const row of series.values) {
                if (!intervals && !isNumber(row[c])) continue;
                const span = bars && spanOf(row[0], bars),
                    time = span ? (span.from + span.to) / 2 : Date.parse(row[0]),
                    value = isNumber(row[c]) ? Number(row[c]) : NaN;
                times.push(time);
                put(time, value, span);
                if (isNumber(row[c])) {
                    line.low = Math.min(line.low ?? value, value);
                    line.high = Math.max(line.high ?? value, value);
                }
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
    return { lines: found, data, more, bars };
}

// Returns the indexes of the lines for each chart. The lines of one field stay together, since they
// are there to be compared.
function groupByScale(all) {
    const span = (members) =>
        Math.max(...members.map((i) => all[i].high)) - Math.min(...members.map((i) => all[i].low));
    // A constant is flat in any chart, so its size stands for its scale. Zero fits every scale.
    const scale = (field) => span(field) || Math.abs(all[field[0]].low) || Infinity;
    const fit = (group) => Math.min(...group.map(scale)) >= LEAST_HEIGHT * span(group.flat());
    const fields = new Map(),
        groups = [];
    all.forEach((line, i) => {
        const key = JSON.stringify([line.name, line.column]);
        fields.set(key, [...(fields.get(key) || []), i]);
    });
    for (const field of fields.values()) {
        const alike = groups.filter((g) => all[g[0][0]].bar === all[field[0]].bar);
        const group = alike.find((g) => fit([...g, field]));
        if (group) group.push(field);
        else groups.push([field]);
    }
    return groups.map((group) => group.flat());
}

function caption(members) {
    const several = lines.some((line) => line.name !== lines[0].name);
    const titles = members.map((i) => (several ? lines[i].name + " " : "") + lines[i].column);
    return name([...new Set(titles)].join(", "));
}

function legend() {
    const focused = document.activeElement?.dataset.line;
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
    $("legend").children[focused]?.focus({ preventScroll: true });
    showCursor(null);
}

// Marks the row with this index in all charts; null: none.
function showCursor(index) {
    const row = data[index];
    for (const { graph } of charts) {
        if (row) graph.setSelection(index);
        else graph.clearSelection();
    }
    $("cursor").hidden = !row;
    if (row) $("cursor").style.left = charts[0].graph.toDomXCoord(row[0]) + "px";
    showValues(row);
}

// A zoom that shows all rows is not kept, or it would hide those that a refresh adds.
function zoomAll(from, to) {
    zoom = from > data[0][0] || to < data.at(-1)[0] ? [from, to] : null;
    for (const { graph } of charts) graph.updateOptions({ dateWindow: zoom || withBars(null) });
    showCursor(null);
    zoomed(from, to);
}

// A chart that was hidden while the window changed has taken a width of 0.
export const resizeCharts = () => charts.forEach(({ graph }) => graph.resize());

// Those of a row of the data; null: the last ones.
function showValues(row) {
    $("moment").textContent = row ? formatTime(row.from ?? row[0]) : "";
    $("legend")
        .querySelectorAll("b")
        .forEach((b, i) => {
            const value = row ? row[i + 1] : lines[i].last;
            b.textContent = value === null ? "" : formatNumber(value);
        });
}

const isPartial = ({ from, to }) =>
    from < covered?.from || to > covered?.to || (from <= Date.now() && Date.now() < to);

function markRows() {
    for (const cell of $("answer").querySelectorAll("td.time"))
        cell.classList.toggle("partial", !!bars && isPartial(spanOf(cell.title, bars)));
}

// Tells which range the query has read: {from, to}, where an open end is missing.
export function markPartial(range) {
    covered = range;
    $("partial").hidden = true;
    if (bars) restyle();
    markRows();
}

// Widens [from, to] so that no bar is cut off. null: all rows.
function withBars(range) {
    if (!bars) return range;
    const times = [...(range || []), data[0].from, data.at(-1).to];
    return [Math.min(...times), Math.max(...times)];
}

// The series share each interval, side by side. With less than a pixel for each, they are lines.
function drawBars(event) {
    const { dygraph: graph, drawingContext: pen, seriesIndex, seriesCount } = event;
    const room = (from, to) => graph.toDomXCoord(to) - graph.toDomXCoord(from);
    if (seriesCount > 1 && 0.8 * room(0, bars.length) < seriesCount)
        return Dygraph.Plotters.linePlotter(event);
    pen.fillStyle = event.color;
    for (const { idx, yval, canvasx, canvasy } of event.points) {
        if (!Number.isFinite(yval)) continue;
        const width = Math.max(1, (0.8 * room(data[idx].from, data[idx].to)) / seriesCount);
        const left = canvasx + (seriesIndex - seriesCount / 2) * width;
        pen.globalAlpha = isPartial(data[idx]) ? 0.35 : 1;
        if (pen.globalAlpha < 1) $("partial").hidden = false;
        pen.fillRect(left, canvasy, width, graph.toDomYCoord(0) - canvasy);
    }
}

// The name of a day or month stands below its bar. At its start it would be between two.
function timeTicks(from, to, pixels, ...rest) {
    if (!bars || bars.length < 24 * HOUR) return Dygraph.dateTicker(from, to, pixels, ...rest);
    const every = Math.ceil((85 * (to - from)) / pixels / bars.length),
        ticks = [];
    for (const { 0: v, day } of data) {
        if (!day || v - ticks.at(-1)?.v < (every - 0.5) * bars.length) continue;
        const [, d, month, year] = new Date(day).toUTCString().split(" ");
        const words = bars.months || to - from > 400 * 24 * HOUR ? [month, year] : [d, month];
        const label = bars.months === 12 && month === "Jan" ? year : words.join("\u00a0");
        ticks.push({ v, label });
    }
    return ticks;
}

function options(members) {
    return {
        colors: members.map((i) => css("--line-" + (i % 8))),
        visibility: members.map((i) => !lines[i].hidden),
        gridLineColor: css("--border"),
        axisLineColor: css("--border"),
    };
}

const restyle = () => charts.forEach(({ graph, members }) => graph.updateOptions(options(members)));

export function showChart({ lines: found, data: rows, bars: form }, range, keepZoom) {
    if (!keepZoom) zoom = covered = null;
    $("partial").hidden = true;
    bars = form;
    const wasHidden = new Set(lines.filter((l) => l.hidden).map((l) => l.label));
    lines = found;
    data = rows;
    lines.forEach((l) => (l.hidden = wasHidden.has(l.label)));
    $("picture").hidden = data.length < (bars ? 1 : 2);
    const groups = $("picture").hidden ? [] : groupByScale(lines);
    for (const { figure, graph } of charts.splice(groups.length)) {
        graph.destroy();
        figure.remove();
    }
    groups.forEach((members, n) => {
        const all = {
            ...options(members),
            // Every chart has all times, so that an index means the same row in each.
            file: data.map((row) => [row[0], ...members.map((i) => row[i + 1])]),
            dateWindow: range ? withBars([range.from, range.to]) : zoom || withBars(null),
            plotter: lines[members[0]].bar ? drawBars : Dygraph.Plotters.linePlotter,
            includeZero: lines[members[0]].bar,
            valueRange: null,
            labels: ["time", ...members.map(String)], // names stay out of dygraphs
            drawPoints: data.length < 50,
            pointSize: 2,
        };
        if (charts[n]) charts[n].graph.updateOptions(all);
        else charts[n] = make(all);
        charts[n].members = members;
        charts[n].figure.firstChild.replaceChildren(caption(members));
    });
    resizeCharts();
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
    ].find((u) => size >= 10 * u[1] && digits <= Math.log10(size)) || ["", 1];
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
    const figure = el("figure", {}, el("figcaption"), el("div", { className: "plot" }));
    $("chart").append(figure);
    const graph = new Dygraph(figure.lastChild, file, {
        ...rest,
        interactionModel: mouse,
        connectSeparatedPoints: true,
        strokeWidth: 1.5,
        highlightCircleSize: 3,
        axisLabelFontSize: 11,
        rightGap: 8,
        axes: {
            y: { axisLabelWidth: 52, axisLabelFormatter: tick },
            x: { ticker: timeTicks, axisLabelFormatter: date, drawGrid: false },
        },
        highlightCallback: (event, x, points, row) => showCursor(row),
        unhighlightCallback: () => showCursor(null),
        zoomCallback: zoomAll,
    });
    return { figure, graph };
}

// onZoom(from, to) is called when a range was dragged in the chart.
export function prepareChart(onZoom) {
    zoomed = onZoom;
    $("legend").onclick = (event) => {
        const line = lines[event.target.closest("button")?.dataset.line];
        if (!line) return;
        line.hidden = !line.hidden;
        event.target.closest("button").setAttribute("aria-pressed", !line.hidden);
        restyle();
    };
    matchMedia("(prefers-color-scheme: dark)").addEventListener("change", restyle);
    new MutationObserver(markRows).observe($("answer"), { childList: true, subtree: true });
    new ResizeObserver(() => requestAnimationFrame(resizeCharts)).observe($("chart"));
}
