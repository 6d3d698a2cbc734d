/** Consumers that behave as Kafka's do, with faults at random, against one classic group. */
import { expect, test } from 'vitest';
import type { Joined } from '../../../../../src/services/protocols/kafka/groups/member.js';
import { ErrorCode, KafkaRefusal } from '../../../../../src/services/protocols/kafka/wire/error-codes.js';
import { SeededRandom, testSeed } from '../../../../integration/support/random.js';
import { rounds } from '../../../../support/rounds.js';
import { GroupRig, profile, rebalanceTimeoutMs, refusalOf, senderOf, sessionTimeoutMs } from './group-rig.js';
import type { Request } from './group-rig.js';

const stepMs = 500;

/** What all consumers were told. */
class History {
  readonly #generations = new Map<number, string>();
  /** By generation and assignment: the instance, or else the member, that got it. */
  readonly #owners = new Map<string, string>();
  #newestCommit = 0;

  joined({ generation, protocolName }: Joined, storedGeneration: number): void {
    expect(generation).toBeLessThanOrEqual(storedGeneration);
    expect(this.#generations.get(generation) ?? protocolName).toBe(protocolName);
    this.#generations.set(generation, protocolName);
  }

  assigned({ generation, memberId }: Joined, instanceId: string | null, assignment: string): void {
    // A static member inherits the assignment of its earlier run.
    expect(assignment).toMatch(new RegExp(`^${instanceId === null ? memberId : `${instanceId}-\\d+`}@${generation}$`));
    const key = `${instanceId ?? memberId} in ${generation}`;
    expect(this.#owners.get(key) ?? assignment).toBe(assignment);
    this.#owners.set(key, assignment);
  }

  committed({ generation }: Joined): void {
    expect(generation).toBeGreaterThanOrEqual(this.#newestCommit);
    this.#newestCommit = generation;
  }
}

class Consumer {
  /** `hung` sends nothing; `busy` sends heartbeats only. */
  mode: 'running' | 'hung' | 'busy' | 'stopped' = 'running';
  joined: Joined | undefined;
  isAssigned = false;
  #memberId = '';
  #metadata = 0;
  #connection = new AbortController();
  #join: Request<Joined> | undefined;
  #sync: Request<Buffer> | undefined;
  readonly #rig: GroupRig;
  readonly #history: History;
  readonly #instanceId: string | null;
  readonly #protocols: readonly string[];

  constructor(rig: GroupRig, history: History, instanceId: string | null, protocols: readonly string[]) {
    [this.#rig, this.#history, this.#instanceId, this.#protocols] = [rig, history, instanceId, protocols];
  }

  step(): void {
    if (this.mode === 'hung' || this.mode === 'stopped') return;
    if (this.mode === 'busy') {
      if (this.joined !== undefined) this.#heartbeat(this.joined);
    } else if (this.#join !== undefined) {
      if (this.#join.outcome !== 'waiting') this.#afterJoin(this.#join);
    } else if (this.joined === undefined) {
      this.#sendJoin();
    } else if (this.isAssigned) {
      const sender = senderOf(this.joined, this.#instanceId);
      if (refusalOf(() => this.#rig.group.admitCommit(sender)) === 'none') this.#history.committed(this.joined);
      this.#heartbeat(this.joined);
    } else if (this.#sync === undefined) {
      this.#sync = this.#rig.sync(this.joined, this.#connection.signal);
    } else if (this.#sync.outcome === 'none') {
      this.#history.assigned(this.joined, this.#instanceId, String(this.#sync.answer));
      this.isAssigned = true;
    } else if (this.#sync.outcome !== 'waiting') {
      this.#refused(this.#sync.outcome);
    }
  }

  /** Gives up its request, and may or may not close the connection. */
  giveUp(closes: boolean): void {
    if (closes) this.#connection.abort();
    this.#connection = new AbortController();
    this.#refused('');
  }

  changeMetadata(): void {
    this.#metadata++;
    this.giveUp(false);
  }

  stop(leaves: boolean): void {
    if (leaves) refusalOf(() => this.#rig.group.leave({ memberId: this.#memberId, instanceId: this.#instanceId }));
    this.giveUp(true);
    this.#memberId = '';
    this.mode = 'stopped';
  }

  #sendJoin(): void {
    const options = { instanceId: this.#instanceId, protocols: this.#protocols, metadata: String(this.#metadata) };
    if (this.#memberId === '' && this.#instanceId === null)
      this.#memberId = this.#rig.group.promiseMemberId(profile(options));
    else this.#join = this.#rig.join({ ...options, memberId: this.#memberId, closed: this.#connection.signal });
  }

  #afterJoin(join: Request<Joined>): void {
    if (join.outcome !== 'none') return this.#refused(join.outcome);
    this.#join = undefined;
    this.joined = join.answer;
    this.#memberId = join.answer.memberId;
    this.#history.joined(join.answer, this.#rig.storedGeneration);
  }

  #heartbeat(joined: Joined): void {
    const outcome = refusalOf(() => this.#rig.group.heartbeat(senderOf(joined, this.#instanceId)));
    if (outcome !== 'none' && this.mode === 'running') this.#refused(outcome);
  }

  #refused(outcome: string): void {
    expect([
      '',
      'unknownMemberId',
      'illegalGeneration',
      'rebalanceInProgress',
      'coordinatorNotAvailable',
      'notCoordinator',
    ]).toContain(outcome);
    if (outcome === 'unknownMemberId') this.#memberId = '';
    this.joined = this.#join = this.#sync = undefined;
    this.isAssigned = false;
  }
}

const seeds = Array.from({ length: rounds(12, 120) }, (_, index) => testSeed() + index);

test.each(seeds)('a generation has one assignment, and the group settles after the faults (seed %i)', async (seed) => {
  const random = new SeededRandom(seed);
  const [rig, history] = [new GroupRig(), new History()];
  const consumers = Array.from({ length: random.between(1, 7) }, (_, index) => {
    const protocols = random.pick([['range'], ['sticky', 'range'], ['range', 'sticky']]);
    return new Consumer(rig, history, random.below(3) === 0 ? `static${index}` : null, protocols);
  });
  const resume = (consumer: Consumer): unknown => (consumer.mode = 'running');
  const faults: ((consumer: Consumer) => unknown)[] = [
    ...Array<typeof resume>(6).fill(resume),
    (consumer) => (consumer.mode = random.pick(['hung', 'busy'] as const)),
    (consumer) => consumer.stop(random.below(2) === 0),
    (consumer) => consumer.giveUp(random.below(2) === 0),
    (consumer) => consumer.changeMetadata(),
    () => rig.stores.shift()?.(new KafkaRefusal(ErrorCode.coordinatorNotAvailable)),
    () => random.below(4) === 0 && rig.group.dissolve(new KafkaRefusal(ErrorCode.notCoordinator)),
  ];
  const calm = random.between(2, 15);
  for (let step = 0; step < 600; step++) {
    if (random.below(calm) === 0) random.pick(faults)(random.pick(consumers));
    for (let left = consumers.length * 2; left > 0; left--) random.pick(consumers).step();
    expect(rig.stores.length).toBeLessThanOrEqual(1);
    if (random.below(2) === 0) rig.stores.shift()?.();
    await rig.clock.advance(random.below(2 * stepMs));
  }

  const running = consumers.filter(({ mode }) => mode === 'running' || (mode !== 'stopped' && random.below(2) === 0));
  for (const consumer of consumers) consumer.mode = running.includes(consumer) ? 'running' : 'hung';
  const run = async (durationMs: number): Promise<void> => {
    for (let passedMs = 0; passedMs < durationMs; passedMs += stepMs) {
      for (const consumer of consumers) consumer.step();
      rig.stores.shift()?.();
      await rig.clock.advance(stepMs);
    }
  };
  // A hung member can cost two sessions: what is left of one, and another if its join was waiting.
  await run(3 * sessionTimeoutMs);
  const generation = rig.storedGeneration;
  await run(rebalanceTimeoutMs + sessionTimeoutMs);
  expect(rig.group.state).toBe(running.length === 0 ? 'Empty' : 'Stable');
  expect(rig.memberIds.toSorted()).toEqual(running.map(({ joined }) => joined?.memberId).toSorted());
  for (const { joined, isAssigned } of running) expect([joined?.generation, isAssigned]).toEqual([generation, true]);

  for (const consumer of running) consumer.stop(random.below(2) === 0);
  await run(sessionTimeoutMs + stepMs);
  expect([rig.group.isUnused, rig.usage.members, rig.usage.bytes, [...rig.group.topics]]).toEqual([true, 0, 0, []]);
});
