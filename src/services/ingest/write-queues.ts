/**
 * Gathers concurrent writes into groups. A write is sent at once if no other is in progress. The writes that arrive
 * meanwhile form the next group, so groups grow with the load, and an idle node adds no delay.
 */
import { withAnySignal } from '../../lib/async/abort.js';
import { Semaphore } from '../../lib/async/semaphore.js';
import { WriteGroup, type WriteGroupParts } from './write-group.js';
import type { Timer } from '../../lib/base/ports/clock.js';
import type { Write } from './write.js';

export interface QueuesParts extends Omit<WriteGroupParts, 'growth' | 'sendAgain'> {
  readonly workerThreads: number;
  readonly inFlightBytes: number;
}

/** The writes that may share batches. */
interface Queue {
  readonly writes: Write[];
  bytes: number;
  /**
   * `open` counts the unsettled writes, including those in progress. `openMax` is its peak since the last group was
   * sent.
   */
  open: number;
  openMax: number;
  /** The queue stops waiting for more writes once it has this many. */
  expected: number;
  wake: (() => void) | undefined;
  /** Starts the timer of the current wait. It is put off until a write arrives, which in a quiet topic none does. */
  startTimer: (() => void) | undefined;
}

/** Bodies of this total size usually fit into one batch. A larger body gains nothing from grouping. */
const groupBytes = 2 ** 20;
const groupWritesMax = 1024;
/** The longest that a group waits for the one before it, which an election in one of its shards may hold up. */
const gatherMsMax = 50;
/**
 * An append costs about as much as ten small requests. So while several senders are active, groups are sent at this
 * interval, unless all senders are waiting.
 */
const groupEveryMs = 20;

const isReady = ({ writes, bytes, expected }: Queue): boolean => bytes >= groupBytes || writes.length >= expected;

export class WriteQueues {
  readonly #parts: WriteGroupParts;
  readonly #workerPermits: Semaphore;
  readonly #queues = new Map<string, Queue>();

  constructor(parts: QueuesParts) {
    const growth = new Semaphore(parts.inFlightBytes);
    this.#parts = {
      ...parts,
      growth,
      isMemoryAwaited: () => growth.isAwaited || parts.isMemoryAwaited(),
      sendAgain: (writes) => void this.#send(writes),
    };
    this.#workerPermits = new Semaphore(parts.workerThreads);
    parts.stop.addEventListener('abort', () => this.#queues.forEach((queue) => queue.wake?.()));
  }

  add(write: Write): void {
    const { topic, routing, context, body } = write;
    // A batch has one producer, and a repeated request is recognized by batches that are the same as before.
    if (write.producer !== undefined || body.bytes.length >= groupBytes) return void this.#send([write]);
    // The token is part of the key, because an append carries one token: the leader checks it, and revoking it fails
    // the append.
    const key = `${topic} ${write.topicEpoch ?? 0} ${routing.shardCount} ${routing.hasLabelCodec} ${write.plan?.id ?? 0} ${write.isKeyed === true} ${write.holder ? write.format.name : ''} ${context.authorization ?? ''}`;
    const known = this.#queues.get(key);
    const queue = known ?? {
      writes: [],
      bytes: 0,
      open: 0,
      openMax: 0,
      expected: groupWritesMax,
      wake: undefined,
      startTimer: undefined,
    };
    queue.writes.push(write);
    queue.bytes += body.bytes.length;
    queue.open += 1;
    queue.openMax = Math.max(queue.openMax, queue.open);
    write.onSettled = () => (queue.open -= 1);
    write.onLeft = () => {
      queue.writes.splice(queue.writes.indexOf(write), 1);
      queue.bytes -= body.bytes.length;
      write.reject(context.signal?.reason);
    };
    if (known === undefined) void this.#serve(key, queue);
    else if (isReady(queue)) queue.wake?.();
    else queue.startTimer?.();
  }

  async #serve(key: string, queue: Queue): Promise<void> {
    const { stop } = this.#parts;
    const { clock } = this.#parts.environment;
    this.#queues.set(key, queue);
    try {
      while (queue.writes.length > 0) {
        stop.throwIfAborted();
        const releasePermit = this.#workerPermits.tryAcquire(1) ?? (await this.#workerPermits.acquire(1, stop));
        const sentMs = clock.monotonicMs();
        const ended = new WriteGroup(this.#parts, takeGroup(queue)).run(releasePermit);
        queue.openMax = queue.open;
        queue.expected = groupWritesMax;
        await this.#wait(queue, sentMs + gatherMsMax, ended);
        // A lone sender never waits, because no other writes are expected.
        queue.expected = Math.min(groupWritesMax, queue.openMax);
        if (queue.expected > 1) await this.#wait(queue, sentMs + groupEveryMs);
      }
    } catch (error) {
      for (const write of queue.writes) write.reject(error);
    } finally {
      this.#queues.delete(key);
    }
  }

  /** Waits until the queue is ready, the time has come, or `ended` resolves. */
  #wait(queue: Queue, untilMs: number, ended?: Promise<void>): Promise<void> | undefined {
    if (isReady(queue) || this.#parts.stop.aborted) return undefined;
    const { clock } = this.#parts.environment;
    return new Promise((resolve) => {
      let timer: Timer | undefined;
      const wake = (): void => {
        if (queue.wake === wake) queue.startTimer = undefined;
        timer?.cancel();
        resolve();
      };
      queue.wake = wake;
      queue.startTimer = () => {
        queue.startTimer = undefined;
        const leftMs = untilMs - clock.monotonicMs();
        if (leftMs > 0) timer = clock.setTimer(leftMs, wake);
        else wake();
      };
      void ended?.then(wake);
      if (ended === undefined || queue.writes.length > 0) queue.startTimer();
    });
  }

  /** Sends these writes as a group that no others join. */
  async #send(writes: readonly Write[]): Promise<void> {
    const { stop } = this.#parts;
    for (const write of writes) write.onLeft = undefined;
    const signal = writes.length === 1 ? writes[0]?.context.signal : undefined;
    try {
      const releasePermit = await withAnySignal(signal ? [stop, signal] : [stop], (any) =>
        this.#workerPermits.acquire(1, any),
      );
      await new WriteGroup(this.#parts, writes).run(releasePermit);
    } catch (error) {
      for (const write of writes) write.reject(error);
    }
  }
}

function takeGroup(queue: Queue): Write[] {
  let count = 0;
  let bytes = 0;
  for (const { body } of queue.writes) {
    if (count === groupWritesMax || bytes + body.bytes.length > groupBytes) break;
    count += 1;
    bytes += body.bytes.length;
  }
  queue.bytes -= bytes;
  return queue.writes.splice(0, count);
}
