/**
 * The entries of producer checkpoints, which are kept only in the store. A value is stored in pieces, because index
 * scans (snapshots, verification, physical deletion) bound each step by its number of keys.
 */
import { assert } from '../../../lib/base/assert.js';
import { allocateBytes, decodeUtf8 } from '../../../lib/base/bytes.js';
import { LogboomError } from '../../../lib/base/errors.js';
import type { IndexEntry, StateReader, StateTransaction } from '../../../lib/base/state-machine.js';
import type { CheckpointPage, StreamView } from '../common/types.js';
import type { EntryChange } from '../format/checkpoint-change.js';
import { decodeCheckpointPiece, decodeProducerValue, encodeCheckpointPiece } from '../format/index-values.js';
import { checkpointPieceKey, checkpointRange, keyCheckpointEntry, producerKey } from '../format/keys.js';

/** This size is part of the stored format. */
const pieceBytes = 8 * 1024;
/** The rest of a piece's key and value, and the store's own overhead. */
const pieceOverheadBytes = 100;
/** A page scans more pieces than the largest entry has. */
const pagePieces = 1000;
/** The limit is well below the 4 MiB that gRPC clients take by default. A page holds at least one entry, however large. */
export const checkpointPageBytesMax = 1024 * 1024;

const pieceCount = (valueBytes: number | undefined): number =>
  valueBytes === undefined ? 0 : Math.max(1, Math.ceil(valueBytes / pieceBytes));

/** Identifies the producer that owns the entries. */
export interface CheckpointOwner {
  readonly streamId: number;
  readonly producerLsn: number;
}

/** Returns undefined when there is no such entry. */
export function storedValueBytes(
  { streamId, producerLsn }: CheckpointOwner,
  key: Uint8Array,
  transaction: StateTransaction,
): number | undefined {
  const first = transaction.getIndex(checkpointPieceKey(streamId, producerLsn, key, 0));
  return first && decodeCheckpointPiece(first).valueBytes;
}

/** Returns an upper bound on the bytes that {@link writeCheckpointEntry} adds to a write of the index. */
export function writtenBytes({ key, value }: EntryChange, bytesBefore: number | undefined): number {
  const pieces = Math.max(pieceCount(value?.length), pieceCount(bytesBefore));
  return pieces * (key.length + pieceOverheadBytes) + (value?.length ?? 0);
}

/** @param bytesBefore the result of {@link storedValueBytes} */
export function writeCheckpointEntry(
  { streamId, producerLsn }: CheckpointOwner,
  { key, value }: EntryChange,
  bytesBefore: number | undefined,
  transaction: StateTransaction,
): void {
  const count = pieceCount(value?.length);
  for (let index = 0; index < Math.max(count, pieceCount(bytesBefore)); index++) {
    const pieceKey = checkpointPieceKey(streamId, producerLsn, key, index);
    if (value === undefined || index >= count) transaction.deleteIndex(pieceKey);
    else {
      const piece = value.subarray(index * pieceBytes, (index + 1) * pieceBytes);
      transaction.putIndex(pieceKey, encodeCheckpointPiece({ valueBytes: value.length, piece }));
    }
  }
}

/**
 * Reads one page and the producer's state, both as of the same moment; undefined if the producer is unknown.
 *
 * @param from `next` of the previous page, or empty to start
 * @throws LogboomError PAGE_TOKEN_INVALID
 */
export async function readCheckpointPage(
  reader: StateReader,
  stream: Pick<StreamView, 'id'>,
  producerId: string,
  from: Uint8Array,
): Promise<CheckpointPage | undefined> {
  if (from.length > 0xffff)
    throw new LogboomError('PAGE_TOKEN_INVALID', 'The page token does not come from reading a checkpoint.');
  const stored = reader.getIndex(producerKey(stream.id, producerId));
  if (stored === undefined) return undefined;
  const { lsn, epoch, nextNumber, checkpoint } = decodeProducerValue(stored);
  const range = { ...checkpointRange(stream.id, lsn), from: checkpointPieceKey(stream.id, lsn, from, 0) };
  const page = pageOf(await reader.scanIndex({ ...range, limit: pagePieces }));
  return { ...page, epoch, nextRecordNumber: nextNumber, version: checkpoint?.version ?? 0 };
}

function pageOf(pieces: readonly IndexEntry[]): Pick<CheckpointPage, 'entries' | 'next'> {
  const entries: CheckpointPage['entries'][number][] = [];
  let bytes = 0;
  let at = 0;
  for (let first = pieces[0]; first !== undefined; first = pieces[at]) {
    const key = keyCheckpointEntry(first.key);
    const { valueBytes } = decodeCheckpointPiece(first.value);
    const end = at + pieceCount(valueBytes);
    bytes += key.length + valueBytes;
    // The last entry of a full scan may be cut off. It begins the next page.
    if (entries.length > 0 && (end >= pagePieces || bytes > checkpointPageBytesMax)) return { entries, next: key };
    entries.push({ key: decodeUtf8(key), value: joined(pieces.slice(at, end), valueBytes) });
    at = end;
  }
  return { entries, next: undefined };
}

function joined(pieces: readonly IndexEntry[], valueBytes: number): Uint8Array {
  const value = allocateBytes(valueBytes);
  let filled = 0;
  for (const stored of pieces) {
    const { piece } = decodeCheckpointPiece(stored.value);
    value.set(piece, filled);
    filled += piece.length;
  }
  assert(filled === valueBytes, () => `a checkpoint's entry has ${filled} of its ${valueBytes} bytes`);
  return value;
}
