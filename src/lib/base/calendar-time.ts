/** Parses dates with or without a time of day, as standards and common programs write them (docs/reference/values.md). */
import { dayMs, hourMs, minuteMs, type Quantity } from './units.js';

export const monthNames: readonly string[] =
  'january february march april may june july august september october november december'.split(' ');
const weekdays = 'sunday monday tuesday wednesday thursday friday saturday'.split(' ');

/** The hours by which each zone is ahead of UTC. An ambiguous abbreviation has several. */
const zoneHours: ReadonlyMap<string, readonly number[]> = new Map(
  Object.entries({
    ...{ z: [0], ut: [0], utc: [0], gmt: [0], wet: [0], west: [1], cet: [1], cest: [2], eet: [2], eest: [3], msk: [3] },
    ...{ est: [-5], edt: [-4], mst: [-7], mdt: [-6], pdt: [-7], akst: [-9], akdt: [-8], hst: [-10] },
    ...{ ast: [-4], adt: [-3], nst: [-3.5], ndt: [-2.5], wat: [1], cat: [2], sast: [2], eat: [3], idt: [3] },
    ...{ pkt: [5], wib: [7], hkt: [8], jst: [9], kst: [9], nzst: [12], nzdt: [13] },
    ...{ awst: [8], acst: [9.5], acdt: [10.5], aest: [10], aedt: [11] },
    ...{ mez: [1], mesz: [2], met: [1], mest: [2], oez: [2], oesz: [3], wez: [0], wesz: [1], trt: [3], msd: [4] },
    ...{ sgt: [8], myt: [8], pht: [8], ict: [7], wita: [8], wit: [9], npt: [5.75], mmt: [6.5], bdt: [6], uzt: [5] },
    ...{ irst: [3.5], irdt: [4.5], azt: [4], samt: [4], yekt: [5], omst: [6], novt: [7], krat: [7], irkt: [8] },
    ...{ yakt: [9], vlat: [10], pgt: [10], fjt: [12], hdt: [-9], gst: [4, -2], sst: [-11, 8], amt: [-4, 4] },
    ...{ brt: [-3], brst: [-2], art: [-3], uyt: [-3], clt: [-4], clst: [-3], cot: [-5], pet: [-5], vet: [-4] },
    ...{ pst: [-8], cdt: [-5], cst: [-6, 8, -5], ist: [5.5, 2, 1], bst: [1, 6] },
  }),
);
/** These meanings apply only in Manila, Havana or Arabia: elsewhere the names are those of North America. */
const rareZoneHours: ReadonlyMap<string, readonly number[]> = new Map(
  Object.entries({ pst: [8], cdt: [-4], ast: [3] }),
);

export const zoneAbbreviations: readonly string[] = [...zoneHours.keys()];

/** Returns how far each zone with this abbreviation is ahead of UTC. */
export function zoneOffsetsMs(abbreviation: string): number[] {
  return (zoneHours.get(abbreviation.toLowerCase()) ?? []).map((hours) => hours * hourMs);
}

/** Returns the meanings that an abbreviation has only in the zones whose own name it is. */
export function rareZoneOffsetsMs(abbreviation: string): number[] {
  return (rareZoneHours.get(abbreviation.toLowerCase()) ?? []).map((hours) => hours * hourMs);
}

export interface TimeZone {
  /** Returns the instant at which the zone's clocks showed a time; `wallMs` is that time read as UTC. */
  (wallMs: number): number;
  /** `local` or an IANA name. A fixed offset has none. */
  readonly id?: string | undefined;
}

/** The time zone of the text's author. */
export interface LocalZone {
  /** Returns how far the zone is ahead of UTC. */
  offsetMs(atMs: number): number;
  /** Returns the initials of the zone's name, such as `ist` for India Standard Time. */
  initials(atMs: number): string;
}

type Fields = Readonly<Record<string, string | undefined>>;

const clock = String.raw`(?<hour>\d\d?):(?<minute>\d\d)(?::(?<second>\d\d)(?:[.,](?<fraction>\d+))?)?(?: ?(?<half>[ap]m))?`;
// Go and JavaScript print the name of the zone after its offset.
const zone = String.raw`(?: ?(?:(?:gmt|utc)?(?<offset>[+-]\d\d?(?::?\d\d)?)(?: [a-z]{3,5}| [+-]\d+| \(.*\))?|(?<zone>[a-z]{1,5})))?`;
const weekday = String.raw`(?:(?<weekday>(?:sun|mon|tue|wed|thu|fri|sat)[a-z]*),? )?`;
const year = String.raw`(?<year>\d{4})`;
const named = [String.raw`(?<month>[a-z]{3,9}) (?<day>\d\d?)`, String.raw`(?<day>\d\d?)[ /-](?<month>[a-z]{3,9})`];
const layouts = [
  // ISO 8601, journalctl and nginx put the year first.
  String.raw`${weekday}${year}[-/](?<month>\d\d?)[-/](?<day>\d\d?)(?:[t ]${clock})?${zone}`,
  String.raw`(?<year>(?:19|20)\d\d)(?<month>\d\d)(?<day>\d\d)(?:t?(?<hour>\d\d)(?<minute>\d\d)(?<second>\d\d)?${zone})?`,
  // `date -R`, HTTP and access logs name the month.
  ...named.map((day) => `${weekday}${day},?[ /-]${year}(?:,?[ :]${clock})?${zone}`),
  // `date` and git put the year after the time.
  ...named.map((day) => `${weekday}${day} ${clock}${zone} ${year}`),
  `${weekday}${named[0]} ${clock} ${year}${zone}`,
].map((layout) => new RegExp(`^${layout}$`));
const clockAlone = new RegExp(`^${clock}${zone}$`);

