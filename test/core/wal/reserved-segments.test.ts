/** Which segments are filled with zeros, and which are only reserved. */
import { expect, test } from 'vitest';
import { settleLater } from '../../../cluster-sim/simulated-clock.js';
import type { DiskOperation } from '../../../cluster-sim/simulated-disk.js';
import { sleep } from '../../../src/lib/base/ports/clock.js';
import { noLogger } from '../../../src/lib/base/ports/logger.js';
import type { PartitionLog } from '../../../src/core/wal/types.js';
import { Wal } from '../../../src/core/wal/wal.js';
import {
  appended,
  confState,
  directory,
  entries,
  partitionId,
  readAll,
  replicaId,
  simulation,
  smallOptions,
  type Simulation,
} from './support/simulated.js';

const segmentBytes = 64 * 1024;
const options = { ...smallOptions, segmentBytes, zeroedGroupBytes: 1000 };
const [small, large] = [100, 4000];

interface Rig {
  readonly sim: Simulation;
  readonly wal: Wal;
  readonly log: PartitionLog;
  readonly messages: readonly string[];
  /** Appends so many entries, each in a group of its own; answers what the disk was asked for meanwhile. */
  readonly append: (count: number, dataBytes: number) => Promise<DiskOperation[]>;
}

/** Afterwards, all that was appended must survive a power loss. */
function run(refusedReservationsPerMille: number, work: (rig: Rig) => Promise<void>): Promise<void> {
  const sim = simulation(3, { refusedReservationsPerMille });
  return settleLater(sim.world, async () => {
    const messages: string[] = [];
    const logger = { ...noLogger, info: (message: string) => void messages.push(message) };
    const wal = await Wal.open({ ...sim.environment(), logger }, options, directory);
    const log = await wal.createPartition(partitionId(1), replicaId(1), confState(1));
    await sleep(sim.clock, 100);
    const append: Rig['append'] = async (count, dataBytes) => {
      const operations: DiskOperation[] = [];
      sim.disk.intercept = (operation) => void operations.push(operation);
      for (let done = 0; done < count; done++)
        await appended(log, entries(log.lastLsn + 1, log.lastLsn + 1, 1, dataBytes));
      return operations;
    };
    await work({ sim, wal, log, messages, append });
    const contentOf = async (of: PartitionLog): Promise<string[]> =>
      (await readAll(of)).map(({ data }) => Buffer.from(data).toString());
    const before = await contentOf(log);
    sim.disk.powerLoss();
    const again = await Wal.open(sim.environment(), options, directory);
    expect(await contentOf(again.partition(partitionId(1))!)).toEqual(before);
  });
}

const writes = (operations: readonly DiskOperation[], suffix = ''): DiskOperation[] =>
  operations.filter(({ kind, path }) => kind === 'write' && path.endsWith(suffix));
const bytesOf = (operations: readonly DiskOperation[]): number => operations.reduce((sum, { bytes }) => sum + bytes, 0);

test('large groups are written once, also with a few small ones between them', () =>
  run(0, async ({ append, messages }) => {
    const operations: DiskOperation[] = [];
    for (let round = 0; round < 10; round++) operations.push(...(await append(10, large)), ...(await append(3, small)));
    expect(bytesOf(writes(operations))).toBeLessThan(1.15 * 100 * large);
    expect(messages).toEqual([]);
  }));

test('where space cannot be reserved, segments are filled with zeros, after one attempt each', () =>
  run(1000, async ({ append, messages }) => {
    const operations = await append(100, large);
    const attempts = operations.filter(({ kind }) => kind === 'reserve').map(({ path }) => path);
    expect(attempts.length).toBeGreaterThan(4);
    expect(new Set(attempts).size).toBe(attempts.length);
    expect(bytesOf(writes(operations, '.tmp'))).toBeGreaterThanOrEqual(attempts.length * segmentBytes);
    expect(messages).toEqual([expect.stringContaining('fallocate')]);
  }));

test('small groups get segments full of zeros, and write nothing but themselves', () =>
  run(0, async ({ wal, append }) => {
    const operations = await append(800, small);
    expect(wal.stats.segments).toBeGreaterThan(2);
    expect(operations.filter(({ kind }) => kind === 'reserve')).toEqual([]);
    const groups = writes(operations, '.wal').filter(({ position, bytes }) => position + bytes < segmentBytes);
    expect(Math.max(...groups.map(({ bytes }) => bytes))).toBeLessThan(500);
  }));

test('small groups in a reserved segment take zeros along, so that few write to a block first', () =>
  run(0, async ({ sim, append }) => {
    await append(40, large);
    const reached = new Map<string, number>();
    let firstWrites = 0;
    for (const { path, position, bytes } of writes(await append(250, small), '.wal')) {
      if (position + bytes > (reached.get(path) ?? 0)) firstWrites++;
      reached.set(path, Math.max(reached.get(path) ?? 0, position + bytes));
    }
    // Those before the load counts as light, and then one in twenty.
    expect(firstWrites).toBeLessThan(40);
    for (const path of reached.keys()) expect(sim.disk.contents(path)).toHaveLength(segmentBytes);
  }));

test('a disk that fills up after a reservation fails no group, and the next reservation is refused cleanly', () =>
  run(0, async ({ sim, wal, append }) => {
    await append(40, large);
    await sleep(sim.clock, 100);
    const { segments } = wal.stats;
    // Somebody else takes the space between the look at it and the reservation.
    const disk = sim.disk;
    const taking = ({ kind }: DiskOperation): undefined => {
      if (kind === 'reserve') disk.capacityBytes = disk.usedBytes + segmentBytes / 2;
    };
    while (wal.canAccept) {
      const appending = append(1, large);
      disk.intercept = taking;
      await appending;
      await sleep(sim.clock, 20);
    }
    expect([wal.space, wal.stats.segments]).toEqual(['low', segments + 1]);
    expect(disk.paths().filter((path) => path.endsWith('.tmp'))).toEqual([]);
    disk.capacityBytes = disk.usedBytes;
    await append(10, large);
    await append(30, small);
    disk.capacityBytes = Number.POSITIVE_INFINITY;
    await sleep(sim.clock, 1000);
    expect(wal.canAccept).toBe(true);
  }));
