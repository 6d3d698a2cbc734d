import type { Timer } from '../../../lib/base/ports/clock.js';
import type { ClientClock } from '../../../client/common/ports.js';
import type { Caps } from './caps.js';

export interface Schedulable {
  /**
   * Runs one time slice, and resolves to the number of bytes to send. Never rejects. Returns undefined if the task
   * cannot run now.
   */
  runSlice(quotaBytes: number): Promise<number> | undefined;
  /** Asks the task to end its overdue slice soon. */
  cutShort(): void;
}

/** The receiver of some tasks' records. Those tasks run only while it has capacity. */
export interface TaskDestination {
  /** Undefined while the destination accepts no records. */
  readonly session: object | undefined;
  readonly pendingBytes: number;
}

/**
 * This limits the records that are read and not acknowledged. Destinations get equal shares, so one that is stuck
 * leaves capacity for the others.
 */
const pendingBytesMax = 12 * 1024 * 1024;
const shareBytesMax = 3 * 1024 * 1024;
const quotaBytesMax = 512 * 1024;
/** Several slices run concurrently, so that one can compute while others wait for the disk. */
const slicesMax = 3;
/** A slice that takes longer stops counting towards `slicesMax`, because its read may hang forever. */
const overdueMs = 250;

/** Assigns time slices round-robin: among destinations, and among the tasks of each. */
export class Scheduler {
  readonly #clock: ClientClock;
  readonly #caps: Caps;
  readonly #destinationCount: () => number;
  readonly #onSliceEnd: () => void;
  /** The map and each queue are in round-robin order. No queue is empty. */
  readonly #queues = new Map<TaskDestination | undefined, Set<Schedulable>>();
  #runningCount = 0;
  #isScheduled = false;
  #pauseTimer: Timer | undefined;
  #isStopped = false;

  constructor(clock: ClientClock, caps: Caps, destinationCount: () => number, onSliceEnd: () => void) {
    this.#clock = clock;
    this.#caps = caps;
    this.#destinationCount = destinationCount;
    this.#onSliceEnd = onSliceEnd;
  }

  /** Whether slices are in progress that are not overdue. */
  get isRunning(): boolean {
    return this.#runningCount > 0;
  }

  isWanted(destination: TaskDestination): boolean {
    return this.#queues.has(destination);
  }

  hasCapacity({ session, pendingBytes }: TaskDestination): boolean {
    return session !== undefined && pendingBytes < this.#shareBytes();
  }

  /** Queues the task for a slice, which starts once `destination` has capacity. */
  request(task: Schedulable, destination: TaskDestination | undefined): void {
    this.#queues.set(destination, (this.#queues.get(destination) ?? new Set()).add(task));
    this.poke();
  }

  withdraw(task: Schedulable, destination: TaskDestination | undefined): void {
    const queue = this.#queues.get(destination);
    if (queue?.delete(task) === true && queue.size === 0) this.#queues.delete(destination);
  }

  /** Schedules a dispatch, because a destination may have capacity now. */
  poke(): void {
    if (this.#isScheduled || this.#pauseTimer !== undefined || this.#queues.size === 0) return;
    this.#isScheduled = true;
    // A source that never waits must not starve responses and timers.
    setImmediate(this.#dispatch);
  }

  stop(): void {
    this.#isStopped = true;
    this.#pauseTimer?.cancel();
  }

  #shareBytes(): number {
    return Math.min(shareBytesMax, pendingBytesMax / this.#destinationCount());
  }

  readonly #dispatch = (): void => {
    this.#isScheduled = false;
    if (this.#isStopped) return;
    const pauseMs = this.#caps.pauseMs();
    if (pauseMs > 0) {
      this.#pauseTimer = this.#clock.setAwaitedTimer(pauseMs, () => {
        this.#pauseTimer = undefined;
        this.poke();
      });
      return;
    }
    const quotaBytes = Math.min(quotaBytesMax, this.#shareBytes() / 4, this.#caps.sliceBytesMax);
    for (let task; this.#runningCount < slicesMax && (task = this.#next()) !== undefined;) {
      const slice = task.runSlice(quotaBytes);
      if (slice !== undefined) void this.#watch(task, slice);
    }
    this.#onSliceEnd();
  };

  #next(): Schedulable | undefined {
    for (const [destination, queue] of this.#queues) {
      if (destination !== undefined && !this.hasCapacity(destination)) continue;
      const [task] = queue;
      queue.delete(task as Schedulable);
      this.#queues.delete(destination);
      if (queue.size > 0) this.#queues.set(destination, queue);
      return task;
    }
    return undefined;
  }

  async #watch(task: Schedulable, slice: Promise<number>): Promise<void> {
    let counts = true;
    const release = (): void => {
      if (counts) this.#runningCount -= 1;
      counts = false;
      this.poke();
      this.#onSliceEnd();
    };
    this.#runningCount += 1;
    const timer = this.#clock.setTimer(overdueMs, () => {
      task.cutShort();
      release();
    });
    this.#caps.spend(await slice);
    timer.cancel();
    release();
  }
}
