/** Instances of the key-value store in examples/, which are killed, paused and left idle while others trim. */
import { openStore, type Store } from '../../examples/key-value/store.mjs';
import { isClientError, isLogboomError } from '../../src/client/index.js';
import { methods } from '../../src/lib/proto/methods.js';
import { appendRequest } from '../../src/lib/proto/hot-messages.js';
import { Actor, type ActorPlace } from '../clients/actor.js';
import { firstMachine, processOn, type ClientProcess } from '../clients/client-machine.js';
import type { CallWatcher } from '../network/grpc.js';
import { storeStream } from './draw-state.js';
import { StoreHistory, type Call, type Outcome } from './store-history.js';

/** The later keys change seldom, so their values come from snapshots. */
const keys = ['a', 'b', 'c', 'd', 'e', 'f'];
const valueLength = 300;

interface Shared {
  readonly history: StoreHistory;
  /** The furthest trim that was acknowledged. */
  firstSeq: number;
}

interface Life {
  readonly process: ClientProcess;
  store: Store | undefined;
  isOver: boolean;
  /** The position of the last part of a snapshot that it has stored. */
  snapshotSeq?: number;
}

export class StoreWorkload {
  readonly name = 'key-value store';
  readonly #place: ActorPlace;

  constructor(place: ActorPlace) {
    this.#place = place;
  }

