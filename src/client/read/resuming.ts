import { ClientError, isRetryable } from '../common/errors.js';
import { abortError, pause, retryDelayMs } from '../common/retry.js';
import type { CallOptions, Connection } from '../routing/connection.js';
import type { Route } from '../routing/routes.js';

export interface ResumeOptions extends CallOptions {
  /** How long to try to resume after a lost connection; without it until the signal aborts. */
  readonly resumeForMs?: number | undefined;
  /** Called when the connection is lost, and is now being resumed. */
  readonly onInterruption?: ((error: Error) => void) | undefined;
  /** Called when records flow again after an interruption. */
  readonly onResumption?: (() => void) | undefined;
}

/** A tail mostly waits for appends, so it tolerates a longer silence than other calls. */
export const tailSilenceMs = 5000;

/**
 * Yields the messages of a tail, over as many connections as it takes.
 *
 * @param stream the stream whose leader is to be asked, if any
 * @param attempt opens the tail after the last message that was handed out
 */
export async function* resuming<Message>(
  connection: Connection,
  stream: string | undefined,
  options: ResumeOptions,
  attempt: (route: Route) => AsyncIterable<Message>,
): AsyncGenerator<Message> {
  const { retry, random, logger } = connection.options;
  const { signal } = options;
  let failures = 0;
  let reached = false;
  let interruptedAtMs: number | undefined;
  for (;;) {
    if (failures > 0) await connection.identifyHome(stream, { signal });
    const route = connection.route(stream);
    let lost: Error;
    try {
      for await (const message of attempt(route)) {
        if (interruptedAtMs !== undefined) options.onResumption?.();
        interruptedAtMs = undefined;
        failures = 0;
        reached = true;
        connection.answered(route);
        yield message;
      }
      lost = new ClientError('CONNECTION_LOST', 'the server ended the tail');
    } catch (error) {
      if (signal?.aborted) throw abortError(signal);
      if (connection.closed) throw new ClientError('CLOSED', 'the client was closed', { cause: error });
      if (!isRetryable(error, true)) throw error;
      lost = error as Error;
    }
    failures += 1;
    // Until the tail has delivered a message, it has limited retries like any other call.
    if (!reached && failures >= retry.attemptsMax) throw lost;
    if (reached && interruptedAtMs === undefined) options.onInterruption?.(lost);
    interruptedAtMs ??= connection.clock.wallMs();
    if (connection.clock.wallMs() - interruptedAtMs > (options.resumeForMs ?? Number.POSITIVE_INFINITY)) throw lost;
    connection.failed(route, lost);
    const delayMs = retryDelayMs(retry, failures, lost, random);
    logger.debug('tail interrupted, resuming', { stream, failures, delayMs, error: lost });
    await pause(connection.clock, delayMs, signal);
  }
}
