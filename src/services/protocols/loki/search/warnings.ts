/** The warnings by which a response says that it is incomplete. Grafana shows the warnings of a query beside its result. */
import type { Gap } from '../../../../lib/proto/generated/logboom/v1/query.js';

const gapsShownMax = 10;

export function lokiWarningsOf(gaps: readonly Gap[], ...others: (string | false)[]): string[] | undefined {
  const warnings = [
    ...gaps
      .slice(0, gapsShownMax)
      .map(
        ({ topic, shard, reason, message }) =>
          `Records of ${topic}, shard ${shard}, are missing. ${reason}: ${message}`,
      ),
    gaps.length > gapsShownMax && `Records are missing in ${gaps.length - gapsShownMax} more places.`,
    ...others,
  ].filter((warning) => warning !== false);
  return warnings.length === 0 ? undefined : warnings;
}
