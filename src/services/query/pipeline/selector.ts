/** Implements `{name="value", ...}`, which matches labels and attributes. */
import type { Labels } from '../common/records.js';
import type { LogQuery } from '../common/syntax.js';
import type { CompiledMatcher } from './matcher.js';
import { bothVerdicts, compileMatcher } from './matcher.js';
import type { Compilation, CompiledStage, MatchVerdict, View } from './stage.js';
import { isErrorLabel } from './stage.js';

export function compileSelector(selector: LogQuery['selector'], query: Compilation, input: View): CompiledStage {
  const matchers = selector.map((matcher) => compileMatcher(matcher, { ...query, position: matcher.position }));
  /**
   * For each label set, the matchers that must still be tested on each record, or false if the set already fails a
   * matcher.
   */
  const remaining = new WeakMap<Labels, readonly CompiledMatcher[] | false>();
  let lastLabels: Labels | undefined;
  let lastRemaining: readonly CompiledMatcher[] | false = false;

  function remainingFor(labels: Labels): readonly CompiledMatcher[] | false {
    const known = (name: string): string | undefined => (isErrorLabel(name) ? '' : labels.get(name));
    const verdicts = matchers.map((matcher) => matcher.judge(known));
    const result = !verdicts.includes('none') && matchers.filter((_, index) => verdicts[index] === 'some');
    remaining.set(labels, result);
    return result;
  }

  return {
    enter() {
      const { labels } = input.record();
      if (labels !== lastLabels) {
        lastLabels = labels;
        lastRemaining = remaining.get(labels) ?? remainingFor(labels);
      }
      if (lastRemaining === false) return false;
      for (const matcher of lastRemaining) if (!matcher.matches(input.label(matcher.name))) return false;
      return true;
    },
    judge: (known) =>
      matchers.reduce<MatchVerdict>((verdict, matcher) => bothVerdicts(verdict, matcher.judge(known)), 'all'),
  };
}
