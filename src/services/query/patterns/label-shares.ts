/** Finds the label values in which the lines of a pattern are concentrated. */
import type { LabelShare } from '../../../lib/proto/generated/logboom/v1/query.js';
import type { LabelSet } from '../common/masked-pages.js';
import { totalWeightOf, type SampledLine } from './rows.js';

const shareMin = 0.75;
/** A label is reported only if its share among the other lines is smaller by at least this factor. */
const contrast = 1.5;
const labelsMax = 3;

/** Returns a function that finds the distinctive labels of one row's lines. */
export function labelShares(all: readonly SampledLine[]): (lines: readonly SampledLine[]) => LabelShare[] {
  const totals = weightsByLabel(all);
  const total = totalWeightOf(all);
  return (lines) => {
    const weight = totalWeightOf(lines);
    const found = [...weightsByLabel(lines)].flatMap(([label, own]) => {
      const share = Math.min(1, own / weight);
      const elsewhere = ((totals.get(label) ?? 0) - own) / Math.max(1, total - weight);
      const isTelling = share >= shareMin && share >= contrast * elsewhere && lines.length < all.length;
      return isTelling ? [{ label, share, excess: share - elsewhere }] : [];
    });
    return found
      .sort((a, b) => b.excess - a.excess || (a.label < b.label ? -1 : 1))
      .slice(0, labelsMax)
      .map(({ label, share }) => {
        const at = label.indexOf('=');
        return { name: label.slice(0, at), value: label.slice(at + 1), share: Math.round(share * 1000) / 1000 };
      });
  };
}

/** The keys are `name=value`, which is unambiguous because a name has no `=`. */
function weightsByLabel(lines: readonly SampledLine[]): Map<string, number> {
  const bySet = new Map<LabelSet, number>();
  for (const { labels, cell } of lines) bySet.set(labels, (bySet.get(labels) ?? 0) + cell.weight);
  const weights = new Map<string, number>();
  for (const [labels, weight] of bySet) {
    for (const [name, value] of labels)
      weights.set(`${name}=${value}`, (weights.get(`${name}=${value}`) ?? 0) + weight);
  }
  return weights;
}
