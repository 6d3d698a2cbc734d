import { useEffect, useState } from 'preact/hooks';
import { asApiError, backOff, pause, type ApiError } from './api.js';

export interface Loaded<Data> {
  /** The last answer for these inputs. It stays while a refresh runs, and when one fails. */
  readonly data: Data | undefined;
  readonly error: ApiError | undefined;
  /** No answer and no error has come for these inputs yet. */
  readonly isLoading: boolean;
  readonly reload: () => void;
}

export interface LoadOptions {
  /** Loads again so long after each answer, or as long as that took, while the tab is visible. */
  readonly refreshMs?: number | undefined;
  /** Whether an error that may pass, such as that of a node that is down, is tried again by itself. By default it is. */
  readonly retries?: boolean;
}

interface Outcome<Data> {
  readonly key?: string;
  readonly data?: Data | undefined;
  readonly error?: ApiError;
}

/**
 * Runs `load` when `inputs` change, and aborts the run before.
 *
 * @param inputs compared as JSON
 */
export function useLoad<Data>(
  load: (signal: AbortSignal) => Promise<Data>,
  inputs: readonly unknown[],
  options: LoadOptions = {},
): Loaded<Data> {
  const key = JSON.stringify(inputs);
  const [outcome, setOutcome] = useState<Outcome<Data>>({});
  const [round, setRound] = useState(0);
  useEffect(() => {
    const controller = new AbortController();
    const tell = (next: Outcome<Data>): void =>
      setOutcome((last) => ({ key, data: last.key === key ? last.data : undefined, ...next }));
    void keepLoading(load, tell, options, controller.signal);
    return () => controller.abort();
  }, [key, round, options.refreshMs]);
  const { data, error }: Outcome<Data> = outcome.key === key ? outcome : {};
  return { data, error, isLoading: outcome.key !== key, reload: () => setRound((count) => count + 1) };
}

/** Tells each answer and each error, and nothing once `signal` has aborted. */
export async function keepLoading<Data>(
  load: (signal: AbortSignal) => Promise<Data>,
  tell: (outcome: Outcome<Data>) => void,
  { refreshMs, retries = true }: LoadOptions,
  signal: AbortSignal,
): Promise<void> {
  for (let failures = 0; !signal.aborted;) {
    const startMs = performance.now();
    try {
      const data = await load(signal);
      if (signal.aborted) return;
      tell({ data });
      failures = 0;
    } catch (thrown) {
      if (signal.aborted) return;
      const error = asApiError(thrown);
      tell({ error });
      // It would cost the node as much again, and fail again.
      if (error.reason === 'QUERY_LIMIT_EXCEEDED') return;
      if (error.retryable && retries) {
        await backOff(++failures, signal);
        continue;
      }
    }
    if (refreshMs === undefined) return;
    // A page that is left open must not keep the node busy all the time.
    await pause(Math.max(refreshMs, performance.now() - startMs), signal);
    while (document.hidden && !signal.aborted) await pause(refreshMs, signal);
  }
}
