// tests/bench/duck.mjs: one DuckDB process: node duck.mjs DATABASE SQL. The rows of the last statement go to stdout as
// JSON, the seconds that the statements took (without the start of node and the opening of the file) to stderr.
// Without SQL it runs each line of stdin, and prints the seconds until the whole result is in memory, and its rows' number.
import { createInterface } from 'node:readline';
import { DuckDBInstance } from '@duckdb/node-api';

const [path, sql] = process.argv.slice(2);
if (path === undefined) {
    console.error('usage: node duck.mjs DATABASE [SQL]');
    process.exit(2);
}
const instance = await DuckDBInstance.create(path, { threads: String(process.env.DUCK_THREADS ?? 2) });
const connection = await instance.connect();
const since = (start) => (Number(process.hrtime.bigint() - start) / 1e9).toFixed(6);
if (sql === undefined) {
    for await (const line of createInterface({ input: process.stdin })) {
        const start = process.hrtime.bigint();
        const result = await connection.run(line);
        console.log(since(start), result.rowCount);
    }
} else {
    const start = process.hrtime.bigint();
    const rows = (await connection.runAndReadAll(sql)).getRowsJson();
    const seconds = since(start);
    console.log(JSON.stringify(rows));
    console.error(seconds);
}
connection.closeSync();
instance.closeSync();
