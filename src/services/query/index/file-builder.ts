/** Has a worker write one derived file at a time, from stored batches or from other files, and puts it into the catalog. */
import { getHeapStatistics } from 'node:v8';
import { isLogboomError } from '../../../lib/base/errors.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import { loadWeightOf } from '../../../lib/base/ports/segment-codec.js';
import type { Workers } from '../../../lib/platform/worker-pool.js';
import type { DiskSpace } from '../../../core/disk-space/disk-space.js';
import { isUnreadable } from '../../../core/streams/index.js';
import { compareShards } from '../common/joint-seqs.js';
import type { SeqRange } from '../common/records.js';
import type { SearchSegment } from '../common/segments.js';
import { inLoads, isShort, loadShortRanges } from '../common/short-ranges.js';
import { recordsIn } from '../common/spans.js';
import { packStored, storedBatchOf, type StoredBatch } from '../segment/batch-facts.js';
import { blocks, intervals } from './build-choice.js';
import { writeSegmentName, type SegmentBuildRequest, type SegmentOutcome } from './build-messages.js';
import { unlessUnavailable, type Catalog } from './catalog.js';
import type { IndexFolder } from './index-folder.js';
import { loadIndexInput } from './index-input.js';
import { neededOf, type DerivedFile, type IndexedStream } from './indexed-stream.js';
import type { Gap } from './survey.js';

export interface BuilderParts {
  readonly clock: Clock;
  readonly workers: Workers;
  readonly space: Pick<DiskSpace, 'reserve'>;
  readonly catalog: Catalog;
  readonly folder: IndexFolder;
  readonly blockBytes: number;
  readonly weightMax: number;
  readonly finalWeight: number;
  readonly intervalMs: number;
  readonly signal: AbortSignal;
  readonly onDamagedBatch: (stream: string, problem: string) => void;
  readonly onUnreadable: (segment: SearchSegment) => void;
}

interface Loaded {
  readonly loads: { readonly bytes: Uint8Array; readonly owners: readonly IndexedStream[] }[];
  readonly ranges: Gap[];
  weight: number;
  /** Whether another build would get further with the gaps. */
  hasMore: boolean;
}

/** A slice takes about a hundred bytes, and tens of thousands of slow shards can have millions. They get a tenth of the heap. */
const slicesMax = getHeapStatistics().heap_size_limit / 1000;

const isOfWorker = (error: unknown): boolean =>
  isLogboomError(error, 'WORKER_FAILED') || isLogboomError(error, 'DEADLINE_EXCEEDED');

export class FileBuilder {
  readonly #parts: BuilderParts;

  constructor(parts: BuilderParts) {
    this.#parts = parts;
  }

