/** The index of one stream in one replica: which files are true of its records, and what is to be done next. */
import { basename } from 'node:path';
import { isDiskError } from '../../../lib/base/ports/disk.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { topicOfStream } from '../../../lib/base/shards.js';
import type { StateReader } from '../../../lib/base/state-machine.js';
import type { StreamsReplica } from '../../../server/cluster/common/partitions.js';
import type { Workers } from '../../../lib/platform/worker-pool.js';
import { batchHolding, type StreamView } from '../../../core/streams/index.js';
import type { Segment } from '../common/blocks.js';
import type { SeqRange } from '../common/records.js';
import { BlockCutter } from './block-cutter.js';
import { parseSegmentName, segmentName } from './segment-name.js';
import { writeSegmentName, type SegmentOrder, type SegmentOutcome } from './segment-order.js';

export interface StreamIndexParts {
  readonly environment: Pick<Environment, 'disk' | 'clock'>;
  readonly workers: Workers;
  readonly blockBytes: number;
  /** A file that was merged into another stays for so long, for the searches that were told of it. */
  readonly graceMs: number;
  /** @throws when the disk has too little space */
  readonly requireSpace: () => Promise<void>;
  readonly onDamagedBatch: (stream: string, problem: string) => void;
  readonly onDiscarded: (segment: Segment) => void;
}

export interface FiledSegment extends Segment {
  readonly fileBytes: number;
}

/** The files were checked against the records as this store, with these time resets, shows them. */
interface Checked {
  readonly reader: StateReader;
  readonly stream: StreamView;
  readonly cutter: BlockCutter;
  readonly ready: Promise<void>;
}

/** A segment with so many blocks is final. Smaller ones are merged, so that a stream has few files however slowly it grows. */
const fullBlocks = 32;

export class StreamIndex {
  readonly folder: string;
  readonly #parts: StreamIndexParts;
  readonly #replica: StreamsReplica;
  #checked: Checked | undefined;
  /** Ascending. Replaced, never changed: searches hold it. */
  #segments: readonly FiledSegment[] = [];
  /** Paths that could not be read. Their names are valid, so they would otherwise be loaded again. */
  readonly #discarded = new Set<string>();
  /** Until when, by path. */
  readonly #spared = new Map<string, number>();
  #tidyAtMs = Infinity;

  constructor(parts: StreamIndexParts, replica: StreamsReplica, folder: string) {
    this.#parts = parts;
    this.#replica = replica;
    this.folder = folder;
  }

  /** As last known; for metrics. */
  get knownSegments(): readonly FiledSegment[] {
    return this.#segments;
  }

  /** Whether `step` has work, apart from new or trimmed records. */
  needsCare(stream: StreamView, nowMs: number): boolean {
    return this.#tidyAtMs <= nowMs || this.#checkedFor(stream) === undefined;
  }

  /** @param stream as it is now */
  async segments(stream: StreamView): Promise<readonly FiledSegment[]> {
    const checked = await this.#check(stream);
    return checked === this.#checked ? this.#segments : [];
  }

