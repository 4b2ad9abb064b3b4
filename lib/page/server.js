// server.js: the second view, for whoever runs the server. Each section is a function that returns what
// it shows, and says how often it wants to be asked. A further one is a further line in `sections`.
import { $, el, name, show } from "./dom.js";
import { Forbidden, ask, group, health, metrics, rows } from "./api.js";
import { quote } from "./influxql.js";
import { change, state } from "./state.js";
import { formatCount, formatNumber, table } from "./table.js";

const SLOW = 1; // seconds
const MOST_TAGS = 50;

const size = (bytes) => {
    const unit = Math.max(0, Math.min(Math.floor(Math.log2(bytes || 1) / 10), 4));
    return (
        formatNumber(Number((bytes / 2 ** (10 * unit)).toPrecision(3))) +
        " " +
        ["B", "KB", "MB", "GB", "TB"][unit]
    );
};

const since = (seconds) => {
    const [unit, length] = [
        ["days", 86400],
        ["hours", 3600],
        ["minutes", 60],
        ["seconds", 1],
    ].find(([, l]) => seconds >= 2 * l) || ["seconds", 1];
    return `${Math.floor(seconds / length)} ${unit}`;
};

// [label, value, class] as tiles.
const tiles = (list) =>
    el(
        "dl",
        {},
        list.map(([label, value, className = ""]) =>
            el("div", { className }, el("dt", {}, name(label)), el("dd", {}, value)),
        ),
    );

/* ---- is all well? ---- */

// A proxy has no group, and only a spool on its disk.
async function verdict() {
    const [own, { status, message }, m] = await Promise.all([group(), health(), metrics()]);
    const isReady = status === "pass" && message === "ready for queries and writes";
    const word = own && own.state !== "healthy" ? own.state : isReady ? "healthy" : "degraded";
    const list = [["State", word, word === "healthy" ? "good" : "bad"]];
    const free = m.tsmkit_disk_free_bytes ?? m.tsmkit_proxy_disk_free_bytes,
        total = m.tsmkit_disk_total_bytes ?? m.tsmkit_proxy_disk_total_bytes;
    if (total)
        list.push([`Free disk, of ${size(total)}`, size(free), free < total / 10 ? "bad" : ""]);
    const cause = own?.trouble || (isReady ? "" : message);
    return [tiles(list), cause ? el("p", { className: "bad" }, cause) : null];
}

async function databaseSizes() {
    const [databases, shards] = await Promise.all([
        rows("SHOW DATABASES"),
        rows("SHOW STATS FOR 'shard'"),
    ]);
    const bytesOf = (db) => shards.reduce((n, s) => n + (s.database === db ? s.diskBytes : 0), 0);
    const list = databases.map((d) => [d.name, bytesOf(d.name)]).sort((a, b) => b[1] - a[1]);
    return list.length
        ? [tiles(list.map(([db, bytes]) => [db, bytes ? size(bytes) : "none"]))]
        : [];
}

/* ---- figures ---- */

let before = null; // the last figures, for rates

async function figures() {
    const m = { ...(await metrics()), now: performance.now() / 1000 };
    const rate = (key) => (before ? (m[key] - before[key]) / (m.now - before.now) : 0);
    const list = [
        ["Values a second", formatNumber(Math.round(rate("tsmkit_engine_values_total")))],
        [
            "Queries a second",
            formatNumber(Number(rate("tsm_http_query_requests_total").toFixed(1))),
        ],
        ["CPUs in use", rate("process_cpu_seconds_total").toFixed(2)],
        ["Memory", size(m.process_resident_memory_bytes)],
        ["Log not in files yet", size(m.tsmkit_raft_log_memory_bytes)],
        [
            "Writes refused",
            formatNumber(m.tsmkit_write_refused_total + m.tsmkit_write_failed_total),
        ],
        ["Running for", since(Date.now() / 1000 - m.process_start_time_seconds)],
    ];
    before = m;
    return [tiles(list)];
}

/* ---- the group of servers ---- */

