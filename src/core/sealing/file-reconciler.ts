/**
 * Makes a replica's segment files match its state: fetches missing files, replaces damaged ones, and deletes those that
 * the state no longer references. Every replica runs it.
 */
import { withAnySignal } from '../../lib/async/abort.js';
import { backoffMs } from '../../lib/async/backoff.js';
import type { Semaphore } from '../../lib/async/semaphore.js';
import { InvariantViolation } from '../../lib/base/assert.js';
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { asLsn, type ReplicaId } from '../../lib/base/ids.js';
import { LogRate } from '../../lib/base/log-rate.js';
import { headerAt, SegmentUnreadable, type BatchHeader, type BatchTable } from '../../lib/base/ports/segment-codec.js';
import {
  batchCountOf,
  decodeSegmentValue,
  isMarkedForErasure,
  someId,
  type SealedSegment,
  type SegmentSummary,
} from '../streams/index.js';
import { DownloadQueue } from './download-queue.js';
import { isInStore, SegmentRebuilds } from './rebuild.js';
import { storedBatches } from './segment-loader.js';
import { factsOf, type FileFacts, type Tiers } from './tiers.js';
import type { ReplicaSealingParts } from './types.js';

export interface MissingSegment {
  readonly segment: SealedSegment;
  readonly failures: number;
  readonly retryAtMs: number;
  /** The error of the last attempt to fetch the file; empty before the first attempt. */
  readonly problem: string;
}

const retryIntervalsMax = 30;
/** A rebuild may replay the whole log, so it is repeated less often than a fetch. */
const rebuildRetryIntervals = 300;
const logEveryMs = 60_000;
const noCopyFact = 'no_copy';

/** Whether the error says that a replica has tried everything, and can neither fetch nor rebuild the segment. */
export const hasNoCopy = (error: unknown): error is LogboomError =>
  isLogboomError(error, 'SEGMENT_UNAVAILABLE') && noCopyFact in error.facts;

export class FileReconciler {
  readonly downloads = new DownloadQueue();
  /** The reason why downloads are paused; empty if they are not. */
  downloadProblem = '';
  readonly #parts: ReplicaSealingParts;
  readonly #tiers: Tiers;
  readonly #rebuilds: SegmentRebuilds;
  /** The time of each lost object's next rebuild, by segment id. A rebuild is repeated only after an error. */
  readonly #rebuildAtMs = new Map<number, number>();
  /** The key is the segment id. */
  readonly #missing = new Map<number, MissingSegment>();
  readonly #logRate = new LogRate(logEveryMs);
  #downloadAtMs = 0;
  /** Whether a read of the store has failed after changes were taken. The next round then begins as after a reload. */
  #hasLostChanges = false;

  constructor(parts: ReplicaSealingParts, tiers: Tiers) {
    this.#parts = parts;
    this.#tiers = tiers;
    this.#rebuilds = new SegmentRebuilds(parts);
  }

