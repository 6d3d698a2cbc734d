/**
 * An erasure on another copy of the cluster rewrites segments, and deletes their old objects without a grace period. This copy may
 * have been stopped, and have had no other. After its fork, its leader therefore replaces each lost segment with the rewritten one
 * from the history that it has left. So an erasure there costs it the erased records and no others, and reindexing or merging
 * costs it none.
 *
 * A takeover cannot be undone, and a replica that is down may still have the file with those records. So every replica must first
 * say that it has no copy, as before a segment is declared lost.
 */
import { InvariantViolation } from '../../lib/base/assert.js';
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { asLsn } from '../../lib/base/ids.js';
import { sleep } from '../../lib/base/ports/clock.js';
import type { BatchTable } from '../../lib/base/ports/segment-codec.js';
import { membersOf } from '../raft/index.js';
import { decodeSegmentValue, encodeSegmentValue, segmentKey, type SealedSegment } from '../streams/index.js';
import { hasNoCopy } from './file-reconciler.js';
import { fetchOldBatches, lacksObject } from './old-batches.js';
import type { Rewriter } from './rewriter.js';
import type { ReplicaSealingParts } from './types.js';

const retryIntervals = 30;
const awaitedFact = 'awaited_replica';

export class Takeover {
  readonly #parts: ReplicaSealingParts;
  readonly #rewriter: Rewriter;
  /** The lost segments that no other history has. */
  readonly #hopeless = new Set<number>();
  /** An LSN at which the last takeover was sealed; 0 if there was none. */
  #sealLsn = asLsn(0);
  #retryAtMs = 0;

  constructor(parts: ReplicaSealingParts, rewriter: Rewriter) {
    this.#parts = parts;
    this.#rewriter = rewriter;
  }

  /** Calls must not overlap. @throws LogboomError while the replica cannot be read */
  async round(signal: AbortSignal): Promise<void> {
    const { replica, environment } = this.#parts;
    const { remote, files } = replica.segments;
    // Until the next snapshot, a restore would take these segments for lost.
    if (!remote.holds({ sealLsn: this.#sealLsn })) replica.askToPurge(this.#sealLsn);
    if (environment.clock.monotonicMs() < this.#retryAtMs) return;
    for (const segment of replica.machine.segments.withIds(remote.lost)) {
      const { id } = segment;
      if (files.has(segment) || this.#hopeless.has(id)) continue;
      try {
        if (!(await this.takeOver(segment, { asksReplicas: true }, signal))) this.#hopeless.add(id);
      } catch (error) {
        if (error instanceof InvariantViolation) throw error;
        if (signal.aborted) return;
        this.#pause();
        const facts = { partition: replica.partitionId, segment: id, error };
        environment.logger.warn('a lost segment cannot be taken from the history before the fork yet', facts);
        // The other segments would wait for the same replica, and each question may make the others replay their logs.
        if (isLogboomError(error, 'SEGMENT_UNAVAILABLE') && awaitedFact in error.facts) return;
      }
    }
  }

  /**
   * Returns false if no other history has the segment's records.
   *
   * @param options `asksReplicas` is false if the caller has asked them for a copy already
   * @throws LogboomError if that is not known, or a replica may have a copy; DiskError
   */
  async takeOver(
    lost: SealedSegment,
    { asksReplicas }: { readonly asksReplicas: boolean },
    signal: AbortSignal,
  ): Promise<boolean> {
    const { replica, environment, options } = this.#parts;
    const isGone = (): boolean => replica.machine.segments.byId(lost.id) === undefined;
    const values = await replica.repair.leftHistories.valuesOf(
      segmentKey(lost.streamId, lost.toSeq),
      lost.sealLsn,
      signal,
    );
    const rewritten = values.map(decodeSegmentValue).find((other) => mayHold(other, lost));
    if (rewritten === undefined) return false;
    if (isGone()) return true;
    while (await this.#rewriter.waitsForSnapshot()) {
      await sleep(environment.clock, options.intervalMs, signal);
      signal.throwIfAborted();
      if (!replica.isLeader) throw new LogboomError('LEADERSHIP_LOST', 'this replica no longer leads');
    }
    try {
      if ((await this.#hasCopy(lost, signal)) || (asksReplicas && (await this.#isOnReplica(lost, signal)))) {
        this.#pause();
        return true;
      }
      const source = await fetchOldBatches(replica, rewritten, signal);
      if (!listsBatchesOf(lost, await source.table(rewritten, signal), rewritten.bytesBefore)) return false;
      await this.#rewriter.replace(lost, source, signal);
    } catch (error) {
      // The round and an operator's request may have begun with the same segment.
      if (error instanceof InvariantViolation || !isGone()) throw error;
      return true;
    }
    this.#sealLsn = replica.lsns.applied;
    const facts = { partition: replica.partitionId, segment: lost.id, fromSeq: lost.fromSeq, toSeq: lost.toSeq };
    environment.logger.warn(
      'a lost segment was replaced by one that another copy has reindexed or merged, or has erased records in',
      facts,
    );
    return true;
  }

  /** A segment may count as lost without having been read, and a takeover cannot be undone. A read also has its object repaired. */
  async #hasCopy(segment: SealedSegment, signal: AbortSignal): Promise<boolean> {
    try {
      await this.#parts.replica.segments.remote.readWhole(segment, signal);
      return true;
    } catch (error) {
      if (isLogboomError(error, 'DATA_CORRUPT') && lacksObject(error.cause)) return false;
      throw error;
    }
  }

  /** @throws LogboomError SEGMENT_UNAVAILABLE unless one replica has the file, or all of them say that they have no copy */
  async #isOnReplica(segment: SealedSegment, signal: AbortSignal): Promise<boolean> {
    const { confState, replicaId, segments } = this.#parts.replica;
    let doubt: LogboomError | undefined;
    for (const id of membersOf(confState).filter((member) => member !== replicaId)) {
      try {
        await segments.askToCopy(id, encodeSegmentValue(segment), signal);
        return true;
      } catch (error) {
        signal.throwIfAborted();
        if (!isLogboomError(error)) throw error;
        const message = `replica ${id} may still have segment ${segment.id}: ${error.message}`;
        if (!hasNoCopy(error))
          doubt ??= new LogboomError('SEGMENT_UNAVAILABLE', message, { facts: { [awaitedFact]: id } });
      }
    }
    if (doubt !== undefined) throw doubt;
    return false;
  }

  #pause(): void {
    const { environment, options } = this.#parts;
    this.#retryAtMs = environment.clock.monotonicMs() + retryIntervals * options.intervalMs;
  }
}

const mayHold = (other: SealedSegment, lost: SealedSegment): boolean =>
  !other.isLost &&
  other.streamId === lost.streamId &&
  other.generation > lost.generation &&
  other.fromSeq <= lost.fromSeq &&
  other.toSeq >= lost.toSeq;

/**
 * After they have parted, two copies may give the same seqs to other records, but not also the same LSN, sizes and times.
 * @param bytesBefore the stream's stored bytes before the table's first batch
 */
function listsBatchesOf(lost: SealedSegment, table: BatchTable, bytesBefore: number): boolean {
  const first = table.firstSeqs.indexOf(lost.fromSeq);
  const end = first + lost.batchCount;
  return (
    table.appendTimesMs[first] === lost.firstAppendTimeMs &&
    table.firstSeqs[end] === lost.toSeq &&
    table.bytesBefore[end] === lost.bytesThrough - bytesBefore &&
    table.lsns[end - 1] === lost.last.lsn &&
    table.appendTimesMs[end - 1] === lost.last.appendTimeMs
  );
}
