/**
 * Completes times that lack their offset or their year. Every parser asks the clock of its log, so that all of them
 * follow the same rules (docs/send/time.md).
 */
import { rareZoneOffsetsMs, zoneOffsetsMs, type TimeZone } from '../../base/calendar-time.js';
import { minuteMs, hourMs } from '../../base/units.js';

const quarterMs = 15 * minuteMs;
/** Unset clocks, zero values and numbers in the wrong unit all give times before this one. */
export const earliestMs = Date.UTC(1980, 0, 2);
/** A writer's clock, or its zone, may be ahead of ours. */
export const aheadMsMax = 48 * hourMs;
/** Zones differ by more, so two times that are this close belong to the same moment. */
export const closeMs = 10 * minuteMs;
export const halfYearMs = 183 * 24 * hourMs;
/** A container runtime or the journal takes a line within this time. */
const captureMs = 5000;
const offsetMsMax = 14 * hourMs;
const shownTwice = 'the time may be an hour early: clocks showed it twice; let the writer log its offset';
export const wentBack =
  'the lines above may be a year late: the dates have no year, and go back here; let the writer log the year';

/** The state that a clock must keep around the hour that is shown twice. */
export interface ClockMemory {
  readonly lastMs: number;
  readonly isPassUnknown: boolean;
}

export class LogClock {
  /** The zone of times that name none. Default: UTC. */
  zone: TimeZone | undefined;
  nowMs: number;
  /** The modification time of the log's file. */
  writtenMs: number | undefined;
  /** The time at which a container runtime or the journal took the current line. */
  capturedMs: number | undefined;
  /** The lines are messages that have just arrived. */
  isLive = false;
  /** The format or the field of the current time is defined to be in UTC. */
  isUtc = false;
  /** The reason why a result may be wrong. The caller clears it before each line. */
  doubt: string | undefined;
  /** The time of the line before, or NaN. */
  lastMs = NaN;
  #isPassUnknown = false;
  #isNearChange = false;

  constructor(zone: TimeZone | undefined, nowMs: number) {
    this.zone = zone;
    this.nowMs = nowMs;
  }

  /** A date without a year is the last such day up to this time. */
  get latestDateMs(): number {
    const writtenMs = this.capturedMs ?? this.writtenMs ?? 0;
    return (writtenMs < earliestMs ? this.nowMs : Math.min(this.nowMs, writtenMs)) + aheadMsMax;
  }

  get memory(): ClockMemory | undefined {
    return this.#isNearChange ? { lastMs: this.lastMs, isPassUnknown: this.#isPassUnknown } : undefined;
  }

  set memory(memory: ClockMemory | undefined) {
    this.#isNearChange = memory !== undefined;
    this.#isPassUnknown = memory?.isPassUnknown ?? false;
    this.lastMs = memory?.lastMs ?? NaN;
  }

  /** Whether a line with this time has just been written or captured. */
  isPresent(atMs: number): boolean {
    return Math.abs(atMs - (this.capturedMs ?? this.nowMs)) <= closeMs;
  }

  /** Returns the instant of a time without an offset; `wallMs` is that time read as UTC. */
  local(wallMs: number, zone: TimeZone | undefined = this.zone): number {
    if (this.isUtc && zone === this.zone) return wallMs;
    return (this.lastMs = this.#byCapture(wallMs) ?? (zone === undefined ? wallMs : this.#inZone(wallMs, zone)));
  }

  /** Returns the instant of a time with its zone's name, or NaN if the name is unknown or stays ambiguous. */
  named(wallMs: number, name: string): number {
    const { zone } = this;
    const offsetsMs = zoneOffsetsMs(name);
    if (offsetsMs.length === 0) return zone !== undefined && isCalled(zone, name) ? this.local(wallMs) : NaN;
    const localMs = zone?.(wallMs);
    // The later instant is that of the second pass through a repeated hour.
    const isLocal = (offsetMs: number): boolean =>
      zone !== undefined && (wallMs - offsetMs === localMs || wallMs - offsetMs === laterInstant(wallMs, zone));
    const isPresent = (offsetMs: number): boolean => this.isPresent(wallMs - offsetMs);
    const isTimed = this.isLive || this.capturedMs !== undefined;
    const rareMs = rareZoneOffsetsMs(name).find(
      (offsetMs) => (isTimed && isPresent(offsetMs)) || (zone && isLocal(offsetMs) && isCalled(zone, name)),
    );
    const usualMs =
      offsetsMs.length === 1
        ? offsetsMs[0]
        : ((isTimed ? offsetsMs.find(isPresent) : undefined) ?? offsetsMs.find(isLocal));
    const atMs = wallMs - (rareMs ?? usualMs ?? NaN);
    return Number.isNaN(atMs) ? NaN : (this.lastMs = atMs);
  }

  /** Works like `named`, but falls back on the log's zone. */
  namedOrGuessed(wallMs: number, name: string): number {
    const atMs = this.named(wallMs, name);
    return Number.isNaN(atMs) ? this.guess(wallMs, name) : atMs;
  }

  /**
   * Checks a time whose year was supplied, before it is completed. A log of more than a year seems to jump back, unless
   * `writtenMs` follows its years.
   */
  checkYear(wallMs: number): void {
    if (this.lastMs - wallMs > halfYearMs && this.capturedMs === undefined) this.doubt = wentBack;
  }

  /** Reads a time in the log's zone although it may name another one. Only the present can confirm that. */
  guess(wallMs: number, name: string): number {
    const atMs = this.local(wallMs);
    const kind = zoneOffsetsMs(name).length === 0 ? 'unknown' : 'ambiguous';
    if (!this.isPresent(atMs))
      this.doubt = `the time may be wrong: the zone ${name} is ${kind}; set the log's time zone, or let its writer log in UTC`;
    return atMs;
  }

  /** A container often has another zone than its host. Unless a zone is given, the time of capture shows the offset. */
  #byCapture(wallMs: number): number | undefined {
    if (this.capturedMs === undefined || this.zone?.id !== 'local') return undefined;
    const offsetMs = Math.round((wallMs - this.capturedMs) / quarterMs) * quarterMs;
    const fits = Math.abs(offsetMs) <= offsetMsMax && Math.abs(wallMs - offsetMs - this.capturedMs) <= captureMs;
    return fits ? wallMs - offsetMs : undefined;
  }

