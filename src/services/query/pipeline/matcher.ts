/** Compares the value of a label with a text or a regular expression. */
import type { Matcher } from '../common/syntax.js';
import { compileRegexp } from './regexp/regexp.js';
import type { Known, StagePosition, MatchVerdict } from './stage.js';

/** Results are cached, because labels have few values and a lookup is much cheaper than a match. */
const cachedValuesMax = 1024;
const cachedLengthMax = 128;

export interface CompiledMatcher {
  readonly name: string;
  matches(value: string): boolean;
  judge(known: Known): MatchVerdict;
}

export function compileMatcher({ name, operator, value }: Matcher, place: StagePosition): CompiledMatcher {
  const isRegexp = operator === '=~' || operator === '!~';
  const isPositive = operator === '=' || operator === '=~';
  const test = isRegexp ? wholeMatch(value, place) : (text: string): boolean => text === value;
  const matches = isPositive ? test : (text: string): boolean => !test(text);
  return {
    name,
    matches,
    judge(known) {
      const text = isRegexp && value === '.*' ? '' : known(name);
      if (text === undefined) return 'some';
      return matches(text) ? 'all' : 'none';
    },
  };
}

function wholeMatch(source: string, place: StagePosition): (value: string) => boolean {
  if (source === '.*') return () => true;
  if (source === '.+') return (value) => value !== '';
  const regexp = compileRegexp(source, place, 'whole');
  const results = new Map<string, boolean>();
  // The cache is of no use to a field with many values, most of which lack a literal of the expression.
  const required = regexp.required
    .filter((group) => group.every(({ bytes, ignoresCase }) => !ignoresCase && bytes.every((byte) => byte < 0x80)))
    .map((group) => group.map(({ bytes }) => Buffer.from(bytes).toString()));
  return (value) => {
    for (const group of required) if (!group.some((literal) => value.includes(literal))) return false;
    if (value.length > cachedLengthMax) return regexp.test(value);
    let result = results.get(value);
    if (result === undefined) {
      if (results.size >= cachedValuesMax) results.clear();
      result = regexp.test(value);
      results.set(value, result);
    }
    return result;
  };
}

export function bothVerdicts(first: MatchVerdict, second: MatchVerdict): MatchVerdict {
  if (first === 'none' || second === 'none') return 'none';
  return first === 'all' && second === 'all' ? 'all' : 'some';
}
