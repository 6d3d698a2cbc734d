import { describe, expect, test } from 'vitest';
import { Caps } from '../../../../src/collect/agent/delivery/caps.js';
import { printingRegistry } from '../../../../src/collect/agent/delivery/dry-run.js';
import { InvariantViolation } from '../../../../src/lib/base/assert.js';
import { ledgerTopic } from '../../../../src/lib/base/shards.js';
import { ManualClock } from '../../../support/manual-clock.js';
import { LineLog } from '../support/line-source.js';
import { World } from './world.js';

const kibibyte = 'x'.repeat(1024);

describe('turns', () => {
  test('sources that hang, throw or never end hold up no other', async () => {
    const world = new World();
    const delivery = await world.start();
    for (let index = 0; index < 5; index += 1)
      new LineLog(`hangs${index}`).write(1).addTo(delivery, 'logs').afterRead = () => new Promise(() => {});
    new LineLog('throws').write(1).addTo(delivery, 'logs').afterRead = () => Promise.reject(new Error('EIO'));
    const busy = new LineLog('busy').write(10);
    const busySource = busy.addTo(delivery, 'logs');
    busySource.afterRead = () => void busy.write(10);
    const quiet = new LineLog('quiet').write(2);
    quiet.addTo(delivery, 'logs');
    await world.until(() => world.texts('quiet').length === 2);
    busySource.afterRead = undefined;
    await world.pass(11_000, 200);

    expect(new Set(world.records.map(({ file }) => file))).toEqual(new Set(['busy', 'quiet']));
    const problems = Object.fromEntries(delivery.status().sources.map(({ id, problem }) => [id, problem]));
    expect(problems).toMatchObject({ hangs0: expect.stringContaining('has not returned') as string, throws: 'EIO' });
    expect(world.warnings).toHaveLength(1);
    await world.during(delivery.close());
    expect(busySource.isClosed).toBe(true);
  });

  test.each([undefined, 0, 100])('hundreds of sources are all closed when the one at %s hangs', async (hanging) => {
    const world = new World();
    const delivery = await world.start();
    const logs = Array.from({ length: 200 }, (_, index) => new LineLog(`log${index}`).write(1));
    const sources = logs.map((log) => log.addTo(delivery, 'logs'));
    await world.until(() => world.records.length === logs.length);
    for (const source of sources.filter((_, index) => index === hanging)) source.close = () => new Promise(() => {});
    await world.during(delivery.close());
    expect(sources.filter(({ isClosed }) => !isClosed)).toHaveLength(hanging === undefined ? 0 : 1);
  });

  test('memory is bounded while topics take nothing, and another topic goes on', async () => {
    const world = new World();
    const delivery = await world.start();
    const stalled = Array.from({ length: 8 }, (_, index) => `stalled${index}`);
    for (const topic of stalled) world.stalledTopics.add(topic);
    const sources = stalled.map((topic) => new LineLog(topic).write(3000, kibibyte).addTo(delivery, topic));
    await world.pass(2000);
    const readKibibytes = sources.reduce((sum, { position }) => sum + position, 0);
    expect(readKibibytes).toBeGreaterThan(4 * 1024);
    expect(readKibibytes).toBeLessThan(14 * 1024);
    expect(delivery.status().sources[0]?.lagBytes).toBeGreaterThan(3000 * 1024);
    expect(world.warnings.map(({ fields }) => fields?.['topic']).toSorted()).toEqual(stalled);

    new LineLog('other').write(5).addTo(delivery, 'other');
    await world.until(() => world.texts('other').length === 5);
    world.kill();
  });

  test('an urgent checkpoint and a final slice do not wait for company, so a kill soon after loses neither', async () => {
    const world = new World();
    const delivery = await world.start();
    const [ending, urgent] = [new LineLog('ending').write(1), new LineLog('urgent').write(1)];
    ending.addTo(delivery, 'a');
    const source = Object.assign(urgent.addTo(delivery, 'b'), { isUrgent: true });
    await world.until(() => world.records.length === 2);
    ending.delete();
    source.position = 7;
    urgent.wake();
    await world.pass(200);
    world.kill();
    const next = await world.start();
    expect([...(await world.during(next.saved('a'))).keys()]).toEqual([]);
    expect(String((await world.during(next.saved('b'))).get('urgent')?.get('position'))).toBe('7');
    world.kill();
  });

  test("a source that had only the local copy is closed with the server's checkpoint", async () => {
    const world = new World();
    const log = new LineLog('app').write(5);
    log.addTo(await world.start(), 'logs');
    await world.until(() => world.texts('app').length === 5);
    world.files.clear();
    world.isAway = true;
    const delivery = await world.start();
    const source = log.addTo(delivery, 'logs');
    await world.until(() => source.restoredAt.length === 1);
    // Their turns come first, and take long.
    for (let index = 0; index < 100; index += 1)
      new LineLog(`slow${index}`).addTo(delivery, 'logs').afterRead = () => new Promise(() => {});
    world.isAway = false;
    await world.during(delivery.saved('logs'));
    await world.during(log.handle!.remove());
    expect(source).toMatchObject({ restoredAt: [0, 5], isClosed: true, breaches: [] });
    world.kill();
  });

  test('the bandwidth stays under its cap', async () => {
    const world = new World();
    const delivery = await world.start({ bandwidthBytesPerSecond: 100 * 1024 });
    new LineLog('app').write(2000, kibibyte).addTo(delivery, 'logs');
    await world.pass(5000);
    expect(world.texts('app').length).toBeGreaterThan(450);
    expect(world.texts('app').length).toBeLessThan(530);
  });

  test('pauses keep processor time at its share, and end', () => {
    const clock = new ManualClock();
    const beganMs = clock.nowMs;
    let cpuMs = 0;
    const caps = new Caps({ cpuShare: 0.25 }, clock, () => cpuMs);
    for (let turn = 0; turn < 1000; turn += 1) {
      cpuMs += 10;
      clock.nowMs += 10;
      caps.spend(0);
      clock.nowMs += caps.pauseMs();
    }
    expect(cpuMs / (clock.nowMs - beganMs)).toBeCloseTo(0.25, 2);
    cpuMs += 60_000;
    caps.spend(0);
    expect(caps.pauseMs()).toBe(5000);
  });
});