  /** Clocks show one hour twice each autumn. A log that steps back within it, or is written now, is in the second pass. */
  #inZone(wallMs: number, zone: TimeZone): number {
    const earlierMs = zone(wallMs);
    const wasUnknown = this.#isPassUnknown;
    this.#isPassUnknown = false;
    this.#isNearChange = zone(wallMs + 2 * hourMs) - earlierMs > 2 * hourMs;
    const laterMs = this.#isNearChange ? laterInstant(wallMs, zone) : earlierMs;
    if (laterMs === earlierMs) return earlierMs;
    if (this.isPresent(laterMs)) return laterMs;
    if (this.isPresent(earlierMs) || laterMs > this.latestDateMs - aheadMsMax + closeMs) return earlierMs;
    const stepMs = earlierMs - this.lastMs;
    if (stepMs < -closeMs && this.lastMs - laterMs <= closeMs) return laterMs;
    // The first pass is shown by a line shortly before, which is itself beyond doubt.
    this.#isPassUnknown = wasUnknown || !(stepMs >= -minuteMs && stepMs < hourMs);
    if (this.#isPassUnknown) this.doubt = shownTwice;
    return earlierMs;
  }
}

/** Returns the last instant at which the zone's clocks showed the time. A few zones go back by half an hour. */
function laterInstant(wallMs: number, zone: TimeZone): number {
  const earlierMs = zone(wallMs);
  const shiftMs = zone(wallMs + 2 * hourMs) - 2 * hourMs - earlierMs;
  return shiftMs > 0 && zone(wallMs + shiftMs) === earlierMs + 2 * shiftMs ? earlierMs + shiftMs : earlierMs;
}

const utcWord =
  /(?<![a-z])(?:utc|gmt)(?![a-z])|(?:Utc|Gmt)(?![a-z])|(?<![A-Z])(?:UTC|GMT)|UTC(?![A-Z])|^utc(?:time|date)/;
/** `UTC+8` is another zone, and by a convention of MySQL schemas `gmt_create` and `gmt_modified` hold local times. */
const notUtc = /(?:utc|gmt) ?[+-] ?0?[1-9]|^gmt_?(?:creat|modif)/i;

/** Whether the name of a field says that its time is in UTC, as `UtcTime` and `Time (GMT)` do. */
export function namesUtc(field: string): boolean {
  return utcWord.test(field) && !notUtc.test(field);
}

/** The languages whose names of zones event-time/stamps.ts finds. */
const languages = ['en', 'de', 'fr', 'zh', 'ja'];
const namesOfZones = new WeakMap<TimeZone, ReadonlySet<string>>();

/** Whether the zone has this name, spelled out or as its English initials. */
function isCalled(zone: TimeZone, name: string): boolean {
  let names = namesOfZones.get(zone);
  if (names === undefined) namesOfZones.set(zone, (names = new Set(zone.id === undefined ? [] : namesOf(zone.id))));
  return names.has(name.toLowerCase().replaceAll('’', "'"));
}

function* namesOf(id: string): Generator<string> {
  for (const language of languages)
    for (const timeZoneName of ['long', 'longGeneric'] as const) {
      const format = new Intl.DateTimeFormat(language, { timeZoneName, ...(id !== 'local' && { timeZone: id }) });
      for (const month of [0, 6]) {
        const name = format.formatToParts(Date.UTC(2025, month)).find(({ type }) => type === 'timeZoneName')?.value;
        if (name === undefined) continue;
        yield name.toLowerCase().replaceAll('’', "'");
        if (language === 'en') yield name.replaceAll(/[^A-Z]/g, '').toLowerCase();
      }
    }
}
