/** Waits at a start until the replicas have replayed their logs into their state stores, and reports the progress. */
import type { Clock, Timer } from '../../../lib/base/ports/clock.js';
import type { StateMachine } from '../../../lib/base/state-machine.js';
import type { Replica } from '../replica/replica.js';
import type { ReplayProgress } from './partition-manager-options.js';

const replayReportMs = 1000;

export async function awaitReplay<Result, Machine extends StateMachine<Result>>(
  replicas: readonly Replica<Result, Machine>[],
  clock: Clock,
  onProgress: ((progress: ReplayProgress) => void) | undefined,
): Promise<void> {
  // Wait only for sole voters. Other groups depend on other nodes; their status shows whether they can serve.
  const goals = replicas
    .filter((replica) => replica.group.isSoleVoter)
    .map((replica) => ({ replica, ...replica.replayed }));
  const entriesTotal = goals.reduce((sum, { from, to }) => sum + to - from, 0);
  const report = (): void => {
    const entriesDone = goals.reduce(
      (sum, { replica, from, to }) => sum + Math.min(to, replica.status.appliedLsn) - from,
      0,
    );
    onProgress?.({ entriesDone, entriesTotal });
  };
  let reporting: Timer | undefined;
  const reportLater = (): void => {
    reporting = clock.setTimer(replayReportMs, () => {
      report();
      reportLater();
    });
  };
  reportLater();
  try {
    await Promise.all(goals.map(({ replica }) => replica.reads.caughtUp()));
  } finally {
    reporting?.cancel();
  }
  // Most replays are over before the first report.
  report();
}
