import type { LabelReplace } from '../common/syntax.js';
import { compileRegexp } from '../pipeline/regexp/regexp.js';
import type { Compilation } from '../pipeline/stage.js';
import { memoized, valueOfLabel, withLabels } from './label-sets.js';
import type { SeriesLabels } from './label-sets.js';
import { sameLabels } from './operators.js';
import type { Vector } from './range-vector.js';
import { tooManySamples } from './sample-table.js';
import type { SampleLimits } from './sample-table.js';

/**
 * A series whose source label the expression does not match stays as it is.
 *
 * @param intern returns the same object for equal label sets
 * @throws LogboomError QUERY_INVALID; the returned function throws QUERY_FAILED, QUERY_LIMIT_EXCEEDED
 */
export function compileLabelReplace(
  compilation: Compilation,
  query: LabelReplace,
  limits: SampleLimits,
  intern: (labels: SeriesLabels) => SeriesLabels,
): (vector: Vector) => Vector {
  const regexp = compileRegexp(query.regexp, { ...compilation, position: query.position }, 'whole');
  const replaced = memoized((labels) => {
    const groups = regexp.exec(valueOfLabel(labels, query.source));
    if (groups === undefined) return intern(labels);
    // Each level of nesting can multiply the length of a value.
    let length = 0;
    const value = regexp.expand(query.replacement, groups, (part) => {
      length += part.length;
      if (length > limits.resultBytes) throw tooManySamples(limits);
    });
    return intern(withLabels(labels, [[query.target, value]]));
  });
  return (vector) => {
    const seen = new Set<SeriesLabels>();
    return vector.map((sample) => {
      const labels = replaced(sample.labels);
      if (seen.has(labels)) throw sameLabels('label_replace', labels);
      seen.add(labels);
      return { labels, value: sample.value };
    });
  };
}
