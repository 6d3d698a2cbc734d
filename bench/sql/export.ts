/** Export beside DuckDB's bare appender, and at a multiple of the data: docs/overview/benchmarks.md has the method. */
import { strictEqual } from 'node:assert';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { DuckDBInstance } from '@duckdb/node-api';
import { LogboomClient } from '../../src/client/index.js';
import { corpusUsage, megabytesOption, prepareCorpus } from '../corpus/corpus.js';
import { loadOf, send } from '../ingest/requests.js';
import { apiPortOf, awaitIndex, logboomUrl, topic } from '../ingest/servers.js';
import { startNodeProcess } from '../support/node-process.js';
import { appenderRate } from './appender.js';

const usage = `usage: npm run bench:export -- [CORPUS | --megabytes N] [--copies N] [--only-parquet] [--directory DIR] [--profile DIR]
${corpusUsage}
With --copies the corpus is then stored N times, and exported to Parquet again.
Data and files go under DIR; profiles of the node's threads to --profile. The exit code is 1 if the floor is missed.`;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    megabytes: megabytesOption,
    copies: { type: 'string', default: '1' },
    'only-parquet': { type: 'boolean' },
    directory: { type: 'string', default: tmpdir() },
    profile: { type: 'string' },
  },
});
const copies = Number(values.copies);
if (positionals.length > 1 || !Number.isInteger(copies) || copies < 1 || copies > 100) {
  console.error(usage);
  process.exit(2);
}
const corpus = prepareCorpus(positionals[0], values);

type Format = 'parquet' | 'csv' | 'json';

const megabytes = (bytes: number): string => `${(bytes / 1e6).toFixed(0)} MB`;
const stored = { lines: 0, textBytes: 0 };

async function store(copy: number): Promise<void> {
  console.log(`storing copy ${copy + 1} of ${copies}`);
  const load = loadOf('json-lines', corpus, Date.now() - (copies - copy) * 3_600_000);
  await send(load, [logboomUrl(apiPortOf(node), 'json-lines')]);
  stored.lines += load.lines;
  stored.textBytes += load.textBytes;
}

/** DuckDB finds every record in the files, and none twice. */
async function checkFiles(location: string, format: Format): Promise<void> {
  const instance = await DuckDBInstance.create(':memory:', { autoinstall_known_extensions: 'false' });
  const connection = await instance.connect();
  const counts = `SELECT count(*), count(DISTINCT seq * 256 + shard) FROM read_${format}($1)`;
  const [row] = (await connection.runAndReadAll(counts, [`${location}/date=*/*/*`])).getRows();
  connection.closeSync();
  instance.closeSync();
  strictEqual(String(row), `${stored.lines},${stored.lines}`);
}

/** From the creation of an export until all is flushed. The node is started again, so that its memory is that of the export alone. */
async function measure(format: Format): Promise<void> {
  await awaitIndex(node);
  await node.kill('SIGTERM');
  node = await startNodeProcess({
    parentDirectory: values.directory,
    dataDirectory: node.dataDirectory,
    flags,
    nodeFlags,
  });
  await awaitIndex(node);
  const client = new LogboomClient({ address: node.address });
  const name = `${format}-${stored.lines}`;
  const location = path.join(files, name);
  let anonymousBytes = 0;
  const sampler = setInterval(() => (anonymousBytes = Math.max(anonymousBytes, node.anonymousBytes())), 50);
  try {
    const [startedMs, cpuSeconds] = [performance.now(), node.cpuSeconds()];
    await client.exports.create(name, { topic, location, format });
    const { objects, objectBytes } = await client.exports.flush(name);
    const rate = (1000 * stored.textBytes) / (performance.now() - startedMs);
    const perCpu = stored.textBytes / (node.cpuSeconds() - cpuSeconds);
    const isMet = rate >= bareRate / 3;
    if (format === 'parquet' && !isMet) process.exitCode = 1;
    const floor = format === 'parquet' ? `; floor 0.33: ${isMet ? 'met' : 'MISSED'}` : '';
    console.log(`${megabytes(stored.textBytes)} of text to ${format}: ${megabytes(objectBytes)} in ${objects} files`);
    console.log(`  ${megabytes(rate)}/s, ${(rate / bareRate).toFixed(2)} of the appender's${floor}`);
    console.log(`  ${megabytes(perCpu)} a CPU second, at most ${megabytes(anonymousBytes)} of anonymous memory`);
    await client.exports.delete(name);
  } finally {
    clearInterval(sampler);
    await client.close();
  }
  await checkFiles(location, format);
  await rm(location, { recursive: true });
}

const bareRate = await appenderRate(corpus);
console.log(`DuckDB's bare appender: ${megabytes(bareRate)}/s`);
const files = await mkdtemp(path.resolve(values.directory, 'logboom-exported-'));
const flags = [`--export-allowed-locations=${files}`];
const nodeFlags = values.profile === undefined ? [] : ['--cpu-prof', `--cpu-prof-dir=${values.profile}`];
let node = await startNodeProcess({ parentDirectory: values.directory });
try {
  await store(0);
  await measure('parquet');
  if (values['only-parquet'] !== true) for (const format of ['csv', 'json'] as const) await measure(format);
  for (let copy = 1; copy < copies; copy++) await store(copy);
  if (copies > 1) await measure('parquet');
} finally {
  await node.stop();
  await rm(files, { recursive: true });
}
