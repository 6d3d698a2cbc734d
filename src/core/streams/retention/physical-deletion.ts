/**
 * Reclaims the space of data that no reader can see any more: batches below a stream's first seq, deleted streams, and
 * the checkpoints of dropped producers. It also releases sealed batches. It is local to a replica, and outside the
 * replicated state and its hash. It runs in bounded steps:
 *
 *     for (;;) {
 *       const step = await nextPhysicalDeletion(machine, store, { persistedLsn: store.persistedLsn });
 *       if (step === undefined) break;
 *       await store.deletePhysically(step.deletion);
 *       step.done();
 *     }
 *
 * Run only one loop per replica at a time. Each step finds its keys by scanning, and a stream's progress is stored
 * together with the deletions. So the loop simply resumes after an interruption, or after a crash that undid its last
 * steps.
 */
import { asLsn, type Lsn } from '../../../lib/base/ids.js';
import type { IndexWrite, PhysicalDeletion, StateReader } from '../../../lib/base/state-machine.js';
import { scanStoredBatches, type BatchEntry } from '../state/batch-index.js';
import type { ClearingTask, ClearingWork } from '../state/clearing-work.js';
import type { SegmentList } from '../state/segment-list.js';
import type { PublishedSegments } from '../state/segment-table.js';
import type { SealedSegment } from '../common/types.js';
import { encodeNumberValue } from '../format/index-values.js';
import {
  batchKey,
  checkpointRange,
  clearedKey,
  deletedStreamKey,
  droppedCheckpointKey,
  Keyspace,
  producerBatchKey,
  streamRange,
} from '../format/keys.js';

export interface PhysicalDeletionStep {
  readonly deletion: PhysicalDeletion;
  readonly streamId: number;
  /** Call it after the deletion has completed, and before asking for the next step. */
  done(): void;
}

export interface PhysicalDeletionBudget {
  /** The store's persisted LSN. Only data that became garbage at or below it is deleted. */
  readonly persistedLsn: Lsn;
  /** Returns whether this replica has the file, synced and intact. The replica keeps the batches of all other segments. */
  readonly hasFile?: (segment: SealedSegment) => boolean;
  /** The maximum number of batches per step. The default is 1,000. */
  readonly batchesMax?: number;
}

const batchesMaxDefault = 1000;

/**
 * Returns the next step; undefined if there is nothing to delete (yet). After a failure, the next call tries another
 * stream.
 */
export async function nextPhysicalDeletion(
  machine: { readonly clearing: ClearingWork; readonly segments: PublishedSegments },
  reader: StateReader,
  budget: PhysicalDeletionBudget,
): Promise<PhysicalDeletionStep | undefined> {
  const { clearing } = machine;
  const task = clearing.next(budget.persistedLsn, (streamId, clearedSeq) => {
    try {
      return releasableSeq(machine.segments.of(streamId), clearedSeq, budget);
    } catch (error) {
      // The descriptors are read from the store. The caller asks again at once, and must not meet this stream forever.
      clearing.postpone({ streamId });
      throw error;
    }
  });
  if (task === undefined) return undefined;
  const batchesMax = budget.batchesMax ?? batchesMaxDefault;
  try {
    if (task.type === 'dropped-checkpoint') return await droppedCheckpointStep(clearing, reader, task, batchesMax);
    return task.type === 'retention'
      ? await retentionStep(clearing, reader, task, batchesMax)
      : await deletedStreamStep(clearing, reader, task, batchesMax);
  } catch (error) {
    clearing.postpone(task);
    throw error;
  }
}

/**
 * Releases one segment at a time, and only once all earlier batches are gone, because those may be hidden by an entry
 * that is not persisted yet.
 */
function releasableSeq(segments: SegmentList, clearedSeq: number, budget: PhysicalDeletionBudget): number {
  const segment = segments.above(clearedSeq);
  if (segment === undefined || segment.fromSeq > clearedSeq) return clearedSeq;
  if (segment.isLost && segment.sealLsn <= budget.persistedLsn) return segment.toSeq;
  return segment.sealLsn <= budget.persistedLsn && budget.hasFile?.(segment) === true ? segment.toSeq : clearedSeq;
}