  /** False for a segment that is not in use any more. */
  discard(segment: Segment): boolean {
    if (this.#discarded.has(segment.path) || !this.#segments.some(({ path }) => path === segment.path)) return false;
    this.#discarded.add(segment.path);
    this.#parts.onDiscarded(segment);
    // Where one file is gone, others may be.
    this.forget();
    return true;
  }

  /** The folder is looked at anew before the next use. */
  forget(): void {
    this.#checked = undefined;
  }

  /** Deletes what is not needed, and writes one file at most. False when nothing was left to be written. One step at a time. */
  async step(stream: StreamView): Promise<boolean> {
    const checked = await this.#check(stream);
    if (checked !== this.#checked) return true;
    if ((this.#segments[0]?.toSeq ?? Infinity) <= stream.firstSeq) {
      this.#segments = this.#segments.filter((segment) => segment.toSeq > stream.firstSeq);
      this.#tidyAtMs = 0;
    }
    if (this.#tidyAtMs <= this.#parts.environment.clock.monotonicMs()) await this.#tidy(checked);
    const gap = firstGap(this.#segments, stream);
    return gap !== undefined && this.#extend(checked, stream, gap);
  }

  #checkedFor({ timeResets }: StreamView): Checked | undefined {
    const checked = this.#checked;
    return checked?.reader === this.#replica.reader && checked.stream.timeResets === timeResets ? checked : undefined;
  }

  async #check(stream: StreamView): Promise<Checked> {
    const checked = this.#checkedFor(stream) ?? this.#beginCheck(stream);
    try {
      await checked.ready;
    } catch (error) {
      if (checked === this.#checked) this.forget();
      throw error;
    }
    return checked;
  }

  #beginCheck(stream: StreamView): Checked {
    const { reader } = this.#replica;
    const checked: Checked = {
      reader,
      stream,
      cutter: new BlockCutter(this.#replica, stream.id, this.#parts.blockBytes),
      ready: this.#findSegments(reader, stream).then((segments) => {
        if (checked !== this.#checked) return;
        this.#segments = segments;
        this.#tidyAtMs = 0;
      }),
    };
    this.#checked = checked;
    return checked;
  }

  async #findSegments(reader: StateReader, stream: StreamView): Promise<FiledSegment[]> {
    const claimed = (await this.#names())
      .flatMap((name) => parseSegmentName(this.folder, name) ?? [])
      .filter(({ path, toSeq }) => toSeq > stream.firstSeq && toSeq <= stream.nextSeq && !this.#discarded.has(path))
      // From the end, and a merged file before those that it has replaced.
      .sort((a, b) => b.toSeq - a.toSeq || a.fromSeq - b.fromSeq);
    const found: FiledSegment[] = [];
    const verified = await Promise.all(claimed.map((segment) => this.#verify(reader, stream, segment)));
    for (const segment of verified) {
      if (segment !== undefined && segment.toSeq <= (found.at(-1)?.fromSeq ?? Infinity)) found.push(segment);
    }
    return found.reverse();
  }

  async #verify(reader: StateReader, stream: StreamView, segment: Segment): Promise<FiledSegment | undefined> {
    const origin = await originOf(reader, stream, segment.toSeq);
    if (origin === undefined || segmentName(segment, origin) !== basename(segment.path)) return undefined;
    const status = await this.#parts.environment.disk.status(segment.path).catch(() => undefined);
    return status && { ...segment, fileBytes: status.sizeBytes };
  }

  async #names(): Promise<string[]> {
    try {
      return await this.#parts.environment.disk.list(this.folder);
    } catch (error) {
      if (isDiskError(error, 'ENOENT')) return [];
      throw error;
    }
  }

  async #tidy(checked: Checked): Promise<void> {
    const { clock, disk } = this.#parts.environment;
    const nowMs = clock.monotonicMs();
    for (const [path, untilMs] of this.#spared) if (untilMs <= nowMs) this.#spared.delete(path);
    this.#tidyAtMs = this.#spared.size === 0 ? Infinity : nowMs + this.#parts.graceMs;
    const inUse = new Set(this.#segments.map(({ path }) => path));
    const discarded = [...this.#discarded].filter((path) => !inUse.has(path));
    for (const name of await this.#names()) {
      const path = `${this.folder}/${name}`;
      if (checked !== this.#checked) return;
      if (!inUse.has(path) && !this.#spared.has(path)) await disk.removeTree(path);
    }
    for (const path of discarded) this.#discarded.delete(path);
  }

  async #extend(checked: Checked, stream: StreamView, gap: SeqRange): Promise<boolean> {
    const { environment, workers, graceMs } = this.#parts;
    const blocks = await checked.cutter.cut(gap, gap.toSeq === stream.nextSeq);
    const last = blocks.at(-1)?.at(-1);
    if (last === undefined) return false;
    await this.#parts.requireSpace();
    const origin = await originOf(checked.reader, stream, last.firstSeq + last.recordCount);
    const now = this.#replica.machine.streamById(stream.id);
    // The batches may be of another store, or have other times, than the origin says.
    if (origin === undefined || now === undefined || this.#checkedFor(now) !== checked) {
      throw new Interrupted();
    }
    const earlier = toBeMerged(this.#segments, gap.fromSeq, blocks.length);
    const { folder } = this;
    const order = { folder, topic: topicOfStream(stream.name), origin, firstSeq: stream.firstSeq, earlier, blocks };
    const outcome = await workers.run<SegmentOrder, SegmentOutcome>({ name: writeSegmentName }, order);
    if (outcome.type === 'unwritable') {
      // A part of the file may be there, under a name that is in order.
      this.#tidyAtMs = 0;
      await this.#tidy(checked).catch(() => {});
      throw new Error(outcome.problem);
    }
    if (outcome.type === 'unreadable') this.discard(outcome.segment);
    else if (checked !== this.#checked) this.forget();
    else {
      if (outcome.damage !== undefined) this.#parts.onDamagedBatch(stream.name, outcome.damage);
      const kept = this.#segments.filter((segment) => !earlier.includes(segment));
      const written = { ...outcome.segment, fileBytes: outcome.fileBytes };
      this.#segments = [...kept, written].sort((a, b) => a.fromSeq - b.fromSeq);
      const untilMs = environment.clock.monotonicMs() + graceMs;
      for (const { path } of earlier) this.#spared.set(path, untilMs);
      if (earlier.length > 0) this.#tidyAtMs = Math.min(this.#tidyAtMs, untilMs);
    }
    return true;
  }
}

/** The stream changed under a step. It is no fault; the next round goes on. */
export class Interrupted extends Error {}

/**
 * Tells the batch that ends at `toSeq` from any other. Logs that agree in an entry agree in all before it, and append times ascend,
 * so it stands for the earlier batches and their times as well.
 */
async function originOf(reader: StateReader, stream: StreamView, toSeq: number): Promise<string | undefined> {
  const batch = await batchHolding(reader, stream, toSeq - 1);
  if (batch?.endSeq !== toSeq) return undefined;
  return [stream.id, stream.epoch, batch.lsn, batch.appendTimeMs, batch.bytesThrough, stream.name].join(' ');
}

function firstGap(segments: readonly Segment[], { firstSeq, nextSeq }: StreamView): SeqRange | undefined {
  let fromSeq: number = firstSeq;
  for (const segment of segments) {
    if (segment.fromSeq > fromSeq) return { fromSeq, toSeq: segment.fromSeq };
    fromSeq = Math.max(fromSeq, segment.toSeq);
  }
  return fromSeq < nextSeq ? { fromSeq, toSeq: nextSeq } : undefined;
}

/** Small segments right before `seq` that are less than twice of what follows them: a block is rewritten five times at most. */
function toBeMerged(segments: readonly Segment[], seq: number, newBlocks: number): Segment[] {
  const merged: Segment[] = [];
  let blocks = newBlocks;
  for (const segment of segments.filter(({ toSeq }) => toSeq <= seq).reverse()) {
    const isAdjacent = segment.toSeq === (merged[0]?.fromSeq ?? seq);
    if (!isAdjacent || segment.blockCount >= Math.min(fullBlocks, 2 * blocks)) break;
    merged.unshift(segment);
    blocks += segment.blockCount;
  }
  return merged;
}
