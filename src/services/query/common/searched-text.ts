/**
 * The texts of a record that `decoded` and `anywhere` search. Filters, the index and the command line must agree on
 * them.
 */
import { messageFieldKey, parseErrorKey } from '../../../lib/base/marks.js';
import { withoutColors } from '../../../lib/parsers/common/colors.js';
import { decodeEscapes, type UnescapedText } from '../../../lib/parsers/common/escapes.js';
import { topicLabel, type RecordView } from './records.js';

export type Text = Pick<RecordView, 'bytes' | 'start' | 'end'>;

/** A line of JSON is often a string in another, so it is decoded twice. */
export const decodingsMax = 2;

/** Logboom and shippers add these themselves. A search for `error` must not find every line of error.log. */
const unsearched = {
  labels: new Set([topicLabel, 'file', 'filename', 'stream', 'facility']),
  attributes: new Set([
    'detected_level',
    parseErrorKey,
    messageFieldKey,
    'cut_bytes',
    'truncated_bytes',
    'possible_repeat',
    'unfinished',
    'unparsed',
    'severity_number',
    'observed_time_unix_nano',
    'facility',
  ]),
};

export type SearchedFieldKind = keyof typeof unsearched;

export const isSearched = (kind: SearchedFieldKind, name: string): boolean => !unsearched[kind].has(name);

/**
 * Whether the pattern is compared with `name=value`. Other patterns see only values, or `host` would match every record
 * with that field.
 */
export const namesField = (pattern: string): boolean => /\w=/.test(pattern);

function makeScratch(): (bytes: number) => Buffer {
  const usual = Buffer.allocUnsafe(64 * 1024);
  return (bytes) => (bytes <= usual.length ? usual : Buffer.allocUnsafe(bytes));
}

const decodingBuffers = Array.from({ length: decodingsMax }, makeScratch);
const fieldBuffer = makeScratch();
const plainBuffer = makeScratch();

/** Returns whether `test` holds for a decoded form of the text. A form is valid only during the call of `test`. */
export function someDecoded(text: Text, test: (form: UnescapedText) => boolean): boolean {
  let form: UnescapedText | undefined;
  for (const bufferFor of decodingBuffers) {
    form = decodeEscapes(form ?? text, bufferFor);
    if (form === undefined) return false;
    if (test(form)) return true;
    if (form.isFinal) break;
  }
  return false;
}

/** Returns whether `test` holds for the text without its colour codes, if it has any. That form is valid only during the call. */
export function holdsWhenPlain(text: Text, test: (form: Text) => boolean): boolean {
  const form = withoutColors(text, plainBuffer);
  return form !== undefined && test(form);
}

/** Kafka's keys and headers that are not UTF-8 are stored in Base64, under these LogQL names. */
export const isInBase64 = (name: string): boolean =>
  name.startsWith('kafka_key_base64') || name.startsWith('kafka_header_base64_');

/** Returns the bytes that the sender of such a field has sent, or undefined for any other field. */
export function sentBytesOf(name: string, value: string): Text | undefined {
  if (!isInBase64(name) || !/^[A-Za-z\d+/]+={0,2}$/.test(value)) return undefined;
  const bytes = Buffer.from(value, 'base64');
  return { bytes, start: 0, end: bytes.length };
}

/** Returns the value, or `name=value` if a name is given. The bytes are valid until the next call. */
export function textOfField(value: string, name?: string): Text {
  const bytes = fieldBuffer(3 * (value.length + (name?.length ?? 0)) + 1);
  const start = name === undefined ? 0 : write(bytes, write(bytes, 0, name), '=');
  return { bytes, start: 0, end: write(bytes, start, value) };
}

/** For short ASCII, a loop costs less than the call of `Buffer.write`. */
function write(bytes: Buffer, start: number, text: string): number {
  for (let at = 0; at < text.length; at += 1) {
    const unit = text.charCodeAt(at);
    if (unit >= 0x80 || text.length > 48) return start + bytes.write(text, start);
    bytes[start + at] = unit;
  }
  return start + text.length;
}
