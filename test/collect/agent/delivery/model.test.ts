/* oxlint-disable typescript/unbound-method -- the listed methods are called on this object */
import { expect, test } from 'vitest';
import type { AgentDelivery } from '../../../../src/collect/agent/delivery/delivery.js';
import { defaultLimits } from '../../../../src/collect/agent/delivery/limits.js';
import { sleep } from '../../../../src/lib/base/ports/clock.js';
import { testSeed } from '../../../integration/support/random.js';
import { rounds } from '../../../support/rounds.js';
import { LineLog } from '../support/line-source.js';
import type { LineSource } from '../support/line-source.js';
import { World } from './world.js';

const topics = ['a', 'b', 'c'];

/** An agent with a few logs, and all that may happen to it. */
class Scenario {
  readonly world: World;
  /** With their topics. */
  readonly logs = new Map<LineLog, string>();
  readonly sources: LineSource[] = [];
  #delivery!: AgentDelivery;

  constructor(seed: number) {
    this.world = new World(seed);
    this.world.limits = { ...defaultLimits, batchRecords: 40, batchBytes: 4096, changeEntries: 6 };
    this.world.faultPercent = this.world.random.pick([0, 3, 10]);
  }

  async restart(): Promise<void> {
    const delivery = await this.world.start();
    this.#delivery = delivery;
    for (const [log, topic] of this.logs) {
      log.handle = undefined;
      if (!log.isDeleted) this.#add(log);
      else
        void delivery.saved(topic).then((saved) => saved.has(log.id) && this.#delivery === delivery && this.#add(log));
    }
  }

  async step(): Promise<void> {
    const { world } = this;
    const common = [
      this.#write,
      this.#write,
      this.#write,
      this.#write,
      this.#lose,
      this.#addLog,
      this.#reload,
      this.#move,
    ];
    const crashes = [() => this.restart(), this.#moveWhileDown, this.#stopAndStart, this.#toggleServer];
    const rare = [this.#deleteLog, this.#deleteTopic, this.#loseState, this.#restoreCluster];
    await world.random
      .pick<() => void | Promise<void>>(world.random.below(8) === 0 ? rare : [...common, ...common, ...crashes])
      .call(this);
    await world.pass(world.random.pick([0, 10, 20, 50, 200]));
  }

  /** Until the server has everything, and each checkpoint is in its source's topic. */
  async settle(): Promise<void> {
    const { world, logs } = this;
    world.isAway = false;
    const isStored = (log: LineLog): boolean => world.texts(log.id).length >= recordsOf(log).length;
    const liveCount = [...logs.keys()].filter((log) => !log.isDeleted).length;
    await world
      .until(() => {
        const { lanes, sources } = this.#delivery.status();
        const isIdle = lanes.every(({ pendingBytes, problem }) => pendingBytes === 0 && problem === undefined);
        const hasNoLag = sources.length === liveCount && sources.every(({ lagBytes }) => lagBytes === 0);
        return isIdle && hasNoLag && [...logs].every(([log, topic]) => isStored(log) && this.#isHome(log, topic));
      }, 50)
      .catch((cause: unknown) => {
        const counts = Array.from(logs, ([log, topic]) => [
          log.id,
          topic,
          world.texts(log.id).length,
          recordsOf(log).length,
        ]);
        throw new Error(`stuck at ${JSON.stringify({ counts, ...this.#delivery.status() })}`, { cause });
      });
  }

  #isHome(log: LineLog, topic: string): boolean {
    const values = [...(this.world.topics.get(topic)?.entries?.values() ?? [])];
    const { sources } = JSON.parse(this.world.files.get('checkpoints.json') ?? '{"sources":[]}') as {
      sources: { id: string; topic: string; generation: number }[];
    };
    const position = sources.find(({ id }) => id === log.id);
    // After a lost state directory, a topic that it has left may still name it. A collector would forget that.
    if (log.isDeleted) return position?.topic !== topic;
    const header = JSON.stringify({ id: log.id, generation: position?.generation });
    return position?.topic === topic && values.some((value) => value.toString() === header);
  }

  #add(log: LineLog): void {
    const { random, clock } = this.world;
    const source = log.addTo(this.#delivery, this.logs.get(log) as string);
    source.linesPerTurn = random.pick([3, 10, Infinity]);
    source.afterRead = async () => {
      if (random.below(5) === 0) await sleep(clock, random.below(30) === 0 ? 2500 : random.below(50));
      if (random.below(30) === 0) throw new Error('EIO');
    };
    this.sources.push(source);
  }

  #pickLog(): LineLog {
    const live = [...this.logs.keys()].filter((log) => !log.isDeleted);
    return live.length > 0 ? this.world.random.pick(live) : this.#addLog();
  }

  #addLog(topic = this.world.random.pick(topics)): LineLog {
    const log = new LineLog(`log${this.logs.size}`).write(3);
    this.logs.set(log, topic);
    this.#add(log);
    return log;
  }

  #write(): void {
    this.#pickLog().write(this.world.random.between(1, 30));
  }

