/**
 * Validates hand-written configuration data. This module avoids zod, which would cost every agent more memory than its
 * sources do.
 */
import { LogboomError } from '../../lib/base/errors.js';
import { formatExactBytes, formatDurationMs, parseBoolean, parseBytes, parseDurationMs } from '../../lib/base/units.js';
import type { Quantity } from '../../lib/base/units.js';
import { nearestName } from '../../lib/base/suggest.js';

export type FieldPath = readonly (string | number)[];

/** A CONFIGURATION_INVALID error that names the path of the invalid field. */
export class FieldError extends LogboomError {
  readonly path: FieldPath;
  readonly problem: string;

  constructor(path: FieldPath, problem: string) {
    const field = path.map((step, at) => (typeof step === 'number' ? `[${step}]` : at ? `.${step}` : step)).join('');
    const message = printable(field ? `${field}: ${problem}` : problem);
    super('CONFIGURATION_INVALID', message, { facts: { field: printable(field).slice(0, 200) } });
    this.path = path;
    this.problem = problem;
  }
}

function printable(text: string): string {
  return text.replaceAll(/\p{Cc}/gu, (character) => `\\x${character.charCodeAt(0).toString(16).padStart(2, '0')}`);
}

const textLengthMax = 8192;
const itemsMax = 1000;

/** A configuration value and its path. The methods throw `FieldError` if the value is invalid. */
export class ConfigField {
  readonly value: unknown;
  readonly path: FieldPath;

  constructor(value: unknown, path: FieldPath = []) {
    this.value = value;
    this.path = path;
  }

  get isMap(): boolean {
    return typeof this.value === 'object' && this.value !== null && !Array.isArray(this.value);
  }

  /** Returns a field with another value at the same path. */
  with(value: unknown): ConfigField {
    return new ConfigField(value, this.path);
  }

  refuse(problem: string): never {
    throw new FieldError(this.path, problem);
  }

  /** @param problem the rest of a sentence that begins with the value */
  refuseValue(problem: string): never {
    if (this.value === null || this.value === undefined) this.refuse('has no value');
    if (typeof this.value === 'object') this.refuse(`${this.isMap ? 'a map' : 'a list'} ${problem}`);
    const text = JSON.stringify(this.value);
    this.refuse(`${text.length > 100 ? `${text.slice(0, 100)}...` : text} ${problem}`);
  }

  /** Reads a map with arbitrary keys. */
  entries(): [string, ConfigField][] {
    if (!this.isMap) this.refuseValue('is not a map: write "key: value", with a space after the colon');
    const entries = Object.entries(this.value as object).filter(([, value]) => value !== undefined);
    if (entries.length > itemsMax) this.refuse(`has more than ${itemsMax} keys`);
    return entries.map(([key, value]) => [key, new ConfigField(value, [...this.path, key])]);
  }

  /**
   * Reads a map that may have only the `known` keys.
   *
   * @param hints advice for keys that belong elsewhere, or that other programs use
   */
  fields<const Key extends string>(
    known: readonly Key[],
    hints: Readonly<Record<string, string>> = {},
  ): Partial<Record<Key, ConfigField>> {
    const entries = this.entries();
    for (const [key, field] of entries) {
      if ((known as readonly string[]).includes(key)) continue;
      if (Object.hasOwn(hints, key)) field.refuse(`is unknown here; ${hints[key]}`);
      field.refuse(`is unknown; ${choices(key, known)}`);
    }
    return Object.fromEntries(entries) as Partial<Record<Key, ConfigField>>;
  }

  /** This is like `fields`, but drops keys with an empty value, because tools write unset keys that way. */
  givenFields<const Key extends string>(
    known: readonly Key[],
    hints: Readonly<Record<string, string>>,
  ): Partial<Record<Key, ConfigField>> {
    const all = Object.entries<ConfigField | undefined>(this.fields(known, hints));
    const given = all.filter(([, each]) => each?.value !== null && each?.value !== '');
    return Object.fromEntries(given) as Partial<Record<Key, ConfigField>>;
  }

  /** A single value stands for a list of one. */
  items(): ConfigField[] {
    if (!Array.isArray(this.value)) return [this];
    if (this.value.length > itemsMax) this.refuse(`has more than ${itemsMax} items`);
    return this.value.map((item, index) => new ConfigField(item, [...this.path, index]));
  }

  text({ mayBeEmpty = false, lengthMax = textLengthMax } = {}): string {
    const { value } = this;
    if (typeof value === 'number' || typeof value === 'boolean') return String(value);
    if (typeof value !== 'string') this.refuseValue("is not text; put text with [, { or : in 'single quotes'");
    if (value === '' && !mayBeEmpty) this.refuse('is empty');
    if (value.length > lengthMax) this.refuse(`is longer than ${lengthMax} characters`);
    if (value.includes('\ufffd')) this.refuseValue('has bytes that are not UTF-8; save the file as UTF-8');
    return value;
  }

  /** Reads text without control characters. */
  line(options?: { mayBeEmpty: boolean }): string {
    const text = this.text(options);
    return /\p{Cc}/u.test(text) ? this.refuseValue('has a control character') : text;
  }

  word<const Word extends string>(
    words: readonly Word[],
    synonyms: Readonly<Record<string, NoInfer<Word>>> = {},
  ): Word {
    const text = this.text().trim().toLowerCase();
    const written = new Map(Object.entries(synonyms)).get(text) ?? text;
    return words.find((word) => word === written) ?? this.refuseValue(`is unknown; ${choices(written, words)}`);
  }

  flag(): boolean {
    return parseBoolean(this.text()) ?? this.refuseValue('is neither true nor false');
  }

  count(min: number, max: number): number {
    const text = this.text().trim();
    return this.#within(/^\d{1,15}$/.test(text) ? Number(text) : { problem: 'is not a whole number' }, min, max);
  }

  bytes(min: number, max: number): number {
    return this.#within(parseBytes(this.text()), min, max, formatExactBytes);
  }

  durationMs(min: number, max: number): number {
    return this.#within(parseDurationMs(this.text()), min, max, formatDurationMs);
  }

  #within(value: Quantity, min: number, max: number, format: (value: number) => string = String): number {
    if (typeof value !== 'number') this.refuseValue(value.problem);
    if (value < min) this.refuseValue(`is below the minimum of ${format(min)}`);
    if (value > max) this.refuseValue(`is above the maximum of ${format(max)}`);
    return value;
  }
}

function choices(written: string, known: readonly string[]): string {
  const near = nearestName(written, known);
  return near === undefined ? `use one of ${known.join(', ')}` : `did you mean ${near}?`;
}
