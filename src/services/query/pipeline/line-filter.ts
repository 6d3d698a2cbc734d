/** Implements `|= "text"`, `|~ "regexp"`, `|> "pattern"`, `|= ip("network")` and their negations. */
import { isErasureMode } from '../common/modes.js';
import { rememberingLast, type Labels, type Literal, type SentField } from '../common/records.js';
import type { SearchedFieldKind } from '../common/searched-text.js';
import {
  holdsWhenPlain,
  isSearched,
  namesField,
  sentBytesOf,
  someDecoded,
  textOfField,
} from '../common/searched-text.js';
import { looksAtFields, type Stage } from '../common/syntax.js';
import { compileIp } from './ip.js';
import { literalOf, Needle, type LineBytes } from './needle.js';
import { compilePatternFilter } from './pattern.js';
import { compileRegexp } from './regexp/regexp.js';
import { sentFieldsOf } from './sent-values.js';
import type { CompiledStage, LineMatcher, StagePosition, View } from './stage.js';

type LineFilter = Stage & { readonly type: 'line-filter' };

export function compileLineFilter(filter: LineFilter, place: StagePosition, input: View): CompiledStage {
  const stage = compileFilter(filter, place, input);
  return isErasureMode(place.text) ? { ...stage, enter: () => !input.doubtsLine() && stage.enter() } : stage;
}

function compileFilter(filter: LineFilter, place: StagePosition, input: View): CompiledStage {
  const { kind, values, networks = [], isNegated, scope } = filter;
  const tests: LineMatcher[] = [
    ...values.map((value) => compileTest(kind, value, place)),
    ...networks.map((network) => compileIp(network, place)),
  ];
  if (tests.some((test) => test.matchesEverything))
    return { enter: () => !isNegated, judge: () => (isNegated ? 'none' : 'all') };
  if (scope !== undefined) return compileWideFilter(filter, tests, input);
  return {
    enter() {
      const line = input.line();
      for (const test of tests) if (test.testLine(line)) return !isNegated;
      return isNegated;
    },
    judge: () => 'some',
    literals: isNegated ? [] : requiredByAny(tests),
    equivalent: isNegated ? undefined : equivalentToAny(tests),
  };
}

/**
 * Compiles `|= decoded "text"`, `|= anywhere "text"` and `|= everywhere "text"`. Only stored labels and attributes are
 * searched, which are those that the index knows.
 */
function compileWideFilter(
  { values, isNegated, scope, isPlain }: LineFilter,
  tests: readonly LineMatcher[],
  input: View,
): CompiledStage {
  const reach: Literal['reach'] = scope === 'decoded' ? scope : values.some(namesField) ? 'pairs' : 'values';
  const isInBytes = (text: LineBytes): boolean => {
    for (const test of tests) if (test.testLine(text)) return true;
    return false;
  };
  const isInForm = isPlain
    ? (form: LineBytes): boolean => isInBytes(form) || holdsWhenPlain(form, isInBytes)
    : isInBytes;
  const isIn = (text: LineBytes): boolean => isInForm(text) || someDecoded(text, isInForm);
  const isInField = (kind: SearchedFieldKind, name: string, value: string): boolean => {
    if (!isSearched(kind, name)) return false;
    if (isIn(textOfField(value, reach === 'pairs' ? name : undefined))) return true;
    const sentBytes = isPlain && sentBytesOf(name, value);
    return sentBytes !== undefined && isIn(sentBytes);
  };
  const isEverywhere = scope === 'everywhere';
  const isInSentField = ({ key, value }: SentField): boolean =>
    isIn(textOfField(key)) || isIn(textOfField(value)) || (reach === 'pairs' && isIn(textOfField(value, key)));
  const testOf = (kind: SearchedFieldKind): ((fields: Labels) => boolean) =>
    rememberingLast((fields) => {
      for (const [name, value] of fields) if (isInField(kind, name, value)) return true;
      if (isEverywhere && sentFieldsOf(fields).some(isInSentField)) return true;
      return fields.odd?.some(({ name, value, isHidden }) => isHidden && isInField(kind, name, value)) ?? false;
    });
  const isInLabels = testOf('labels');
  const isInAttributes = testOf('attributes');
  // A record has a sender's name apart from its value, so it may lack any literal of a pair.
  const hasLiterals = !isNegated && !(isEverywhere && reach === 'pairs');
  return {
    enter() {
      if (isIn(input.line())) return !isNegated;
      const record = input.record();
      return (looksAtFields(scope) && (isInLabels(record.labels) || isInAttributes(record.attributes()))) !== isNegated;
    },
    judge: () => 'some',
    literals: (hasLiterals ? requiredByAny(tests) : []).map((group) =>
      group.map((literal) => ({ ...literal, reach, isPlain, ...(isEverywhere && { mayBeInName: true }) })),
    ),
    equivalent: isNegated || isEverywhere ? undefined : equivalentToAny(tests),
  };
}

function compileTest(kind: LineFilter['kind'], value: string, place: StagePosition): LineMatcher {
  if (kind === 'regexp') return compileRegexp(value, place);
  if (kind === 'pattern') return compilePatternFilter(value, place);
  const literal = literalOf(value);
  const needle = new Needle(literal);
  return {
    testLine: ({ bytes, start, end }) => needle.find(bytes, start, end) >= 0,
    required: [[literal]],
    equivalent: [literal],
    matchesEverything: value === '',
  };
}

function equivalentToAny(tests: readonly LineMatcher[]): LineMatcher['equivalent'] {
  if (tests.some(({ equivalent }) => equivalent === undefined)) return undefined;
  return tests.flatMap(({ equivalent = [] }) => equivalent);
}

function requiredByAny(tests: readonly LineMatcher[]): LineMatcher['required'] {
  if (tests.length === 1) return tests.flatMap(({ required }) => required);
  if (tests.some(({ required }) => required.length === 0)) return [];
  return [tests.flatMap(({ required }) => required[0] ?? [])];
}
