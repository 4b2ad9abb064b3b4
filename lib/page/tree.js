// tree.js: databases, their measurements, and the tags and fields of these. A click on a field, a
// tag or a value changes the selection in the state, and drawTree() marks what is selected.
import { $, el, name } from "./dom.js";
import { ApiError, rows } from "./api.js";
import { quote } from "./influxql.js";
import { policiesOf } from "./policies.js";
import { isAt, movedTo, sourceOf, toggled } from "./selection.js";
import { change, state } from "./state.js";

const MOST = 500; // names that are shown of a list
const MOST_OPENED = 10; // measurements that a search opens, to show their fields

let databases = null; // their names; null until the server has told them

const wanted = () => $("filter").value.trim().toLowerCase();
const matches = (text) => text.toLowerCase().includes(wanted());
const note = (text) => el("p", {}, text);

// Each element of the tree that depends on the state or the search has a function draw().
function drawParts() {
    for (const part of $("tree").querySelectorAll("details, .leaf, .found")) part.draw();
}

// A button that adds an item to a list of the state, or takes it out.
/** @type {(label: string, place: object, list: string, item: any, type?: string) => Element} */
function leaf(label, place, list, item, type = "") {
    const b = el("button", { type: "button", className: "leaf" }, name(label));
    if (type) b.append(el("small", {}, type));
    const isListed = () => toggled(state[list], item).length < state[list].length;
    b.draw = () => b.setAttribute("aria-pressed", isAt(state, place) && isListed());
    b.onclick = () => {
        const start = movedTo(state, place);
        change({ ...start, [list]: toggled(start[list], item) });
    };
    return b;
}

// A part that asks for its content when it is opened first. It opens by itself when holds() turns
// true: then something in it is selected or searched for.
function branch(label, load, holds, type = "") {
    const list = el("div", { className: "branch" });
    const summary = el("summary", {}, name(label), type && el("small", {}, type));
    const d = el("details", {}, summary, list);
    let held = false,
        loaded = false;
    d.draw = () => {
        if (holds() && holds() !== held) d.open = true;
        held = holds();
    };
    d.ontoggle = async () => {
        if (!d.open || loaded) return;
        loaded = true;
        try {
            const items = await load();
            list.replaceChildren(...(items.length ? items : [note("nothing here")]));
            drawParts();
        } catch (e) {
            loaded = false;
            list.replaceChildren(el("p", { className: "bad" }, e.message));
        }
    };
    return d;
}

function tagBranch(place, tag) {
    const chosen = () => (isAt(state, place) ? state.values.filter(([t]) => t === tag) : []);
    const load = async () => {
        const query = `SHOW TAG VALUES FROM ${sourceOf(place)} WITH KEY = ${quote(tag)}`;
        const found = await rows(`${query} LIMIT ${MOST + 1}`, { db: place.db });
        const values = [...found.slice(0, MOST).map((r) => r.value), ...chosen().map(([, v]) => v)];
        return [
            leaf("a line for each", place, "groups", tag),
            ...[...new Set(values)].map((value) => leaf(value, place, "values", [tag, value])),
            found.length > MOST ? note(`only the first ${MOST}`) : "",
        ];
    };
    const isGroup = () => isAt(state, place) && state.groups.includes(tag);
    return branch(tag, load, () => isGroup() || chosen().length > 0, "tag");
}

// The fields and tags in a policy. All but the default one have a branch of their own.
async function policyParts(place, tags) {
    const fields = await rows(`SHOW FIELD KEYS FROM ${sourceOf(place)}`, { db: place.db });
    if (!fields.length) return [];
    const names = () => [
        ...fields.map(({ fieldKey: name, fieldType: type }) =>
            leaf(name, place, "fields", { name, type }, type),
        ),
        ...tags.map(({ tagKey }) => tagBranch(place, tagKey)),
    ];
    const holds = () => isAt(state, place) || (wanted() && fields.some((f) => matches(f.fieldKey)));
    return place.policy ? branch(place.policy, names, holds, "retention policy") : names();
}

