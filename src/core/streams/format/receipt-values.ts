/** The value that holds a stream's receipts; the drawing is in docs/formats/streams.md. */
import { LayoutReader, LayoutWriter } from '../../../lib/base/fixed-layout.js';
import type { AppendId } from '../common/types.js';

const version = 1;
const receiptBytes = 68;

/** Says where the append with this id was stored. */
export interface Receipt extends Omit<AppendId, 'isRetry'> {
  readonly firstSeq: number;
  readonly recordCount: number;
  readonly lsn: number;
  readonly appendTimeMs: number;
}

export interface Receipts {
  /** The highest `sentMs` of any receipt that has expired, or 0. */
  readonly expiredMs: number;
  readonly kept: readonly Receipt[];
}

export function encodeReceiptsValue({ expiredMs, kept }: Receipts): Uint8Array {
  const writer = new LayoutWriter(version, 9 + receiptBytes * kept.length).uint64(expiredMs);
  for (const { sender, slot, number, oldestOpen, sentMs, firstSeq, recordCount, lsn, appendTimeMs } of kept) {
    writer.uint64(sender).uint64(slot).uint64(number).uint64(oldestOpen).uint64(sentMs);
    writer.uint64(firstSeq).uint32(recordCount).uint64(lsn).uint64(appendTimeMs);
  }
  return writer.finish();
}

export function decodeReceiptsValue(bytes: Uint8Array): Receipts {
  const reader = new LayoutReader('list of receipts', bytes, version);
  const expiredMs = reader.uint64();
  const kept: Receipt[] = [];
  while (reader.position < bytes.length) {
    kept.push({
      sender: reader.uint64(),
      slot: reader.uint64(),
      number: reader.uint64(),
      oldestOpen: reader.uint64(),
      sentMs: reader.uint64(),
      firstSeq: reader.uint64(),
      recordCount: reader.uint32(),
      lsn: reader.uint64(),
      appendTimeMs: reader.uint64(),
    });
  }
  return { expiredMs, kept };
}
