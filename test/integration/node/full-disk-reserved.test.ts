/** Segments that are reserved and not filled, on a real file system that somebody else fills to its last byte. */
import { rmSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import type { Disk } from '../../../src/lib/base/ports/disk.js';
import { noLogger } from '../../../src/lib/base/ports/logger.js';
import { noMetrics } from '../../../src/lib/base/ports/metrics.js';
import { nodeDisk } from '../../../src/lib/platform/node-disk.js';
import { nodeEnvironmentParts } from '../../../src/lib/platform/node-environment.js';
import { Wal } from '../../../src/core/wal/index.js';
import { patienceMs } from '../../support/patience.js';
import { appended, confState, entries, partitionId, readAll, replicaId } from '../../core/wal/support/simulated.js';
import { fillUp, mountSmallFileSystem } from '../support/small-file-system.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const mib = 2 ** 20;
const options = { segmentBytes: 4 * mib, maxPendingBytes: mib, spaceRetryMs: 20 };

test('reserved segments take large and small groups on a full file system', async (context) => {
  const directory = path.join(temporaryDirectory(), 'small');
  const refusal = mountSmallFileSystem(directory, 32 * mib);
  if (refusal !== undefined) return context.skip(refusal);
  const reservations: boolean[] = [];
  const open: Disk['open'] = async (at, mode) => {
    const file = await nodeDisk.open(at, mode);
    const reserve = file.reserve.bind(file);
    file.reserve = async (sizeBytes) => {
      const isReserved = await reserve(sizeBytes);
      reservations.push(isReserved);
      return isReserved;
    };
    return file;
  };
  const unused = (): Promise<never> => Promise.reject(new Error('not in this test'));
  const environment = {
    ...nodeEnvironmentParts,
    disk: { ...nodeDisk, open },
    compressor: { compress: unused, decompress: unused },
    logger: noLogger,
    metrics: noMetrics,
  };
  const wal = await Wal.open(environment, options, directory);
  const log = await wal.createPartition(partitionId(1), replicaId(1), confState(1));
  const append = (dataBytes: number): Promise<unknown> =>
    Promise.race([
      appended(log, entries(log.lastLsn + 1, log.lastLsn + 1, 1, dataBytes)),
      wal.failed.then(expect.unreachable),
    ]);
  while (wal.stats.segments < 3) await append(300_000);
  await expect.poll(() => nodeDisk.exists(`${directory}/000000000004.wal`), { timeout: patienceMs }).toBe(true);
  expect(reservations.slice(-2)).toEqual([true, true]);

  fillUp(`${directory}/filler`);
  while (wal.stats.segments < 4) await append(300_000);
  for (let count = 0; count < 100; count++) await append(5000);
  for (let count = 0; count < 8; count++) await append(300_000);
  await expect.poll(() => wal.space, { timeout: patienceMs }).toBe('low');
  rmSync(`${directory}/filler`);
  await expect.poll(() => wal.space, { timeout: patienceMs }).toBe('ok');
  await wal.stop();
  const again = await Wal.open(environment, options, directory);
  expect(await readAll(again.partition(partitionId(1))!)).toHaveLength(log.lastLsn);
  await again.stop();
});