describe('checkpoints', () => {
  async function afterFirstRun(): Promise<{ world: World; log: LineLog }> {
    const world = new World();
    const delivery = await world.start();
    const log = new LineLog('app').write(5);
    log.addTo(delivery, 'logs');
    await world.during(delivery.close());
    expect(world.texts('app')).toEqual(log.lines);
    return { world, log: log.write(2) };
  }

  test('without a server a source gets the local copy, and is read when the server is back', async () => {
    const { world, log } = await afterFirstRun();
    world.isAway = true;
    const delivery = await world.start();
    const source = log.addTo(delivery, 'logs');
    expect([...(await world.during(delivery.saved('logs'))).keys()]).toEqual(['app']);
    await world.pass(20_000, 200);
    expect(source).toMatchObject({ restoredAt: [5], position: 5 });
    expect(world.warnings.filter(({ fields }) => fields?.['topic'] === 'logs')).toHaveLength(1);
    expect(delivery.status().lanes.find(({ topic }) => topic === 'logs')?.problem).toContain('check the server');

    world.isAway = false;
    await world.until(() => delivery.status().lanes.every(({ problem }) => problem === undefined), 50);
    await world.during(delivery.close());
    expect(world.texts('app')).toEqual(log.lines);
  });

  test.each(['', '{"formatVersion":1,"topics":[],"sources":[{}]}', 'null'])(
    'a copy that holds %j is rebuilt',
    async (text) => {
      const { world, log } = await afterFirstRun();
      world.files.set('checkpoints.json', text);
      const delivery = await world.start();
      log.addTo(delivery, 'logs');
      await world.during(delivery.close());
      expect(world.texts('app')).toEqual(log.lines);
      expect(world.warnings).toHaveLength(1);
    },
  );

  test.each(['refused', 'deleted'])('a source leaves a topic that is %s', async (fate) => {
    const { world, log } = await afterFirstRun();
    if (fate === 'refused') world.refusedTopics.add('logs');
    else world.topics.delete('logs');
    const delivery = await world.start();
    log.addTo(delivery, 'other');
    await world.during(delivery.close());
    expect(world.texts('app')).toEqual(log.lines);
    expect(world.topics.has('logs')).toBe(fate === 'refused');
    expect(world.warnings.filter(({ message }) => message.includes('may repeat lines'))).toMatchObject([
      { fields: { source: 'app', topic: 'logs' } },
    ]);
  });

  test('lines are not sent again when the server has forgotten the producer', async () => {
    const { world, log } = await afterFirstRun();
    for (const topic of world.topics.values()) topic.entries = undefined;
    const delivery = await world.start();
    log.addTo(delivery, 'logs');
    await world.during(delivery.close());
    expect(world.texts('app')).toEqual(log.lines);
  });

  test('a source that a full disk kept out of the local copy is found on the server', async () => {
    const { world } = await afterFirstRun();
    const log = new LineLog('later');
    for (const isDiskFull of [true, false]) {
      world.isDiskFull = isDiskFull;
      const delivery = await world.start();
      log.write(2).addTo(delivery, 'logs');
      await world.during(delivery.close());
    }
    expect(world.texts('later')).toEqual(log.lines);
  });

  test('an idle agent sends again what a restore to before its first line has lost', async () => {
    const world = new World();
    const delivery = await world.start();
    await world.during(delivery.saved('logs'));
    const restore = world.snapshot();
    const log = new LineLog('app').write(5);
    log.addTo(delivery, 'logs');
    await world.pass(1000);
    restore();
    await world.pass(30_000, 200);
    expect(world.texts('app')).toEqual(log.lines);
    const restored = world.warnings.filter(({ message }) => message.includes('was restored'));
    expect(restored.filter(({ fields }) => fields?.['topic'] === 'logs')).toHaveLength(1);
  });

  test('nothing is left of a source that has moved, ended or is forgotten', async () => {
    const { world, log } = await afterFirstRun();
    const delivery = await world.start();
    const forgotten = new LineLog('forgotten').write(1);
    forgotten.addTo(delivery, 'logs');
    const source = log.addTo(delivery, 'other');
    await world.pass(1000);
    void forgotten.handle?.remove();
    delivery.forget('forgotten');
    world.stalledTopics.add('other');
    log.write(1).delete();
    await world.pass(1000);
    expect(source.isClosed).toBe(false);

    world.stalledTopics.clear();
    await world.pass(3000);
    expect(source.isClosed).toBe(true);
    expect(['logs', 'other'].map((topic) => world.topics.get(topic)?.entries?.size)).toEqual([0, 0]);
    expect(world.files.get('checkpoints.json')).not.toMatch(/app|forgotten/);
  });
});

