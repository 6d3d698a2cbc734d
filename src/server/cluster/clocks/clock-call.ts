/** The call by which a node reads a peer's clock. See docs/formats/links.md. */
import { encodeUtf8 } from '../../../lib/base/bytes.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { ClockReading } from './clock-vote.js';
import type { MajorityClock } from './majority-clock.js';

export const clockMethod = 'clock';

/** A call outlasts its timeout if this process is stopped meanwhile, and so vague a reading would agree with any clock. */
const roundTripMsMax = 5000;

interface ClockResponse {
  readonly systemUnixMs: number;
  readonly majorityUnixMs: number | undefined;
}

/** A node votes with its system clock. With a corrected one, a past majority would confirm itself for ever. */
export function encodeClockResponse({ system, verdict: { majorityOffsetMs } }: MajorityClock): Uint8Array {
  const response: ClockResponse = {
    systemUnixMs: Math.round(system.wallMs()),
    majorityUnixMs: majorityOffsetMs === undefined ? undefined : Math.round(system.monotonicMs() + majorityOffsetMs),
  };
  return encodeUtf8(JSON.stringify(response));
}

/** A peer abstains if its release lacks the call. The promise never rejects. */
export async function readPeerClock(
  clock: Clock,
  call: () => Promise<Uint8Array>,
): Promise<ClockReading | 'abstains' | 'silent'> {
  const sentMs = clock.monotonicMs();
  try {
    const { systemUnixMs, majorityUnixMs } = JSON.parse(new TextDecoder().decode(await call())) as ClockResponse;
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
