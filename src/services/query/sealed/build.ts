/** Builds a sealed file, and checks that every batch can be read back. */
import { crc32 } from '@node-rs/crc32';
import type { ByteBuffer } from '../../../lib/base/byte-buffer.js';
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
import { derivedVersion, isKnownDerivedVersion } from '../segment/directory.js';
import { encodeSegment, looksMostlyRandom } from '../segment/write/encode.js';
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
 * @param batches consecutive, one at least
 * @param scratch may hold their contents. The check overwrites it, because new memory costs more than the decoding does.
 * @throws LogboomError DATA_CORRUPT
 */
export function buildSealed(
  batches: readonly SealedBatch[],
  layout: SegmentLayout,
  id: number,
  scratch?: ByteBuffer,
): BuiltSegment {
  for (const { facts, content } of batches)
    if (content.length !== facts.uncompressedBytes || crc32(content) !== facts.contentCrc)
      throw damagedBatch(facts, 'it fails its checksum');
  const name = nameOfSealed(id);
  const built = withColumns(batches, layout, name, scratch);
  if (built !== undefined) return built;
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
  scratch: ByteBuffer | undefined,
): BuiltSegment | undefined {
  if (blockBytes === undefined || !isKnownDerivedVersion(version) || looksMostlyRandom(batches)) return undefined;
  try {
    const options = { topic, blockBytes, derivedVersion: version, textlessWeightMin: Infinity, nameOf: () => name };
    const { bytes, facts } = encodeSegment(batches, options);
    // The buffer is zeroed, so that old contents cannot pass the check where the decoder writes nothing.
    scratch?.written.fill(0);
    requireBatches(bytes, batches, name, scratch);
    const { blockCount, weight, minNanos, maxNanos } = facts;
    return { bytes, search: { version, blockBytes, blockCount, weight, minNanos, maxNanos } };
  } catch (error) {
    const isMalformed = error instanceof ProtobufError || isLogboomError(error, 'DATA_CORRUPT');
    if (isMalformed || error instanceof SegmentUnreadable) return undefined;
    throw error;
  }
}

/** Reads the file as any reader will. @throws SegmentUnreadable */
function requireBatches(bytes: Buffer, batches: readonly SealedBatch[], name: string, out?: ByteBuffer): void {
  const file = new PartFile(bytesInMemory(bytes));
  const { table, decoder } = openSealed(file, name);
  if (table.lsns.length !== batches.length || !batches.every(({ facts }, at) => isSame(headerAt(table, at), facts)))
    throw unreadable('it has other headers');
  const indexes = batches.map((_, index) => index);
  // This decoder checks each batch against the checksum in its header.
  if (!(decoder instanceof PlainDecoder)) decoder.decode(file, indexes, { out });
  else if (!decoder.hasPayloadsOf(file, batches)) throw unreadable('it has other payloads');
}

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
