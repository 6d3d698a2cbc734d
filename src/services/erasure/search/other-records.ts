/** Counts the records that have the text of an erasure's query, and that it leaves. */
import { ifInTime } from '../../../lib/async/if-in-time.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { OtherRecords } from '../../../lib/proto/generated/logboom/v1/erasures.js';
import type { CallContext } from '../../../server/api/common/context.js';
import type { LogQuery } from '../../query/common/syntax.js';
import type { ShardPositions } from '../common/ports.js';
import { Others, type HitSink } from './hits.js';
import { textSearchOf } from './queries.js';

export interface OtherRecordsParts {
  readonly clock: Clock;
  readonly context: Pick<CallContext, 'caller' | 'signal' | 'deadlineUnixMs'>;
  readonly hasOlderNodes: boolean;
  readonly search: (query: LogQuery, hits: HitSink, signal: AbortSignal) => Promise<unknown>;
}

/** The matches stay visible while the others are counted, so a scan of a long history gives way to the index. */
const scanMsMax = 15_000;
const indexedMsMax = 10 * 60_000;

/** The count is only advice, so a search that fails or is late makes it incomplete, and the erasure goes on. */
export async function countOtherRecords(
  { clock, context, hasOlderNodes, search }: OtherRecordsParts,
  query: LogQuery,
  matches: readonly ShardPositions[],
): Promise<OtherRecords | undefined> {
  const count = async (isIndexed: boolean): Promise<Others> => {
    const others = new Others(context.caller, matches);
    const wider = textSearchOf(query, isIndexed);
    if (wider === undefined) return others;
    const ms = Math.min(isIndexed ? indexedMsMax : scanMsMax, (context.deadlineUnixMs - clock.wallMs()) / 2);
    const hasEnded = await ifInTime(clock, { ms, signal: context.signal }, (signal) =>
      search(wider, others, signal).then(() => true),
    );
    others.hasFailed = hasEnded !== true;
    return others;
  };
  const first = await count(hasOlderNodes);
  if (hasOlderNodes || !first.hasFailed) return first.count;
  const indexed = await count(true);
  return { records: Math.max(first.count?.records ?? 0, indexed.count?.records ?? 0), isIncomplete: true };
}
