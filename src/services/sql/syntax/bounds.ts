/**
 * The bounds that a condition puts on a record, in terms of the search index. An operation here may widen bounds, but
 * must never narrow them.
 */
import { randomBytes } from 'node:crypto';
import { greatest, least } from '../../../lib/base/bigints.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import { allTime } from '../../query/common/records.js';
import { pipelineOf } from '../../query/for-tasks.js';
import type { ScanFilter } from '../common/messages.js';

/** Both ends are inclusive. */
export type ClosedInterval = readonly [low: bigint, high: bigint];

/** The attribute has one of the values or matches one of the regular expressions as a whole, and it is not `other`. */
interface FieldBounds {
  readonly name: string;
  readonly values: readonly string[];
  readonly patterns: readonly string[];
  readonly other?: string;
}

/** The field of the JSON line at this path, as LogQL writes it, has one of the values. */
interface MemberBounds {
  readonly path: string;
  readonly values: readonly string[];
}

/** If the field at this path matches `spelling`, it is a number that meets the comparison, such as `>= 500`. */
interface NumberBounds {
  readonly path: string;
  readonly spelling: string;
  readonly comparison: string;
}

type Groups = readonly (readonly string[])[];

export interface Bounds {
  /** The event time, in nanoseconds. */
  readonly time: ClosedInterval;
  readonly seq: ClosedInterval;
  readonly shard: ClosedInterval;
  readonly fields: readonly FieldBounds[];
  /** Groups of regular expressions for literals. The line matches one expression of each group. */
  readonly lines: Groups;
  /** The same for the line or its form without escapes. */
  readonly decodedLines: Groups;
  readonly members: readonly MemberBounds[];
  readonly numbers: readonly NumberBounds[];
  /** A log query that the record passes. The scan takes it in place of the bounds on fields and lines. */
  readonly search?: string | undefined;
}

const counts: ClosedInterval = [0n, BigInt(Number.MAX_SAFE_INTEGER - 1)];
export const unbounded: Bounds = {
  time: [allTime.startNanos, allTime.endNanos - 1n],
  seq: counts,
  shard: counts,
  fields: [],
  lines: [],
  decodedLines: [],
  members: [],
  numbers: [],
};

/** These limits keep the query within the limits of LogQL. */
const groupsMax = 8;
const alternativesMax = 24;
const literalCharactersMax = 200;

const overlap = (a: ClosedInterval, b: ClosedInterval): ClosedInterval => [greatest(a[0], b[0]), least(a[1], b[1])];
const hull = (a: ClosedInterval, b: ClosedInterval): ClosedInterval => [least(a[0], b[0]), greatest(a[1], b[1])];
const union = (a: readonly string[], b: readonly string[]): string[] => [...new Set([...a, ...b])];

export const both = (a: Bounds, b: Bounds): Bounds => ({
  time: overlap(a.time, b.time),
  seq: overlap(a.seq, b.seq),
  shard: overlap(a.shard, b.shard),
  fields: [...a.fields, ...b.fields].slice(0, groupsMax),
  lines: [...a.lines, ...b.lines].slice(0, groupsMax),
  decodedLines: [...a.decodedLines, ...b.decodedLines].slice(0, groupsMax),
  members: [...a.members, ...b.members].slice(0, groupsMax),
  numbers: [...a.numbers, ...b.numbers].slice(0, groupsMax),
  search: a.search ?? b.search,
});

export const either = (a: Bounds, b: Bounds): Bounds => ({
  time: hull(a.time, b.time),
  seq: hull(a.seq, b.seq),
  shard: hull(a.shard, b.shard),
  fields: a.fields.flatMap(({ name, values, patterns }) => {
    const other = b.fields.find((field) => field.name === name);
    return other === undefined
      ? []
      : [{ name, values: union(values, other.values), patterns: union(patterns, other.patterns) }];
  }),
  lines: eitherGroups(a.lines, b.lines),
  decodedLines: eitherGroups(a.decodedLines, b.decodedLines),
  members: a.members.flatMap(({ path, values }) => {
    const other = b.members.find((member) => member.path === path);
    return other === undefined ? [] : [{ path, values: union(values, other.values) }];
  }),
  numbers: [],
});

const eitherGroups = (a: Groups, b: Groups): Groups =>
  a.slice(0, b.length).map((group, index) => union(group, b[index] ?? []));

/** Returns a regular expression that matches exactly the text. */
export const quoted = (text: string): string => text.replaceAll(/[\\.+*?()|[\]{}^$]/g, '\\$&');

