/** Helpers for the tasks that change the topics which this node leads, without a caller. */
import { deletionFactsOf, type DeletionFacts } from '../../../core/retention/deletion-rule.js';
import type { StreamView } from '../../../core/streams/index.js';
import { ifInTime } from '../../../lib/async/if-in-time.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { Partitions } from '../../cluster/index.js';

interface LedStream {
  readonly stream: StreamView;
  readonly facts: DeletionFacts;
}

const attemptMs = 10_000;

export function ledStreams(partitions: Partitions, matches: (stream: StreamView) => boolean): LedStream[] {
  const found: LedStream[] = [];
  for (const partitionId of partitions.partitionIds) {
    try {
      const replica = partitions.replicaOf(partitionId);
      if (!replica?.isLeader) continue;
      for (const stream of replica.machine.streams())
        if (matches(stream)) found.push({ stream, facts: deletionFactsOf(replica.machine, stream) });
    } catch (error) {
      // The replica has stopped, or its store is being reopened.
      if (!isLogboomError(error)) throw error;
    }
  }
  return found;
}

/** Returns undefined after a failure, and logs `warning` unless the failure passes by itself. A later round tries again. */
export async function attempt<Result>(
  { clock, logger }: Environment,
  { name, stopping, warning }: { readonly name: string; readonly stopping: AbortSignal; readonly warning: string },
  work: (signal: AbortSignal) => Promise<Result>,
): Promise<Result | undefined> {
  if (stopping.aborted) return undefined;
  return ifInTime(clock, { ms: attemptMs, signal: stopping }, (signal) =>
    work(signal).catch((error: unknown) => {
      const isPassing = signal.aborted || (isLogboomError(error) && error.retryable);
      if (!isPassing) logger.warn(warning, { stream: name, error });
      return undefined;
    }),
  ).catch(() => undefined);
}