describe('the ledger', () => {
  test('a gap was in no entry when its turn was dropped', async () => {
    const world = new World();
    const delivery = await world.start();
    const log = new LineLog('app').lose().write(1);
    const source = log.addTo(delivery, 'logs');
    source.afterRead = () => {
      source.afterRead = undefined;
      log.lines.shift();
      throw new Error('EIO');
    };
    await world.until(() => world.texts('app').length === 1);
    await world.during(delivery.close());
    expect(world.ledger()).toMatchObject([{ cause: 'truncated', source: 'app', bytes: 100 }]);
  });

  test('a refusing topic stops no collection, and gets the entries after a crash', async () => {
    const world = new World();
    world.refusedTopics.add(ledgerTopic);
    const delivery = await world.start();
    new LineLog('app').lose().write(1).addTo(delivery, 'logs');
    await world.until(() => world.texts('app').length === 1);
    await world.pass(100);
    const losses = { truncated: { count: 1, bytes: 100 } };
    expect(delivery.status().ledger).toMatchObject({ spooledEntries: 1, losses });
    expect(delivery.status().ledger.problem).toContain('the append permission');
    expect(delivery.status().sources).toMatchObject([{ losses, storedRecords: 1, lagBytes: 0 }]);

    world.refusedTopics.clear();
    world.files.set('ledger.jsonl', `${world.files.get('ledger.jsonl')}{"time":"torn`);
    await world.during((await world.start()).close());
    const entry = { cause: 'truncated', source: 'app', topic: 'logs', bytes: 100, count: 1, labels: { file: 'app' } };
    expect(world.ledger()).toMatchObject([entry]);
    expect(world.files.get('ledger.jsonl')).toBe('');
  });

  test('with a full disk the entry is acknowledged before its checkpoint, and without both collection goes on', async () => {
    const world = new World();
    world.isDiskFull = true;
    world.stalledTopics.add(ledgerTopic);
    const log = new LineLog('app').lose().write(1);
    log.addTo(await world.start(), 'logs');
    await world.pass(1000);
    world.stalledTopics.clear();
    await world.until(() => world.records.length === 2);
    expect(world.records.map(({ topic }) => topic)).toEqual([ledgerTopic, 'logs']);

    world.refusedTopics.add(ledgerTopic);
    log.lose().write(1);
    await world.until(() => world.texts('app').length === 2);
  });

  test('an urgent checkpoint waits for a loss that was reported outside of a slice', async () => {
    const world = new World();
    world.isDiskFull = true;
    world.stalledTopics.add(ledgerTopic);
    const delivery = await world.start();
    delivery.loss({ labels: {}, cause: 'deleted', bytes: 0 });
    Object.assign(new LineLog('app').write(1).addTo(delivery, 'logs'), { isUrgent: true });
    await world.pass(1000);
    world.stalledTopics.clear();
    await world.until(() => world.records.length === 2);
    expect(world.records.map(({ topic }) => topic)).toEqual([ledgerTopic, 'logs']);
  });

  test('what the spool has no room for is summed up, also over a crash, and parse failures leave room for gaps', async () => {
    const world = new World();
    world.isAway = true;
    const delivery = await world.start();
    for (let count = 0; count < 5000; count += 1)
      delivery.loss({ labels: {}, cause: 'unparsed', bytes: 7, detail: kibibyte });
    delivery.loss({ labels: {}, cause: 'deleted', bytes: 1, file: '/gone' });
    await world.pass(200);
    const { spooledEntries, overflowedEntries } = delivery.status().ledger;
    expect(spooledEntries + overflowedEntries).toBe(5001);
    expect(world.files.get('ledger.jsonl')?.length).toBeLessThan(2.1 * 1024 * 1024);

    world.isAway = false;
    await world.during((await world.start()).close());
    expect(world.ledger()).toHaveLength(spooledEntries + 1);
    expect(world.ledger().slice(-2)).toMatchObject([
      { cause: 'deleted', file: '/gone' },
      { cause: 'unparsed', overflow: true, count: overflowedEntries, bytes: 7 * overflowedEntries },
    ]);
  });
});

