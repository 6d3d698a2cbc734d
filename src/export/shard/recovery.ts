/**
 * Finds where a shard's objects end, when the table cannot know: a restore has set it back, or the export has adopted them. Ranges
 * are written in order, each with its index entry first, so only the last entry can lack its data object.
 */
import type { ObjectStore } from '../../object-store/index.js';
import type { SeqRange } from '../../query/common/records.js';
import type { Intent } from '../common/state.js';
import { indexBefore, indexPrefix, objectName, parseIndexName, type IndexedRange } from '../files/names.js';
import type { FileSpec } from '../files/types.js';
import type { History } from './histories.js';

export interface Recovered {
  readonly seq: number;
  /** An object that was begun at `seq`. It is finished as it was planned, so that no two ranges overlap. */
  readonly intent: Intent | undefined;
  /** Ranges below `seq` that were skipped as gaps. */
  readonly holes: readonly SeqRange[];
}

export async function hasObject(store: ObjectStore, name: string, signal: AbortSignal): Promise<boolean> {
  const [first] = await store.list(name, { limit: 1, signal });
  return first?.name === name;
}

/** @param fromSeq all records below it are known to be done with */
export async function recover(
  store: ObjectStore,
  spec: FileSpec,
  histories: readonly History[],
  fromSeq: number,
  signal: AbortSignal,
): Promise<Recovered> {
  let seq = fromSeq;
  const holes: SeqRange[] = [];
  const pass = (range: SeqRange, { endSeq }: History): void => {
    const start = Math.min(range.fromSeq, endSeq);
    if (start > seq) holes.push({ fromSeq: seq, toSeq: start });
    seq = Math.max(seq, Math.min(range.toSeq, endSeq));
  };
  let begun: { readonly entry: IndexedRange; readonly name: string; readonly history: History } | undefined;
  for (const history of histories) {
    if (seq >= history.endSeq) continue;
    let last: IndexedRange | undefined;
    for await (const entry of entriesFrom(store, history, seq, signal)) {
      // An entry that reaches back into the one before it is a second writer's for the same range, or was given up at a restore.
      if (last !== undefined && entry.fromSeq < last.toSeq) continue;
      if (begun !== undefined) pass(begun.entry, begun.history);
      begun = undefined;
      if (last !== undefined) pass(last, history);
      last = entry;
    }
    if (last === undefined) continue;
    const name = objectName(spec, history, last, last.lastAppendMs);
    if (await hasObject(store, name, signal)) pass(last, history);
    else {
      pass({ fromSeq: last.fromSeq, toSeq: last.fromSeq }, history);
      // If the restore has cut its records off, those before the fork go into another object.
      if (last.fromSeq === seq && last.toSeq <= history.endSeq) begun = { entry: last, name, history };
    }
  }
  return { seq, holes, intent: begun && { toSeq: begun.entry.toSeq, name: begun.name } };
}

/** Those that end above `seq`, ascending by their ends. */
async function* entriesFrom(
  store: ObjectStore,
  history: History,
  seq: number,
  signal: AbortSignal,
): AsyncIterable<IndexedRange> {
  const limit = store.pageObjects ?? 1000;
  for (let after = indexBefore(history, seq); ;) {
    const page = await store.list(indexPrefix(history), { after, limit, signal });
    for (const { name } of page) {
      const entry = parseIndexName(name);
      if (entry !== undefined) yield entry;
      after = name;
    }
    if (page.length < limit) return;
  }
}
