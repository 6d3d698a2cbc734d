/** Catch-up reads and Kafka fetches of the records that this checkout has only in segment files. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { crc32 } from '@node-rs/crc32';
import type { Bounds } from '../fleet/report.js';
import { apiPortOf, topic } from '../ingest/servers.js';
import { usageOfTree } from '../support/proc.js';
import { spreadOf } from '../support/statistics.js';
import type { SentLines } from './ingest.js';
import { expectEqual, note, releasedBatches, say, type Node } from './sides.js';

export interface ReadPlan {
  /** Names the batches in the figures. */
  readonly shape: string;
  readonly rounds: number;
  /** Without it nothing is fetched. */
  readonly kcat: string | undefined;
}

/** The oldest records of a node. */
interface Range {
  readonly node: Node;
  records: number;
  valueBytes: number;
  /** Of the values in their order, each with a newline behind it. */
  checksum: number;
}

const rateBounds: Bounds = [0.8, 2];
const timedRecordsMax = 500_000;
const newline = Buffer.from('\n');

export async function measureReads(nodes: readonly Node[], sent: SentLines, plan: ReadPlan): Promise<void> {
  const ranges: Range[] = [];
  // This checkout comes first, and the release then reads as many records.
  for (const node of nodes) ranges.push(await checkAll(node, sent, ranges[0]?.records ?? timedRecordsMax));
  await time(ranges, `read, ${plan.shape}`, plan.rounds, read);
  const { kcat } = plan;
  if (kcat !== undefined)
    await time(ranges, `Kafka fetch, ${plan.shape}`, plan.rounds, (range) => fetchWith(kcat, range));
}

/** Compares all records with what was sent, which also warms the node up. Returns those that are to be timed. */
async function checkAll(node: Node, sent: SentLines, recordsMax: number): Promise<Range> {
  const batchesMax = node.side.seals ? await releasedBatches(node) : Infinity;
  if (batchesMax === 0) throw new Error('no segment was sealed and released: give more --lines');
  const range = { node, records: 0, valueBytes: 0, checksum: 0 };
  let [lines, checksum, batches, lastLsn] = [0, 0, 0, 0];
  for await (const page of node.client.readPages(topic)) {
    for (const { value, batch } of page) {
      if (batch.lsn !== lastLsn) batches += 1;
      lastLsn = batch.lsn;
      lines += 1;
      checksum = (checksum + crc32(value)) >>> 0;
      if (batches > batchesMax || lines > recordsMax) continue;
      range.records = lines;
      range.valueBytes += value.length;
      range.checksum = crc32(newline, crc32(value, range.checksum));
    }
  }
  expectEqual(node, 'the number of lines', lines, sent.lines);
  expectEqual(node, 'the checksum of the lines', checksum, sent.checksum);
  const timed = node.side.seals ? `${range.records}, which are only in segment files` : range.records;
  say(`${node.side.name}: ${lines} lines in ${batches} batches are right; timing the oldest ${timed}`);
  return range;
}

/** The sides take turns, so that a slow spell of the machine meets both. */
async function time(
  ranges: readonly Range[],
  name: string,
  rounds: number,
  pass: (range: Range) => Promise<void>,
): Promise<void> {
  const timed = ranges.map((range) => ({ range, rates: [] as number[], cpuSeconds: [] as number[] }));
  for (let round = 0; round < rounds; round += 1) {
    for (const { range, rates, cpuSeconds } of timed) {
      const { pid } = range.node.server;
      const [cpuBefore, startedMs] = [usageOfTree(pid).cpuSeconds, performance.now()];
      await pass(range);
      rates.push((1000 * range.records) / (performance.now() - startedMs));
      cpuSeconds.push(((usageOfTree(pid).cpuSeconds - cpuBefore) * 1e6) / range.records);
    }
  }
  for (const { range, rates, cpuSeconds } of timed) {
    note(range.node, `${name}, records/s`, spreadOf(rates).median, rateBounds);
    note(range.node, `${name}, CPU s a million`, spreadOf(cpuSeconds).median);
  }
}

async function read({ node, records, valueBytes }: Range): Promise<void> {
  let bytes = 0;
  for await (const page of node.client.readPages(topic, { limit: records }))
    for (const { value } of page) bytes += value.length;
  expectEqual(node, 'the size of the values read', bytes, valueBytes);
}

async function fetchWith(kcat: string, { node, records, checksum }: Range): Promise<void> {
  const broker = `127.0.0.1:${apiPortOf(node.server) + 1}`;
  // librdkafka pauses for a second whenever its queue is full, which would be all that is measured.
  const settings = ['queued.min.messages=10000000', 'queued.max.messages.kbytes=2000000', 'fetch.wait.max.ms=10'];
  const flags = ['-C', '-q', '-e', '-b', broker, '-t', topic, '-p', '0', '-o', '0', '-c', String(records)];
  const child = spawn(kcat, [...flags, ...settings.flatMap((setting) => ['-X', setting])], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  let fetched = 0;
  child.stdout.on('data', (chunk: Buffer) => (fetched = crc32(chunk, fetched)));
  await once(child, 'close');
  expectEqual(node, 'the exit code of kcat', child.exitCode, 0);
  expectEqual(node, 'the checksum of the values fetched', fetched, checksum);
}
