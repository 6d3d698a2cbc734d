/** Finds the records that need a derived file, by the rule in build-choice.ts. */
import { sleep, type Clock } from '../../../lib/base/ports/clock.js';
import { weightOf } from '../../../lib/base/ports/segment-codec.js';
import { isSystemStream } from '../../../lib/base/shards.js';
import { historyReader, readBatchesBackward } from '../../../core/streams/index.js';
import type { SeqRange } from '../common/records.js';
import { gapsOf, recordsIn, recordsInAll } from '../common/spans.js';
import { blocks, intervals } from './build-choice.js';
import { unlessUnavailable, type IndexedReplica } from './catalog.js';
import type { IndexedStream } from './indexed-stream.js';
import { markedRanges } from './sealed-view.js';

export interface SurveyParts {
  readonly clock: Clock;
  readonly blockBytes: number;
  readonly intervalMs: number;
  readonly isSealing: () => boolean;
}

export interface Gap extends SeqRange {
  readonly owner: IndexedStream;
}

/** The highest compression ratio that is assumed of batches that were not looked at. */
const compressionMax = 32;
/** The survey yields after this many streams, because checking a hundred thousand at once would delay consensus. */
const streamsPerYield = 4096;

const storedBytesOf = (gap: Gap): number => {
  const { storedBytes, firstSeq, nextSeq } = gap.owner.view;
  return (storedBytes * recordsIn(gap)) / Math.max(1, nextSeq - firstSeq);
};

const sealedSeqOf = ({ sealed }: IndexedStream): number => sealed.runs.at(-1)?.toSeq ?? 0;

/** Returns a generous estimate that needs no read. */
export const weightMaxOf = (gap: Gap): number =>
  compressionMax * storedBytesOf(gap) + recordsIn(gap) * weightOf({ uncompressedBytes: 0, recordCount: 1 });

/**
 * Only the leader searches unsealed records, except that SQL reads the replica of the node that was asked. Without sealing, a
 * new leader would have the whole history to index.
 */
export const needsIndex = (
  { replica, searchedAtMs }: IndexedReplica,
  { clock, intervalMs, isSealing }: SurveyParts,
): boolean => replica.isLeader || !isSealing() || clock.monotonicMs() - searchedAtMs < intervals.searched * intervalMs;

export class Survey {
  /** Small gaps share a file, and large ones get their own. */
  readonly small: Gap[] = [];
  readonly large: Gap[] = [];
  waitsForSealer = false;
  /** Whether some gaps are left because nobody searches their streams. */
  hasUnwatched = false;
  sealedBlocks = 0;
  unindexedRecords = 0;
  readonly takesUnwatched: boolean;
  readonly #parts: SurveyParts;
  readonly #nowMs: number;
  #streams = 0;
  #unwatchedWeight = 0;

  /** @param takesUnwatched whether the small gaps of streams that nobody searches are due */
  constructor(parts: SurveyParts, takesUnwatched: boolean) {
    this.#parts = parts;
    this.takesUnwatched = takesUnwatched;
    this.#nowMs = parts.clock.monotonicMs();
  }

