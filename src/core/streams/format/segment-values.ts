/** The descriptor of a sealed segment, as the index and the seal command hold it. docs/formats/streams.md has the layout. */
import { encodeUtf8 } from '../../../lib/base/bytes.js';
import { LayoutReader, LayoutWriter, textBytes } from '../../../lib/base/fixed-layout.js';
import type { SearchFacts } from '../../../lib/base/ports/segment-codec.js';
import type { SealedSegment } from '../common/types.js';

/** A lost segment has the same layout. Its own version keeps older releases from looking for its file. */
const versions = { withFile: 1, lost: 2 };
const fixedBytes = 114;
const searchBytes = 16;

export function encodeSegmentValue(segment: SealedSegment): Uint8Array {
  const { last, search } = segment;
  const texts = [segment.sha256, ...(search ? [search.minNanos, search.maxNanos] : [])].map((text) =>
    encodeUtf8(String(text)),
  );
  const length = fixedBytes + (search ? searchBytes : 0) + texts.reduce((sum, text) => sum + textBytes(text), 0);
  const writer = new LayoutWriter(segment.isLost ? versions.lost : versions.withFile, length)
    .uint64(segment.id)
    .uint64(segment.sealLsn)
    .uint32(segment.generation)
    .uint64(segment.streamId)
    .uint64(segment.fromSeq)
    .uint64(segment.toSeq)
    .uint32(segment.batchCount)
    .uint64(segment.bytesBefore)
    .uint64(segment.bytesThrough)
    .uint64(segment.appendTimeMsMax)
    .uint64(last.lsn)
    .uint32(last.recordCount)
    .uint32(last.storedBytes)
    .uint64(last.appendTimeMs)
    .uint64(segment.fileBytes)
    .uint64(segment.firstAppendTimeMs)
    .uint8(search?.version ?? 0);
  if (search) writer.uint32(search.blockBytes).uint32(search.blockCount).uint64(search.weight);
  for (const text of texts) writer.text(text);
  return writer.finish();
}

/** @throws LogboomError DATA_CORRUPT */
export function decodeSegmentValue(bytes: Uint8Array): SealedSegment {
  const isLost = bytes[0] === versions.lost;
  const reader = new LayoutReader('segment descriptor', bytes, isLost ? versions.lost : versions.withFile);
  const numbers = {
    id: reader.uint64(),
    sealLsn: reader.uint64(),
    generation: reader.uint32(),
    streamId: reader.uint64(),
    fromSeq: reader.uint64(),
    toSeq: reader.uint64(),
    batchCount: reader.uint32(),
    bytesBefore: reader.uint64(),
    bytesThrough: reader.uint64(),
    appendTimeMsMax: reader.uint64(),
    last: {
      lsn: reader.uint64(),
      recordCount: reader.uint32(),
      storedBytes: reader.uint32(),
      appendTimeMs: reader.uint64(),
    },
    fileBytes: reader.uint64(),
    firstAppendTimeMs: reader.uint64(),
  };
  const sizes = decodeSearchSizes(reader);
  const sha256 = reader.text();
  if (!/^[0-9a-f]{64}$/.test(sha256)) throw reader.corrupt('its hash is no SHA-256');
  const search = sizes && Object.assign(sizes, { minNanos: decodeNanos(reader), maxNanos: decodeNanos(reader) });
  reader.end();
  // A spread would give each descriptor a hidden class of its own, which takes more memory than its fields.
  return Object.assign(numbers, { sha256, search }, isLost ? { isLost } : {});
}

function decodeSearchSizes(reader: LayoutReader): Omit<SearchFacts, 'minNanos' | 'maxNanos'> | undefined {
  const searchVersion = reader.uint8();
  if (searchVersion === 0) return undefined;
  return { version: searchVersion, blockBytes: reader.uint32(), blockCount: reader.uint32(), weight: reader.uint64() };
}

/** Event times are the senders', and may be of any size and sign. */
function decodeNanos(reader: LayoutReader): bigint {
  const text = reader.text();
  if (!/^-?\d+$/.test(text)) throw reader.corrupt('an event time is no number');
  return BigInt(text);
}
