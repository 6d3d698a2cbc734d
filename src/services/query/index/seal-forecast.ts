/**
 * Predicts the records that will soon be sealed, so that the indexer does not build them too. The leader may be another
 * node, so each replica judges by the sealer's own rules, and by whether the sealed part of the stream grows.
 */
import { isLogboomError } from '../../../lib/base/errors.js';
import type { Compressor } from '../../../lib/base/ports/compressor.js';
import type { StreamsReplica } from '../../../server/cluster/common/partitions.js';
import { isShortLived, segmentsIn, tailOf, worthMeasuring } from '../../../core/sealing/seal-choice.js';
import { TailSizes } from '../../../core/sealing/tail-sizes.js';
import type { SealingOptions } from '../../../core/sealing/types.js';
import { isTiered, type SealedSegment, type StreamView } from '../../../core/streams/index.js';
import type { SeqRange } from '../common/records.js';

export interface ForecastParts {
  readonly options: SealingOptions;
  /** Whether the cluster's feature level and this node's settings let a leader seal. */
  readonly isOn: () => boolean;
  readonly compressor: Compressor;
  /** The longer of the indexer's and the sealer's intervals. */
  readonly intervalMs: number;
}

export interface Forecast {
  /** The ranges that the indexer leaves to the sealer for now. */
  readonly left: readonly SeqRange[];
  /** The sealer makes the final segments of the tail, so the indexer merges only into small ones. */
  readonly isSealedInTime: boolean;
  /**
   * The sealer is working on a tail that is too long to wait for. The indexer builds the newest records, one file at a
   * time.
   */
  readonly isBacklog: boolean;
  /**
   * The tail consists of large incompressible batches. These hold almost no text, so indexing them hardly helps a
   * search.
   */
  readonly isIncompressible?: true;
}

interface MeasuredTail {
  readonly fromSeq: number;
  readonly records: number;
  readonly segments: number;
}

const noForecast: Forecast = { left: [], isSealedInTime: false, isBacklog: false };

const intervals = {
  /** A stream that is due and gets no segment for this many intervals is not going to get one soon. */
  timeout: 30,
  /**
   * If a stream is barely due and the leader begins no segment for this many intervals, the leader does not consider it
   * due.
   */
  doubt: 3,
  /** A stream is fast if it fills a segment within this many intervals. */
  fill: 15,
  /** A stream still counts as fast during a slowdown of up to this many intervals. */
  lull: 3,
};
/** A sealer that keeps up is no more than this many segments behind. */
const reachSegments = 16;
/**
 * When appends outrun such a sealer, CPU is scarce, and building derived files on every replica would slow it further.
 * So the indexer tolerates a backlog of this many segments, which takes about a minute to seal once the appends ease.
 */
const burstSegments = 128;
/** Sizes are estimated from samples, so the leader may take a tail of fewer segments than this for less than one. */
const sureSegments = 1.5;

export class SealForecast {
  readonly #parts: ForecastParts;
  readonly #replica: StreamsReplica;
  #sizes: TailSizes | undefined;
  /** The last measured ratio is kept, because a tail that has just been sealed is too short to measure. */
  #segmentsPerRecord = 0;
  #lastSealedId: number | undefined;
  /** The time since which the stream has been due without getting a segment. */
  #dueSinceMs: number | undefined;
  #seen: { readonly nextSeq: number; readonly atMs: number } | undefined;
  #found: { readonly nextSeq: number; readonly lastId: number | undefined } | undefined;
  #isGrowing = false;
  #hasKeptUp = false;
  #fastUntilMs = -Infinity;

  constructor(parts: ForecastParts, replica: StreamsReplica) {
    this.#parts = parts;
    this.#replica = replica;
  }

