/** A test's node loads this first. Test runners end their workers with a signal, which runs no handler that could stop the node. */
import { isMainThread } from 'node:worker_threads';

// The test names itself, because it may be gone before the node has started. The node's own children watch the node.
const parent = Number(process.env['LOGBOOM_TEST_PARENT'] ?? process.ppid);
delete process.env['LOGBOOM_TEST_PARENT'];

if (isMainThread)
  setInterval(() => {
    if (process.ppid !== parent) process.kill(process.pid, 'SIGKILL');
  }, 500).unref();
