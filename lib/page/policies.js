// policies.js: how far back the retention policies of a database go, and what is downsampled.
import { rows } from "./api.js";
import { intervalOf, quote } from "./influxql.js";
import { aggregated, sourceOf } from "./selection.js";
import { duration } from "./time.js";

// The default one comes first. `key` is how the state names a policy.
/** @type {(db: string, signal?: AbortSignal) => Promise<any[]>} */
export async function policiesOf(db, signal) {
    const policies = await rows("SHOW RETENTION POLICIES", { db }, signal);
    policies.sort((a, b) => b.default - a.default);
    return policies.map((policy) => ({ ...policy, key: policy.default ? "" : policy.name }));
}

// All policies, and the one with this key or name. If that is downsampled, also the policy of its
// summaries, and the time before which only these are left.
/** @type {(db: string, key: string, signal?: AbortSignal) => Promise<any>} */
export async function findPolicy(db, key, signal) {
    const [policies, queries] = await Promise.all([
        policiesOf(db, signal),
        rows("SHOW CONTINUOUS QUERIES", { db, items: true }, signal),
    ]);
    const own = policies.find((p) => p.key === key || p.name === key);
    const sources = own ? [own.name, quote(own.name)].map((name) => `.${name}./.*/ GROUP BY`) : [];
    const found = queries.find(
        ({ series, query }) =>
            series === db &&
            query.includes(" BEGIN SELECT downsample(*) INTO ") &&
            sources.some((source) => query.includes(source)),
    );
    const summaries = policies.find((p) => p.name === found?.name);
    return { policies, own, summaries, border: (summaries && found.expired / 1e6) || -Infinity };
}

/** @param {{duration: string}} policy */
const keeps = (policy) => intervalOf(`time(${policy.duration})`).length || Infinity;

// A line on what the selection lacks `age` ago, and which policy has that; "" if it lacks nothing.
/** @type {(s: import("./state.js").State, age: number, signal?: AbortSignal) => Promise<string>} */
export async function describeExpiry(s, age, signal) {
    const { db, policy, measurement } = s;
    if (!measurement) return "";
    const { policies, own, summaries, border } = await findPolicy(db, policy, signal);
    if (summaries && aggregated(s).length < s.fields.length)
        return Date.now() - age < border
            ? "Older times are downsampled, so they have no single points or changes. " +
                  "Functions such as mean and max still cover their numbers.\n"
            : "";
    const longest = summaries || own;
    if (!own || !(age > keeps(longest))) return "";
    const others = [];
    for (const other of policies) {
        if (keeps(other) <= keeps(longest)) continue;
        const source = sourceOf({ policy: other.key, measurement });
        if ((await rows("SHOW FIELD KEYS FROM " + source, { db }, signal)).length)
            others.push(quote(other.name));
    }
    if (!others.length) return "";
    return (
        `The range begins before the ${duration(keeps(longest))} that ${quote(own.name)} keeps. ` +
        `For older data, choose the retention policy ${others.join(" or ")} in the tree.\n`
    );
}
