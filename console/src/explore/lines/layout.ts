/** Arranges a JSON or logfmt line for reading: with its message first in a list, and indented in an opened record. */
import { messageKeys } from '../../../../src/lib/patterns/message-keys.js';
import { withoutColorCodes } from '../hits.js';
import {
  depthChangeOf,
  isLogfmt,
  jsonPairsOf,
  jsonTokensOf,
  logfmtPair,
  logfmtPairsOf,
  unquoted,
  type Pair,
} from './pairs.js';

export interface Summary {
  readonly message: string;
  /** The other fields, in the form of logfmt. */
  readonly rest: string;
}

/** A word needs no quotes, unless it could then be taken for a number or a constant of JSON. */
const plainWord = /^"(?!(?:-?[\d.]+|true|false|null)")[^\s"\\=]+"$/;

/** The further keys are those of Rust's tracing, GELF and Serilog. */
const leadingKeys = [...messageKeys, 'fields.message', 'short_message', '@m', '@mt'];

const hasKey = ({ key }: Pair, name: string): boolean => [name, `@${name}`].includes(key.toLowerCase());

/** Answers undefined for a line that is best shown as it is: it has no message, or the summary would hide a match. */
export function summaryOf(line: string, mark?: RegExp): Summary | undefined {
  const ofJson = jsonPairsOf(line);
  const pairs = ofJson ?? (isLogfmt(line) ? logfmtPairsOf(line) : []);
  const isText = ({ written }: Pair): boolean => ofJson === undefined || written.startsWith('"');
  const textOf = ({ written }: Pair): string => withoutColorCodes(unquoted(written)).trimEnd();
  const [chosen] = leadingKeys.flatMap((name) =>
    pairs.filter((pair) => hasKey(pair, name) && isText(pair) && textOf(pair) !== ''),
  );
  if (chosen === undefined) return undefined;
  const message = textOf(chosen);
  const rest = pairs
    .filter((pair) => pair !== chosen)
    .map(({ key, written }) => `${key}=${ofJson && plainWord.test(written) ? unquoted(written) : written}`)
    .join(' ');
  const matchesIn = (text: string): number => (mark === undefined ? 0 : text.split(mark).length - 1);
  return matchesIn(message) + matchesIn(rest) < matchesIn(line) ? undefined : { message, rest };
}

export interface Piece {
  /** The line break and the indentation, or the space, that comes first. */
  readonly before: string;
  readonly text: string;
  readonly kind: 'key' | 'string' | 'literal' | 'sign';
  /** The piece's offset in the line. */
  readonly start: number;
}

/** Each piece is an element of the page, and each level makes all lines within it longer. */
const piecesMax = 5000;
const depthMax = 40;

function jsonPiecesOf(tokens: readonly RegExpExecArray[]): Piece[] | undefined {
  const pieces: Piece[] = [];
  let depth = 0;
  for (const [at, { 0: text, index: start }] of tokens.entries()) {
    const last = tokens[at - 1]?.[0] ?? ' ';
    const [isFirst, isEnd] = [depthChangeOf(last) > 0, depthChangeOf(text) < 0];
    depth += Number(isFirst) - Number(isEnd);
    if (depth > depthMax) return undefined;
    const before = last === ',' || isFirst !== isEnd ? `\n${'  '.repeat(depth)}` : last === ':' ? ' ' : '';
    const valueKind = text.startsWith('"') ? 'string' : '{}[],:'.includes(text) ? 'sign' : 'literal';
    pieces.push({ before, text, start, kind: tokens[at + 1]?.[0] === ':' ? 'key' : valueKind });
  }
  return pieces;
}

const logfmtPiecesOf = (line: string): Piece[] =>
  [...line.matchAll(logfmtPair)].flatMap(({ 1: key = '', 2: text = '', index }, at): Piece[] => [
    { before: at === 0 ? '' : '\n', text: key, start: index, kind: 'key' },
    { before: '', text: '=', start: index + key.length, kind: 'sign' },
    { before: '', text, start: index + key.length + 1, kind: /^-?[\d.]+$/.test(text) ? 'literal' : 'string' },
  ]);

/** Only the white space between the pieces differs from the line. Answers undefined for other lines, and for huge ones. */
export function piecesOf(line: string): Piece[] | undefined {
  const tokens = jsonTokensOf(line);
  const pieces = tokens ? jsonPiecesOf(tokens) : isLogfmt(line) ? logfmtPiecesOf(line) : undefined;
  return pieces !== undefined && pieces.length <= piecesMax ? pieces : undefined;
}

/** Answers the pieces that share a match with a neighbour, as those of `status=502` do. None of them has it alone. */
export function piecesMarkedTogether(line: string, pieces: readonly Piece[], mark: RegExp | undefined): Set<Piece> {
  const isCrossed = new Uint8Array(line.length + 1);
  for (const { 0: text, index } of mark ? line.matchAll(new RegExp(mark, `${mark.flags}g`)) : [])
    isCrossed.fill(1, index + 1, index + text.length);
  return new Set(pieces.filter(({ start, text }) => isCrossed[start] === 1 || isCrossed[start + text.length] === 1));
}
