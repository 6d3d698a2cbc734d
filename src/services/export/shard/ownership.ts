/**
 * Tells a shard's own objects from those of another copy of the cluster, which uses the same names until one of the two begins an
 * epoch. As in Raft's log, a range whose last record is the stream's own vouches for all ranges before it.
 */
import { crc32 } from 'node:zlib';
import { isObjectStoreError, type ObjectStore } from '../../../core/object-store/index.js';
import { isLogboomError, type LogboomError } from '../../../lib/base/errors.js';
import { claimName, objectName, type IndexedRange } from '../files/names.js';
import { entriesFrom, readEntry } from '../files/stored-histories.js';
import { readClaim } from '../locations/claims.js';
import { unusable } from '../locations/stores.js';
import { rebuildFile, type ExportInput } from './cutting.js';
import { compare, type Comparison } from './fingerprints.js';
import { historiesOf, type ShardHistory } from './histories.js';
import { hasObject } from './recovery.js';

export interface OwnershipInput extends ExportInput {
  readonly store: ObjectStore;
  /** A restore or an adoption explains objects beyond the position. They count as own if their records are deleted. */
  readonly expectsObjects: boolean;
}

export interface OwnHistories {
  /** An epoch ends where its names are taken by another copy. The records from there on go under the next epoch. */
  readonly histories: readonly ShardHistory[];
  /** The first seq that must be exported again for that reason, or Infinity. */
  readonly foreignSeq: number;
  /** Whether the index goes on beyond the given seq. */
  readonly hasEntries: boolean;
}

/** A range is `empty` if neither it nor the stream has a row to compare, so it says nothing about the ranges before it. */
type Verdict = Comparison | 'empty';

export function twoHistories({ stream, store }: Pick<OwnershipInput, 'stream' | 'store'>): LogboomError {
  return unusable(
    `${store.description} has other records under the seqs of stream ${JSON.stringify(stream.name)}: a backup was put back, ` +
      'or a clone of this cluster exports there. If `logboom status` reports HISTORY_DIVERGED, run `logboom snapshot fork`. ' +
      'Otherwise create an export to another location, and then delete this one',
  );
}

/**
 * Checks the objects that end above `fromSeq`.
 *
 * @throws LogboomError EXPORT_LOCATION_UNUSABLE if another copy has written under the present epoch
 */
export async function ownHistories(source: OwnershipInput, fromSeq: number): Promise<OwnHistories> {
  const { store, stream, signal } = source;
  const histories: ShardHistory[] = [];
  let foreignSeq = Infinity;
  let hasEntries = false;
  /** The first seq that a later epoch has in the index. Its writer has checked the epochs before it. */
  let continuedSeq = Infinity;
  for (const whole of historiesOf(stream).toReversed()) {
    const [later] = histories;
    if (later !== undefined && whole.endSeq > fromSeq)
      continuedSeq = Math.min(continuedSeq, await startOfIndex(source, later));
    let history = { ...whole, endSeq: Math.min(whole.endSeq, later?.endSeq ?? Infinity, continuedSeq) };
    if (history.endSeq > fromSeq) {
      const entries: IndexedRange[] = [];
      for await (const entry of entriesFrom(store, history, fromSeq, signal))
        if (entry.fromSeq < history.endSeq) entries.push(entry);
      hasEntries ||= entries.length > 0;
      const seq = continuedSeq === Infinity ? await startOfForeign(source, history, entries) : undefined;
      if (seq !== undefined) {
        // An own range can reach beyond the fork, which still ends the epoch.
        foreignSeq = Math.min(history.endSeq, Math.max(fromSeq, seq));
        history = { ...history, endSeq: foreignSeq };
      }
    }
    histories.unshift(history);
  }
  return { histories, foreignSeq, hasEntries };
}

async function startOfIndex({ store, signal }: OwnershipInput, history: ShardHistory): Promise<number> {
  for await (const { fromSeq } of entriesFrom(store, history, 0, signal)) return fromSeq;
  return Infinity;
}

