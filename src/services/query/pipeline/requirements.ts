/** Derives what a record, and so a block, must have to pass a pipeline. */
import type { IndexCondition, Literal, RequiredValue, Requirements } from '../common/records.js';
import { decodingsMax } from '../common/searched-text.js';
import type {
  FieldCondition,
  LabelFilter,
  LineCondition,
  LogQuery,
  Matcher,
  QuantityFilter,
  Stage,
} from '../common/syntax.js';
import { parseRegexp } from '../../../lib/parsers/regexp-tree.js';
import { invalidQuery } from '../common/errors.js';
import { namesOnPath } from './sent-values.js';
import { effectsOf } from './effects.js';
import { literalOf } from './needle.js';
import { Origins, type LabelOrigin, type LineOrigin } from './origins.js';
import { literalsOfRegexp, textsOfRegexp } from './regexp/literals.js';
import { errorLabel, isReservedName, type Compilation } from './stage.js';

/** Tracing a label takes a step for each stage before it, so later stages require nothing. */
const stagesMax = 64;
/** A selector mostly lists values of labels, which the runs decide for less than the stripes of a long list cost. */
const selectorValuesMax = 4;

const allOf = (parts: readonly IndexCondition[]): IndexCondition => {
  const needed = parts.filter((part) => part !== always);
  return needed.length === 0
    ? always
    : needed.length === 1
      ? (needed[0] as IndexCondition)
      : { type: 'all', parts: needed };
};
const anyOf = (parts: readonly IndexCondition[]): IndexCondition =>
  parts.includes(always) ? always : parts.length === 1 ? (parts[0] as IndexCondition) : { type: 'any', parts };
const always: IndexCondition = { type: 'all', parts: [] };
const oddEscapes: IndexCondition = { type: 'trait', trait: 'oddEscapes' };
const invalidJson: IndexCondition = { type: 'trait', trait: 'invalidJson' };
const textOf = (literal: Literal): IndexCondition =>
  literal.mayBeInName === true ? always : { type: 'text', literal };

type LiteralGroups = Requirements['literals'];

/** What a label filter requires. */
interface Required {
  readonly condition: IndexCondition;
  readonly values: readonly RequiredValue[];
}

interface FilterInputs {
  readonly originOf: (name: string) => LabelOrigin | undefined;
  readonly requiredByLine: (filter: LineCondition['stage']) => Required;
}

const nothing: Required = { condition: always, values: [] };

/**
 * @param log must have compiled
 * @param literalsOf returns the literals that a line filter requires of the line that it reads, or undefined if it has
 *   no needle
 */
export function requirementsOf(
  query: Compilation,
  log: Pick<LogQuery, 'selector' | 'stages'>,
  hasImplied: boolean,
  literalsOf: (stage: Stage) => LiteralGroups | undefined,
): Requirements {
  const stages = log.stages.slice(0, stagesMax);
  const origins = new Origins(query, stages, hasImplied);
  const literals: LiteralGroups[number][] = [];
  const needles: IndexCondition[] = [];
  const filters: Required[] = [];
  const matchers = log.selector.map((matcher) =>
    requiredByMatcher(matcher, origins.labelAt(0, matcher.name), query, selectorValuesMax),
  );
  let hasOnlyJsonErrors = true;
  for (const [index, stage] of stages.entries()) {
    const line = origins.lineAt(index);
    const groups = stage.type === 'line-filter' && !stage.isNegated ? literalsOf(stage) : undefined;
    if (groups !== undefined) {
      if (line?.form === 'stored') literals.push(...groups);
      needles.push(line === undefined ? always : inLine(line, groups));
    }
    hasOnlyJsonErrors &&= stage.type === 'json' ? line?.form === 'stored' : effectsOf(stage).fails === 'never';
    if (stage.type !== 'label-filter') continue;
    const inputs: FilterInputs = {
      originOf: (name) => origins.labelAt(index, name),
      requiredByLine(filter) {
        const needed = literalsOf(filter) ?? [];
        const isInValue = line?.form === 'stored' && filter.scope === 'decoded';
        const values = isInValue ? needed.map((group) => ({ names: [], literals: group })) : [];
        return line === undefined ? nothing : { condition: inLine(line, needed), values };
      },
    };
    filters.push(requiredBy(stage.filter, inputs, query, hasOnlyJsonErrors));
  }
  return {
    literals,
    values: [...matchers, ...filters].flatMap(({ values }) => values),
    // The selector mostly rules out the fewest blocks, and its stripes are not read once the others have ruled out all.
    condition: allOf([...needles, ...[...filters, ...matchers].map(({ condition }) => condition)]),
    needles,
  };
}

