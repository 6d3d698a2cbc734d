import type { StreamView } from '../../../../src/core/streams/index.js';
import type { SearchIndex, SearchSegment } from '../../../../src/services/query/common/segments.js';

/** Returns what a search of the whole stream is told, with the bundles opened. */
export async function allSegments(index: SearchIndex, stream: StreamView): Promise<SearchSegment[]> {
  const listed = await index.segmentsOf(stream, { range: { fromSeq: 0, toSeq: Infinity }, time: undefined });
  return listed.flatMap((each) => ('open' in each ? each.open() : each));
}
