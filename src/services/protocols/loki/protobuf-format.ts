/**
 * A push to Loki in protobuf, compressed as one raw block of snappy:
 *
 *     streams(1) { labels(1): selector text; entries(2) { time(1) { seconds(1), nanos(2) }, line(2), metadata(3) { name(1), value(2) } } }
 */
import { LogboomError } from '../../../lib/base/errors.js';
import { ProtobufError, ProtobufReader } from '../../../lib/base/protobuf.js';
import { TimeParser } from '../../../lib/parsers/time/time.js';
import { loadCodec, snappyBlock } from '../../ingest/block-codecs.js';
import { bodyTooLarge } from '../../ingest/errors.js';
import type { Format } from '../../ingest/format.js';
import type { RecordWriter } from '../../ingest/record-writer.js';
import { countMalformed, keepUnread } from '../common/malformed.js';
import {
  endEntry,
  keepOversize,
  sourceAt,
  sourceOfSelector,
  writeLine,
  writeTime,
  type EntryContent,
  type PushSource,
} from './entries.js';

export const lokiProtobuf: Format<undefined> = {
  name: 'loki-protobuf',
  decode(body, out) {
    const bytes = uncompress(body, out.limits.bodyBytes);
    try {
      for (const reader = new ProtobufReader(bytes); reader.next();) {
        if (reader.field === 1) decodeStream(bytes, reader.range(), reader.position, out);
        else reader.skip();
      }
      out.rejectIfNoneRead();
    } catch (error) {
      if (!(error instanceof ProtobufError)) throw error;
      throw new LogboomError('INVALID_ARGUMENT', `the body is not a push request in protobuf: ${error.message}`);
    }
  },
};

function uncompress(body: Buffer, bytesMax: number): Buffer {
  if (body.length === 0) return body;
  loadCodec('snappy');
  let content: Buffer | undefined;
  try {
    content = snappyBlock(body, bytesMax);
  } catch {
    throw new LogboomError(
      'INVALID_ARGUMENT',
      'the body is not a raw snappy block; if it is JSON, send it with "Content-Type: application/json"',
    );
  }
  if (content === undefined) throw bodyTooLarge(bytesMax, 'decompressed ');
  return content;
}

function decodeStream(bytes: Buffer, start: number, end: number, out: RecordWriter): void {
  let selector = bytes.subarray(0, 0);
  for (const reader = new ProtobufReader(bytes, start, end); reader.next();) {
    if (reader.field === 1) selector = bytes.subarray(reader.range(), reader.position);
    else reader.skip();
  }
  const source = sourceAt(selector, 0, selector.length, out, 'selector', () =>
    sourceOfSelector(selector.toString(), out),
  );
  for (const reader = new ProtobufReader(bytes, start, end); reader.next();) {
    if (reader.field === 2) decodeEntry(bytes, reader.range(), reader.position, source, out);
    else reader.skip();
  }
}

function decodeEntry(bytes: Buffer, start: number, end: number, source: PushSource, out: RecordWriter): void {
  try {
    readEntry(bytes, start, end, out, out);
  } catch (error) {
    if (!(error instanceof ProtobufError)) throw error;
    countMalformed(out);
    return keepUnread(out, bytes.subarray(start, end), `an entry is malformed: ${error.message}`, source.labels);
  }
  if (!endEntry(source, out)) keepOversize(source, out, (content) => readEntry(bytes, start, end, out, content));
}

function readEntry(bytes: Buffer, start: number, end: number, out: RecordWriter, content: EntryContent): void {
  const entry = new ProtobufReader(bytes, start, end);
  let time: ProtobufReader | undefined;
  let lineStart = 0;
  let lineEnd = 0;
  out.begin();
  while (entry.next()) {
    if (entry.field === 1) time = entry.message();
    else if (entry.field === 2) {
      lineStart = entry.range();
      lineEnd = entry.position;
    } else if (entry.field === 3) decodeMetadata(bytes, entry.message(), content);
    else entry.skip();
  }
  if (time !== undefined) decodeTime(time, out);
  writeLine(bytes, lineStart, lineEnd, out, content);
}

/** The parser multiplies without a BigInt. */
const timeParser = new TimeParser();

function decodeTime(time: ProtobufReader, out: RecordWriter): void {
  let seconds = 0;
  let nanos = 0;
  while (time.next()) {
    if (time.field === 1) seconds = time.int64();
    else if (time.field === 2) nanos = time.int32();
    else time.skip();
  }
  if (out.times.isUsual((seconds * 1e9) / 2 ** 32) && timeParser.set(seconds, nanos))
    return out.timestampWords(timeParser.low, timeParser.high);
  // A number of seconds this large must really be in a smaller unit.
  writeTime(seconds >= 1e12 ? BigInt(seconds) : BigInt(seconds) * 1_000_000_000n + BigInt(nanos), out);
}

function decodeMetadata(bytes: Buffer, pair: ProtobufReader, out: EntryContent): void {
  let nameStart = 0;
  let nameEnd = 0;
  let valueStart = 0;
  let valueEnd = 0;
  while (pair.next()) {
    if (pair.field === 1) {
      nameStart = pair.range();
      nameEnd = pair.position;
    } else if (pair.field === 2) {
      valueStart = pair.range();
      valueEnd = pair.position;
    } else pair.skip();
  }
  out.rawAttribute(bytes, nameStart, nameEnd, bytes, valueStart, valueEnd);
}
