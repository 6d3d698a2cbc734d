/** The process in which DuckDB runs. It has no token and no environment, and gets records only from its node. */
import { watchThisProcess } from '../../../lib/platform/watched-child.js';
import type { ChildOptions } from '../common/messages.js';
import { nextJob, send } from './channel.js';

const options = JSON.parse(process.argv[2] ?? '') as ChildOptions;
const { isWatched, setIdle } = watchThisProcess(options);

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
  const [{ Jobs }] = await Promise.all([import('./job.js'), isWatched]);
  const jobs = new Jobs(options);
  for (;;) {
    const database = await jobs.emptyDatabase();
    setIdle(true);
    const job = nextJob();
    setIdle(false);
    send(await jobs.run(database, job));
  }
}
