/** Makes the child processes of queries and SQL exit before they can harm their node, and when the node exits. */
import { closeSync, existsSync, fstatSync, readdirSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { Worker } from 'node:worker_threads';
import { programFile } from './package-files.js';

/** A child writes one of these markers to standard error before it kills itself at a limit. */
export const memoryMarker = 'logboom: past the memory limit of the process';
export const containerMemoryMarker = "logboom: near the container's memory limit";

export interface WatchOptions {
  /** The limit on the resident memory of the whole process. */
  readonly memoryBytes: number;
  readonly parentPid: number;
  /** The directory of a control group whose limit the process must not reach. */
  readonly group?: string | undefined;
}

export interface WatchdogData extends WatchOptions {
  /** Holds 1 while the process waits for a job, in a read that ends with the node. */
  readonly isIdle: Int32Array;
}

export interface ProcessWatch {
  readonly isWatched: Promise<unknown>;
  readonly setIdle: (isIdle: boolean) => void;
}

/** LevelDB opens its files so that a child inherits them. Those that it deletes would take their space for as long as the child lives. */
function closeInheritedFiles(): void {
  const directory = ['/proc/self/fd', '/dev/fd'].find((each) => existsSync(each));
  for (const descriptor of directory === undefined ? [] : readdirSync(directory).map(Number)) {
    try {
      if (descriptor > 2 && fstatSync(descriptor).isFile()) closeSync(descriptor);
    } catch {
      // The descriptor belonged to the directory listing, and is already closed.
    }
  }
}

/** The child must call this before it opens any file. */
export function watchThisProcess(options: WatchOptions): ProcessWatch {
  closeInheritedFiles();
  // A terminal sends these to the node's whole process group. The node decides when its children end.
  for (const signal of ['SIGINT', 'SIGHUP']) process.on(signal, () => {});
  const isIdle = new Int32Array(new SharedArrayBuffer(4));
  const workerData: WatchdogData = { ...options, isIdle };
  const watchdog = new Worker(programFile('watchdog'), { workerData, execArgv: [] });
  return {
    isWatched: new Promise((resolve) => watchdog.once('online', resolve)),
    setIdle(value) {
      Atomics.store(isIdle, 0, Number(value));
      Atomics.notify(isIdle, 0);
    },
  };
}

/** Asks Linux to kill this child first when memory runs out. */
export function offerToKernel(pid: number): void {
  writeFile(`/proc/${pid}/oom_score_adj`, '1000', { flag: 'r+' }).catch(() => {});
}
