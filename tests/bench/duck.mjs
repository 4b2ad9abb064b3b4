// tests/bench/duck.mjs: one DuckDB process: node duck.mjs DATABASE [SQL].
//
// The rows of the last statement go to stdout as JSON. The seconds until all rows are fetched go to
// stderr; they exclude the start of node, the opening of the file and the conversion in JavaScript.
//
// Without SQL it runs each line of stdin. DuckDB itself writes the rows of a SELECT to stdout as
// CSV, so they do not pass through JavaScript. A NUL byte ends each answer.
import { createInterface } from 'node:readline';
import { DuckDBInstance } from '@duckdb/node-api';

const [path, sql] = process.argv.slice(2);
if (path === undefined) {
    console.error('usage: node duck.mjs DATABASE [SQL]');
    process.exit(2);
}
const instance = await DuckDBInstance.create(path, { threads: String(process.env.DUCK_THREADS ?? 2) });
const connection = await instance.connect();
if (sql === undefined) {
    for await (const line of createInterface({ input: process.stdin })) {
        const copy = `COPY (${line}) TO '/dev/stdout' (FORMAT csv, HEADER false)`;
        await connection.run(line.startsWith('SELECT') ? copy : line);
        process.stdout.write('\0');
    }
} else {
    const start = process.hrtime.bigint();
    const result = await connection.runAndReadAll(sql);
    const seconds = (Number(process.hrtime.bigint() - start) / 1e9).toFixed(6);
    console.log(JSON.stringify(result.getRowsJson()));
    console.error(seconds);
}
connection.closeSync();
instance.closeSync();
