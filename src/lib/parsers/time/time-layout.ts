/** Parses times in a layout that the user names: the directives of strptime, or the name of a common layout. */
import { FormatError, skipBlanks, skipDigits } from '../common/fields.js';
import { daysIn, daysSinceEpoch, offsetSeconds, secondsMax, TimeParser } from './time.js';
import type { LogClock } from '../common/log-clock.js';

/** Returns Unix nanoseconds, or undefined if `bytes[start, end)` does not match the layout. */
export type TimeReader = (bytes: Buffer, start: number, end: number, clock: LogClock) => bigint | undefined;

const accessLog = '%d/%b/%Y:%H:%M:%S %z';
const syslog = '%b %d %H:%M:%S';
const mail = '%a, %d %b %Y %H:%M:%S %z';
const namedLayouts: ReadonlyMap<string, string> = new Map(
  Object.entries({ clf: accessLog, syslog, rfc3164: syslog, rfc1123: mail, rfc2822: mail, ansic: `%a ${syslog} %Y` }),
);
/** The size of each unit in nanoseconds, as a power of ten. */
const epochUnits: ReadonlyMap<string, number> = new Map(
  Object.entries({ unix: 9, unix_ms: 6, unix_us: 3, unix_ns: 0 }),
);
const recognised = ['rfc3339', 'iso8601'];

/** Rewrites directives in terms of those that `compile` knows. */
const synonyms: Readonly<Record<string, string>> = {
  ...{ F: '%Y-%m-%d', T: '%H:%M:%S', X: '%H:%M:%S', D: '%m/%d/%y', R: '%H:%M', r: '%I:%M:%S %p', c: `%a ${syslog} %Y` },
  ...{ e: '%d', k: '%H', l: '%I', B: '%b', h: '%b', A: '%a', P: '%p', N: '%f', L: '%f', Z: '%z', n: ' ', t: ' ' },
};
/** The flags and widths of GNU date are accepted, and have no effect on parsing. */
const directive = /%[-_0^:]*\d?(.?)/gs;
const months = 'jan feb mar apr may jun jul aug sep oct nov dec'.split(' ').map((name) => wordOf(Buffer.from(name), 0));

/**
 * Without a layout, the common ones are recognised.
 * @throws FormatError
 */
export function timeReader(layout: string | undefined): TimeReader {
  const name = layout?.toLowerCase();
  if (name === undefined || recognised.includes(name)) return anyLayout();
  const digits = epochUnits.get(name);
  if (digits !== undefined) return (bytes, start, end) => readEpoch(bytes.toString('latin1', start, end), digits);
  const reader = new LayoutReader(compile(namedLayouts.get(name) ?? (layout as string)));
  return (bytes, start, end, clock) => reader.read(bytes, start, end, clock);
}

function anyLayout(): TimeReader {
  const parser = new TimeParser();
  const readAccessLog = timeReader(accessLog);
  const readSyslog = timeReader(syslog);
  return (bytes, start, end, clock) =>
    readAccessLog(bytes, start, end, clock) ??
    readSyslog(bytes, start, end, clock) ??
    (parser.parse(bytes, start, end, clock) ? parser.nanos : undefined);
}

function readEpoch(text: string, digits: number): bigint | undefined {
  const [, whole, fraction = ''] = /^(-?\d{1,19})(?:\.(\d{1,30}))?$/.exec(text) ?? [];
  if (whole === undefined) return undefined;
  const nanos = BigInt(whole + fraction.slice(0, digits).padEnd(digits, '0'));
  return BigInt.asIntN(64, nanos) === nanos ? nanos : undefined;
}

