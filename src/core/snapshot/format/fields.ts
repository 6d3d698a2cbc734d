/** Strict reader of JSON objects: every field must have the right type, and unknown fields are rejected. */
import { createHash } from 'node:crypto';
import { forEachInSteps, type Steps } from '../../../lib/async/steps.js';
import { LogboomError } from '../../../lib/base/errors.js';
import { corrupt } from '../common/failures.js';

export class JsonFieldReader {
  readonly #object: string;
  readonly #path: string;
  readonly #values: Readonly<Record<string, unknown>>;
  readonly #unread: Set<string>;

  private constructor(object: string, path: string, values: Readonly<Record<string, unknown>>) {
    this.#object = object;
    this.#path = path;
    this.#values = values;
    this.#unread = new Set(Object.keys(values));
  }

  /**
   * @param object the object's name, for errors
   * @throws LogboomError SNAPSHOT_CORRUPT
   */
  static parse(object: string, bytes: Uint8Array): JsonFieldReader {
    let value: unknown;
    try {
      value = JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(bytes));
    } catch (error) {
      throw corrupt(object, 'is damaged: it is not JSON', error);
    }
    return JsonFieldReader.#of(object, '', value);
  }

  static #of(object: string, path: string, value: unknown): JsonFieldReader {
    if (typeof value !== 'object' || value === null || Array.isArray(value)) {
      throw corrupt(object, `is damaged: ${path === '' ? 'it' : path} is not a JSON object`);
    }
    return new JsonFieldReader(object, path, value as Record<string, unknown>);
  }

  /** Returns the version, from `oldest` to `supported`. Read it first, because a newer format may have other fields. */
  version(name: string, supported: number, oldest = supported): number {
    const version = this.integer(name, 1);
    if (version >= oldest && version <= supported) return version;
    throw new LogboomError(
      'SNAPSHOT_VERSION_UNSUPPORTED',
      `${this.#object}${this.#object.includes(' ') ? '' : ' of the snapshot repository'} has format ${version}; this build reads format ${supported}`,
      { facts: { object: this.#object, format_version: version, format_version_supported: supported } },
    );
  }

  integer(name: string, min: number): number {
    const value = this.#take(name);
    if (typeof value !== 'number' || !Number.isSafeInteger(value) || value < min || Object.is(value, -0)) {
      throw this.invalid(name, `not an integer from ${min} to ${Number.MAX_SAFE_INTEGER}`);
    }
    return value;
  }

  text(name: string, pattern: RegExp): string {
    const value = this.#take(name);
    if (typeof value !== 'string' || !pattern.test(value))
      throw this.invalid(name, `not a string of the form ${pattern.source}`);
    return value;
  }

  flag(name: string): boolean {
    const value = this.#take(name);
    if (typeof value !== 'boolean') throw this.invalid(name, 'neither true nor false');
    return value;
  }

  /** Reads a list of distinct positive integers. */
  ids(name: string): readonly number[] {
    const value = this.#take(name);
    const isId = (id: unknown): boolean => typeof id === 'number' && Number.isSafeInteger(id) && id > 0;
    if (!Array.isArray(value) || !value.every(isId) || new Set(value).size !== value.length) {
      throw this.invalid(name, 'not a list of distinct ids');
    }
    return value as readonly number[];
  }

  object(name: string): JsonFieldReader {
    return JsonFieldReader.#of(this.#object, this.#pathOf(name), this.#take(name));
  }

  *list<Item>(name: string, parse: (item: JsonFieldReader) => Item): Steps<readonly Item[]> {
    const value = this.#take(name);
    if (!Array.isArray(value)) throw this.invalid(name, 'not a list');
    const items: Item[] = [];
    yield* forEachInSteps(value, (item) => {
      const fields = JsonFieldReader.#of(this.#object, `${this.#pathOf(name)}[${items.length}]`, item);
      items.push(parse(fields));
      fields.end();
    });
    return items;
  }

  has(name: string): boolean {
    return Object.hasOwn(this.#values, name);
  }

  end(): void {
    for (const name of this.#unread) throw corrupt(this.#object, `has an unknown field ${this.#pathOf(name)}`);
  }

  invalid(name: string, problem: string): LogboomError {
    return corrupt(this.#object, `is damaged: ${this.#pathOf(name)} is ${problem}`);
  }

  #take(name: string): unknown {
    if (!Object.hasOwn(this.#values, name)) throw corrupt(this.#object, `has no field ${this.#pathOf(name)}`);
    this.#unread.delete(name);
    return this.#values[name];
  }

  #pathOf(name: string): string {
    return this.#path === '' ? name : `${this.#path}.${name}`;
  }
}

/** Returns the `sha256` field of a small document, which covers the compact JSON of its other fields. */
export const jsonChecksum = (fields: object): string =>
  createHash('sha256').update(JSON.stringify(fields)).digest('hex');
