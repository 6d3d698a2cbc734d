/** Reads all that a replica has stored: its state store, and the files of the segments that the state names. */
import { isLogboomError } from '../../../lib/base/errors.js';
import type { LogicalView, NamedSegment, StateMachine } from '../../../lib/base/state-machine.js';
import { isLiveEntry } from '../../snapshot/index.js';
import type { StateSnapshot, StateStore } from '../../state-store/index.js';
import type { ReplicaVerification, VerificationProgress } from '../common/types.js';
import type { SegmentFiles } from '../segments/segment-files.js';

export interface VerifiedParts {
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
