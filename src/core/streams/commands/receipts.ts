/**
 * Recognizes an append that a node sends again. A stream keeps a receipt for each append with an id, until the sender shows that it
 * has gone on. docs/decisions/0068-receipts.md has the reasons.
 */
import type { StateReader } from '../../../lib/base/state-machine.js';
import { asLsn, asSeq } from '../../../lib/base/ids.js';
import { appendTimeOf, type StreamWithResets } from '../common/time-reset.js';
import type { AppendedResult, AppendId, RefusedResult } from '../common/types.js';
import { receiptsKey } from '../format/keys.js';
import { decodeReceiptsValue, encodeReceiptsValue, type Receipts } from '../format/receipt-values.js';
import { refused, type ApplyContext } from './apply-context.js';

/** Apply depends on these two numbers, so changing one needs a feature level. */
const keptMs = 24 * 60 * 60 * 1000;
const keptMax = 1024;

const noReceipts: Receipts = { expiredMs: 0, kept: [] };

export function receiptsOf(state: Pick<StateReader, 'getIndex'>, streamId: number): Receipts {
  const bytes = state.getIndex(receiptsKey(streamId));
  return bytes === undefined ? noReceipts : decodeReceiptsValue(bytes);
}

/** Returns the answer to an append that must not be stored, or undefined if it is new. */
export function judgeAppendId(
  stream: StreamWithResets & { readonly epoch: number },
  id: AppendId,
  { expiredMs, kept }: Receipts,
): AppendedResult | RefusedResult | undefined {
  const own = kept.filter(({ sender }) => sender === id.sender);
  const inSlot = own.find(({ slot }) => slot === id.slot);
  if (inSlot?.number === id.number) {
    const { firstSeq, recordCount, lsn, appendTimeMs } = inSlot;
    return {
      type: 'appended',
      streamEpoch: stream.epoch,
      firstSeq: asSeq(firstSeq),
      lastSeq: asSeq(firstSeq + recordCount - 1),
      lsn: asLsn(lsn),
      appendTimeMs: appendTimeOf(stream, firstSeq, appendTimeMs),
      repeated: true,
    };
  }
  if ((inSlot?.number ?? 0) > id.number || own.some(({ oldestOpen }) => oldestOpen > id.number))
    return refused('CANCELLED', 'This attempt of an append has arrived after its sender has gone on.');
  if (!id.isRetry || id.sentMs > expiredMs) return undefined;
  const message =
    'An earlier attempt of the append was not answered, and the stream cannot tell any more whether it was stored.';
  return refused('LEADERSHIP_LOST', message, { outcome: 'unknown', receipt: 'expired' });
}

/** Stores the receipt of a new append, and drops those that nobody will ask for. */
export function keepReceipt(
  streamId: number,
  { sender, slot, number, oldestOpen, sentMs }: AppendId,
  { firstSeq, lastSeq, lsn, appendTimeMs }: AppendedResult,
  receipts: Receipts,
  { transaction }: ApplyContext,
): void {
  const open = receipts.kept.filter((old) => old.sender !== sender || (old.slot !== slot && old.number >= oldestOpen));
  // A receipt must be old by two clocks, so that one clock that is ahead expires none.
  let limitMs = Math.min(sentMs, appendTimeMs) - keptMs;
  if (open.length >= keptMax) limitMs = Math.max(limitMs, Math.min(...open.map((old) => old.sentMs)));
  let { expiredMs } = receipts;
  for (const old of open) if (old.sentMs <= limitMs) expiredMs = Math.max(expiredMs, old.sentMs);
  const kept = open.filter((old) => old.sentMs > limitMs);
  const recordCount = lastSeq - firstSeq + 1;
  kept.push({ sender, slot, number, oldestOpen, sentMs, firstSeq, recordCount, lsn, appendTimeMs });
  transaction.putIndex(receiptsKey(streamId), encodeReceiptsValue({ expiredMs, kept }));
}
