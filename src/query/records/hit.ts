/** Writes the Hit message of query.proto. */
import { writeVarint } from '../../base/varint.js';
import { topicLabel } from '../common/records.js';
import type { EncodedHit, Entry, Labels } from '../common/records.js';

/** More than the tags and lengths of an Attribute take, and than those of a Hit with its numbers. */
const attributeFramingBytes = 20;
const hitFramingBytes = 48;
/** Up to here, a loop writes ASCII quicker than a call into Node. */
const shortTextBytes = 48;

let scratch = Buffer.allocUnsafeSlow(64 * 1024);
let view = new DataView(scratch.buffer);

/** Small hits share Node's pool of buffers, which cannot be moved to another thread, only copied. */
export function encodeHit(entry: Entry, shard: number): EncodedHit {
  const { record } = entry;
  const topic = record.labels.get(topicLabel) ?? '';
  const timeNanos = record.timeNanos();
  const line = entry.line();
  const { labels, attributes, parsed } = entry.fields();
  const most = hitFramingBytes + 3 * topic.length + line.length + room(labels) + room(attributes) + room(parsed);
  if (scratch.length < most) {
    scratch = Buffer.allocUnsafeSlow(most);
    view = new DataView(scratch.buffer);
  }

  let at = writeText(0, 0x0a, topic, Buffer.byteLength(topic));
  at = writeHead(at, 0x10, shard);
  at = writeHead(at, 0x18, record.seq);
  scratch[at] = 0x21;
  view.setBigInt64(at + 1, timeNanos, true);
  at = writeHead(at + 9, 0x2a, line.length);
  scratch.set(line, at);
  at = writeFields(at + line.length, 0x32, labels);
  at = writeFields(at, 0x3a, attributes);
  at = writeFields(at, 0x42, parsed);
  return { timeNanos, seq: record.seq, bytes: Buffer.from(scratch.subarray(0, at)) };
}

function room(fields: Labels): number {
  let bytes = 0;
  for (const [name, value] of fields) bytes += attributeFramingBytes + 3 * (name.length + value.length);
  return bytes;
}

function writeFields(start: number, tag: number, fields: Labels): number {
  let at = start;
  for (const [name, value] of fields) {
    const nameBytes = Buffer.byteLength(name);
    const valueBytes = Buffer.byteLength(value);
    at = writeHead(at, tag, fieldBytes(nameBytes) + fieldBytes(valueBytes));
    at = writeText(at, 0x0a, name, nameBytes);
    at = writeText(at, 0x12, value, valueBytes);
  }
  return at;
}

const fieldBytes = (length: number): number => 1 + Math.max(1, Math.ceil((32 - Math.clz32(length)) / 7)) + length;

function writeText(start: number, tag: number, text: string, bytes: number): number {
  const at = writeHead(start, tag, bytes);
  if (bytes !== text.length || bytes > shortTextBytes) return at + scratch.write(text, at);
  for (let index = 0; index < bytes; index++) scratch[at + index] = text.charCodeAt(index);
  return at + bytes;
}

function writeHead(at: number, tag: number, value: number): number {
  scratch[at] = tag;
  return writeVarint(scratch, at + 1, value);
}