/** Returns what a block must have if a stored line has one literal of each group. */
export const conditionOfLiterals = (groups: LiteralGroups): IndexCondition =>
  allOf(groups.map((group) => anyOf(group.map(textOf))));

function inLine({ form, decodings, separators }: LineOrigin, groups: LiteralGroups): IndexCondition {
  if (form === 'stored') return conditionOfLiterals(groups);
  // A filter that decodes the line would go beyond the forms that the index has.
  if (decodings >= decodingsMax || groups.flat().some(({ reach }) => reach !== undefined)) return always;
  return inParts(groups, separators);
}

/** Returns the condition for literals that are in a part of the record, decoded once at most. */
function inParts(groups: LiteralGroups, separators = ''): IndexCondition {
  const isWithinPart = ({ bytes, phrases = [] }: Literal): boolean => {
    const text = Buffer.from(bytes).toString() + phrases.join('');
    return isVerbatim(text) && ![...separators].some((separator) => text.includes(separator));
  };
  const usable = groups.filter((group) => group.every(isWithinPart));
  return anyOf([oddEscapes, conditionOfLiterals(usable)]);
}

/** Parsers make U+FFFD of other bytes, and they differ from the index in the escapes that they leave alone. */
const isVerbatim = (text: string): boolean => !/[\\\ufffd\p{Surrogate}]/u.test(text);

function requiredBy(
  filter: LabelFilter,
  inputs: FilterInputs,
  query: Compilation,
  hasOnlyJsonErrors: boolean,
): Required {
  const { originOf, requiredByLine } = inputs;
  if (filter.type === 'line') return requiredByLine(filter.stage);
  if (filter.type === 'field') return requiredByField(filter, query);
  if ('left' in filter) {
    const left = requiredBy(filter.left, inputs, query, hasOnlyJsonErrors);
    const right = requiredBy(filter.right, inputs, query, hasOnlyJsonErrors);
    const conditions = [left.condition, right.condition];
    if (filter.type === 'and') return { condition: allOf(conditions), values: [...left.values, ...right.values] };
    const [one] = left.values;
    const [other] = right.values;
    const either = one &&
      other && { names: [...one.names, ...other.names], literals: [...one.literals, ...other.literals] };
    return { condition: anyOf(conditions), values: either === undefined ? [] : [either] };
  }
  if (filter.type === 'text') {
    const needsError = filter.name === errorLabel && filter.operator === (filter.value === '' ? '!=' : '=');
    if (needsError && hasOnlyJsonErrors) return { condition: invalidJson, values: [] };
    return requiredByMatcher(filter, originOf(filter.name), query, Infinity);
  }
  const origin = filter.type === 'number' && filter.operator === '==' ? originOf(filter.name) : undefined;
  return origin === undefined ? nothing : { condition: equalToNumber(filter as QuantityFilter, origin), values: [] };
}

/** Returns what a block must have if one of the field's values passes its test, whether or not that is negated. */
export const conditionOfField = (field: FieldCondition, query: Compilation): IndexCondition =>
  requiredByField({ ...field, isNegated: false }, query).condition;

/** The filter of values has no items of arrays, and may lack hidden fields. Those are looked up as text. */
function requiredByField({ key, name, isNegated, test }: FieldCondition, query: Compilation): Required {
  if (isNegated || test.type !== 'text' || isReservedName(name)) return nothing;
  const line = { form: 'stored', decodings: 0, separators: '' } as const;
  const origin = { stored: [name], scoped: [], parsed: [{ line, key: name }] };
  const { condition, values } = requiredByMatcher(test, origin, query, Infinity);
  const names = namesOnPath(key);
  const part = conditionOfLiterals(values.map(({ literals }) => literals));
  return {
    condition: anyOf([condition, { type: 'odd', names, part }]),
    values: values.map(({ literals }) => ({ names, literals })),
  };
}

