/**
 * Builds a replica's state store for a new group, from a snapshot of a lost group.
 *
 * The snapshot is followed by a fork: writes at the next LSNs that come from no log entry. The fork sets the new
 * group's configuration, clears the old archive state, declares the segments without a copy lost, and gives every
 * stream a new epoch. It depends only on the snapshot and on what the restore has stored in the repository, so all
 * replicas reach the same state and hash. Their logs begin after the fork.
 *
 * ```
 *   partitions/7.staging    being imported; resumable
 *   partitions/7.restored   imported; the fork may be in progress
 *   partitions/7            done
 * ```
 */
import { assert } from '../../../lib/base/assert.js';
import { asLsn, noReplica, type Lsn, type PartitionId, type ReplicaId } from '../../../lib/base/ids.js';
import { parentOf, type Disk } from '../../../lib/base/ports/disk.js';
import type { Crc32, Environment } from '../../../lib/base/ports/environment.js';
import type { StateReader, StateTransaction } from '../../../lib/base/state-machine.js';
import type { ConfState, LogStart } from '../../raft/types.js';
import { hasRemoteSegments, type Manifest } from '../../snapshot/index.js';
import { ApplyTransaction, type StateStore } from '../../state-store/index.js';
import { Wal, type WalOptions } from '../../wal/index.js';
import { archiveKey, checkpointsKey, encodeRestoredLsn, restoredKey } from '../common/archive-state.js';
import { confStateKey, encodeConfState, highestReplicaKey } from '../common/conf-state.js';
import { stagingDirectory } from './installation.js';

/** The number of streams that get a new epoch at one LSN, limited so that they fit in one store write. */
const streamsAtOnce = 1000;

export interface ForkedMachine {
  load(reader: StateReader): Promise<void>;
  streams(): Iterable<{ readonly id: number }>;
  fork(
    lsn: Lsn,
    streamIds: readonly number[],
    salt: number,
    transaction: StateTransaction,
    lostIds: ReadonlySet<number>,
  ): void;
}

export interface RestoredReplicaParts {
  readonly disk: Disk;
  readonly crc32: Crc32;
  readonly manifest: Manifest;
  /** Absolute path of the store to create. Nothing else may use it. */
  readonly directory: string;
  /** Configuration of the new group. */
  readonly confState: ConfState;
  /** The restore's salt, in [1, 2^53). It must be the same for all replicas of a group. */
  readonly salt: number;
  readonly createMachine: () => ForkedMachine;
  readonly openStore: (directory: string) => Promise<StateStore>;
  /** Builds a complete, closed, durable store from the snapshot. Resumes an interrupted import. */
  readonly restore: (directory: string) => Promise<void>;
  /** Returns the ids of the segments to declare lost, once `restore` has succeeded. All replicas must get the same. */
  readonly lostIds: () => Promise<ReadonlySet<number>>;
}

export interface RestoredReplica {
  readonly start: LogStart;
  readonly streams: number;
}

/**
 * Resolves when the store is in place, durable and closed. Can be called again after an interruption at any point.
 *
 * @throws LogboomError as `restoreSnapshot` does; DiskError
 */
export async function restoreReplica(parts: RestoredReplicaParts): Promise<RestoredReplica> {
  const { disk, directory, manifest, confState } = parts;
  const { parent, restored } = pathsOf(directory);
  if (!(await disk.exists(directory))) {
    if (!(await disk.exists(restored)) || !(await fork(parts, restored))) {
      await disk.removeTree(restored);
      await parts.restore(stagingDirectory(directory));
      await disk.rename(stagingDirectory(directory), restored);
      await disk.syncDirectory(parent);
      const isForked = await fork(parts, restored);
      assert(isForked, () => `the store of partition ${manifest.partitionId} is not at LSN ${manifest.lsn}`);
    }
    await disk.rename(restored, directory);
  }
  // Sync even if the directory already existed: an earlier process may have died between the rename and the sync.
  await disk.syncDirectory(parent);
  return withStore(parts, directory, (store, ids) =>
    Promise.resolve({
      start: { lsn: store.appliedLsn, term: manifest.term, confState },
      streams: ids.length,
    }),
  );
}

/** Returns false if the store holds part of an interrupted fork, which cannot be resumed. */
function fork(parts: RestoredReplicaParts, directory: string): Promise<boolean> {
  const { manifest, confState, salt, crc32 } = parts;
  return withStore(parts, directory, async (store, ids, machine) => {
    const steps = Math.max(1, Math.ceil(ids.length / streamsAtOnce));
    if (store.appliedLsn === manifest.lsn + steps) return true;
    if (store.appliedLsn !== manifest.lsn) return false;
    const lostIds = await parts.lostIds();
    for (let step = 0; step < steps; step += 1) {
      const transaction = new ApplyTransaction(store, crc32);
      const lsn = asLsn(store.appliedLsn + 1);
      transaction.begin(lsn);
      if (step === 0) {
        transaction.putIndex(confStateKey, encodeConfState(confState));
        // Replica ids restart at 1, so the old group's highest id is deleted too.
        for (const key of [checkpointsKey, archiveKey, highestReplicaKey]) {
          if (transaction.getIndex(key) !== undefined) transaction.deleteIndex(key);
        }
        if (hasRemoteSegments(manifest)) transaction.putIndex(restoredKey, encodeRestoredLsn(manifest.lsn));
      }
      machine.fork(lsn, ids.slice(step * streamsAtOnce, (step + 1) * streamsAtOnce), salt, transaction, lostIds);
      transaction.end();
      await store.write(transaction.finish());
    }
    await store.flush();
    return true;
  });
}

async function withStore<Result>(
  parts: RestoredReplicaParts,
  directory: string,
  use: (store: StateStore, streamIds: readonly number[], machine: ForkedMachine) => Promise<Result>,
): Promise<Result> {
  const store = await parts.openStore(directory);
  try {
    const machine = parts.createMachine();
    await machine.load(store);
    const ids = [...machine.streams()].map(({ id }) => id).sort((one, other) => one - other);
    return await use(store, ids, machine);
  } finally {
    await store.close({ flush: false });
  }
}

function pathsOf(directory: string): { readonly parent: string; readonly restored: string } {
  return { parent: parentOf(directory), restored: `${directory}.restored` };
}

export interface RestoredLog {
  readonly partitionId: PartitionId;
  readonly replicaId: ReplicaId;
  readonly start: LogStart;
}

/**
 * Creates an empty WAL for a restored node. Each partition's log begins after its store's LSN. A WAL left by an earlier
 * attempt is replaced, which is safe because no entry was ever appended to it.
 *
 * @param directory the WAL's directory; its parent must exist
 * @throws LogboomError DISK_FULL, WAL_FAILED
 */
export async function beginLogs(
  environment: Environment,
  options: Partial<WalOptions>,
  directory: string,
  logs: readonly RestoredLog[],
): Promise<void> {
  const { disk } = environment;
  await disk.removeTree(directory);
  await disk.makeDirectory(directory);
  await disk.syncDirectory(parentOf(directory));
  const wal = await Wal.open(environment, options, directory);
  try {
    for (const { partitionId, replicaId, start } of logs) {
      const log = await wal.createPartition(partitionId, replicaId, start.confState);
      const hardState = { term: start.term, vote: noReplica, commit: start.lsn };
      await log.resetTo({ ...start, hardState });
    }
  } finally {
    await wal.stop();
  }
}
