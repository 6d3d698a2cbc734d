/** The statistics of a query so far, and the messages that report it. */
import { orAborted } from '../../../lib/async/abort.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import { noSearchStats, type SearchStats } from '../common/shard-search.js';

const counters = Object.keys(noSearchStats) as (keyof SearchStats)[];

/** A sum of searches that each report their own total so far. */
export class Tally {
  readonly #sum: Record<keyof SearchStats, number> = { ...noSearchStats };

  get work(): SearchStats {
    return { ...this.#sum };
  }

  /** The total is set before the searches begin, so that a progress bar does not move backward. */
  expect(records: number): void {
    this.#sum.recordsTotal += records;
  }

  /** Counts all records as done, including those of failed searches that the query continues without. */
  settle(): void {
    this.#sum.recordsDone = this.#sum.recordsTotal;
  }

  /** Returns the function that one search reports to. */
  track(): (work: SearchStats) => void {
    let before = noSearchStats;
    return (reported) => {
      const work = { ...reported, recordsTotal: 0 };
      for (const name of counters) this.#sum[name] += work[name] - before[name];
      before = work;
    };
  }
}

const progressEveryMs = 250;

/** Calls `report` a few times a second while `work` runs. A caller that reads slowly gets fewer reports, and delays no search. */
export async function withProgress<Result>(
  { clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal },
  report: () => Promise<void>,
  work: () => Promise<Result>,
): Promise<Result> {
  let isOver = false;
  let reporting: Promise<void> | undefined;
  const arm = (): void => {
    if (!isOver) timer = clock.setTimer(progressEveryMs, onTime);
  };
  // A write fails only when the caller is gone, which ends the work too.
  const onTime = (): void =>
    void (reporting = Promise.resolve()
      .then(report)
      .then(arm, () => {}));
  let timer = clock.setTimer(progressEveryMs, onTime);
  const result = await work().finally(() => {
    isOver = true;
    timer.cancel();
  });
  // A sink takes one message at a time.
  if (reporting !== undefined) await orAborted(reporting, signal);
  return result;
}