/** Returns the bounds of a line that contains each of the pieces. */
export function containing(pieces: readonly string[], { ignoresCase = false } = {}): Bounds {
  // U+FFFD also stands for bytes that are not UTF-8. DuckDB's `lower` and Unicode's case folding differ beyond ASCII,
  // and in U+0130.
  const unsafe = ignoresCase ? /[^ -~]/ : /\uFFFD/;
  const lines = pieces
    .flatMap((piece) => piece.split(unsafe))
    .filter((piece) => piece !== '')
    .sort((a, b) => b.length - a.length)
    .map((piece) => quoted([...piece].slice(0, literalCharactersMax).join('')))
    .map((literal) => [ignoresCase ? `(?i)${literal.replaceAll(/i/gi, '[i\u0130]')}` : literal]);
  return both(unbounded, { ...unbounded, lines });
}

/**
 * Returns the bounds of a line that matches DuckDB's regular expression. Only the literals that the expression requires
 * are used, because the two engines need not agree on the rest, and DuckDB's is quicker.
 */
export function matching(regexp: string, boundsOfPieces = containing): Bounds {
  const query = `{} |~ ${stringOf(regexp)}`;
  const groups = isValid(query) ? pipelineOf(query).requirements.literals : [];
  return groups
    .filter((group) => group.length > 0)
    .map((group) =>
      group
        .map(({ bytes, ignoresCase }) => boundsOfPieces([Buffer.from(bytes).toString()], { ignoresCase }))
        .reduce(either),
    )
    .reduce(both, unbounded);
}

