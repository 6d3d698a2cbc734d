import type { Quantity } from '../../lib/base/units.js';
import { parseRequestTime } from '../../lib/parsers/time/request-time.js';

/** Commands take local time, and count in milliseconds since the Unix epoch. */
export function parseLocalTime(text: string, nowMs: number, direction?: 'past' | 'future'): Quantity {
  const time = parseRequestTime(text, nowMs, 'local', direction);
  return 'problem' in time ? time : time.unixMs;
}
