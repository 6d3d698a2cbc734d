import { LogboomError, type Reason } from '../../../lib/base/errors.js';
import type { EncodedLabelSet } from '../../ingest/label-sets.js';
import type { RecordWriter } from '../../ingest/record-writer.js';
import { writeFittingValue } from './fitting.js';

/** This limit is above the number of records that real senders put into a request. */
const malformedMax = 100_000;
const counts = new WeakMap<RecordWriter, number>();

/**
 * Counts a part of a request that could not be parsed. Each costs an exception and may be two bytes long, so that a body full
 * of them would occupy a worker until its time is up, and its sender would then be told to send it again.
 *
 * @throws LogboomError with that reason
 */
export function countMalformed(out: RecordWriter, reason: Reason = 'INVALID_ARGUMENT'): void {
  const count = (counts.get(out) ?? 0) + 1;
  counts.set(out, count);
  if (count <= malformedMax) return;
  throw new LogboomError(reason, `more records are malformed than the limit of ${malformedMax}; nothing was stored`);
}

/** A truncated value leaves this much space for the cause in `parse_error`. */
export const causeBytes = 256;

/** Stores a part of a request that could not be read as a record of its own, as it was sent. */
export function keepUnread(
  out: RecordWriter,
  part: Buffer,
  cause: string,
  labels?: EncodedLabelSet,
  key?: Uint8Array,
  attributes?: EncodedLabelSet,
): void {
  out.begin();
  out.mark('syntax', cause);
  writeFittingValue(out, part, causeBytes + (labels?.encoded.length ?? 0) + (attributes?.encoded.length ?? 0));
  if (attributes !== undefined) out.attributes(attributes);
  out.endUnread(labels, key);
}
