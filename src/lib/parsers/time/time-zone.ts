/** Time zones, for timestamps that name none. */
import type { TimeZone } from '../../base/calendar-time.js';

export type { TimeZone };

const dayMs = 86_400_000;
/** Clocks are changed at whole quarters of an hour. */
const quarterMs = 900_000;
const rememberedQuartersMax = 4096;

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
  const offsetAt = (atMs: number): number => offsetMsOf(format.format(atMs));
  // Offsets are cached, because one Intl call takes longer than parsing a whole line.
  const offsets = new Map<number, number>();
  const instantOf = (wallMs: number): number => {
    const quarter = Math.floor(wallMs / quarterMs);
    let offsetMs = offsets.get(quarter);
    if (offsetMs === undefined) {
      const before = offsetAt(wallMs - dayMs);
      offsetMs = [before, offsetAt(wallMs + dayMs)].find((offset) => offsetAt(wallMs - offset) === offset) ?? before;
      if (offsets.size >= rememberedQuartersMax) offsets.clear();
      offsets.set(quarter, offsetMs);
    }
    return wallMs - offsetMs;
  };
  return Object.assign(instantOf, { id: name });
}

/** Parses a trailing `+hh:mm`, or returns 0 if there is none. */
function offsetMsOf(text: string): number {
  const [, sign, hours = 0, minutes = 0] = /([+-])(\d\d):(\d\d)(?::\d\d)?$/.exec(text) ?? [];
  return (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * 60_000;
}
