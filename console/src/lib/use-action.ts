import { useEffect, useState } from 'preact/hooks';
import { asApiError, type ApiError } from './api.js';

export interface Action {
  readonly isRunning: boolean;
  /** Of the last run. */
  readonly error: ApiError | undefined;
  /** Does nothing while another run is under way. `signal` aborts when the component is gone. */
  readonly run: (change: (signal: AbortSignal) => Promise<void>) => void;
}

/** A change that the user asks for. Unlike a load, it is never repeated by itself. */
export function useAction(): Action {
  const [{ isRunning, error }, setState] = useState<{ isRunning: boolean; error?: ApiError }>({ isRunning: false });
  const [gone] = useState(() => new AbortController());
  useEffect(() => () => gone.abort(), []);
  const run: Action['run'] = (change) => {
    if (isRunning) return;
    setState({ isRunning: true });
    change(gone.signal).then(
      () => setState({ isRunning: false }),
      (thrown: unknown) => setState({ isRunning: false, error: asApiError(thrown) }),
    );
  };
  return { isRunning, error, run };
}
