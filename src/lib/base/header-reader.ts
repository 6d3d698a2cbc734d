/** The fields of a command's header, read strictly and in order, whatever encoding they came in. */
import { InvariantViolation } from './assert.js';
import type { CommandEntry } from './command-entry.js';

/** A list holds texts, or one array of fields per item. */
export type HeaderField = number | string | boolean | null | Uint8Array | readonly HeaderField[];

/**
 * A command's header is an array: the command's version, the leader's time, then its own fields. The returned
 * reader is at the time.
 *
 * @param codec msgpackr, which base/ may not import
 * @param definition what this build knows of the entry's type
 * @throws InvariantViolation
 */
export function readCommandHeader(
  codec: { unpack(bytes: Uint8Array): unknown },
  { type, header: bytes, payload }: CommandEntry,
  definition: { readonly version: number; readonly hasPayload?: true },
): HeaderReader {
  let header: unknown;
  try {
    header = codec.unpack(bytes);
  } catch (error) {
    throw new InvariantViolation(`entry cannot be decoded: its header is not valid: ${String(error)}`);
  }
  if (!Array.isArray(header)) throw new InvariantViolation('entry cannot be decoded: its header is not an array');
  const reader = new HeaderReader(header);
  const version = reader.integer();
  if (version !== definition.version)
    throw newerCommand(type, `has version ${version}, this node knows ${definition.version}`);
  if (!definition.hasPayload && payload.length > 0)
    throw new InvariantViolation(`entry cannot be decoded: ${payload.length} bytes after a command without payload`);
  return reader;
}

export const newerCommand = (type: number, problem = 'is not known to this node'): InvariantViolation =>
  new InvariantViolation(`entry was written by a newer version: command type ${type} ${problem}`);

/** A field of the wrong type means damage or a bug, so it stops the partition. */
export class HeaderReader {
  readonly #fields: readonly unknown[];
  #next = 0;

  constructor(fields: readonly unknown[]) {
    this.#fields = fields;
  }

  /** Reads a safe non-negative integer. */
  integer(): number {
    const value = this.#take();
    if (isUnsigned(value)) return value;
    throw this.#unexpected(value, 'an unsigned integer');
  }

  text(): string {
    const value = this.#take();
    if (typeof value === 'string') return value;
    throw this.#unexpected(value, 'a text');
  }

  boolean(): boolean {
    const value = this.#take();
    if (typeof value === 'boolean') return value;
    throw this.#unexpected(value, 'a boolean');
  }

  bytes(): Uint8Array {
    const value = this.#take();
    if (value instanceof Uint8Array) return value;
    throw this.#unexpected(value, 'bytes');
  }

  texts(): readonly string[] {
    const value = this.#take();
    if (Array.isArray(value) && value.every((item) => typeof item === 'string')) return value;
    throw this.#unexpected(value, 'a list of texts');
  }

  /** Reads a list of safe non-negative integers. */
  integers(): readonly number[] {
    const value = this.#take();
    if (Array.isArray(value) && value.every(isUnsigned)) return value;
    throw this.#unexpected(value, 'a list of unsigned integers');
  }

  /** Reads a list, each item of which is read by {@link item}. */
  list<Item>(read: (item: HeaderReader) => Item): readonly Item[] {
    const value = this.#take();
    if (!Array.isArray(value)) throw this.#unexpected(value, 'a list');
    const items = new HeaderReader(value);
    return value.map(() => items.item(read));
  }

  /** Reads a nested array of fields, all of which `read` must consume. */
  item<Item>(read: (item: HeaderReader) => Item): Item {
    const value = this.#take();
    if (!Array.isArray(value)) throw this.#unexpected(value, 'an array of fields');
    const reader = new HeaderReader(value);
    const item = read(reader);
    reader.end();
    return item;
  }

  optionalItem<Item>(read: (item: HeaderReader) => Item): Item | undefined {
    return this.#isNull() ? undefined : this.item(read);
  }

  optionalInteger(): number | undefined {
    return this.#isNull() ? undefined : this.integer();
  }

  optionalText(): string | undefined {
    return this.#isNull() ? undefined : this.text();
  }

  optionalTexts(): readonly string[] | undefined {
    return this.#isNull() ? undefined : this.texts();
  }

  get isAtEnd(): boolean {
    return this.#next >= this.#fields.length;
  }

  optionalBoolean(): boolean | undefined {
    return this.#isNull() ? undefined : this.boolean();
  }

  /** Checks that no fields remain. Call this last. */
  end(): void {
    if (this.#next === this.#fields.length) return;
    throw new InvariantViolation(
      `entry cannot be decoded: ${this.#fields.length} header fields, expected ${this.#next}`,
    );
  }

  #isNull(): boolean {
    if (this.#fields[this.#next] !== null) return false;
    this.#next += 1;
    return true;
  }

  #take(): unknown {
    const value = this.#fields[this.#next];
    this.#next += 1;
    return value;
  }

  #unexpected(value: unknown, expected: string): InvariantViolation {
    const what = value === undefined ? 'missing' : typeof value;
    return new InvariantViolation(
      `entry cannot be decoded: header field ${this.#next - 1} is ${what}, expected ${expected}`,
    );
  }
}

function isUnsigned(value: unknown): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0;
}
