/** Makes the payloads of sealed batches, in the reading thread. */
import { ByteBuffer, scratchAllocator } from '../../../lib/base/byte-buffer.js';
import { Codec } from '../../../lib/base/ports/compressor.js';
import type { BatchTable, PayloadsWanted } from '../../../lib/base/ports/segment-codec.js';
import { writeStoredFrame, zstdBytesMax } from '../../../lib/zstd/frame.js';
import { compressZstdInto } from '../../../lib/zstd/sync.js';
import type { PartFile } from '../segment/part-file.js';
import type { TextsFor } from './file-cache.js';
import { PlainDecoder } from './plain-file.js';
import { recordSetsOf, type OpenedFile } from './sealed-file.js';

/** Payloads one after another in a buffer of their own, so that they are moved between threads at once. */
export interface PackedPayloads {
  readonly bytes: Uint8Array;
  /** The start offset of each payload, followed by the end of the last. */
  readonly bounds: Uint32Array;
  /** The last payload is that of the file's last batch. */
  readonly endsFile: boolean;
}

/** A request for consecutive batches from `first` on, in either direction, with about `bytes` of payloads. */
export interface BatchWindow {
  readonly first: number;
  readonly step: 1 | -1;
  readonly bytes: number;
  readonly isCompact: boolean;
}

/** A window is limited, because other reads wait while it is decoded. */
const windowContentBytesMax = 8 * 2 ** 20;

/** Returns the batch indexes in the window's direction, or none if the window begins outside the file. */
export function indexesOf({ table, decoder }: OpenedFile, { first, step, bytes, isCompact }: BatchWindow): number[] {
  const isAsSent = isCompact || decoder instanceof PlainDecoder;
  const indexes: number[] = [];
  let payloadBytes = 0;
  let contentBytes = 0;
  for (let index = first; index >= 0 && index < table.lsns.length; index += step) {
    if (payloadBytes >= bytes || contentBytes >= windowContentBytesMax) break;
    indexes.push(index);
    contentBytes += table.uncompressedBytes[index] as number;
    payloadBytes = isAsSent ? payloadBytes + storedBytesOf(table, index) : contentBytes;
  }
  return indexes;
}

const storedBytesOf = ({ bytesBefore }: BatchTable, index: number): number =>
  (bytesBefore[index + 1] as number) - (bytesBefore[index] as number);

const out = new ByteBuffer(0);
const framesBuffer = scratchAllocator();

/** @throws SegmentUnreadable */
export function payloadsOf(
  file: PartFile,
  { table, decoder }: OpenedFile,
  { indexes, isCompact }: PayloadsWanted,
  textsFor: TextsFor,
): PackedPayloads {
  const textOf = textsFor({
    fromSeq: indexes.reduce((seq, index) => Math.min(seq, table.firstSeqs[index] as number), Infinity),
    toSeq: indexes.reduce((seq, index) => Math.max(seq, table.firstSeqs[index + 1] as number), 0),
  });
  const isPlain = decoder instanceof PlainDecoder;
  const contents = isPlain
    ? decoder.payloads(file, indexes)
    : recordSetsOf(file, { table, decoder }, indexes, { textOf, out });
  const bytesMax = contents.reduce((sum, { length }) => sum + zstdBytesMax(length), 0);
  const shrinks = isCompact && !isPlain;
  const frames = shrinks ? framesBuffer(bytesMax) : Buffer.allocUnsafeSlow(bytesMax);
  const bounds = new Uint32Array(contents.length + 1);
  let end = 0;
  contents.forEach((content, at) => {
    const index = indexes[at] as number;
    if (isPlain || table.codecs[index] === Codec.none) end += content.copy(frames, end);
    else if (isCompact) end = writeCompact(frames, end, content, storedBytesOf(table, index));
    else end = writeStoredFrame(frames, end, content);
    bounds[at + 1] = end;
  });
  const bytes = shrinks ? new Uint8Array(frames.subarray(0, end)) : frames.subarray(0, end);
  return { bytes, bounds, endsFile: indexes.at(-1) === table.lsns.length - 1 };
}

/** Level -1 takes little more than half the time of level 1, for payloads that are a fifth larger. */
const levels = { quick: -1, thorough: 12 };
/** Every client accepts a message with a payload of this size. */
const harmlessBytes = 2 ** 20;

/** A large batch that its sender compressed at a higher level must not grow beyond the size that readers accept. */
function writeCompact(target: Buffer, at: number, content: Buffer, storedBytes: number): number {
  const end = compressZstdInto(target, at, content, levels.quick);
  return end - at <= Math.max(harmlessBytes, 1.125 * storedBytes)
    ? end
    : compressZstdInto(target, at, content, levels.thorough);
}
