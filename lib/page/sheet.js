// sheet.js: the answer on the screen as a file, in the format "sheet" of lib/result/csv.c.
import { isNumber } from "./api.js";

/** @param {any} value */
function cell(value) {
    if (value === null) return "";
    if (typeof value !== "string" || isNumber(value)) return String(value);
    const text = /^'*[-=+@\t\r]/.test(value) ? "'" + value : value; // else it would be a formula
    return /^$|^ | $|[,;"\t\n\r]/.test(value) ? `"${text.replaceAll('"', '""')}"` : text;
}

/** @param {string} time of the API */
const readable = (time) => time.replace("T", " ").replace("Z", "");

/** @param {import("./api.js").Result[]} results */
export function sheetOf(results) {
    const lines = [];
    let last = "";
    for (const { name, tags = {}, columns, values } of results.flatMap((r) => r.series)) {
        const header = ["name", ...Object.keys(tags), ...columns].map(cell).join();
        const prefix = [name, ...Object.values(tags)].map((text) => cell(text || null));
        for (const row of values) {
            if (header !== last) lines.push(...(last ? [""] : []), (last = header));
            const cells = row.map((v, i) => cell(i || columns[0] !== "time" ? v : readable(v)));
            lines.push([...prefix, ...cells].join());
        }
    }
    return new Blob(["\ufeff", lines.join("\r\n"), "\r\n"], { type: "text/csv" });
}
