/** The values of a template, and how they are converted and printed. */
import { parseNumber } from '../units.js';
import { formatGoTime } from './time-layout.js';

/** An integer is a bigint of 64 bits, a float a number. Lists and maps come from `fromJson`; `.` is a map too. */
export type TemplateValue =
  string | bigint | number | boolean | null | Time | TemplateValue[] | Map<string, TemplateValue>;

export class Time {
  readonly nanos: bigint;

  constructor(nanos: bigint) {
    this.nanos = nanos;
  }
}

/** A template cannot be filled in for a record. The message becomes a label of series, so it quotes no value. */
export class TemplateError extends Error {
  override readonly name = 'TemplateError';

  constructor(message: string) {
    // Every record of a scan may fail, and a stack trace costs more than the template.
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    super(message);
    Error.stackTraceLimit = stackTraceLimit;
  }
}

/** Bounds the memory and the time that the templates of a query take for one record. Lengths are in UTF-16 units. */
export class Budget {
  readonly #lengthMax: number;
  #work: number;

  /**
   * The limits depend on the stored line, so that a chain of stages that each double their input is bounded too.
   *
   * @param share the part of a record's work that is allowed
   */
  constructor(storedLineBytes: number, share = 1) {
    this.#lengthMax = 256 * 1024 + 4 * storedLineBytes;
    this.#work = 16 * share * this.#lengthMax;
  }

  /** Throws if a text of this length is too long. Callers check before they make the text, where they can. */
  allow(length: number): void {
    if (length > this.#lengthMax)
      throw new TemplateError('the template makes a text longer than 256 KiB plus four times the line');
  }

  /** Charges for one step that processes a text of this length. */
  spend(length: number): void {
    this.#work -= 32 + length;
    if (this.#work < 0) throw new TemplateError('the template takes too many steps');
  }
}

export function isTrue(value: TemplateValue): boolean {
  if (Array.isArray(value)) return value.length > 0;
  return value instanceof Map ? value.size > 0 : Boolean(value) || Number.isNaN(value);
}

/** Formats a value as Go's `%v` does. */
export function templateTextOf(value: TemplateValue): string {
  if (typeof value === 'string') return value;
  if (typeof value === 'number') return floatText(value);
  if (value === null) return '<nil>';
  if (value instanceof Time) return formatGoTime('2006-01-02 15:04:05.999999999 -0700 MST', value.nanos);
  if (Array.isArray(value)) return `[${value.map(templateTextOf).join(' ')}]`;
  if (!(value instanceof Map)) return String(value);
  const pairs = sortedEntries(value).map(([key, item]) => `${key}:${templateTextOf(item)}`);
  return `map[${pairs.join(' ')}]`;
}

export function sortedEntries(map: Map<string, TemplateValue>): [string, TemplateValue][] {
  return [...map].sort(([a], [b]) => compareTexts(a, b));
}

export function compareTexts(a: string, b: string): number {
  return Buffer.compare(Buffer.from(a), Buffer.from(b));
}

function floatText(value: number): string {
  if (!Number.isFinite(value)) return Number.isNaN(value) ? 'NaN' : value > 0 ? '+Inf' : '-Inf';
  const size = Math.abs(value);
  return size === 0 || (size >= 1e-4 && size < 1e6) ? String(value) : exponential(value);
}

/** The exponent has at least two digits, as in Go. */
export function exponential(value: number, digits?: number): string {
  return value.toExponential(digits).replace(/(?<=e[+-])\d$/, '0$&');
}

/** Returns 0 for a value that is not a number. */
export function floatOf(value: TemplateValue): number {
  if (typeof value === 'string') return parseNumber(value) ?? 0;
  return typeof value === 'object' ? 0 : Number(value);
}

/** Returns 0 for a value that is not a number, and truncates a fraction. */
export function integerOf(value: TemplateValue): bigint {
  if (typeof value === 'bigint') return value;
  const isWhole = typeof value === 'string' && /^[+-]?\d{1,19}$/.test(value);
  const number = isWhole ? 0 : floatOf(value);
  const integer = isWhole ? BigInt(value) : BigInt(Number.isFinite(number) ? Math.trunc(number) : 0);
  return BigInt.asIntN(64, integer) === integer ? integer : 0n;
}

/** Returns the type's name for messages, in Go's style. */
export function typeOf(value: TemplateValue): string {
  if (typeof value === 'string') return 'string';
  if (typeof value === 'bigint') return 'int';
  if (typeof value === 'number') return 'float64';
  if (typeof value === 'boolean') return 'bool';
  if (value === null) return 'nil';
  return value instanceof Time ? 'time' : Array.isArray(value) ? 'list' : 'map';
}

/** Returns a value that is indexed by characters, not UTF-16 units, so that a slice never splits a character. */
export function charactersOf(text: string): string | string[] {
  return /[\ud800-\udfff]/.test(text) ? [...text] : text;
}

export function sliceCharacters(text: string, start: number, end?: number): string {
  const part = charactersOf(text).slice(start, end);
  return typeof part === 'string' ? part : part.join('');
}
