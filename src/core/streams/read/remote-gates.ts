/** For readers that must not wait for the snapshot repository, or not for long. */
import { LogboomError } from '../../../lib/base/errors.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { PlacedSegment, SegmentReader } from '../../../lib/base/ports/segment-codec.js';

/** Stands before each read of a segment that is in the repository only. */
export type RemoteGate = <Value>(segment: PlacedSegment, read: () => Promise<Value>) => Promise<Value>;

export class RemoteNeeded extends Error {
  override readonly name = 'RemoteNeeded';
  readonly segment: PlacedSegment;

  constructor(segment: PlacedSegment) {
    super(`segment ${segment.id} is in the repository`);
    this.segment = segment;
  }
}

/** For a reader that holds what local reads need. It gives that back, and begins again. */
export const refusesRemote: RemoteGate = (segment) => Promise.reject(new RemoteNeeded(segment));

const briefWaitMs = 2000;

/**
 * For background work that can do with a segment's descriptor. Its reads share one short time, from the first on. After that a
 * segment counts as unreadable, and is fetched all the same, for the next round.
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
