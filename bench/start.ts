/** `npm run bench:start [ROUNDS]`: how long commands and an empty node take to start, beside bare Node and release 0.3.0. */
import { execFile } from 'node:child_process';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { LogboomClient } from '../src/client/index.js';
import { buildOf } from '../test/released/support/history.js';
import { startNodeProcess } from './support/node-process.js';
import { spreadOf } from './support/statistics.js';

/** Does the work once, and returns how many milliseconds it took. */
type Timed = () => Promise<number>;

const rounds = Number(process.argv[2] ?? 11);
const today = path.dirname(import.meta.dirname);
const released = (await buildOf('480e0bbe')).root;
const lines = Array.from({ length: 10 }, (_, index) => `request ${index} ended with a timeout`);
const allLines = /(timeout[^]*){10}/;

async function timeProcess(args: readonly string[], expected: RegExp): Promise<number> {
  const startedMs = performance.now();
  const { stdout } = await promisify(execFile)(process.execPath, args);
  const elapsedMs = performance.now() - startedMs;
  if (!expected.test(stdout)) throw new Error(`${args.join(' ')} printed: ${stdout}`);
  return elapsedMs;
}

const command =
  (root: string, args: readonly string[], expected: RegExp): Timed =>
  () =>
    timeProcess([path.join(root, 'bin/logboom.cjs'), ...args], expected);

const emptyNode =
  (root: string, use?: (address: string) => Promise<unknown>): Timed =>
  async () => {
    const startedMs = performance.now();
    const node = await startNodeProcess({ parentDirectory: tmpdir(), root });
    try {
      await use?.(node.address);
      return performance.now() - startedMs;
    } finally {
      await node.stop();
    }
  };

async function storeAndFind(address: string): Promise<void> {
  const client = new LogboomClient({ address });
  try {
    await client.topics.create('web');
    await client.append('web', lines);
    const { hits } = await client.search.page('{topic="web"} |= "timeout"');
    if (hits.length !== lines.length) throw new Error(`the query found ${hits.length} lines`);
  } finally {
    await client.close();
  }
}

/** The two alternate, so that both meet the same noise. A first round, which fills the caches, is not counted. */
async function compare(name: string, ours: Timed, peer: Timed): Promise<void> {
  const pairs: (readonly [number, number])[] = [];
  for (let round = 0; round <= rounds; round++) pairs.push([await ours(), await peer()]);
  const medianOf = (side: 0 | 1): number => spreadOf(pairs.slice(1).map((pair) => pair[side])).median;
  const times = `${medianOf(0).toFixed(0)} ms to ${medianOf(1).toFixed(0)} ms`;
  console.log(`${name.padEnd(48)}${(medianOf(0) / medianOf(1)).toFixed(2)}  (${times})`);
}

const compareCommand = (name: string, args: readonly string[], expected: RegExp): Promise<void> =>
  compare(`${name}, to 0.3.0`, command(today, args, expected), command(released, args, expected));

console.log(`Node ${process.version}, medians of ${rounds} rounds`);
await compare('--version, to node -e 0', command(today, ['--version'], /^\d/), () => timeProcess(['-e', '0'], /^$/));
await compareCommand('--help', ['--help'], /^Commands.*:$/m);
const node = await startNodeProcess({ parentDirectory: tmpdir() });
try {
  await storeAndFind(node.address);
  const address = `--address=${node.address}`;
  await compareCommand('search of ten lines', ['search', 'web', 'timeout', address], allLines);
  await compareCommand('read of ten lines', ['read', 'web', address], allLines);
  await compareCommand('topic list', ['topic', 'list', address], /web/);
} finally {
  await node.stop();
}
await compare('an empty node until it is ready, to 0.3.0', emptyNode(today), emptyNode(released));
await compare(
  'the same until it finds a line, to 0.3.0',
  emptyNode(today, storeAndFind),
  emptyNode(released, storeAndFind),
);