  async run(): Promise<void> {
    const shared = { history: new StoreHistory(this.#place.cluster), firstSeq: 0 };
    // The last instance is idle for long enough to fall behind the trims.
    const instances = [200, 200, 400, 6000].map(
      (idleMs, index) => new Instance({ ...this.#place, id: index + 1 }, shared, idleMs),
    );
    await Promise.all(instances.map((instance) => instance.run()));
    await instances[0]?.readAll();
    shared.history.check();
  }
}

class Instance extends Actor {
  readonly #shared: Shared;
  readonly #idleMs: number;
  readonly #seen = new Map<string, string>();
  #values = 0;

  constructor(place: ActorPlace, shared: Shared, idleMs: number) {
    super(place, 'state', 'instance');
    this.#shared = shared;
    this.#idleMs = idleMs;
  }

  async run(): Promise<void> {
    while (this.isRunning()) {
      const life = this.#start();
      void this.#serve(life);
      await this.sleep(this.random.exponential(15_000) + 2 * this.#idleMs);
      if (this.random.chance(0.3)) {
        life.process.clock.pause();
        await this.sleep(this.random.between(500, 8000));
        life.process.clock.resume();
        await this.sleep(this.random.exponential(3000));
      }
      this.#kill(life);
    }
  }

  /** A new instance must still be able to start, from what all the trims have left. */
  async readAll(): Promise<void> {
    const life = this.#start();
    while (life.store === undefined) await this.attempt(() => this.#open(life));
    for (const key of keys) {
      let isRead = false;
      while (!isRead) isRead = await this.attempt(() => this.#call(life.store as Store, key, { type: 'get' }));
    }
    this.#kill(life);
  }

  protected override isExpected(error: unknown): boolean {
    return isLogboomError(error, 'SEQ_MISMATCH') || super.isExpected(error);
  }

  protected override broken(what: string): void {
    const isLoss = what.includes('no intact snapshot');
    if (isLoss) this.cluster.verdict.broken('trims-leave-a-snapshot', `${this.name}: ${what}`);
    else super.broken(what);
  }

  #start(): Life {
    const watch: CallWatcher = (path, request) => this.#watch(life, path, request);
    const process = processOn(this.cluster, this.id, this.random, { name: this.name, watch });
    const life: Life = { process, store: undefined, isOver: false };
    return life;
  }

  /** The clock never resumes, so the operations of the process stay open. */
  #kill(life: Life): void {
    life.isOver = true;
    life.process.clock.pause();
    this.cluster.sockets.endProcess(firstMachine + this.id);
    if (this.isRunning()) this.cluster.count('instances killed');
  }

  async #open(life: Life): Promise<void> {
    const isTrimmed = this.#shared.firstSeq > 0;
    life.store = await openStore(life.process.client, storeStream, {
      snapshotEvery: this.random.pick([2, 5, 12]),
      onSnapshotError: (error: Error) => this.isExpected(error) || this.broken(error.stack ?? error.message),
    });
    if (isTrimmed) this.cluster.count('instances started from a snapshot');
  }

  async #serve(life: Life): Promise<void> {
    const isLive = (): boolean => !life.isOver && this.isRunning();
    while (isLive() && life.store === undefined) await this.attempt(() => this.#open(life));
    const callAgainAndAgain = async (): Promise<void> => {
      while (isLive()) {
        const key = keys[Math.floor(this.random.fraction() ** 3 * keys.length)] as string;
        await this.attempt(() => this.#call(life.store as Store, key, this.#drawCall(key)));
        await this.sleep(this.random.exponential(2 * this.#idleMs));
      }
    };
    await Promise.all([callAgainAndAgain(), callAgainAndAgain()]);
  }

  #drawCall(key: string): Call {
    const value = `${this.id}.${(this.#values += 1)}`;
    const swap = { type: 'compareAndSet', expected: this.#seen.get(key) ?? '', value } as const;
    const get = { type: 'get' } as const;
    return this.random.pick<Call>([
      get,
      get,
      get,
      swap,
      swap,
      { type: 'set', value },
      { type: 'set', value },
      { type: 'delete' },
    ]);
  }

  async #call(store: Store, key: string, call: Call): Promise<void> {
    const mayBeStored = (error: unknown): boolean => {
      const isUnknown = isClientError(error, 'OUTCOME_UNKNOWN');
      if (isUnknown) this.cluster.count('updates with an unknown outcome');
      return isUnknown;
    };
    const outcome = await this.#shared.history.record(this.name, key, call, () => ask(store, key, call), mayBeStored);
    if (typeof outcome === 'string') this.#seen.set(key, outcome);
    else if (outcome) this.#seen.set(key, 'value' in call ? call.value : '');
  }

  /** The append that is leaving arrives, but its answer does not. A long cut outlasts the client's retries. */
  #loseAnswer(): void {
    const { world, network, sockets, nodes } = this.cluster;
    const machine = firstMachine + this.id;
    const heal = network.cut(nodes.map(({ id }) => ({ from: id, to: machine })));
    world.after(this.random.pick([200, 200, 11_000]), heal);
    world.after(100, () => nodes.forEach(() => sockets.breakOne(machine, 0)));
  }

  /** Counts from the calls on the wire, so the example and the client run as they are. */
  #watch(life: Life, path: string, request: Buffer): ReturnType<CallWatcher> {
    const { cluster } = this;
    if (path === methods.Read.path) {
      const { stream, fromSeq = Infinity } = methods.Read.request.decode(request);
      if (life.store && stream === storeStream && fromSeq < this.#shared.firstSeq)
        cluster.count('instances that fell behind a trim');
    }
    if (path === methods.UpdateStream.path) {
      return (response) => {
        const { name, firstSeq = 0 } = methods.UpdateStream.response.decode(response).stream ?? {};
        if (name !== storeStream) return cluster.count('old snapshots of the store deleted');
        if (firstSeq > this.#shared.firstSeq) cluster.count('trims of the store');
        this.#shared.firstSeq = Math.max(this.#shared.firstSeq, firstSeq);
      };
    }
    if (path !== methods.Append.path) return undefined;
    const { stream } = appendRequest.decode(request);
    if (this.isRunning() && this.random.chance(0.03)) this.#loseAnswer();
    return (response) => {
      const { repeated, firstSeq } = methods.Append.response.decode(response);
      if (repeated) cluster.count('updates acknowledged on a retry');
      if (stream === storeStream) return;
      cluster.count('parts of snapshots stored');
      if (life.snapshotSeq === firstSeq - 1) cluster.count('parts of snapshots stored in a row');
      life.snapshotSeq = firstSeq;
    };
  }
}

/** The values are padded, so that the state outgrows one record. */
async function ask(store: Store, key: string, call: Call): Promise<Outcome> {
  const padded = (value: string): string => value.padEnd(valueLength);
  switch (call.type) {
    case 'get':
      return (await store.get(key))?.trimEnd() ?? '';
    case 'set':
      await store.set(key, padded(call.value));
      return true;
    case 'delete':
      return store.delete(key);
    case 'compareAndSet':
      return store.compareAndSet(key, call.expected === '' ? undefined : padded(call.expected), padded(call.value));
  }
}
