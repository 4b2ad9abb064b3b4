// table.js: answers as tables. Series with the same columns and tags share one.
import { el, name } from "./dom.js";
import { isNumber } from "./api.js";
import { formatTime } from "./time.js";

const FIRST_ROWS = 100,
    MORE_ROWS = 1000;

// 1,234,567. toLocaleString() does it too, but its first call takes as long as the whole chart.
export const formatCount = (n) => String(n).replace(/\B(?=(\d{3})+$)/g, ",");

// Six digits, but all of those before the point, and so many after it.
export function formatNumber(n, decimals = 0) {
    if (Number.isNaN(n)) return "";
    const size = Math.abs(n);
    const digits = Math.max(6, String(Math.trunc(size)).length + decimals);
    return size && (size < 1e-4 || size >= 1e15)
        ? n.toExponential(3)
        : String(Number(n.toPrecision(digits)));
}

const heading = (column, zone) =>
    el("th", { scope: "col" }, name(column), column === "time" ? ` (${zone})` : null);

function cell(value, column, zone) {
    if (value === null || value === undefined) return el("td");
    if (column === "time" && typeof value === "string")
        return el("td", { title: value, className: "time" }, formatTime(value, zone));
    if (typeof value === "number" && !Number.isInteger(value))
        return el("td", { title: value, className: "number" }, formatNumber(value, 2));
    const number = isNumber(value);
    return el(
        "td",
        { className: number ? "number" : "" },
        number ? String(value) : name(String(value)),
    );
}

// columns: names; rows: arrays of values or of elements.
export function table(columns, rows, caption = "", zone = "UTC") {
    const body = el("tbody");
    const more = el("button", { type: "button" });
    let shown = 0;
    const add = (n) => {
        body.append(
            ...rows.slice(shown, shown + n).map((row) =>
                el(
                    "tr",
                    {},
                    row.map((v, i) =>
                        v instanceof Node ? el("td", {}, v) : cell(v, columns[i], zone),
                    ),
                ),
            ),
        );
        shown = Math.min(shown + n, rows.length);
        more.hidden = shown === rows.length;
        more.textContent = `Show more of ${formatCount(rows.length)} rows`;
    };
    more.onclick = () => add(MORE_ROWS);
    add(FIRST_ROWS);
    return el(
        "div",
        { className: "table", tabIndex: 0, role: "region", "aria-label": caption || "Table" },
        el(
            "table",
            {},
            caption && el("caption", {}, name(caption)),
            el(
                "thead",
                {},
                el(
                    "tr",
                    {},
                    columns.map((column) => heading(column, zone)),
                ),
            ),
            body,
        ),
        more,
    );
}

// Replaces the tables in an element by newer ones, with the same length, scroll position and focus.
export function renewTables(parent, next) {
    const before = [...parent.children].map((e) => ({
        rows: e.querySelector("tbody").rows.length,
        position: { top: e.scrollTop, left: e.scrollLeft },
        focused: e.contains(document.activeElement),
    }));
    parent.replaceChildren(...next);
    next.slice(0, before.length).forEach((e, i) => {
        const more = e.lastChild;
        while (!more.hidden && e.querySelector("tbody").rows.length < before[i].rows) more.click();
        e.scrollTo(before[i].position);
        if (before[i].focused) e.focus({ preventScroll: true });
    });
}

export function tables(results, zone) {
    const groups = new Map();
    for (const s of results.flatMap((r) => r.series)) {
        const tags = Object.keys(s.tags || {}),
            key = JSON.stringify([tags, s.columns]);
        if (!groups.has(key)) groups.set(key, { tags, columns: s.columns, series: [] });
        groups.get(key).series.push(s);
    }
    return [...groups.values()].map(({ tags, columns, series }) => {
        const names = new Set(series.map((s) => s.name)),
            several = names.size > 1;
        return table(
            [...(several ? ["name"] : []), ...tags, ...columns],
            series.flatMap((s) =>
                s.values.map((v) => [
                    ...(several ? [s.name] : []),
                    ...tags.map((t) => s.tags[t]),
                    ...v,
                ]),
            ),
            several ? "" : series[0].name || "",
            zone,
        );
    });
}
