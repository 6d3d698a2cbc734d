/**
 * Fits records to the limits, for protocols that cannot report a single rejected record. A message that exceeds a limit
 * is truncated or stored unparsed, and marked.
 */
import type { IngestLimits } from '../../ingest/limits.js';
import type { MarkKind, RecordWriter } from '../../ingest/record-writer.js';

type Writing = 'hasLabelCodec' | 'labels' | 'begin' | 'value' | 'timestamp' | 'timestampWords' | 'attribute' | 'end';
type Limit =
  'recordBytesMax' | 'labelledAttributesPerRecordMax' | 'attributesPerRecordMax' | 'attributeBytesPerRecordMax';

/** The part of a `RecordWriter` that these protocols use. An agent has its own, which also reports the marks. */
export interface MessageOutput extends Pick<RecordWriter, Writing> {
  readonly limits: Omit<IngestLimits, 'records'> & { readonly records: Pick<IngestLimits['records'], Limit> };
  /** Reports that this many bytes were cut off the open record. */
  onCut?(bytes: number): void;
  /** The open record, or a part of it, did not parse. */
  onUnparsed?(why: string, kind?: MarkKind): void;
}

/** The size of the tags and lengths around an attribute. */
export const fieldOverheadBytes = 12;
/** The space that is reserved for the marks, the time and the reference to the labels. */
const marks = { count: 2, bytes: 128 };

/** Whether a record can hold `count` labels and attributes with `bytes` in total, and still has space for a value. */
export function fieldsFit(out: MessageOutput, count: number, bytes: number): boolean {
  const limits = out.limits.records;
  if (bytes > limits.recordBytesMax / 2) return false;
  if (out.hasLabelCodec) return count + marks.count <= limits.labelledAttributesPerRecordMax;
  return (
    count + marks.count <= limits.attributesPerRecordMax && bytes + marks.bytes <= limits.attributeBytesPerRecordMax
  );
}

/**
 * Writes as much of the value as fits into the record.
 *
 * @param fieldBytes the size of the record's labels and attributes
 * @param missingBytes the number of bytes that were cut off earlier
 */
export function writeFittingValue(out: MessageOutput, value: Buffer, fieldBytes: number, missingBytes = 0): void {
  const length = Math.max(0, Math.min(value.length, out.limits.records.recordBytesMax - fieldBytes - marks.bytes));
  out.value(value, 0, length);
  const truncatedBytes = missingBytes + value.length - length;
  if (truncatedBytes === 0) return;
  out.attribute('truncated_bytes', String(truncatedBytes));
  out.onCut?.(truncatedBytes);
}

export function markUnparsed(out: MessageOutput, why: string): void {
  out.attribute('unparsed', why);
  out.onUnparsed?.(why);
}
