/**
 * Runs `callback` when no promise reaction is due any more, and before any timer or I/O. Node.js runs a tick that a
 * microtask has queued only after the last microtask. The simulator drains both in the same order.
 */
export function endTurn(callback: () => void): void {
  // oxlint-disable-next-line no-restricted-globals -- ticks are as deterministic as microtasks
  queueMicrotask(() => process.nextTick(callback));
}
