// tree.js: databases, their measurements, and the tags and fields of these. A click on a field, a
// tag or a value writes a query.
import { $, el, name } from "./dom.js";
import { rows } from "./api.js";
import { intervalOf, measurementOf, quote, quoteText } from "./influxql.js";
import { functionFor, split, withInterval } from "./pickers.js";
import { duration } from "./range.js";

const MOST = 500; // names that are shown of a list; the rest is found by the filter

// What has been clicked: all of it belongs to one measurement in one retention policy.
let chosen = {
    database: "",
    source: "", // as it stands after FROM
    fields: new Map(),
    tags: new Set(),
    values: new Map(),
};
let changed = () => {}; // is told (database, query)
let filters = []; // a function for each open database: shows what the filter lets through

// What the completion knows: the measurements of one database, and the names in one of them.
export const schema = {
    databases: [],
    database: "",
    measurements: [],
    measurement: "",
    fields: [],
    tags: [],
};

function query() {
    const { source, fields, tags, values } = chosen;
    const columns = [...fields].map(
        ([f, type]) => `${functionFor(source, quote(f), type)}(${quote(f)}) AS ${quote(f)}`,
    );
    const conditions = [...values].map(([tag, list]) => {
        const any = [...list].map((v) => `${quote(tag)} = ${quoteText(v)}`).join(" OR ");
        return list.size > 1 ? `(${any})` : any;
    });
    const where = ["time >= $from", "time < $to", ...conditions].join(" AND ");
    const groups = ["time($step)", ...[...tags].map(quote)].join(", ");
    return withInterval(
        `SELECT ${columns.join(", ")} FROM ${source} ` +
            `WHERE ${where} GROUP BY ${groups} fill(none)`,
    );
}

// A button that is pressed or not.
function toggle(label, isPressed, press, note = "") {
    const b = el(
        "button",
        { type: "button", className: "leaf" },
        name(label),
        note && el("small", {}, note),
    );
    b.refresh = () => b.setAttribute("aria-pressed", isPressed());
    b.refresh();
    b.onclick = () => {
        press();
        for (const other of $("tree").querySelectorAll("button.leaf")) other.refresh?.();
        if (chosen.fields.size) changed(chosen.database, query());
    };
    return b;
}

function choose(database, source) {
    if (chosen.database !== database || chosen.source !== source)
        chosen = { database, source, fields: new Map(), tags: new Set(), values: new Map() };
    return chosen;
}

const isChosen = (database, source) =>
    chosen.database === database && chosen.source === source;

// A part that asks for its content when it is opened first.
function branch(label, load, note = "") {
    const list = el("div", { className: "branch" });
    const d = el(
        "details",
        {},
        el("summary", {}, name(label), note && el("small", {}, note)),
        list,
    );
    d.ontoggle = async () => {
        if (!d.open || d.loaded) return;
        d.loaded = true;
        try {
            const items = await load();
            list.replaceChildren(...(items.length ? items : [el("p", {}, "nothing here")]));
        } catch (e) {
            d.loaded = false;
            list.replaceChildren(el("p", { className: "bad" }, e.message));
        }
    };
    return d;
}

function tagBranch(database, source, tag) {
    return branch(
        tag,
        async () => {
            const found = await rows(
                `SHOW TAG VALUES FROM ${source} WITH KEY = ${quote(tag)} LIMIT ${MOST}`,
                { db: database },
            );
            const one = toggle(
                "a line for each",
                () => isChosen(database, source) && chosen.tags.has(tag),
                () => {
                    const { tags } = choose(database, source);
                    tags.delete(tag) || tags.add(tag);
                },
            );
            return [
                one,
                ...found.map(({ value }) =>
                    toggle(
                        value,
                        () =>
                            isChosen(database, source) && !!chosen.values.get(tag)?.has(value),
                        () => {
                            const { values } = choose(database, source);
                            const list = values.get(tag) || new Set();
                            list.delete(value) || list.add(value);
                            list.size ? values.set(tag, list) : values.delete(tag);
                        },
                    ),
                ),
            ];
        },
        "tag",
    );
}

function fieldToggle(database, source, { fieldKey, fieldType }) {
    return toggle(
        fieldKey,
        () => isChosen(database, source) && chosen.fields.has(fieldKey),
        () => {
            const { fields } = choose(database, source);
            fields.delete(fieldKey) || fields.set(fieldKey, fieldType);
        },
        fieldType,
    );
}

const sourceOf = (policy, measurement) =>
    (policy.default ? "" : quote(policy.name) + ".") + quote(measurement);

