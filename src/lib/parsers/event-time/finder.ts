/** Finds when a line's event happened. Every ingest path uses this class; docs/send/time.md has its rules. */
import { zoneOffsetsMs } from '../../base/calendar-time.js';
import { dayMs } from '../../base/units.js';
import { skipBlanks } from '../common/fields.js';
import { aheadMsMax, closeMs, earliestMs, LogClock, namesUtc, type ClockMemory } from '../common/log-clock.js';
import { offsetSeconds, TimeParser } from '../time/time.js';
import { findTimeZone, type TimeZone } from '../time/time-zone.js';
import { dateOrders, readDate, type DateOrder, type DateReading } from './dates.js';
import { cellOf, isPartOfEntry, Likeness, likenessOfFields, likenessOfStamp } from './entries.js';
import {
  asBytes,
  decoded,
  hasSeveralStamps,
  findStamp,
  isMention,
  isWholeValue,
  mayBeAfternoon,
  type TimestampMatch,
} from './stamps.js';
import { isW3cDirective, timeCell, timeColumnBelow, type TimeColumn } from './time-column.js';
import { jsonTimeFields, logfmtTimeFields, timeOfObject, type TimeField } from './time-fields.js';
import { findUnknownStamp } from './unknown-stamps.js';

export { timeKeys } from './time-fields.js';

/** `dmy`, `mdy` and `ymd` work like `auto`, and also say how to read a date such as 03/04/2026. */
export const timeModes = ['auto', ...dateOrders] as const;
export type TimeMode = (typeof timeModes)[number];
/** A sender may also give `none`, which overrides the topic's setting. */
export const timeChoices = [...timeModes, 'none'] as const;

export interface EventTimeOptions {
  /** The zone of times that name none. Default: UTC. */
  readonly zone?: TimeZone | undefined;
  readonly mode?: TimeMode | undefined;
  readonly nowMs: number;
}

/** The state that a finder has learned from earlier lines, which can be copied between threads. */
export interface EventTimeMemory {
  readonly low: number;
  readonly high: number;
  readonly foundMs: number | undefined;
  readonly wasJson: boolean;
  readonly column?: TimeColumn | undefined;
  readonly isUtc?: true | undefined;
  readonly clock?: ClockMemory | undefined;
  readonly likeness?: number | undefined;
  readonly cell?: string | undefined;
  readonly orders: readonly (readonly [form: string, orders: readonly DateOrder[]])[];
}