function memberTable(title, { state, members, trouble }) {
    const progress = (m) =>
        m.fetch_bytes ? ` (${size(m.fetched_bytes)} of ${size(m.fetch_bytes)})` : "";
    const behind = (m) =>
        m.lag_entries
            ? `${formatCount(m.lag_entries)} entries, ${size(m.lag_bytes)}, ${m.lag_ms / 1000} s`
            : "0";
    const text = `${title}: ${state}` + (trouble ? ` (${trouble})` : "");
    const head = el("p", { className: state === "healthy" ? "" : "bad" }, text);
    if (!members.length) return [head];
    return [
        head,
        table(
            ["member", "role", "behind", "free disk", "version", "trouble"],
            members.map((m) => [
                m.address,
                m.leader ? "leader" : m.role,
                m.applied === undefined ? "" : behind(m),
                m.free_bytes ? size(m.free_bytes) : "",
                m.version || "",
                (m.trouble || "") + progress(m),
            ]),
        ),
    ];
}

async function groupTable() {
    const own = await group(),
        others = own?.groups || [];
    // The section does not show for a healthy server that is alone.
    if (!own || (own.members.length < 2 && !others.length && own.state === "healthy")) return [];
    return [
        ...memberTable("State", own),
        ...others.flatMap((g) => memberTable(g.number ? `Group ${g.number}` : "First group", g)),
    ];
}

/* ---- stores: where finished files are kept ---- */

async function storeTable() {
    const { stores, missing_copies: missing } = (await group()) || {};
    if (!stores?.length) return [];
    const known = (value, text) => (value === undefined ? "" : text(value));
    return [
        missing ? el("p", { className: "bad" }, `Copies that are missing: ${missing}`) : null,
        table(
            ["store", "files", "size", "free disk", "trouble"],
            stores.map((s) => [
                s.url,
                known(s.files, formatNumber),
                known(s.bytes, size),
                known(s.free_bytes, size),
                s.trouble || "",
            ]),
        ),
    ];
}

/* ---- queries ---- */

const slow = new Map(); // by number: the slow ones that this page has seen

// "1m2.5s" in seconds.
function seconds(duration) {
    const units = { h: 3600, m: 60, s: 1, ms: 1e-3, µs: 1e-6, ns: 1e-9 };
    return [...duration.matchAll(/([\d.]+)(h|ms|m|s|µs|ns)/g)].reduce(
        (sum, [, n, unit]) => sum + n * units[unit],
        0,
    );
}

async function end(id, button) {
    button.disabled = true;
    await rows(`KILL QUERY ${id}`, { read_only: false }).catch((e) => (button.title = e.message));
}

function queryTable(list, button) {
    return table(
        ["", "running for", "database", "query"],
        list.map((q) => [
            button
                ? el(
                      "button",
                      { type: "button", "aria-label": `End query ${q.qid}`, "data-end": q.qid },
                      "End",
                  )
                : "",
            q.duration.replace(/(\.\d)\d+/, "$1"),
            q.database,
            q.query,
        ]),
    );
}

async function queries() {
    const list = (await rows("SHOW QUERIES")).filter((q) => q.query !== "SHOW QUERIES");
    for (const q of list) if (seconds(q.duration) >= SLOW) slow.set(q.qid, q);
    const running = new Set(list.map((q) => q.qid)),
        past = [...slow.values()].filter((q) => !running.has(q.qid));
    return [
        list.length ? queryTable(list, true) : el("p", {}, "No query is running."),
        past.length
            ? el(
                  "details",
                  {},
                  el("summary", {}, `${past.length} slow ones have ended while this page was open`),
                  queryTable(
                      past.sort((a, b) => seconds(b.duration) - seconds(a.duration)),
                      false,
                  ),
              )
            : null,
    ];
}

/* ---- series by tag ---- */

// Which tag makes the series many? That with the most values.
async function series() {
    const databases = (await rows("SHOW DATABASES")).map((r) => r.name);
    const database = databases.includes(state.db)
        ? state.db
        : databases.find((d) => d !== "_internal");
    const select = el(
        "select",
        { "aria-label": "Database", id: "series-of" },
        databases.map((d) => el("option", { value: d }, d)),
    );
    select.value = database;
    if (!database) return [];
    const refused = (e) => {
        if (!(e instanceof Forbidden)) throw e;
        return el("p", {}, "You may not read this database.");
    };
    return [select, await seriesTable(database).catch(refused)];
}

