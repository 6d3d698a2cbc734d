/** What the snapshot after a few appends costs, as the history before them grows. */
import { readdirSync, statSync } from 'node:fs';
import path from 'node:path';
import type { Appender } from '../../src/client/index.js';
import type { Piece } from '../corpus/made-up.js';
import type { Bounds } from '../fleet/report.js';
import { diskBytesOf } from '../fleet/usage.js';
import { usageOfTree } from '../support/proc.js';
import { expectEqual, note, partition, progressOf, releasedBatches, say, untilQuiet, type Node } from './sides.js';

const stream = 'app';
const producerCount = 64;
const linesPerAppend = 2;
/** Each producer has so many appends under way, which makes loading cheap and changes nothing that is stored. */
const appendsInFlight = 64;
/** The floor holds from this size on. */
const boundedAppendsMin = 1_600_000;
const floor = 0.1;
/** Nearly a segment's batches. */
const longTailAppends = 45_000;

class Producers {
  readonly node: Node;
  appends = 0;
  textBytes = 0;
  readonly #lines: readonly Buffer[];
  readonly #appenders: readonly Appender[];

  private constructor(node: Node, lines: readonly Buffer[], appenders: readonly Appender[]) {
    this.node = node;
    this.#lines = lines;
    this.#appenders = appenders;
  }

  static async open(node: Node, lines: readonly Buffer[]): Promise<Producers> {
    await node.client.streams.create(stream);
    const limits = { batchRecordsMax: linesPerAppend, inFlightBatchesMax: appendsInFlight, gatherBytes: 1 };
    const opening = Array.from({ length: producerCount }, (_, index) =>
      node.client.appender(stream, { producer: { id: `host-${index}` }, ...limits }),
    );
    return new Producers(node, lines, await Promise.all(opening));
  }

  async appendUpTo(total: number): Promise<void> {
    const progress = progressOf(`${this.node.side.name}: appends`, total);
    const atOnce = Math.min(appendsInFlight, Math.ceil((total - this.appends) / producerCount));
    const produce = async (appender: Appender): Promise<void> => {
      while (this.appends < total) {
        for (const until = Math.min(total, this.appends + atOnce); this.appends < until; this.appends += 1)
          this.#enqueue(appender);
        await appender.flush();
        progress(this.appends);
      }
    };
    await Promise.all(this.#appenders.map(produce));
  }

  #enqueue(appender: Appender): void {
    for (let at = 0; at < linesPerAppend; at += 1) {
      const line = this.#lines[(linesPerAppend * this.appends + at) % this.#lines.length]!;
      this.textBytes += line.length + 1;
      appender.enqueue(line);
    }
  }
}

export async function measureSnapshots(
  nodes: readonly Node[],
  pieces: readonly Piece[],
  sizes: readonly number[],
): Promise<void> {
  const lines = pieces
    .flatMap(({ bytes }) => bytes.toString().split(/[\r\n]+/))
    .flatMap((line) => (line === '' ? [] : [Buffer.from(line)]));
  const all = await Promise.all(nodes.map((node) => Producers.open(node, lines)));
  let smallestCpuSeconds: number | undefined;
  for (const size of sizes) {
    await prepare(all, size);
    let releaseCpuSeconds: number | undefined;
    // The release goes first, since the goal is a ratio to its figure.
    for (const producers of all.toReversed()) {
      const { node } = producers;
      const { cpuSeconds, uploadedBytes } = await nextSnapshot(producers);
      if (node.side.seals) smallestCpuSeconds ??= cpuSeconds;
      const bounds = boundsOf(size, smallestCpuSeconds, releaseCpuSeconds);
      releaseCpuSeconds = cpuSeconds;
      note(node, `snapshot after ${size} appends: CPU s`, cpuSeconds, bounds);
      note(node, `snapshot after ${size} appends: uploaded, MB`, uploadedBytes / 1e6);
      note(node, `after ${size} appends: disk without WAL, MB`, diskBytesOf(node.server.dataDirectory) / 1e6);
      note(node, `after ${size} appends: text, MB`, producers.textBytes / 1e6);
    }
  }
  for (const producers of all.filter(({ node }) => node.side.seals)) await withLongTail(producers);
}

/** The goal is the cost at the smallest size. */
function boundsOf(size: number, smallest: number | undefined, release: number | undefined): Bounds | undefined {
  if (size < boundedAppendsMin || smallest === undefined || release === undefined) return undefined;
  return [floor, Math.min(floor, smallest / release)];
}

/** A round size is a whole number of segments, and leaves next to nothing unsealed. That is the best case, and this is near the worst. */
async function withLongTail(producers: Producers): Promise<void> {
  await prepare([producers], producers.appends + longTailAppends);
  const { cpuSeconds } = await nextSnapshot(producers);
  note(producers.node, `snapshot after ${longTailAppends} more appends: CPU s`, cpuSeconds);
}

/** Nothing is timed here, so the sides work at once. */
async function prepare(all: readonly Producers[], appends: number): Promise<void> {
  say(`appending up to ${appends}`);
  await Promise.all(
    all.map(async (producers) => {
      const { node } = producers;
      await producers.appendUpTo(appends);
      await untilQuiet([node]);
      const unsealed = producers.appends - (await releasedBatches(node));
      say(`${node.side.name}: ${unsealed} batches are in the state store; taking the first snapshot`);
      await node.client.cluster.createSnapshot(partition);
    }),
  );
  await untilQuiet(all.map(({ node }) => node));
}

async function nextSnapshot(producers: Producers): Promise<{ cpuSeconds: number; uploadedBytes: number }> {
  const { node } = producers;
  const { client, server, repository } = node;
  await producers.appendUpTo(producers.appends + producerCount);
  const before = new Set(filesIn(repository));
  const cpuBefore = usageOfTree(server.pid).cpuSeconds;
  const { archivedLsn } = await client.cluster.createSnapshot(partition);
  const cpuSeconds = usageOfTree(server.pid).cpuSeconds - cpuBefore;
  const [last] = await client.readPage(stream, { last: 1 });
  expectEqual(node, 'the number of lines', (last?.seq ?? -1) + 1, linesPerAppend * producers.appends);
  expectEqual(node, 'whether the snapshot has the last append', archivedLsn >= last!.batch.lsn, true);
  const added = filesIn(repository).filter((file) => !before.has(file));
  return { cpuSeconds, uploadedBytes: added.reduce((sum, file) => sum + statSync(file).size, 0) };
}

function filesIn(directory: string): string[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => path.join(parentPath, name));
}