test('a dry run reads its sources to their end, and names those that fail', async () => {
  const printed: string[] = [];
  const registry = printingRegistry({
    record: ({ topic, value }) => printed.push(`${topic}: ${value.toString()}`),
    loss: ({ cause }) => printed.push(cause),
  });
  const log = new LineLog('app').write(2500).lose();
  const source = log.addTo(registry, 'logs');
  new LineLog('broken').addTo(registry, 'logs').afterRead = () => Promise.reject(new Error('EIO'));
  expect(await registry.drain()).toEqual(new Map([['broken', 'EIO']]));
  expect(printed).toEqual([...log.lines.slice(0, -1).map((line) => `logs: ${line}`), 'truncated']);
  expect(source.isClosed).toBe(true);
});

test.each(['afterRead', 'stored'])('a broken invariant in %s stops delivery, and is not retried', async (call) => {
  const world = new World();
  const fatal: Error[] = [];
  const delivery = await world.start({ onFatal: (error) => fatal.push(error) });
  const violation = new InvariantViolation('broken');
  const source = new LineLog('broken').write(1).addTo(delivery, 'logs');
  Object.assign(source, {
    [call]: () => {
      throw violation;
    },
  });
  await world.until(() => fatal.length > 0);
  new LineLog('later').write(1).addTo(delivery, 'logs');
  await world.pass(11_000, 200);
  expect(fatal).toEqual([violation]);
  expect(source.restoredAt).toEqual([0]);
  expect(world.texts('later')).toEqual([]);
});