/** A step is the letter of a directive, a space for any blanks, or a byte that must be there. */
function compile(layout: string): (string | number)[] {
  const plain = layout.replaceAll(directive, (_, letter: string) => synonyms[letter] ?? `%${letter}`);
  const steps: (string | number)[] = [];
  for (const [text, letter] of plain.matchAll(/%(.?)|./gsu)) {
    if (letter === undefined || letter === '%') steps.push(...(/\s/.test(text) ? [' '] : Buffer.from(letter ?? text)));
    else if (/[YymbdjaHIpMSfzs]/.test(letter)) steps.push(letter);
    else throw new FormatError(`"${text}" is not a directive of a layout; write %% for a percent sign`);
  }
  const has = (letters: string): boolean => [...letters].some((letter) => steps.includes(letter));
  if (has('sj') || (has('mb') && has('d'))) {
    if (has('I') && !has('p')) throw new FormatError('%I is an hour from 1 to 12, and needs %p; or write %H');
    return steps;
  }
  const names = [...recognised, ...namedLayouts.keys(), ...epochUnits.keys()].join(', ');
  throw new FormatError(
    `it has no month and day; write it as for strptime, such as "%Y-%m-%d %H:%M:%S", or name one of ${names}`,
  );
}

class LayoutReader {
  readonly #steps: readonly (string | number)[];
  /** Seconds may have a fraction that the layout does not mention. */
  readonly #hasFraction: boolean;
  #bytes: Buffer = Buffer.alloc(0);
  #at = 0;
  #end = 0;
  /** Whether the input failed to match a step. */
  #hasFailed = false;

  constructor(steps: readonly (string | number)[]) {
    this.#steps = steps;
    this.#hasFraction = steps.includes('f');
  }

