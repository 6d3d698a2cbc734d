/** Time zones, for timestamps that name none. */
import type { TimeZone } from '../../base/calendar-time.js';
import { dayMs } from '../../base/units.js';

export type { TimeZone };

/** Clocks are changed at whole quarters of an hour. */
const quarterMs = 900_000;
const rememberedOffsetsMax = 4096;

/**
 * A time that the clocks show twice is the earlier one; one that they skip has the offset from before the change.
 *
 * @param name `local`, an offset such as `+05:30`, or an IANA name such as `UTC` or `Europe/Berlin`
 * @returns undefined when there is no such zone
 */
export function findTimeZone(name: string): TimeZone | undefined {
  if (/^[+-]([01]\d|2[0-3]):[0-5]\d$/.test(name)) {
    const offsetMs = offsetMsOf(name);
    return (wallMs) => wallMs - offsetMs;
  }
  let format: Intl.DateTimeFormat;
  try {
    format = new Intl.DateTimeFormat('en', { timeZoneName: 'longOffset', ...(name !== 'local' && { timeZone: name }) });
  } catch {
    return undefined;
  }
  // Offsets are cached, because one Intl call takes longer than parsing a whole line.
  const offsets = new Map<number, number>();
  const offsetAt = (atMs: number): number => {
    const quarter = Math.floor(atMs / quarterMs);
    let offsetMs = offsets.get(quarter);
    if (offsetMs === undefined) {
      if (offsets.size >= rememberedOffsetsMax) offsets.clear();
      offsets.set(quarter, (offsetMs = offsetMsOf(format.format(atMs))));
    }
    return offsetMs;
  };
  const instantOf = (wallMs: number): number => {
    // On most days no change is near, and all their times share these two look-ups.
    const midnightMs = Math.floor(wallMs / dayMs) * dayMs;
    const before = offsetAt(midnightMs - dayMs);
    const after = offsetAt(midnightMs + 2 * dayMs);
    const isAfter = before !== after && offsetAt(wallMs - before) !== before && offsetAt(wallMs - after) === after;
    return wallMs - (isAfter ? after : before);
  };
  return Object.assign(instantOf, { id: name });
}

/** Parses a trailing `+hh:mm`, or returns 0 if there is none. */
function offsetMsOf(text: string): number {
  const [, sign, hours = 0, minutes = 0] = /([+-])(\d\d):(\d\d)(?::\d\d)?$/.exec(text) ?? [];
  return (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * 60_000;
}
