/** `npm run bench:own-logs`: appends to one node without a log file, with one, and with one whose volume hangs (as root). */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { LogboomClient } from '../../src/client/index.js';
import { LoopVolume } from '../../test/integration/own-logs/loop-volume.js';
import { freeNodePorts } from '../../test/integration/support/free-ports.js';
import { MetricsPage } from '../../test/integration/support/metrics.js';
import { appendLoad } from '../support/in-flight.js';
import { latencies, spreadOf } from '../support/statistics.js';

const root = path.resolve(import.meta.dirname, '../..');
const rounds = 3;
const seconds = 3;
/** A node logs a few lines an hour. This fills the queue of a hanging volume in the middle of a measurement. */
const chatter = { linesPerSecond: 1000, lineBytes: 2000 };
const record = Buffer.alloc(200, 'a line of a log ');

type Case = 'no file' | 'file' | 'hanging file';
type Figures = Record<'appendsPerSecond' | 'p50Ms' | 'p99Ms' | 'maxMs' | 'droppedLines', number>;

const directory = mkdtempSync(path.join(tmpdir(), 'logboom-bench-'));
const volume = process.getuid?.() === 0 ? new LoopVolume(directory) : undefined;
const cases: Case[] = volume ? ['no file', 'file', 'hanging file'] : ['no file', 'file'];

async function measure(which: Case): Promise<Figures> {
  const own = mkdtempSync(path.join(directory, 'node-'));
  const port = await freeNodePorts();
  const file = which === 'no file' ? '' : path.join(volume?.directory ?? own, `${path.basename(own)}.log`);
  const config = path.join(own, 'logboom.json');
  writeFileSync(config, JSON.stringify({ port, dataDir: path.join(own, 'data'), partitions: 1, log: { file } }));
  const program = path.join(root, 'test/integration/own-logs/run-chatty-node.mjs');
  const node = spawn(process.execPath, [program, ...Object.values(chatter).map(String), '--config', config], {
    stdio: 'ignore',
    env: { ...process.env, UV_THREADPOOL_SIZE: '16' },
  });
  const exited = once(node, 'exit');
  const client = new LogboomClient({ address: `127.0.0.1:${port}` });
  const get = (route: string): Promise<Response> => fetch(`http://127.0.0.1:${port + 1}${route}`);
  try {
    while (!(await get('/readyz').catch(() => undefined))?.ok) {
      if (node.exitCode !== null) throw new Error(`the node ended with code ${node.exitCode}`);
      await sleep(20);
    }
    await client.streams.create('bench');
    const appender = await client.appender('bench');
    if (which === 'hanging file') volume?.freeze();
    const load = await appendLoad({ appender, inFlight: 1, seconds, warmUpSeconds: 1.5, next: () => record });
    const droppedLines = new MetricsPage(await (await get('/metrics')).text()).sum('logboom_log_dropped_lines_total');
    return { appendsPerSecond: load.records / load.elapsedSeconds, ...latencies(load.latenciesMs), droppedLines };
  } finally {
    volume?.thaw();
    await client.close();
    node.kill('SIGTERM');
    await exited;
    rmSync(own, { recursive: true });
  }
}

// A volume must not stay frozen.
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1));
process.on('exit', () => {
  volume?.remove();
  rmSync(directory, { recursive: true, force: true });
});

const results = new Map<Case, Figures[]>(cases.map((which) => [which, []]));
// In turns, so that a change of the machine's speed meets all cases.
for (let round = 0; round < rounds; round += 1)
  for (const which of cases) results.get(which)?.push(await measure(which));

console.log(
  `One append of ${record.length} bytes in flight; the node logs ${chatter.linesPerSecond} lines/s of ${chatter.lineBytes} bytes.`,
);
console.log(`Median (least to most) of ${rounds} runs of ${seconds} s.`);
const columns = ['appendsPerSecond', 'p50Ms', 'p99Ms', 'maxMs', 'droppedLines'] as const;
const cell = (runs: readonly Figures[], column: keyof Figures): string => {
  const { min, median, max } = spreadOf(runs.map((run) => run[column]));
  const digits = column.endsWith('Ms') ? 2 : 0;
  return `${median.toFixed(digits)} (${min.toFixed(digits)} to ${max.toFixed(digits)})`;
};
console.table(
  [...results].map(([which, runs]) => ({
    case: which,
    ...Object.fromEntries(columns.map((column) => [column, cell(runs, column)])),
  })),
);