  /** The segments for which this replica needs an intact file, except those in the download queue. */
  get missing(): readonly MissingSegment[] {
    return [...this.#missing.values()];
  }

  /**
   * Copies a file that the leader is about to seal, or recovers one that it is about to declare lost.
   * @throws LogboomError SEGMENT_UNAVAILABLE, DATA_CORRUPT, DISK_FULL, ...
   */
  async copy(descriptor: Uint8Array, holder: ReplicaId, signal: AbortSignal): Promise<void> {
    const segment = decodeSegmentValue(descriptor);
    const { replica } = this.#parts;
    await withAnySignal([signal, this.#parts.signal], async (either) => {
      // A segment's id is the LSN of its `begin-segment` entry, which follows all of its batches in the log.
      await replica.awaitApplied(asLsn(Math.max(segment.id, segment.sealLsn)), either);
      const sealed = replica.machine.segments.current(segment);
      if (sealed !== undefined) return this.recover(sealed, holder);
      const bytesOf = (): Promise<Uint8Array> => replica.segments.fetch(segment, this.#parts.signal, holder);
      await this.#store(segment, bytesOf, this.#parts.fetches, either);
    });
  }

  /**
   * Makes sure that the file is here and intact, even if it belongs in the repository only.
   * @throws LogboomError for which `hasNoCopy` holds, or another that leaves this open
   */
  async recover(segment: SealedSegment, holder?: ReplicaId): Promise<void> {
    const { replica, fetches, signal } = this.#parts;
    this.#rebuilds.forgetFailure(segment);
    await replica.segments.files.readChecked(segment);
    await this.#store(segment, () => this.#fetchOrRebuild(segment, holder), fetches, signal);
  }

  /** Notes the files that are missing, and deletes those that are not needed. @throws LogboomError while the replica cannot be read; DiskError */
  async sweep(): Promise<void> {
    const { replica } = this.#parts;
    this.#applyChanges();
    await replica.segments.files.sweep(() => {
      const { segments } = replica.machine;
      const { applied: appliedLsn, persisted: persistedLsn } = replica.lsns;
      return {
        appliedLsn,
        persistedLsn,
        sealed: (ids) => this.#sealedAmong(ids),
        isBegun: (id) => segments.begun.has(id),
      };
    });
  }

  /** A load goes by the ids of the files, so only the sweep finds that one has another hash than its segment. */
  #sealedAmong(ids: ReadonlySet<number>): SealedSegment[] {
    const sealed = this.#parts.replica.machine.segments.withIds(ids);
    for (const segment of sealed) if (this.#isNeeded(segment)) this.#noteMissing(segment);
    return sealed;
  }

  /**
   * Fetches the missing files, which may take hours. Calls must not overlap.
   * @throws LogboomError while the replica cannot be read
   */
  async fetchMissing(): Promise<void> {
    const { environment, signal } = this.#parts;
    // Merged and rewritten files go first, because the store still serves the batches of the others.
    const rank = ({ segment }: MissingSegment): number => (segment.generation > 0 ? 0 : 1);
    for (const missing of this.missing.toSorted((a, b) => rank(a) - rank(b))) {
      if (signal.aborted) return;
      if (missing.retryAtMs <= environment.clock.monotonicMs()) await this.#fetch(missing);
    }
    await this.#rebuildLostObjects();
  }

  /**
   * Works through the download queue, which may take days. Calls must not overlap.
   * @throws LogboomError while the replica cannot be read; DiskError
   */
  async download(): Promise<void> {
    const { environment, options, space, remoteReads, signal } = this.#parts;
    if (environment.clock.monotonicMs() < this.#downloadAtMs) return;
    this.downloadProblem = '';
    // Queued segments may have fallen outside the local limits again while downloads were paused.
    for (const queued of this.downloads.values()) if (!this.#belongsHere(queued)) this.downloads.delete(queued);
    for (const queued of this.downloads.values()) {
      if (signal.aborted) return;
      const segment = this.#parts.replica.machine.segments.current(queued);
      if (segment === undefined) continue;
      // These segments can be read from the repository, so they must not take the space that appends need.
      if (this.#isNeeded(segment) && (await space.isShort())) {
        this.downloadProblem = 'the disk is nearly full; enlarge it, or lower the local limits of a topic';
      } else {
        const problem = await this.#tryToFetch(segment, remoteReads);
        const isDelayed = problem !== undefined && (await this.#isRepositoryUnavailable(segment));
        this.downloads.delete(segment);
        if (problem === undefined) continue;
        if (isDelayed) {
          // An outage of the repository does not mean that the segment is lost. The segment goes to the back of the
          // queue, because a peer may have the other queued segments.
          this.downloads.add(this.#isNeeded(segment) ? [segment] : []);
          this.downloadProblem = problem;
        } else this.#noteFailure(segment, 0, problem);
      }
      this.#downloadAtMs = environment.clock.monotonicMs() + retryIntervalsMax * options.intervalMs;
      return;
    }
  }

  /** The log may still have a segment whose object was lost soon after its eviction. The repository is then repaired from the file. */
  async #rebuildLostObjects(): Promise<void> {
    const { replica, environment, options, fetches, signal } = this.#parts;
    for (const segment of replica.machine.segments.withIds(replica.segments.remote.lost)) {
      const nowMs = environment.clock.monotonicMs();
      if (nowMs < (this.#rebuildAtMs.get(segment.id) ?? 0) || replica.segments.files.has(segment)) continue;
      this.#rebuildAtMs.set(segment.id, nowMs + rebuildRetryIntervals * options.intervalMs);
      const bytes = await this.#rebuilds.rebuild(segment);
      if (bytes !== undefined) await this.#store(segment, () => Promise.resolve(bytes), fetches, signal);
      this.#rebuildAtMs.set(segment.id, Infinity);
    }
  }

  #applyChanges(): void {
    const { machine, segments } = this.#parts.replica;
    const { files } = segments;
    const { sealed, retiredIds, ...changes } = machine.segments.takeChanges();
    const isReloaded = changes.isReloaded || this.#hasLostChanges;
    this.#hasLostChanges = true;
    if (isReloaded) {
      files.markAllForSweep(machine.segments.ids());
      this.#tiers.forget();
      this.downloads.clear();
    }
    for (const id of retiredIds) {
      files.markForSweep({ id });
      this.downloads.delete({ id });
    }
    // A rewritten segment lies among older ones, which eviction may have passed already.
    for (const segment of sealed) if (segment.generation > 0) this.#tiers.noteStored(segment);
    const localAgain = this.#tiers.applyLimits();
    const lacksFile = (span: SegmentSummary): boolean =>
      !this.#tiers.isRemote(factsOf(span)) && someId(span, (id) => !files.hasId(id));
    const lacking = isReloaded ? machine.segments.summaries(lacksFile) : localAgain.filter(lacksFile);
    const damaged = machine.segments.withIds(new Set(files.damaged.map(({ segment }) => segment.id)));
    const needed = [...sealed, ...damaged].filter((segment) => this.#isNeeded(segment));
    const downloads: FileFacts[] = [];
    for (const file of [...Array.from(lacking, factsOf), ...needed]) {
      if (this.#missing.has(file.id)) continue;
      const isReleased = file.toSeq <= machine.clearing.storedFrom(file.streamId);
      if (isReleased && segments.remote.holds(file) && !files.hasId(file.id)) downloads.push(file);
      else this.#noteMissing(file);
    }
    this.downloads.add(downloads);
    for (const [id, { segment }] of this.#missing) if (!this.#isNeeded(segment)) this.#missing.delete(id);
    this.#hasLostChanges = false;
  }

  #noteMissing(file: FileFacts): void {
    const segment = this.#missing.has(file.id) ? undefined : this.#parts.replica.machine.segments.current(file);
    if (segment !== undefined) this.#missing.set(segment.id, { segment, failures: 0, retryAtMs: 0, problem: '' });
  }

  #belongsHere(file: FileFacts): boolean {
    return this.#parts.replica.machine.segments.isLive(file) && !this.#tiers.isRemote(file);
  }

  #isNeeded(segment: SealedSegment): boolean {
    return this.#belongsHere(segment) && !this.#parts.replica.segments.files.has(segment);
  }

  async #fetch({ segment, failures }: MissingSegment): Promise<void> {
    const problem = await this.#tryToFetch(segment, this.#parts.fetches);
    if (problem !== undefined) this.#noteFailure(segment, failures, problem);
  }

  /** Returns the error message if the attempt failed. */
  async #tryToFetch(segment: SealedSegment, permits: Semaphore): Promise<string | undefined> {
    const { signal } = this.#parts;
    if (!this.#isNeeded(segment)) return undefined;
    try {
      await this.#store(segment, () => this.#fetchOrRebuild(segment), permits, signal);
      this.#missing.delete(segment.id);
      return undefined;
    } catch (error) {
      if (error instanceof InvariantViolation) throw error;
      return signal.aborted ? undefined : (error as Error).message;
    }
  }

  #noteFailure(segment: SealedSegment, failures: number, problem: string): void {
    const { replica, environment, options } = this.#parts;
    const nowMs = environment.clock.monotonicMs();
    const waitMs = backoffMs(
      { minMs: options.intervalMs, maxMs: retryIntervalsMax * options.intervalMs },
      failures + 1,
    );
    this.#missing.set(segment.id, { segment, failures: failures + 1, retryAtMs: nowMs + waitMs, problem });
    const heldBack = failures > 0 ? this.#logRate.take(nowMs) : undefined;
    if (heldBack === undefined) return;
    const path = replica.segments.files.pathOf(segment);
    const facts = { partition: replica.partitionId, segment: segment.id, path, problem, heldBack };
    environment.logger.warn('a sealed segment cannot be fetched; this node keeps trying', facts);
  }

  /** Returns true if the repository cannot currently report whether it has the segment. */
  async #isRepositoryUnavailable(segment: SealedSegment): Promise<boolean> {
    const { replica, signal } = this.#parts;
    try {
      await replica.segments.remote.isKept(segment, signal);
      return false;
    } catch (error) {
      if (error instanceof InvariantViolation || (!isLogboomError(error) && !signal.aborted)) throw error;
      return !isLogboomError(error) || error.reason.startsWith('REPOSITORY_');
    }
  }

  /**
   * @param bytesOf returns the file's bytes, checked against its hash
   * @param waiting cancels the wait for a permit, but not a fetch that has begun
   */
  async #store(
    segment: SealedSegment,
    bytesOf: () => Promise<Uint8Array>,
    permits: Semaphore,
    waiting: AbortSignal,
  ): Promise<void> {
    const { replica, space, metrics, signal } = this.#parts;
    const { files, codec } = replica.segments;
    if (files.has(segment)) return;
    const release = await permits.acquire(1, waiting);
    try {
      const check = async (path: string): Promise<void> =>
        requireOwnBatches(this.#parts, segment, await codec.table(path, signal));
      const isRepair = files.problemOf(segment) !== undefined;
      await space.reserve('sealing', segment.fileBytes, () => files.store(segment, { bytes: bytesOf, check }));
      this.#tiers.noteStored(segment);
      metrics.count('copies');
      if (isRepair) metrics.count('repairs');
    } catch (error) {
      if (!(error instanceof SegmentUnreadable)) throw error;
      throw new LogboomError('DATA_CORRUPT', `segment ${segment.id} cannot be read: ${error.message}`, {
        cause: error,
      });
    } finally {
      release();
    }
  }

  async #fetchOrRebuild(segment: SealedSegment, holder?: ReplicaId): Promise<Uint8Array> {
    const { replica, signal } = this.#parts;
    try {
      return (
        (await replica.segments.files.readAgain(segment)) ?? (await replica.segments.fetch(segment, signal, holder))
      );
    } catch (error) {
      if (!isLogboomError(error, 'SEGMENT_UNAVAILABLE')) throw error;
      const rebuilt = await this.#rebuilds.rebuild(segment).catch((cause: unknown) => {
        if (!isLogboomError(cause)) throw cause;
        throw new LogboomError(cause.reason, `${error.message}; nor can it be rebuilt now: ${cause.message}`, {
          cause,
        });
      });
      if (rebuilt !== undefined) return rebuilt;
      if (isInStore(this.#parts, segment))
        throw new LogboomError(
          error.reason,
          `${error.message}; the state store has its records, but they give another file`,
        );
      throw new LogboomError(error.reason, error.message, { facts: { ...error.facts, [noCopyFact]: 1 } });
    }
  }
}

/**
 * Compares the batches that a segment file lists with this replica's own, before the file may replace them.
 *
 * Batches that the store has deleted, or cannot read, are not compared, because the file is needed to repair them.
 *
 * @throws LogboomError DATA_CORRUPT
 */
async function requireOwnBatches(
  { replica, signal }: ReplicaSealingParts,
  segment: SealedSegment,
  table: BatchTable,
): Promise<void> {
  const { streamId, fromSeq, toSeq, batchCount } = segment;
  if (batchCountOf(table) !== batchCount || table.firstSeqs[0] !== fromSeq || table.firstSeqs[batchCount] !== toSeq) {
    throw differs(segment, 'it has another range than its descriptor');
  }
  const { machine, reader } = replica;
  const stream = machine.streamById(streamId);
  const isErased = ({ firstSeq, recordCount }: BatchHeader): boolean =>
    stream !== undefined && isMarkedForErasure(stream, firstSeq, firstSeq + recordCount);
  const ownSeq = Math.max(fromSeq, stream?.firstSeq ?? toSeq, machine.clearing.storedFrom(streamId));
  let index = table.firstSeqs.indexOf(ownSeq);
  let otherSeq = index < 0 && ownSeq < toSeq ? ownSeq : undefined;
  try {
    for await (const { batches } of storedBatches(reader, { streamId, fromSeq: ownSeq, toSeq }, signal)) {
      otherSeq ??= batches.find(({ header }) => !isSame(header, headerAt(table, index++), isErased))?.header.firstSeq;
      if (otherSeq !== undefined) break;
    }
  } catch (error) {
    if (!isLogboomError(error, 'RECORD_TRIMMED') && !isLogboomError(error, 'DATA_CORRUPT')) throw error;
  }
  if (otherSeq !== undefined) throw differs(segment, `this replica has another batch at seq ${otherSeq}`);
}

function isSame(own: BatchHeader, listed: BatchHeader, isErased: (header: BatchHeader) => boolean): boolean {
  const hasSameContent = own.uncompressedBytes === listed.uncompressedBytes && own.contentCrc === listed.contentCrc;
  return (
    own.lsn === listed.lsn &&
    own.firstSeq === listed.firstSeq &&
    own.recordCount === listed.recordCount &&
    own.appendTimeMs === listed.appendTimeMs &&
    own.codec === listed.codec &&
    (hasSameContent || isErased(own)) &&
    own.storedBytes === listed.storedBytes &&
    own.producer?.id === listed.producer?.id &&
    own.producer?.epoch === listed.producer?.epoch &&
    own.producer?.lsn === listed.producer?.lsn &&
    own.producer?.firstRecordNumber === listed.producer?.firstRecordNumber
  );
}

const differs = ({ id }: SealedSegment, problem: string): LogboomError =>
  new LogboomError('DATA_CORRUPT', `segment ${id} is refused: ${problem}`);
