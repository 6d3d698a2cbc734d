/** Parses a web server's access log, whose values lie between the literal texts of its format. */
import { isUtf8 } from '../base/protobuf.js';
import { fieldKey, FormatError, hasAt, indexOfByte, skipBlanks, skipDigits } from './common/fields.js';
import type { FieldKey, FieldParser, ParsedFields } from './common/fields.js';

export interface Variable {
  readonly name: string;
  /**
   * The minimum size of the value. A delimiter within these bytes is ignored, because a time contains spaces and
   * colons.
   */
  readonly bytesMin?: number;
}

export interface AccessLogFormat {
  readonly parts: readonly (string | Variable)[];
  /** In values, a backslash begins an escape. */
  readonly hasEscapes: boolean;
  /** The most exact time in the line. */
  readonly time: { readonly field: string; readonly layout: string } | undefined;
  /** The server's other stock formats, which are tried if a line does not match. No line matches two of them. */
  readonly alternatives?: readonly AccessLogFormat[];
}

/** Whether `[start, end)` can be the value of its variable. */
type Check = (bytes: Buffer, start: number, end: number) => boolean;

interface Step {
  readonly key: FieldKey;
  /** A `list` looks like `a, b : c`. A `number` must be digits or a dash, which rejects lines that only seem to match. */
  readonly kind: 'text' | 'number' | 'list' | 'request';
  readonly bytesMin: number;
  readonly check: Check | undefined;
  /** The literal text after the value, which is empty only at the end of the line. */
  readonly following: Buffer;
}

const backslash = 0x5c;
const space = 0x20;
const numbers = /^(status|(body_)?bytes_sent|request_length)$/;
const lists = /^upstream_(addr|status|\w+_time|response_length|bytes_\w+)$|x_forwarded_for$|^remote_addr$/;
const protocol = Buffer.from(' HTTP/');
const redirect = Buffer.from(' : ');
/** Maps the letter after a backslash to its byte, or to 0 if it is not a one-letter escape. */
const escapes = new Uint8Array(256);
for (const [letter, byte] of Object.entries({ '"': 34, '\\': 92, b: 8, f: 12, n: 10, r: 13, t: 9, v: 11 }))
  escapes[letter.charCodeAt(0)] = byte;

const matching =
  (pattern: RegExp): Check =>
  (bytes, start, end) =>
    pattern.test(bytes.toString('latin1', start, end));
const isWord: Check = (bytes, start, end) => indexOfByte(bytes, space, start, end) < 0;
const isList = matching(/^ *[^ ]+(?:(?<=,) [^ ]+)* *$/);
const hasLoneDash = matching(/(?:^| )-(?: |$)/);
const isAddress = matching(/^(?:\d+\.\d+\.\d+\.\d+,?|[\da-f]*:[\da-f]*:[\da-f:.]*)$/i);
/** A line with a further field at its start would fit otherwise, with the surplus in one of these. */
const checks: ReadonlyMap<string, Check> = new Map<string, Check>([
  ['remote_addr', (bytes, start, end) => isWord(bytes, start, end) || isList(bytes, start, end)],
  ['remote_ident', (bytes, start, end) => end - start === 1 || !isAddress(bytes, start, end)],
  ['remote_user', (bytes, start, end) => isWord(bytes, start, end) || !hasLoneDash(bytes, start, end)],
  ['server_name', isWord],
  ['server_port', matching(/^(?:\d*|-)$/)],
]);
/** A format that the user did not name needs stricter checks, or a site's custom last field would get the wrong name. */
const alternativeChecks: ReadonlyMap<string, Check> = new Map([
  ...checks,
  ['http_x_forwarded_for', matching(/^(?:-?$|unknown\b|\d+\.\d+\.\d+\.\d+(?:[, ]|$)|[\da-f]*:[\da-f]*:)/i)],
  ['req_id', isWord],
]);

interface AccessLogParser {
  readonly parser: FieldParser;
  readonly names: string[];
}

/** @throws FormatError */
export function accessLogFields(format: AccessLogFormat): AccessLogParser {
  const own = compile(format, checks);
  if (format.alternatives === undefined) return own;
  const all = [own, ...format.alternatives.map((other) => compile(other, alternativeChecks))];
  let last = own;
  const parser: FieldParser = (bytes, start, end, fields) => {
    if (last.parser(bytes, start, end, fields) === undefined) return undefined;
    for (const tried of all) {
      fields.clear();
      if (tried === last || tried.parser(bytes, start, end, fields) !== undefined) continue;
      last = tried;
      return undefined;
    }
    fields.clear();
    return own.parser(bytes, start, end, fields);
  };
  return { parser, names: own.names };
}

