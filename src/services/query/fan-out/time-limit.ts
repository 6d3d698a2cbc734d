import { setMaxListeners } from 'node:events';
import { shuttingDown, type CallContext } from '../../../server/api/index.js';
import { linkAbort } from '../../../lib/async/abort.js';
import { limitExceeded } from '../common/errors.js';
import type { QueryParts } from '../common/parts.js';

interface TimeLimit {
  readonly timeoutMs: number;
  readonly exceeded: () => Error;
}

function limitOfSearch(timeoutMs: number): TimeLimit {
  const advice =
    'Narrow the time range, the topics or the labels, add a line filter, or raise the setting. ' +
    'A search or a sum of count_over_time can cover any range in pages with a time budget: set budget_ms, or budget=1s over HTTP.';
  return { timeoutMs, exceeded: () => limitExceeded('query.timeoutMs', timeoutMs, 'The query took too long', advice) };
}

/**
 * Runs `work` with a signal that also aborts at the limit and when the node drains. The time includes waiting for a
 * permit and for the caller to read.
 */
export async function withTimeLimit<Result>(
  { environment, configuration, drain }: Pick<QueryParts, 'environment' | 'configuration' | 'drain'>,
  context: CallContext,
  work: (context: CallContext) => Promise<Result>,
  { timeoutMs, exceeded } = limitOfSearch(configuration.query.timeoutMs),
): Promise<Result> {
  if (drain.aborted) throw shuttingDown();
  const controller = new AbortController();
  const { signal } = controller;
  // Node warns of a leak when a signal has more than ten listeners.
  setMaxListeners(0, signal, drain);
  const unlink = linkAbort(controller, context.signal);
  const onDrain = (): void => controller.abort(shuttingDown());
  drain.addEventListener('abort', onDrain);
  const timer = environment.clock.setTimer(timeoutMs, () => controller.abort(exceeded()));
  try {
    return await work({ ...context, signal });
  } catch (error) {
    throw signal.aborted ? signal.reason : error;
  } finally {
    timer.cancel();
    unlink();
    drain.removeEventListener('abort', onDrain);
  }
}