async function seriesTable(database) {
    const on = ` ON ${quote(database)}`;
    const [counts, keys] = await Promise.all([
        rows("SHOW SERIES EXACT CARDINALITY" + on),
        rows("SHOW TAG KEYS" + on),
    ]);
    const tags = [...new Set(keys.map((k) => k.tagKey))].slice(0, MOST_TAGS);
    const { results } = tags.length
        ? await ask(
              tags
                  .map((t) => `SHOW TAG VALUES EXACT CARDINALITY${on} WITH KEY = ${quote(t)}`)
                  .join("; "),
          )
        : { results: [] };
    const values = results.flatMap((r, i) =>
        r.series.map((s) => ({ measurement: s.name, tag: tags[i], n: s.values[0][0] })),
    );
    const lines = counts
        .flatMap((c) => {
            const own = values.filter((v) => v.measurement === c.series).sort((a, b) => b.n - a.n);
            return [
                [
                    c.series,
                    c.count,
                    own.map((v) =>
                        el(
                            "span",
                            { className: "tag" },
                            name(v.tag),
                            " ",
                            el("b", {}, String(v.n)),
                        ),
                    ),
                ],
            ];
        })
        .sort((a, b) => b[1] - a[1]);
    return table(
        ["measurement", "series", "values of each tag"],
        lines.map(([m, n, list]) => [m, n, el("span", {}, list)]),
    );
}

/* ---- shards ---- */

async function shards() {
    const { results } = await ask("SHOW SHARDS; SHOW STATS FOR 'shard'");
    const sizes = new Map(results[1].series.map((s) => [Number(s.tags.id), s.values[0]]));
    const list = results[0].series
        .flatMap((s) => s.values)
        .map(([id, db, policy, , start, end, expiry]) => {
            const [bytes, files, each] = sizes.get(id) || [0, 0, 0]; // without a file: all is still in memory
            return [
                db,
                policy,
                id,
                start.slice(0, 10),
                end.slice(0, 10),
                expiry === end ? "never" : expiry.slice(0, 10),
                files,
                size(bytes),
                each ? each.toFixed(2) : "",
            ];
        });
    if (!list.length) return [el("p", {}, "There are no shards yet.")];
    return [
        table(
            [
                "database",
                "policy",
                "shard",
                "from",
                "to",
                "expires",
                "files",
                "size",
                "bytes a value",
            ],
            list.reverse(),
        ),
    ];
}

/* ---- the view ---- */

// Title, function, seconds until it is asked again (0: when the view is opened).
const sections = [
    ["Health", verdict, 2],
    ["Databases: data files on this server", databaseSizes, 0],
    ["Now", figures, 2],
    ["Group", groupTable, 2],
    ["Stores", storeTable, 10],
    ["Queries", queries, 2],
    ["Series", series, 0],
    ["Shards", shards, 0],
];

// A section that the user may not see is left out. It ends when the view is left.
async function refresh(place, load, every) {
    try {
        show(place, await load());
    } catch (e) {
        if (!(e instanceof Forbidden)) show(place, el("p", { className: "bad" }, e.message));
        else if (place.isConnected) return void ($("more-for-admin").hidden = false);
    }
    if (every) setTimeout(() => place.isConnected && refresh(place, load, every), every * 1000);
}

export function drawServer() {
    if (state.view !== "server") return $("server").replaceChildren();
    const places = sections.map(([title, load, every]) => {
        const place = el("div");
        refresh(place, load, every);
        return el("section", { "aria-label": title }, el("h2", {}, title), place);
    });
    const more = el(
        "p",
        { id: "more-for-admin", hidden: true },
        "An administrator sees more here.",
    );
    $("server").replaceChildren(...places, more);
    $("server").onclick = (event) => {
        const id = event.target.dataset?.end;
        if (id) end(id, event.target);
    };
    $("server").onchange = (event) => change({ db: event.target.value });
}
