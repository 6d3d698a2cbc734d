/** The process in which DuckDB runs. It has no token and no environment, and gets records only from its node. */
import { Worker } from 'node:worker_threads';
import type { ChildOptions } from '../common/messages.js';
import { nextJob, send } from './channel.js';
import type { WatchdogData } from './watchdog.js';

const options = JSON.parse(process.argv[2] ?? '') as ChildOptions;
const isIdle = new Int32Array(new SharedArrayBuffer(4));

function setIdle(value: boolean): void {
  Atomics.store(isIdle, 0, Number(value));
  Atomics.notify(isIdle, 0);
}

// A terminal sends these to the node's whole process group. The node decides when its statements end.
for (const signal of ['SIGINT', 'SIGHUP']) process.on(signal, () => {});

const workerData: WatchdogData = { ...options, isIdle };
const watchdog = new Worker(new URL('./watchdog.js', import.meta.url), { workerData });
const isWatched = new Promise((resolve) => watchdog.once('online', resolve));

// The library decodes each value with a default TextDecoder, which would drop a byte order mark at its beginning.
globalThis.TextDecoder = class extends TextDecoder {
  constructor(encoding?: string) {
    super(encoding, { ignoreBOM: true });
  }
};

const isInstalled = await import('@duckdb/node-api').then(
  () => true,
  (error: unknown) => {
    const cause =
      String(error)
        .split('\n')[0]
        ?.replace(/ imported from .*/, '') ?? '';
    const advice = 'Install Logboom with its optional dependencies, on a platform that DuckDB has a binary for.';
    nextJob();
    const message = `SQL is unavailable on this node, because DuckDB cannot be loaded (${cause}). ${advice}`;
    send({ type: 'failed', reason: 'SQL_UNAVAILABLE', message, facts: {}, isReusable: false });
    return false;
  },
);

if (isInstalled) {
  const [{ Database }, { runJob }] = await Promise.all([import('./database.js'), import('./job.js'), isWatched]);
  for (;;) {
    const database = await Database.open(options);
    setIdle(true);
    const job = nextJob();
    setIdle(false);
    send(await runJob(database, job, options));
  }
}
