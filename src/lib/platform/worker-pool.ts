/** Workers decode records, so that the thread that runs consensus does not have to. */
import { orAborted } from '../async/abort.js';
import { LogboomError, type ErrorFacts, type Reason } from '../base/errors.js';
import type { Logger } from '../base/ports/logger.js';
import { FairQueue, type FairShare, type Release } from '../async/fair-queue.js';
import { collectInPauses } from './heap-sizing.js';
import { surplusMs, WorkerDemand } from './worker-demand.js';
import { connectToPool, startProcess, startThread, type Ending, type Host } from './worker-hosts.js';

/** Work for a worker. Input and output are copied, so they are plain data; a Buffer arrives as a Uint8Array. */
export interface Task<Input, Output> {
  readonly name: string;
  run(input: Input): Output | Promise<Output>;
  /** Buffers of the output that the task gives up. Between threads they are not copied. */
  moved?(output: Output): ArrayBuffer[];
}

/** The pool needs only the name, so the caller need not load the task's code; its type gives those of input and output. */
export type TaskName<Of> = Partial<Of> & { readonly name: string };
type NamedTask<Input, Output> = TaskName<Task<Input, Output>>;

export interface Workers {
  /**
   * Callers bound what they queue, by the bytes that they were admitted with.
   *
   * @param moved buffers of `input` that the caller gives up; between threads they are not copied
   * @param signal drops the task if it waits, and ends its worker if it runs on for long
   * @param share is charged with the task's time, and decides its place in the queue
   * @throws LogboomError of the task; WORKER_FAILED, INTERNAL, DEADLINE_EXCEEDED, SHUTTING_DOWN; the signal's reason
   */
  run<Input, Output>(
    task: NamedTask<Input, Output>,
    input: Input,
    moved?: ArrayBuffer[],
    signal?: AbortSignal,
    share?: FairShare,
  ): Promise<Output>;
}

interface Job {
  readonly name: string;
  readonly input: unknown;
}

/** A refusal is sent as plain data, because an error would lose its class and fields. */
type Outcome = { readonly cpuMs?: number | undefined; readonly busyMs?: number } & (
  | { readonly output: unknown }
  | { readonly refusal: { readonly reason: Reason; readonly message: string; readonly facts: ErrorFacts } }
);

/**
 * Serves a pool's tasks in a worker. A task that throws anything but a LogboomError ends the worker, whose state may be
 * broken.
 */
export function serveTasks(tasks: readonly Task<never, unknown>[]): void {
  const byName = new Map(tasks.map((task) => [task.name, task]));
  const afterTask = collectInPauses();
  let startMs = 0;
  const send = (outcome: Outcome, moved: ArrayBuffer[] = []): void =>
    pool.send((cpuMs) => ({ ...outcome, cpuMs, busyMs: performance.now() - startMs }), moved);
  const serve = async ({ name, input }: Job): Promise<void> => {
    startMs = performance.now();
    const task = byName.get(name);
    if (task === undefined) throw new Error(`the workers have no task ${name}`);
    try {
      const output = await task.run(input as never);
      send({ output }, task.moved?.(output));
    } catch (error) {
      if (!(error instanceof LogboomError)) throw error;
      send({ refusal: { reason: error.reason, message: error.message, facts: error.facts } });
    }
    afterTask();
  };
  const pool = connectToPool((job) => void serve(job as Job));
  send({ output: 'loaded' });
}

export interface WorkerPoolOptions {
  /** A module that calls `serveTasks`. */
  readonly module: URL;
  /**
   * Each worker is a child process in place of a thread. That costs memory and a copy of each message. But V8 ends the whole process
   * when one allocation overshoots a thread's heap, so tasks that run what users wrote need it.
   */
  readonly inProcesses?: boolean;
  /** The maximum number of workers. */
  readonly threads: number;
  readonly heapBytes: number;
  /** The time that one task may take. After it the task's worker is ended. */
  readonly timeoutMs: number;
  /** Even the last worker ends after so long without work; a minute when it is not set. */
  readonly idleMs?: number;
  /** One worker is enough for tasks that keep it busy for this long. */
  readonly burstMs?: number;
  /** Whether the last of several workers starts only while the thread that owns the pool has little to do. */
  readonly sparesCore?: boolean;
  /** The words for error messages: the section of the settings that these limits are from, and what helps against them. */
  readonly wording: { readonly section: string; readonly advice: string };
  readonly logger: Logger;
}

const idleMsDefault = 60_000;
/** A shorter burst, such as the refresh of a dashboard, ends before another worker could start and warm up. */
const burstMsDefault = 700;
/** A task that nobody waits for may run this much longer: most end sooner than a new worker would be ready. */
const abandonedMs = 500;
const graceMsMax = 20;
const growthCheckMs = 50;
/** A thread needs no core of its own if it is busy for a smaller share of this time. */
const quiet = { shareMax: 1 / 3, ms: 1000 };

interface Failure {
  readonly cause: Ending['cause'] | 'late' | 'abandoned';
  readonly error?: unknown;
}

