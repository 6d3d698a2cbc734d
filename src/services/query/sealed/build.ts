/** Builds a sealed file, and checks that every batch can be read back. */
import { crc32 } from '@node-rs/crc32';
import { ByteBuffer, fieldHeadBytesMax } from '../../../lib/base/byte-buffer.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import {
  headerAt,
  SegmentUnreadable,
  type BatchHeader,
  type BuiltSegment,
  type SegmentLayout,
} from '../../../lib/base/ports/segment-codec.js';
import { ProtobufError } from '../../../lib/base/protobuf.js';
import type { StoredBatch, WholeBatch } from '../segment/batch-facts.js';
import type { DecodeOptions } from '../segment/decode.js';
import { derivedVersion, isKnownDerivedVersion } from '../segment/directory.js';
import { encodeSegment, looksMostlyRandom } from '../segment/write/encode.js';
import { endBuild, kernelBuffer } from '../segment/write/kernels.js';
import { bytesInMemory, PartFile } from '../segment/part-file.js';
import { unreadable } from '../segment/part.js';
import { encodePlain, PlainDecoder } from './plain-file.js';
import { nameOfSealed, openSealed } from './sealed-file.js';

export type SealedBatch = StoredBatch & WholeBatch;

/** The error for a stored batch that cannot be sealed. */
export const damagedBatch = ({ firstSeq }: BatchHeader, problem: string): LogboomError =>
  new LogboomError('DATA_CORRUPT', `The stored batch at seq ${firstSeq} cannot be read: ${problem}.`, {
    facts: { seq: firstSeq },
  });

/**
 * @param batches consecutive, one at least. Their contents may lie in the last `kernelBuffer`.
 * @throws LogboomError DATA_CORRUPT
 */
export function buildSealed(batches: readonly SealedBatch[], layout: SegmentLayout, id: number): BuiltSegment {
  for (const { facts, content } of batches)
    if (content.length !== facts.uncompressedBytes || crc32(content) !== facts.contentCrc)
      throw damagedBatch(facts, 'it fails its checksum');
  const name = nameOfSealed(id);
  const built = withColumns(batches, layout, name);
  if (built !== undefined) return built;
  endBuild();
  const bytes = encodePlain(batches, name);
  try {
    requireBatches(bytes, batches, name);
  } catch (error) {
    if (!(error instanceof SegmentUnreadable)) throw error;
    throw new LogboomError('DATA_CORRUPT', `Segment ${id} does not give its batches back: ${error.message}.`);
  }
  return { bytes, search: undefined };
}

/** Returns undefined if the batches do not suit columns. */
function withColumns(
  batches: readonly SealedBatch[],
  { topic, blockBytes, searchVersion: version = derivedVersion }: SegmentLayout,
  name: string,
): BuiltSegment | undefined {
  if (blockBytes === undefined || !isKnownDerivedVersion(version) || looksMostlyRandom(batches)) return undefined;
  try {
    const options = { topic, blockBytes, derivedVersion: version, textlessWeightMin: Infinity, nameOf: () => name };
    const { bytes, facts } = encodeSegment(batches, options);
    requireBatches(bytes, batches, name);
    const { blockCount, weight, minNanos, maxNanos } = facts;
    return { bytes, search: { version, blockBytes, blockCount, weight, minNanos, maxNanos } };
  } catch (error) {
    const isMalformed = error instanceof ProtobufError || isLogboomError(error, 'DATA_CORRUPT');
    if (isMalformed || error instanceof SegmentUnreadable) return undefined;
    throw error;
  }
}

/** Reads the file as any reader will. @throws SegmentUnreadable */
function requireBatches(bytes: Buffer, batches: readonly SealedBatch[], name: string): void {
  const file = new PartFile(bytesInMemory(bytes));
  const { table, decoder } = openSealed(file, name);
  if (table.lsns.length !== batches.length || !batches.every(({ facts }, at) => isSame(headerAt(table, at), facts)))
    throw unreadable('it has other headers');
  const indexes = batches.map((_, index) => index);
  // This decoder checks each batch against the checksum in its header.
  if (!(decoder instanceof PlainDecoder)) decoder.decode(file, indexes, decodingInPlace(batches));
  else if (!decoder.hasPayloadsOf(file, batches)) throw unreadable('it has other payloads');
}

/** The check uses the memory of the build again, because new memory costs more than the decoding does. */
function decodingInPlace(batches: readonly SealedBatch[]): DecodeOptions {
  const outBytes = batches.reduce((sum, { facts }) => sum + facts.uncompressedBytes, fieldHeadBytesMax);
  const buffer = kernelBuffer(outBytes + Math.min(outBytes, usualTextBytesMax));
  const textBuffer = (bytes: number): Buffer =>
    outBytes + bytes <= buffer.length ? buffer.subarray(outBytes, outBytes + bytes) : Buffer.allocUnsafe(bytes);
  // The output is zeroed, so that old contents cannot pass the check where the decoder writes nothing.
  return {
    out: new ByteBuffer(buffer.subarray(0, outBytes).fill(0)),
    textOf: (file, { text }) => file.readInto(text, textBuffer),
  };
}

const usualTextBytesMax = 2 ** 21;

const numberFields = [
  'lsn',
  'firstSeq',
  'recordCount',
  'appendTimeMs',
  'codec',
  'uncompressedBytes',
  'contentCrc',
  'storedBytes',
] as const;
const producerFields = ['id', 'epoch', 'lsn', 'firstRecordNumber'] as const;

const isSame = (a: BatchHeader, b: BatchHeader): boolean =>
  numberFields.every((field) => a[field] === b[field]) &&
  producerFields.every((field) => a.producer?.[field] === b.producer?.[field]);
