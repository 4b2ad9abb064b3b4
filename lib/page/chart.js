// chart.js: numbers over time as lines or bars, and events in lanes, by dygraphs. The legend has a
// button for each. Fields of different scale get their own charts, which share the time axis, zoom
// and cursor. showChart() takes a new answer. drawChart() applies the state to the present one.
import { $, el, name } from "./dom.js";
import { LANE_HEIGHT, drawLane } from "./lanes.js";
import { setRange, zoomOut } from "./range.js";
import { toggled } from "./selection.js";
import { between, change, state } from "./state.js";
import { formatNumber } from "./table.js";
import { DAY, formatTime, fromWall, step, toWall } from "./time.js";

// Fields share a chart if each of them spans at least this part of its height.
const LEAST_HEIGHT = 0.2;
const COLOURS = 8; // in page.css. Further lines repeat them, with the next pattern of dashes.
const DASHES = [[], [7, 4], [2, 3], [9, 3, 2, 3], [14, 3], [4, 8], [7, 2, 2, 2, 2, 2]];

const charts = []; // {figure, graph, members}; members are indexes of lines
let lines = []; // these three are of the answer on the screen: see pivot()
let data = [];
let bars = null;
let frame = null; // see showChart()
let covered = null; // see markPartial()

const css = (variable) =>
    getComputedStyle(document.documentElement).getPropertyValue(variable).trim();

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
        const { points, bar } = all[field[0]];
        const alike = points ? [] : groups.filter((g) => all[g[0][0]].bar === bar);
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

const dashesOf = (index) => DASHES[Math.floor(index / COLOURS)];

// A piece of the line, for the legend.
function sample(index) {
    const piece = el("i", { className: "line-" + (index % COLOURS) });
    let at = 0;
    const stops = dashesOf(index).map(
        (n, i) => `${i % 2 ? "#0000" : "#000"} ${at}px ${(at += n)}px`,
    );
    if (stops.length) piece.style.maskImage = `repeating-linear-gradient(90deg, ${stops})`;
    return piece;
}