/**
 * Returns Unix milliseconds, or undefined when the text does not look like a date. A date alone is its first moment in
 * UTC, and a time without a zone is local time.
 *
 * @param local without it a time needs a zone, and the text means the same on every machine
 */
export function parseCalendarTime(text: string, local?: LocalZone): Quantity | undefined {
  const plain = text.trim().toLowerCase().replaceAll(/\s+/g, ' ');
  const fields = layouts.map((layout) => layout.exec(plain)?.groups).find((groups) => groups !== undefined);
  if (local === undefined && fields?.['hour'] !== undefined && (fields['offset'] ?? fields['zone']) === undefined)
    return undefined;
  if (fields !== undefined) return instantOf(fields, local);
  if (/^\d\d?[./-]\d\d?[./-]\d{2,4}\b/.test(plain))
    return { problem: 'is ambiguous: day and month may be in either order; write the year first, as in 2026-01-31' };
  return undefined;
}

/**
 * Parses a time such as `18:00` or `6:00 pm UTC`, on the day that is `days` after `nowMs` in that zone. Returns
 * undefined for other text.
 */
export function parseTimeOfDay(text: string, nowMs: number, days: number, local: LocalZone): Quantity | undefined {
  const fields = clockAlone.exec(text.toLowerCase())?.groups;
  if (fields === undefined) return undefined;
  const offsetMs = givenOffsetMs(fields, nowMs, local) ?? local.offsetMs(nowMs);
  if (typeof offsetMs !== 'number') return offsetMs;
  const [year, month, day] = new Date(nowMs + offsetMs + days * dayMs).toISOString().split(/[-T]/);
  return instantOf({ ...fields, year, month, day }, local);
}

function instantOf(fields: Fields, local: LocalZone | undefined): Quantity {
  const { year = '', month: monthText = '', day, weekday } = fields;
  const month = /^\d/.test(monthText)
    ? Number(monthText) - 1
    : monthNames.findIndex((name) => name.startsWith(monthText));
  if (monthNames[month] === undefined) return { problem: `is impossible: there is no month ${monthText}` };
  const date = new Date(0);
  date.setUTCFullYear(Number(year), month, Number(day));
  if (date.getUTCMonth() !== month)
    return { problem: `is impossible: ${capital(monthNames[month])} ${year} has no day ${day}` };
  const trueWeekday = weekdays[date.getUTCDay()] ?? '';
  if (weekday !== undefined && !trueWeekday.startsWith(weekday))
    return { problem: `is impossible: that date is a ${capital(trueWeekday)}` };
  const sinceMidnightMs = clockMs(fields);
  if (sinceMidnightMs === undefined) return { problem: 'is impossible: there is no such time of day' };
  const wallMs = date.getTime() + sinceMidnightMs;
  const offsetMs = givenOffsetMs(fields, wallMs, local);
  if (offsetMs === undefined)
    return fields['hour'] === undefined || local === undefined ? wallMs : localInstant(wallMs, local);
  return typeof offsetMs === 'number' ? wallMs - offsetMs : offsetMs;
}

const capital = (word: string): string => word.charAt(0).toUpperCase() + word.slice(1);

function clockMs({ hour = '0', minute = '0', second = '0', fraction = '', half }: Fields): number | undefined {
  if (Number(minute) > 59 || Number(second) > 59 || (half !== undefined && Number(hour) > 12)) return undefined;
  const hours = half === undefined ? Number(hour) : (Number(hour) % 12) + (half === 'pm' ? 12 : 0);
  const wholeMs = (hours * 60 + Number(minute)) * minuteMs + Number(second) * 1000;
  const totalMs = wholeMs + Number(fraction.padEnd(3, '0').slice(0, 3));
  // ISO 8601 has 24:00 for the end of a day.
  return totalMs <= dayMs ? totalMs : undefined;
}

/** Returns undefined if the text has no zone. */
function givenOffsetMs({ offset, zone }: Fields, aroundMs: number, local: LocalZone | undefined): Quantity | undefined {
  if (offset !== undefined) {
    const [, sign, hours, minutes = '0'] = /^([+-])(\d\d??):?(\d\d)?$/.exec(offset) ?? [];
    if (Number(hours) > 23 || Number(minutes) > 59) return { problem: `is impossible: there is no offset ${offset}` };
    return (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * minuteMs;
  }
  if (zone === undefined) return undefined;
  const hours = zoneHours.get(zone) ?? [];
  // The local zone wins, so that the output of `date` on this machine is never ambiguous.
  const meanings = [...hours, ...(rareZoneHours.get(zone) ?? [])];
  if (local?.initials(aroundMs) === zone && meanings.includes(local.offsetMs(aroundMs) / hourMs))
    return local.offsetMs(aroundMs);
  if (hours.length === 1) return Number(hours[0]) * hourMs;
  const what = hours.length === 0 ? 'has an unknown time zone,' : 'is ambiguous: several time zones are called';
  return { problem: `${what} ${zone.toUpperCase()}; write the offset, such as +05:30` };
}

/** Returns when the local clock showed `wallMs`. At a daylight saving change, that may have happened never or twice. */
function localInstant(wallMs: number, local: LocalZone): Quantity {
  const offsetsMs = new Set([local.offsetMs(wallMs - dayMs), local.offsetMs(wallMs + dayMs)]);
  const [first, second] = [...offsetsMs]
    .map((offsetMs) => wallMs - offsetMs)
    .filter((atMs) => atMs + local.offsetMs(atMs) === wallMs);
  if (first === undefined)
    return { problem: 'is impossible: local clocks skip that time; add an offset, such as +01:00' };
  if (second === undefined) return first;
  const both = [first, second].map((atMs) => new Date(atMs).toISOString()).join(' or ');
  return { problem: `is ambiguous: local clocks show that time twice; write ${both}` };
}