/** Returns the bounds of `logql_matches`. The index knows the topic, which the function does not see. */
export function passing(query: string): Bounds {
  // A string names a label only as a template. Comments and raw strings may have quotes that begin no string.
  const names = /\{\{|[#`]/.test(query) ? query : query.replaceAll(/"(?:[^"\\]|\\.)*"/g, '');
  const isSame = !/\btopic\b/.test(names) && !query.includes('\uFFFD');
  return isSame && isValid(query) ? { ...unbounded, search: query } : unbounded;
}

const anyText = '(?s:.*)';
/** No attribute is empty. */
const someText = '(?s:.+)';

const withField = (field: FieldBounds): Bounds => ({ ...unbounded, fields: [field] });

/** Returns the bounds of an attribute that exists and consists of the pieces, with any text between them. */
export function fieldBoundsOf(name: string, pieces: readonly string[] = []): Bounds {
  const text = pieces.join('');
  const isPlain = text !== '' && !text.includes('\uFFFD');
  if (isPlain && pieces.length === 1) return withField({ name, values: pieces, patterns: [] });
  const isShort = pieces.length <= groupsMax && text.length <= literalCharactersMax;
  return withField({ name, values: [], patterns: [isPlain && isShort ? pieces.map(quoted).join(anyText) : someText] });
}

/** Returns the bounds of an attribute that exists and differs from `other`. */
export const fieldOtherThan = (name: string, other: string): Bounds =>
  other.includes('\uFFFD') ? fieldBoundsOf(name) : withField({ name, values: [], patterns: [someText], other });

/** Returns the bounds of an attribute that exists and meets what the given bounds ask of a line. */
export const fieldLike = (name: string, { lines }: Bounds): Bounds =>
  lines
    .slice(0, 2)
    .map((group) => withField({ name, values: [], patterns: group.map((each) => `${anyText}(?:${each})${anyText}`) }))
    .reduce(both, fieldBoundsOf(name));

const decoded = ({ lines }: Bounds): Bounds => ({ ...unbounded, decodedLines: lines });

const pathOf = (keys: readonly string[]): string => keys.map((key) => `["${key}"]`).join('');

/** A cast to the type reads these numbers as LogQL does, and without an error. */
const spellingsByType = new Map([
  ...['int', 'int4', 'int8', 'integer', 'bigint'].map((type) => [type, String.raw`\d{1,9}`] as const),
  ['double', String.raw`\d{1,9}(?:\.\d+)?`],
]);

/** Returns the bounds of a JSON line whose field meets the comparison after a cast to the type. */
export function memberComparing(keys: readonly string[], type: string, comparison: string): Bounds {
  const spelling = spellingsByType.get(type);
  return spelling === undefined ? unbounded : { ...unbounded, numbers: [{ path: pathOf(keys), spelling, comparison }] };
}

/** Returns the bounds of a JSON line that has the field. */
export const havingMember = (keys: readonly string[]): Bounds => decoded(containing(keys.slice(-1)));

/** Returns the bounds of a JSON line whose field has this text. */
export function memberBoundsOf(keys: readonly string[], text: string): Bounds {
  // DuckDB writes arrays, objects and fractions anew, so the line may spell them otherwise.
  if (/^$|^[[{]|^-?\d+(?:\.\d+)?(?:e[+-]?\d+)?$|\uFFFD/.test(text) && !/^-?\d+$/.test(text))
    return memberContaining([text]);
  const path = pathOf(keys);
  return { ...decoded(containing(text.split('\\'))), members: [{ path, values: text === '0' ? ['0', '-0'] : [text] }] };
}

/**
 * Returns the bounds of a JSON line with a field that contains each of the pieces. Only words and ids that can be no
 * part of a number are certain to be in the line as well, without a beginning that may be the end of an escape which DuckDB has written.
 */
export function memberContaining(pieces: readonly string[], options = {}): Bounds {
  const words = pieces
    .flatMap((piece) => piece.match(/[a-z\d-]+/gi) ?? [])
    .filter((word) => !/^[\de-]+$/i.test(word))
    .map((word) => word.replace(/^(?:u00|0{0,2})[01]?[\da-f]|^[nrtu]/i, ''));
  return decoded(
    containing(
      words.filter((word) => word.length >= 3),
      options,
    ),
  );
}

/** A parser does not replace a label, so the fields get names that no sender can know. */
const memberPrefix = `field_${randomBytes(8).toString('hex')}_`;

/** DuckDB also reads some lines that are not JSON to LogQL, such as those with NaN, so lines with an error pass. */
function stagesOf(members: readonly MemberBounds[], numbers: readonly NumberBounds[]): string {
  if (members.length + numbers.length === 0) return '';
  const extractions = [...members, ...numbers].map(({ path }, index) => `${memberPrefix}${index}=${stringOf(path)}`);
  const filters = members.map(({ values }, index) => matchersOf({ name: memberPrefix + index, values, patterns: [] }));
  for (const { spelling, comparison } of numbers) {
    const name = memberPrefix + filters.length;
    filters.push([`${name}!~${stringOf(spelling)} or ${name} ${comparison}`]);
  }
  return ` | json ${extractions.join()}${filters.map((filter) => ` | ${filter.join()} or __error__!=""`).join('')}`;
}

function matchersOf({ name, values, patterns, other }: FieldBounds): string[] {
  const [only, ...more] = values;
  if (only !== undefined && more.length + patterns.length === 0) return [`${name}=${stringOf(only)}`];
  const matcher = patterns.includes(someText)
    ? `${name}!=""`
    : `${name}=~${stringOf([...values.map(quoted), ...patterns].join('|'))}`;
  return other === undefined ? [matcher] : [matcher, `${name}!=${stringOf(other)}`];
}

export function filterOf({
  time,
  seq,
  shard,
  fields,
  lines,
  decodedLines,
  members,
  numbers,
  search,
}: Bounds): ScanFilter {
  const matchers = fields.flatMap(matchersOf);
  const filtersOf = (operator: string, groups: Groups): string[] =>
    groups
      .filter((group) => group.length <= alternativesMax)
      .map((group) => ` ${operator} ${group.map(stringOf).join(' or ')}`);
  const stages = [...filtersOf('|~', lines), ...filtersOf('|~ decoded', decodedLines), stagesOf(members, numbers)];
  const selector = `{${matchers.filter((matcher) => isValid(`{${matcher}}`)).join(',')}}`;
  const query = selector + stages.filter((stage) => isValid(`{}${stage}`)).join('');
  const [low, high] = overlap(time, unbounded.time);
  const isEmpty = low > high;
  return {
    query: search ?? (isValid(query) ? query : '{}'),
    time: isEmpty ? allTime : { startNanos: low, endNanos: high + 1n },
    seqs: { fromSeq: Number(seq[0]), toSeq: isEmpty ? 0 : Number(seq[1]) + 1 },
    shards: { first: Number(shard[0]), last: Number(shard[1]) },
  };
}

/** LogQL reads JSON's escapes. */
const stringOf = (text: string): string => JSON.stringify(text);

/** LogQL refuses some input that DuckDB accepts, such as a very large regular expression. */
export function isValid(query: string): boolean {
  try {
    pipelineOf(query);
    return true;
  } catch (error) {
    if (isLogboomError(error)) return false;
    throw error;
  }
}
