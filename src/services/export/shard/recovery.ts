/**
 * Finds where a shard's objects end, when the table cannot know: a restore has set it back, or the export has adopted them. Every
 * data object has an index entry, which was stored before it. An entry without its object was begun, or abandoned.
 */
import type { ObjectStore } from '../../../core/object-store/index.js';
import type { SeqRange } from '../../query/common/records.js';
import type { ObjectIntent, Undone } from '../common/state.js';
import { objectName, type IndexedRange } from '../files/names.js';
import { areRelated, entriesFrom, epochsOf, otherHistories, readEntry } from '../files/stored-histories.js';
import type { FileSpec } from '../files/types.js';
import type { ShardHistory } from './histories.js';

export interface RecoveredPosition {
  readonly seq: number;
  /** An object that was begun at `seq`. It is finished as it was planned, so that no two ranges overlap. */
  readonly intent: ObjectIntent | undefined;
  /** Ranges below `seq` that were skipped as gaps. */
  readonly holes: readonly SeqRange[];
}

export async function hasObject(store: ObjectStore, name: string, signal: AbortSignal): Promise<boolean> {
  const [first] = await store.list(name, { limit: 1, signal });
  return first?.name === name;
}

/**
 * @param histories come from `ownHistories`, because this function goes by names alone
 * @param fromSeq all records below it are known to be exported or skipped
 */
export async function recoverPosition(
  store: ObjectStore,
  spec: FileSpec,
  histories: readonly ShardHistory[],
  fromSeq: number,
  signal: AbortSignal,
): Promise<RecoveredPosition> {
  let seq = fromSeq;
  let intent: ObjectIntent | undefined;
  const holes: SeqRange[] = [];
  for (const history of histories) {
    if (seq >= history.endSeq) continue;
    for await (const entry of entriesFrom(store, history, seq, signal)) {
      const name = objectName(spec, history, entry, entry.lastAppendMs);
      const isStored = (await hasObject(store, name, signal)) || (await hasNoRows(store, history, entry, signal));
      const start = Math.min(entry.fromSeq, history.endSeq);
      const end = isStored ? Math.min(entry.toSeq, history.endSeq) : start;
      if (start > seq) holes.push({ fromSeq: seq, toSeq: start });
      if (end > seq) [seq, intent] = [end, undefined];
      // If a fork has cut its records off, those before the fork go into another object.
      if (!isStored && entry.fromSeq === seq && entry.toSeq <= history.endSeq) intent ??= { toSeq: entry.toSeq, name };
    }
  }
  return { seq, holes, intent };
}

/** Returns the first seq of the newest range in the index, or undefined if there is none. */
export async function startOfLastRange(
  store: ObjectStore,
  histories: readonly ShardHistory[],
  signal: AbortSignal,
): Promise<number | undefined> {
  for (const history of histories.toReversed()) {
    let seq: number | undefined;
    for await (const { fromSeq } of entriesFrom(store, history, 0, signal)) if (fromSeq < history.endSeq) seq = fromSeq;
    if (seq !== undefined) return seq;
  }
  return undefined;
}

/** A range without rows is complete without a data object. */
async function hasNoRows(
  store: ObjectStore,
  history: ShardHistory,
  range: IndexedRange,
  signal: AbortSignal,
): Promise<boolean> {
  return (await readEntry(store, history, range, signal))?.pieces.every(({ rows }) => rows === 0) ?? false;
}

/**
 * Finds the records that are in objects, and that a restore has taken out of the stream: those beyond a fork, and all
 * that another cluster exported which was restored from the same snapshots.
 */
export async function findUndone(
  store: ObjectStore,
  spec: FileSpec,
  histories: readonly ShardHistory[],
  signal: AbortSignal,
): Promise<Omit<Undone, 'timeMs'>[]> {
  const present = histories.at(-1) as ShardHistory;
  if (histories.length === 1) return [];
  const shards = { fromShard: present.shard, toShard: present.shard + 1 };
  const lineage = { epoch: present.epoch, forks: present.forks ?? [] };
  const others = await otherHistories(store, shards, epochsOf(lineage), signal);
  const abandoned = others.filter((other) => areRelated(other, lineage)).map((other) => ({ ...other, endSeq: 0 }));
  const undone: Omit<Undone, 'timeMs'>[] = [];
  for (const history of [...histories.slice(0, -1), ...abandoned]) {
    let range: SeqRange | undefined;
    for await (const entry of entriesFrom(store, history, history.endSeq, signal)) {
      if (!(await hasObject(store, objectName(spec, history, entry, entry.lastAppendMs), signal))) continue;
      range = { fromSeq: range?.fromSeq ?? Math.max(entry.fromSeq, history.endSeq), toSeq: entry.toSeq };
    }
    if (range !== undefined) undone.push({ epoch: history.epoch, ...range });
  }
  return undone;
}