function requiredByMatcher(
  { operator, value }: Matcher,
  origin: LabelOrigin | undefined,
  query: Compilation,
  valuesMax: number,
): Required {
  if (origin === undefined || (operator !== '=' && operator !== '=~')) return nothing;
  const invalid = (problem: string): Error => invalidQuery(query.text, 0, problem);
  if (operator === '=~' && /^\.[*+]$/.test(value)) return nothing;
  const tree =
    operator === '=~'
      ? parseRegexp(value, { invalid, insteadOfLookAround: '', onUnicodeClasses: () => undefined }).tree
      : undefined;
  const texts = tree === undefined ? [value] : textsOfRegexp(tree);
  const { stored, scoped, parsed } = origin;
  if (texts === undefined) {
    const isInIndex = parsed.length > 0 && parsed.every(({ line }) => line.decodings === 0);
    if (tree === undefined || !isInIndex) return nothing;
    const { required } = literalsOfRegexp(tree);
    const group = required.find((each) => each.every(({ bytes }) => isVerbatim(Buffer.from(bytes).toString())));
    const literals = readsStoredLine(origin)
      ? group?.map((each): Literal => ({ ...each, reach: 'values' }))
      : undefined;
    return { condition: inParts(required), values: literals ? [{ names: [...stored, ...scoped], literals }] : [] };
  }
  if (texts.includes('') || texts.length > valuesMax) return nothing;
  if (parsed.length === 0) return { condition: anyOf(texts.map((text) => equalToStored(text, origin))), values: [] };
  if (!texts.every(isVerbatim)) return nothing;
  const literals = texts.map((text): Literal => ({ ...literalOf(text), reach: 'values' }));
  const condition = anyOf(
    texts.map((text, at): IndexCondition => {
      const names = keyedNames(origin, text);
      const literal = literals[at] as Literal;
      return names === undefined ? textOf(literal) : { type: 'value', names, value: text, literal };
    }),
  );
  return readsStoredLine(origin)
    ? { condition, values: [{ names: [...stored, ...scoped], literals }] }
    : { condition: anyOf([oddEscapes, condition]), values: [] };
}

const readsStoredLine = ({ parsed }: LabelOrigin): boolean => parsed.every(({ line }) => line.form === 'stored');

const equalToStored = (value: string, { stored, scoped }: LabelOrigin): IndexCondition =>
  anyOf([
    ...stored.map((name): IndexCondition => ({ type: 'stored', name, value })),
    ...scoped.map((name) =>
      allOf([
        { type: 'stored', name, value },
        { type: 'attribute', name },
      ]),
    ),
  ]);

function equalToNumber({ value, exact = String(value) }: QuantityFilter, origin: LabelOrigin): IndexCondition {
  const names = keyedNames(origin, exact);
  if (names === undefined) return always;
  const keyed: IndexCondition = { type: 'number', names, value: exact };
  // A path also gives the array or boolean at which a line is cut off. That has no key, and may pass with an error.
  const condition = origin.parsed.some(({ isPath }) => isPath) ? anyOf([invalidJson, keyed]) : keyed;
  return readsStoredLine(origin) ? condition : anyOf([oddEscapes, condition]);
}

/** Returns the names of which one has this value in the filter of values, or undefined if none need have it. */
function keyedNames({ stored, scoped, parsed }: LabelOrigin, value: string): string[] | undefined {
  // A path also gives arrays and objects, and the boolean at which a line is cut off.
  const isBeyondFields = /^[[{]|^(?:true|false)$/.test(value);
  const keys = parsed.map(({ line, key, isPath }) =>
    line.form === 'parts' || (isPath && isBeyondFields) ? undefined : key,
  );
  return keys.every((key) => key !== undefined) ? [...new Set([...stored, ...scoped, ...keys])] : undefined;
}