  /** Also brings the replica's streams in the catalog up to date. @throws LogboomError while the replica cannot be read */
  async add(own: IndexedReplica): Promise<void> {
    const isIndexed = needsIndex(own, this.#parts);
    const perhapsLarge: Gap[] = [];
    let tracked = 0;
    for (const listed of own.replica.machine.streams()) {
      if (++this.#streams % streamsPerYield === 0) await sleep(this.#parts.clock, 0);
      const owner = listed.nextSeq === 0 || isSystemStream(listed.name) ? undefined : own.find(listed.id);
      if (owner === undefined) continue;
      tracked += 1;
      if (owner.isDisabled) continue;
      this.sealedBlocks += owner.sealed.blockCount;
      if (own.isSurveyed && owner.view.nextSeq > owner.seenSeq) owner.grownAtMs = this.#nowMs;
      owner.seenSeq = owner.view.nextSeq;
      if (owner.wasSearched) owner.searchedAtMs = this.#nowMs;
      owner.wasSearched = false;
      if (isIndexed) this.#addGaps(owner, perhapsLarge);
    }
    if (tracked !== own.streams.size) for (const id of own.streams.keys()) own.find(id);
    own.isSurveyed = true;
    const withLarge = new Set<IndexedStream>();
    for (const gap of perhapsLarge) {
      const weight = await sampledWeightOf(gap);
      if (weight > blocks.large * this.#parts.blockBytes) {
        withLarge.add(gap.owner);
        this.#addLarge(gap, weight);
      } else this.#addSmall(gap, weight);
    }
    for (const owner of own.streams.values())
      if (owner.wait !== undefined && !withLarge.has(owner)) owner.wait = undefined;
  }

  #addGaps(owner: IndexedStream, perhapsLarge: Gap[]): void {
    const { gaps, sealed, view } = owner;
    if (gaps.length === 0) return;
    this.unindexedRecords += recordsInAll(gaps);
    owner.skipped = owner.skipped.filter(({ untilMs }) => untilMs > this.#nowMs);
    // Sealing repairs a missing file, and replaces a marked one.
    const left = [...owner.skipped, ...sealed.absent, ...markedRanges(owner.replica, view)];
    for (const { fromSeq, toSeq } of left.length === 0 ? gaps : gaps.flatMap((gap) => gapsOf(gap, left))) {
      const gap = { owner, fromSeq, toSeq };
      const weightMax = weightMaxOf(gap);
      if (weightMax > blocks.large * this.#parts.blockBytes) perhapsLarge.push(gap);
      else this.#addSmall(gap, weightMax);
    }
  }

  #addSmall(gap: Gap, weight: number): void {
    if (!this.takesUnwatched && this.#mayWaitUnwatched(gap, weight)) this.hasUnwatched = true;
    else this.small.push(gap);
  }

  #addLarge(gap: Gap, weight: number): void {
    if (this.#isLeftToSealer(gap)) this.waitsForSealer = true;
    else if (this.#mayWaitUnwatched(gap, weight)) this.hasUnwatched = true;
    else this.large.push(gap);
  }

  /** A gap that may wait takes its weight from what the node allows. */
  #mayWaitUnwatched({ owner, toSeq }: Gap, weight: number): boolean {
    const { isSealing, intervalMs, blockBytes } = this.#parts;
    const isWatched = this.#nowMs - owner.searchedAtMs < intervals.watched * intervalMs;
    if (isWatched || toSeq <= sealedSeqOf(owner) || !this.#isGrowing(owner) || !isSealing()) return false;
    if (this.#unwatchedWeight + weight > blocks.unwatchedMax * blockBytes) return false;
    this.#unwatchedWeight += weight;
    return true;
  }

  #isGrowing({ grownAtMs }: IndexedStream): boolean {
    return this.#nowMs - grownAtMs < intervals.growing * this.#parts.intervalMs;
  }

  #isLeftToSealer({ owner, toSeq }: Gap): boolean {
    const { isSealing, intervalMs } = this.#parts;
    const sealedSeq = sealedSeqOf(owner);
    if (!isSealing() || toSeq <= sealedSeq) return false;
    if (owner.wait?.sealedSeq !== sealedSeq) owner.wait = { sinceMs: this.#nowMs, sealedSeq };
    if (this.#nowMs - owner.wait.sinceMs >= intervals.sealer * intervalMs) return false;
    return this.#isGrowing(owner) || owner.replica.machine.segments.begun.size > 0;
  }
}

/** Estimates the weight from the gap's last batch. */
async function sampledWeightOf(gap: Gap): Promise<number> {
  const { replica, view } = gap.owner;
  const last = { fromSeq: gap.toSeq - 1, toSeq: gap.toSeq, storedBytesMax: 1 };
  const [batch] =
    (await readBatchesBackward(replica.machine, historyReader(replica), view.id, last).catch(unlessUnavailable)) ?? [];
  return Math.max(
    storedBytesOf(gap),
    batch ? (weightOf(batch.records) * recordsIn(gap)) / batch.records.recordCount : 0,
  );
}
