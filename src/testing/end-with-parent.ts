/** A test's node loads this first. Test runners end their workers with a signal, which runs no handler that could stop the node. */
import { isMainThread } from 'node:worker_threads';

const parent = process.ppid;

if (isMainThread)
  setInterval(() => {
    if (process.ppid !== parent) process.kill(process.pid, 'SIGKILL');
  }, 500).unref();
