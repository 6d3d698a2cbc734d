/**
 * A thread of the child process that ends it past its memory limit, near its container's, and when its node is gone. DuckDB's own limit does not count
 * what functions allocate, and the main thread may be busy for long.
 */
import { writeSync } from 'node:fs';
import { workerData } from 'node:worker_threads';
import { isNearLimit } from '../common/container-memory.js';
import { containerMemoryMarker, memoryMarker, type ChildOptions } from '../common/messages.js';

export interface WatchdogData extends ChildOptions {
  /** 1 while the process waits for a job, in a read that ends with the node. */
  readonly isIdle: Int32Array;
}

/** A thread cannot touch more than some 20 MB of new memory in this time. */
const intervalMs = 10;

const { memoryBytes, parentPid, group, isIdle } = workerData as WatchdogData;
let isContainerFull = false;
try {
  while (process.ppid === parentPid && process.memoryUsage.rss() <= memoryBytes) {
    isContainerFull = group !== undefined && isNearLimit(group);
    if (isContainerFull) break;
    const state = Atomics.load(isIdle, 0);
    Atomics.wait(isIdle, 0, state, state === 1 ? Infinity : intervalMs);
  }
  writeSync(2, `${isContainerFull ? containerMemoryMarker : memoryMarker}\n`);
} finally {
  process.kill(process.pid, 'SIGKILL');
}
