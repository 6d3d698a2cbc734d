import { expect, test } from 'vitest';
import { noStoreFaults, SimulatedStoreProvider } from '../../../../cluster-sim/simulated-ordered-store.js';
import { openStateStore } from '../../../../src/core/state-store/index.js';
import { smallSizes } from '../small-sizes.js';
import { crc32, groupOf, realClock, seededRandom, VirtualClock } from '../support.js';

test('what is applied waits for more to be written with it, unless there is no room for more', async () => {
  const clock = new VirtualClock();
  const provider = new SimulatedStoreProvider({ clock: realClock, random: seededRandom(1), faults: noStoreFaults });
  const store = await openStateStore({ directory: '/p1', provider, clock, crc32, sizes: smallSizes });
  expect(store.write(groupOf(0, 5))).toBeUndefined();
  await clock.run(new Promise(() => {}), 100);
  expect(store.stats.heldBytes).toBeGreaterThan(0);

  let hasRoom = false;
  void store.write(groupOf(5, 10, smallSizes.heldBytesMax))?.then(() => (hasRoom = true));
  expect(hasRoom).toBe(false);
  // No time passes on the store's clock.
  await expect.poll(() => hasRoom).toBe(true);

  void store.write(groupOf(10, 15));
  await clock.run(new Promise(() => {}), 5000);
  await expect.poll(() => store.stats.heldBytes).toBe(0);
  await store.close({ flush: false });
});
