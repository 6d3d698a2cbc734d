/** The data directory of a stopped node of a lost cluster. It is only read: opening a state store writes, so that is done on a copy. */
import { InvariantViolation } from '../../lib/base/assert.js';
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import type { PartitionId } from '../../lib/base/ids.js';
import { isDiskError, type Disk } from '../../lib/base/ports/disk.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import { withoutWrites } from '../../lib/base/ports/read-only-disk.js';
import { FencedReplicas, SegmentFiles, segmentsDirectory } from '../../core/partition/index.js';
import { readStoppedWal, type StoppedWal } from '../../core/wal/index.js';
import { readFormationRecord, readIdentity } from '../cluster/for-restore.js';
import type { NodeIdentity } from '../cluster/index.js';

export interface Survivor {
  readonly directory: string;
  readonly identity: NodeIdentity;
  readonly clusterId: string;
  readonly fenced: Pick<FencedReplicas, 'reasonOf'>;
  /** The WAL is undefined if it is damaged, and `walProblem` then says how. */
  readonly wal: StoppedWal | undefined;
  readonly walProblem?: string;
}

/** The caller must close the WAL. @throws LogboomError DATA_DIRECTORY_MISMATCH, DATA_CORRUPT; DiskError */
export async function openSurvivor(environment: Environment, directory: string): Promise<Survivor> {
  const reading = { ...environment, disk: withoutWrites(environment.disk) };
  const identity = await readIdentity(reading, directory);
  const clusterId = identity && (identity.clusterId ?? (await readFormationRecord(reading, directory))?.clusterId);
  if (identity === undefined || clusterId === undefined) {
    throw new LogboomError(
      'DATA_DIRECTORY_MISMATCH',
      `${directory} holds no member of a cluster: give --survivor the directory that has node.json and cluster.json`,
      { facts: { survivor: directory } },
    );
  }
  const facts = {
    directory,
    identity,
    clusterId,
    fenced: await FencedReplicas.load(reading, `${directory}/partitions`),
  };
  try {
    return { ...facts, wal: await readStoppedWal(environment, `${directory}/wal`) };
  } catch (error) {
    return { ...facts, wal: undefined, walProblem: damageOf(error) };
  }
}

export const storeOf = ({ directory }: Survivor, id: PartitionId): string => `${directory}/partitions/${id}`;

export const segmentFilesOf = (environment: Environment, survivor: Survivor, id: PartitionId): Promise<SegmentFiles> =>
  SegmentFiles.open(
    { ...environment, disk: withoutWrites(environment.disk) },
    segmentsDirectory(storeOf(survivor, id)),
  );

/** Returns a text that changes when a node writes to the directory's log. */
export async function stampOf(disk: Disk, directory: string): Promise<string> {
  const wal = `${directory}/wal`;
  const names = (await disk.exists(wal)) ? await disk.list(wal) : [];
  return JSON.stringify([names, await Promise.all(names.map((name) => disk.status(`${wal}/${name}`)))]);
}

const damageReasons = [
  'WAL_CORRUPT',
  'STATE_STORE_CORRUPT',
  'STATE_STORE_FAILED',
  'DATA_CORRUPT',
  'SEGMENT_UNAVAILABLE',
];

/**
 * Describes damage in a survivor, without the advice that is meant for a running cluster. Any other error is thrown again,
 * because a full disk, a missing permission or an outage must not cost records.
 */
export function damageOf(error: unknown): string {
  const isDamage =
    (isLogboomError(error) && damageReasons.includes(error.reason)) ||
    isDiskError(error, 'EIO') ||
    isDiskError(error, 'ENOENT') ||
    error instanceof InvariantViolation;
  if (!isDamage) throw error;
  return (error as Error).message.replace(/\. [A-Z].*/s, '');
}
