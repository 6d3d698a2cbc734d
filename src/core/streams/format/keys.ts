/**
 * Keys of the index database. The first byte is at least 0x10, because lower ones belong to the store itself. Integers
 * are big-endian, so that keys sort in numeric order. docs/formats/streams.md has the drawings.
 *
 *     0x10                                                             entry time of the partition
 *     0x11 | stream id u64                                             stream
 *     0x12 | stream id u64 | first seq u64                             batch
 *     0x13 | stream id u64 | producer id, UTF-8                        producer
 *     0x14 | stream id u64 | producer LSN u64 | first number u64       producer's batch
 *     0x15 | stream id u64                                             deleted stream, to be cleared
 *     0x16 | stream id u64                                             local: batches below this seq are cleared
 *     0x17 | stream id u64                                             time resets of a stream
 *     0x18 | stream id u64 | producer LSN u64 | key length u16 | key | piece u16      piece of a checkpoint's entry
 *     0x19 | stream id u64 | producer LSN u64                          checkpoint of a dropped producer, to be cleared
 *     0x1a | stream id u64 | end seq u64                               sealed segment
 *     0x1b | segment id u64                                            segment that is begun
 *     0x1c | stream id u64 | LSN u64                                   mark of an erasure
 *     0x1d | stream id u64                                             LSN of the stream's last erasure
 *     0x1e | stream id u64                                             receipts of appends that a node may send again
 *     0x1f                                                             when all streams last got a new epoch
 *     0x30                                                             local: LSN at which the segment directory is current
 *     0x31 | stream id u64 | first seq u64                             local: run of segments
 *     0x32 | stream id u64 | first seq u64                             local: page of that run
 *
 * Stream ids are never reused, nor are a stream's producer LSNs (the LSN that created the producer's state). So physical deletion,
 * which runs concurrently with apply, never deletes a key that apply may write again.
 */
import { decodeUtf8, encodeUtf8, readUint64, writeUint64 } from '../../../lib/base/bytes.js';

export const Keyspace = {
  entryTime: 0x10,
  stream: 0x11,
  batch: 0x12,
  producer: 0x13,
  producerBatch: 0x14,
  deletedStream: 0x15,
  cleared: 0x16,
  timeResets: 0x17,
  checkpointPiece: 0x18,
  droppedCheckpoint: 0x19,
  segment: 0x1a,
  begunSegment: 0x1b,
  erasureMark: 0x1c,
  lastErasure: 0x1d,
  receipts: 0x1e,
  lastEpochs: 0x1f,
  directoryStamp: 0x30,
  run: 0x31,
  runPage: 0x32,
} as const;
type Keyspace = (typeof Keyspace)[keyof typeof Keyspace];

/** The keys with `from <= key < to`. */
export interface KeyRange {
  readonly from: Uint8Array;
  readonly to: Uint8Array;
}

export const entryTimeKey: Uint8Array = new Uint8Array([Keyspace.entryTime]);
export const lastEpochsKey: Uint8Array = new Uint8Array([Keyspace.lastEpochs]);

export const streamKey = (streamId: number): Uint8Array => integerKey(Keyspace.stream, streamId);
export const batchKey = (streamId: number, firstSeq: number): Uint8Array =>
  integerKey(Keyspace.batch, streamId, firstSeq);
export const producerBatchKey = (streamId: number, producerLsn: number, firstNumber: number): Uint8Array =>
  integerKey(Keyspace.producerBatch, streamId, producerLsn, firstNumber);
export const deletedStreamKey = (streamId: number): Uint8Array => integerKey(Keyspace.deletedStream, streamId);
export const clearedKey = (streamId: number): Uint8Array => integerKey(Keyspace.cleared, streamId);
export const timeResetsKey = (streamId: number): Uint8Array => integerKey(Keyspace.timeResets, streamId);
export const segmentKey = (streamId: number, toSeq: number): Uint8Array =>
  integerKey(Keyspace.segment, streamId, toSeq);
export const begunSegmentKey = (id: number): Uint8Array => integerKey(Keyspace.begunSegment, id);
export const erasureMarkKey = (streamId: number, lsn: number): Uint8Array =>
  integerKey(Keyspace.erasureMark, streamId, lsn);
