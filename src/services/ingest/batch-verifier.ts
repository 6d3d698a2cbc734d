/** The pool of verify-worker.ts. It is not the sink's, so that no append waits behind a large body. */
import { isLogboomError } from '../../lib/base/errors.js';
import { programFile } from '../../lib/platform/package-files.js';
import { WorkerPool, type WorkerPoolOptions } from '../../lib/platform/worker-pool.js';
import type { VerifyInWorker } from '../../core/streams/index.js';
import type { Logger } from '../../lib/base/ports/logger.js';

/** An append waits for a new worker to load, so a client that sends every few minutes keeps the last one. */
const idleMs = 10 * 60_000;

export class BatchVerifier {
  readonly #workers: WorkerPool;

  constructor(settings: Pick<WorkerPoolOptions, 'threads' | 'heapBytes' | 'timeoutMs'>, logger: Logger) {
    const wording = { section: 'workers', advice: 'send smaller batches' };
    this.#workers = new WorkerPool({ module: programFile('verify-worker'), wording, logger, idleMs, ...settings });
  }

  readonly verify: VerifyInWorker = async ({ codec, recordCount, uncompressedBytes, payload: view }, limits) => {
    // Posting a view would copy its whole underlying buffer.
    const payload = new Uint8Array(view);
    const batch = { codec, recordCount, uncompressedBytes, payload };
    try {
      return await this.#workers.run({ name: 'verify' }, { batch, limits }, [payload.buffer]);
    } catch (cause) {
      // WORKER_FAILED would blame the batch, and its sender would discard it.
      throw isLogboomError(cause, 'WORKER_FAILED')
        ? new Error('the thread that checks batches failed', { cause })
        : cause;
    }
  };

  stop(): Promise<void> {
    return this.#workers.stop();
  }
}
