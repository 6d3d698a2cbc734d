/** Ends a search pass at its time budget, and reports what it leaves for the next page. */
import type { HitKey, ShardBudget, ShardRest } from '../common/shard-search.js';
import { isIn, joinSeqRanges } from '../common/spans.js';
import { firstKey, isBehind, keyOrder } from '../scan/top-hits.js';
import { directionOfSearch, isBegun } from './frontier.js';
import type { ShardPart } from './parts.js';
import type { PassContext } from './pass-context.js';
import type { PendingParts } from './pending-parts.js';
import type { ResultBuilder } from './result-builder.js';
import { rangesOfPart } from './resumed-parts.js';
import { isRuledOut } from './shard-walk.js';

export class PassBudget {
  readonly #context: PassContext;
  readonly #budget: ShardBudget;
  readonly #result: ResultBuilder;
  readonly #pending: PendingParts;
  #deferred: ShardPart[] = [];
  readonly #unneeded: ShardPart[] = [];

  constructor(context: PassContext, budget: ShardBudget, result: ResultBuilder, pending: PendingParts) {
    this.#context = context;
    this.#budget = budget;
    this.#result = result;
    this.#pending = pending;
  }

  /**
   * Defers the parts that this pass will not start. A begun segment is finished, because a token cannot name blocks. So a
   * page that has finished one task has made progress.
   */
  enforce(): void {
    const { frontier } = this.#pending;
    if (this.#result.hasOutput && this.#context.clock.monotonicMs() >= this.#budget.endMs)
      this.#deferred = this.#deferred.concat(frontier.remove((part) => !isBegun(part)));
    // Begun parts come first, so one that is not needed would hide the parts behind it.
    while (frontier.next !== undefined && isBegun(frontier.next) && !this.#result.needs(frontier.next))
      this.#unneeded.push(frontier.take() as ShardPart);
  }

  /** Returns the parts that were taken from the frontier and not searched. */
  finish(): ShardPart[] {
    for (const part of this.#unneeded) this.#result.countSkipped(part);
    return [...this.#deferred, ...this.#unneeded];
  }

  /** @param skipped the parts that the pass has not searched */
  restOf(skipped: readonly ShardPart[]): ShardRest {
    const left = skipped.filter((part) => this.#result.mayImprovePage(part));
    const { listed } = this.#pending;
    const { bound } = this.#result;
    return {
      unsearched: joinSeqRanges(left.filter((part) => !this.#pending.isHeld(part)).flatMap(rangesOfPart)),
      next: this.#firstKeyOf(left),
      recordsLeft: this.#recordsIn(left) + (bound === undefined ? 0 : this.#recordsIn(listed, bound)),
      recordsTotal: this.#recordsIn(listed),
    };
  }

  #firstKeyOf(parts: readonly ShardPart[]): HitKey | undefined {
    const direction = directionOfSearch(this.#context.taskInput.search);
    return parts.map((part) => firstKey(part, { direction })).sort(keyOrder(direction))[0];
  }

  /** Counts the records of the parts that reach into the time range and beyond the key. A bundle on a border is opened. */
  #recordsIn(parts: readonly ShardPart[], after?: HitKey): number {
    const { time } = this.#result;
    const direction = directionOfSearch(this.#context.taskInput.search);
    const isOnBorder = (part: ShardPart): boolean =>
      (time !== undefined && !(isIn(part.minNanos, time) && isIn(part.maxNanos, time))) ||
      (after !== undefined && keyOrder(direction)(firstKey(part, { direction }), after) < 0);
    let records = 0;
    for (const part of parts) {
      if (isRuledOut(part, { time }) || isBehind(part, { direction, after })) continue;
      records += part.type === 'bundle' && isOnBorder(part) ? this.#recordsIn(part.open(), after) : part.records;
    }
    return records;
  }
}
