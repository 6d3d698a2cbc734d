/** The code that the JSON and protobuf formats of a push share. */
import { isUtf8 } from '../../../lib/base/protobuf.js';
import { replacedTextMark, senderTextMarkOf } from '../../../lib/parsers/common/valid-text.js';
import type { EncodedLabelSet } from '../../ingest/label-sets.js';
import type { RecordWriter } from '../../ingest/record-writer.js';
import { fieldOverheadBytes, fieldsFit, writeFittingValue } from '../common/fitting.js';
import { causeBytes } from '../common/malformed.js';
import { parseSelector } from './selector.js';

export interface PushSource {
  readonly labels: EncodedLabelSet;
  /** A problem with the labels, with which each entry of the stream is marked. */
  readonly problem?: string;
}

export function sourceOfSelector(selector: string, out: RecordWriter): PushSource {
  const pairs = parseSelector(selector);
  return pairs === undefined ? unparsedSource(selector, 'expected {name="value"}', out) : { labels: out.labels(pairs) };
}

/** Some senders escape nothing in values, and their lines matter more than their labels. */
export function unparsedSource(text: string, why: string, out: RecordWriter): PushSource {
  return { labels: out.labels([['unparsed_labels', text]]), problem: `the labels of its stream are malformed: ${why}` };
}

/** Longer labels are rare, and would push many others out of the cache. */
const cachedLabelBytesMax = 4096;

/**
 * Returns the source whose labels are written in this range. A sender repeats them in every push, and parsing them
 * costs as much as several lines do, so valid labels are cached by their text.
 */
export function sourceAt(
  bytes: Buffer,
  start: number,
  end: number,
  out: RecordWriter,
  syntax: 'json' | 'selector',
  parse: () => PushSource,
): PushSource {
  const text = end - start > cachedLabelBytesMax ? undefined : syntax + bytes.toString('latin1', start, end);
  const labels = text === undefined ? undefined : out.labelSets.recall(text);
  if (labels !== undefined) return { labels };
  const source = parse();
  if (!isUtf8(bytes, start, end)) return { problem: replacedTextMark, ...source };
  if (text !== undefined && source.problem === undefined) out.labelSets.remember(text, source.labels);
  return source;
}

export function writeLine(bytes: Buffer, start: number, end: number, out: RecordWriter, content: EntryContent): void {
  content.value(bytes, start, end);
  out.markEncoding(senderTextMarkOf(bytes, start, end));
}

export function writeTime(count: bigint, out: RecordWriter): void {
  if (!out.statedTime(count)) out.attribute('timestamp_unix_nanos', String(count));
}

/** The destination of an entry's line and metadata. */
export type EntryContent = Pick<RecordWriter, 'value' | 'rawAttribute'>;

/** Returns false for an entry over a limit, which is left to `keepOversize`. */
export function endEntry({ labels, problem }: PushSource, out: RecordWriter): boolean {
  if (problem !== undefined) out.mark('syntax', problem);
  return out.tryEnd(labels) === undefined;
}

/**
 * Stores as much of an entry as fits, because a sender takes 204 to mean that all its entries are stored.
 *
 * @param read begins the record again, and writes its time
 */
export function keepOversize(source: PushSource, out: RecordWriter, read: (content: EntryContent) => void): void {
  const excess = out.problemWith(source.labels)?.message;
  out.begin();
  const labelsFit =
    out.problemWith(source.labels) === undefined && fieldsFit(out, source.labels.count, source.labels.encoded.length);
  const labels = labelsFit ? source.labels : undefined;
  // A time that is not used takes an attribute, and makes the mark longer.
  let count = (labels?.count ?? 0) + 1;
  let fieldBytes = (labels?.encoded.length ?? 0) + 2 * causeBytes;
  let line = Buffer.alloc(0);
  let leftOut = 0;
  read({
    value(bytes, start, end) {
      line = Buffer.from(bytes.subarray(start, end));
    },
    rawAttribute(key, keyStart, keyEnd, value, start, end) {
      const bytes = fieldBytes + keyEnd - keyStart + end - start + fieldOverheadBytes;
      if (fieldsFit(out, count + 1, bytes)) {
        out.rawAttribute(key, keyStart, keyEnd, value, start, end);
        count += 1;
        fieldBytes = bytes;
      } else leftOut += 1;
    },
  });
  out.mark('size', `the entry is cut: ${excess}`);
  if (!labelsFit) out.mark('size', 'its labels are left out');
  if (leftOut > 0) out.mark('size', `${leftOut} of its metadata are left out`);
  writeFittingValue(out, line, fieldBytes);
  out.end(labels);
}
