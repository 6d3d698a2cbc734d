import { expect, test } from 'vitest';
import { RandomStream } from '../../cluster-sim/engine/random.js';
import { World } from '../../cluster-sim/engine/world.js';
import { MemoryObjectStore } from '../../cluster-sim/memory-object-store.js';
import { NodeClock } from '../../cluster-sim/nodes/node-clock.js';
import { settleLater } from '../../cluster-sim/simulated-clock.js';
import { GuardedObjectStore } from '../../src/core/object-store/guarded.js';
import { ObjectStoreError, probePutIfAbsent } from '../../src/core/object-store/index.js';
import { probeBriefly } from '../../src/core/object-store/probe.js';
import { noLogger } from '../../src/lib/base/ports/logger.js';
import { WriteCheck } from '../../src/node/snapshots.js';

function guarded(store: MemoryObjectStore): GuardedObjectStore {
  const random = new RandomStream(1, 'names');
  return new GuardedObjectStore(store, {
    full: () => probePutIfAbsent(store, random),
    brief: () => probeBriefly(store, random),
  });
}

test('a repository that is full at the start, or read-only later, shows until it takes writes again', async () => {
  const world = new World();
  const store = new MemoryObjectStore();
  const put = store.putIfAbsent.bind(store);
  let refusal: 'FULL' | 'DENIED' | undefined = 'FULL';
  store.putIfAbsent = (name, parts, options) =>
    refusal ? Promise.reject(new ObjectStoreError(refusal, `${name}: ${refusal}`)) : put(name, parts, options);
  const warnings: string[] = [];
  const check = new WriteCheck({
    clock: new NodeClock(world, 0, 0).ofThisProcess(),
    logger: { ...noLogger, warn: (message) => void warnings.push(message) },
  });
  const run = async (): Promise<void> => {
    check.watch(guarded(store));
    await world.sleep(1);
    expect(check.problem).toBe('a test write failed: logboom-probe: FULL');
    await world.sleep(100_000);
    refusal = undefined;
    await world.sleep(30_000);
    expect(check.problem).toBe('');
    expect(await store.list('', { limit: 10 })).toEqual([]);
    refusal = 'DENIED';
    await world.sleep(300_000);
    expect(check.problem).toContain('DENIED');
    expect(warnings).toHaveLength(2);
    await check.stop();
  };
  await settleLater(world, run, 600_000);
});

test('a store that begins to ignore put-if-absent is noticed, and is only read until it is mended', async () => {
  const world = new World();
  const inner = new MemoryObjectStore();
  const put = inner.putIfAbsent.bind(inner);
  let isIgnored = false;
  inner.putIfAbsent = async (name, parts, options) => {
    if (isIgnored) await inner.delete([name]);
    return put(name, parts, options);
  };
  const store = guarded(inner);
  const check = new WriteCheck({ clock: new NodeClock(world, 0, 0).ofThisProcess(), logger: noLogger });
  const run = async (): Promise<void> => {
    check.watch(store);
    await store.putIfAbsent('old', [Uint8Array.of(1)]);
    isIgnored = true;
    await world.sleep(450_000);
    expect(check.problem).toContain('lacks put-if-absent');
    await expect(store.putIfAbsent('old', [Uint8Array.of(2)])).rejects.toMatchObject({ code: 'INVALID' });
    await expect(store.delete(['old'])).rejects.toMatchObject({ code: 'INVALID' });
    expect([...(await store.get('old', { bytesMax: 1 }))]).toEqual([1]);
    isIgnored = false;
    await world.sleep(30_000);
    expect(check.problem).toBe('');
    expect(await store.putIfAbsent('new', [Uint8Array.of(2)])).toBe('created');
    await check.stop();
  };
  await settleLater(world, run, 600_000);
});
