/** Values of the index database that are about time; the drawings are in docs/formats/streams.md. */
import { LayoutReader, LayoutWriter, readLayout } from '../../../lib/base/fixed-layout.js';
import type { TimeReset } from '../common/time-reset.js';

const version = 1;
/** A build of feature level 1 rejects this version, so it cannot continue such a state with the wrong time rule. */
const perStreamVersion = 2;

export interface EntryTimeValue {
  /** The latest time of any entry that changed something. */
  readonly latestMs: number;
  /** An entry of feature level 2 was applied: from then on every stream has a time of its own. */
  readonly isPerStream: boolean;
}

export function encodeEntryTimeValue({ latestMs, isPerStream }: EntryTimeValue): Uint8Array {
  return new LayoutWriter(isPerStream ? perStreamVersion : version, 9).uint64(latestMs).finish();
}

export function decodeEntryTimeValue(bytes: Uint8Array): EntryTimeValue {
  const isPerStream = bytes[0] === perStreamVersion;
  return readLayout('entry time', bytes, isPerStream ? perStreamVersion : version, (reader) => ({
    latestMs: reader.uint64(),
    isPerStream,
  }));
}

export function encodeTimeResetsValue(resets: readonly TimeReset[]): Uint8Array {
  const writer = new LayoutWriter(version, 1 + 16 * resets.length);
  for (const { belowSeq, timeMs } of resets) writer.uint64(belowSeq).uint64(timeMs);
  return writer.finish();
}

export function decodeTimeResetsValue(bytes: Uint8Array): TimeReset[] {
  const reader = new LayoutReader('list of time resets', bytes, version);
  const resets: TimeReset[] = [];
  while (reader.position < bytes.length) resets.push({ belowSeq: reader.uint64(), timeMs: reader.uint64() });
  return resets;
}
