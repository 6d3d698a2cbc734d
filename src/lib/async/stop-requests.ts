/**
 * Distinguishes a second stop request from one that was delivered twice. A terminal sends Ctrl-C to every process of
 * its foreground group, and npm and npx also forward it to their command. If that echo counted as a second request, it
 * would kill a process that is shutting down cleanly.
 */
const echoMs = 1000;

export class StopRequests {
  #last: { readonly signal: string; readonly atMs: number } | undefined;

  /**
   * Returns `stop` for the first signal, `echo` for the same signal within a second, and `now` for any other. `nowMs`
   * may come from any monotonic clock.
   */
  take(signal: string, nowMs: number): 'stop' | 'now' | 'echo' {
    const last = this.#last;
    if (last && last.signal === signal && nowMs - last.atMs < echoMs) return 'echo';
    this.#last = { signal, atMs: nowMs };
    return last ? 'now' : 'stop';
  }
}
