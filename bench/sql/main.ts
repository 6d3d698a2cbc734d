/** SQL beside search and beside DuckDB's bare appender, and at a multiple of the data: docs/overview/benchmarks.md has the method. */
import { deepStrictEqual, ok } from 'node:assert';
import { readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { copiesOption, prepareCorpus, withCorpus } from '../corpus/flags.js';
import { ingestUrlOf } from '../driver/systems.js';
import { loadOf, send } from '../ingest/requests.js';
import { benchCommand, type CommonFlags } from '../support/flags.js';
import { startNode, topic } from '../support/nodes.js';
import { peakResidentBytesOf } from '../support/proc.js';
import { scratchDirectory } from '../support/scratch.js';
import { peakAnonymousBytesDuring } from '../support/usage.js';
import { appenderRate } from './appender.js';

const command = withCorpus(benchCommand('sql')).addOption(copiesOption);
const { copies, directory } = command.parse().opts<CommonFlags & { copies: number }>();
const corpus = prepareCorpus(command);

const hourMs = 3_600_000;
const firstUnixMs = Math.floor(Date.now() / hourMs - copies - 1) * hourMs;
const narrowRuns = 11;
const scanRuns = 3;

const megabytes = (bytes: number): string => `${(bytes / 1e6).toFixed(0)} MB`;
const median = (times: readonly number[]): number => times.toSorted((a, b) => a - b)[times.length >> 1] ?? Number.NaN;

async function timed<Result>(work: () => Promise<Result>): Promise<[ms: number, result: Result]> {
  // After a statement the child opens the database for the next one. Nothing is to be timed beside that.
  await delay(200);
  const startedMs = performance.now();
  const result = await work();
  return [performance.now() - startedMs, result];
}

interface Pair {
  readonly condition: string;
  readonly logQl: string;
  readonly time?: { readonly startNanos: bigint; readonly endNanos: bigint };
}

/** Start-up is what a statement takes that names the table and reads nothing. The runs of all three take turns. */
async function besideSearch(name: string, pairs: readonly Pair[]): Promise<void> {
  const times = { sql: [] as number[], search: [] as number[], startUp: [] as number[] };
  const sql = (condition: string): Promise<number[]> =>
    node.client.sql
      .query(`SELECT time, seq, line FROM ${topic} WHERE ${condition} ORDER BY time, seq LIMIT 100`)
      .then(({ rows }) => rows.map(({ seq }) => Number(seq)));
  for (const { condition, logQl, time } of pairs) {
    const [searchMs, page] = await timed(() => node.client.search.page(logQl, { ...time, limit: 100, reverse: false }));
    const [sqlMs, seqs] = await timed(() => sql(condition));
    ok(seqs.length > 0, condition);
    deepStrictEqual(
      seqs,
      page.hits.map(({ seq }) => seq),
    );
    times.search.push(searchMs);
    times.sql.push(sqlMs);
    times.startUp.push((await timed(() => sql('seq < -1')))[0]);
  }
  const [sqlMs, searchMs, startUpMs] = [median(times.sql), median(times.search), median(times.startUp)];
  const figures = `${sqlMs.toFixed(1)} ms; search ${searchMs.toFixed(1)} ms, start-up ${startUpMs.toFixed(1)} ms`;
  console.log(`  ${name}: ${figures}`);
}

async function narrowQueries(lines: number): Promise<void> {
  const places = Array.from({ length: narrowRuns }, (_, at) => Math.floor(((at + 0.5) * lines) / narrowRuns));
  const all = `{topic="${topic}"}`;
  const ids: string[] = [];
  const seconds: Pair[] = [];
  for (const seq of places) {
    const withId = String.raw`SELECT regexp_extract(line, 'blk_\d{19}') AS id FROM ${topic} WHERE seq >= ${seq} AND id <> '' LIMIT 1`;
    for (const { id } of (await node.client.sql.query(withId)).rows) ids.push(id as string);
    const [row] = (await node.client.sql.query(`SELECT epoch_ms(time) AS ms FROM ${topic} WHERE seq = ${seq}`)).rows;
    const startMs = Number(row?.['ms']);
    const [from, to] = [startMs, startMs + 1000].map((ms) => new Date(ms).toISOString());
    const time = { startNanos: BigInt(startMs) * 1_000_000n, endNanos: BigInt(startMs + 1000) * 1_000_000n };
    seconds.push({ condition: `time >= '${from}' AND time < '${to}'`, logQl: all, time });
  }
  ok(ids.length > 0, "the corpus has no block ids to look up: add Loghub's HDFS log, or use made-up logs");
  await besideSearch(
    'a rare id',
    ids.map((id) => ({ condition: `contains(line, '${id}')`, logQl: `${all} |= "${id}"` })),
  );
  await besideSearch('the first 100 of one second', seconds);
}

async function fullScan(stored: number, { lines, textBytes }: Size): Promise<void> {
  const statement = `SELECT attributes->>'app' AS app, date_trunc('minute', time) AS minute, count(*) AS lines,
    count(*) FILTER (contains(line, 'error')) AS errors FROM ${topic} GROUP BY ALL`;
  const times: number[] = [];
  for (let run = 0; run < (stored === 1 ? scanRuns : 1); run++) {
    const [ms, { rows }] = await timed(() => node.client.sql.query(statement));
    deepStrictEqual(
      rows.reduce((sum, row) => sum + Number(row['lines']), 0),
      stored * lines,
    );
    times.push(ms);
  }
  const rate = (1000 * stored * textBytes) / median(times);
  const ratio = `${(rate / bareRate).toFixed(2)} of the appender's`;
  console.log(`  GROUP BY over time, line and attributes: ${megabytes(rate)}/s, ${ratio}`);
}

/** Of the child process that runs statements. */
function childPeakBytes(): number {
  const children = readFileSync(`/proc/${node.pid}/task/${node.pid}/children`, 'utf8').trim().split(' ');
  const engines = children.filter((pid) => readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes('sql-engine'));
  return Math.max(...engines.map((pid) => peakResidentBytesOf(Number(pid))));
}

/** Starts the node again, so that its memory is that of SQL alone. */
async function measure(stored: number, size: Size): Promise<void> {
  await node.untilIndexed();
  await node.stop();
  node = await startNode(node.dataDirectory, { flags: ['--sql-timeout-ms=1h'] });
  await node.untilIndexed();
  console.log(`${stored} x the corpus: ${megabytes(stored * size.textBytes)} of text`);
  const [firstMs] = await timed(() => node.client.sql.query('SELECT 1'));
  console.log(`  the first statement, which starts a process: ${firstMs.toFixed(0)} ms`);
  const anonymousBytes = await peakAnonymousBytesDuring(node.pid, () => fullScan(stored, size));
  console.log(
    `  at most ${megabytes(childPeakBytes())} resident in the child, ${megabytes(anonymousBytes)} anonymous in the node`,
  );
  await narrowQueries(size.lines);
}

interface Size {
  readonly lines: number;
  readonly textBytes: number;
}

/** Each copy is an hour newer than the one before. */
async function store(copy: number): Promise<Size> {
  console.log(`storing copy ${copy + 1} of ${copies}`);
  const load = loadOf('json-lines', corpus, firstUnixMs + copy * hourMs);
  await send(load, [ingestUrlOf(node, 'json-lines')]);
  return { lines: load.lines, textBytes: load.textBytes };
}

const bareRate = await appenderRate(corpus);
console.log(`DuckDB's bare appender: ${megabytes(bareRate)}/s`);
let node = await startNode(scratchDirectory(directory));
try {
  const size = await store(0);
  await measure(1, size);
  for (let copy = 1; copy < copies; copy++) await store(copy);
  if (copies > 1) await measure(copies, size);
} finally {
  await node.stop();
}