  /** Writes a file with as much of the gaps as a segment holds, unless that is too little. */
  async build(
    gaps: readonly Gap[],
  ): Promise<{ readonly records: number; readonly weight: number; readonly hasMore: boolean }> {
    let slices = 0;
    for (const file of this.#parts.catalog.files.values()) slices += file.slices.length;
    if (slices > slicesMax)
      throw new Error(
        'the index has no memory for more unsealed records; lower sealing.tailBatches, or use fewer topics',
      );
    const { loads, ranges, weight, hasMore } = await this.#load(gaps);
    if (weight < blocks.fileMin * this.#parts.blockBytes && !(hasMore && weight > 0))
      return { records: 0, weight, hasMore };
    try {
      const file = await this.#write(ranges, weight, [], (numberOf) => ({
        loads: loads.map(({ bytes, owners }) => ({ bytes, streams: owners.map(numberOf) })),
        merged: [],
      }));
      return { records: file?.segment.toSeq ?? 0, weight, hasMore: hasMore || file === undefined };
    } catch (error) {
      if (isOfWorker(error)) for (const range of ranges) this.#skip(range.owner, range);
      throw error;
    }
  }

  /** Replaces the files by one with the records that are still needed. Returns whether it has. */
  async merge(files: readonly DerivedFile[]): Promise<boolean> {
    const merged = files.map(({ segment, slices }) => ({
      segment,
      kept: slices.flatMap((slice) =>
        neededOf(slice).map(({ fromSeq, toSeq }) => ({ owner: slice.owner, shift: slice.shift, fromSeq, toSeq })),
      ),
    }));
    const weight = files.reduce((sum, { segment }) => sum + segment.weight, 0);
    const ranges = merged.flatMap(({ kept }) => kept);
    if (ranges.length === 0) return false;
    try {
      const file = await this.#write(ranges, weight, files, (numberOf) => ({
        loads: [],
        merged: merged.map(({ segment, kept }) => ({
          segment,
          kept: kept.map(({ owner, shift, fromSeq, toSeq }) => ({ stream: numberOf(owner), shift, fromSeq, toSeq })),
        })),
      }));
      return file !== undefined;
    } catch (error) {
      if (isOfWorker(error)) for (const file of files) file.isUnmergeable = true;
      throw error;
    }
  }

  async #load(gaps: readonly Gap[]): Promise<Loaded> {
    const { weightMax } = this.#parts;
    const loaded: Loaded = { loads: [], ranges: [], weight: 0, hasMore: false };
    const short = gaps.length > 1 ? gaps.filter(isShort) : [];
    for (const some of inLoads(short)) if (loaded.weight < weightMax) await this.#loadShort(some, weightMax, loaded);
    const done = new Set(loaded.ranges);
    for (const gap of gaps.filter((each) => !done.has(each))) {
      if (loaded.weight >= weightMax) loaded.hasMore = true;
      else await this.#loadOne(gap, weightMax - loaded.weight, loaded);
    }
    return loaded;
  }

  async #loadShort(gaps: readonly Gap[], weightMax: number, loaded: Loaded): Promise<void> {
    const ranges = gaps.map(({ owner, fromSeq, toSeq }) => ({
      replica: owner.replica,
      stream: owner.view,
      fromSeq,
      toSeq,
    }));
    const found = (await loadShortRanges(ranges).catch(unlessUnavailable)) ?? [];
    const stored: StoredBatch[] = [];
    const owners: IndexedStream[] = [];
    gaps.forEach((gap, at) => {
      const batches = found[at] ?? [];
      const weight = batches.reduce((sum, { records }) => sum + loadWeightOf(records, records.payload), loaded.weight);
      if (batches.length === 0 || weight > weightMax) return;
      for (const batch of batches) {
        stored.push(storedBatchOf(batch));
        owners.push(gap.owner);
      }
      loaded.ranges.push(gap);
      loaded.weight = weight;
    });
    if (stored.length > 0) loaded.loads.push({ bytes: packStored(stored), owners });
  }

  async #loadOne(gap: Gap, weightMax: number, loaded: Loaded): Promise<void> {
    const { owner } = gap;
    try {
      const input = await loadIndexInput(owner.replica, owner.view, gap, weightMax, this.#parts.signal);
      loaded.hasMore ||= input.fromSeq > gap.fromSeq;
      if ('damage' in input) return this.#skip(owner, input, input.damage);
      for (const bytes of input.loads) loaded.loads.push({ bytes, owners: [owner] });
      loaded.ranges.push({ owner, fromSeq: input.fromSeq, toSeq: input.toSeq });
      loaded.weight += input.weight;
    } catch (error) {
      if (isUnreadable(error)) {
        // Nothing can be built from a sealed file until it is repaired.
        const sealed = owner.replica.machine.segments.byId(Number(error.facts['segment']));
        this.#skip(owner, { fromSeq: Math.min(sealed?.fromSeq ?? gap.fromSeq, gap.toSeq - 1), toSeq: gap.toSeq });
        loaded.hasMore = true;
      } else if (isLogboomError(error, 'DATA_CORRUPT')) this.#skip(owner, gap, error.message);
      // Retention, a deletion or a reopened store has interrupted the load, which must not hold up the other streams.
      else unlessUnavailable(error);
    }
  }

  #skip(owner: IndexedStream, { fromSeq, toSeq }: SeqRange, damage?: string): void {
    const { clock, intervalMs, onDamagedBatch } = this.#parts;
    const untilMs = damage === undefined ? clock.monotonicMs() + intervals.retryMax * intervalMs : Infinity;
    owner.skipped = [...owner.skipped, { fromSeq, toSeq, untilMs }];
    if (damage !== undefined) onDamagedBatch(owner.stream, damage);
  }

  /** Returns undefined if some of the input is damaged. */
  async #write(
    ranges: readonly Gap[],
    weight: number,
    replaced: readonly DerivedFile[],
    inputOf: (numberOf: (owner: IndexedStream) => number) => Pick<SegmentBuildRequest, 'loads' | 'merged'>,
  ): Promise<DerivedFile | undefined> {
    const { workers, space, catalog, folder, blockBytes, finalWeight, intervalMs, signal } = this.#parts;
    const owners = [...new Set(ranges.map(({ owner }) => owner))].sort(compareShards);
    const numbers = new Map(owners.map((owner, at) => [owner, at]));
    const streams = owners.map(({ replica, view, stamp, topic }) => ({
      partition: replica.partitionId,
      id: view.id,
      stamp,
      topic,
    }));
    const request = {
      folder: folder.path,
      blockBytes,
      finalWeight,
      streams,
      ...inputOf((owner) => numbers.get(owner) as number),
    };
    const moved = request.loads.map(({ bytes }) => bytes.buffer as ArrayBuffer);
    const outcome = await space.reserve('index', weight, () =>
      workers.run<SegmentBuildRequest, SegmentOutcome>({ name: writeSegmentName }, request, moved, signal),
    );
    if (outcome.type === 'unwritable') throw new Error(outcome.problem);
    if (outcome.type === 'unreadable') this.#parts.onUnreadable(outcome.segment);
    if (outcome.type === 'damaged')
      for (const batch of outcome.batches) this.#skip(owners[batch.stream] as IndexedStream, batch, batch.damage);
    if (outcome.type !== 'written') return undefined;

    for (const old of replaced) folder.retire(old, intervals.grace * intervalMs);
    const file: DerivedFile = { segment: outcome.segment, fileBytes: outcome.fileBytes, slices: [] };
    let end = 0;
    for (const slice of outcome.slices) owners[slice.stream]?.add(file, slice, (end += recordsIn(slice)) - slice.toSeq);
    catalog.files.set(file.segment.path, file);
    return file;
  }
}
