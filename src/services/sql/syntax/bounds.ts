/** What a condition implies about a record, in the terms of the search index. Every operation here may only widen. */
import { isLogboomError } from '../../../lib/base/errors.js';
import { allTime } from '../../query/common/records.js';
import { pipelineOf } from '../../query/scan/compiled.js';
import type { Filter } from '../common/messages.js';

/** Both ends count. */
export type Interval = readonly [low: bigint, high: bigint];

export interface Bounds {
  /** In nanoseconds. */
  readonly time: Interval;
  readonly seq: Interval;
  readonly shard: Interval;
  /** The attribute has one of the values. */
  readonly fields: readonly { readonly name: string; readonly values: readonly string[] }[];
  /** Regular expressions. The line matches one of each group. */
  readonly lines: readonly (readonly string[])[];
}

const counts: Interval = [0n, BigInt(Number.MAX_SAFE_INTEGER - 1)];
export const unbounded: Bounds = {
  time: [allTime.startNanos, allTime.endNanos - 1n],
  seq: counts,
  shard: counts,
  fields: [],
  lines: [],
};

/** They keep the query within the limits of LogQL. */
const groupsMax = 8;
const alternativesMax = 24;
const literalCharactersMax = 200;

const least = (a: bigint, b: bigint): bigint => (a < b ? a : b);
const greatest = (a: bigint, b: bigint): bigint => (a > b ? a : b);
const overlap = (a: Interval, b: Interval): Interval => [greatest(a[0], b[0]), least(a[1], b[1])];
const hull = (a: Interval, b: Interval): Interval => [least(a[0], b[0]), greatest(a[1], b[1])];
const union = (a: readonly string[], b: readonly string[]): string[] => [...new Set([...a, ...b])];

export const both = (a: Bounds, b: Bounds): Bounds => ({
  time: overlap(a.time, b.time),
  seq: overlap(a.seq, b.seq),
  shard: overlap(a.shard, b.shard),
  fields: [...a.fields, ...b.fields].slice(0, groupsMax),
  lines: [...a.lines, ...b.lines].slice(0, groupsMax),
});

export const either = (a: Bounds, b: Bounds): Bounds => ({
  time: hull(a.time, b.time),
  seq: hull(a.seq, b.seq),
  shard: hull(a.shard, b.shard),
  fields: a.fields.flatMap(({ name, values }) => {
    const other = b.fields.find((field) => field.name === name);
    return other === undefined ? [] : [{ name, values: union(values, other.values) }];
  }),
  lines: a.lines.slice(0, b.lines.length).map((group, index) => union(group, b.lines[index] ?? [])),
});

/** A regular expression for exactly the text. */
const quoted = (text: string): string => text.replaceAll(/[\\.+*?()|[\]{}^$]/g, '\\$&');

/** The line has each of the pieces. */
export function containing(pieces: readonly string[], { ignoresCase = false } = {}): Bounds {
  // U+FFFD also stands for bytes that are no UTF-8. DuckDB's `lower` and Unicode's case folding differ beyond ASCII, and in U+0130.
  const unsafe = ignoresCase ? /[^ -~]/ : /\uFFFD/;
  const lines = pieces
    .flatMap((piece) => piece.split(unsafe))
    .filter((piece) => piece !== '')
    .sort((a, b) => b.length - a.length)
    .map((piece) => quoted([...piece].slice(0, literalCharactersMax).join('')))
    .map((literal) => [ignoresCase ? `(?i)${literal.replaceAll(/i/gi, '[i\u0130]')}` : literal]);
  return both(unbounded, { ...unbounded, lines });
}

export function filterOf({ time, seq, shard, fields, lines }: Bounds): Filter {
  const matchers = fields.map(({ name, values: [first = '', ...more] }) =>
    more.length === 0 ? `${name}=${stringOf(first)}` : `${name}=~${stringOf([first, ...more].map(quoted).join('|'))}`,
  );
  const stages = lines
    .filter((group) => group.length <= alternativesMax)
    .map((group) => ` |~ ${group.map(stringOf).join(' or ')}`);
  const selector = `{${matchers.filter((matcher) => isValid(`{${matcher}}`)).join(',')}}`;
  const query = selector + stages.filter((stage) => isValid(`{}${stage}`)).join('');
  const [low, high] = overlap(time, unbounded.time);
  const isEmpty = low > high;
  return {
    query: isValid(query) ? query : '{}',
    time: isEmpty ? allTime : { startNanos: low, endNanos: high + 1n },
    seqs: { fromSeq: Number(seq[0]), toSeq: isEmpty ? 0 : Number(seq[1]) + 1 },
    shards: { first: Number(shard[0]), last: Number(shard[1]) },
  };
}

/** LogQL reads JSON's escapes. */
const stringOf = (text: string): string => JSON.stringify(text);

/** LogQL refuses some of what DuckDB takes, such as a very large regular expression. */
function isValid(query: string): boolean {
  try {
    pipelineOf(query);
    return true;
  } catch (error) {
    if (isLogboomError(error)) return false;
    throw error;
  }
}
