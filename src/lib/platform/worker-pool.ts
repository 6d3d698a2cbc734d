/** Worker threads for whatever decodes records, so that the thread that runs consensus does not. */
import { once } from 'node:events';
import { parentPort, Worker } from 'node:worker_threads';
import { orAborted } from '../async/abort.js';
import { LogboomError } from '../base/errors.js';
import type { ErrorFacts, Reason } from '../base/errors.js';
import type { Logger } from '../base/ports/logger.js';
import { isTransferable } from './free-bytes.js';
import { FairQueue, type Share } from '../async/fair-queue.js';

/** Work for a worker. Input and output are copied between threads, so they are plain data; a Buffer arrives as a Uint8Array. */
export interface Task<Input, Output> {
  readonly name: string;
  run(input: Input): Output | Promise<Output>;
  /** Buffers of the output that the caller gets without a copy. */
  moved?(output: Output): ArrayBuffer[];
}

/** The pool needs only the name, so the caller need not load the task's code; its type gives those of input and output. */
export type TaskName<Of> = Partial<Of> & { readonly name: string };
type NamedTask<Input, Output> = TaskName<Task<Input, Output>>;

export interface Workers {
  /**
   * Callers bound what they queue, by the bytes that they were admitted with.
   *
   * @param moved buffers of `input` that the worker gets without a copy; the caller cannot use them afterwards
   * @param signal drops the task if it waits, and ends its thread if it runs on for long
   * @param share is charged with the task's time, and decides its place in the queue
   * @throws LogboomError of the task; WORKER_FAILED, INTERNAL, DEADLINE_EXCEEDED, SHUTTING_DOWN; the signal's reason
   */
  run<Input, Output>(
    task: NamedTask<Input, Output>,
    input: Input,
    moved?: ArrayBuffer[],
    signal?: AbortSignal,
    share?: Share,
  ): Promise<Output>;
}

interface Job {
  readonly name: string;
  readonly input: unknown;
}

/** An error loses its class and fields between threads. */
type Outcome =
  | { readonly output: unknown }
  | { readonly refusal: { readonly reason: Reason; readonly message: string; readonly facts: ErrorFacts } };

/** All that a worker's module does. A task that throws anything but a LogboomError ends the thread, whose state may be broken. */
export function serveTasks(tasks: readonly Task<never, unknown>[]): void {
  const byName = new Map(tasks.map((task) => [task.name, task]));
  const send = (outcome: Outcome, moved?: ArrayBuffer[]): void =>
    parentPort?.postMessage(outcome, moved?.filter(isTransferable));
  const serve = async ({ name, input }: Job): Promise<void> => {
    const task = byName.get(name);
    if (task === undefined) throw new Error(`the workers have no task ${name}`);
    try {
      const output = await task.run(input as never);
      send({ output }, task.moved?.(output));
    } catch (error) {
      if (!(error instanceof LogboomError)) throw error;
      send({ refusal: { reason: error.reason, message: error.message, facts: error.facts } });
    }
  };
  parentPort?.on('message', (job: Job) => void serve(job));
  parentPort?.postMessage('loaded');
}

export interface WorkerPoolOptions {
  /** A module that calls `serveTasks`. */
  readonly module: URL;
  readonly threads: number;
  readonly heapBytes: number;
  /** The time that one task may take. After it the task's thread is ended. */
  readonly timeoutMs: number;
  /** A thread ends after so long without work; a minute when it is not set. */
  readonly idleMs?: number;
  /** For errors: the section of the settings that these limits are from, and what helps against them. */
  readonly wording: { readonly section: string; readonly advice: string };
  readonly logger: Logger;
}

const mib = 2 ** 20;
const idleMsDefault = 60_000;
/** A task that nobody waits for may run this much longer: most end sooner than a new thread would be ready. */
const abandonedMs = 500;
/** V8's own is 48 MiB a thread; what a task allocates for one record dies long before this is full. */
const youngGenerationMib = 16;

/**
 * Tasks run in the order in which they came, one a thread. Threads start when there is work, and end when there has been none for
 * a while. (Piscina 5 reorders tasks that have a timeout, and leaves them waiting when its last thread has died.)
 */
export class WorkerPool implements Workers {
  readonly #options: WorkerPoolOptions;
  readonly #threads = new Set<Worker>();
  /** The last is the one that worked last, and is taken first: its code is optimized, and the others can end. */
  readonly #idle: { readonly worker: Worker; readonly timer: NodeJS.Timeout }[] = [];
  readonly #turns: FairQueue;
  #isStopped = false;

  constructor(options: WorkerPoolOptions) {
    this.#options = options;
    this.#turns = new FairQueue(options.threads);
  }

