import { LogboomError } from '../../lib/base/errors.js';
import type * as wire from '../../lib/proto/generated/logboom/v1/streams.js';

/** How old the replicas behind a stale answer may be, and which partitions it lacks. */
export type Staleness = wire.Staleness;

/** The options of calls that list, search or run SQL. */
export interface StaleOptions {
  /** The first node that responds answers from its own replicas, even without a majority. */
  readonly stale?: boolean | undefined;
  /** Called for each message of a stale response. Without it, a list that lacks a partition fails. */
  readonly onStaleness?: ((staleness: Staleness) => void) | undefined;
}

/** Lists have no gaps to report. @throws LogboomError PARTITION_NOT_FOUND if the caller would not learn that a list is incomplete */
export function reportListStaleness(staleness: Staleness | undefined, { onStaleness }: StaleOptions): void {
  if (staleness === undefined) return;
  if (onStaleness) return onStaleness(staleness);
  const [partition] = staleness.missingPartitions;
  if (partition === undefined) return;
  const message = `node ${staleness.nodeId} has no usable replica of partition ${partition}; onStaleness accepts that`;
  throw new LogboomError('PARTITION_NOT_FOUND', message, { facts: { partition: String(partition) } });
}
