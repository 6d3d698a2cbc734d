/**
 * Replaces a replica's state store with an imported one, and resets its log to follow it. A crash at any moment leaves
 * either the old replica or the new one.
 *
 * ```
 *   partitions/7            the replica's state store
 *   partitions/7.staging    being imported; may be incomplete, is resumed or removed, also with an install.json
 *   partitions/7.ready      complete, durable, with install.json: from the rename on, the replica is the new one
 * ```
 *
 * The rename to `7.ready` is the commit point. Before it, the replica is unchanged. After it, three steps remain: reset
 * the log to the snapshot, remove the old store, and rename `7.ready` to `7`. Every start repeats them while `7.ready`
 * exists, so each is idempotent. The log is reset only while it begins below the snapshot. The replica sends no vote
 * and accepts no entry between the commit point and the last step, so a repeated reset loses nothing.
 *
 * A process that was killed right after a rename leaves a name that is visible but not durable. The next start makes it
 * durable before acting on it. Otherwise a power loss could undo the rename and keep the steps after it.
 */
import { LogboomError } from '../../../lib/base/errors.js';
import { asLsn, asTerm, noReplica } from '../../../lib/base/ids.js';
import { parentOf, replaceFile, syncIfThere, type Disk } from '../../../lib/base/ports/disk.js';
import type { HardState, LogStart } from '../../raft/types.js';
import { removeProgress } from '../../snapshot/index.js';
import type { PartitionLog } from '../../wal/index.js';
import { segmentsDirectory } from '../segments/segment-files.js';
import { decodeConfState, encodeConfState } from '../common/conf-state.js';

export const stagingDirectory = (directory: string): string => `${directory}.staging`;
const readyDirectory = (directory: string): string => `${directory}.ready`;
const recordPath = (ready: string): string => `${ready}/install.json`;

/**
 * Writes install.json before the core is asked, while the installation can still be abandoned. A full disk or a failed
 * write must not leave the replica with neither its old state nor the snapshot. The staging directory must hold a
 * complete, closed, durable store.
 */
export async function prepareInstallation(disk: Disk, directory: string, start: LogStart): Promise<void> {
  const staging = stagingDirectory(directory);
  await replaceFile(disk, recordPath(staging), encodeStart(start));
  // Remove the progress file last, so that the next attempt can resume if there is no space for install.json.
  await removeProgress(disk, staging);
}

/** The commit point of an installation. `prepareInstallation` must have completed. */
export async function markReady(disk: Disk, directory: string): Promise<void> {
  await disk.rename(stagingDirectory(directory), readyDirectory(directory));
  await disk.syncDirectory(parentOf(directory));
}

/**
 * Performs the remaining steps after `markReady`, and returns whether there were any. Both stores must be closed.
 *
 * @param held the replica's hard state, which must be kept; at startup it comes from the WAL
 * @throws LogboomError DATA_CORRUPT, WAL_FAILED; DiskError
 */
export async function finishInstallation(
  disk: Disk,
  directory: string,
  log: PartitionLog,
  held: Pick<HardState, 'term' | 'vote'>,
): Promise<boolean> {
  const ready = readyDirectory(directory);
  const parent = parentOf(directory);
  if (!(await disk.exists(ready))) {
    if (await disk.exists(recordPath(directory))) await settle(disk, directory);
    return false;
  }
  const start = decodeStart(recordPath(ready), await disk.readFile(recordPath(ready)));
  await disk.syncDirectory(parent);
  if (log.trimPoint < start.lsn) await resetLog(log, start, held);
  await disk.removeTree(directory);
  // Make the old store's removal durable before the rename, so that a power loss cannot undo only the removal.
  await disk.syncDirectory(parent);
  await disk.rename(ready, directory);
  await settle(disk, directory);
  return true;
}

/** Makes the new store's rename durable. Only then is install.json no longer needed. */
async function settle(disk: Disk, directory: string): Promise<void> {
  await disk.syncDirectory(parentOf(directory));
  await disk.removeFile(recordPath(directory));
}

/** Whether a state store exists, either in place or as a committed installation. */
export async function holdsState(disk: Disk, directory: string): Promise<boolean> {
  return (await disk.exists(directory)) || (await disk.exists(readyDirectory(directory)));
}

/** Returns every directory that a replica may have. */
export const stateDirectories = (directory: string): string[] => [
  stagingDirectory(directory),
  readyDirectory(directory),
  directory,
  segmentsDirectory(directory),
];

/** Deletes the store, its segments and any pending import, when the replica is removed from this node. */
export async function removeState(disk: Disk, directory: string): Promise<void> {
  for (const each of stateDirectories(directory)) await disk.removeTree(each);
  await disk.syncDirectory(parentOf(directory));
}

/** Deletes an abandoned import. */
export async function removeStaging(disk: Disk, directory: string): Promise<void> {
  await disk.removeTree(stagingDirectory(directory));
}

/** Until this has returned, a power loss can bring back a state or an import that was deleted. */
export async function syncRemovals(disk: Disk, directory: string): Promise<void> {
  await syncIfThere(disk, parentOf(directory));
}

async function resetLog(
  log: PartitionLog,
  { lsn, term, confState }: LogStart,
  held: Pick<HardState, 'term' | 'vote'>,
): Promise<void> {
  // A vote is valid only for its term. If the snapshot's term is later, this replica has not voted in it.
  const vote = term > held.term ? noReplica : held.vote;
  const hardState: HardState = { term: asTerm(Math.max(term, held.term)), vote, commit: lsn };
  await log.resetTo({ lsn, term, confState, hardState });
}

function encodeStart({ lsn, term, confState }: LogStart): Uint8Array {
  const configuration: unknown = JSON.parse(new TextDecoder().decode(encodeConfState(confState)));
  return new TextEncoder().encode(`${JSON.stringify({ format: 1, lsn, term, configuration }, undefined, 2)}\n`);
}

function decodeStart(path: string, bytes: Uint8Array): LogStart {
  const corrupt = (problem: string): LogboomError =>
    new LogboomError('DATA_CORRUPT', `${path} ${problem}: see "A damaged data directory" in docs/operate/recovery.md`, {
      facts: { file: path },
    });
  let value: { readonly format?: unknown; readonly lsn?: unknown; readonly term?: unknown; configuration?: unknown };
  try {
    value = JSON.parse(new TextDecoder().decode(bytes)) as typeof value;
  } catch {
    throw corrupt('is not JSON');
  }
  const { format, lsn, term, configuration } = value;
  if (format !== 1) throw corrupt(`has format ${String(format)}, this build knows 1`);
  if (!isNatural(lsn) || !isNatural(term)) throw corrupt(`has LSN ${String(lsn)} and term ${String(term)}`);
  const confState = decodeConfState(new TextEncoder().encode(JSON.stringify(configuration ?? null)));
  return { lsn: asLsn(lsn), term: asTerm(term), confState };
}

const isNatural = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) > 0;
