/** The tree of a search, and the meaning of a single term such as `status>=500`. */
import { sixthFeatureLevel } from '../../../lib/base/feature-level.js';
import { spellings } from '../../../lib/parsers/level.js';
import { detectedLevelLabel, topicLabel } from '../common/records.js';
import type { QuantityFilter } from '../common/syntax.js';
import { isAddressRange } from '../pipeline/ip.js';
import { isReservedName } from '../pipeline/stage.js';

export type Unit = QuantityFilter['type'];
export type Ordering = '>' | '>=' | '<' | '<=';

/** `=` with an empty value asks for a record without a value, and `empty` for one whose value is empty. */
type ValueOperator = '=' | '=~' | 'ip' | 'empty';

export type FieldTest = { readonly type: 'field'; readonly name: string; readonly value: string } & (
  { readonly operator: ValueOperator } | { readonly operator: Ordering; readonly unit: Unit }
);

export type SearchTree =
  /** With `hasWildcards`, each `*` stands for any characters but white space. */
  | { readonly type: 'text'; readonly value: string; readonly hasWildcards?: true }
  /**
   * A text such as `user=ann`, in this case and not as a part of a longer name or value. The text `inProse` counts too, but only
   * before punctuation beyond ASCII.
   */
  | { readonly type: 'pair'; readonly value: string; readonly isOnlyInLine?: true; readonly inProse?: string }
  | FieldTest
  | { readonly type: 'not'; readonly parts: readonly [SearchTree] }
  | { readonly type: 'and' | 'or'; readonly parts: readonly SearchTree[] };

/** Shortens a term for a message. */
export const excerpt = (term: string): string => (term.length > 200 ? `${term.slice(0, 200)}...` : term);

export const textOf = (value: string): SearchTree => ({ type: 'text', value });

/** A word without a letter or a digit, such as `*` or `***`, has no wildcard. */
export const wordOf = (value: string): SearchTree =>
  value.includes('*') && /[\p{L}\p{N}]/u.test(value) ? { type: 'text', value, hasWildcards: true } : textOf(value);

/** Returns whether every line that contains the text is certain to match. */
export function findsText(tree: SearchTree, text: string): boolean {
  const finds = (part: SearchTree): boolean => findsText(part, text);
  if (tree.type === 'and') return tree.parts.every(finds);
  return tree.type === 'or' ? tree.parts.some(finds) : tree.type === 'text' && text.includes(tree.value);
}

export const not = (part: SearchTree): SearchTree =>
  part.type === 'not' ? part.parts[0] : { type: 'not', parts: [part] };

export function joined(type: 'and' | 'or', given: readonly SearchTree[]): SearchTree {
  const parts = given.flatMap((part) => (part.type === type ? part.parts : [part]));
  return parts.length === 1 ? (parts[0] as SearchTree) : { type, parts };
}

export const literalPattern = (text: string): string => text.replaceAll(/[\\^$.*+?()[\]{}|]/g, '\\$&');

/** A term on a field as it was typed. The value is without its quotes. */
export interface WrittenField {
  readonly name: string;
  readonly operator: string;
  readonly value: string;
  readonly isQuoted: boolean;
}

/** The levels ascend in severity. */
export const levels: readonly string[] = Object.keys(spellings);

const levelsBySpelling: ReadonlyMap<string, string> = new Map(
  Object.entries(spellings).flatMap(([level, usages]) =>
    Object.values(usages).flatMap((words) => words.split(' ').map((word) => [word, level] as const)),
  ),
);

export const isLevelName = (name: string): boolean => name.toLowerCase() === 'level' || name === detectedLevelLabel;

/** OpenTelemetry and Loki's senders call the service `service_name`, and the listener for Beats renames the other two. */
const otherNames: ReadonlyMap<string, readonly string[]> = new Map([
  ['service', ['service_name']],
  ['host.name', ['host']],
  ['log.level', ['level']],
]);

export const namesFor = (name: string): string[] => [name, ...(otherNames.get(name) ?? [])];

/** This name comes from Lucene. `_exists_:user` finds records that have the field, even an empty one, which `user:*` skips. */
const existsName = '_exists_';

export const isExistsTest = ({ name, operator }: WrittenField): boolean => name === existsName && operator === ':';

const quantities: readonly (readonly [Unit, RegExp])[] = [
  ['number', /^-?(?:\d{1,40}(?:\.\d{1,40})?|\.\d{1,40})(?:e[-+]?\d\d?)?$/],
  ['duration', /^(?:\d{1,12}(?:\.\d{1,9})?(?:[nuµm]?s|[mhd])){1,6}$/],
  ['bytes', /^\d{1,20}(?:\.\d{1,9})?(?:[kmgtp]i?)?b$/i],
];

