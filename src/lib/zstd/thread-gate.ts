/**
 * Keeps a thread from being ended inside the native library. Node's API fails in a thread that is ending, and the library then
 * aborts the whole process. The end of a program ends its threads too, so that closes every gate. A worker that is ended from outside
 * gets no notice, so it has to close its client first.
 */
const isInside = 1;
const isClosed = 2;
/** A thread that has died inside never leaves. */
const waitMsMax = 5000;

/**
 * The source code for a thread whose `workerData` is a gate's `state`. After an `enter` that returns true, it must
 * `leave`.
 */
export const gateSource = `
const { workerData: gate } = require('node:worker_threads');
const enter = () => Atomics.compareExchange(gate, 0, 0, ${isInside}) === 0;
const leave = () => {
  Atomics.and(gate, 0, ${isClosed});
  Atomics.notify(gate, 0);
};`;

const watched = new Set<ThreadGate>();

function closeAll(): void {
  for (const gate of watched) gate.close();
}

export class ThreadGate {
  readonly state = new Int32Array(new SharedArrayBuffer(4));

  /** Arranges for the gate to close when the program exits. */
  watch(): void {
    // A listener that calls `process.exit` skips those after it.
    if (watched.size === 0) process.prependListener('exit', closeAll);
    watched.add(this);
  }

  /** Call this when the thread has exited. */
  forget(): void {
    if (watched.delete(this) && watched.size === 0) process.off('exit', closeAll);
  }

  /** Blocks until the thread is outside, which takes one load or one job. It does not enter again. */
  close(): void {
    if (!watched.has(this)) return;
    Atomics.or(this.state, 0, isClosed);
    Atomics.wait(this.state, 0, isInside | isClosed, waitMsMax);
    this.forget();
  }
}
