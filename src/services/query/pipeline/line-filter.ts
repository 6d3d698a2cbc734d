/** `|= "text"`, `|~ "regexp"`, `|> "pattern"` and their negations. */
import type { Literal } from '../common/records.js';
import type { Stage } from '../common/syntax.js';
import type { Line } from './needle.js';
import { literalOf, Needle } from './needle.js';
import { compilePatternFilter } from './pattern.js';
import { compileRegexp } from './regexp.js';
import type { CompiledStage, Place, View } from './stage.js';

type LineFilter = Stage & { readonly type: 'line-filter' };

export interface LineTest {
  testLine(line: Line): boolean;
  /** A line that passes contains one of each group. The most selective group is first. */
  readonly required: readonly (readonly Literal[])[];
  readonly matchesEverything: boolean;
}

export function compileLineFilter({ kind, values, isNegated }: LineFilter, place: Place, input: View): CompiledStage {
  const tests = values.map((value) => compileTest(kind, value, place));
  if (tests.some((test) => test.matchesEverything))
    return { enter: () => !isNegated, judge: () => (isNegated ? 'none' : 'all') };
  return {
    enter() {
      const line = input.line();
      for (const test of tests) if (test.testLine(line)) return !isNegated;
      return isNegated;
    },
    judge: () => 'some',
    literals: isNegated ? [] : requiredByAny(tests),
  };
}

function compileTest(kind: LineFilter['kind'], value: string, place: Place): LineTest {
  if (kind === 'regexp') return compileRegexp(value, place);
  if (kind === 'pattern') return compilePatternFilter(value, place);
  const literal = literalOf(value);
  const needle = new Needle(literal);
  return {
    testLine: ({ bytes, start, end }) => needle.find(bytes, start, end) >= 0,
    required: [[literal]],
    matchesEverything: value === '',
  };
}

function requiredByAny(tests: readonly LineTest[]): LineTest['required'] {
  if (tests.length === 1) return tests.flatMap(({ required }) => required);
  if (tests.some(({ required }) => required.length === 0)) return [];
  return [tests.flatMap(({ required }) => required[0] ?? [])];
}
