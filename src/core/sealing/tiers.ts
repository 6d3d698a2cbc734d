/**
 * Decides which of a replica's segments are beyond their stream's local limits, and evicts their files from the disk.
 * Each replica may decide by its own clock, because a reader gets the same records from the repository as from a file.
 */
import { assert } from '../../lib/base/assert.js';
import { isLogboomError } from '../../lib/base/errors.js';
import { trustedWallMs } from '../../lib/base/ports/clock.js';
import {
  isTiered,
  someId,
  type SealedSegment,
  type SegmentList,
  type SegmentSummary,
  type StreamView,
} from '../streams/index.js';
import type { ReplicaSealingParts } from './types.js';

/** The fields of a descriptor that decide where its file belongs. */
export type FileFacts = Pick<SealedSegment, 'id' | 'streamId' | 'toSeq' | 'sealLsn' | 'fileBytes'>;

/** A run of segments gets the facts of its newest, so it counts as remote only if all its segments do. */
export function factsOf({ idMin: id, streamId, toSeq, sealLsnMax: sealLsn, fileBytes }: SegmentSummary): FileFacts {
  return { id, streamId, toSeq, sealLsn, fileBytes };
}

interface Boundary {
  /** The segments that end at or below this seq are beyond the limits. */
  readonly coldSeq: number;
  /**
   * The segments that end at or below this seq did not fit into the size limit. `localBytes` is the limit for which
   * this seq was computed.
   */
  readonly fullSeq: number;
  readonly localBytes: number;
  /** The boundary stays where it is while the following hold, so that a round reads nothing of a quiet stream. */
  readonly localAgeMs: number;
  readonly runs: SegmentList['runs'];
  readonly bytesThroughMax: number;
  readonly fromMs: number;
  readonly untilMs: number;
}

interface StreamTiers {
  readonly boundary: Boundary;
  /** Eviction resumes at this seq. The segments below it have no local file to evict, except for the stragglers. */
  localSeq: number;
  /** The segments below `localSeq` that were merged, rewritten or fetched. They may wait for a snapshot, and must not hold up the others. */
  stragglers: readonly FileFacts[];
  /** The segment at `localSeq`, and the bytes below it, for as long as neither that seq nor the runs change. */
  known?: {
    readonly runs: SegmentList['runs'];
    readonly localSeq: number;
    readonly next: SealedSegment | undefined;
    readonly remoteBytes: number;
  };
}

/** Eviction pauses for this many intervals after the repository has failed, or has not returned an intact object. */
const pauseIntervals = 30;

export class Tiers {
  readonly #parts: ReplicaSealingParts;
  /** The streams that have segments and local limits, by stream id. */
  readonly #streams = new Map<number, StreamTiers>();
  #retryAtMs = 0;

  constructor(parts: ReplicaSealingParts) {
    this.#parts = parts;
  }

  /** Call when the state was reloaded. */
  forget(): void {
    this.#streams.clear();
  }

