/**
 * Finds damage in a replica's stored data, and the other copies from which it can be repaired: the log, older snapshots, other
 * replicas, and the histories from which the cluster has forked.
 *
 * ```
 * records  u8 version = 1 | u8 9 | u64 LSN
 * ```
 *
 * This request shares a call with those of install/peer-messages.ts. Its answer is the value, and is empty if there is none.
 */
import { isLogboomError } from '../../../lib/base/errors.js';
import { LayoutReader, LayoutWriter } from '../../../lib/base/fixed-layout.js';
import { asLsn, type Lsn, type ReplicaId } from '../../../lib/base/ids.js';
import type { LogicalView, NamedSegment, PastState, StateMachine } from '../../../lib/base/state-machine.js';
import { isLiveEntry } from '../../snapshot/index.js';
import type { StateSnapshot, StateStore } from '../../state-store/index.js';
import type { ApplyProcessor } from '../apply/processor.js';
import type { ArchivingContext } from '../archive/archiving-context.js';
import type { PartitionReplica, ReplicaVerification, VerificationProgress } from '../common/types.js';
import { LeftHistories } from '../repository/left-histories.js';
import type { SegmentFiles } from '../segments/segment-files.js';
import { CorruptionHandover, type CorruptionHandoverParts } from './corruption-handover.js';
import { answerVerifyRequest, isVerifyRequest } from './intact-peer.js';
import { pastState, type PastStateRequest } from './past-state.js';
import { answerSpareRequest, isSpareRequest } from './spare-replica.js';

export type ReplicaRepairParts = ArchivingContext &
  CorruptionHandoverParts & {
    readonly processor: Pick<ApplyProcessor<unknown>, 'store'>;
    readonly replica: Pick<
      PartitionReplica<unknown, StateMachine<unknown>>,
      'awaitApplied' | 'findCorruption' | 'reader' | 'verify'
    >;
  };

const version = 1;
const recordsKind = 9;
const askLimits = { timeoutMs: 30_000, answerBytesMax: 2 ** 26 };
const readBytesMax = 2 ** 20;

export class ReplicaRepair {
  readonly corruptionHandover: CorruptionHandover;
  readonly leftHistories: LeftHistories;
  readonly #parts: ReplicaRepairParts;

  constructor(parts: ReplicaRepairParts) {
    this.#parts = parts;
    this.corruptionHandover = new CorruptionHandover(parts);
    this.leftHistories = new LeftHistories(parts);
  }

  /** Reads all that the replica has stored. @throws LogboomError PARTITION_STOPPED, SHUTTING_DOWN, ... */
  async verify(
    onProgress?: (progress: VerificationProgress) => void,
    signal?: AbortSignal,
  ): Promise<ReplicaVerification> {
    const { replica, processor, machine, segments } = this.#parts;
    if (replica.stopped !== undefined) throw replica.stopped;
    const isRemote = (sealLsn: number): boolean => segments.remote.holds({ sealLsn });
    const stored = { store: processor.store, machine, files: segments.files, isRemote };
    const verification = await verifyReplica(stored, onProgress, signal);
    // If the replica was removed meanwhile, its missing files must not be reported as damage.
    const { stopped } = this.#parts.replica;
    if (isLogboomError(stopped, 'SHUTTING_DOWN')) throw stopped;
    return verification;
  }

  /** See {@link pastState}. */
  pastState(request: PastStateRequest): Promise<PastState | undefined> {
    const { partitionId, log, repository } = this.#parts;
    return pastState(log, () => repository?.archive(partitionId), request);
  }

  /** Returns the command of an applied entry; undefined if the log is trimmed beyond it. @throws LogboomError WAL_CORRUPT, ... */
  async commandAt(lsn: Lsn): Promise<Uint8Array | undefined> {
    const { log } = this.#parts;
    return lsn < log.oldestLsn ? undefined : (await log.read(lsn, asLsn(lsn + 1), readBytesMax))[0]?.data;
  }

  /** Returns undefined if the other replica has no intact records value. @throws LogboomError if that is not known */
  async recordsOfPeer(to: ReplicaId, lsn: Lsn, signal: AbortSignal): Promise<Uint8Array | undefined> {
    const { partitionId, host } = this.#parts;
    const request = new LayoutWriter(version, 10).uint8(recordsKind).uint64(lsn).finish();
    const value = await host.ask(partitionId, to, request, { ...askLimits, signal });
    return value.length > 0 ? value : undefined;
  }