async function startOfForeign(
  source: OwnershipInput,
  history: ShardHistory,
  entries: readonly IndexedRange[],
): Promise<number | undefined> {
  let seq: number | undefined;
  for (const entry of entries.toReversed()) {
    const verdict = await judge(source, history, entry);
    if (verdict === 'empty') continue;
    if (verdict === 'same') return seq === undefined ? undefined : Math.max(seq, entry.toSeq);
    if (history.epoch === source.stream.epoch) throw twoHistories(source);
    seq = entry.fromSeq;
  }
  return seq;
}

async function judge(
  source: OwnershipInput,
  history: ShardHistory,
  entry: IndexedRange,
): Promise<Exclude<Verdict, 'unknown'>> {
  const { store, definition, signal } = source;
  const { toSeq, lastAppendMs: appendMs } = entry;
  const verdict = await (toSeq > history.endSeq
    ? compareUpToFork(source, history, entry)
    : compareEnd(source, history, entry));
  if (verdict !== 'unknown') return verdict;
  if (source.expectsObjects) return 'same';
  const name = objectName(definition.spec, history, entry, appendMs);
  return (await hasObject(store, name, signal)) ? 'different' : 'same';
}

/** An index entry has only the append time of its last record. The range's claim, if it can be read, has the LSN too. */
async function compareEnd(source: OwnershipInput, history: ShardHistory, entry: IndexedRange): Promise<Comparison> {
  const { fromSeq, toSeq, lastAppendMs: appendMs } = entry;
  const claim = await readClaim(source.store, claimName(history, fromSeq), source.signal).catch((error: unknown) =>
    isLogboomError(error, 'EXPORT_LOCATION_UNUSABLE') ? undefined : unlessArchived(error),
  );
  return compare(source, { ...(claim?.toSeq === toSeq && claim), toSeq, appendMs });
}

/**
 * The stream lacks the last record of a range that a fork cuts, so the object's last row before the fork is compared. An object that
 * is missing, damaged or in an archive class counts as different, and its records are exported again.
 */
async function compareUpToFork(source: OwnershipInput, history: ShardHistory, entry: IndexedRange): Promise<Verdict> {
  const { store, stream, definition, writers, signal } = source;
  const { endSeq } = history;
  if (endSeq <= stream.firstSeq) return 'unknown';
  const { object = '', pieces = [] } = (await readEntry(store, history, entry, signal).catch(unlessArchived)) ?? {};
  const at = pieces.findIndex(({ toSeq }) => toSeq >= endSeq);
  const [before, piece] = [pieces[at - 1], pieces[at]];
  if (piece === undefined) return 'different';
  if (pieces.some(({ rows }) => rows > 0) && !(await hasObject(store, object, signal))) return 'different';
  let last = before && { toSeq: before.toSeq, appendMs: before.lastAppendMs };
  if (piece.rows > 0) {
    const bytes = await store
      .get(object, { offset: piece.offset, bytesMax: piece.bytes, signal })
      .catch(unlessArchived);
    if (bytes === undefined || crc32(bytes) !== piece.crc32) return 'different';
    last = (await writers.lastRow(definition.spec, piece, bytes, endSeq, signal)) ?? last;
  }
  if (last !== undefined && (await compare(source, last)) === 'different') return 'different';
  // A filter or an erasure has left no row from here on, and must leave none of the stream's records either.
  const seq = Math.max(last?.toSeq ?? entry.fromSeq, stream.firstSeq);
  if (seq === endSeq) return 'same';
  const rest = await rebuildFile(source, history, seq, { toSeq: endSeq, name: object });
  if (rest === undefined) return 'unknown';
  if (rest.rows > 0) return 'different';
  return last === undefined ? 'empty' : 'same';
}

function unlessArchived(error: unknown): undefined {
  if (!isObjectStoreError(error, 'NEEDS_RESTORE')) throw error;
}