  /** Applies the current limits. Returns the segments that were beyond the limits and now belong on the disk again. */
  applyLimits(): SegmentSummary[] {
    const { machine } = this.#parts.replica;
    const returned: SegmentSummary[][] = [];
    for (const id of new Set([...this.#streams.keys(), ...machine.segments.streamIds()])) {
      const boundary = this.#boundaryOf(id);
      const before = this.#streams.get(id);
      const fromSeq = boundary?.coldSeq ?? 0;
      const toSeq = this.coldSeqOf(id);
      if (fromSeq < toSeq) {
        const hasFiles = ({ lostCount, count }: SegmentSummary): boolean => lostCount < count;
        returned.push([...machine.segments.of(id).summaries(hasFiles, { fromSeq, toSeq })]);
      }
      if (boundary === undefined) this.#streams.delete(id);
      else if (boundary !== before?.boundary) {
        const { localSeq = 0, stragglers = [] } = before ?? {};
        this.#streams.set(id, { boundary, localSeq: Math.min(localSeq, boundary.coldSeq), stragglers });
      }
      this.#nextToEvict(id);
    }
    return returned.flat();
  }

  /** Returns the seq at or below which the stream's segments are beyond its limits; 0 if none are. */
  coldSeqOf(streamId: number): number {
    return this.#streams.get(streamId)?.boundary.coldSeq ?? 0;
  }

  /**
   * Whether the replica can do without the file. A replica that still has the batches needs the file before it may
   * delete them.
   */
  isRemote(segment: FileFacts): boolean {
    const { machine, segments } = this.#parts.replica;
    const { streamId, toSeq } = segment;
    const coldSeq = this.coldSeqOf(streamId);
    return toSeq <= Math.min(coldSeq, machine.clearing.storedFrom(streamId)) && segments.remote.holds(segment);
  }

  /** Makes eviction revisit a new file, whose segment may have fallen outside the limits while it was fetched. */
  noteStored(segment: SealedSegment): void {
    const tiers = this.#streams.get(segment.streamId);
    if (tiers === undefined) return;
    if (segment.toSeq > tiers.localSeq) tiers.localSeq = Math.min(tiers.localSeq, segment.fromSeq);
    else tiers.stragglers = [...tiers.stragglers.filter(({ id }) => id !== segment.id), segment];
  }

  /** Returns the size of the stream's files that were evicted, or never fetched because they are beyond the limits. */
  remoteBytesOf(streamId: number): number {
    const tiers = this.#streams.get(streamId);
    if (tiers === undefined) return 0;
    const { remoteBytes } = this.#knownOf(streamId, tiers);
    return this.#stragglersOf(tiers).reduce((left, { fileBytes }) => left - fileBytes, remoteBytes);
  }

  #stragglersOf(tiers: StreamTiers): readonly SealedSegment[] {
    const { segments } = this.#parts.replica.machine;
    // A file is copied before its seal, so only the state's own descriptor has the seal LSN.
    const live = tiers.stragglers.flatMap((file) => segments.current(file) ?? []);
    return (tiers.stragglers = live.filter(
      (segment) => segment.toSeq <= tiers.localSeq && (!this.isRemote(segment) || this.#hasFileToEvict(segment)),
    ));
  }

  #knownOf(streamId: number, tiers: StreamTiers): NonNullable<StreamTiers['known']> {
    const segments = this.#parts.replica.machine.segments.of(streamId);
    const { runs } = segments;
    const { localSeq, known } = tiers;
    if (known?.runs === runs && known.localSeq === localSeq) return known;
    let remoteBytes = segments.total?.fileBytes ?? 0;
    for (const span of segments.spans((run) => run.fromSeq >= localSeq, { fromSeq: localSeq }))
      remoteBytes -= span.fileBytes;
    return (tiers.known = { runs, localSeq, next: segments.above(localSeq), remoteBytes });
  }

  get remoteBytes(): number {
    return [...this.#streams.keys()].reduce((sum, id) => sum + this.remoteBytesOf(id), 0);
  }

  /**
   * Deletes the files that are beyond the limits, oldest first. Calls must not overlap.
   * @throws LogboomError while the replica cannot be read; DiskError
   */
  async evict(): Promise<void> {
    const { environment, options, signal } = this.#parts;
    if (environment.clock.monotonicMs() < this.#retryAtMs) return;
    for (const id of [...this.#streams.keys()]) {
      for (let segment = this.#nextToEvict(id); segment !== undefined; segment = this.#nextToEvict(id)) {
        if (signal.aborted) return;
        if (this.#waitsForClock(segment)) break;
        if (await this.#evict(segment)) continue;
        this.#retryAtMs = environment.clock.monotonicMs() + pauseIntervals * options.intervalMs;
        break;
      }
    }
  }

  /** A clock that is not trusted still moves the boundary, or every start would download all that was evicted by age. */
  #waitsForClock({ streamId, toSeq }: SealedSegment): boolean {
    const fullSeq = this.#streams.get(streamId)?.boundary.fullSeq ?? 0;
    return toSeq > fullSeq && trustedWallMs(this.#parts.environment.clock) === undefined;
  }

  #boundaryOf(streamId: number): Boundary | undefined {
    const { replica, environment } = this.#parts;
    const stream = replica.machine.streamById(streamId);
    const segments = replica.machine.segments.of(streamId);
    if (stream === undefined || !isTiered(stream.config)) return undefined;
    const { localBytes = 0, localAgeMs = 0 } = stream.config;
    const before = this.#streams.get(streamId)?.boundary;
    const nowMs = environment.clock.wallMs();
    const hasSameLimits = before?.localBytes === localBytes && before.localAgeMs === localAgeMs;
    const isSame = hasSameLimits && before.runs === segments.runs && stream.bytesThrough <= before.bytesThroughMax;
    if (isSame && before.fromMs <= nowMs && nowMs < before.untilMs) return before;
    const { seq, bytesThroughMax } = sizeBoundaryOf(stream, segments);
    // Under an unchanged limit, `fullSeq` never decreases. Sealing shrinks the tail, but files that were downloaded
    // into that space would be evicted again as the next tail grows.
    const fullSeq = Math.max(seq, before?.localBytes === localBytes ? before.fullSeq : 0);
    const { coldSeq, untilMs } = coldBoundaryOf(segments, { fullSeq, localAgeMs }, nowMs);
    return { coldSeq, fullSeq, localBytes, localAgeMs, runs: segments.runs, bytesThroughMax, fromMs: nowMs, untilMs };
  }

  /** A damaged file stays if it is the last remaining copy of its segment. */
  #hasFileToEvict(segment: SealedSegment): boolean {
    const { files, remote } = this.#parts.replica.segments;
    return files.has(segment) || (files.takesSpace(segment) && !remote.lost.has(segment.id));
  }

  #nextToEvict(streamId: number): SealedSegment | undefined {
    const tiers = this.#streams.get(streamId);
    if (tiers === undefined) return undefined;
    const next = tiers.localSeq < tiers.boundary.coldSeq ? this.#advance(streamId, tiers) : undefined;
    return this.#stragglersOf(tiers).find((segment) => this.isRemote(segment)) ?? next;
  }

  /** Moves `localSeq` up to the next segment that has a file, and returns that segment if it may be evicted. */
  #advance(streamId: number, tiers: StreamTiers): SealedSegment | undefined {
    const { machine, segments: own } = this.#parts.replica;
    const { next } = this.#knownOf(streamId, tiers);
    if (next === undefined || (next.generation === 0 && !this.isRemote(next))) return undefined;
    const isEvicted = (span: SegmentSummary): boolean =>
      this.isRemote(factsOf(span)) && !someId(span, (id) => own.files.hasId(id));
    const range = { fromSeq: tiers.localSeq, toSeq: tiers.boundary.coldSeq };
    for (const span of machine.segments.of(streamId).spans(isEvicted, range)) {
      const segment = isEvicted(span) ? undefined : machine.segments.current(factsOf(span));
      if (segment !== undefined && !this.isRemote(segment)) {
        if (segment.generation === 0 || segment.toSeq > range.toSeq) break;
        tiers.stragglers = [...this.#stragglersOf(tiers), segment];
      } else if (segment !== undefined && this.#hasFileToEvict(segment)) return segment;
      tiers.localSeq = span.toSeq;
    }
    return undefined;
  }

  /** Returns false if the file must stay: the repository has not returned an intact copy, or the limits were raised. */
  async #evict(segment: SealedSegment): Promise<boolean> {
    const { replica, remoteReads, metrics, signal } = this.#parts;
    const release = await remoteReads.acquire(1, signal);
    try {
      if (!(await replica.segments.remote.isKept(segment, signal))) return false;
    } catch (error) {
      if (!isLogboomError(error)) throw error;
      return false;
    } finally {
      release();
    }
    await replica.segments.keepOverview(segment, this.#livenessOf(segment), signal);
    // The limits may have been raised while the object was read.
    if (segment.toSeq > (this.#boundaryOf(segment.streamId)?.coldSeq ?? 0) || !this.isRemote(segment)) return false;
    this.#assertEvictable(segment);
    await replica.segments.files.evict(segment);
    metrics.count('evicted');
    return true;
  }

  /** The cache keeps the function for long, so it holds no descriptor. */
  #livenessOf({ id, streamId, toSeq }: SealedSegment): () => boolean {
    return () => this.#parts.replica.machine.segments.isLive({ id, streamId, toSeq });
  }

  /** A replica may delete a live segment's file only if the user has set local limits, and the segment is archived. */
  #assertEvictable({ id, streamId, sealLsn }: SealedSegment): void {
    const { machine, segments } = this.#parts.replica;
    const stream = machine.streamById(streamId);
    assert(
      stream !== undefined && isTiered(stream.config),
      () => `segment ${id} is evicted, but stream ${streamId} has no local limits`,
    );
    assert(
      segments.remote.holds({ sealLsn }),
      () => `segment ${id} is evicted, but its seal at LSN ${sealLsn} is not archived`,
    );
  }
}

/**
 * Returns the `toSeq` of the newest segment that does not fit into `localBytes` together with the newer segments and
 * the tail, or 0 if there is none. The others fit until the stream has grown beyond `bytesThroughMax`.
 */
function sizeBoundaryOf(stream: StreamView, segments: SegmentList): { seq: number; bytesThroughMax: number } {
  const { localBytes = 0 } = stream.config;
  const last = localBytes === 0 ? undefined : segments.at(-1);
  if (last === undefined) return { seq: 0, bytesThroughMax: Infinity };
  let bytesThroughMax = last.bytesThrough + localBytes;
  const fits = ({ fileBytes }: SegmentSummary): boolean => stream.bytesThrough + fileBytes <= bytesThroughMax;
  for (const span of segments.spans(fits, { isReverse: true })) {
    if (!fits(span))
      return { seq: span.toSeq, bytesThroughMax: span.toSeq === last.toSeq ? Infinity : bytesThroughMax };
    bytesThroughMax -= span.fileBytes;
  }
  return { seq: 0, bytesThroughMax };
}

/**
 * Returns the `toSeq` of the newest segment that is beyond the local age or size limit, or 0 if there is none, and the time
 * at which a newer one gets too old.
 */
function coldBoundaryOf(
  segments: SegmentList,
  { fullSeq, localAgeMs }: Pick<Boundary, 'fullSeq' | 'localAgeMs'>,
  nowMs: number,
): Pick<Boundary, 'coldSeq' | 'untilMs'> {
  const hasOld = (span: SegmentSummary): boolean => localAgeMs > 0 && span.lastAppendMsMin + localAgeMs <= nowMs;
  let untilMs = Infinity;
  for (const span of segments.spans((run) => run.fromSeq >= fullSeq && !hasOld(run), { isReverse: true })) {
    if (span.toSeq <= fullSeq || hasOld(span)) return { coldSeq: span.toSeq, untilMs };
    if (localAgeMs > 0) untilMs = Math.min(untilMs, span.lastAppendMsMin + localAgeMs);
  }
  return { coldSeq: 0, untilMs };
}
