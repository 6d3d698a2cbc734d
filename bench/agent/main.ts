/** The agent beside the OpenTelemetry Collector's filelog receiver: docs/overview/benchmarks.md has the method. */
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { Argument } from 'commander';
import { benchCommand, profileOption, profilingFlags, type CommonFlags } from '../support/flags.js';
import { countRecords, startNode, topic } from '../support/nodes.js';
import { anonymousBytesOf, cpuSecondsOf, peakResidentBytesOf } from '../support/proc.js';
import { removeDirectory, scratchDirectory } from '../support/scratch.js';
import { collector, logboomAgent } from './agents.js';
import { chunksOf, inputs, textSource } from './inputs.js';
import { manyFiles } from './many-files.js';
import type { StartAgent } from './agents.js';
import type { Input } from './inputs.js';

const cases = [...Object.keys(inputs), 'memory', 'idle', 'files'];
const command = benchCommand('agent')
  .addArgument(new Argument('[cases...]', 'only these cases').choices(cases))
  .option('--short', 'take a fifth of the data and of the time')
  .option('--no-peer', 'measure Logboom alone')
  .option('--peer-zstd', 'let the Collector compress with zstd instead of gzip')
  .addOption(profileOption);
const flags = command.parse().opts<CommonFlags & { short?: true; peer: boolean; peerZstd?: true }>();
const scale = flags.short ? 0.2 : 1;
/** An agent that stores nothing for so long has lost records. */
const stallMs = 120_000;

interface Run {
  readonly pid: number;
  /** The agent reads the files in it whose names end in `.log`. */
  readonly logs: string;
  /** Waits until so many more records are stored. */
  readonly stored: (records: number) => Promise<void>;
}

interface Figure {
  readonly value: number;
  readonly text: string;
}

/** Measures an agent that has started and has stored one record. In the end it must have stored each record once. */
async function withAgent(start: StartAgent, input: Input, measure: (run: Run) => Promise<Figure>): Promise<Figure> {
  const directory = scratchDirectory(flags.directory);
  const logs = path.join(directory, 'logs');
  fs.mkdirSync(logs);
  fs.writeFileSync(path.join(logs, 'first.log'), `${input.record(0)}\n`);
  const node = await startNode(path.join(directory, 'data'));
  const { client } = node;
  await client.topics.create(topic);
  const agent = start({ node, input, glob: path.join(logs, '*.log'), directory });
  let expected = 0;
  const stored = async (records: number): Promise<void> => {
    expected += records;
    for (let [count, changedMs] = [0, performance.now()]; count !== expected; await delay(50)) {
      const before = count;
      count = await countRecords(client);
      if (count !== before) changedMs = performance.now();
      if (count > expected || performance.now() - changedMs > stallMs || (count < expected && agent.hasExited))
        throw new Error(`${expected} records were written, and ${count} are stored`);
    }
  };
  try {
    await stored(1);
    const figure = await measure({ pid: agent.pid, logs, stored });
    await agent.stop();
    await stored(0);
    for await (const { attributes } of client.read(topic, { fromSeq: expected - 1 })) {
      const missing = input.attributes.find((name) => !attributes.some(({ key }) => key === name));
      if (missing !== undefined) throw new Error(`the last record has no attribute ${missing}`);
    }
    return figure;
  } finally {
    await agent.kill();
    await node.stop();
    removeDirectory(directory);
  }
}

const megabytes = (bytes: number): string => `${(bytes / 1e6).toFixed(0)} MB`;

