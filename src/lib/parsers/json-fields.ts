/** The fields of a JSON object as ranges of bytes, nested objects flattened with dots. */
import { KnownKeys, type FieldParser } from './common/fields.js';
import { copyBytes, JsonError, JsonScanner } from './common/json-scanner.js';

/** These limits bound the memory of one object, and are far above what a record can hold. */
const fieldsMax = 10_000;
/** A long key is repeated for every field below it, so a small object could ask for gigabytes. */
const flattenedKeyBytesMax = 1024 * 1024;

/** Each field has five numbers in `#table`: start and end of the key, start and end of the value, flags. */
const stride = 5;
const keyIsCopy = 1;
const valueIsCopy = 2;
const valueIsNull = 4;

/**
 * `{"a":{"b":1.50},"c":["x"],"d":"\u00e9"}` has the fields `a.b` = `1.50`, `c` = `["x"]` and `d` = `é`. Arrays, empty objects,
 * numbers, booleans and null are the text that they were. Fields keep their order, and a repeated key is there twice.
 *
 *     fields.scanner.reset(line);
 *     fields.read();
 *     for (let index = 0; index < fields.count; index += 1) use(fields.keyBytes(index), fields.keyStart(index), ...);
 */
export class JsonFields {
  readonly scanner: JsonScanner;
  count = 0;
  #table = new Int32Array(64 * stride);
  /** This buffer holds flattened keys and unescaped strings. */
  #copies: Buffer = Buffer.allocUnsafeSlow(4096);
  #used = 0;
  #flattenedKeyBytes = 0;

  constructor(nestingMax: number) {
    this.scanner = new JsonScanner(nestingMax);
  }

  /**
   * Reads the object at the scanner's position, replacing the previous fields.
   * @throws JsonError
   */
  read(): void {
    this.clear();
    this.addObject();
  }

  clear(): void {
    this.count = 0;
    this.#used = 0;
    this.#flattenedKeyBytes = 0;
  }

  /** Adds the fields of the object at the scanner's position. @throws JsonError */
  addObject(): void {
    this.#readObject(0, 0, -1);
  }

  /** Adds the value whose key the scanner has just read as one field, even if it is an object. @throws JsonError */
  addMember(): void {
    const { bytes, start, end, input } = this.scanner;
    if (bytes === input) this.#readValue(start, end, 0);
    else this.#readValue(this.#used, this.#copy(bytes, start, end), keyIsCopy);
  }

  keyBytes(index: number): Buffer {
    return this.#flags(index) & keyIsCopy ? this.#copies : this.scanner.input;
  }

  keyStart(index: number): number {
    return this.#table[index * stride] as number;
  }

  keyEnd(index: number): number {
    return this.#table[index * stride + 1] as number;
  }

  valueBytes(index: number): Buffer {
    return this.#flags(index) & valueIsCopy ? this.#copies : this.scanner.input;
  }

  valueStart(index: number): number {
    return this.#table[index * stride + 2] as number;
  }

  valueEnd(index: number): number {
    return this.#table[index * stride + 3] as number;
  }

  /** Distinguishes `null` from `"null"`. */
  isNull(index: number): boolean {
    return (this.#flags(index) & valueIsNull) !== 0;
  }

  hasKey(index: number, key: Buffer): boolean {
    return rangeEquals(this.keyBytes(index), this.keyStart(index), this.keyEnd(index), key);
  }

  hasValue(index: number, value: Buffer): boolean {
    return rangeEquals(this.valueBytes(index), this.valueStart(index), this.valueEnd(index), value);
  }

  keyText(index: number): string {
    return this.keyBytes(index).toString('utf8', this.keyStart(index), this.keyEnd(index));
  }

  valueText(index: number): string {
    return this.valueBytes(index).toString('utf8', this.valueStart(index), this.valueEnd(index));
  }

  #flags(index: number): number {
    return this.#table[index * stride + 4] as number;
  }

