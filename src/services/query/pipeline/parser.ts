/** The code shared by the stages that extract labels from the line. */
import { isBeyondAscii, labelName, type Literal, type OddField } from '../common/records.js';
import { oddFieldsOf } from '../records/fields.js';
import { detectedLevelLabel } from './detected-level.js';
import type { ImpliedNames } from './implied.js';
import type { LineBytes } from './needle.js';
import type { CompiledStage, StageFailure, StageFields, View } from './stage.js';
import { addFailure, addOddFields, extractedSuffix as suffix, failureLabel, isErrorLabel, Layer } from './stage.js';

/** Reads one line at a time into numbered fields. A name may occur twice. */
export interface StageParser {
  /** All names that the parser can extract. The list is absent if they depend on the line. */
  readonly names?: readonly string[];
  readonly canFail: boolean;
  /** A line without any of these literals gives no field and no failure. */
  readonly required?: readonly Literal[] | undefined;
  read(line: LineBytes): StageFailure | undefined;
  count(): number;
  name(index: number): string;
  /** Returns the name as the line has it, with dots after its parents. The method is absent if the query gives the names. */
  key?(index: number): string;
  /** Returns `name(index) === name`, but is faster. */
  hasName?(index: number, name: string): boolean;
  value(index: number): string;
  /** Points `into` at the bytes of `value(index)`, which spares a column the strings. */
  showValue?(index: number, into: MutableLine): void;
  /** Returns the line that replaces the parsed one, if any. */
  newLine?(): LineBytes | undefined;
}

/** A reusable output parameter, which avoids an object for each field. */
export type MutableLine = { -readonly [Field in keyof LineBytes]: LineBytes[Field] };

/**
 * A parser that also exposes its fields as bytes, from which a query makes columns. The bytes are valid until
 * the parser's next call.
 */
export interface BytesParser extends StageParser {
  key(index: number): string;
  hasName(index: number, name: string): boolean;
  /** Points `into` at the raw key, which `nameOfKey` turns into the field's name. */
  showKey(index: number, into: MutableLine): void;
  /** Points `into` at the bytes of `value(index)`. */
  showValue(index: number, into: MutableLine): void;
}

export function setLineRange(into: MutableLine, bytes: Buffer, start: number, end: number): void {
  into.bytes = bytes;
  into.start = start;
  into.end = end;
}

/** Returns the start of the text, after the byte order mark that the first line of a file may have. */
export function textStart({ bytes, start, end }: LineBytes): number {
  const isMarked = end - start >= 3 && bytes[start] === 0xef && bytes[start + 1] === 0xbb && bytes[start + 2] === 0xbf;
  return isMarked ? start + 3 : start;
}

export function parserStage(parser: StageParser, input: View, implied: ImpliedNames | undefined): CompiledStage {
  const output = new ParserLayer(parser, input, implied);
  const maySet = (name: string): boolean => (isErrorLabel(name) ? parser.canFail : mayGive(parser, name));
  return {
    output,
    enter: () => output.forget(),
    judge: () => 'some',
    // A parser replaces no value that is known.
    knownAfter: (known) => (name) => {
      const value = known(name);
      return maySet(name) && (value === '' || isErrorLabel(name)) ? undefined : value;
    },
  };
}

function mayGive(parser: StageParser, name: string): boolean {
  return parser.names === undefined || parser.names.includes(name) || name.endsWith(suffix);
}

/** Makes room for a parsed value. An attribute that loses its name with `_extracted` to another value becomes hidden. */
function displace(fields: StageFields, name: string, parsedValue: string): void {
  const value = fields.attributes.get(name);
  if (value !== undefined && value !== parsedValue && name.endsWith(suffix))
    fields.odd = [{ origin: 'attributes', key: name, name, value, isHidden: true }, ...(fields.odd ?? [])];
  fields.labels.delete(name);
  fields.attributes.delete(name);
}

class ParserLayer extends Layer {
  readonly #parser: StageParser;
  readonly #implied: ImpliedNames | undefined;
  #isRead = false;
  #failure: StageFailure | undefined;

  constructor(parser: StageParser, input: View, implied: ImpliedNames | undefined) {
    super(input);
    this.#implied = implied;
    this.#parser = parser;
  }

  forget(): true {
    this.#isRead = false;
    return true;
  }

  readonly #read = (): StageFailure | undefined => {
    if (!this.#isRead) this.#failure = this.#parser.read(this.input.line());
    this.#isRead = true;
    return this.#failure;
  };

