// pickers.js: the lists of functions and intervals, for a selection in the tree.
import { $, el } from "./dom.js";
import { FUNCTIONS, aggregated, isNumeric } from "./selection.js";
import { between, change, state } from "./state.js";
import { INTERVALS, bounds, lengthOf, suits } from "./time.js";

// The functions that mean something for the chosen fields, with their labels.
/** @returns {string[][]} */
function choices() {
    const labels = state.fields.some(isNumeric)
        ? { ...Object.fromEntries(FUNCTIONS.map((fn) => [fn, fn])), raw: "raw points" }
        : { auto: "changes", raw: "raw points", histogram: "counts by value" };
    return Object.entries(labels);
}

export function drawPickers() {
    $("pickers").hidden = !state.fields.length;
    $("function").replaceChildren(
        ...choices().map(([value, label]) =>
            el("option", { value, selected: value === state.fn }, label),
        ),
    );
    $("interval").value = state.interval;
    $("interval").parentElement.hidden = !aggregated(state).length;
}

// A range that does not suit the interval gets another length.
/** @param {string} interval */
function pickInterval(interval) {
    const span = bounds(state);
    if (interval === "auto" || suits(interval, span)) return change({ interval });
    const { last } = INTERVALS[interval];
    const range = state.range.last ? { last } : between(span.to - lengthOf(last), span.to);
    change({ interval, range });
}

export function preparePickers() {
    $("interval").append(...["auto", ...Object.keys(INTERVALS)].map((u) => el("option", {}, u)));
    $("function").onchange = () => change({ fn: $("function").value });
    $("interval").onchange = () => pickInterval($("interval").value);
}
