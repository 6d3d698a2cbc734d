/** The `logboom` command; started by bin/logboom.cjs. */
import { StopRequests } from '../lib/async/stop-requests.js';
import { written } from './common/io.js';
import { runCommandLine } from './program.js';

const interrupted = new AbortController();

// A node handles signals by itself; client commands end in good order, and at the second signal at once.
const command = process.argv[2];
if (command !== 'dev' && command !== 'server') {
  const requests = new StopRequests();
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.on(signal, () => {
      const request = requests.take(signal, performance.now());
      if (request === 'stop') interrupted.abort(new Error(signal));
      else if (request === 'now') process.exit(1);
    });
  }
}

// The clock's timers keep no process alive, and a command that waits to try something again may have nothing else that does: it
// would end in the middle, without a word and with exit code 0.
setInterval(() => {}, 60_000);

const exitCode = await runCommandLine(process.argv.slice(2), {
  // Opening it makes a pipe non-blocking, also for other processes that share it.
  get stdin() {
    return process.stdin;
  },
  stdout: process.stdout,
  stderr: process.stderr,
  env: process.env,
  interrupted: interrupted.signal,
});
// There is nobody left to tell.
process.stderr.on('error', () => {});
// Everything is done. What is left would only keep the process: standard input that was not read to its end, and attempts
// to connect to a machine that is gone, which grpc-js cannot call off and which take minutes to fail.
await Promise.all([written(process.stdout), written(process.stderr)]);
process.exit(exitCode);
