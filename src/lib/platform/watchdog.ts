/**
 * This thread kills its child process past its memory limit, near its container's, and when its node is gone. Neither
 * V8's limit nor DuckDB's counts all memory, and the main thread may be busy for long.
 */
import { writeSync } from 'node:fs';
import { workerData } from 'node:worker_threads';
import { isNearLimit } from './container.js';
import { containerMemoryMarker, memoryMarker, type WatchdogData } from './watched-child.js';

/** A thread cannot touch more than some 20 MB of new memory in this time. */
const intervalMs = 10;
/** An idle process gives way too when its container fills up. */
const idleIntervalMs = 500;
/** Nothing notifies this array, so a run of short jobs does not wake this thread for each. */
const pause = new Int32Array(new SharedArrayBuffer(4));

const { memoryBytes, parentPid, group, isIdle } = workerData as WatchdogData;
let isContainerFull = false;
try {
  while (process.ppid === parentPid) {
    const residentBytes = process.memoryUsage.rss();
    if (residentBytes > memoryBytes) break;
    isContainerFull = group !== undefined && isNearLimit(group, residentBytes);
    if (isContainerFull) break;
    Atomics.wait(isIdle, 0, 1, group === undefined ? Infinity : idleIntervalMs);
    Atomics.wait(pause, 0, 0, intervalMs);
  }
  writeSync(2, `${isContainerFull ? containerMemoryMarker : memoryMarker}\n`);
} finally {
  process.kill(process.pid, 'SIGKILL');
}