/** Two adjacent variables cannot be separated, so they become one field, such as `host_request_uri`. */
function compile({ parts, hasEscapes }: AccessLogFormat, valueChecks: ReadonlyMap<string, Check>): AccessLogParser {
  const texts = [''];
  const variables: Variable[] = [];
  for (const part of parts) {
    const text = texts.at(-1) as string;
    if (typeof part === 'string') texts[texts.length - 1] = text + part;
    else if (text === '' && variables.length > 0) variables.push({ name: `${variables.pop()?.name}_${part.name}` });
    else {
      variables.push(part);
      texts.push('');
    }
  }
  if (texts.some((text) => text.includes('\n')))
    throw new FormatError('the format has a line break, and a record is one line');
  const opening = Buffer.from(texts[0] as string);
  const steps = variables.map(({ name, bytesMin = 0 }, index): Step => {
    const following = Buffer.from(texts[index + 1] as string);
    const spaced = name === 'request' ? 'request' : lists.test(name) ? 'list' : 'text';
    const kind = numbers.test(name) ? 'number' : following[0] === space ? spaced : 'text';
    return { key: fieldKey(name), kind, bytesMin, check: valueChecks.get(name), following };
  });
  const parser: FieldParser = (bytes, start, end, fields) => {
    if (!hasAt(bytes, start, end, opening)) return 'the line does not fit the format at its beginning';
    let at = start + opening.length;
    for (const step of steps) {
      const valueEnd = findEnd(step, bytes, at, end, hasEscapes);
      if (valueEnd < 0 || step.check?.(bytes, at, valueEnd) === false) {
        fields.clear();
        return `the line does not fit the format at ${step.key.text}`;
      }
      if (hasEscapes && sawBackslash) addUnescaped(step.key, bytes, at, valueEnd, fields);
      else fields.add(step.key, bytes, at, valueEnd);
      at = valueEnd + step.following.length;
    }
    return skipBlanks(bytes, at, end) === end ? undefined : 'the line has extra text after the end of the format';
  };
  return { parser, names: variables.map(({ name }) => name) };
}

/** The second result of `findEnd`: the value may have an escape. */
let sawBackslash = false;

/** Returns -1 if the line does not match. */
function findEnd(step: Step, bytes: Buffer, start: number, end: number, hasEscapes: boolean): number {
  const { kind, following } = step;
  sawBackslash = false;
  if (kind === 'number') {
    const at = start < end && bytes[start] === 0x2d ? start + 1 : skipDigits(bytes, start, end);
    return at > start && hasAt(bytes, at, end, following) ? at : -1;
  }
  if (following.length === 0) {
    sawBackslash = indexOfByte(bytes, backslash, start, end) >= 0;
    return end;
  }
  let from = start + step.bytesMin;
  if (kind === 'request') {
    const found = bytes.subarray(start, end).indexOf(protocol);
    sawBackslash = true;
    if (found >= 0 && bytes[start] !== 0x2d) from = start + found + 1;
  }
  const first = following[0];
  for (let at = from; at < end; at += 1) {
    const byte = bytes[at];
    if (byte === first && hasAt(bytes, at, end, following)) {
      if (kind === 'list' && hasAt(bytes, at, end, redirect)) at += 2;
      else if (kind !== 'list' || bytes[at - 1] !== 0x2c) return at;
    } else if (byte === backslash && hasEscapes) {
      sawBackslash = true;
      at += 1;
    }
  }
  return -1;
}

/** A value that would not be UTF-8, such as a TLS handshake sent to a plain port, keeps its escapes. */
function addUnescaped(key: FieldKey, bytes: Buffer, start: number, end: number, fields: ParsedFields): void {
  const target = fields.reserve(end - start);
  let to = fields.used;
  for (let at = start; at < end; at += 1) {
    let byte = bytes[at] as number;
    if (byte === backslash && at + 1 < end) {
      const letter = bytes[at + 1] as number;
      const length = letter === 0x78 ? 4 : letter === 0x75 ? 6 : 2;
      const meant = length === 2 ? escapes[letter] || -1 : at + length > end ? -1 : hexByte(bytes, at + 2, at + length);
      if (meant >= 0) {
        byte = meant;
        at += length - 1;
      }
    }
    target[to++] = byte;
  }
  if (isUtf8(target, fields.used, to)) fields.addWritten(key, to);
  else fields.add(key, bytes, start, end);
}

/** Returns -1 if the bytes are not hexadecimal digits, or their value exceeds 0xff. */
function hexByte(bytes: Buffer, start: number, end: number): number {
  let value = 0;
  for (let at = start; at < end; at += 1) {
    const byte = bytes[at] as number;
    const digit = byte <= 0x39 ? byte - 0x30 : (byte | 0x20) >= 0x61 ? (byte | 0x20) - 0x57 : -1;
    if (digit < 0 || digit > 15) return -1;
    value = value * 16 + digit;
  }
  return value > 0xff ? -1 : value;
}
