/** Keeps JSON valid when masks replace parts of it. Otherwise searches would miss the fields of a masked line. */
import { firstIndexWhere } from '../../lib/base/binary-search.js';
import { decodeEscapes } from '../../lib/parsers/common/escapes.js';
import { JsonError, JsonScanner, skippedNestingMax } from '../../lib/parsers/common/json-scanner.js';
import { merged, replaced, shifted, within, type Replacement } from './replacements.js';

type Span = [start: number, end: number];

const quote = 0x22;
/** These are the strings, numbers and words of valid JSON that is read as Latin-1. */
const tokens = /"[^"\\]*(?:\\.[^"\\]*)*"|[\w.+-]+/g;
const escapes = /\\(?:u[dD][89abAB]..\\u[dD][c-fC-F]..|u....|.)/g;
const bareValue = /^(?:-?(?:0|[1-9]\d*)(?:\.\d+)?|true|false|null)$/;
/** Collectors wrap a line of JSON in a string of their own JSON, up to this many times. */
const wrappingsMax = 3;
const scanners = Array.from({ length: wrappingsMax + 1 }, () => new JsonScanner(skippedNestingMax));

/**
 * Returns the ranges as they are, unless they would break JSON. Then the punctuation stays, and each name and value loses the
 * part of it that a range covers.
 *
 * @param ranges must be merged, and so is the result
 */
export function keepingJson(bytes: Buffer, ranges: readonly Replacement[], depth = 0): readonly Replacement[] {
  const documents = countDocuments(bytes, 0, bytes.length, depth);
  if (documents === 0) return ranges;
  const masked = replaced(bytes, ranges);
  if (countDocuments(masked, 0, masked.length, depth) >= documents) return ranges;
  return [...bytes.toString('latin1').matchAll(tokens)].flatMap(({ 0: { length }, index }) => {
    const own = overlapping(ranges, index, index + length);
    if (own.length === 0) return [];
    const token = bytes.subarray(index, index + length);
    return shifted(token[0] === quote ? inString(token, own, depth) : [inBareValue(token, own)], index);
  });
}

/** Returns the parts of the ranges that lie in `[from, to)`, with offsets from there. */
function overlapping(ranges: readonly Replacement[], from: number, to: number): Replacement[] {
  const first = firstIndexWhere(ranges.length, (index) => (ranges[index] as Replacement).end > from);
  const end = firstIndexWhere(ranges.length, (index) => (ranges[index] as Replacement).start >= to);
  return shifted(within(ranges.slice(first, end), from, to), -from);
}

/** A number becomes a string, unless its replacement is a number too. */
function inBareValue(token: Buffer, ranges: readonly Replacement[]): Replacement {
  const text = replaced(token, ranges).toString();
  return { start: 0, end: token.length, text: bareValue.test(text) ? text : JSON.stringify(text) };
}

/** A range grows to whole escapes, because half of one is not JSON. */
function inString(token: Buffer, ranges: readonly Replacement[], depth: number): Replacement[] {
  const spans = [...token.toString('latin1').matchAll(escapes)].map(({ 0: text, index }): Span => [
    index,
    index + text.length,
  ]);
  const escapeAround = (offset: number): Span | undefined => {
    const span = spans[firstIndexWhere(spans.length, (index) => (spans[index] as Span)[1] > offset)];
    return span !== undefined && span[0] < offset ? span : undefined;
  };
  return merged(
    inWrappedJson(token, within(ranges, 1, token.length - 1), depth).map(({ start, end, text }) => ({
      start: escapeAround(start)?.[0] ?? start,
      end: escapeAround(end)?.[1] ?? end,
      text: JSON.stringify(text).slice(1, -1),
    })),
  );
}

/** Keeps the JSON within a string valid too, unless a range covers all of it. */
function inWrappedJson(token: Buffer, ranges: readonly Replacement[], depth: number): readonly Replacement[] {
  const last = token.length - 1;
  if (!beginsDocument(token, 1, last) || ranges.some(({ start, end }) => start === 1 && end === last)) return ranges;
  // The opening quote is decoded too, because escapes of one letter count only after one.
  const origins: Span[] = [];
  const decoded = decodeEscapes({ bytes: token, start: 0, end: last }, (size) => Buffer.allocUnsafe(size), origins);
  const content = (decoded?.bytes ?? token).subarray(1, origins.length);
  const originOf = (offset: number): Span => origins[offset + 1] as Span;
  const inContent = ranges.map(({ start, end, text }) => ({
    start: firstIndexWhere(content.length, (offset) => originOf(offset)[1] > start),
    end: firstIndexWhere(content.length, (offset) => originOf(offset)[0] >= end),
    text,
  }));
  return keepingJson(content, merged(inContent), depth + 1).map(({ start, end, text }) => ({
    start: originOf(start)[0],
    end: originOf(end - 1)[1],
    text,
  }));
}

/** Counts an object or a list, and those that its strings hold. The result is 0 for any other text. */
function countDocuments(bytes: Buffer, from: number, end: number, depth: number): number {
  const scanner = scanners[depth];
  // The first line of a file may begin with a byte order mark.
  const start = bytes[from] === 0xef && bytes[from + 1] === 0xbb && bytes[from + 2] === 0xbf ? from + 3 : from;
  if (scanner === undefined || !beginsDocument(bytes, start, end)) return 0;
  let count = 1;
  const read = (): void => {
    const kind = scanner.peek();
    if (kind === 'object') for (scanner.enterObject(); scanner.nextKey();) read();
    else if (kind === 'array') for (scanner.enterArray(); scanner.nextItem();) read();
    else if (scanner.readValue() === 'string')
      count += countDocuments(scanner.bytes, scanner.start, scanner.end, depth + 1);
  };
  try {
    scanner.reset(bytes, start, end);
    read();
    return scanner.isAtEnd() ? count : 0;
  } catch (error) {
    if (error instanceof JsonError) return 0;
    throw error;
  }
}

function beginsDocument(bytes: Buffer, start: number, end: number): boolean {
  let at = start;
  while (at < end && (bytes[at] as number) <= 0x20) at += 1;
  return at < end && (bytes[at] === 0x7b || bytes[at] === 0x5b);
}