/** A line's own time is part of its header. */
const headBytes = 256;
const valueBytesMax = 100;
const namedZonesMax = 32;
// oxlint-disable-next-line no-control-regex -- colour codes begin with ESC
const decoration = /^\xef\xbb\xbf|\x1b\[[\d;]*m/g;
/** A level that is aligned to the right, as by `%5p` of Log4j, does not make its line an indented one. */
const levelPadding = /^ {1,8}(?=(?:\d+ +)?(?:TRACE|DEBUG|FINE|INFO|NOTICE|WARN|WARNING|ERROR|SEVERE|FATAL|CRITICAL)\b)/;
const leadingEpoch =
  /^(?:[^\w\s]{1,2} ?|(?:node=\S+ )?type=\S+ msg=audit\()?([12]\d{9}(?:\.\d+|(?:\d{3}){0,3}))(?![\w.-])/;
/** The simple format of winston has the level, the message, and then the other fields as JSON. */
const winstonLevel = /^(?:error|warn|info|http|verbose|debug|silly): /;
/** These abbreviations of zones are words too, with which a message may begin. */
const wordOrZone = /^(?:AMT|ART|COT|GST|MET|PET|SST|VET|WIT)$/;
const utcName = /^(?:Coordinated Universal Time|Greenwich Mean Time|Koordinierte Weltzeit)$/;
const leadingDate = /^\[?(\d{4}[-/]\d\d[-/]\d\d(?: ?\S{1,20})?)/;

const dateInMessage = "the line's date is taken for a part of the message, so it has the time of the line before";
const changedHeader = 'the time may be that of another column: the header may have changed, and names no time';
const unknownHalf = 'the time may be 12 hours early: the word after it may stand for PM; let the writer log in English';

/** Says why no event can have this time, or returns undefined. */
export function absurdTime(nanos: bigint, nowMs: number): string | undefined {
  return absurdity(Number(nanos) / 1e6, nowMs);
}

/**
 * Whether an absurd count that a protocol states stays the record's time, beside its mark. Counts in the wrong unit end up in 1970 or
 * before; any other may be what the sender means.
 */
export function mayBeMeant(nanos: bigint): boolean {
  return nanos >= BigInt(Date.UTC(1971, 0)) * 1_000_000n && nanos < 2n ** 63n;
}

function absurdity(atMs: number, nowMs: number): string | undefined {
  if (atMs >= earliestMs && atMs <= nowMs + aheadMsMax) return undefined;
  const what = atMs < earliestMs ? 'before 1980' : 'more than two days ahead';
  return `the time ${new Date(atMs).toJSON()} is ${what}; check the writer's clock and the unit`;
}

/** One finder serves one file, request or connection, because it remembers the lines before. */
export class EventTimeFinder {
  readonly clock: LogClock;
  /** The time that was found last, in nanoseconds since the Unix epoch, as the two words of a 64-bit integer. */
  low = 0;
  high = 0;
  /** The reason for the last failure, or why the time that was found may be wrong. A line may also simply have none. */
  problem: string | undefined;
  readonly #mode: TimeMode;
  readonly #parser = new TimeParser();
  readonly #namedZones = new Map<string, TimeZone | undefined>();
  /** For each form of date, the orders that fit all its dates so far. */
  #orders = new Map<string, readonly DateOrder[]>();
  #date = { text: '', latestDays: 0, readings: [] as readonly DateReading[] };
  /** The value of `nowMs` when a time was last found, or undefined if continuation lines have none to inherit. */
  #foundMs: number | undefined;
  #wasJson = false;
  #column: TimeColumn | undefined;
  /** The log's format is defined to be in UTC. */
  #isUtc = false;
  /** The `Likeness` of the lines that have begun this log's entries. */
  #likeness: number = Likeness.message;
  /** The cell in which those lines have their time; see `cellOf`. */
  #cell: string | undefined;
  /** The head of the current line, and its timestamp, if its time was looked for there. */
  #head = '';
  #stamp: TimestampMatch | undefined;

  constructor({ zone, mode = 'auto', nowMs }: EventTimeOptions) {
    this.clock = new LogClock(zone, nowMs);
    this.#mode = mode;
  }

  /** The current time, which decides which times are implausible and supplies a missing year. */
  get nowMs(): number {
    return this.clock.nowMs;
  }

  set nowMs(nowMs: number) {
    this.clock.nowMs = nowMs;
  }

  /** A file's modification time is a better guide to a missing year. */
  get writtenMs(): number | undefined {
    return this.clock.writtenMs;
  }

  set writtenMs(writtenMs: number | undefined) {
    this.clock.writtenMs = writtenMs;
  }

  get nanos(): bigint {
    return (BigInt(this.high) << 32n) | BigInt(this.low);
  }

  /** The time that a continuation line takes. */
  get previous(): bigint | undefined {
    return this.#canContinue() ? this.nanos : undefined;
  }

  set previous(nanos: bigint | undefined) {
    if (nanos === this.previous) return;
    this.#foundMs = nanos === undefined ? undefined : this.nowMs;
    this.low = Number(BigInt.asUintN(32, nanos ?? 0n));
    this.high = Number((nanos ?? 0n) >> 32n);
  }

  get memory(): EventTimeMemory {
    return {
      low: this.low,
      high: this.high,
      foundMs: this.#foundMs,
      wasJson: this.#wasJson,
      column: this.#column,
      isUtc: this.#isUtc || undefined,
      clock: this.clock.memory,
      likeness: this.#likeness,
      cell: this.#cell,
      orders: [...this.#orders],
    };
  }

  set memory({ low, high, foundMs, wasJson, column, isUtc, clock, likeness, cell, orders }: EventTimeMemory) {
    this.#cell = cell;
    this.#isUtc = isUtc ?? false;
    this.clock.memory = clock;
    this.#likeness = likeness ?? Likeness.message;
    this.#column = column;
    this.low = low;
    this.high = high;
    this.#foundMs = foundMs;
    this.#wasJson = wasJson;
    this.#orders = new Map(orders);
    this.#date.text = '';
  }

  /** Whether a header has named the column of the time. A later header may name another. */
  get isInTable(): boolean {
    return this.#column !== undefined;
  }

  /**
   * Takes over the zone, the column and the order of dates from a finder that has read the beginning of the same log.
   * @param hasGap that finder has not read all lines above, so it may have missed a header
   */
  takeFormat(above: EventTimeFinder, hasGap: boolean): void {
    this.#isUtc = above.#isUtc;
    this.#column = above.#column && hasGap ? { ...above.#column, isDoubted: true } : above.#column;
    this.#orders = above.#orders;
  }

  /**
   * Looks in JSON, logfmt or plain text. A continuation line takes the time before it. If the clock has the line's time
   * of capture, such a line is said to have none, so that the caller uses that time.
   */
  findInLine(bytes: Buffer, start: number, lineEnd: number): boolean {
    // `append` and the HTTP API keep the CR of a line.
    const end = lineEnd > start && bytes[lineEnd - 1] === 0x0d ? lineEnd - 1 : lineEnd;
    const { clock, low, high } = this;
    const foundMs = this.#foundMs;
    const hasEntry = this.#hasEntry();
    const entryMs = clock.capturedMs ?? msOf(this);
    this.#begin(this.#isUtc);
    const first = skipBlanks(bytes, start, end);
    const second = skipBlanks(bytes, first + 1, end);
    const isJson = first < end && bytes[first] === 0x7b && (second >= end || bytes[second] !== 0x27);
    const isFound = isJson
      ? this.#readFields(jsonTimeFields(bytes, first, end), true)
      : this.#findInText(bytes, start, end);
    if (!hasEntry) {
      this.#likeness = Likeness.message;
      this.#cell = undefined;
    }
    // An object among objects is an event of its own, and continues nothing.
    const isEvent = isJson && (this.#wasJson || clock.capturedMs !== undefined);
    if ((isFound || this.problem !== undefined) && !isEvent) {
      const stepMs = isFound ? msOf(this) - entryMs : NaN;
      if (this.#isInMessage(bytes, start, end, isJson, stepMs)) {
        [this.low, this.high, this.#foundMs, clock.lastMs] = [low, high, foundMs, entryMs];
        const isCaptured = clock.capturedMs !== undefined;
        this.problem = isCaptured ? undefined : dateInMessage;
        return !isCaptured;
      }
    }
    if (isFound) {
      this.#wasJson = isJson;
      return true;
    }
    if (this.problem !== undefined || isEvent) this.#foundMs = undefined;
    return clock.capturedMs === undefined && this.#canContinue();
  }

  /** Reads the value of a field that is known to be the time. */
  readValue(bytes: Buffer, start: number, end: number, isUtc = false): boolean {
    this.#begin(isUtc);
    const isObject = start < end && bytes[start] === 0x7b;
    const written = bytes.toString('utf8', start, Math.min(end, start + valueBytesMax + 1));
    return this.#readText((isObject && timeOfObject(bytes, start, end)) || written);
  }

  #begin(isUtc: boolean): void {
    this.problem = this.clock.doubt = this.#stamp = undefined;
    this.#head = '';
    this.clock.isUtc = isUtc;
  }

  /** Without a bound, one dated banner would give its time to all that a program prints for months. */
  #canContinue(): boolean {
    return this.#foundMs !== undefined && this.nowMs - this.#foundMs <= closeMs;
  }

  /** Whether a time is known that a line without one of its own would get. */
  #hasEntry(): boolean {
    return this.clock.capturedMs !== undefined || this.#canContinue();
  }

  /** Judges the date that was just read, and learns from it how the log's entries begin. */
  #isInMessage(bytes: Buffer, start: number, end: number, isJson: boolean, stepMs: number): boolean {
    const isCaptured = this.clock.capturedMs !== undefined;
    const entryLikeness = isCaptured ? Likeness.header : this.#likeness;
    if (entryLikeness === Likeness.header && Math.abs(stepMs) <= closeMs) return false;
    const isFound = !Number.isNaN(stepMs);
    const stamp = this.#stamp;
    const likeness = stamp
      ? likenessOfStamp(this.#head, stamp)
      : isJson || this.#head.includes('=')
        ? likenessOfFields(bytes.toString('latin1', start, Math.min(end, start + 4 * headBytes)))
        : Likeness.header;
    // A time of capture is never far from the truth, so any doubt is enough to prefer it.
    if (isCaptured)
      return stamp !== undefined && likeness < entryLikeness && (isFound || likeness === Likeness.message);
    const cell = stamp && cellOf(this.#head, stamp);
    const isRow = cell !== undefined && cell === this.#cell;
    const isPresent = isFound && this.clock.isPresent(msOf(this));
    if (!isRow && !isPresent && isPartOfEntry(likeness, entryLikeness, stepMs)) return true;
    if (isFound && likeness >= entryLikeness) {
      this.#likeness = likeness;
      this.#cell = cell ?? this.#cell;
    }
    return false;
  }

  #findInText(bytes: Buffer, start: number, end: number): boolean {
    const column = this.#column;
    const cell = column && timeCell(column, bytes, start, end);
    if (cell) {
      this.clock.isUtc ||= column.isUtc === true;
      if (this.#readText(cell)) {
        if (column.isDoubted && hasSeveralStamps(bytes, start, end)) this.problem ??= changedHeader;
        return true;
      }
      // The column may hold a duration, or a time of day whose date stands before it.
      if (findStamp(cell) !== undefined) return false;
    }
    this.problem = undefined;
    const written = bytes.toString('latin1', start, Math.min(end, start + headBytes));
    const lineEnd = written.indexOf('\n', 1);
    const line = lineEnd < 0 ? written : written.slice(0, lineEnd);
    const plain = line.startsWith('\xef') || line.includes('\x1b') ? line.replace(decoration, '') : line;
    const head = plain.startsWith(' ') ? plain.replace(levelPadding, '') : plain;
    const found = findStamp(head);
    const stamp = found === undefined || isMention(head, found) ? undefined : found;
    if (head.startsWith('#') && isW3cDirective(head)) this.#isUtc = true;
    if (this.#readLeadingEpoch(head, stamp)) return true;
    this.#head = head;
    this.#stamp = stamp;
    if (stamp !== undefined) {
      if (!this.#readStamp(stamp, true)) return false;
      if (mayBeAfternoon(head, stamp)) this.problem ??= unknownHalf;
      if (column?.isDoubted && hasSeveralStamps(bytes, start, end)) this.problem ??= changedHeader;
      return true;
    }
    if (/^\s/.test(head) && this.#hasEntry()) return false;
    this.#column = timeColumnBelow(head, column);
    if (head.includes('=') && this.#readFields(logfmtTimeFields(bytes, start, end), /^[\w.@-]+=/.test(head)))
      return true;
    // Tools such as `docker compose logs` put a name before each line.
    const prefix = /^(?:\xef\xbb\xbf|\S+ +(?:\| )?)(?=\{")/.exec(written)?.[0];
    if (prefix !== undefined) return this.#readFields(jsonTimeFields(bytes, start + prefix.length, end), false);
    const fieldsAt = winstonLevel.test(head) ? bytes.subarray(start, end).lastIndexOf(' {"') : -1;
    if (fieldsAt >= 0) return this.#readFields(jsonTimeFields(bytes, start + fieldsAt + 1, end), false);
    const unknown = findUnknownStamp(head, found !== undefined);
    const date = unknown ?? leadingDate.exec(head)?.[1];
    if (date === undefined || !(unknown !== undefined || date.includes(':') || !this.#hasEntry())) return false;
    this.#head = '';
    return this.#failToRead(decoded(date));
  }

  /** The number wins over a date because it needs no zone. It is an id if a full date contradicts it. */
  #readLeadingEpoch(head: string, stamp: TimestampMatch | undefined): boolean {
    const digits = leadingEpoch.exec(head)?.[1];
    if (digits === undefined || !this.#parser.parse(Buffer.from(digits))) return false;
    const atMs = msOf(this.#parser);
    const agrees = ({ days }: DateReading): boolean => Math.abs(days + 0.5 - atMs / dayMs) < 1.5;
    if (stamp !== undefined && !readDate(stamp.date, atMs / dayMs + 2).some(agrees)) return false;
    return absurdity(atMs, this.nowMs) === undefined && this.#accept(atMs);
  }

  /** If a field holds something else, such as a duration, the next one is tried. */
  #readFields(fields: readonly TimeField[], reportsProblem: boolean): boolean {
    let problem: string | undefined;
    for (const { key, text, isSure } of fields) {
      this.clock.isUtc = this.#isUtc || namesUtc(key);
      if (this.#readText(text)) return true;
      if (reportsProblem && (isSure || /\d:\d\d/.test(text))) problem ??= `field ${key}: ${this.problem}`;
    }
    this.problem = problem;
    return false;
  }

  #readText(written: string): boolean {
    if (written.length > valueBytesMax) return this.#failToRead(`${written.slice(0, 40)}...`);
    const text = written.trim().replace(/[\u00a0\u202f]/g, ' ');
    const isDateAlone = /^(?:\d{1,4}[-/.]\d\d?[-/.]\d{1,4}|(?:19|20)\d{6})$/.test(text);
    const whole = isDateAlone ? `${text} 00:00:00` : asBytes(text);
    const stamp = findStamp(whole);
    if (stamp !== undefined && isWholeValue(whole, stamp)) return this.#readStamp(stamp, false);
    // .NET wraps a count of milliseconds in /Date()/.
    const bytes = Buffer.from(/^\/Date\((\d+)(?:[+-]\d{4})?\)\/$/.exec(text)?.[1] ?? text);
    return this.#parser.parse(bytes, 0, bytes.length, this.clock)
      ? this.#accept(msOf(this.#parser))
      : this.#failToRead(text);
  }

  /** @param isInText whether other words may follow the time */
  #readStamp(stamp: TimestampMatch, isInText: boolean): boolean {
    const { seconds, text } = stamp;
    const readings = this.#readingsOf(stamp.date);
    if (seconds === undefined || readings.length === 0) {
      const order = this.#mode === 'auto' || seconds === undefined ? '' : ` in the order ${this.#mode}`;
      return this.#fail(`the time "${decoded(text)}" does not exist${order}`);
    }
    const reading = readings.length === 1 ? readings[0] : this.#choose(readings, seconds, stamp.zone, isInText);
    if (reading === undefined) {
      const orders = readings.map(({ order }) => order).join(' or ');
      return this.#fail(`the date "${stamp.date}" is ambiguous; give its order, ${orders}, in place of auto`);
    }
    const wallMs = reading.days * dayMs + seconds * 1000;
    if (reading.lacksYear) this.clock.checkYear(wallMs);
    const atMs = this.#instantOf(wallMs, stamp.zone, isInText);
    if (Number.isNaN(atMs))
      return this.#fail(
        `the zone of the time "${decoded(text)}" is unknown or ambiguous; set the time zone of this log`,
      );
    this.#parser.set(atMs / 1000, stamp.nanos);
    return this.#accept(atMs);
  }

  /** Returns the day that all readings share, or else the one that puts the time in the present. */
  #choose(
    readings: readonly DateReading[],
    seconds: number,
    zone: string | undefined,
    isInText: boolean,
  ): DateReading | undefined {
    if (readings.every(({ days }) => days === readings[0]?.days)) return readings[0];
    const { clock } = this;
    const { memory, lastMs } = clock;
    return readings.find(({ days }) => {
      const atMs = this.#instantOf(days * dayMs + seconds * 1000, zone, isInText);
      // A try must leave no trace in the clock.
      [clock.memory, clock.lastMs, clock.doubt] = [memory, lastMs, undefined];
      return clock.isPresent(atMs);
    });
  }

  /** Leaves out the readings that the given order, the present or the earlier dates of the log rule out. */
  #readingsOf(text: string): readonly DateReading[] {
    const { nowMs } = this;
    const latestDays = Math.floor(this.clock.latestDateMs / dayMs);
    if (this.#date.text === text && this.#date.latestDays === latestDays) return this.#date.readings;
    let readings = readDate(text, latestDays);
    const narrow = (fits: (reading: DateReading) => boolean): void => {
      if (readings.some(fits)) readings = readings.filter(fits);
    };
    if (this.#mode !== 'auto') readings = readings.filter(({ order = this.#mode }) => order === this.#mode);
    else if (readings[0]?.order !== undefined) {
      narrow(({ days }) => days * dayMs <= nowMs + aheadMsMax);
      const form = text.replaceAll(/\d\d?/g, '0');
      const earlier = this.#orders.get(form) ?? dateOrders;
      const fitting = earlier.filter((order) => readings.some((reading) => reading.order === order));
      this.#orders.set(form, fitting);
      narrow(({ order }) => order !== undefined && fitting.includes(order));
    }
    this.#date = { text, latestDays, readings };
    return readings;
  }

  /** Returns NaN for a zone that is unknown, or that has several meanings of which none is the log's zone. */
  #instantOf(wallMs: number, zone: string | undefined, isInText: boolean): number {
    const { clock } = this;
    if (zone === undefined) return clock.local(wallMs);
    if (zone === 'Z') return wallMs;
    if (zone.startsWith('+') || zone.startsWith('-')) {
      const padded = zone.length === 2 || zone[2] === ':' ? `${zone[0]}0${zone.slice(1)}` : zone;
      return wallMs - (offsetSeconds(Buffer.from(padded), 0, padded.length) ?? NaN) * 1000;
    }
    if (zone.includes('/')) {
      const zones = this.#namedZones;
      if (!zones.has(zone) && zones.size < namedZonesMax) zones.set(zone, findTimeZone(zone));
      return zones.get(zone) === undefined ? NaN : clock.local(wallMs, zones.get(zone));
    }
    const name = decoded(zone);
    if (utcName.test(name)) return wallMs;
    const localMs = clock.zone?.(wallMs) ?? wallMs;
    if (isInText && wordOrZone.test(name) && !zoneOffsetsMs(name).includes(wallMs - localMs))
      return clock.guess(wallMs, name);
    const atMs = clock.named(wallMs, name);
    // An unknown name may stand for the log's zone, unless that is UTC, which may be only the default.
    const mayBeLocal = Number.isNaN(atMs) && zoneOffsetsMs(name).length === 0 && localMs !== wallMs;
    return mayBeLocal ? clock.guess(wallMs, name) : atMs;
  }

  /** Takes the time that the parser holds. */
  #accept(atMs: number): boolean {
    this.problem = absurdity(atMs, this.nowMs);
    if (this.problem !== undefined) return false;
    this.low = this.#parser.low;
    this.high = this.#parser.high;
    this.#foundMs = this.nowMs;
    this.clock.lastMs = atMs;
    this.problem = this.clock.doubt;
    return true;
  }

  #failToRead(text: string): false {
    return this.#fail(`the time "${text}" cannot be read; write it as in 2026-01-31T12:00:00Z`);
  }

  #fail(problem: string): false {
    this.problem = problem;
    return false;
  }
}

function msOf({ low, high }: { readonly low: number; readonly high: number }): number {
  return ((high | 0) * 2 ** 32 + low) / 1e6;
}
