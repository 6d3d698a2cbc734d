/**
 * Measures what a stream's records take on this node's disk. It goes by the applied state and not by the file system, so a
 * deletion counts at once, although its space is freed later. Otherwise the next round would delete as much again.
 */
import type { StateReader } from '../../lib/base/state-machine.js';
import { isTiered, someId, type SegmentSummary, type StreamsStateMachine, type StreamView } from '../streams/index.js';

export interface MeasuredReplica {
  readonly machine: StreamsStateMachine;
  readonly store: StateReader;
  readonly segments: { readonly files: { hasId(id: number): boolean } };
}

/**
 * Returns the size of the stream's local segment files and of its unsealed batches. What lies beyond its local limits only
 * waits for the repository. That does not count, or an outage there would delete the records of other topics.
 */
export function diskBytesOf(
  { machine, segments: { files } }: MeasuredReplica,
  stream: StreamView,
  nowMs: number,
): number {
  const { config } = stream;
  const localFromMs = nowMs - (config.localAgeMs || Infinity);
  const lacks = (id: number): boolean => !files.hasId(id);
  // A run is judged by its oldest and its newest file. Only local limits leave lasting gaps between them.
  const noneCounts = (span: SegmentSummary): boolean =>
    span.appendTimeMsMax < localFromMs || (lacks(span.idMin) && lacks(span.idMax));
  const allCount = (span: SegmentSummary): boolean =>
    span.lastAppendMsMin >= localFromMs &&
    !(isTiered(config) ? someId(span, lacks) : lacks(span.idMin) || lacks(span.idMax));
  const segments = machine.segments.of(stream.id);
  const last = segments.at(-1);
  let bytes = last === undefined ? stream.storedBytes : stream.bytesThrough - last.bytesThrough;
  for (const span of segments.spans((run) => noneCounts(run) || allCount(run)))
    if (!noneCounts(span)) bytes += span.fileBytes;
  return Math.min(bytes, config.localBytes || Infinity);
}
