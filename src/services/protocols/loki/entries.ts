/** What the two encodings of a push have in common. */
import type { LabelSet } from '../../ingest/label-sets.js';
import type { RecordWriter } from '../../ingest/record-writer.js';
import { parseSelector } from './selector.js';

export interface Source {
  readonly labels: LabelSet;
  /** Each entry of the stream is marked with it. */
  readonly problem?: string;
}

export function sourceOfSelector(selector: string, out: RecordWriter): Source {
  const pairs = parseSelector(selector);
  return pairs === undefined ? unparsedSource(selector, 'expected {name="value"}', out) : { labels: out.labels(pairs) };
}

/** Some senders escape nothing in values, and their lines matter more than their labels. */
export function unparsedSource(text: string, why: string, out: RecordWriter): Source {
  return { labels: out.labels([['unparsed_labels', text]]), problem: `the labels of its stream are malformed: ${why}` };
}

export function writeTime(count: bigint, out: RecordWriter): void {
  const nanos = out.times.ofCount(count);
  if (nanos !== undefined) return out.timestamp(nanos);
  out.attribute('timestamp_unix_nanos', String(count));
  out.mark('time', out.times.problem);
}

export function endEntry({ labels, problem }: Source, out: RecordWriter): void {
  if (problem !== undefined) out.mark('syntax', problem);
  out.end(labels);
}
