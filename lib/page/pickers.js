// pickers.js: the lists of functions and intervals. They read and rewrite the text of a query that
// has the tree's form, so a link needs nothing else to restore them.
import { $, el } from "./dom.js";
import { rows } from "./api.js";
import { bare, intervalOf, measurementOf, quote, quoteText } from "./influxql.js";
import { fitRange, step } from "./range.js";
import { timeZone } from "./table.js";

const NUMBERS = ["float", "integer", "unsigned"];
const FUNCTIONS = ["mean", "min", "max", "last", "sum", "increase"];
// By unit of date_trunc(): the arguments of time(), and a range that suits them.
/** @type {Record<string, string[]>} */
const INTERVALS = {
    auto: ["$step"],
    minute: ["1m", "1h"],
    hour: ["1h", "24h"],
    day: ["1d", "30d"],
    week: ["1w, 4d", "90d"], // from Monday
    month: ["1mo", "1y"],
    year: ["1y", "5y"],
};
const AUTO_DAYS = "$step, 4d"; // weeks from Monday
const COLUMN = /(\w+)\(("(?:[^"\\]|\\.)*")\) AS ("(?:[^"\\]|\\.)*")/g; // function, field, alias
const CALL = new RegExp(`(${FUNCTIONS.join("|")})\\((\0+)\\)`, "g");
// The named parts make up the whole of a bare() query.
const FORM = new RegExp(
    `^(?<columns>SELECT (${CALL.source} AS \0+,? )+)(?<from>FROM [\0.]+)(?<where> WHERE time >= )` +
        /(?<start>\$from|date_trunc\(\0+, \$from\))(?<rest> AND [^;]* GROUP BY time\()/.source +
        /(?<interval>[^)]*)(?<tags>\)[, \0]* fill\(\w+\))(?<zone> tz\(\0+\)|)$/.source,
    "d",
);

let picked = "mean"; // for numbers; the list shows "last" while there are none
let shown = ""; // the last query that had the form

/** @param {string} id */
const list = (id) => /** @type {HTMLSelectElement} */ ($(id));

// The parts of FORM; null for another query.
/** @type {(query: string) => Record<string, string> | null} */
export function split(query) {
    const places = Object.entries(FORM.exec(bare(query))?.indices?.groups || {});
    const parts = places.map(([part, place]) => [part, query.slice(...place)]);
    return parts.length ? Object.fromEntries(parts) : null;
}

/** @param {Record<string, string>} parts */
const join = (parts) => Object.values(parts).join("");

/** @param {string} query */
export const columnsOf = (query) => [...(split(query)?.columns || "").matchAll(COLUMN)];

/** @param {string} field in quotes */
const extremeOf = (field) => /_(min|max)"$/.exec(field)?.[1];

// For a clicked field, in quotes. One that is in the query already keeps its function.
/** @type {(source: string, field: string, type: string) => string} */
export function functionFor(source, field, type) {
    const same = measurementOf("FROM " + source) === measurementOf(shown);
    if (!same && ["sum", "increase"].includes(picked)) picked = "mean";
    const kept = same && columnsOf(shown).find((column) => column[2] === field)?.[1];
    return NUMBERS.includes(type) ? kept || extremeOf(field) || picked : "last";
}

const zoneClause = () => ` tz(${quoteText(timeZone())})`;

// Gives a query the picked interval, and a start that makes the first one whole.
/** @param {string} query */
export function withInterval(query) {
    const unit = list("interval").value || "auto";
    const days = unit === "auto" && step() >= 864e5;
    return join({
        ...split(query),
        start: unit === "auto" ? "$from" : `date_trunc('${unit}', $from)`,
        interval: days ? AUTO_DAYS : INTERVALS[unit][0],
        zone: unit === "auto" && !days ? "" : zoneClause(),
    });
}

// Whether the interval is as withInterval() writes it for "auto", which depends on the range.
/** @param {string} query */
export function isAutomatic(query) {
    const { start, interval, zone } = split(query) || {};
    return start === "$from" && ["$step", AUTO_DAYS + zoneClause()].includes(interval + zone);
}

/** @type {(query: string, wanted: string) => Promise<string>} */
async function withFunction(query, wanted) {
    const parts = split(query);
    if (!parts) return query;
    /** @type {Record<string, string>[]} */
    const fields = await rows("SHOW FIELD KEYS " + parts.from, { db: list("database").value });
    const types = new Map(fields.map((f) => [quote(f.fieldKey), f.fieldType]));
    picked = wanted;
    const keepExtremes = ["min", "max"].includes(wanted) && columnsOf(query).length > 1;
    const columns = parts.columns.replace(COLUMN, (all, call, field, alias) => {
        const next = (keepExtremes && extremeOf(field)) || wanted;
        const isNumber = NUMBERS.includes(types.get(field) || "float");
        return `${isNumber ? next : "last"}(${field}) AS ${alias}`;
    });
    return join({ ...parts, columns });
}

// Shows what the query has. The lists are hidden if they cannot change it.
/** @param {string} query */
export function showPickers(query) {
    const parts = split(query.trim());
    /** @type {HTMLElement} */ ($("pickers")).hidden = !parts;
    if (!parts) return;
    shown = query.trim();
    const used = columnsOf(shown).filter(([, call]) => call !== "last");
    picked = used.find(([, call, field]) => call !== extremeOf(field))?.[1] || picked;
    const [first = "last", second] = new Set(used.map(([, call]) => call));
    list("function").value = second ? "mixed" : first;
    const unit = Object.keys(INTERVALS).find((u) => INTERVALS[u][0] === parts.interval);
    list("interval").value = parts.interval === AUTO_DAYS ? "auto" : (unit ?? "");
}

// rewrite(edit) has to replace the query by the result of edit(query), and to run it.
/** @param {(edit: (query: string) => string | Promise<string>) => void} rewrite */
export function preparePickers(rewrite) {
    list("function").append(...FUNCTIONS.map((f) => el("option", {}, f)));
    list("function").append(el("option", { hidden: true, disabled: true }, "mixed"));
    list("interval").append(...Object.keys(INTERVALS).map((unit) => el("option", {}, unit)));
    list("function").onchange = () => rewrite((text) => withFunction(text, list("function").value));
    list("interval").onchange = () => {
        const [interval, last] = INTERVALS[list("interval").value];
        if (last) fitRange(intervalOf(`time(${interval})`)?.length, last);
        rewrite(withInterval);
    };
}