export const lastErasureKey = (streamId: number): Uint8Array => integerKey(Keyspace.lastErasure, streamId);
export const receiptsKey = (streamId: number): Uint8Array => integerKey(Keyspace.receipts, streamId);
export const directoryStampKey: Uint8Array = new Uint8Array([Keyspace.directoryStamp]);
export const runKey = (streamId: number, fromSeq: number): Uint8Array => integerKey(Keyspace.run, streamId, fromSeq);
export const runPageKey = (streamId: number, fromSeq: number): Uint8Array =>
  integerKey(Keyspace.runPage, streamId, fromSeq);

export function producerKey(streamId: number, producerId: string): Uint8Array {
  const id = encodeUtf8(producerId);
  const key = new Uint8Array(9 + id.length);
  key[0] = Keyspace.producer;
  writeUint64(key, 1, streamId);
  key.set(id, 9);
  return key;
}

export const droppedCheckpointKey = (streamId: number, producerLsn: number): Uint8Array =>
  integerKey(Keyspace.droppedCheckpoint, streamId, producerLsn);

/** The length prefix keeps an entry's pieces together, even if its key is a prefix of another key. */
export function checkpointPieceKey(
  streamId: number,
  producerLsn: number,
  entry: Uint8Array,
  piece: number,
): Uint8Array {
  const key = new Uint8Array(21 + entry.length);
  key[0] = Keyspace.checkpointPiece;
  writeUint64(key, 1, streamId);
  writeUint64(key, 9, producerLsn);
  key[17] = entry.length >>> 8;
  key[18] = entry.length;
  key.set(entry, 19);
  key[19 + entry.length] = piece >>> 8;
  key[20 + entry.length] = piece;
  return key;
}

/** Returns the range of all pieces of one producer's checkpoint. */
export function checkpointRange(streamId: number, producerLsn: number): KeyRange {
  const from = integerKey(Keyspace.checkpointPiece, streamId, producerLsn);
  return { from, to: integerKey(Keyspace.checkpointPiece, streamId, producerLsn + 1) };
}

export function keyspaceRange(keyspace: Keyspace): KeyRange {
  return { from: new Uint8Array([keyspace]), to: new Uint8Array([keyspace + 1]) };
}

/** Returns the range of all keys of a stream in one of its keyspaces. */
export function streamRange(keyspace: Keyspace, streamId: number): KeyRange {
  return { from: integerKey(keyspace, streamId), to: integerKey(keyspace, streamId + 1) };
}

/** Returns the range of the batches whose first seq is in `[from, to)`. */
export function batchRange(streamId: number, from: number, to: number): KeyRange {
  return { from: batchKey(streamId, from), to: batchKey(streamId, to) };
}

/** Returns the range of the batches of one producer whose first record number is in `[from, to)`. */
export function producerBatchRange(streamId: number, producerLsn: number, from: number, to: number): KeyRange {
  return { from: producerBatchKey(streamId, producerLsn, from), to: producerBatchKey(streamId, producerLsn, to) };
}

/** Returns the same key of another stream. */
export function inStream(key: Uint8Array, streamId: number): Uint8Array {
  const moved = new Uint8Array(key);
  writeUint64(moved, 1, streamId);
  return moved;
}

/** Returns the stream of any key but `entryTimeKey`, `lastEpochsKey`, `directoryStampKey` and that of a begun segment. */
export const keyStreamId = (key: Uint8Array): number => readUint64(key, 1);
/** Returns the first seq of a batch key or a run key. */
export const keyFirstSeq = (key: Uint8Array): number => readUint64(key, 9);
/** Returns one above the last seq of a sealed segment. */
export const keyEndSeq = (key: Uint8Array): number => readUint64(key, 9);
export const keyBegunId = (key: Uint8Array): number => readUint64(key, 1);
export const keyMarkLsn = (key: Uint8Array): number => readUint64(key, 9);
/** Returns the first record number of a producer's batch key. */
export const keyFirstNumber = (key: Uint8Array): number => readUint64(key, 17);
/** Returns the producer LSN of a checkpoint's piece, or of a dropped checkpoint. */
export const keyProducerLsn = (key: Uint8Array): number => readUint64(key, 9);
/** Returns the checkpoint entry's key, extracted from the key of one of its pieces. */
export const keyCheckpointEntry = (key: Uint8Array): Uint8Array => key.subarray(19, -2);
export const keyProducerId = (key: Uint8Array): string => decodeUtf8(key.subarray(9));

function integerKey(keyspace: Keyspace, ...parts: readonly number[]): Uint8Array {
  const key = new Uint8Array(1 + 8 * parts.length);
  key[0] = keyspace;
  for (let index = 0; index < parts.length; index++) writeUint64(key, 1 + 8 * index, parts[index] ?? 0);
  return key;
}
