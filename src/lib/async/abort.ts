/** Waits for `promise` until the signal aborts. The underlying work is not cancelled. */
export function orAborted<Value>(promise: Promise<Value>, signal: AbortSignal | undefined): Promise<Value> {
  if (signal === undefined) return promise;
  return new Promise((resolve, reject) => {
    const onAbort = (): void => reject(signal.reason as Error);
    // `promise` gets a handler even if the signal has already aborted, because an unhandled rejection would crash the
    // process.
    if (signal.aborted) onAbort();
    else signal.addEventListener('abort', onAbort, { once: true });
    promise.then(resolve, reject).finally(() => signal.removeEventListener('abort', onAbort));
  });
}

/** Works like {@link orAborted}, for work that must not begin when the signal has aborted already. */
export async function abortable<Value>(signal: AbortSignal | undefined, work: () => Promise<Value>): Promise<Value> {
  if (signal === undefined) return work();
  signal.throwIfAborted();
  return await orAborted(work(), signal);
}

/**
 * Aborts `controller` when `signal` aborts, with its reason, and at once if it has. Returns a function that removes the
 * link.
 *
 * Use this in place of `AbortSignal.any` when the source lives long: in Node 20, each signal that `any` makes leaves
 * something behind in its sources.
 */
export function linkAbort(controller: AbortController, signal: AbortSignal | undefined): () => void {
  const onAbort = (): void => controller.abort(signal?.reason);
  if (signal?.aborted) onAbort();
  else signal?.addEventListener('abort', onAbort, { once: true });
  return () => signal?.removeEventListener('abort', onAbort);
}

/** Runs `work` with a signal that aborts with the first of `sources`. */
export async function withAnySignal<Value>(
  sources: readonly AbortSignal[],
  work: (signal: AbortSignal) => Promise<Value>,
): Promise<Value> {
  const controller = new AbortController();
  const unlinks = sources.map((source) => linkAbort(controller, source));
  try {
    return await work(controller.signal);
  } finally {
    for (const unlink of unlinks) unlink();
  }
}

const watchersBySignal = new WeakMap<AbortSignal, Set<() => void>>();

/**
 * Returns the set of callbacks that the signal calls when it aborts. Use it for a signal that outlives many short waits:
 * adding to the set and deleting from it cost a fraction of what an event listener does.
 */
export function abortWatchers(signal: AbortSignal): Set<() => void> {
  const known = watchersBySignal.get(signal);
  if (known !== undefined) return known;
  const watchers = new Set<() => void>();
  watchersBySignal.set(signal, watchers);
  signal.addEventListener('abort', () => watchers.forEach((onAbort) => onAbort()), { once: true });
  return watchers;
}
