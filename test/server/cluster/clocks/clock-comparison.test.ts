import { beforeEach, expect, test } from 'vitest';
import { World } from '../../../../cluster-sim/engine/world.js';
import { nodeLogger } from '../../../../cluster-sim/nodes/node-logger.js';
import { settleLater, SimulatedClock } from '../../../../cluster-sim/simulated-clock.js';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { asNodeId, type NodeId } from '../../../../src/lib/base/ids.js';
import { ClockComparison } from '../../../../src/server/cluster/clocks/clock-comparison.js';
import { MajorityClock } from '../../../../src/server/cluster/clocks/majority-clock.js';
import type { CallMethod, MemberHello } from '../../../../src/core/transport/index.js';

const epochMs = 1_700_000_000_000;
const hourMs = 3_600_000;

type Absence = 'down' | 'frozen' | 'old';

let world: World;
let members: (Member | Absence)[];

beforeEach(() => {
  world = new World();
  members = [];
});

/** A node that is also its own peer connections. */
class Member {
  readonly system: SimulatedClock;
  readonly clock: MajorityClock;
  readonly comparison: ClockComparison;
  readonly warnings: string[] = [];
  calls = 0;
  /** The time that the monotonic clock has missed. */
  suspendedMs = 0;
  readonly connections = new Map<Member | Absence, MemberHello>();
  #respond!: () => Promise<Uint8Array>;

  constructor(errorMs: number) {
    const system = new SimulatedClock(world, epochMs + errorMs);
    system.monotonicMs = () => world.nowMs - this.suspendedMs;
    this.system = system;
    this.clock = new MajorityClock(system);
    const logger = nodeLogger((level, message) => level === 'warn' && this.warnings.push(message));
    this.comparison = new ClockComparison({
      environment: { clock: this.clock, logger },
      links: this,
      onChange: () => {},
    });
  }

  get errorMs(): number {
    return this.clock.wallMs() - epochMs - world.nowMs;
  }

  get memberCount(): number {
    return this.peers.length + 1;
  }

  get peers(): NodeId[] {
    return members.flatMap((member, index) => (member === this ? [] : [asNodeId(index + 1)]));
  }

  get hellos(): Map<NodeId, MemberHello> {
    for (const member of members) if (!this.connections.has(member)) this.connections.set(member, {} as MemberHello);
    const connected = this.peers.filter((id) => members[id - 1] !== 'down');
    return new Map(connected.map((id) => [id, this.connections.get(members[id - 1]!)!]));
  }

  handle(_name: string, method: CallMethod): void {
    this.#respond = () => method.handle(new Uint8Array(0), { hello: {} } as never);
  }

  async call(nodeId: NodeId): Promise<Uint8Array> {
    this.calls += 1;
    const peer = members[nodeId - 1]!;
    await world.sleep(peer === 'frozen' ? 2000 : 1);
    if (typeof peer === 'string') throw new LogboomError(peer === 'old' ? 'UNIMPLEMENTED' : 'NODE_UNREACHABLE', peer);
    const response = await peer.#respond();
    await world.sleep(1);
    return response;
  }
}

const node = (id: number): Member => members[id - 1] as Member;
const running = (): Member[] => members.filter((member) => member instanceof Member);
const errorsMs = (): number[] => running().map(({ errorMs }) => errorMs);
const trusted = (): boolean[] => running().map(({ clock }) => clock.isTrusted());
const outvoted = (): boolean[] => running().map(({ clock }) => clock.verdict.isOutvoted);
const pass = (ms: number): Promise<void> => settleLater(world, () => world.sleep(ms));

/** @param clocks the error of each node's system clock */
async function start(...clocks: (number | Absence)[]): Promise<void> {
  members = clocks.map((each) => (typeof each === 'string' ? each : new Member(each)));
  await settleLater(world, () => Promise.all(running().map(({ comparison }) => comparison.run())));
}

test.each([hourMs, -hourMs])('a node that starts %i ms off uses the time of the others', async (errorMs) => {
  await start(errorMs, 0, 0);
  expect(errorsMs()).toEqual([0, 0, 0]);
  await pass(60_000);
  expect(outvoted()).toEqual([true, false, false]);
  expect(running().map(({ warnings }) => warnings.length)).toEqual([1, 0, 0]);
  node(1).system.wallOffsetMs = epochMs;
  expect(errorsMs()).toEqual([0, 0, 0]);
  await pass(10);
  expect(outvoted()).toEqual([false, false, false]);
});