// A line that names the policies to click, if that of a clicked query does not reach `age` back.
export async function describeExpiry(query, age, db, signal) {
    if (!split(query)) return "";
    const measurement = measurementOf(query),
        from = (policy) => "FROM " + sourceOf(policy, measurement),
        keeps = (policy) => intervalOf(`time(${policy.duration})`).length || Infinity;
    const policies = await rows("SHOW RETENTION POLICIES", { db }, signal);
    const own = policies.find((policy) => from(policy) === split(query).from);
    if (!own || !(age > keeps(own))) return "";
    const others = [];
    for (const policy of policies.filter((p) => keeps(p) > keeps(own)))
        if ((await rows("SHOW FIELD KEYS " + from(policy), { db }, signal)).length)
            others.push(quote(policy.name));
    if (!others.length) return "";
    return (
        `The range begins before the ${duration(keeps(own))} that ${quote(own.name)} keeps. ` +
        `For older data, choose the retention policy ${others.join(" or ")} in the tree.\n`
    );
}

// The names in the default retention policy, then a branch for each other one that has fields.
function measurementBranch(database, measurement) {
    return branch(measurement, async () => {
        const [policies, tags] = await Promise.all([
            rows("SHOW RETENTION POLICIES", { db: database }),
            rows(`SHOW TAG KEYS FROM ${quote(measurement)}`, { db: database }),
        ]);
        policies.sort((a, b) => b.default - a.default);
        const parts = policies.map(async (policy) => {
            const source = sourceOf(policy, measurement);
            const fields = await rows(`SHOW FIELD KEYS FROM ${source}`, { db: database });
            if (!fields.length) return [];
            const names = () => [
                ...fields.map((field) => fieldToggle(database, source, field)),
                ...tags.map(({ tagKey }) => tagBranch(database, source, tagKey)),
            ];
            return policy.default ? names() : branch(policy.name, names, "retention policy");
        });
        return (await Promise.all(parts)).flat();
    });
}

function databaseBranch(database) {
    return branch(database, async () => {
        const names = (await rows("SHOW MEASUREMENTS", { db: database })).map((r) => r.name);
        const list = el("div");
        const refresh = () => {
            const wanted = $("filter").value.toLowerCase();
            const found = names.filter((n) => n.toLowerCase().includes(wanted));
            list.replaceChildren(
                ...found.slice(0, MOST).map((m) => measurementBranch(database, m)),
                found.length > MOST
                    ? el("p", {}, `${found.length - MOST} more: use the filter above`)
                    : "",
            );
        };
        filters.push(refresh);
        refresh();
        return names.length ? [list] : [];
    });
}

// Up and Down go from one line of the tree to the next, Right opens and Left closes.
function onKey(event) {
    const lines = [...$("tree").querySelectorAll("summary, button.leaf")].filter(
        (e) => e.offsetParent,
    );
    const at = lines.indexOf(document.activeElement),
        parent = document.activeElement.parentElement;
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (at >= 0 && step) lines[at + step]?.focus();
    else if (event.key === "ArrowRight" && parent.tagName === "DETAILS") parent.open = true;
    else if (event.key === "ArrowLeft" && parent.tagName === "DETAILS" && parent.open)
        parent.open = false;
    else if (event.key === "ArrowLeft" && at >= 0)
        parent.closest("details")?.querySelector("summary").focus();
    else return;
    event.preventDefault();
}

// Shows all databases. onQuery is called with (database, query) when something has been chosen.
export async function showTree(onQuery) {
    changed = onQuery;
    $("tree").onkeydown = onKey;
    $("filter").oninput = () => filters.forEach((refresh) => refresh());
    filters = [];
    schema.databases = (await rows("SHOW DATABASES")).map((r) => r.name);
    const branches = schema.databases.map(databaseBranch);
    $("tree").replaceChildren(
        ...(branches.length ? branches : [el("p", {}, "There is no database yet.")]),
    );
    const own = schema.databases.findIndex((d) => d !== "_internal");
    if (own >= 0) branches[own].open = true;
}

// Learns the names that a query on this database may use, for the completion. False: they are known.
export async function learn(database, measurement) {
    const db = { db: database };
    let news = false;
    if (database !== schema.database) {
        const measurements = (await rows("SHOW MEASUREMENTS", db)).map((r) => r.name);
        Object.assign(schema, { database, measurements, measurement: "", fields: [], tags: [] });
        news = true;
    }
    if (measurement !== schema.measurement && schema.measurements.includes(measurement)) {
        const from = ` FROM ${quote(measurement)}`;
        const [fields, tags] = await Promise.all([
            rows("SHOW FIELD KEYS" + from, db),
            rows("SHOW TAG KEYS" + from, db),
        ]);
        Object.assign(schema, {
            measurement,
            fields: fields.map((r) => r.fieldKey),
            tags: tags.map((r) => r.tagKey),
        });
        news = true;
    }
    return news;
}