  read(bytes: Buffer, start: number, end: number, clock: LogClock): bigint | undefined {
    this.#bytes = bytes;
    this.#at = skipBlanks(bytes, start, end);
    this.#end = end;
    this.#hasFailed = false;
    let year: number | undefined;
    let zone: number | string | undefined;
    let epoch: number | undefined;
    let isAfternoon: boolean | undefined;
    let month = 1;
    let day = 1;
    let dayOfYear = 1;
    let hour = 0;
    let minute = 0;
    let second = 0;
    let nanos = 0;
    for (const step of this.#steps) {
      if (typeof step === 'number') this.#hasFailed = this.#at === end || bytes[this.#at++] !== step;
      else if (step === ' ') this.#at = skipBlanks(bytes, this.#at, end);
      else if (step === 'd') day = this.#number(2, 1, 31);
      else if (step === 'm') month = this.#number(2, 1, 12);
      else if (step === 'b') month = this.#month();
      else if (step === 'Y') year = this.#number(4, 1678, 2261);
      else if (step === 'H') hour = this.#number(2, 0, 23);
      else if (step === 'M') minute = this.#number(2, 0, 59);
      else if (step === 'S') second = this.#number(2, 0, 60);
      else if (step === 'z') zone = this.#zone();
      else if (step === 'f') nanos = this.#fraction();
      else if (step === 'y') year = 1969 + ((this.#number(2, 0, 99) + 31) % 100);
      else if (step === 'I') hour = this.#number(2, 1, 12);
      else if (step === 'p') isAfternoon = this.#isAfternoon();
      else if (step === 'j') dayOfYear = this.#number(3, 1, 366);
      else if (step === 's') epoch = this.#number(10, 0, secondsMax);
      else this.#hasFailed = this.#letters() < 3;
      if (this.#hasFailed) return undefined;
      if ((step === 'S' || step === 's') && !this.#hasFraction && this.#takePoint()) nanos = this.#fraction();
    }
    if (skipBlanks(bytes, this.#at, end) < end) return undefined;
    if (isAfternoon !== undefined && hour <= 12) hour = (hour % 12) + (isAfternoon ? 12 : 0);
    if (epoch === undefined) {
      const midnight = this.#midnight(year, month, day, dayOfYear, clock);
      if (midnight === undefined) return undefined;
      const wall = midnight + hour * 3600 + minute * 60 + second;
      if (year === undefined) clock.checkYear(wall * 1000);
      epoch = typeof zone === 'number' ? wall - zone : instantOf(wall * 1000, zone, clock) / 1000;
    }
    return BigInt(epoch) * 1_000_000_000n + BigInt(nanos);
  }

  /**
   * Returns the start of the day in seconds, as if the zone were UTC. Without a year it is the latest such day that the
   * clock allows.
   */
  #midnight(
    year: number | undefined,
    month: number,
    day: number,
    dayOfYear: number,
    clock: LogClock,
  ): number | undefined {
    if (year !== undefined) {
      if (day > daysIn(year, month) || dayOfYear > 337 + daysIn(year, 2)) return undefined;
      return (daysSinceEpoch(year, month, day) + dayOfYear - 1) * 86_400;
    }
    const latest = clock.latestDateMs / 1000;
    const latestYear = new Date(latest * 1000).getUTCFullYear();
    for (let tried = latestYear; tried >= latestYear - 4; tried -= 1) {
      const midnight = this.#midnight(tried, month, day, dayOfYear, clock);
      if (midnight !== undefined && midnight <= latest) return midnight;
    }
    return undefined;
  }

  #number(digitsMax: number, min: number, max: number): number {
    const bytes = this.#bytes;
    const start = skipBlanks(bytes, this.#at, this.#end);
    const end = (this.#at = skipDigits(bytes, start, Math.min(this.#end, start + digitsMax)));
    let value = 0;
    for (let at = start; at < end; at += 1) value = value * 10 + (bytes[at] as number) - 0x30;
    this.#hasFailed = end === start || value < min || value > max;
    return value;
  }

  #takePoint(): boolean {
    const at = this.#at;
    const byte = this.#bytes[at];
    if ((byte !== 0x2e && byte !== 0x2c) || skipDigits(this.#bytes, at + 1, this.#end) === at + 1) return false;
    this.#at += 1;
    return true;
  }

  #fraction(): number {
    const start = this.#at;
    const nanos = this.#number(9, 0, Infinity) * 10 ** (9 - (this.#at - start));
    this.#hasFailed ||= !Number.isInteger(nanos);
    this.#at = skipDigits(this.#bytes, this.#at, this.#end);
    return nanos;
  }

  /** Skips letters and returns their number. */
  #letters(): number {
    const start = this.#at;
    while (this.#at < this.#end && isLetter(this.#bytes[this.#at] as number)) this.#at += 1;
    return this.#at - start;
  }

  #month(): number {
    const start = this.#at;
    const month = this.#letters() < 3 ? 0 : months.indexOf(wordOf(this.#bytes, start)) + 1;
    this.#hasFailed = month === 0;
    return month;
  }

  #isAfternoon(): boolean {
    const start = this.#at;
    const half = this.#bytes.toString('latin1', start, start + this.#letters()).toLowerCase();
    this.#hasFailed = half !== 'am' && half !== 'pm';
    return half === 'pm';
  }

  /** Reads an offset, in seconds, or the abbreviation of a zone. */
  #zone(): number | string | undefined {
    const bytes = this.#bytes;
    const start = this.#at;
    const letters = this.#letters();
    const sign = this.#at;
    if (sign < this.#end && (bytes[sign] === 0x2b || bytes[sign] === 0x2d)) {
      this.#at = skipDigits(bytes, sign + 1, this.#end);
      if (this.#at === sign + 3 && bytes[this.#at] === 0x3a) this.#at = skipDigits(bytes, sign + 4, this.#end);
      const offset = this.#at > this.#end ? undefined : offsetSeconds(bytes, sign, this.#at);
      this.#hasFailed = offset === undefined;
      return offset;
    }
    this.#hasFailed = letters === 0 || letters > 5;
    return bytes.toString('latin1', start, sign);
  }
}

function instantOf(wallMs: number, zoneName: string | undefined, clock: LogClock): number {
  return zoneName === undefined ? clock.local(wallMs) : clock.namedOrGuessed(wallMs, zoneName);
}

function isLetter(byte: number): boolean {
  return (byte | 0x20) >= 0x61 && (byte | 0x20) <= 0x7a;
}

/** Packs three letters into a number, ignoring case. */
function wordOf(bytes: Buffer, at: number): number {
  return ((bytes[at] as number) << 16) | ((bytes[at + 1] as number) << 8) | (bytes[at + 2] as number) | 0x202020;
}
