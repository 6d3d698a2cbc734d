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

/** Returns the size of the stream's local segment files and of its unsealed batches. */
export function diskBytesOf({ machine, segments: { files } }: MeasuredReplica, stream: StreamView): number {
  const segments = machine.segments.of(stream.id);
  const last = segments.at(-1);
  if (last === undefined) return stream.storedBytes;
  const lacks = (id: number): boolean => !files.hasId(id);
  // A run is judged by its oldest and its newest file. Only local limits leave lasting gaps between them.
  const isAbsent = ({ idMin, idMax }: SegmentSummary): boolean => lacks(idMin) && lacks(idMax);
  const isLocal = (span: SegmentSummary): boolean =>
    !lacks(span.idMin) && !lacks(span.idMax) && !(isTiered(stream.config) && someId(span, lacks));
  let bytes = stream.bytesThrough - last.bytesThrough;
  for (const span of segments.spans((run) => isAbsent(run) || isLocal(run)))
    if (!isAbsent(span)) bytes += span.fileBytes;
  return bytes;
}
