/** Builds a replica's last state in a scratch directory, from a copy of its store or from a snapshot, and its log. */
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import type { PartitionId } from '../../lib/base/ids.js';
import { DiskError, isDiskError, type Disk } from '../../lib/base/ports/disk.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import type { StateMachine } from '../../lib/base/state-machine.js';
import { applyRestOfLog } from '../../core/partition/index.js';
import { isUnusable, restoreSnapshot, type Manifest, type PartitionArchive } from '../../core/snapshot/index.js';
import { openStateStore, type StateSnapshot, type StateStore } from '../../core/state-store/index.js';
import { StreamsStateMachine } from '../../core/streams/index.js';
import type { StoppedLog } from '../../core/wal/index.js';
import type { ManagerOptions } from '../cluster/common/partition-options.js';
import { readSnapshotSegments } from './snapshot-reader.js';
import { storeOf, type Survivor } from './survivor.js';

export interface Workspace {
  readonly environment: Environment;
  readonly sizing: Pick<ManagerOptions, 'storeProvider' | 'storeSizes' | 'space'>;
  /** The directory holds one state at a time. */
  readonly scratch: string;
  readonly signal: AbortSignal;
}

export interface StateSource {
  readonly survivor: Survivor;
  readonly partitionId: PartitionId;
  /** Without a log, the state is that of the store's last flush. */
  readonly log: StoppedLog | undefined;
  /** The state to which the log is applied. */
  readonly base: 'store' | 'empty' | { readonly archive: PartitionArchive; readonly manifest: Manifest };
}

export interface LastState<Machine> {
  readonly store: StateStore;
  readonly machine: Machine;
  /** The state before the log was applied. */
  readonly before: StateSnapshot;
}

const copyBytes = 1 << 20;
/** A store that fails with less free space than this is taken to have run out of it, and not to be damaged. */
const spareBytes = 128 << 20;

/** @throws LogboomError DISK_FULL; the errors that `damageOf` describes */
export async function withLastState<Machine extends StateMachine<unknown>, Result>(
  workspace: Workspace,
  source: StateSource,
  machine: Machine,
  use: (state: LastState<Machine>) => Promise<Result>,
): Promise<Result> {
  const { environment, sizing, scratch, signal } = workspace;
  const { disk, clock, crc32 } = environment;
  const { log } = source;
  const directory = `${scratch}/state`;
  let store: StateStore | undefined;
  let before: StateSnapshot | undefined;
  try {
    await disk.removeTree(directory);
    await placeBase(workspace, source, directory);
    const sizes = sizing.storeSizes && { sizes: sizing.storeSizes };
    store = await openStateStore({ directory, provider: sizing.storeProvider, clock, crc32, ...sizes });
    await machine.load(store);
    before = await store.snapshot();
    if (log !== undefined) {
      checkFit(log, store);
      await applyRestOfLog(log, { store, machine }, crc32, signal);
    }
    return await use({ store, machine, before });
  } catch (error) {
    if (isOfThisMachine(error, scratch))
      throw new DiskError('EOTHER', scratch, (error as Error).message, { cause: error });
    const isShort = isLogboomError(error, 'STATE_STORE_FAILED') && (await disk.freeBytes(scratch)) < spareBytes;
    if (!isShort && !isDiskError(error, 'ENOSPC')) throw error;
    const message = `${scratch} has no room for a copy of ${storeOf(source.survivor, source.partitionId)}`;
    throw new LogboomError('DISK_FULL', message, { facts: { directory: scratch }, cause: error });
  } finally {
    await before?.close();
    await store?.close({ flush: false });
    await disk.removeTree(directory);
  }
}

/** Such a failure must not pass for damage in the survivor. LevelDB reports the system's error text, and not its errno. */
function isOfThisMachine(error: unknown, scratch: string): boolean {
  if (isDiskError(error, 'EIO')) return error.path.startsWith(scratch);
  return (
    isLogboomError(error, 'STATE_STORE_FAILED') &&
    /too many open|quota|input\/output|i\/o error|denied|allocate/i.test(error.message)
  );
}

function checkFit({ oldestLsn, lastLsn }: StoppedLog, { appliedLsn }: StateStore): void {
  if (appliedLsn >= oldestLsn - 1 && appliedLsn <= lastLsn) return;
  const message = `its store is at LSN ${appliedLsn}, and its log leads from ${oldestLsn - 1} to ${lastLsn}, as during an installation`;
  throw new LogboomError('STATE_STORE_CORRUPT', message);
}

async function placeBase(
  { environment, sizing, signal }: Workspace,
  { survivor, partitionId, base }: StateSource,
  directory: string,
): Promise<void> {
  const { disk, crc32 } = environment;
  if (base === 'empty') return disk.makeDirectory(directory);
  if (base === 'store') return copyTree(disk, storeOf(survivor, partitionId), directory, signal);
  try {
    await restoreSnapshot({
      source: base.archive,
      manifest: base.manifest,
      named: await readSnapshotSegments(base.archive, base.manifest, signal),
      directory,
      disk,
      crc32,
      storeProvider: sizing.storeProvider,
      ...(sizing.storeSizes && { sizes: sizing.storeSizes }),
      space: sizing.space,
      // Applying a log needs no segment files.
      segments: { has: () => true, fetch: () => Promise.resolve() },
      logicalView: (state) => new StreamsStateMachine().logicalView(state),
      signal,
    });
  } catch (error) {
    throw isUnusable(error) ? new LogboomError('DATA_CORRUPT', error.message, { cause: error }) : error;
  }
}

async function copyTree(disk: Disk, from: string, to: string, signal: AbortSignal): Promise<void> {
  signal.throwIfAborted();
  const { kind, sizeBytes } = await disk.status(from);
  if (kind === 'directory') {
    await disk.makeDirectory(to);
    for (const name of await disk.list(from)) await copyTree(disk, `${from}/${name}`, `${to}/${name}`, signal);
    return;
  }
  const source = await disk.open(from, 'read');
  try {
    const target = await disk.open(to, 'create');
    try {
      const buffer = new Uint8Array(Math.min(copyBytes, sizeBytes));
      for (let offset = 0; offset < sizeBytes; offset += buffer.length)
        await target.write([buffer.subarray(0, await source.read(buffer, offset))], offset);
    } finally {
      await target.close();
    }
  } finally {
    await source.close();
  }
}