function measurementBranch(db, measurement, isFound) {
    const load = async () => {
        const [policies, tags] = await Promise.all([
            policiesOf(db),
            rows(`SHOW TAG KEYS FROM ${quote(measurement)}`, { db }),
        ]);
        const parts = policies.map(({ key }) =>
            policyParts({ db, policy: key, measurement }, tags),
        );
        return (await Promise.all(parts)).flat();
    };
    const isChosen = () => state.db === db && state.measurement === measurement;
    return branch(measurement, load, () => isFound || isChosen());
}

// {series, fieldKey} for the fields of all measurements in all policies.
async function allFields(db) {
    const sources = (await policiesOf(db)).map((policy) => quote(policy.name) + "./.*/");
    return sources.length ? rows("SHOW FIELD KEYS FROM " + sources.join(", "), { db }) : [];
}

// The measurements that the search finds by their name or a field, and the selected one.
function measurementList(db, names) {
    const list = el("div", { className: "found" });
    let fields = null, // a promise, from the first search on
        drawn = null; // the search and the names that the list has
    list.draw = async () => {
        const search = wanted(),
            chosen = state.db === db && names.includes(state.measurement) && state.measurement;
        if (drawn?.search === search && (!chosen || drawn.names.includes(chosen))) return;
        const known = search ? await (fields ??= allFields(db).catch((e) => e)) : [];
        if (search !== wanted()) return;
        if (known instanceof Error) {
            fields = drawn = null;
            return list.replaceChildren(note(known.message));
        }
        const byField = new Set(known.filter((f) => matches(f.fieldKey)).map((f) => f.series));
        const found = names.filter((n) => matches(n) || byField.has(n));
        const opens = (m) => byField.size <= MOST_OPENED && byField.has(m);
        drawn = { search, names: [...new Set([...found.slice(0, MOST), chosen || []].flat())] };
        list.replaceChildren(
            found.length ? "" : note("nothing found"),
            ...drawn.names.map((m) => measurementBranch(db, m, opens(m))),
            found.length > MOST ? note(`${found.length - MOST} more: use the search above`) : "",
        );
        list.querySelectorAll("details").forEach((d) => d.draw());
    };
    return list;
}

// That of the state, or else the one that Run would take.
const currentDatabase = () => state.db || databases?.find((db) => db !== "_internal") || "";

function databaseBranch(db) {
    const load = async () => {
        const names = (await rows("SHOW MEASUREMENTS", { db })).map((r) => r.name);
        return names.length ? [measurementList(db, names)] : [];
    };
    return branch(db, load, () => wanted() || db === currentDatabase());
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

// Also draws the list of databases beside Run. One that does not exist cannot be chosen there.
export function drawTree() {
    const db = currentDatabase(),
        options = (databases || []).map((value) => el("option", { value }, value));
    if (!databases?.includes(db)) {
        const label = databases && db ? db + " (not found)" : db;
        options.push(el("option", { value: db, hidden: true }, label));
    }
    $("database").replaceChildren(...options);
    $("database").value = db;
    drawParts();
}

// Asks for the databases. The tree is made anew if they differ, or if a query has `changed` data.
export async function listDatabases(changed = false) {
    try {
        const names = (await rows("SHOW DATABASES")).map((r) => r.name);
        if (!changed && JSON.stringify(names) === JSON.stringify(databases)) return;
        databases = names;
        const branches = names.length
            ? names.map(databaseBranch)
            : [note("There is no database yet.")];
        $("tree").replaceChildren(...branches);
        drawTree();
    } catch (e) {
        if (!(e instanceof ApiError)) throw e;
        if (!databases) $("tree").replaceChildren(el("p", { className: "bad" }, e.message));
    }
}

export function prepareTree() {
    $("tree").onkeydown = onKey;
    $("filter").oninput = drawParts;
}
