// range.js: the range of time. A query gets it as $from and $to, and as $step an interval that is good
// for GROUP BY time().
import { $, el } from "./dom.js";

const UNITS = { m: 60, h: 3600, d: 86400, y: 365 * 86400 };
const CHOICES = ["5m", "15m", "1h", "6h", "24h", "7d", "30d", "90d", "1y", "2y", "5y"];
// In seconds. Those below one divide it, so that whole seconds stay whole.
const STEPS = [
    0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 15, 30, 60, 120, 300, 600,
    900, 1800, 3600, 7200, 14400, 21600, 43200, 86400, 604800, 2592000,
];
const LINES = 300; // intervals in a range, about

let range = { last: "1h" }; // or {from, to} in milliseconds since 1970
let own = null; // the range that the query itself has; see showOwnRange()
let changed = () => {};

const seconds = (last) => parseInt(last) * UNITS[last.at(-1)];

// {from, to} now.
export function bounds() {
    if (!range.last) return range;
    const to = Date.now();
    return { from: to - seconds(range.last) * 1000, to };
}

// $step, in milliseconds.
export const step = ({ from, to } = bounds()) =>
    Math.round(1000 * (STEPS.find((s) => s >= (to - from) / 1000 / LINES) || STEPS.at(-1)));

// The parameter `params` of /query: nanoseconds, which are too long for a number of JavaScript.
export function parameters({ from, to } = bounds()) {
    const nanoseconds = (t) => BigInt(Math.round(t)) * 1000000n;
    const interval = `{"duration":"${step({ from, to })}ms"}`;
    return `{"from":${nanoseconds(from)},"to":${nanoseconds(to)},"step":${interval}}`;
}

export const toAddress = () =>
    range.last ? { last: range.last } : { from: Math.round(range.from), to: Math.round(range.to) };

export function fromAddress(address) {
    const from = Number(address.get("from")),
        to = Number(address.get("to"));
    if (to > from) range = { from, to };
    else if (/^\d+[mhdy]$/.test(address.get("last") || "")) range = { last: address.get("last") };
    refresh();
}

export function setRange(from, to) {
    range = { from, to: Math.max(to, from + 1) };
    refresh();
    changed();
}

// Gives the range the length of `last`, if it has too few or too many intervals for a chart.
export function fitRange(interval, last) {
    const { from, to } = bounds();
    if (to - from >= 2 * interval && to - from <= 5 * LINES * interval) return;
    range = range.last ? { last } : { from: to - 1000 * seconds(last), to };
    refresh();
}

// Moves the range by a part of its length, and makes it so many times as long.
function move(by, times) {
    const { from, to } = bounds();
    const middle = (from + to) / 2 + by * (to - from),
        half = ((to - from) / 2) * times;
    setRange(middle - half, middle + half);
}

const local = (t) =>
    new Date(t - new Date(t).getTimezoneOffset() * 60000).toISOString().slice(0, 19);

// Shows the range of a query that does not use $from: {from, to, last} in milliseconds, where an
// open end is missing. The controls cannot change such a range. null shows the chosen range.
export function showOwnRange(found) {
    if (!own && !found) return; // the user may be typing a date
    own = found && { ...found, last: found.last ? duration(found.last) : "" };
    refresh();
}

export function duration(ms) {
    const unit = Object.entries({ s: 1, ...UNITS }).findLast(([, s]) => ms % (1000 * s) === 0);
    const choice = CHOICES.find((c) => 1000 * seconds(c) === ms);
    return choice || (unit ? ms / 1000 / unit[1] + unit[0] : ms + "ms");
}

function refresh() {
    const select = $("range").querySelector("select");
    if (!select) return;
    const { last } = own || range,
        { from, to } = own || bounds();
    const open = from === undefined ? (to === undefined ? "all time" : "until") : "since";
    const value = last || (from === undefined || to === undefined ? open : "");
    select.querySelector(".own")?.remove();
    if (![...select.options].some((o) => o.value === value))
        select.append(el("option", { value, className: own ? "own" : "" }, last && "last ", value));
    select.value = value;
    $("range")
        .querySelectorAll("input")
        .forEach((input, i) => {
            const time = [from, to][i];
            input.value = time === undefined ? "" : local(time);
            input.parentElement.hidden = !!last || time === undefined;
        });
    for (const control of $("range").querySelectorAll("button, select, input"))
        control.disabled = !!own;
    $("range").title = own
        ? "The query sets this range. To choose one here, write WHERE time >= $from AND time < $to."
        : "";
}

export function showRange(onChange) {
    changed = onChange;
    const select = el(
        "select",
        { "aria-label": "Range" },
        CHOICES.map((c) => el("option", { value: c }, "last " + c)),
        el("option", { value: "" }, "from … to"),
    );
    select.onchange = () => {
        range = select.value ? { last: select.value } : bounds();
        refresh();
        if (select.value) changed();
    };
    const inputs = ["from", "to"].map((label) =>
        el("input", { type: "datetime-local", step: 1, "aria-label": label }),
    );
    const set = () => {
        const [from, to] = inputs.map((i) => Date.parse(i.value));
        if (to > from) setRange(from, to);
    };
    inputs.forEach((i) => (i.onchange = set));
    const button = (text, label, f) =>
        el("button", { type: "button", title: label, "aria-label": label, onclick: f }, text);
    $("range").replaceChildren(
        button("‹", "Earlier", () => move(-0.5, 1)),
        select,
        button("›", "Later", () => move(0.5, 1)),
        button("−", "Longer range", () => move(0, 2)),
        ...inputs.map((i) => el("label", { hidden: true }, i)),
    );
    refresh();
}