function legend() {
    const focused = document.activeElement?.dataset.line;
    $("legend").replaceChildren(
        ...lines.map(({ label }, i) =>
            el("button", { type: "button", "data-line": i }, sample(i), name(label), el("b")),
        ),
    );
    $("legend").children[focused]?.focus({ preventScroll: true });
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

// A query with $from gets the range from the server. For any other, the chart only shows a part.
function zoomIn(from, to) {
    if (frame.range) setRange(from, to);
    else change({ zoom: Object.values(between(from, to)) });
}

// A chart that was hidden while the window changed has taken a width of 0.
const resizeCharts = () => charts.forEach(({ graph }) => graph.resize());

// Those of a row of the data; null: the last ones. An event holds until the next one.
function showValues(row) {
    $("moment").textContent = row ? formatTime(row.from ?? row[0], frame.zone) : "";
    $("legend")
        .querySelectorAll("b")
        .forEach((b, i) => {
            const { points, last } = lines[i];
            const event = row && points?.findLast(([time]) => time <= row[0])?.[1];
            const value = (row ? (points ? event : row[i + 1]) : last) ?? null;
            b.textContent = value === null ? "" : points ? String(value) : formatNumber(value);
        });
}

const isPartial = ({ from, to }) =>
    from < covered?.from || to > covered?.to || (from <= Date.now() && Date.now() < to);

function markRows() {
    const partial = new Set(data.filter((row) => row.day && isPartial(row)).map((row) => row.from));
    for (const cell of $("answer").querySelectorAll("td.time"))
        cell.classList.toggle("partial", partial.has(Date.parse(cell.title)));
}

// Tells which range the query has read: {from, to}, where an open end is missing.
/** @param {any} range */
export function markPartial(range) {
    covered = range;
    $("partial").hidden = true;
    if (bars) restyle();
    markRows();
}

// [from, to] of the time axis, on which no bar or interval is cut off. null: that of the rows.
function timeWindow() {
    const { range } = frame,
        spans = data.filter((row) => row.day);
    if (!range && state.zoom.length) return state.zoom;
    if (!range && !bars) return null;
    const times = range ? [range.from, range.to] : [data[0][0], data.at(-1)[0]];
    if (spans.length) times.push(spans[0].from, spans.at(-1).to);
    // The first interval may begin before the range, and be longer than usual.
    const earliest = range && range.from - (1.1 * frame.interval || step(range));
    if (range) times.push(data.find((row) => row[0] > earliest)?.[0] ?? range.from);
    return [Math.min(...times), Math.max(...times)];
}

// The series share each interval, side by side. With less than a pixel for each, they are lines.
function drawBars(event) {
    const { dygraph: graph, drawingContext: pen, seriesIndex, seriesCount } = event;
    const room = (from, to) => graph.toDomXCoord(to) - graph.toDomXCoord(from);
    if (seriesCount > 1 && 0.8 * room(0, bars.length) < seriesCount)
        return Dygraph.Plotters.linePlotter(event);
    pen.strokeStyle = event.color; // A bar is a thick line, so it has the dashes of its series.
    pen.setLineDash(dashesOf(event.setName));
    for (const { idx, yval, canvasx, canvasy } of event.points) {
        if (!Number.isFinite(yval)) continue;
        const width = Math.max(1, (0.8 * room(data[idx].from, data[idx].to)) / seriesCount);
        const left = canvasx + (seriesIndex - seriesCount / 2) * width;
        pen.globalAlpha = isPartial(data[idx]) ? 0.35 : 1;
        if (pen.globalAlpha < 1) $("partial").hidden = false;
        pen.lineWidth = width;
        pen.beginPath();
        pen.moveTo(left + width / 2, canvasy);
        pen.lineTo(left + width / 2, graph.toDomYCoord(0));
        pen.stroke();
    }
}

// The name of a day or month stands below its bar. At its start it would be between two.
function timeTicks(from, to, pixels, ...rest) {
    if (!bars || bars.length < DAY)
        // dygraphs knows no zones, so it is given the wall times as UTC.
        return Dygraph.dateTicker(
            toWall(from, frame.zone),
            toWall(to, frame.zone),
            pixels,
            ...rest,
        ).map((tick) => ({ ...tick, v: fromWall(tick.v, frame.zone) }));
    const every = Math.ceil((85 * (to - from)) / pixels / bars.length),
        ticks = [];
    for (const { 0: v, day } of data) {
        if (!day || v - ticks.at(-1)?.v < (every - 0.5) * bars.length) continue;
        const [, d, month, year] = new Date(day).toUTCString().split(" ");
        const words = bars.months || to - from > 400 * DAY ? [month, year] : [d, month];
        const label = bars.months === 12 && month === "Jan" ? year : words.join("\u00a0");
        ticks.push({ v, label });
    }
    return ticks;
}

// Nobody knows how long the last event of a cut answer holds.
const drawEvents = (event) =>
    drawLane(event, lines[event.setName], frame.cut ? -Infinity : Math.min(frame.end, Date.now()));

const isHidden = (index) => state.hidden.includes(lines[index].id);

// The line whose button in the legend has the mouse or the keyboard stands out.
function options(members) {
    const at = Number($("legend").querySelector(".pointed")?.dataset.line ?? -1),
        pointed = at < 0 || isHidden(at) ? -1 : at;
    const style = (i) => ({
        color: css("--line-" + (i % COLOURS)) + (pointed < 0 || pointed === i ? "" : "30"),
        strokeWidth: pointed === i ? 3 : 1.5,
        strokePattern: dashesOf(i),
    });
    return {
        series: Object.fromEntries(members.map((i) => [i, style(i)])),
        visibility: members.map((i) => !isHidden(i)),
        dateWindow: timeWindow(),
        valueRange: lines[members[0]].points ? [1, 2] : null, // The rows of events have 0.
        gridLineColor: css("--border"),
        axisLineColor: css("--border"),
    };
}

const restyle = () => charts.forEach(({ graph, members }) => graph.updateOptions(options(members)));

function markLegend() {
    [...$("legend").children].forEach((button, i) => (button.ariaPressed = !isHidden(i)));
    showCursor(null);
}

export function drawChart() {
    resizeCharts();
    restyle();
    markLegend();
}

function showFigure(members, n) {
    const { bar, points } = lines[members[0]];
    const all = {
        ...options(members),
        // Every chart has all times, so that an index means the same row in each.
        file: data.map((row) => [row[0], ...members.map((i) => row[i + 1])]),
        plotter: points ? drawEvents : bar ? drawBars : Dygraph.Plotters.linePlotter,
        includeZero: !!bar,
        labels: ["time", ...members.map(String)], // names stay out of dygraphs
        drawGrid: !points,
        drawPoints: data.length < 50,
        pointSize: 2,
    };
    if (charts[n]) charts[n].graph.updateOptions(all);
    else charts[n] = make(all);
    charts[n].members = members;
    const { figure } = charts[n];
    figure.className = points ? "lanes" : "";
    figure.style.setProperty("--height", points ? LANE_HEIGHT * members.length + 22 + "px" : "");
    figure.firstChild.replaceChildren(caption(members));
}

// picture: from pivot(), with the zone for times, the length of an interval, and whether the answer
// is cut. range: what $from and $to were, or null if the query has its own.
/** @type {(picture: any, range: import("./time.js").Span | null) => void} */
export function showChart(picture, range) {
    const { zone, interval, cut } = picture;
    point(null);
    ({ lines, data, bars } = picture);
    frame = { range, zone, interval, cut, end: range?.to ?? data.at(-1)?.[0] };
    $("partial").hidden = true;
    $("picture").hidden = data.length < (bars || range ? 1 : 2);
    const groups = $("picture").hidden ? [] : groupByScale(lines);
    for (const { figure, graph } of charts.splice(groups.length)) {
        graph.destroy();
        figure.remove();
    }
    groups.forEach(showFigure);
    legend();
    resizeCharts();
    markLegend();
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
    mouse.dblclick = () => (frame.range ? zoomOut() : change({ zoom: [] }));
    // The legend is our own.
    Dygraph.PLUGINS = Dygraph.PLUGINS.filter((plugin) => plugin !== Dygraph.Plugins.Legend);
    const { file, ...rest } = all;
    const figure = el("figure", {}, el("figcaption"), el("div", { className: "plot" }));
    $("chart").append(figure);
    const graph = new Dygraph(figure.lastChild, file, {
        ...rest,
        interactionModel: mouse,
        connectSeparatedPoints: true,
        labelsUTC: true,
        highlightCircleSize: 3,
        axisLabelFontSize: 11,
        rightGap: 8,
        axes: {
            y: { axisLabelWidth: 52, axisLabelFormatter: tick },
            x: { ticker: timeTicks, axisLabelFormatter: date, drawGrid: false, pixelsPerLabel: 60 },
        },
        highlightCallback: (event, x, points, row) => showCursor(row),
        unhighlightCallback: () => showCursor(null),
        zoomCallback: zoomIn,
    });
    // A finger cannot point, so a tap shows the values.
    figure.onpointerdown = (event) =>
        showCursor(graph.findClosestRow(graph.eventToDomCoords(event)[0]));
    return { figure, graph };
}

// Lets the line of this button stand out; null: none.
function point(button) {
    if (button === $("legend").querySelector(".pointed")) return;
    for (const other of $("legend").children) other.classList.toggle("pointed", other === button);
    restyle();
}

export function prepareChart() {
    $("legend").onclick = (event) => {
        const line = lines[event.target.closest("button")?.dataset.line];
        const hidden = state.hidden.filter((id) => lines.some((other) => other.id === id));
        if (line) change({ hidden: toggled(hidden, line.id) });
    };
    $("legend").onpointerover = (event) => point(event.target.closest("button"));
    $("legend").onpointerleave = () => point(null);
    $("legend").addEventListener(
        "focusin",
        (e) => e.target.matches(":focus-visible") && point(e.target),
    );
    $("legend").addEventListener("focusout", () => point(null));
    matchMedia("(prefers-color-scheme: dark)").addEventListener("change", restyle);
    new MutationObserver(markRows).observe($("answer"), { childList: true, subtree: true });
    new ResizeObserver(() => requestAnimationFrame(resizeCharts)).observe($("chart"));
}
