/** `npm run bench -- start [ROUNDS]`: how long commands and an empty node take to start. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { LogboomClient } from '../src/client/index.js';
import { logboomScript } from '../test/support/processes/launcher.js';
import { benchCommand, positiveArgument, type CommonFlags } from './support/flags.js';
import { startNode } from './support/nodes.js';
import { scratchDirectory } from './support/scratch.js';
import { spreadOf } from './support/statistics.js';

/** Does the work once, and returns how many milliseconds it took. */
type Timed = () => Promise<number>;

const commandLine = benchCommand('start').argument('[rounds]', 'how often each is timed', positiveArgument, 11).parse();
const [rounds] = commandLine.processedArgs as [number];
const { directory } = commandLine.opts<CommonFlags>();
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
  (args: readonly string[], expected: RegExp): Timed =>
  () =>
    timeProcess([logboomScript, ...args], expected);

const emptyNode =
  (use?: (address: string) => Promise<unknown>): Timed =>
  async () => {
    const startedMs = performance.now();
    const node = await startNode(scratchDirectory(directory));
    try {
      await use?.(node.address);
      return performance.now() - startedMs;
    } finally {
      await node.discard();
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

/** The first round fills the caches, and is not counted. */
async function measure(name: string, timed: Timed): Promise<void> {
  const timesMs: number[] = [];
  for (let round = 0; round <= rounds; round++) timesMs.push(await timed());
  console.log(`${name.padEnd(36)}${spreadOf(timesMs.slice(1)).median.toFixed(0)} ms`);
}

console.log(`Node ${process.version}, medians of ${rounds} rounds`);
await measure('node -e 0', () => timeProcess(['-e', '0'], /^$/));
await measure('--version', command(['--version'], /^\d/));
await measure('--help', command(['--help'], /^Commands.*:$/m));
const node = await startNode(scratchDirectory(directory));
try {
  await storeAndFind(node.address);
  const address = `--address=${node.address}`;
  await measure('search of ten lines', command(['search', 'web', 'timeout', address], allLines));
  await measure('read of ten lines', command(['read', 'web', address], allLines));
} finally {
  await node.discard();
}
await measure('an empty node until it is ready', emptyNode());
await measure('the same until it finds a line', emptyNode(storeAndFind));
