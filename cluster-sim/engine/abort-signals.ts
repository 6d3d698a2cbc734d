/**
 * What the server uses of `AbortController`. Every call has one or more, and those of Node 20, which can be sent to other threads and
 * dispatch whole events, took a twentieth of a run of the whole server.
 */
class Signal {
  aborted = false;
  reason: unknown;
  #listeners: Set<() => void> | undefined;

  throwIfAborted(): void {
    if (this.aborted) throw this.reason;
  }

  addEventListener(_type: 'abort', listener: () => void): void {
    if (!this.aborted) (this.#listeners ??= new Set()).add(listener);
  }

  removeEventListener(_type: 'abort', listener: () => void): void {
    this.#listeners?.delete(listener);
  }

  /** For `events.setMaxListeners`. */
  setMaxListeners(): void {}

  abort(reason: unknown): void {
    this.aborted = true;
    this.reason = reason;
    for (const listener of this.#listeners ?? []) {
      try {
        listener();
      } catch (error) {
        // Not to the one who aborts: a real process dies of it.
        void Promise.reject(error instanceof Error ? error : new Error(String(error)));
      }
    }
    this.#listeners = undefined;
  }
}

const noReason = new DOMException('This operation was aborted', 'AbortError');

export class PlainAbortController {
  readonly signal = new Signal();

  abort(reason: unknown = noReason): void {
    if (!this.signal.aborted) this.signal.abort(reason);
  }
}

/** As `AbortSignal.any`. */
export function anySignal(sources: readonly Signal[]): Signal {
  const either = new PlainAbortController();
  const follow = (): void => {
    const first = sources.find(({ aborted }) => aborted);
    if (first === undefined) return;
    for (const source of sources) source.removeEventListener('abort', follow);
    either.abort(first.reason);
  };
  for (const source of sources) source.addEventListener('abort', follow);
  follow();
  return either.signal;
}