type TaskOf<Type extends ClearingTask['type']> = Extract<ClearingTask, { readonly type: Type }>;

async function retentionStep(
  clearing: ClearingWork,
  reader: StateReader,
  task: TaskOf<'retention'>,
  batchesMax: number,
): Promise<PhysicalDeletionStep> {
  const { streamId, fromSeq, toSeq } = task;
  const batches = await scanStoredBatches(reader, streamId, fromSeq, toSeq, batchesMax);
  const last = batches.at(-1);
  const clearedBelow = last !== undefined && batches.length === batchesMax ? last.endSeq : toSeq;
  clearing.clearsBelow(task, clearedBelow);
  const progress = { key: clearedKey(streamId), value: encodeNumberValue(clearedBelow) };
  return {
    streamId,
    deletion: deletionOf(streamId, batches, [progress]),
    done: () => clearing.retentionCleared(task, clearedBelow),
  };
}

/** Deletes the batches first, then the checkpoints, producers and receipts, and the stream's tombstone last. */
async function deletedStreamStep(
  clearing: ClearingWork,
  reader: StateReader,
  task: TaskOf<'deleted-stream'>,
  batchesMax: number,
): Promise<PhysicalDeletionStep> {
  const { streamId, fromSeq } = task;
  const batches = await scanStoredBatches(reader, streamId, fromSeq, Number.MAX_SAFE_INTEGER, batchesMax);
  const last = batches.at(-1);
  if (last !== undefined) {
    return {
      streamId,
      deletion: deletionOf(streamId, batches, []),
      done: () => clearing.deletedStreamCleared(task, last.endSeq),
    };
  }
  const index: IndexWrite[] = [];
  for (const keyspace of [Keyspace.checkpointPiece, Keyspace.producer, Keyspace.receipts]) {
    if (index.length === batchesMax) break;
    const found = await reader.scanIndex({ ...streamRange(keyspace, streamId), limit: batchesMax - index.length });
    index.push(...found.map(({ key }) => remove(key)));
  }
  const isLast = index.length < batchesMax;
  if (isLast) index.push(remove(clearedKey(streamId)), remove(deletedStreamKey(streamId)));
  return {
    streamId,
    deletion: { recordLsns: [], index },
    done: () => {
      if (isLast) clearing.deletedStreamCleared(task, undefined);
    },
  };
}

/** Deletes the pieces first, and the checkpoint's tombstone last. */
async function droppedCheckpointStep(
  clearing: ClearingWork,
  reader: StateReader,
  task: TaskOf<'dropped-checkpoint'>,
  piecesMax: number,
): Promise<PhysicalDeletionStep> {
  const { streamId, producerLsn } = task;
  const pieces = await reader.scanIndex({ ...checkpointRange(streamId, producerLsn), limit: piecesMax });
  const isLast = pieces.length < piecesMax;
  const index = pieces.map(({ key }) => remove(key));
  if (isLast) index.push(remove(droppedCheckpointKey(streamId, producerLsn)));
  return {
    streamId,
    deletion: { recordLsns: [], index },
    done: () => {
      if (isLast) clearing.checkpointCleared(task);
    },
  };
}

function deletionOf(streamId: number, batches: readonly BatchEntry[], also: readonly IndexWrite[]): PhysicalDeletion {
  const index: IndexWrite[] = [];
  for (const { firstSeq, producer } of batches) {
    index.push(remove(batchKey(streamId, firstSeq)));
    if (producer !== undefined) index.push(remove(producerBatchKey(streamId, producer.lsn, producer.firstNumber)));
  }
  return { recordLsns: batches.map((batch) => asLsn(batch.lsn)), index: [...index, ...also] };
}

const remove = (key: Uint8Array): IndexWrite => ({ key, value: undefined });
