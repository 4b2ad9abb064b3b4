// api.js: asks the HTTP API of the server that this page comes from.

const MOST_VALUES = 300000; // of an answer; what follows is not read
const MOST_LOOKUPS = 20; // SHOW statements for the hints on one query

let login = sessionStorage.getItem("login"); // "Basic …" of this tab; null: none
let askForLogin = null; // async (text of the refusal) => [user, password]
let asking = null; // its promise, while the form is open

export function onLogin(ask) {
    askForLogin = ask;
}

export const user = () => (login ? decode(login).split(":")[0] : "");

export function logOut() {
    sessionStorage.removeItem("login");
    location.reload();
}

function encode(text) {
    return "Basic " + btoa(String.fromCharCode(...new TextEncoder().encode(text)));
}

function decode(header) {
    return new TextDecoder().decode(Uint8Array.from(atob(header.slice(6)), (c) => c.charCodeAt(0)));
}

export class ApiError extends Error {}
// The server has run nothing of a query, because it would change something.
export class ChangeRefused extends ApiError {}

// One request. Without the right to it, the reader is asked who he is, and it is sent again.
async function request(path, options) {
    for (;;) {
        const sent = login;
        // With X-Requested-With the server leaves the login to this page: the browser opens no window.
        const headers = { "X-Requested-With": "XMLHttpRequest", ...options.headers };
        if (login) headers.Authorization = login;
        let response;
        try {
            response = await fetch(path, { ...options, headers });
        } catch (e) {
            throw e.name === "AbortError" ? e : new ApiError("The server does not answer.");
        }
        if (response.status !== 401) return response;
        const text = (await response.json().catch(() => ({}))).error || "login needed";
        if (sent === login) {
            // else another request has logged in meanwhile
            asking = asking || askForLogin(sent ? text : "");
            const [name, password] = await asking;
            asking = null;
            login = encode(name + ":" + password);
            sessionStorage.setItem("login", login);
        }
    }
}

// JSON whose long integers are texts: a number of JavaScript has only 53 bits.
export function parse(text) {
    if (/\d{16}/.test(text))
        text = text.replace(/"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g, (m) =>
            /^-?\d{16,}$/.test(m) ? `"${m}"` : m,
        );
    return JSON.parse(text);
}

// No query changes anything, unless its options have read_only: false.
function form(query, options) {
    return new URLSearchParams({ q: query, read_only: true, ...options });
}

// The answer to a query: {results: [{series: […], error, messages}, …], cut: whether there is
// more}. Options are parameters of /query: db, params, epoch. Throws an ApiError if all is refused.
export async function ask(query, options = {}, signal = undefined) {
    const body = form(query, { ...options, chunked: "true", chunk_size: "10000" });
    const response = await request("query", { method: "POST", body, signal });
    const results = [];
    let values = 0;
    for await (const text of lines(response.body)) {
        let part;
        try {
            part = parse(text);
        } catch {
            throw new ApiError(
                `The server answers with status ${response.status}: ${text.slice(0, 500)}`,
            );
        }
        if (part.error?.startsWith("read_only:")) throw new ChangeRefused(part.error);
        if (part.error) throw new ApiError(part.error);
        for (const result of part.results || []) values += join(results, result);
        if (values > MOST_VALUES) return { results, cut: true };
    }
    return { results: results.filter(Boolean), cut: false };
}

// Adds a part of a statement's result to what has come of it. Returns its number of values.
function join(results, part) {
    const whole = (results[part.statement_id] = results[part.statement_id] || { series: [] });
    let values = 0;
    if (part.error) whole.error = part.error;
    if (part.messages) whole.messages = [...(whole.messages || []), ...part.messages];
    for (const s of part.series || []) {
        const last = whole.series.at(-1);
        values += (s.values || []).length * s.columns.length;
        if (last && last.partial) last.values = last.values.concat(s.values);
        else whole.series.push({ ...s, values: s.values || [] });
        whole.series.at(-1).partial = s.partial;
    }
    return values;
}

async function* lines(stream) {
    const reader = stream.pipeThrough(new TextDecoderStream()).getReader();
    let rest = "";
    try {
        for (let part = await reader.read(); !part.done; part = await reader.read()) {
            const pieces = (rest + part.value).split("\n");
            rest = pieces.pop();
            yield* pieces.filter((p) => p.trim());
        }
        if (rest.trim()) yield rest;
    } catch (e) {
        throw e.name === "AbortError" ? e : new ApiError("The answer broke off.");
    } finally {
        reader.cancel().catch(() => {}); // who stops reading ends the query
    }
}

// The rows of the first statement as objects; those of a series also have its name and its tags.
export async function rows(query, options = {}, signal = undefined) {
    const { results } = await ask(query, options, signal);
    if (results[0]?.error) throw new ApiError(results[0].error);
    return (results[0]?.series || []).flatMap((s) =>
        s.values.map((v) => ({
            series: s.name,
            ...s.tags,
            ...Object.fromEntries(s.columns.map((c, i) => [c, v[i]])),
        })),
    );
}

// What the server can tell about a query: {hints, range}; see api/hints.c. The outcome is
// {error} or {empty, tagged}. Hints are optional, so a failure only leaves them out.
export async function explain(query, options, outcome, signal) {
    const body = new URLSearchParams({ q: query, params: options.params, ...outcome });
    let found = { hints: "" };
    try {
        for (let round = 0; round < MOST_LOOKUPS; round++) {
            const response = await request("hints", { method: "POST", body, signal });
            if (!response.ok) break;
            found = await response.json();
            if (!found.needs) break;
            const { statement, column } = found.needs;
            const { results, cut } = await ask(statement, { db: options.db }, signal);
            if (cut || !results[0] || results[0].error) break; // a name would seem to be missing
            const names = results[0].series.flatMap((s) => s.values.map((v) => v[column] + "\n"));
            body.set(statement, names.join(""));
        }
    } catch (e) {
        if (!(e instanceof ApiError)) throw e;
    }
    return found;
}

// The whole answer as a file for spreadsheets. Throws an ApiError instead of giving a part of it.
export async function sheet(query, options = {}) {
    const response = await request("query", {
        method: "POST",
        body: form(query, options),
        headers: { Accept: "application/x-tsm-sheet" },
    });
    if (!response.ok) {
        const { error } = await response.json().catch(() => ({}));
        throw new ApiError(error || `The server answers with status ${response.status}.`);
    }
    const blob = await response.blob().catch(() => {
        throw new ApiError("The answer broke off.");
    });
    return blob.slice(0, blob.size, "text/csv");
}

// The members of the group that this server is in; see cluster/group.h.
export const group = async () => (await request("cluster/status?groups=all", {})).json();

// The figures of /metrics by their names.
export async function metrics() {
    const response = await request("metrics", {});
    const text = await response.text();
    return Object.fromEntries(
        text
            .split("\n")
            .filter((l) => l && l[0] !== "#")
            .map((l) => {
                const space = l.lastIndexOf(" ");
                return [l.slice(0, space), Number(l.slice(space + 1))];
            }),
    );
}
