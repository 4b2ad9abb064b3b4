// editor.js: the query box, with suggestions, earlier queries, and errors at their place.
//
// Behind the box lies a copy of its text, #mirror. It gives the box its height, marks the wrong word,
// and tells where the cursor is. What the user types is a draft, until a click takes it into the
// state.
import { $, el, name } from "./dom.js";
import { rows, user } from "./api.js";
import { queryOf, typed } from "./selection.js";
import { change, state } from "./state.js";
import {
    FUNCTIONS,
    KEYWORDS,
    errorPlace,
    mayHoldPassword,
    measurementOf,
    needsQuotes,
    quote,
    wordBefore,
} from "./influxql.js";

const MOST_EARLIER = 100,
    MOST_CHOICES = 12;

let box = null;
let choices = []; // {text, note, use()}
let at = -1; // the choice that Enter takes; -1: none

/* ---- the copy behind the box ---- */

// Copies the text, with a <mark> around a part of it. Returns the mark.
function mirror({ start, end } = { start: 0, end: 0 }, className = "") {
    const text = box.value,
        mark = el("mark", { className }, text.slice(start, end) || (className && " "));
    $("mirror").replaceChildren(text.slice(0, start), mark, text.slice(end) + "\n");
    return mark;
}

export function showError(message) {
    const place = errorPlace(message, box.value);
    $("error").textContent = message;
    box.setAttribute("aria-invalid", !!message);
    mirror(place || undefined, place ? "wrong" : "");
}

/* ---- the list below the cursor ---- */

function close() {
    choices = [];
    at = -1;
    $("choices").hidden = true;
    box.setAttribute("aria-expanded", false);
    box.removeAttribute("aria-activedescendant");
}

function mark(index) {
    at = index;
    [...$("choices").children].forEach((line, i) => line.setAttribute("aria-selected", i === at));
    $("choices").children[at]?.scrollIntoView({ block: "nearest" });
    box.setAttribute("aria-activedescendant", at < 0 ? "" : "choice-" + at);
}

function open(list, cursor) {
    if (!list.length) return close();
    choices = list;
    const ul = $("choices");
    ul.replaceChildren(
        ...list.map((c, i) =>
            el(
                "li",
                {
                    id: "choice-" + i,
                    role: "option",
                    onmousedown: (e) => {
                        // before the box loses the focus
                        e.preventDefault();
                        c.use();
                    },
                },
                name(c.text),
                c.note && el("small", {}, c.note),
            ),
        ),
    );
    const place = mirror({ start: cursor, end: cursor });
    ul.hidden = false;
    ul.style.top = place.offsetTop + place.offsetHeight + 4 + "px";
    ul.style.left =
        Math.max(0, Math.min(place.offsetLeft, $("box").clientWidth - ul.offsetWidth)) + "px";
    box.setAttribute("aria-expanded", true);
    mark(-1);
}

/* ---- completion ---- */

// What it knows: the measurements of one database, and the names in one of them.
const schema = { database: "", measurements: [], measurement: "", fields: [], tags: [] };

// Learns the names that a query on this database may use. False: they are known.
async function learn(database, measurement) {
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

function replaceWord(word, text) {
    const end = box.selectionStart,
        after = word.quoted && box.value[end] === '"' ? end + 1 : end;
    box.setRangeText(text, word.start, after, "end");
    close();
    showError("");
}

function complete() {
    const cursor = box.selectionStart,
        known = [...schema.measurements, ...schema.fields, ...schema.tags],
        word = wordBefore(box.value, cursor, known);
    const before = box.value.slice(0, word.start);
    if (!word.text && !word.quoted && !/\b(FROM|SELECT|BY|WHERE|AND|OR)\s+$/i.test(before))
        return close();
    const names = (list, note) =>
        list.map((text) => ({
            text,
            note,
            insert: needsQuotes(text) || word.quoted ? quote(text) : text,
        }));
    const words = (list, note) =>
        word.quoted
            ? []
            : list.map((text) => ({ text, note, insert: text.endsWith("(") ? text : text + " " }));
    const all = /\bFROM\s+$/i.test(before)
        ? names(schema.measurements, "measurement")
        : [
              ...names(schema.fields, "field"),
              ...names(schema.tags, "tag"),
              ...names(schema.measurements, "measurement"),
              ...words(FUNCTIONS, "function"),
              ...words(["$from", "$to", "$step"], "range of time"),
              ...words(KEYWORDS, ""),
          ];
    const wanted = word.text.toLowerCase();
    const found = all.filter(
        (c) => c.text.toLowerCase().startsWith(wanted) && c.insert.trim().toLowerCase() !== wanted,
    );
    open(
        found.slice(0, MOST_CHOICES).map((c) => ({ ...c, use: () => replaceWord(word, c.insert) })),
        word.start,
    );
}

// Without names there are still the keywords.
const learnNames = () => learn($("database").value, measurementOf(box.value)).catch(() => false);

/* ---- earlier queries ---- */

// Those of a user who is logged in go with the login.
const storage = () => (user() ? sessionStorage : localStorage);
const earlier = () => JSON.parse(storage().getItem("earlier") || "[]");

function store(entries) {
    const kept = entries.filter((e) => !mayHoldPassword(e.query));
    storage().setItem("earlier", JSON.stringify(kept.slice(0, MOST_EARLIER)));
}

export function remember(database, query) {
    const rest = earlier().filter((e) => e.query !== query || e.database !== database);
    store([{ database, query }, ...rest]);
}

function showEarlier() {
    box.focus();
    open(
        earlier().map(({ database, query }) => ({
            text: query,
            note: database,
            use: () => {
                close();
                change({ ...typed(query), db: database || "" });
                drawEditor();
            },
        })),
        0,
    );
    if (choices.length) mark(0);
}

/* ---- the box ---- */

// The changes that take the box and the list of databases into the state.
/** @returns {Partial<import("./state.js").State>} */
export function draft() {
    const query = box.value.trim();
    return { db: $("database").value, ...(query === queryOf(state) ? {} : typed(query)) };
}

// The box gets exactly the text that is sent, so that the place of an error fits it.
export function drawEditor() {
    if (box.value !== queryOf(state)) box.value = queryOf(state);
    showError("");
}

function onKey(event) {
    const move = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (event.key === "Enter" && at < 0 && !event.shiftKey) {
        close();
        $("ask").requestSubmit();
    } else if (event.altKey && event.key === "ArrowUp") {
        showEarlier();
    } else if (move && choices.length) {
        mark((at + move + choices.length) % choices.length);
    } else if (
        (event.key === "Enter" && at >= 0) ||
        (event.key === "Tab" && choices.length && !event.shiftKey)
    ) {
        choices[Math.max(at, 0)].use();
    } else if (event.key === "Escape" && choices.length) {
        close();
    } else {
        return;
    }
    event.preventDefault();
}

export function prepareEditor() {
    box = $("query");
    box.onkeydown = onKey;
    box.onblur = close;
    box.oninput = async () => {
        showError("");
        complete();
        const text = box.value;
        // Names that arrive late must not replace a list in which the user has marked a line.
        if ((await learnNames()) && text === box.value && at < 0) complete();
    };
    box.onfocus = learnNames;
    $("history").onclick = showEarlier;
    store(earlier()); // older releases kept passwords
    mirror();
}
