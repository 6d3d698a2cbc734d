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

/** The segments that may have the batches, in the order of the scan. They are found by seqs, because indexes change meanwhile. */
export interface Candidates {
  readonly first: SealedSegment | undefined;
  readonly behind: (range: Pick<SealedSegment, 'fromSeq' | 'toSeq'>, distance: number) => SealedSegment | undefined;
}

const prefetchMax = 32;

/**
 * Yields the segments whose span is wanted, in their order.
 *
 * @param isWanted stays true along the segments from its first true on, as record numbers ascend with seqs
 */
export async function* segmentsWith(
  reader: HistoryReader,
  { first, behind }: Candidates,
  producerLsn: number,
  isWanted: (span: ProducerSpan) => boolean,
): AsyncGenerator<SealedSegment, void, void> {
  if (reader.sealed === undefined) return;
  const { files, signal } = reader.sealed;
  const spanIn = async (segment: SealedSegment): Promise<ProducerSpan | undefined> =>
    spanOf(await files.producerSpans(segment, signal), producerLsn);
  // A prefetched segment may never be needed, so its error counts only when the scan reaches it.
  const peek = async (segment: SealedSegment | undefined): Promise<ProducerSpan | undefined> =>
    segment && spanIn(segment).catch(() => undefined);
  let peekedTo = 0;
  let gaps = 0;
  for (let at = 0, segment = first; segment !== undefined; [at, segment] = [at + 1, behind(segment, 1)]) {
    const span = await spanIn(segment);
    if (span !== undefined && isWanted(span)) yield segment;
    else if (!files.isRemote(segment)) continue;
    else if (span === undefined) {
      const end = at + 1 + Math.min(prefetchMax, 2 ** (gaps += 1));
      for (peekedTo = Math.max(peekedTo, at + 1); peekedTo < end; peekedTo += 1)
        void peek(behind(segment, peekedTo - at));
    } else {
      for (let stride = 2; ; stride *= 2) {
        const further = behind(segment, stride);
        const furtherSpan = await peek(further);
        if (further === undefined || furtherSpan === undefined || isWanted(furtherSpan)) break;
        segment = further;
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