  /**
   * The indexer calls this once per poll. Each segment's worth of growth makes the stream count as fast for `fill` more
   * intervals, but never for more than `lull` intervals from now.
   */
  observe({ nextSeq }: StreamView, nowMs: number): void {
    const { intervalMs } = this.#parts;
    const before = this.#seen ?? { nextSeq, atMs: nowMs };
    const earnedMs = (nextSeq - before.nextSeq) * this.#segmentsPerRecord * intervals.fill * intervalMs;
    const untilMs = Math.max(this.#fastUntilMs, before.atMs) + earnedMs;
    this.#fastUntilMs = Math.min(untilMs, nowMs + intervals.lull * intervalMs);
    this.#isGrowing = nextSeq > before.nextSeq;
    this.#seen = { nextSeq, atMs: nowMs };
  }

  /** @throws LogboomError while the replica cannot be read */
  async of(stream: StreamView, nowMs: number): Promise<Forecast> {
    if (!this.#parts.isOn()) return noForecast;
    const { machine } = this.#replica;
    const last = machine.segments.of(stream.id).at(-1);
    const isAsFound = this.#isAsFound(stream, last);
    const tail = await this.#tailOf(stream, last);
    if (typeof tail === 'string' || tail.segments < 1 || last?.id !== this.#lastSealedId) this.#dueSinceMs = undefined;
    this.#lastSealedId = last?.id;
    if (tail === 'incompressible') return { ...noForecast, isIncompressible: true };
    if (tail === 'skipped') return noForecast;
    const { fromSeq, records, segments } = tail;
    if (segments <= reachSegments) this.#hasKeptUp = true;
    const inTime = { left: [{ fromSeq, toSeq: stream.nextSeq }], isSealedInTime: true, isBacklog: false };
    const notDue = this.#isGrowing && nowMs < this.#fastUntilMs ? inTime : { ...inTime, left: [] };
    if (segments < 1) return notDue;
    const isSealing = machine.segments.begun.size > 0;
    const isDoubtful = segments < sureSegments && !isSealing;
    // The leader has already had time to seal a tail that is unchanged since it was first seen, so a new replica does
    // not wait for it.
    if (isAsFound && isDoubtful) return notDue;
    const waited = (nowMs - (this.#dueSinceMs ??= nowMs)) / this.#parts.intervalMs;
    if (waited >= intervals.timeout || segments > burstSegments) this.#hasKeptUp = false;
    if (waited >= intervals.timeout) return { ...noForecast, isBacklog: isSealing };
    if (waited >= intervals.doubt && isDoubtful) return notDue;
    if (this.#hasKeptUp) return inTime;
    const toSeq = fromSeq + Math.ceil((records * reachSegments) / segments);
    return { left: [{ fromSeq, toSeq }], isSealedInTime: false, isBacklog: true };
  }

  /** Whether the stream has neither grown nor got a segment since it was first checked. */
  #isAsFound({ nextSeq }: StreamView, last: SealedSegment | undefined): boolean {
    const found = (this.#found ??= { nextSeq, lastId: last?.id });
    return found.nextSeq === nextSeq && found.lastId === last?.id;
  }

  /** Returns the tail's size, or the reason for not waiting for the sealer. An empty tail counts as skipped. */
  async #tailOf(
    stream: StreamView,
    last: SealedSegment | undefined,
  ): Promise<MeasuredTail | 'incompressible' | 'skipped'> {
    const { options, compressor } = this.#parts;
    const tail = tailOf(stream, last);
    if (tail === undefined) return 'skipped';
    if (worthMeasuring([tail], options).length === 0) return { ...tail, segments: 0 };
    const sizes = (this.#sizes ??= new TailSizes(compressor));
    const size = sizes.known(tail) ?? (await sizes.measure(this.#replica.reader, tail).catch(unlessCorrupt));
    if (size === undefined) return 'skipped';
    if (size.gainsLittle) return 'incompressible';
    if (isShortLived(stream, size, tail, options) && !isTiered(stream.config)) return 'skipped';
    const segments = segmentsIn(size, options);
    this.#segmentsPerRecord = segments / tail.records;
    return { ...tail, segments };
  }
}

/** The sealer fails on that batch too. */
function unlessCorrupt(error: unknown): undefined {
  if (!isLogboomError(error, 'DATA_CORRUPT')) throw error;
  return undefined;
}
