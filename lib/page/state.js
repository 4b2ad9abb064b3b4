// state.js: all that the user has chosen. The address holds it, behind "#".
//
// No other module keeps any of it. They read `state`, and a click calls change(). That, Back and a
// link all end in draw() of page.js, which brings the whole page in line with the new state.
import { mayHoldPassword, zoneOf } from "./influxql.js";
import { FUNCTIONS, NO_SELECTION } from "./selection.js";
import { ALL_TIME, bounds, browserZone, isZone, suits } from "./time.js";

/**
 * @typedef {object} State
 * @property {string} view "server", or "" for the data
 * @property {string} db
 * @property {string} query a typed one; "" while the next five are a selection in the tree
 * @property {string} policy "" for the default one
 * @property {string} measurement
 * @property {{name: string, type: string}[]} fields
 * @property {string[]} groups the tags with "a line for each"
 * @property {string[][]} values a tag and a value, for each value that was clicked
 * @property {string} fn one of FUNCTIONS
 * @property {string} interval "auto", or one of INTERVALS that suits the range
 * @property {import("./time.js").Range} range
 * @property {string} zone
 * @property {string[]} hidden the ids of lines
 * @property {number[]} zoom from and to, in the chart of a query that has its own range; or empty
 * @property {number} refresh seconds; 0 for never
 */

const REFRESHES = [1, 5, 30, 60, 300];

/** @type {(pressedRun?: boolean) => void} */
let draw = () => {};

/** @type {Readonly<State>} */
export let state;

/* ---- the address ---- */

// Rounds two times, and keeps them apart and within what the server takes.
/** @type {(from: number, to: number) => import("./time.js").Span} */
export function between(from, to) {
    const start = Math.min(Math.max(Math.round(from), ALL_TIME.from), ALL_TIME.to - 1);
    return { from: start, to: Math.min(Math.max(Math.round(to), start + 1), ALL_TIME.to) };
}

/** @param {URLSearchParams} address */
function readRange(address) {
    const [from, to, year] = ["from", "to", "year"].map((key) => Number(address.get(key)));
    const last = address.get("last") || "";
    if (to > from) return between(from, to);
    if (Number.isInteger(year) && year > 1700 && year < 2250) return { year };
    return { last: /^[1-9]\d*[mhd]$|^[1-9]\d?y$/.test(last) && last.length < 7 ? last : "1h" };
}

/** @param {URLSearchParams} address */
function readSelection(address) {
    return {
        policy: address.get("rp") || "",
        measurement: address.get("m") || "",
        fields: address.getAll("field").map((text) => {
            const [, name = text, type = "float"] = /^(.*)::(\w+)$/s.exec(text) || [];
            return { name, type };
        }),
        groups: address.getAll("by"),
        values: [...address].flatMap(([k, v]) => (k.startsWith("tag.") ? [[k.slice(4), v]] : [])),
    };
}

// What is missing or wrong in an address gets its default.
/** @type {(hash: string) => State} */
function read(hash) {
    const address = new URLSearchParams(hash.slice(1));
    const get = (/** @type {string} */ key) => address.get(key) || "";
    const query = get("q").trim(),
        zoom = get("zoom").split("_").map(Number);
    return settle({
        view: get("view") === "server" ? "server" : "",
        db: get("db"),
        query,
        ...(query || !get("m") ? NO_SELECTION : readSelection(address)),
        fn: FUNCTIONS.includes(get("fn")) ? get("fn") : "auto",
        interval: get("interval"),
        range: readRange(address),
        zone: [get("tz"), zoneOf(query), browserZone()].find((z) => z && isZone(z)) || "UTC",
        hidden: address.getAll("hide"),
        zoom: zoom[1] > zoom[0] ? Object.values(between(zoom[0], zoom[1])) : [],
        refresh: REFRESHES.find((seconds) => seconds === +get("refresh")) || 0,
    });
}

/** @type {(s: State) => State} */
const settle = (s) => (suits(s.interval, bounds(s)) ? s : { ...s, interval: "auto" });

// The opposite of read(), but for a query with a password.
/** @param {State} s */
export function addressOf(s) {
    const parts = [
        ["view", s.view],
        ["db", s.db],
        ["q", mayHoldPassword(s.query) ? "" : s.query],
        ["rp", s.policy],
        ["m", s.measurement],
        ...s.fields.map(({ name, type }) => ["field", `${name}::${type}`]),
        ...s.groups.map((tag) => ["by", tag]),
        ...s.values.map(([tag, value]) => ["tag." + tag, value]),
        ["fn", s.fn === "auto" ? "" : s.fn],
        ["interval", s.interval === "auto" ? "" : s.interval],
        ...Object.entries(s.range).map(([key, value]) => [key, String(value)]),
        ["tz", s.zone],
        ...s.hidden.map((id) => ["hide", id]),
        ["zoom", s.zoom.join("_")],
        ["refresh", String(s.refresh || "")],
    ];
    return "#" + new URLSearchParams(parts.filter(([, value]) => value));
}

// Equal for two states if one answer serves both.
/** @param {State} s */
export const questionOf = (s) =>
    addressOf({ ...s, view: "", hidden: [], zoom: [], refresh: 0 }) + s.query;

/* ---- changes ---- */

// A page cannot remove entries from the browser's history. So each one has the number of logouts
// before it, and one of a former user is emptied when Back leads to it.
const logouts = () => Number(sessionStorage.getItem("logouts"));

// Starts the page anew, without anything that the user has chosen.
export function forgetState() {
    sessionStorage.setItem("logouts", String(logouts() + 1));
    location.replace(location.pathname);
}

// pressedRun: ask the server even if nothing is new, and allow the query to change data.
/** @type {(changes: Partial<State>, pressedRun?: boolean) => void} */
export function change(changes, pressedRun = false) {
    state = settle({ ...state, ...changes });
    if (addressOf(state) !== location.hash) history.pushState(logouts(), "", addressOf(state));
    draw(pressedRun);
}

function followAddress() {
    const isFormer = (history.state ?? logouts()) !== logouts();
    history.replaceState(logouts(), "", isFormer ? location.pathname : location.href);
    state = read(location.hash);
    draw();
}

// Calls the function now, and for each new state.
/** @param {typeof draw} drawPage */
export function startState(drawPage) {
    draw = drawPage;
    window.onpopstate = followAddress; // also when the user edits what is behind "#"
    // A page that the browser has kept for Back may still have the login of a former user.
    window.onpageshow = (event) => event.persisted && location.reload();
    followAddress();
}
