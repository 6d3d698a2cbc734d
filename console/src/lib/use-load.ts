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
  /** Loads again so long after each answer, while the tab is visible. */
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
  { refreshMs, retries = true }: LoadOptions = {},
): Loaded<Data> {
  const key = JSON.stringify(inputs);
  const [outcome, setOutcome] = useState<Outcome<Data>>({});
  const [round, setRound] = useState(0);
  useEffect(() => {
    const controller = new AbortController();
    const { signal } = controller;
    const run = async (): Promise<void> => {
      for (let failures = 0; !signal.aborted;) {
        try {
          const data = await load(signal);
          if (signal.aborted) return;
          setOutcome({ key, data });
          failures = 0;
        } catch (thrown) {
          if (signal.aborted) return;
          const error = asApiError(thrown);
          setOutcome((last) => ({ key, data: last.key === key ? last.data : undefined, error }));
          if (error.retryable && retries) {
            await backOff(++failures, signal);
            continue;
          }
        }
        if (refreshMs === undefined) return;
        do await pause(refreshMs, signal);
        while (document.hidden && !signal.aborted);
      }
    };
    void run();
    return () => controller.abort();
  }, [key, round, refreshMs]);
  const { data, error }: Outcome<Data> = outcome.key === key ? outcome : {};
  return { data, error, isLoading: outcome.key !== key, reload: () => setRound((count) => count + 1) };
}
