/** Writes the Hit message of query.proto. */
import { ByteBuffer, utf8Bytes } from '../../../lib/base/byte-buffer.js';
import { writeAttributes } from '../../../lib/records/writer.js';
import { detectedLevelLabel, topicLabel } from '../common/records.js';
import type { EncodedHit, EntryFields, FieldOrigin, Labels, PipelineEntry } from '../common/records.js';
import { shownPairsOf } from '../common/shown-fields.js';

/** The tags, lengths and numbers of a Hit take less than this. */
const hitFramingBytes = 48;

const out = new ByteBuffer(64 * 1024);
/** The field of the time is its tag and eight bytes. */
const time = Buffer.alloc(9, 0x21);
const timeView = new DataView(time.buffer, time.byteOffset + 1);

/**
 * Small hits share Node's pool of buffers, which cannot be moved to another thread, only copied.
 *
 * @param jointSeq is the hit's sort key
 */
export function encodeHit(entry: PipelineEntry, shard: number, jointSeq = entry.record.seq): EncodedHit {
  const { record } = entry;
  const topic = record.labels.get(topicLabel) ?? '';
  const timeNanos = record.timeNanos();
  const line = entry.line();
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
  if (entry.hasStoredFields === true) writeStoredFields(entry);
  else writeFields(entry);
  const bytes = Buffer.allocUnsafe(out.length);
  out.bytes.copy(bytes, 0, 0, out.length);
  return { timeNanos, seq: jointSeq, bytes };
}

function writeFields(entry: PipelineEntry): void {
  const { labels, attributes, parsed } = shownFieldsOf(entry);
  writeAttributes(out, labels, 0x32);
  writeAttributes(out, attributes, 0x3a);
  writeAttributes(out, parsed, 0x42);
}

/** Returns the entry's fields with the odd ones. */
export function shownFieldsOf(entry: PipelineEntry): EntryFields {
  const fields = entry.fields();
  const { labels, attributes, parsed, odd } = fields;
  if (odd === undefined) return fields;
  const taken = new Set([...labels.keys(), ...attributes.keys(), ...parsed.keys()]);
  const completed = (origin: FieldOrigin): Labels => {
    const own = odd.filter((field) => field.origin === origin);
    return new Map([...fields[origin], ...shownPairsOf(own, taken, entry.isAsInLoki)]);
  };
  return { labels: completed('labels'), attributes: completed('attributes'), parsed: completed('parsed') };
}

/** The encoded fields of a source's last hit. */
interface LastFields {
  readonly attributes: Labels;
  readonly level: string;
  readonly bytes: Buffer;
}

/** The map belongs to the pipeline of `lastEntry`. */
const lastFields = new Map<Labels, LastFields>();
const sourcesMax = 256;
let lastEntry: PipelineEntry | undefined;

/** Most hits have the same fields as the one before from their source. */
function writeStoredFields(entry: PipelineEntry): void {
  const { labels } = entry.record;
  const attributes = entry.record.attributes();
  const level = entry.label(detectedLevelLabel);
  if (entry !== lastEntry || lastFields.size > sourcesMax) lastFields.clear();
  lastEntry = entry;
  const last = lastFields.get(labels);
  if (last?.attributes === attributes && last.level === level) {
    out.reserve(last.bytes.length);
    return out.copy(last.bytes, 0, last.bytes.length);
  }
  const start = out.length;
  writeFields(entry);
  lastFields.set(labels, { attributes, level, bytes: Buffer.from(out.bytes.subarray(start, out.length)) });
}