  /** An object's absence proves nothing without this. @throws LogboomError REPOSITORY_MISMATCH, REPOSITORY_UNAVAILABLE */
  async requireOwnRepository(signal: AbortSignal): Promise<void> {
    await this.#parts.repository?.archive(this.#parts.partitionId).requireSameRepository({ signal });
  }

  /** Responds to a replica that repairs itself; undefined if the request is of another kind. */
  answer(request: Uint8Array, signal: AbortSignal): Promise<Uint8Array> | undefined {
    if (isVerifyRequest(request)) return answerVerifyRequest(this.#parts.replica, request, signal);
    if (isSpareRequest(request)) return answerSpareRequest(this.#parts, request, signal);
    return request[1] === recordsKind ? this.#answerRecords(request, signal) : undefined;
  }

  async #answerRecords(request: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    const { replica } = this.#parts;
    const reader = new LayoutReader('request for records', request, version);
    reader.uint8();
    const lsn = asLsn(reader.uint64());
    reader.end();
    await replica.awaitApplied(lsn, signal);
    try {
      return (await replica.reader.getRecords([lsn]))[0] ?? new Uint8Array(0);
    } catch (error) {
      if (!isLogboomError(error, 'DATA_CORRUPT')) throw error;
      return new Uint8Array(0);
    }
  }
}

interface VerifiedParts {
  readonly store: StateStore;
  readonly machine: Pick<StateMachine<unknown>, 'logicalView'>;
  readonly files: SegmentFiles;
  /** Whether the repository has the segment that was sealed at this LSN. `snapshot verify` checks those. */
  readonly isRemote: (sealLsn: number) => boolean;
}

interface FoundSegment extends NamedSegment {
  /**
   * Whether the state store still has the segment's batches. A segment is sealed once a quorum has its file, and a
   * replica keeps the batches until it has the file too.
   */
  readonly isInStore: boolean;
}

/** Reads all that a replica has stored: its state store, and the files of the segments that the state names. */
export async function verifyReplica(
  parts: VerifiedParts,
  onProgress: (progress: VerificationProgress) => void = () => {},
  signal: AbortSignal = new AbortController().signal,
): Promise<ReplicaVerification> {
  const { store, machine, files } = parts;
  const segments: FoundSegment[] = [];
  const unpin = files.pin(store.appliedLsn);
  try {
    const outcome = await store.verify(onProgress, signal, (state) => notingView(machine, state, segments));
    const totalBytes = segments.reduce((sum, { fileBytes }) => sum + fileBytes, outcome.bytes);
    const damaged: ReplicaVerification['damaged'][number][] = [...outcome.damaged];
    let { bytes } = outcome;
    for (const segment of segments) {
      signal.throwIfAborted();
      const mayBeAbsent = segment.isInStore || parts.isRemote(segment.tieredLsn ?? Infinity);
      if ((await files.readChecked(segment)) === undefined && (!mayBeAbsent || files.takesSpace(segment))) {
        const problem = `${files.pathOf(segment)}: ${files.problemOf(segment) ?? 'the file is missing'}`;
        damaged.push({ database: 'segments', keyHex: segment.id.toString(16).padStart(16, '0'), problem });
      }
      bytes += segment.fileBytes;
      onProgress({ values: outcome.values, bytes, totalBytes });
    }
    return { ...outcome, bytes, segments: segments.length, damaged };
  } finally {
    unpin();
  }
}

/**
 * Returns a logical view, which makes the digest independent of a replica's physical deletions. As the scan checks
 * entries, the view collects the live segments in `segments`. Returns undefined if the state is too damaged to have a
 * view; the scan then locates the damage.
 */
async function notingView(
  machine: VerifiedParts['machine'],
  state: StateSnapshot,
  segments: FoundSegment[],
): Promise<LogicalView | undefined> {
  try {
    const view = await machine.logicalView(state);
    const isLive = (key: Uint8Array, value: Uint8Array): boolean => {
      if (!isLiveEntry(view, { key, value })) return false;
      const segment = view.segmentOf(key, value);
      if (segment === undefined) return true;
      const released = view.firstReleasedKey?.(key, value);
      segments.push({ ...segment, isInStore: released !== undefined && hasIntactEntry(state, released) });
      return true;
    };
    return { ...view, isLive };
  } catch (error) {
    if (!isDamage(error)) throw error;
    return undefined;
  }
}

function hasIntactEntry(state: StateSnapshot, key: Uint8Array): boolean {
  try {
    return state.getIndex(key) !== undefined;
  } catch (error) {
    if (!isDamage(error)) throw error;
    return false;
  }
}

const isDamage = (error: unknown): boolean =>
  isLogboomError(error, 'DATA_CORRUPT') || isLogboomError(error, 'STATE_STORE_CORRUPT');