interface PoolWorker {
  readonly host: Host;
  readonly startedMs: number;
  /** Receives the outcome of the current task, or of the worker's start. */
  onOutcome: (outcome: Outcome) => void;
  onEnded: (ending: Ending) => void;
  idleTimer?: NodeJS.Timeout;
}

/**
 * A worker runs one task at a time, in the order of a `FairQueue`. The first worker starts with the first task. Others
 * start while tasks wait, and end again, as `WorkerDemand` says.
 * (Piscina 5 reorders tasks that have a timeout, and leaves them waiting when its last thread has died.)
 */
export class WorkerPool implements Workers {
  readonly #options: WorkerPoolOptions;
  readonly #workers = new Set<PoolWorker>();
  /** The oldest worker is at the end, and is taken first: its code is optimized, its caches are full, and the others can end. */
  readonly #idle: PoolWorker[] = [];
  readonly #queue = new FairQueue(1);
  readonly #demand: WorkerDemand;
  /** The queue's permits, and the workers that will add one when they have loaded. */
  #size = 1;
  #loading = 0;
  #growthTimer: NodeJS.Timeout | undefined;
  #shrinkTimer: NodeJS.Timeout | undefined;
  /** The moving average of recent task durations. */
  #usualMs = 0;
  #isStopped = false;

  constructor(options: WorkerPoolOptions) {
    this.#options = options;
    this.#demand = new WorkerDemand(options.burstMs ?? burstMsDefault);
  }