/** Returns undefined if the operator orders, and the value has no order. */
export function fieldTreeOf(field: WrittenField, nodeLevel: number): SearchTree | undefined {
  const { name, operator, value } = field;
  if (isExistsTest(field)) {
    const hasValue = fieldTreeOf({ name: value, operator, value: '*', isQuoted: false }, nodeLevel) as SearchTree;
    return hasNewTests(value, nodeLevel) ? joined('or', [hasValue, testOf(value, 'empty', '')]) : hasValue;
  }
  const isLevel = isLevelName(name);
  const signed = (tree: SearchTree): SearchTree => (operator.startsWith('!') ? not(tree) : tree);
  if (operator.endsWith('~')) return signed(matching(isLevel ? detectedLevelLabel : name, value));
  if (hasNewTests(name, nodeLevel)) {
    // `user=""` and `user!=""` keep the meaning that they have in LogQL.
    if ((operator === ':' || operator === '==') && value === '') return testOf(name, 'empty', '');
    if (/^(?::|!?=)$/.test(operator) && !field.isQuoted && isAddressRange(value))
      return signed(testOf(name, 'ip', value));
  }
  const ordering = /[<>]=?/.exec(operator)?.[0] as Ordering | undefined;
  if (ordering === undefined) return signed(isLevel ? levelEquality(field) : equality(field));
  const unit = quantities.find(([, form]) => form.test(value))?.[0];
  if (unit !== undefined) return { type: 'field', name, operator: ordering, value, unit };
  const rank = isLevel ? levels.indexOf(levelOf(value)) : -1;
  if (rank < 0) return undefined;
  const wanted = levels.filter((_, at) => ordering.includes(at === rank ? '=' : at > rank ? '>' : '<'));
  return matching(detectedLevelLabel, wanted.join('|'));
}

/** A node of 0.5.0 lacks `ip()` and `empty()` for fields, so beside one a term means what it did in that release. */
const hasNewTests = (name: string, nodeLevel: number): boolean =>
  nodeLevel >= sixthFeatureLevel && !isReservedName(name) && !isLevelName(name);

/** The second name counts only where the first is missing, so a record has one value. */
function testOf(written: string, operator: ValueOperator, value: string): SearchTree {
  const [name = written, other] = namesFor(written);
  const test: FieldTest = { type: 'field', name, operator, value };
  if (other === undefined) return test;
  const isMissing: FieldTest = { ...test, operator: '=', value: '' };
  const mayPassMissing = operator === '=~' || (operator === '=' && value === '');
  const ofFirst = mayPassMissing ? joined('and', [not(isMissing), test]) : test;
  return joined('or', [ofFirst, joined('and', [isMissing, { ...test, name: other }])]);
}

const matching = (name: string, value: string): SearchTree => testOf(name, '=~', value);
const equal = (name: string, value: string): SearchTree => testOf(name, '=', value);
const levelOf = (value: string): string => levelsBySpelling.get(value.toLowerCase()) ?? value.toLowerCase();

function equality({ name, value, isQuoted }: WrittenField): SearchTree {
  if (isQuoted || !value.includes('*')) return equal(name, value);
  return /^\*+$/.test(value) ? not(equal(name, '')) : matching(name, value.split(/\*+/).map(literalPattern).join('.*'));
}

/**
 * Widens a test of a field to the text that it was typed as. `user=ann` is found in any line, since a line may have the name
 * twice. It is looked for in other fields only where the field is missing: the label `user` has that text too, so the index could not
 * rule it out. `user:ann` and `user="ann"` are found only where the field is missing, so labels and columns decide the other records.
 * `user!=ann` leaves out the same records.
 */
export function orAsPair(tree: SearchTree, field: WrittenField, written: string): SearchTree {
  const { name, operator, value, isQuoted } = field;
  if (operator === '!=') return not(orAsPair(not(tree), { ...field, operator: ':' }, written.replace(/ *!= */, '=')));
  if (!/^[:=]$/.test(operator) || (!isQuoted && value.includes('*')) || isLevelName(name) || name === existsName)
    return tree;
  const inLine = { type: 'pair', value: written, isOnlyInLine: true } as const;
  const ifMissing = (pair: SearchTree): SearchTree[] =>
    name === topicLabel ? [] : [joined('and', [equal(name, ''), pair])];
  if (operator === '=' && !isQuoted)
    return joined('or', [tree, inLine, ...ifMissing({ type: 'pair', value: written })]);
  if (!isSoughtInProse(field)) return joined('or', [tree, ...ifMissing(inLine)]);
  // The parser and the stored indexes end a value only at ASCII, so `user=ann，请重试` has a longer value or none.
  const isMissingOrLonger = matching(name, String.raw`|${literalPattern(value)}[^\x00-\x7f].*`);
  return joined('or', [tree, joined('and', [isMissingOrLonger, { ...inLine, inProse: `${name}=${value}` }])]);
}

/** The index skips few blocks for a short text with digits, so looking for `order=4711` would make `order:4711` as slow. */
const isSoughtInProse = ({ name, value }: WrittenField): boolean =>
  name !== topicLabel && /^\S{1,100}$/.test(value) && (!/\d/.test(value) || `${name}=${value}`.length >= 16);

/** A value that is no level, such as `audit` or `30`, is compared with the record's own field. */
function levelEquality(field: WrittenField): SearchTree {
  const word = field.value.toLowerCase();
  const value = levelOf(field.value);
  if (value === '*') return not(equal(detectedLevelLabel, 'unknown'));
  if (!levels.includes(value) && value !== 'unknown' && !value.includes('*')) return equality(field);
  const detected = equality({ ...field, name: detectedLevelLabel, value });
  // `err` and `warning` name a whole level, but `notice` and `panic` only a part of one.
  return word.startsWith(value) || value.startsWith(word) ? detected : joined('and', [detected, textOf(word)]);
}
