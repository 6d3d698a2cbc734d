/**
 * Gathers concurrent writes to a topic into groups. The writes that arrive while a group is in progress form the next
 * one, so groups grow with the load. A group then leaves at a tick of the node's clock, which an idle node gives at once.
 */
import { withAnySignal } from '../../lib/async/abort.js';
import { Semaphore } from '../../lib/async/semaphore.js';
import { GroupClock } from './group-clock.js';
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
  /** The queue waits for its previous group, and calls this function when a write arrives. */
  onAdded: (() => void) | undefined;
}

/** Bodies of this total size usually fit into one batch. A larger body gains nothing from grouping. */
const groupBytes = 2 ** 20;
const groupWritesMax = 1024;
/** The longest that a group waits for the one before it, which an election in one of its shards may hold up. */
const gatherMsMax = 50;
/** A group with this many bytes for each shard gains too little from company to wait for the clock. */
const worthwhileAppendBytes = 2 ** 17;

const isFull = ({ writes, bytes }: Queue): boolean => bytes >= groupBytes || writes.length >= groupWritesMax;
const isWorthSending = (queue: Queue): boolean =>
  isFull(queue) || queue.bytes >= worthwhileAppendBytes * (queue.writes[0]?.routing.shardCount ?? 1);

export class WriteQueues {
  readonly #parts: WriteGroupParts;
  readonly #workerPermits: Semaphore;
  readonly #groupClock: GroupClock;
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
    this.#groupClock = new GroupClock(parts.environment.clock);
    // A queue that waits for its previous group goes on by itself, because the stop ends that group.
    parts.stop.addEventListener('abort', () => this.#groupClock.tick());
  }

  add(write: Write): void {
    const { topic, routing, context, body } = write;
    // A batch has one producer, and a repeated request is recognized by batches that are the same as before.
    if (write.producer !== undefined || body.bytes.length >= groupBytes) return void this.#send([write]);
    // The token is part of the key, because an append carries one token: the leader checks it, and revoking it fails
    // the append.
    const key = `${topic} ${write.topicEpoch ?? 0} ${routing.shardCount} ${routing.hasLabelCodec} ${write.plan?.id ?? 0} ${write.isKeyed === true} ${write.holder ? write.format.name : ''} ${context.authorization ?? ''}`;
    const known = this.#queues.get(key);
    const queue = known ?? { writes: [], bytes: 0, onAdded: undefined };
    queue.writes.push(write);
    queue.bytes += body.bytes.length;
    this.#groupClock.onQueued(write);
    write.onSettled = () => this.#groupClock.onSettled(write);
    write.onLeft = () => {
      queue.writes.splice(queue.writes.indexOf(write), 1);
      queue.bytes -= body.bytes.length;
      write.reject(context.signal?.reason);
    };
    if (known === undefined) void this.#serve(key, queue);
    else if (queue.onAdded !== undefined) queue.onAdded();
    else if (isWorthSending(queue)) this.#groupClock.tick();
    this.#groupClock.tickIfAllQueued();
  }

  async #serve(key: string, queue: Queue): Promise<void> {
    const { stop } = this.#parts;
    this.#queues.set(key, queue);
    try {
      while (queue.writes.length > 0) {
        if (isWorthSending(queue) || stop.aborted || this.#groupClock.isDue) this.#groupClock.tick();
        else await this.#groupClock.nextTick();
        stop.throwIfAborted();
        const releasePermit = this.#workerPermits.tryAcquire(1) ?? (await this.#workerPermits.acquire(1, stop));
        const writes = takeGroup(queue);
        this.#groupClock.onSent(writes);
        await this.#gather(queue, new WriteGroup(this.#parts, writes), releasePermit);
      }
    } catch (error) {
      for (const write of queue.writes) write.reject(error);
    } finally {
      this.#queues.delete(key);
    }
  }

  /** Runs the group, and resolves when it has ended, or when the next one cannot wait for it any longer. */
  #gather(queue: Queue, group: WriteGroup, releasePermit: () => void): Promise<void> {
    const { clock } = this.#parts.environment;
    const untilMs = clock.monotonicMs() + gatherMsMax;
    const ended = group.run(releasePermit);
    return new Promise((resolve) => {
      let timer: Timer | undefined;
      const finish = (): void => {
        if (queue.onAdded === onAdded) queue.onAdded = undefined;
        timer?.cancel();
        resolve();
      };
      // The timer is put off until a write arrives, which in a quiet topic none does.
      const onAdded = (): void => {
        const leftMs = untilMs - clock.monotonicMs();
        if (leftMs <= 0 || isFull(queue)) finish();
        else timer ??= clock.setTimer(leftMs, finish);
      };
      queue.onAdded = onAdded;
      void ended.then(finish);
      if (queue.writes.length > 0) onAdded();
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