  /**
   * The key of the object itself is `[parentStart, parentEnd)`, in the input or in the copies. The top-level object has
   * `parentEnd` -1.
   */
  #readObject(parentFlags: number, parentStart: number, parentEnd: number): void {
    const { scanner } = this;
    const { input } = scanner;
    for (scanner.enterObject(); scanner.nextKey();) {
      let { start: keyStart, end: keyEnd } = scanner;
      let flags = 0;
      if (parentEnd >= 0 || scanner.bytes !== input) {
        keyStart = this.#used;
        if (parentEnd >= 0)
          this.#copyParent((parentFlags & keyIsCopy) === 0 ? input : this.#copies, parentStart, parentEnd);
        keyEnd = this.#copy(scanner.bytes, scanner.start, scanner.end);
        flags |= keyIsCopy;
      }
      if (scanner.peek() === 'object') {
        const { count } = this;
        const { position } = scanner;
        this.#readObject(flags, keyStart, keyEnd);
        if (this.count === count) this.#add(keyStart, keyEnd, position, scanner.position, flags);
        continue;
      }
      this.#readValue(keyStart, keyEnd, flags);
    }
  }

  #readValue(keyStart: number, keyEnd: number, keyFlags: number): void {
    const { scanner } = this;
    const flags = scanner.readValue() === 'null' ? keyFlags | valueIsNull : keyFlags;
    const { bytes, start, end, input } = scanner;
    if (bytes === input) this.#add(keyStart, keyEnd, start, end, flags);
    else this.#add(keyStart, keyEnd, this.#used, this.#copy(bytes, start, end), flags | valueIsCopy);
  }

  #copyParent(bytes: Buffer, start: number, end: number): void {
    this.#flattenedKeyBytes += end - start;
    if (this.#flattenedKeyBytes > flattenedKeyBytesMax) {
      const message = `the flattened keys exceed the limit of ${flattenedKeyBytesMax} bytes`;
      throw new JsonError('limit', message, this.scanner.position);
    }
    this.#copy(bytes, start, end);
    this.#copies[this.#used++] = 0x2e;
  }

  /** Returns the end of the copy, and leaves space for one more byte. */
  #copy(bytes: Buffer, start: number, end: number): number {
    const needed = this.#used + end - start + 1;
    if (needed > this.#copies.length) {
      const larger = Buffer.allocUnsafeSlow(Math.max(needed, 2 * this.#copies.length));
      this.#copies.copy(larger, 0, 0, this.#used);
      this.#copies = larger;
    }
    this.#used = copyBytes(bytes, start, end, this.#copies, this.#used);
    return this.#used;
  }

  #add(keyStart: number, keyEnd: number, valueStart: number, valueEnd: number, flags: number): void {
    if (this.count === fieldsMax)
      throw new JsonError('limit', `more fields than the limit of ${fieldsMax}`, this.scanner.position);
    const at = this.count * stride;
    if (at === this.#table.length) {
      const larger = new Int32Array(2 * at);
      larger.set(this.#table);
      this.#table = larger;
    }
    const table = this.#table;
    table[at] = keyStart;
    table[at + 1] = keyEnd;
    table[at + 2] = valueStart;
    table[at + 3] = valueEnd;
    table[at + 4] = flags;
    this.count += 1;
  }
}

/** Returns a parser for lines that hold one object each. */
export function jsonFields(nestingMax: number): FieldParser {
  const json = new JsonFields(nestingMax);
  const keys = new KnownKeys();
  return (bytes, start, end, fields) => {
    try {
      json.scanner.reset(bytes, start, end);
      json.read();
      json.scanner.finish();
    } catch (error) {
      if (!(error instanceof JsonError)) throw error;
      if (error.kind === 'limit') return `the fields are left out: ${error.message}`;
      return `not a JSON object: ${error.message} at byte ${error.position - start + 1}`;
    }
    for (let index = 0; index < json.count; index += 1) {
      const key = keys.of(json.keyBytes(index), json.keyStart(index), json.keyEnd(index));
      fields.add(key, json.valueBytes(index), json.valueStart(index), json.valueEnd(index));
    }
    return undefined;
  };
}

/** Whether `[start, end)` of `bytes` equals `other`. A loop beats the native comparison on short ranges. */
export function rangeEquals(bytes: Buffer, start: number, end: number, other: Buffer): boolean {
  if (end - start !== other.length) return false;
  for (let at = 0; at < other.length; at += 1) if (bytes[start + at] !== other[at]) return false;
  return true;
}