test('a jump shows in no reading, unless the other clocks have made it too', async () => {
  await start(0, 0, 0);
  node(1).system.wallOffsetMs += hourMs;
  expect(trusted()).toEqual([false, true, true]);
  expect(errorsMs()).toEqual([0, 0, 0]);
  node(2).system.wallOffsetMs += hourMs;
  node(3).system.wallOffsetMs += hourMs;
  await pass(3000);
  expect(errorsMs()).toEqual([hourMs, hourMs, hourMs]);
  expect(running().flatMap(({ warnings }) => warnings)).toEqual([]);
});

test('a single node follows its clock at once', async () => {
  await start(0);
  node(1).system.wallOffsetMs += hourMs;
  expect(errorsMs()).toEqual([hourMs]);
  expect(trusted()).toEqual([true]);
});

test('a drifting clock is outvoted, and stays so at the edge of the tolerance', async () => {
  await start(28_000, 0, 0);
  const verdicts: boolean[] = [];
  for (const errorMs of [29_000, 31_000, 29_000, 10_000]) {
    node(1).system.wallOffsetMs = epochMs + errorMs;
    await pass(35_000);
    verdicts.push(node(1).clock.verdict.isOutvoted);
  }
  expect(verdicts).toEqual([false, true, true, false]);
});

test.each([2, 3])('with two of %i nodes up, one that is elected at its start dates by the other', async (count) => {
  await start(...Array.from({ length: count }, () => 0));
  await node(1).comparison.stop();
  members.fill('down', 2);
  members[0] = new Member(hourMs);
  await settleLater(world, () => node(1).comparison.awaitCompared());
  expect(errorsMs()).toEqual([0, 0]);
  await pass(3000);
  expect(outvoted()).toEqual([true, false]);
  expect(trusted()).toEqual([false, false]);
});

test('two nodes that have never agreed may lead, but trust no time until the third is back', async () => {
  await start(hourMs, 0, 'down');
  await settleLater(world, () => node(2).comparison.awaitCompared());
  expect(trusted()).toEqual([false, false]);
  expect(outvoted()).toEqual([false, false]);
  expect(node(2).warnings).toEqual([expect.stringContaining('nothing is deleted by age')]);
  members[2] = new Member(0);
  await pass(3000);
  expect(errorsMs()).toEqual([0, 0, 0]);
  expect(trusted()).toEqual([true, true, true]);
});

test.each([
  { clocks: [0, 'old', 'old'], isTrusted: true },
  { clocks: [0, 'old', 'down'], isTrusted: true },
  { clocks: [hourMs, 0, 'old'], isTrusted: false },
  { clocks: [0, 'down', 'down'], isTrusted: false },
  { clocks: [hourMs, hourMs, 0, 0, 'down'], isTrusted: false },
  { clocks: [0, hourMs, -hourMs], isTrusted: false },
] as const)('the first of $clocks is not outvoted; trusted: $isTrusted', async ({ clocks, isTrusted }) => {
  await start(...clocks);
  expect(node(1).clock.verdict).toMatchObject({ isTrusted, isOutvoted: false, isCorrected: false });
});

test.each([0, hourMs])(
  'a leader has the right time after a suspend that cost its system clock %i ms',
  async (lostMs) => {
    await start(0, 0, 0);
    await pass(10);
    node(1).suspendedMs = hourMs;
    node(1).system.wallOffsetMs -= lostMs;
    node(1).connections.clear();
    await settleLater(world, () => node(1).comparison.awaitCompared());
    expect(errorsMs()).toEqual([0, 0, 0]);
    expect(outvoted()).toEqual([lostMs > 0, false, false]);
  },
);

test('a wrong clock that is upgraded first does not pass for the majority', async () => {
  await start(hourMs, 'old', 'old');
  members[1] = new Member(0);
  await settleLater(world, () => node(2).comparison.run());
  expect(node(2).errorMs).toBe(0);
  expect(outvoted()).toEqual([false, false]);
});

test('a peer at the edge of the tolerance does not outvote a sound node by itself', async () => {
  await start(28_000, 0, 0);
  members[1] = new Member(-4000);
  members[2] = 'down';
  await settleLater(world, () => node(2).comparison.run());
  expect(outvoted()).toEqual([false, false]);
});

test('a clock that steps out of the tolerance of its only peer is not followed', async () => {
  await start(28_000, 0, 'down');
  node(1).system.wallOffsetMs += 20_000;
  await pass(5000);
  expect(errorsMs()).toEqual([28_000, 0]);
});

test('a frozen peer delays neither a start nor a new leader, and silence takes no trust away', async () => {
  await start(0, 0, 'frozen');
  await settleLater(world, () => node(1).comparison.awaitCompared());
  expect(world.nowMs).toBe(2);
  await pass(25_000);
  expect(node(1).calls).toBe(2);
  members[1] = 'frozen';
  await pass(60_000);
  expect(trusted()).toEqual([true]);
});
