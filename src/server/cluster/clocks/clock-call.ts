/** The call by which a node reads a peer's clock. See docs/formats/links.md. */
import * as z from 'zod';
import { isLogboomError } from '../../../lib/base/errors.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { ClockReading } from './clock-vote.js';
import type { MajorityClock } from './majority-clock.js';

export const clockMethod = {
  name: 'clock',
  request: z.undefined(),
  answer: z.object({ systemUnixMs: z.number(), majorityUnixMs: z.number().optional() }),
};

export type ClockResponse = z.infer<typeof clockMethod.answer>;

/** A call outlasts its timeout if this process is stopped meanwhile, and so vague a reading would agree with any clock. */
const roundTripMsMax = 5000;

/** A node votes with its system clock. With a corrected one, a past majority would confirm itself for ever. */
export function clockResponseOf({ system, verdict: { majorityOffsetMs } }: MajorityClock): ClockResponse {
  return {
    systemUnixMs: Math.round(system.wallMs()),
    majorityUnixMs: majorityOffsetMs === undefined ? undefined : Math.round(system.monotonicMs() + majorityOffsetMs),
  };
}

/** A peer abstains if its release lacks the call. The promise never rejects. */
export async function readPeerClock(
  clock: Clock,
  call: () => Promise<ClockResponse>,
): Promise<ClockReading | 'abstains' | 'silent'> {
  const sentMs = clock.monotonicMs();
  try {
    const { systemUnixMs, majorityUnixMs } = await call();
    const roundTripMs = clock.monotonicMs() - sentMs;
    if (roundTripMs > roundTripMsMax) return 'silent';
    const readMs = sentMs + roundTripMs / 2;
    return {
      systemOffsetMs: systemUnixMs - readMs,
      majorityOffsetMs: majorityUnixMs === undefined ? undefined : majorityUnixMs - readMs,
      uncertaintyMs: roundTripMs / 2,
    };
  } catch (error) {
    return isLogboomError(error, 'UNIMPLEMENTED') ? 'abstains' : 'silent';
  }
}
