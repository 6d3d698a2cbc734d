/** These gates serve readers that must not wait for the snapshot repository, or not for long. */
import { LogboomError } from '../../../lib/base/errors.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { PlacedSegment, SegmentReader } from '../../../lib/base/ports/segment-codec.js';

/** Wraps each read of a segment that is in the repository only. */
export type RemoteGate = <Value>(segment: PlacedSegment, read: () => Promise<Value>) => Promise<Value>;

export class RemoteNeeded extends Error {
  override readonly name = 'RemoteNeeded';
  readonly segment: PlacedSegment;

  constructor(segment: PlacedSegment) {
    super(`segment ${segment.id} is in the repository`);
    this.segment = segment;
  }
}

/** This gate is for a reader that holds resources that local reads need. The reader releases them, and starts again. */
export const refusesRemote: RemoteGate = (segment) => Promise.reject(new RemoteNeeded(segment));

const briefWaitMs = 2000;

/**
 * Returns a gate for background work that can fall back on a segment's descriptor. All its reads share one short
 * timeout, which starts with the first. After the timeout a segment counts as unreadable, but the fetch continues, for
 * the next run.
 */
export function waitsBriefly(clock: Clock): RemoteGate {
  let untilMs: number | undefined;
  return ({ id }, read) =>
    new Promise((resolve, reject) => {
      const nowMs = clock.monotonicMs();
      untilMs ??= nowMs + briefWaitMs;
      const timer = clock.setTimer(Math.max(0, untilMs - nowMs), () => {
        const message = `Segment ${id} is still being fetched from the snapshot repository; try again.`;
        reject(new LogboomError('SEGMENT_UNAVAILABLE', message, { facts: { segment: id }, retryAfterMs: 1000 }));
      });
      read()
        .then(resolve, reject)
        .finally(() => timer.cancel());
    });
}

export function behindGate(files: SegmentReader, gate: RemoteGate): SegmentReader {
  const pass: RemoteGate = (segment, read) => (files.isRemote(segment) ? gate(segment, read) : read());
  return {
    isRemote: (segment) => files.isRemote(segment),
    table: (segment, signal) => pass(segment, () => files.table(segment, signal)),
    producerSpans: (segment, signal) => pass(segment, () => files.producerSpans(segment, signal)),
    payloads: (segment, wanted, signal) => pass(segment, () => files.payloads(segment, wanted, signal)),
  };
}
