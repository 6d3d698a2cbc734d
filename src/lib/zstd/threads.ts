/**
 * Worker threads for zstd. `WorkerPool` does not fit: it needs a module file, which a program that bundles the client does not
 * have, and its idle threads keep the process alive.
 */
import { Worker } from 'node:worker_threads';
import { CompressionError } from '../base/ports/compressor.js';
import { level, loaderSource, type ZstdBuild } from './bindings.js';
import { gateSource, ThreadGate } from './thread-gate.js';

/** The operations of each build that are safe in a thread. */
interface Operations {
  wasm: 'compress' | 'decompress';
  napi: 'compressAsStream';
}

/** Every result has an ArrayBuffer of its own, never Node's pool, so it can be transferred. */
const workerSource = (build: ZstdBuild): string => `
const { parentPort } = require('node:worker_threads');
${gateSource}
if (enter()) ${loaderSource(build)}.finally(leave).then((zstd) => {
  let stream;
  const operations = {
    compress: (bytes) => zstd.compress(bytes, ${level}),
    decompress: (bytes) => zstd.decompress(bytes),
    compressAsStream(bytes) {
      const parts = [];
      stream ??= new zstd.Compressor(${level});
      stream.data(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length), (part) => parts.push(part));
      stream.end((part) => parts.push(part));
      const frame = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
      parts.reduce((at, part) => at + part.copy(frame, at), 0);
      return frame;
    },
  };
  parentPort.on('message', ({ operation, bytes }) => {
    if (!enter()) return;
    try {
      const result = operations[operation](bytes);
      parentPort.postMessage({ result }, [result.buffer]);
    } catch (error) {
      stream = undefined;
      parentPort.postMessage({ problem: String(error?.message ?? error) });
    } finally {
      leave();
    }
  });
  parentPort.postMessage('loaded');
});
`;

type Reply = 'loaded' | { readonly result?: Uint8Array; readonly problem?: string };

interface Thread {
  readonly worker: Worker;
  readonly gate: ThreadGate;
  /** A thread replies in the order of its jobs. */
  readonly jobs: { resolve(bytes: Uint8Array): void; reject(error: Error): void }[];
  idleTimer?: NodeJS.Timeout;
}

const idleMs = 60_000;

/** Threads start when they are needed, and keep the process alive only while they have jobs. */
export class ZstdThreads<Of extends ZstdBuild> {
  /** Whether a thread has ever loaded the package. */
  hasLoaded = false;
  readonly #build: Of;
  readonly #threadsMax: number;
  readonly #threads = new Set<Thread>();
  #isWarmedUp = false;
  #isStopped = false;

  constructor(build: Of, threadsMax: number) {
    this.#build = build;
    this.#threadsMax = threadsMax;
  }

  /** Tries once to start a thread ahead of the first job. */
  warmUp(): void {
    if (this.#isWarmedUp) return;
    this.#isWarmedUp = true;
    try {
      this.#start();
    } catch {
      // The process may forbid threads, or a bundle may hide the package's location. `hasLoaded` then stays false.
    }
  }

  /**
   * Input in shared memory is read in place, so it must not change meanwhile.
   *
   * @throws CompressionError if the input is at fault; a plain Error if the thread is
   */
  run(operation: Operations[Of], input: Uint8Array): Promise<Uint8Array> {
    return new Promise((resolve, reject) => {
      if (this.#isStopped) throw stopped();
      const { worker, jobs } = this.#leastBusy();
      // Posting a view would copy its whole underlying buffer.
      const copy = input.buffer instanceof SharedArrayBuffer ? undefined : new Uint8Array(input);
      worker.postMessage({ operation, bytes: copy ?? input }, copy ? [copy.buffer] : []);
      if (jobs.push({ resolve, reject }) === 1) worker.ref();
    });
  }

  /** Jobs in progress are rejected. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    const threads = [...this.#threads];
    for (const { gate } of threads) gate.close();
    for (const thread of threads) this.#lose(thread, stopped());
    await Promise.all(threads.map(({ worker }) => worker.terminate()));
  }

  #leastBusy(): Thread {
    const [least] = [...this.#threads].sort((left, right) => left.jobs.length - right.jobs.length);
    return least && (least.jobs.length === 0 || this.#threads.size >= this.#threadsMax) ? least : this.#start();
  }

  #start(): Thread {
    const gate = new ThreadGate();
    const worker = new Worker(workerSource(this.#build), { eval: true, execArgv: [], workerData: gate.state });
    // WebAssembly can be ended anywhere.
    if (this.#build === 'napi') gate.watch();
    const thread: Thread = { worker, gate, jobs: [] };
    worker.on('message', (reply: Reply) => this.#receive(thread, reply));
    worker.on('error', (error) => this.#lose(thread, new Error(`a compressor thread failed: ${error.message}`)));
    worker.on('exit', (code) => this.#lose(thread, new Error(`a compressor thread ended with code ${code}`)));
    // This comes last, because adding a message listener undoes it.
    worker.unref();
    this.#threads.add(thread);
    return thread;
  }

  #receive(thread: Thread, reply: Reply): void {
    const { worker, jobs } = thread;
    this.hasLoaded = true;
    if (reply === 'loaded') return;
    const job = jobs.shift();
    if (job === undefined) return;
    if (jobs.length === 0) worker.unref();
    // WebAssembly's memory never shrinks.
    if (this.#build === 'wasm')
      thread.idleTimer = thread.idleTimer?.refresh() ?? setTimeout(() => this.#endIfIdle(thread), idleMs).unref();
    if (reply.result) job.resolve(reply.result);
    else job.reject(new CompressionError(`zstd: ${reply.problem}`));
  }

  #endIfIdle(thread: Thread): void {
    if (thread.jobs.length > 0) return;
    this.#threads.delete(thread);
    void thread.worker.terminate();
  }

  #lose(thread: Thread, error: Error): void {
    clearTimeout(thread.idleTimer);
    this.#threads.delete(thread);
    thread.gate.forget();
    for (const job of thread.jobs.splice(0)) job.reject(error);
  }
}

const stopped = (): Error => new Error('the compressor was stopped');