  #lose(): void {
    this.#pickLog().lose().write(1);
  }

  #reload(log = this.#pickLog()): void {
    void log.handle?.remove();
    this.#add(log);
  }

  #move(): void {
    const log = this.#pickLog();
    this.logs.set(log, this.world.random.pick(topics));
    this.#reload(log);
  }

  #moveWhileDown(): Promise<void> {
    this.logs.set(this.#pickLog(), this.world.random.pick(topics));
    return this.restart();
  }

  async #stopAndStart(): Promise<void> {
    await this.world.during(this.#delivery.close(this.world.random.pick([0, 100, 1000])));
    await this.restart();
  }

  #toggleServer(): void {
    this.world.isAway = !this.world.isAway;
  }

  async #deleteLog(): Promise<void> {
    const log = this.#pickLog();
    await this.settle();
    log.write(20).delete();
  }

  /** An answer that is lost together with its topic cannot be asked for again, so everything is acknowledged first. */
  async #deleteTopic(): Promise<void> {
    await this.settle();
    await this.world.pass(6000, 100);
    const topic = this.world.random.pick(topics);
    this.world.topics.delete(topic);
    for (const [log, ofLog] of this.logs) if (ofLog === topic && !log.isDeleted) log.write(1);
  }

  async #loseState(): Promise<void> {
    await this.settle();
    this.#pickLog().write(30);
    await this.world.pass(this.world.random.below(100));
    this.world.kill();
    // The spool is left: its loss would be one of entries.
    this.world.files.delete('checkpoints.json');
    await this.restart();
    await this.settle();
  }

  async #restoreCluster(): Promise<void> {
    this.#write();
    await this.settle();
    await this.world.until(() => this.#delivery.status().ledger.spooledEntries === 0, 50);
    const restore = this.world.snapshot();
    this.#write();
    // A topic that the snapshot lacks would count as deleted.
    this.#addLog(this.logs.get(this.#pickLog()));
    await this.world.pass(this.world.random.pick([100, 6000]), 50);
    restore();
    if (this.world.random.below(2) === 0) await this.restart();
    await this.settle();
  }
}

const recordsOf = (log: LineLog): string[] => log.lines.filter((line) => line !== 'lost');

const seeds = Array.from({ length: rounds(5, 200) }, (_, round) => testSeed() * 1000 + round);

test.each(seeds)('every line is stored once and in order, and every gap is in the ledger (seed %i)', async (seed) => {
  const scenario = new Scenario(seed);
  const { world, logs, sources } = scenario;
  await scenario.restart();
  for (let step = 0; step < 60; step += 1) await scenario.step();
  await scenario.settle();
  world.faultPercent = 0;
  await world.pass(10_000, 100);
  world.kill();

  const gaps = new Set(world.ledger().map(({ source, offset }) => `${String(source)} ${String(offset)}`));
  for (const log of logs.keys()) {
    expect(world.texts(log.id)).toEqual(recordsOf(log));
    const unrecorded = log.lines.filter((line, offset) => line === 'lost' && !gaps.has(`${log.id} ${offset}`));
    expect(unrecorded).toEqual([]);
  }
  expect(sources.flatMap(({ breaches }) => breaches)).toEqual([]);
});
