/** The event times of the records of one request. */
import { absurdTime, EventTimeFinder, type TimeMode } from '../../lib/parsers/event-time/finder.js';
import { findTimeZone, type TimeZone } from '../../lib/parsers/time/time-zone.js';
import { TimeParser } from '../../lib/parsers/time/time.js';

export interface TimeSetting {
  /** With a mode, a record that comes without a time gets the one in its line. */
  readonly mode?: TimeMode | 'none' | undefined;
  /** This mode applies unless the topic has one. */
  readonly defaultMode?: TimeMode | undefined;
  /** The name of the time zone for times that state none. */
  readonly zone?: string | undefined;
  /** The time of the records that come without one, as the sender has written it. */
  readonly given?: string | undefined;
}

export interface Timing extends TimeSetting {
  readonly nowMs: number;
}

/** Describes a request whose records do not keep the text of their times, so that only the times may tell them apart. */
export interface TakenTimes {
  /** The name of the time field has overruled this zone of the request with UTC. Earlier releases read the times in it. */
  readonly overruledZone?: string | undefined;
}

/** Since September 2001 a count of nanoseconds has 19 digits, so the length of a count tells its unit. */
const usualNanosMin = 10n ** 18n;
const usualHighMin = Number(usualNanosMin >> 32n);
const clockSkewMs = 3_600_000;
const timeWithoutZone = /^\d{4}-\d\d-\d\d[T ][\d:.,]+$/;
const zonesMax = 64;
const zones = new Map<string, TimeZone | undefined>();

/** Zones are cached, because making one costs more than a small request does. */
export function zoneNamed(name: string): TimeZone | undefined {
  if (zones.size > zonesMax) zones.clear();
  if (!zones.has(name)) zones.set(name, findTimeZone(name));
  return zones.get(name);
}

export class RecordTimes {
  readonly finder: EventTimeFinder;
  readonly isAuto: boolean;
  /** Neither the request nor the topic says whether to look for times. */
  readonly isUnset: boolean;
  readonly given: Buffer | undefined;
  /** The time that `read` has found, as the two words of a count of nanoseconds. */
  low = 0;
  high = 0;
  /** The reason why `read` or `ofCount` last failed. */
  problem = '';
  /** The reason why the time that `read` has found may be wrong. */
  doubt: string | undefined;
  taken: TakenTimes | undefined;
  readonly #zone: string | undefined;
  readonly #parser: TimeParser | undefined;
  readonly #usualHighMax: number;

  constructor({ nowMs, mode: asked, zone, given }: Timing) {
    const mode = asked === 'none' ? undefined : asked;
    this.isUnset = asked === undefined;
    this.given = given === undefined ? undefined : Buffer.from(given);
    this.finder = new EventTimeFinder({ nowMs, mode, zone: zone === undefined ? undefined : zoneNamed(zone) });
    this.isAuto = mode !== undefined;
    this.#zone = zone;
    // The parser is much faster than the finder, but only the finder follows a zone through a repeated hour.
    this.#parser = zone === undefined ? new TimeParser() : undefined;
    this.#usualHighMax = ((nowMs + clockSkewMs) * 1e6) / 2 ** 32;
  }

  /** Whether the upper word of a time shows that it is plausible, so that it needs no further check. */
  isUsual(high: number): boolean {
    return high > usualHighMin && high < this.#usualHighMax;
  }

  /** Whether `read` would take a time with this upper word just as `TimeParser` gives it. */
  takesAsParsed(high: number): boolean {
    return this.#parser !== undefined && this.isUsual(high);
  }

  /** Notes that the time fields are taken out of the records. */
  takeFields(areUtc: boolean): void {
    this.taken ??= { overruledZone: areUtc ? this.#zone : undefined };
  }

  /** Reads the value of a field that is known to be the time. */
  read(bytes: Buffer, start: number, end: number, isUtc = false): boolean {
    const parser = this.#parser;
    const reader = parser?.parse(bytes, start, end) && this.isUsual(parser.high) ? parser : this.finder;
    if (reader !== parser && !this.finder.readValue(bytes, start, end, isUtc)) {
      this.problem = this.finder.problem ?? 'the time is empty';
      return false;
    }
    this.doubt = reader === parser ? undefined : this.finder.problem;
    if (this.taken?.overruledZone !== undefined && !timeWithoutZone.test(bytes.toString('latin1', start, end)))
      this.taken = {};
    this.low = reader.low;
    this.high = reader.high;
    return true;
  }

  /**
   * Parses an implausible time if it is written as a date, which may be intended. A number is more likely to be in the
   * wrong unit.
   */
  ofWrittenDate(text: string): bigint | undefined {
    const parser = new TimeParser();
    const bytes = Buffer.from(text);
    return !/^[\d.e+]+$|^-/i.test(text) && parser.parse(bytes, 0, bytes.length, this.finder.clock)
      ? parser.nanos
      : undefined;
  }

  /**
   * Converts a count to nanoseconds. The count should be in that unit already, but senders also use larger ones.
   * Returns undefined if no unit gives a plausible time.
   */
  ofCount(count: bigint): bigint | undefined {
    const { nowMs } = this.finder;
    const problem = absurdTime(count, nowMs);
    if (problem === undefined) return count;
    this.problem = BigInt.asIntN(64, count) === count ? problem : `the time ${count} is out of range; check its unit`;
    return [count * 1000n, count * 1_000_000n, count * 1_000_000_000n].find(
      (nanos) => nanos >= usualNanosMin && absurdTime(nanos, nowMs) === undefined,
    );
  }
}
