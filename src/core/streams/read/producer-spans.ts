/**
 * Finds the segments that have batches of a producer. Each lookup in the repository is a request, so the search keeps
 * sequential lookups few.
 */
import type { SealedSegment } from '../common/types.js';
import type { HistoryReader } from './history.js';

/** The record numbers that a producer has in a segment. */
export interface ProducerSpan {
  readonly from: number;
  readonly to: number;
}

const prefetchMax = 32;

/**
 * Yields the segments whose span is wanted, in their order.
 *
 * @param isWanted stays true along the segments from its first true on, as record numbers ascend with seqs
 */
export async function* segmentsWith(
  reader: HistoryReader,
  segments: readonly SealedSegment[],
  producerLsn: number,
  isWanted: (span: ProducerSpan) => boolean,
): AsyncGenerator<SealedSegment, void, void> {
  if (reader.sealed === undefined) return;
  const { files, signal } = reader.sealed;
  const spanAt = async (at: number): Promise<ProducerSpan | undefined> =>
    spanOf(await files.producerSpans(segments[at] as SealedSegment, signal), producerLsn);
  // A prefetched segment may never be needed, so its error counts only when the scan reaches it.
  const peek = (at: number): Promise<ProducerSpan | undefined> => spanAt(at).catch(() => undefined);
  let [peekedTo, gaps] = [0, 0];
  for (let at = 0; at < segments.length; at += 1) {
    const segment = segments[at] as SealedSegment;
    const span = await spanAt(at);
    if (span !== undefined && isWanted(span)) yield segment;
    else if (!files.isRemote(segment)) continue;
    else if (span === undefined) {
      const end = Math.min(segments.length, at + 1 + Math.min(prefetchMax, 2 ** (gaps += 1)));
      for (peekedTo = Math.max(peekedTo, at + 1); peekedTo < end; peekedTo += 1) void peek(peekedTo);
    } else {
      for (let stride = 2; at + stride < segments.length; stride *= 2) {
        const further = await peek(at + stride);
        if (further === undefined || isWanted(further)) break;
        at += stride;
      }
    }
  }
}

function spanOf(spans: Float64Array, producerLsn: number): ProducerSpan | undefined {
  for (let at = 0; at < spans.length; at += 3) {
    if (spans[at] === producerLsn) return { from: spans[at + 1] as number, to: spans[at + 2] as number };
  }
  return undefined;
}
