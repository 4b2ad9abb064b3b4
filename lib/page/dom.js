// dom.js: makes elements. Texts become text, never markup.

// el("a", {href: "#x", onclick: f}, "text", child, …). Names with "-" and "role" are attributes, all
// others are properties. Children that are null are left out.
/** @type {(tag: string, properties?: object, ...children: any[]) => any} */
export function el(tag, properties = {}, ...children) {
    const e = document.createElement(tag);
    for (const [name, value] of Object.entries(properties)) {
        if (name.includes("-") || name === "role") e.setAttribute(name, value);
        else e[name] = value;
    }
    e.append(...children.flat().filter((c) => c !== null && c !== undefined));
    return e;
}

/** @type {(id: string) => any} */
export const $ = (id) => document.getElementById(id);

// A name that somebody else has chosen: <bdi> keeps its direction of writing to itself.
export const name = (text) => el("bdi", { title: text.length > 24 ? text : "" }, text);

// Replaces the children of an element when they have changed. What is open stays open, and the focus
// stays on the button with the same label.
export function show(parent, ...children) {
    const next = el(parent.tagName, {}, ...children),
        focus = document.activeElement;
    const open = [...parent.querySelectorAll("details")].map((d) => d.open);
    next.querySelectorAll("details").forEach((d, i) => (d.open = !!open[i]));
    if (next.isEqualNode(parent)) return;
    const label = parent.contains(focus) && focus.getAttribute("aria-label");
    parent.replaceChildren(...next.childNodes);
    if (label) parent.querySelector(`[aria-label="${CSS.escape(label)}"]`)?.focus();
}

export function save(file, blob) {
    const link = el("a", { href: URL.createObjectURL(blob), download: file });
    link.click();
    setTimeout(() => URL.revokeObjectURL(link.href), 60000);
}
