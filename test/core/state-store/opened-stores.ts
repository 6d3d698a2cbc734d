/** State stores on both kinds of databases, closed with the test, and what is done to them again and again. */
import { join } from 'node:path';

import { expect, onTestFinished } from 'vitest';

import { noStoreFaults, SimulatedStoreProvider } from '../../../cluster-sim/simulated-ordered-store.js';
import { type LogboomError } from '../../../src/lib/base/errors.js';
import { asLsn } from '../../../src/lib/base/ids.js';
import { nodeDisk } from '../../../src/lib/platform/node-disk.js';
import {
  LevelDbProvider,
  openStateStore,
  type OrderedStoreProvider,
  type StateStore,
  type StateStoreOptions,
} from '../../../src/core/state-store/index.js';
import { crc32, groupOf, realClock, seededRandom, temporaryDirectory } from './support.js';
import { eventually } from '../../support/patience.js';

export interface Fixture {
  readonly directory: string;
  readonly provider: OrderedStoreProvider;
}
export const onLevelDb = async (): Promise<Fixture> => ({
  directory: join(await temporaryDirectory(), 'p1'),
  provider: new LevelDbProvider({ disk: nodeDisk, clock: realClock }),
});
export const simulated = (): Promise<Fixture & { provider: SimulatedStoreProvider }> => {
  const faults = { ...noStoreFaults, flushMsMin: 4, flushMsMax: 8 };
  return Promise.resolve({
    directory: '/p1',
    provider: new SimulatedStoreProvider({ clock: realClock, random: seededRandom(7), faults }),
  });
};

export const opened = async (fixture: Fixture, options: Partial<StateStoreOptions> = {}): Promise<StateStore> => {
  const store = await openStateStore({ ...fixture, clock: realClock, crc32, ...options });
  onTestFinished(() => store.close({ flush: false }));
  return store;
};

/** Entries up to `lsn`, in groups of seven. */
export async function apply(store: StateStore, to: number, valueBytes?: number): Promise<void> {
  while (store.appliedLsn < to) {
    await store.write(groupOf(store.appliedLsn, Math.min(to, store.appliedLsn + 7), valueBytes));
  }
}

/** What is applied is in the databases, and a flush is writing it. */
export async function flushBegan(store: StateStore): Promise<void> {
  while (store.stats.heldBytes > 0) await new Promise((resolve) => setImmediate(resolve));
}

/** Waits until none of these records is there any more, not even for a verification. */
export async function swept(store: StateStore, lsns: readonly number[]): Promise<void> {
  await eventually(async () => {
    const snapshot = await store.snapshot();
    const [from = 0, to = 0] = [Math.min(...lsns), Math.max(...lsns) + 1];
    const left = await snapshot.scanRecords({ from: asLsn(from), to: asLsn(to), limit: 10_000, maxBytes: 1 << 26 });
    await snapshot.close();
    expect(left.filter(({ lsn }) => lsns.includes(lsn))).toEqual([]);
  });
}

export const reasonOf = async (work: Promise<unknown>): Promise<string> =>
  work.then(
    () => 'no error',
    (error: unknown) => (error as LogboomError).reason ?? String(error),
  );
