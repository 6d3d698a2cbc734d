/**
 * Decides which of a replica's segments are beyond their stream's local limits, and evicts their files from the disk.
 * Each replica may decide by its own clock, because a reader gets the same records from the repository as from a file.
 */
import { assert } from '../../lib/base/assert.js';
import { isLogboomError } from '../../lib/base/errors.js';
import { indexAbove, isTiered, type SealedSegment, type StreamView } from '../streams/index.js';
import type { ReplicaSealingParts } from './types.js';

interface Boundary {
  /** The segments that end at or below this seq are beyond the limits. */
  readonly coldSeq: number;
  /**
   * The segments that end at or below this seq did not fit into the size limit. `localBytes` is the limit for which
   * this seq was computed.
   */
  readonly fullSeq: number;
  readonly localBytes: number;
}

const noBoundary: Boundary = { coldSeq: 0, fullSeq: 0, localBytes: 0 };

interface StreamTiers extends Boundary {
  /** Eviction resumes at this seq. The segments below it have no local file to evict. */
  localSeq: number;
}

/** Eviction pauses for this many intervals after the repository has failed, or has not returned an intact object. */
const pauseIntervals = 30;

export class Tiers {
  readonly #parts: ReplicaSealingParts;
  /** The streams that have segments beyond their limits, by stream id. */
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
  applyLimits(): SealedSegment[] {
    const { machine } = this.#parts.replica;
    const returned: (readonly SealedSegment[])[] = [];
    for (const id of new Set([...this.#streams.keys(), ...machine.segments.streamIds()])) {
      const [boundary, segments] = [this.#boundaryOf(id), machine.segments.of(id)];
      const { coldSeq } = boundary;
      const before = this.#streams.get(id) ?? { coldSeq: 0, localSeq: 0 };
      if (coldSeq < before.coldSeq)
        returned.push(segments.slice(indexAbove(segments, coldSeq), indexAbove(segments, before.coldSeq)));
      if (coldSeq === 0) this.#streams.delete(id);
      else this.#streams.set(id, { ...boundary, localSeq: Math.min(before.localSeq, coldSeq) });
      this.#nextToEvict(id);
    }
    return returned.flat();
  }

  /**
   * Whether the replica can do without the file. A replica that still has the batches needs the file before it may
   * delete them.
   */
  isRemote(segment: SealedSegment): boolean {
    const { machine, segments } = this.#parts.replica;
    const { streamId, toSeq } = segment;
    const coldSeq = this.#streams.get(streamId)?.coldSeq ?? 0;
    return toSeq <= Math.min(coldSeq, machine.clearing.storedFrom(streamId)) && segments.remote.holds(segment);
  }

  /** Makes eviction revisit a new file, whose segment may have fallen outside the limits while it was fetched. */
  noteStored({ streamId, fromSeq }: SealedSegment): void {
    const tiers = this.#streams.get(streamId);
    if (tiers !== undefined) tiers.localSeq = Math.min(tiers.localSeq, fromSeq);
  }

  /** Returns the size of the stream's files that were evicted, or never fetched because they are beyond the limits. */
  remoteBytesOf(streamId: number): number {
    const tiers = this.#streams.get(streamId);
    if (tiers === undefined) return 0;
    const table = this.#parts.replica.machine.segments;
    const segments = table.of(streamId);
    let bytes = table.fileBytesOf(streamId);
    for (let at = indexAbove(segments, tiers.localSeq); at < segments.length; at += 1)
      bytes -= segments[at]?.fileBytes ?? 0;
    return bytes;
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
        if (await this.#evict(segment)) continue;
        this.#retryAtMs = environment.clock.monotonicMs() + pauseIntervals * options.intervalMs;
        break;
      }
    }
  }

  #boundaryOf(streamId: number): Boundary {
    const { replica, environment } = this.#parts;
    const [stream, segments] = [replica.machine.streamById(streamId), replica.machine.segments.of(streamId)];
    if (stream === undefined) return noBoundary;
    const { localBytes = 0 } = stream.config;
    const before = this.#streams.get(streamId);
    // Under an unchanged limit, `fullSeq` never decreases. Sealing shrinks the tail, but files that were downloaded
    // into that space would be evicted again as the next tail grows.
    const fullSeq = Math.max(fullSeqOf(stream, segments), before?.localBytes === localBytes ? before.fullSeq : 0);
    return { coldSeq: coldSeqOf(stream, segments, fullSeq, environment.clock.wallMs()), fullSeq, localBytes };
  }

  /** Skips segments without a local file, and damaged files that are the last remaining copy of their segment. */
  #nextToEvict(streamId: number): SealedSegment | undefined {
    const { machine, segments: own } = this.#parts.replica;
    const tiers = this.#streams.get(streamId);
    if (tiers === undefined) return undefined;
    const segments = machine.segments.of(streamId);
    for (let at = indexAbove(segments, tiers.localSeq); ; at += 1) {
      const segment = segments[at];
      if (segment === undefined || !this.isRemote(segment)) return undefined;
      if (own.files.has(segment) || (own.files.takesSpace(segment) && !own.remote.lost.has(segment.id))) return segment;
      tiers.localSeq = segment.toSeq;
    }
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
    // The limits may have been raised while the object was read.
    if (segment.toSeq > this.#boundaryOf(segment.streamId).coldSeq || !this.isRemote(segment)) return false;
    this.#assertEvictable(segment);
    await replica.segments.files.giveUp(segment);
    metrics.count('givenUp');
    return true;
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
 * the tail; 0 if there is none.
 */
function fullSeqOf(stream: StreamView, segments: readonly SealedSegment[]): number {
  const { localBytes = 0 } = stream.config;
  if (localBytes === 0) return 0;
  let bytes = stream.bytesThrough - (segments.at(-1)?.bytesThrough ?? 0);
  return segments.findLast(({ fileBytes }) => (bytes += fileBytes) > localBytes)?.toSeq ?? 0;
}

/** Returns the `toSeq` of the newest segment that is beyond the local age or size limit; 0 if there is none. */
function coldSeqOf(stream: StreamView, segments: readonly SealedSegment[], fullSeq: number, nowMs: number): number {
  if (!isTiered(stream.config)) return 0;
  const { localAgeMs = 0 } = stream.config;
  const cold = segments.findLast(
    ({ toSeq, last }) => toSeq <= fullSeq || (localAgeMs > 0 && last.appendTimeMs + localAgeMs <= nowMs),
  );
  return cold?.toSeq ?? 0;
}
