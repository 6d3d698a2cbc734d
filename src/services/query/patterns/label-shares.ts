/** The labels in which some lines are concentrated. */
import type { LabelShare } from '../../../lib/proto/generated/logboom/v1/query.js';
import type { LabelSet } from '../common/masked-pages.js';
import { weightOf, type Line } from './rows.js';

const shareMin = 0.75;
/** Among the other lines, the label's share is smaller by this factor. */
const contrast = 1.5;
const labelsMax = 3;

/** Answers a function for the lines of one row. */
export function labelShares(all: readonly Line[]): (lines: readonly Line[]) => LabelShare[] {
  const [totals, total] = [weightsByLabel(all), weightOf(all)];
  return (lines) => {
    const weight = weightOf(lines);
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

/** By `name=value`. A name has no `=`. */
function weightsByLabel(lines: readonly Line[]): Map<string, number> {
  const bySet = new Map<LabelSet, number>();
  for (const { labels, cell } of lines) bySet.set(labels, (bySet.get(labels) ?? 0) + cell.weight);
  const weights = new Map<string, number>();
  for (const [labels, weight] of bySet) {
    for (const [name, value] of labels)
      weights.set(`${name}=${value}`, (weights.get(`${name}=${value}`) ?? 0) + weight);
  }
  return weights;
}