/** MB of the file per second of the agent's CPU. */
async function throughput(input: Input, { pid, logs, stored }: Run): Promise<Figure> {
  const file = path.join(logs, 'app');
  let [bytes, records] = [0, 0];
  for (const chunk of chunksOf(input, input.megabytes * scale)) {
    fs.appendFileSync(file, chunk.bytes);
    bytes += chunk.bytes.length;
    records += chunk.records;
  }
  const [startedMs, cpuBefore] = [performance.now(), cpuSecondsOf(pid)];
  fs.renameSync(file, `${file}.log`);
  await stored(records);
  const value = bytes / 1e6 / (cpuSecondsOf(pid) - cpuBefore);
  const perSecond = bytes / 1000 / (performance.now() - startedMs);
  const memory = megabytes(peakResidentBytesOf(pid));
  return {
    value,
    text: `${value.toFixed(1)} MB a CPU second, ${perSecond.toFixed(1)} MB/s, at most ${memory} resident`,
  };
}

/** Peak memory while a file grows by 10 MB/s. */
async function memory({ pid, logs, stored }: Run): Promise<Figure> {
  const chunks = [...chunksOf(inputs.lines, 600 * scale)];
  const [startedMs, cpuBefore] = [performance.now(), cpuSecondsOf(pid)];
  let anonymousBytes = 0;
  for (const [index, { bytes }] of chunks.entries()) {
    fs.appendFileSync(path.join(logs, 'app.log'), bytes);
    await delay(Math.max(0, startedMs + 100 * (index + 1) - performance.now()));
    anonymousBytes = Math.max(anonymousBytes, anonymousBytesOf(pid));
  }
  await stored(chunks.reduce((sum, { records }) => sum + records, 0));
  const value = peakResidentBytesOf(pid);
  const share = (1e5 * (cpuSecondsOf(pid) - cpuBefore)) / (performance.now() - startedMs);
  const text = `at most ${megabytes(value)} resident and ${megabytes(anonymousBytes)} anonymous, ${share.toFixed(0)} % of a core`;
  return { value, text };
}

/** The share of a core that 1,000 files take to which nothing is written. */
async function idle({ pid, logs, stored }: Run): Promise<Figure> {
  for (let number = 1; number < 1000; number += 1)
    fs.writeFileSync(path.join(logs, `${number}.log`), `${inputs.lines.record(number)}\n`);
  await stored(999);
  await delay(5000);
  const [startedMs, cpuBefore] = [performance.now(), cpuSecondsOf(pid)];
  await delay(120_000 * scale);
  const value = (1e5 * (cpuSecondsOf(pid) - cpuBefore)) / (performance.now() - startedMs);
  return { value, text: `${value.toFixed(2)} % of a core, at most ${megabytes(peakResidentBytesOf(pid))} resident` };
}

const own = logboomAgent(profilingFlags(flags));
const isChosen = (name: string): boolean => command.args.length === 0 || command.args.includes(name);
const isCompared = cases.some((name) => name !== 'files' && isChosen(name));
const peer = !flags.peer || !isCompared ? undefined : collector(flags.peerZstd ? 'zstd' : 'gzip');

/** Answers the ratio of Logboom's figure to the Collector's. */
async function compare(
  title: string,
  input: Input,
  measure: (run: Run) => Promise<Figure>,
): Promise<number | undefined> {
  console.log(title);
  const ours = await withAgent(own, input, measure);
  console.log(`  Logboom    ${ours.text}`);
  if (peer === undefined) return undefined;
  const theirs = await withAgent(peer, input, measure);
  console.log(`  Collector  ${theirs.text}`);
  return ours.value / theirs.value;
}

console.log(`Log text: ${textSource}`);
for (const [name, input] of Object.entries<Input>(inputs)) {
  if (!isChosen(name)) continue;
  const ratio = await compare(`${name}, ${input.megabytes * scale} MB`, input, (run) => throughput(input, run));
  if (ratio !== undefined) console.log(`  ratio      ${ratio.toFixed(2)}`);
}
if (isChosen('memory')) await compare('memory at 10 MB/s', inputs.lines, memory);
if (isChosen('idle')) await compare('1,000 idle files', inputs.lines, idle);
if (isChosen('files')) await manyFiles(own, flags.directory, 10_000 * scale);
