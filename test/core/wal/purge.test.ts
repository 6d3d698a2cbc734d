/** After a purge, no file of the log has a byte of an earlier entry. */
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { expect, test } from 'vitest';
import { settleLater } from '../../../cluster-sim/simulated-clock.js';
import { Wal } from '../../../src/core/wal/index.js';
import type { PartitionLog } from '../../../src/core/wal/types.js';
import { sleep, type Clock } from '../../../src/lib/base/ports/clock.js';
import { nodeEnvironmentParts } from '../../../src/lib/platform/node-environment.js';
import { DiskSpace } from '../../../src/core/disk-space/disk-space.js';
import {
  appended,
  confState,
  directory,
  entry,
  partitionId,
  readAll,
  replicaId,
  simulation,
  smallOptions,
  type Simulation,
} from './support/simulated.js';

const marker = 'hunter2';
const options = { ...smallOptions, spareSegments: 2 };
const first = partitionId(1);

const add = (log: PartitionLog, text: string): Promise<void> => appended(log, [entry(log.lastLsn + 1, 1, text)]);

function trim(log: PartitionLog, lsn = log.lastLsn): void {
  log.setPersistedLsn(lsn);
  log.setTrimPoint(lsn, confState(1));
}

/** Leaves the marker in spares, beyond the end of recycled segments, and in entries that are not trimmed. */
async function soil(wal: Wal): Promise<PartitionLog> {
  const log = await wal.createPartition(first, replicaId(1), confState(1));
  for (let at = 1; at <= 62; at++) {
    await add(log, marker.repeat(500));
    if (at % 30 === 0) trim(log);
  }
  return log;
}

async function purge(wal: Wal, clock: Clock, step: () => Promise<void> | void = () => {}): Promise<void> {
  wal.beginPurge();
  for (let state = wal.continuePurge(); !state.isDone; state = wal.continuePurge()) {
    for (const [id, lsn] of state.holders) trim(wal.partition(id)!, lsn);
    await step();
    await sleep(clock, 2);
  }
}

const marked = ({ disk }: Simulation): string[] =>
  disk.paths().filter((path) => Buffer.from(disk.contents(path)).includes(marker));

test('real files lose the marker, and later entries stay', async () => {
  const real = await mkdtemp(`${tmpdir()}/logboom-wal-`);
  const environment = { ...simulation(1).environment(), ...nodeEnvironmentParts };
  const markedFiles = async (): Promise<string[]> => {
    const found: string[] = [];
    for (const name of await readdir(real)) if ((await readFile(`${real}/${name}`)).includes(marker)) found.push(name);
    return found;
  };
  try {
    const before = await Wal.open(environment, options, real);
    await soil(before);
    await before.stop();
    expect(await markedFiles()).toContainEqual(expect.stringMatching(/^spare/));
    const wal = await Wal.open(environment, options, real);
    await purge(wal, environment.clock);
    await add(wal.partition(first)!, 'later');
    await wal.stop();
    expect(await markedFiles()).toEqual([]);
    const again = await Wal.open(environment, options, real);
    expect(await readAll(again.partition(first)!)).toEqual([entry(63, 1, 'later')]);
    await again.stop();
  } finally {
    await rm(real, { recursive: true });
  }
});

test('waits for a partition that keeps its entries, and not for one that was removed', () => {
  const sim = simulation(2);
  return settleLater(sim.world, async () => {
    const wal = await Wal.open(sim.environment(), options, directory);
    await soil(wal);
    wal.beginPurge();
    for (let step = 0; step < 20; step++) {
      expect(wal.continuePurge().isDone).toBe(false);
      await sleep(sim.clock, 100);
    }
    expect([...wal.continuePurge().holders]).toEqual([[first, 62]]);
    await wal.removePartition(first);
    while (!wal.continuePurge().isDone) await sleep(sim.clock, 10);
    expect(marked(sim)).toEqual([]);
  });
});

test.each([1, 2, 3, 4, 5, 6])('leaves nothing while appends go on, whenever it begins (seed %i)', (seed) => {
  const sim = simulation(seed);
  return settleLater(sim.world, async () => {
    const wal = await Wal.open(sim.environment(), options, directory);
    const log = await soil(wal);
    for (let at = 0; at < seed * 2; at++) await add(log, marker.repeat(500));
    if (seed % 2 === 0) trim(log);
    await purge(wal, sim.clock, () => add(log, 'x'.repeat(seed * 300)));
    expect(marked(sim)).toEqual([]);
    sim.disk.powerLoss();
    expect(marked(sim)).toEqual([]);
  });
});

test('ends on a disk that has no room for a new file', () => {
  const sim = simulation(3);
  return settleLater(sim.world, async () => {
    const before = await Wal.open(sim.environment(), options, directory);
    await soil(before);
    await before.stop();
    const space = new DiskSpace(sim.environment(), directory, { wal: Number.MAX_SAFE_INTEGER });
    const wal = await Wal.open(sim.environment(), options, directory, space);
    await purge(wal, sim.clock);
    expect(marked(sim)).toEqual([]);
    expect(wal.canAccept).toBe(true);
  });
});

test.each(['powerLoss', 'processCrash'] as const)(
  'a %s at any step loses nothing, and the next purge is whole',
  async (kind) => {
    let isThrough = false;
    for (let operation = 1; !isThrough; operation++) {
      const sim = simulation(operation);
      await settleLater(sim.world, async () => {
        const wal = await Wal.open(sim.environment(), options, directory);
        await soil(wal);
        let left = operation;
        const crashed = new Promise<void>((resolve) => {
          sim.disk.intercept = () => {
            if (--left !== 0) return undefined;
            sim.disk[kind]();
            resolve();
            return undefined;
          };
        });
        const untilCrash = (): Promise<void> | void => (left <= 0 ? new Promise(() => {}) : undefined);
        await Promise.race([crashed, purge(wal, sim.clock, untilCrash)]);
        sim.disk.intercept = () => undefined;
        isThrough = left > 0;
        if (isThrough) sim.disk[kind]();
        const next = await Wal.open(sim.environment(), options, directory);
        expect(next.partition(first)!.lastLsn).toBe(62);
        await purge(next, sim.clock);
        expect(marked(sim)).toEqual([]);
      });
    }
  },
);