  override line(): LineBytes {
    if (this.#parser.newLine === undefined) return this.input.line();
    this.#read();
    return this.#parser.newLine() ?? this.input.line();
  }

  override label(name: string): string {
    const parser = this.#parser;
    if (isErrorLabel(name)) return parser.canFail ? failureLabel(this.input, name, this.#read) : this.input.label(name);
    const before = this.input.label(name);
    if (before !== '' && !this.input.yields(name)) return before;
    return this.#valueOf(name) || before;
  }

  override yields(name: string): boolean {
    return this.input.yields(name) && this.#valueOf(name) === '';
  }

  override doubts(name: string): boolean {
    const { input } = this;
    const isKept = input.label(name) !== '' && !input.yields(name);
    if (isErrorLabel(name) || isKept || !mayGive(this.#parser, name)) return input.doubts(name);
    // The fields before a mistake are certain, and any other may stand behind it.
    return input.doubtsLine() || (this.#valueOf(name) === '' && (this.#read() !== undefined || input.doubts(name)));
  }

  /** A parser that fails leaves the line that it was to replace. */
  override doubtsLine(): boolean {
    return this.input.doubtsLine() || (this.#parser.newLine !== undefined && this.#read() !== undefined);
  }

  #valueOf(name: string): string {
    const parser = this.#parser;
    if (!mayGive(parser, name)) return '';
    const isPlain = !name.endsWith(suffix);
    if (isPlain && this.#isTaken(name)) return '';
    this.#read();
    for (let index = 0, count = parser.count(); index < count; index += 1) {
      const isIt = isPlain && parser.hasName !== undefined ? parser.hasName(index, name) : this.#nameOf(index) === name;
      const value = isIt ? parser.value(index) : '';
      if (value !== '') return value;
    }
    return '';
  }

  override fields(): StageFields {
    const fields = addFailure(this.input.fields(), this.#read());
    const { labels, attributes, parsed } = fields;
    const parser = this.#parser;
    const sizeBefore = parsed.size;
    let mayHaveOdd = false;
    for (let index = 0, count = parser.count(); index < count; index += 1) {
      const name = this.#nameOf(index);
      const isThere = labels.has(name) || attributes.has(name);
      mayHaveOdd ||= name.includes('_') && (parsed.has(name) || isBeyondAscii(parser.key?.(index) ?? ''));
      if (parsed.has(name) || (isThere && !this.input.yields(name))) continue;
      const value = parser.value(index);
      if (value === '') continue;
      if (isThere) displace(fields, name, value);
      parsed.set(name, value);
    }
    if (mayHaveOdd && parser.key !== undefined)
      addOddFields(fields, 'parsed', this.#oddFields(new Set([...parsed.keys()].slice(sizeBefore))));
    return fields;
  }

  /**
   * The first value counts if the line repeats a key.
   *
   * @param names those that this parser has set
   */
  #oddFields(names: ReadonlySet<string>): OddField[] {
    const parser = this.#parser;
    const byKey = new Map<string, Omit<OddField, 'isHidden'>>();
    for (let index = 0, count = parser.count(); index < count; index += 1) {
      const field = { key: parser.key?.(index) ?? '', name: this.#nameOf(index), value: parser.value(index) };
      if (field.value !== '' && names.has(field.name) && !byKey.has(field.key)) byKey.set(field.key, field);
    }
    return oddFieldsOf([...byKey.values()]);
  }

  #nameOf(index: number): string {
    const name = this.#parser.name(index);
    return this.#isTaken(name) ? name + suffix : name;
  }

  /** Whether the name is reserved or the stored record has it, even if a stage has dropped the label. */
  #isTaken(name: string): boolean {
    const record = this.record();
    if (name === detectedLevelLabel || isErrorLabel(name)) return true;
    if (record.labels.has(name) || record.attributes().has(name)) return true;
    return this.#implied?.isFirm(name) === true && this.#implied.of(record, name) !== '';
  }
}

/** The character to which `labelName` maps each ASCII character that is not the first of a name. */
export const nameCharacters = Uint8Array.from({ length: 128 }, (_, byte) =>
  labelName(`a${String.fromCharCode(byte)}`).charCodeAt(1),
);

export function nameOfKey(bytes: Buffer, start: number, end: number): string {
  const key = bytes.toString('utf8', start, end);
  return /^[a-zA-Z_]\w*$/.test(key) ? key : labelName(key);
}

/** Returns `nameOfKey(...) === name`, without making a string for an ordinary key. */
export function isKeyOf(name: string, bytes: Buffer, start: number, end: number): boolean {
  // An empty key and one that begins with a digit get a `_` in front.
  if (name.charCodeAt(0) === 0x5f) return nameOfKey(bytes, start, end) === name;
  if (end - start < name.length) return false;
  for (let at = start; at < end; at += 1) {
    const byte = bytes[at] as number;
    if (byte >= 0x80) return nameOfKey(bytes, start, end) === name;
    if (nameCharacters[byte] !== name.charCodeAt(at - start)) return false;
  }
  return true;
}