  async run<Input, Output>(
    { name }: NamedTask<Input, Output>,
    input: Input,
    moved: ArrayBuffer[] = [],
    signal?: AbortSignal,
    share?: Share,
  ): Promise<Output> {
    signal?.throwIfAborted();
    const release = this.#turns.tryAcquire(share) ?? (await this.#turns.acquire(share, signal));
    const startMs = performance.now();
    const running = this.#runNow({ name, input }, moved, signal).finally(() => release(performance.now() - startMs));
    const outcome = await orAborted(running, signal);
    if ('output' in outcome) return outcome.output as Output;
    const { reason, message, facts } = outcome.refusal;
    throw new LogboomError(reason, message, { facts });
  }

  /** Tasks in progress are rejected. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all([...this.#threads].map((worker) => this.#end(worker)));
  }

  async #runNow(job: Job, moved: ArrayBuffer[], signal: AbortSignal | undefined): Promise<Outcome> {
    if (this.#isStopped) throw stopped();
    signal?.throwIfAborted();
    let isLoaded = this.#idle.length > 0;
    const worker = this.#take();
    const over = new AbortController();
    const onExit = (): void => over.abort('exit');
    let timer = setTimeout(() => over.abort('late'), this.#options.timeoutMs);
    const onAbort = (): void => {
      clearTimeout(timer);
      timer = setTimeout(() => over.abort('abandoned'), abandonedMs);
    };
    signal?.addEventListener('abort', onAbort, { once: true });
    worker.once('exit', onExit);
    try {
      if (!isLoaded) await once(worker, 'message', { signal: over.signal });
      isLoaded = true;
      worker.postMessage(job, moved.filter(isTransferable));
      const [outcome] = (await once(worker, 'message', { signal: over.signal })) as [Outcome];
      const { idleMs = idleMsDefault } = this.#options;
      this.#idle.push({ worker, timer: setTimeout(() => void this.#end(worker), idleMs).unref() });
      return outcome;
    } catch (error) {
      const why: unknown = over.signal.reason;
      const failure =
        why === 'abandoned' ? error : this.#failure(job.name, error, { isLoaded, isLate: why === 'late' });
      await this.#end(worker);
      throw failure;
    } finally {
      clearTimeout(timer);
      signal?.removeEventListener('abort', onAbort);
      worker.off('exit', onExit);
    }
  }

  #take(): Worker {
    const idle = this.#idle.pop();
    clearTimeout(idle?.timer);
    if (idle !== undefined) return idle.worker;
    const { module, heapBytes } = this.#options;
    const worker = new Worker(module, {
      // Loaders and the like are for the main thread; a profile is of use only with the workers in it.
      execArgv: process.execArgv.filter((flag) => flag.startsWith('--cpu-prof')),
      resourceLimits: {
        maxOldGenerationSizeMb: Math.ceil(heapBytes / mib),
        maxYoungGenerationSizeMb: youngGenerationMib,
      },
    });
    // A running task hears of the error as well, and reports it.
    worker.on('error', () => void this.#end(worker));
    this.#threads.add(worker);
    return worker;
  }

  async #end(worker: Worker): Promise<void> {
    const index = this.#idle.findIndex((idle) => idle.worker === worker);
    if (index >= 0) clearTimeout(this.#idle.splice(index, 1)[0]?.timer);
    await worker.terminate();
    this.#threads.delete(worker);
  }

  #failure(task: string, error: unknown, { isLoaded, isLate }: { isLoaded: boolean; isLate: boolean }): LogboomError {
    if (this.#isStopped) return stopped();
    const { timeoutMs, heapBytes, logger, wording } = this.#options;
    const { section, advice } = wording;
    logger.error('a task failed in its worker thread', { task, error });
    // Not WORKER_FAILED, which blames the request, and on which senders discard it.
    if (!isLoaded) {
      return new LogboomError('INTERNAL', "a worker thread cannot start; the node's log has the cause", {
        cause: error,
      });
    }
    if (isLate) {
      const message = `the request took more than the ${timeoutMs} ms of ${section}.timeoutMs; ${advice}`;
      return new LogboomError('DEADLINE_EXCEEDED', message, { cause: error });
    }
    const message =
      (error as NodeJS.ErrnoException).code === 'ERR_WORKER_OUT_OF_MEMORY'
        ? `the request needs more than the ${heapBytes} bytes of ${section}.heapBytes; ${advice}`
        : "a worker thread failed on this request; the node's log has the cause";
    return new LogboomError('WORKER_FAILED', message, { cause: error });
  }
}

function stopped(): LogboomError {
  return new LogboomError('SHUTTING_DOWN', 'the node is stopping; retry on another node, or later');
}
