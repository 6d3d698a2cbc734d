/** Gives the shards of a page their time budget and their backlog, and collects what they leave for the next page. */
import type { Direction } from '../../../core/streams/index.js';
import type { QueryRequest, Searched } from '../../../lib/proto/generated/logboom/v1/query.js';
import { hasOlderNodes, type QueryParts } from '../common/parts.js';
import type { SeqRange, TimeRange } from '../common/records.js';
import type { ShardBudget, ShardRest } from '../common/shard-search.js';
import { shifted } from '../common/spans.js';
import { pageKeyOf, pageKeyOrder } from './hit-merge.js';
import type { PageKey, PageProgress } from './page-token.js';
import type { QueryRun } from './query-run.js';
import { rangeInShard, type ShardGroup } from './shards.js';

/** A page begins segments for at most this share of its time limit. The rest is for finishing them, and for the response. */
const limitShare = { usual: 0.5, overtime: 0.9 } as const;
/** Only the last page reports that all was searched. */
const unfinishedShareMax = 0.999;

/** Returns undefined if the page must be whole: the request has no budget, or a node of an earlier release could not continue it. */
export function pageBudgetOf(
  { cluster, configuration, environment: { clock } }: QueryParts,
  run: QueryRun,
  { budgetMs }: Pick<QueryRequest, 'budgetMs'>,
  { direction, progress }: { readonly direction: Direction; readonly progress: PageProgress | undefined },
): PageBudget | undefined {
  if (budgetMs === undefined) return progress && new PageBudget(Infinity, direction, progress);
  if (hasOlderNodes({ cluster }) && progress === undefined) return undefined;
  const nowMs = clock.monotonicMs();
  const { deadlineUnixMs = Infinity } = run.context;
  const limitMs = Math.min(run.receivedMs + configuration.query.timeoutMs - nowMs, deadlineUnixMs - clock.wallMs());
  const leftMs = progress?.needsOvertime
    ? limitShare.overtime * limitMs
    : Math.min(budgetMs, limitShare.usual * limitMs);
  return new PageBudget(nowMs + leftMs, direction, progress);
}

export class PageBudget {
  /** No unsearched record comes before this key. It is undefined if every shard has finished its page. */
  next: PageKey | undefined;
  /** The unsearched ranges of each shard that has responded, by its rank. */
  readonly unsearched = new Map<number, SeqRange[]>();
  readonly #endMs: number;
  readonly #direction: Direction;
  readonly #earlier: PageProgress | undefined;
  #recordsLeft = 0;
  #recordsTotal = 0;

  constructor(endMs: number, direction: Direction, earlier: PageProgress | undefined) {
    this.#endMs = endMs;
    this.#direction = direction;
    this.#earlier = earlier;
  }

  /** The counts are estimates, so they are kept from moving backward. */
  get records(): Omit<PageProgress, 'backlog'> {
    const { recordsTotal = this.#recordsTotal, recordsLeft = recordsTotal } = this.#earlier ?? {};
    return { recordsTotal, recordsLeft: Math.min(recordsLeft, this.#recordsLeft) };
  }

  of({ ranks, joint }: ShardGroup): ShardBudget {
    const backlog = this.#earlier?.backlog;
    if (backlog === undefined) return { endMs: this.#endMs };
    const unsearched = ranks.flatMap((rank, at) =>
      (backlog.unsearched[rank] ?? []).map((range) => shifted(range, joint.starts[at] as number)),
    );
    const held = backlog.held.flatMap(({ timeNanos, rank, seq }) => {
      const start = joint.starts[ranks.indexOf(rank)];
      return start === undefined ? [] : [{ timeNanos, seq: start + seq }];
    });
    return { endMs: this.#endMs, backlog: { unsearched, held } };
  }

  /** @param rest is undefined if a node of an earlier release has searched the group, which finishes its page */
  add(group: ShardGroup, rest: ShardRest | undefined): void {
    for (const rank of group.ranks) this.unsearched.set(rank, []);
    if (rest === undefined) return;
    for (const range of rest.unsearched) {
      const { rank, fromSeq, toSeq } = rangeInShard(group, range);
      this.unsearched.get(rank)?.push({ fromSeq, toSeq });
    }
    this.#recordsLeft += rest.recordsLeft;
    this.#recordsTotal += rest.recordsTotal;
    if (rest.next === undefined) return;
    const next = pageKeyOf(rest.next, group);
    if (this.next === undefined || pageKeyOrder(this.#direction)(next, this.next) < 0) this.next = next;
  }

  /** @param end is where the page ends, or undefined for the last page */
  searched(end: PageKey | undefined, time: TimeRange): Searched {
    if (end === undefined) return { share: 1 };
    const { recordsLeft, recordsTotal } = this.records;
    const share = Math.min(unfinishedShareMax, 1 - recordsLeft / Math.max(1, recordsTotal));
    const hasMoved =
      this.#direction === 'forward' ? end.timeNanos > time.startNanos : end.timeNanos < time.endNanos - 1n;
    return hasMoved ? { share, timeUnixNanos: String(end.timeNanos) } : { share };
  }
}
