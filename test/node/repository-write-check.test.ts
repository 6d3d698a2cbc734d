import { expect, test } from 'vitest';
import { RandomStream } from '../../cluster-sim/engine/random.js';
import { World } from '../../cluster-sim/engine/world.js';
import { MemoryObjectStore } from '../../cluster-sim/memory-object-store.js';
import { NodeClock } from '../../cluster-sim/nodes/node-clock.js';
import { settleLater } from '../../cluster-sim/simulated-clock.js';
import { ObjectStoreError } from '../../src/core/object-store/index.js';
import { noLogger } from '../../src/lib/base/ports/logger.js';
import { WriteCheck } from '../../src/node/repository-write-check.js';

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
    random: new RandomStream(1, 'names'),
    logger: { ...noLogger, warn: (message) => void warnings.push(message) },
  });
  const run = async (): Promise<void> => {
    check.watch(store);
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
