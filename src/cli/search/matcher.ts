/** Matches patterns on the client, to highlight them and to recognize hits among context lines. */
import { isUtf8 } from 'node:buffer';
import type { Hit } from '../../client/index.js';
import { decodeEscapes } from '../../lib/parsers/common/escapes.js';
import {
  decodingsMax,
  holdsWhenPlain,
  isSearched,
  namesField,
  sentBytesOf,
  someDecoded,
  textOfField,
} from '../../services/query/common/searched-text.js';
import type { SearchedFieldKind, Text } from '../../services/query/common/searched-text.js';
import { regexpOfPatterns, type Patterns } from './patterns.js';

/** A range of UTF-16 code units that excludes `end`. */
export type MatchSpan = readonly [start: number, end: number];

export interface PatternMatcher {
  /** Whether the search selects this line. */
  selects(text: string, fields?: Pick<Hit, SearchedFieldKind>): boolean;
  /** The labels and attributes that have a match, if the line has none. */
  decidingFields(text: string, fields: Pick<Hit, SearchedFieldKind>): [name: string, value: string][];
  /** Returns the non-empty matches in ascending order. */
  spans(text: string): MatchSpan[];
}

/** Each search for the next match may read the rest of the line. */
const spansMax = 200;
/** Tracing a match back through escapes takes memory for each byte of the line. */
const tracedLengthMax = 256 * 1024;

/** Returns undefined for an invalid pattern, which the server will report. */
export async function loadMatcher(patterns: Patterns): Promise<PatternMatcher | undefined> {
  const { RE2JS, RE2JSException } = await import('re2js');
  const edges: { readonly name: string; readonly isStart: boolean }[] = [];
  const source = regexpOfPatterns(patterns, (alternatives) => {
    const name = `logboom_edge_${edges.length}`;
    edges.push({ name, isStart: alternatives.startsWith('^') });
    return `(?P<${name}>${alternatives})`;
  });
  let regexp: InstanceType<typeof RE2JS>;
  try {
    // With `-e err -e error`, grep marks the longer match.
    regexp = RE2JS.compile(source, RE2JS.LONGEST_MATCH);
  } catch (error) {
    if (error instanceof RE2JSException) return undefined;
    throw error;
  }
  const spansOf = (text: string): MatchSpan[] => {
    const spans: MatchSpan[] = [];
    const matcher = regexp.matcher(text);
    for (let from = 0; from <= text.length && spans.length < spansMax && matcher.find(from);) {
      let start = matcher.start();
      let end = matcher.end();
      // The characters beside a word are no part of the match, and the one behind it may stand before the next word.
      for (const { name, isStart } of edges) {
        if (matcher.start(name) < 0) continue;
        if (isStart) start = Math.max(start, matcher.end(name));
        else end = Math.min(end, matcher.start(name));
      }
      if (start < end) spans.push([start, end]);
      from = end > from ? end : from + ((text.codePointAt(from) ?? 0) > 0xffff ? 2 : 1);
    }
    return spans;
  };
  const { scope, texts, isPlain = false, isInverted = false } = patterns;
  const isInForm = ({ bytes, start, end }: Text): boolean => regexp.test(bytes.toString('utf8', start, end));
  const isInAnyForm = (text: Text): boolean => {
    const isIn = (form: Text): boolean => isInForm(form) || (isPlain && holdsWhenPlain(form, isInForm));
    return isIn(text) || someDecoded(text, isIn);
  };
  const isInLine = (text: string): boolean =>
    regexp.test(text) || (scope !== undefined && isInAnyForm(textOfField(text)));
  const isInSentBytes = (name: string, value: string): boolean => {
    const sentBytes = sentBytesOf(name, value);
    return isPlain && sentBytes !== undefined && isInAnyForm(sentBytes);
  };
  const hasNames = texts.some(namesField);
  const kinds: SearchedFieldKind[] = scope === 'anywhere' ? ['labels', 'attributes'] : [];
  const matching = (fields?: Pick<Hit, SearchedFieldKind>): [string, string][] =>
    kinds.flatMap((kind) =>
      Object.entries(fields?.[kind] ?? {}).filter(
        ([name, value]) =>
          isSearched(kind, name) && (isInLine(hasNames ? `${name}=${value}` : value) || isInSentBytes(name, value)),
      ),
    );
  return {
    selects: (text, fields) => (isInLine(text) || matching(fields).length > 0) !== isInverted,
    decidingFields: (text, fields) => (isInLine(text) ? [] : matching(fields)),
    spans: (text) => spansThroughEscapes(text, spansOf, scope && text.length <= tracedLengthMax ? decodingsMax : 0),
  };
}

/** Returns the spans of the text, and the parts of it that the spans of its decoded forms come from. */
function spansThroughEscapes(text: string, spansOf: (text: string) => MatchSpan[], decodings: number): MatchSpan[] {
  const own = spansOf(text);
  if (decodings === 0) return own;
  const bytes = Buffer.from(text);
  const origins: [number, number][] = [];
  const form = decodeEscapes({ bytes, start: 0, end: bytes.length }, (size) => Buffer.allocUnsafe(size), origins);
  if (form === undefined || !isUtf8(form.bytes.subarray(0, form.end))) return own;
  const decoded = form.bytes.toString('utf8', 0, form.end);
  const bytesBefore = (unit: number): number => Buffer.byteLength(decoded.slice(0, unit));
  const unitsBefore = (byte = 0): number => bytes.toString('utf8', 0, byte).length;
  const traced = spansThroughEscapes(decoded, spansOf, decodings - 1).map(([start, end]): MatchSpan => [
    unitsBefore(origins[bytesBefore(start)]?.[0]),
    unitsBefore(origins[bytesBefore(end) - 1]?.[1]),
  ]);
  const spans: MatchSpan[] = [];
  for (const span of [...own, ...traced].sort((a, b) => a[0] - b[0]))
    if (span[0] >= (spans.at(-1)?.[1] ?? 0)) spans.push(span);
  return spans;
}
