/** A machine on which one process after another runs `client.consume`, until it leaves or crashes. */
import { isLogboomError } from '../../src/lib/base/errors.js';
import { sleep } from '../../src/lib/base/ports/clock.js';
import type { Consumer, LogRecord } from '../../src/client/index.js';
import { firstMachine, type ClientProcess } from '../clients/client-machine.js';
import { GroupActor, type ActorParts } from './group-actor.js';
import { groupName, topicName } from './group-books.js';

/** One process. */
interface Run extends ClientProcess {
  readonly name: string;
  readonly consumer: Consumer;
  readonly isManual: boolean;
  readonly sessionTimeoutMs: number;
  /** What its loop does with the next record: breaks out at it, or takes so long over it. */
  next: 'break' | number;
  hasOwned: boolean;
  isLeaving: boolean;
  isOver: boolean;
}

const mishaps = ['stop', 'break', 'close', 'crash', 'crash', 'pause', 'hang', 'cut', 'drop'] as const;
const lookMs = 200;

export class LibraryMember extends GroupActor {
  #runs = 0;
  #isEnded = false;

  constructor(parts: ActorParts) {
    super(parts, 'member');
  }

  /** It goes on after the faults, to work off the lag, until this is called. */
  end(): void {
    this.#isEnded = true;
  }

  async run(): Promise<void> {
    const { world } = this.cluster;
    while (!this.#isEnded) {
      const run = this.#start();
      void this.attempt(() => this.#consume(run)).then(() => (run.isOver = true));
      while (!run.isOver) {
        await world.sleep(lookMs);
        if (this.#isEnded) this.#leave(run, () => run.consumer.stop());
        else if (this.cluster.faultsOn && this.random.chance(lookMs / this.plan.mishapEveryMs)) await this.#strike(run);
      }
      await this.sleep(this.random.exponential(this.plan.mishapEveryMs / 3));
    }
  }

  #start(): Run {
    const { random, books } = this;
    const name = `${this.name}, run ${(this.#runs += 1)}`;
    const process = this.startProcess();
    const isManual = random.chance(0.3);
    const sessionTimeoutMs = random.pick([2000, 4000, 10_000]);
    const consumer = process.client.consume(topicName, {
      group: groupName,
      clientId: name,
      start: this.plan.startsAtNewest ? 'newest' : 'oldest',
      commit: isManual ? 'manual' : 'auto',
      commitIntervalMs: random.pick([200, 1000, 3000]),
      sessionTimeoutMs,
      processingTimeoutMs: random.pick([3000, 300_000]),
      onAssign: () => void (run.hasOwned = true),
      onRevoke: random.chance(0.5) ? () => sleep(process.clock, random.between(0, 300)) : undefined,
      onLoss: ({ shard, firstSeq, nextSeq }) => {
        this.cluster.count('losses told to members');
        books.lost(name, shard, firstSeq, nextSeq);
      },
    });
    const state = { next: 0, hasOwned: false, isLeaving: false, isOver: false };
    const run: Run = { ...process, ...state, name, consumer, isManual, sessionTimeoutMs };
    return run;
  }

  async #consume(run: Run): Promise<void> {
    try {
      if (this.random.chance(0.5)) {
        for await (const record of run.consumer) if (!(await this.#process(run, [record]))) break;
      } else {
        for await (const { records } of run.consumer.pages({ recordsMax: 5 }))
          if (!(await this.#process(run, records))) break;
      }
      if (!run.isLeaving) this.broken('its loop has ended unasked');
    } catch (error) {
      // Once it has joined, it outlasts every fault. Only the last commit may fail.
      const mayEnd = !run.hasOwned || run.isLeaving || isLogboomError(error, 'DATA_CORRUPT');
      if (!mayEnd) this.broken(`its loop has ended with ${String(error)}`);
      throw error;
    } finally {
      await run.client.close().catch(() => {});
    }
  }

  /** A record has reached the group only when the loop is done with it. Answers whether the loop goes on. */
  async #process(run: Run, records: readonly LogRecord[]): Promise<boolean> {
    const { next, consumer } = run;
    run.next = 0;
    if (next === 'break') return false;
    if (next > 0) this.cluster.count('members that stopped taking records');
    if (next > 0 || this.random.chance(0.5)) await sleep(run.clock, next + this.random.between(0, 40));
    for (const record of records) {
      this.books.delivered(run.name, record);
      if (run.isManual) consumer.markProcessed(record);
    }
    if (!this.random.chance(0.05)) return true;
    await consumer.commit(records.at(-1)).catch((error: unknown) => {
      if (!isLogboomError(error, 'MEMBER_FENCED') && !this.isExpected(error) && !run.isLeaving) throw error;
    });
    return true;
  }

  async #strike(run: Run): Promise<void> {
    const { random, cluster } = this;
    const { world, network, sockets, nodes } = cluster;
    const machine = firstMachine + this.id;
    const mishap = random.pick(mishaps);
    const forMs = random.between(0.3, 1.8) * run.sessionTimeoutMs;
    cluster.note(0, `${run.name}: ${mishap}`);
    switch (mishap) {
      case 'stop':
        return this.#leave(run, () => run.consumer.stop());
      case 'close':
        return this.#leave(run, () => void run.consumer.close().catch(() => {}));
      case 'break':
        return this.#leave(run, () => (run.next = 'break'));
      case 'crash':
        // For ever: the next process has a clock of its own.
        run.clock.pause();
        sockets.endProcess(machine);
        run.isOver = true;
        return cluster.count('members that crashed');
      case 'pause':
        run.clock.pause();
        await this.sleep(forMs);
        run.clock.resume();
        return cluster.count('members that were paused');
      case 'hang':
        run.next = forMs;
        return;
      case 'cut': {
        const hidden = random.shuffled(nodes).slice(0, random.integer(1, nodes.length));
        const links = hidden.flatMap(({ id }) => [
          { from: machine, to: id },
          { from: id, to: machine },
        ]);
        world.after(forMs, network.cut(links));
        return cluster.count('members that were cut off');
      }
      case 'drop':
        sockets.breakOne(machine, random.nextUint32());
    }
  }

  #leave(run: Run, how: () => void): void {
    if (!run.isLeaving) this.cluster.count('members that left');
    run.isLeaving = true;
    how();
  }
}
