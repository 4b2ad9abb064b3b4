// range.js: the controls for the range of time and the zone.
import { $, el } from "./dom.js";
import { draft } from "./editor.js";
import { between, change, state } from "./state.js";
import { ALL_TIME, LASTS, bounds, browserZone, duration, formatTime, fromWall } from "./time.js";

const YEARS = 5; // in the list

const choose = (range) => change({ ...draft(), range });

/** @type {(from: number, to: number) => void} */
export const setRange = (from, to) => choose(between(from, to));

// Moves the range by a part of its length, and makes it so many times as long.
function move(by, times) {
    if (state.range.year && by) return choose({ year: state.range.year + Math.sign(by) });
    const { from, to } = bounds(state);
    const middle = (from + to) / 2 + by * (to - from),
        half = ((to - from) / 2) * times;
    setRange(middle - half, middle + half);
}

export const zoomOut = () => move(0, 2);

// The list has "1h", "2024", words for an open end, and "" for two times.
function drawList(value) {
    const year = new Date(Date.now()).getFullYear();
    const years = Array.from({ length: YEARS }, (_, i) => String(year - i));
    const label = (v) => (/^\d+\D/.test(v) ? "last " + v : v || "from … to");
    const list = $("range").querySelector("select"),
        values = [...new Set([...LASTS, ...years, "", value])];
    // A refresh must not close the list while it is open.
    if (String(values) !== String([...list.options].map((option) => option.value)))
        list.replaceChildren(...values.map((v) => el("option", { value: v }, label(v))));
    list.value = value;
}

// own: the range of a query that does not use $from, which the controls cannot change. It is
// {from, to, last} in milliseconds, where an open end is missing.
export function drawRange(own = null) {
    const { from, to } = own || bounds(state);
    const { last, year } = own ? { last: own.last && duration(own.last) } : state.range;
    const open = from === undefined ? (to === undefined ? "all time" : "until") : "since";
    drawList(String(last || year || (from === undefined || to === undefined ? open : "")));
    $("range")
        .querySelectorAll("input")
        .forEach((input, i) => {
            const time = [from, to][i];
            const text = time === undefined ? "" : formatTime(time, state.zone).slice(0, 19);
            // Setting an equal time would disturb whoever types it.
            if (Date.parse(input.value + "Z") !== Date.parse(text + "Z")) input.value = text;
            input.parentElement.hidden = !!(last || year) || time === undefined;
        });
    for (const control of $("range").querySelectorAll("button, select, input"))
        control.disabled = !!own;
    $("range").title = own
        ? "The query sets this range. To choose one here, write WHERE time >= $from AND time < $to."
        : "";
    $("zone").hidden = state.zone === browserZone();
    $("zone").textContent = `Times are in ${state.zone}. Use ${browserZone()}`;
}

export function prepareRange() {
    const select = el("select", { "aria-label": "Range" });
    select.onchange = ({ target: { value } }) =>
        choose(+value ? { year: +value } : value ? { last: value } : bounds(state));
    const inputs = ["from", "to"].map((label) =>
        el("input", { type: "datetime-local", step: 1, "aria-label": label }),
    );
    const set = () => {
        const [from, to] = inputs.map((i) => Date.parse(i.value + "Z"));
        // A year that is half typed is no range yet.
        if (ALL_TIME.from < from && from < to && to < ALL_TIME.to)
            setRange(fromWall(from, state.zone), fromWall(to, state.zone));
    };
    inputs.forEach((i) => (i.onchange = set));
    const button = (text, label, f) =>
        el("button", { type: "button", title: label, "aria-label": label, onclick: f }, text);
    $("range").replaceChildren(
        button("‹", "Earlier", () => move(-0.5, 1)),
        select,
        button("›", "Later", () => move(0.5, 1)),
        button("−", "Longer range", zoomOut),
        ...inputs.map((i) => el("label", { hidden: true }, i)),
    );
    $("zone").onclick = () => change({ zone: browserZone() });
}
