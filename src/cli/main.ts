/** This is the entry point of the `logboom` command, which bin/logboom.cjs starts. */
import { StopRequests } from '../lib/async/stop-requests.js';
import { written } from './common/io.js';
import { runCommandLine } from './program.js';

const interrupted = new AbortController();

// A node handles signals itself. Client commands stop gracefully at the first signal, and exit at once at the second.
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
  // Standard input is opened lazily, because that makes a pipe non-blocking, also for other processes that share it.
  get stdin() {
    return process.stdin;
  },
  stdout: process.stdout,
  stderr: process.stderr,
  env: process.env,
  interrupted: interrupted.signal,
});
// An error of standard error cannot be reported anywhere.
process.stderr.on('error', () => {});
// The exit is explicit, because two things could keep the process alive: unread standard input, and attempts to connect
// to an unreachable machine, which grpc-js cannot cancel and which take minutes to fail.
await Promise.all([written(process.stdout), written(process.stderr)]);
process.exit(exitCode);
