/** Writes the Hit message of query.proto. */
import { ByteBuffer, utf8Bytes } from '../../../lib/base/byte-buffer.js';
import { writeAttributes } from '../../../lib/records/writer.js';
import { topicLabel } from '../common/records.js';
import type { EncodedHit, PipelineEntry } from '../common/records.js';

/** The tags, lengths and numbers of a Hit take less than this. */
const hitFramingBytes = 48;

const out = new ByteBuffer(64 * 1024);
/** The field of the time is its tag and eight bytes. */
const time = Buffer.alloc(9, 0x21);
const timeView = new DataView(time.buffer, time.byteOffset + 1);

/** Small hits share Node's pool of buffers, which cannot be moved to another thread, only copied. */
export function encodeHit(entry: PipelineEntry, shard: number): EncodedHit {
  const { record } = entry;
  const topic = record.labels.get(topicLabel) ?? '';
  const timeNanos = record.timeNanos();
  const line = entry.line();
  const { labels, attributes, parsed } = entry.fields();
  const topicBytes = utf8Bytes(topic);
  out.length = 0;
  out.reserve(hitFramingBytes + topicBytes + line.length);
  out.head(0x0a, topicBytes);
  out.text(topic, topicBytes);
  out.head(0x10, shard);
  out.head(0x18, record.seq);
  timeView.setBigInt64(0, timeNanos, true);
  out.copy(time, 0, time.length);
  out.head(0x2a, line.length);
  out.copy(line, 0, line.length);
  writeAttributes(out, labels, 0x32);
  writeAttributes(out, attributes, 0x3a);
  writeAttributes(out, parsed, 0x42);
  return { timeNanos, seq: record.seq, bytes: Buffer.from(out.written) };
}
