/** Reads all that a replica has stored: its state store, and the files of the segments that the state names. */
import { isLogboomError } from '../../../lib/base/errors.js';
import { sleep, type Clock } from '../../../lib/base/ports/clock.js';
import type { SegmentRef } from '../../../lib/base/ports/segment-codec.js';
import type { LogicalView, StateMachine, StateScan } from '../../../lib/base/state-machine.js';
import { isLiveEntry } from '../../snapshot/index.js';
import type { StateStore } from '../../state-store/index.js';
import type { ReplicaVerification, VerificationProgress } from '../common/types.js';
import type { SegmentFiles } from '../segments/segment-files.js';

export interface VerifiedParts {
  readonly clock: Clock;
  readonly store: StateStore;
  readonly machine: Pick<StateMachine<unknown>, 'logicalView'>;
  readonly files: SegmentFiles;
}

/** A segment is sealed once a quorum has it, so this replica's copy may still be on its way. */
const arrival = { waitMs: 5000, lookEveryMs: 100 };

export async function verifyReplica(
  parts: VerifiedParts,
  onProgress: (progress: VerificationProgress) => void = () => {},
  signal: AbortSignal = new AbortController().signal,
): Promise<ReplicaVerification> {
  const { clock, store, machine, files } = parts;
  const segments: SegmentRef[] = [];
  const unpin = files.pin(store.appliedLsn);
  try {
    const outcome = await store.verify(onProgress, signal, (state) => notingView(machine, state, segments));
    const totalBytes = segments.reduce((sum, { fileBytes }) => sum + fileBytes, outcome.bytes);
    const damaged: ReplicaVerification['damaged'][number][] = [...outcome.damaged];
    const untilMs = clock.monotonicMs() + arrival.waitMs;
    let { bytes } = outcome;
    for (const segment of segments) {
      while (!signal.aborted && !files.has(segment) && !files.problemOf(segment) && clock.monotonicMs() < untilMs)
        await sleep(clock, arrival.lookEveryMs, signal);
      signal.throwIfAborted();
      if ((await files.readChecked(segment)) === undefined) {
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
 * The view makes the digest independent of what a replica has deleted physically. It adds the segment of each live entry that it is
 * asked about to `segments`. Undefined if the state is too damaged to have one: the scan then tells where.
 */
async function notingView(
  machine: VerifiedParts['machine'],
  state: StateScan,
  segments: SegmentRef[],
): Promise<LogicalView | undefined> {
  try {
    const view = await machine.logicalView(state);
    const isLive = (key: Uint8Array, value: Uint8Array): boolean => {
      if (!isLiveEntry(view, { key, value })) return false;
      const segment = view.segmentOf(key, value);
      if (segment !== undefined) segments.push(segment);
      return true;
    };
    return { ...view, isLive };
  } catch (error) {
    if (!isLogboomError(error, 'DATA_CORRUPT') && !isLogboomError(error, 'STATE_STORE_CORRUPT')) throw error;
    return undefined;
  }
}