  async run<Input, Output>(
    { name }: NamedTask<Input, Output>,
    input: Input,
    moved: ArrayBuffer[] = [],
    signal?: AbortSignal,
    share?: FairShare,
  ): Promise<Output> {
    signal?.throwIfAborted();
    const release = this.#queue.tryAcquire(share) ?? (await this.#wait(share, signal));
    const startMs = performance.now();
    const running = this.#runNow({ name, input }, moved, signal);
    const end = (cpuMs = Infinity): void => {
      const tookMs = performance.now() - startMs;
      this.#usualMs += (tookMs - this.#usualMs) / 8;
      // The cost is CPU time where that is known, so that a busy machine does not make a small task look large.
      const costMs = Math.min(cpuMs, tookMs);
      // The successor of a short task gets a moment to join the queue, or each step of a small query would wait for a
      // long task.
      const graceMs = Math.min(graceMsMax, this.#usualMs / 10);
      if (share === undefined || !this.#queue.isAwaited) release(costMs);
      else if (graceMs >= 1 && tookMs < this.#usualMs / 2) setTimeout(release, graceMs, costMs);
      else setImmediate(release, costMs);
    };
    running.then(
      ({ cpuMs }) => end(cpuMs),
      () => end(),
    );
    const outcome = await orAborted(running, signal);
    if ('output' in outcome) return outcome.output as Output;
    const { reason, message, facts } = outcome.refusal;
    throw new LogboomError(reason, message, { facts });
  }

  /** Tasks in progress are rejected. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    clearTimeout(this.#growthTimer);
    clearTimeout(this.#shrinkTimer);
    await Promise.all([...this.#workers].map((worker) => this.#end(worker)));
  }

  #wait(share: FairShare | undefined, signal: AbortSignal | undefined): Promise<Release> {
    this.#growLater();
    return this.#queue.acquire(share, signal);
  }

  #growLater(): void {
    const { threads, sparesCore = false } = this.#options;
    if (this.#isStopped || this.#size === threads || this.#growthTimer !== undefined) return;
    const usualSizeMax = sparesCore ? threads - 1 : threads;
    const since = this.#size < usualSizeMax ? undefined : performance.eventLoopUtilization();
    const check = (): void => {
      this.#growthTimer = undefined;
      const isQuiet = since !== undefined && performance.eventLoopUtilization(since).utilization < quiet.shareMax;
      const needed = this.#demand.needed(performance.now(), this.#queue.waiting);
      while (this.#size < Math.min(needed, isQuiet ? threads : usualSizeMax)) void this.#grow();
      if (this.#queue.isAwaited) this.#growLater();
    };
    this.#growthTimer = setTimeout(check, since === undefined ? growthCheckMs : quiet.ms).unref();
  }

  /** No task waits for the new worker in particular, because a running one may be free sooner. */
  async #grow(): Promise<void> {
    this.#size += 1;
    this.#loading += 1;
    try {
      const worker = this.#start();
      const timer = setTimeout(() => worker.host.kill(), this.#options.timeoutMs);
      const loaded = new Promise((resolve, reject) => ([worker.onOutcome, worker.onEnded] = [resolve, reject]));
      await loaded.finally(() => clearTimeout(timer));
      this.#endWhenIdle(worker);
      this.#idle.unshift(worker);
    } catch {
      // The task that gets the permit starts a worker again, and reports the failure.
    }
    this.#loading -= 1;
    this.#queue.addPermit();
    this.#shrinkLater();
  }

  #shrinkLater(): void {
    if (this.#isStopped || this.#size === 1) return;
    this.#shrinkTimer ??= setTimeout(() => {
      this.#shrinkTimer = undefined;
      const size = this.#demand.neededRecently(performance.now());
      while (this.#size - this.#loading > size && this.#queue.removePermit()) this.#size -= 1;
      for (const worker of this.#idle.slice(0, Math.max(0, this.#workers.size - this.#size))) void this.#end(worker);
      this.#shrinkLater();
    }, surplusMs / 10).unref();
  }

  async #runNow(job: Job, moved: ArrayBuffer[], signal: AbortSignal | undefined): Promise<Outcome> {
    if (this.#isStopped) throw stopped();
    signal?.throwIfAborted();
    let isLoaded = this.#idle.length > 0;
    const worker = this.#idle.pop() ?? this.#start();
    clearTimeout(worker.idleTimer);
    let giveUp: (why: Failure) => void;
    const next = (): Promise<Outcome | Failure> =>
      new Promise((resolve) => (worker.onOutcome = worker.onEnded = giveUp = resolve));
    let timer = setTimeout(() => giveUp({ cause: 'late' }), this.#options.timeoutMs);
    const onAbort = (): void => {
      // A worker that is still loading is not to blame, and the next task would have to wait for another.
      if (!isLoaded) return;
      clearTimeout(timer);
      timer = setTimeout(() => giveUp({ cause: 'abandoned' }), abandonedMs);
    };
    signal?.addEventListener('abort', onAbort, { once: true });
    let result = isLoaded ? undefined : await next();
    if (result === undefined || !('cause' in result)) {
      isLoaded = true;
      if (signal?.aborted) onAbort();
      const sentMs = performance.now();
      this.#demand.begin(sentMs);
      try {
        worker.host.send(job, moved);
        result = await next();
      } catch (error) {
        result = { cause: 'other', error };
      }
      const nowMs = performance.now();
      this.#demand.end(nowMs, 'busyMs' in result ? Math.max(0, nowMs - sentMs - result.busyMs) : 0);
    }
    clearTimeout(timer);
    signal?.removeEventListener('abort', onAbort);
    if ('cause' in result) {
      const failure: unknown =
        result.cause === 'abandoned' ? signal?.reason : this.#failure(job.name, result, isLoaded);
      await this.#end(worker);
      throw failure;
    }
    this.#endWhenIdle(worker);
    this.#idle.push(worker);
    this.#idle.sort((a, b) => b.startedMs - a.startedMs);
    return result;
  }

  #endWhenIdle(worker: PoolWorker): void {
    const { idleMs = idleMsDefault } = this.#options;
    if (idleMs !== Infinity) worker.idleTimer = setTimeout(() => void this.#end(worker), idleMs).unref();
  }

  #start(): PoolWorker {
    const { module, heapBytes, inProcesses = false } = this.#options;
    const onMessage = (outcome: unknown): void => worker.onOutcome(outcome as Outcome);
    const host = (inProcesses ? startProcess : startThread)({ module, heapBytes, onMessage });
    const worker: PoolWorker = { host, startedMs: performance.now(), onOutcome() {}, onEnded() {} };
    this.#workers.add(worker);
    void host.ended.then((ending) => {
      this.#retire(worker);
      this.#workers.delete(worker);
      worker.onEnded(ending);
    });
    return worker;
  }

  #retire(worker: PoolWorker): void {
    clearTimeout(worker.idleTimer);
    const index = this.#idle.indexOf(worker);
    if (index >= 0) this.#idle.splice(index, 1);
  }

  async #end(worker: PoolWorker): Promise<void> {
    this.#retire(worker);
    worker.host.kill();
    await worker.host.ended;
  }

  #failure(task: string, { cause, error }: Failure, isLoaded: boolean): LogboomError {
    if (this.#isStopped) return stopped();
    const { timeoutMs, heapBytes, logger, wording, inProcesses = false } = this.#options;
    const { section, advice } = wording;
    const worker = inProcesses ? 'worker process' : 'worker thread';
    logger.error(`a task failed in its ${worker}`, { task, cause, error });
    // WORKER_FAILED would blame the request, and senders would discard it.
    if (!isLoaded) {
      const why =
        cause === 'container'
          ? " so near the container's memory limit; retry later, or raise the limit"
          : "; the node's log has the cause";
      return new LogboomError('INTERNAL', `a ${worker} cannot start${why}`, { cause: error });
    }
    if (cause === 'late') {
      const message = `the request took more than the ${timeoutMs} ms of ${section}.timeoutMs; ${advice}`;
      return new LogboomError('DEADLINE_EXCEEDED', message);
    }
    const message =
      cause === 'memory'
        ? `the request needs more than the ${heapBytes} bytes of ${section}.heapBytes; ${advice}`
        : cause === 'container'
          ? `the request was ended near the container's memory limit, which would kill the node too; raise the limit, or ${advice}`
          : `a ${worker} failed on this request; the node's log has the cause`;
    return new LogboomError('WORKER_FAILED', message, { cause: error });
  }
}

function stopped(): LogboomError {
  return new LogboomError('SHUTTING_DOWN', 'the node is stopping; retry on another node, or later');
}
