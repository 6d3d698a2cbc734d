/** Gives access to a replica's past states: a snapshot in the repository, or the empty state, and the entries that follow it. */
import { LogboomError } from '../../../lib/base/errors.js';
import { asLsn, type Lsn } from '../../../lib/base/ids.js';
import { indexPages } from '../../../lib/base/index-scan.js';
import type { IndexEntry, LogicalView, PastState } from '../../../lib/base/state-machine.js';
import { isLiveEntry, readIndexEntries, readRecordsEntries, unlessUnusable } from '../../snapshot/index.js';
import type { Manifest, PartitionArchive } from '../../snapshot/index.js';
import type { StateSnapshot } from '../../state-store/index.js';
import type { StoredEntries } from '../../wal/index.js';
import { isMachineCommand } from '../common/partition-command.js';

export interface PastStateRequest {
  /** The state must reach this LSN. */
  readonly lsn: number;
  /** Only a snapshot below this LSN may be its base. */
  readonly belowLsn: number;
  readonly signal: AbortSignal;
}

const readBytesMax = 2 ** 20;

/**
 * Returns undefined if the log is trimmed too far for every usable snapshot.
 *
 * @param archive is called only if a snapshot is needed, and returns undefined without a repository
 * @throws LogboomError REPOSITORY_UNAVAILABLE, REPOSITORY_REFUSED, REPOSITORY_MISMATCH
 */
export async function pastState(
  log: StoredEntries,
  archive: () => PartitionArchive | undefined,
  { lsn, belowLsn, signal }: PastStateRequest,
): Promise<PastState | undefined> {
  const commandsAfter = (baseLsn: Lsn): PastState['commands'] => commandsOf(log, baseLsn + 1, lsn + 1, signal);
  if (log.oldestLsn <= 1) {
    const nothing = asLsn(0);
    return {
      baseLsn: nothing,
      index: [],
      getRecords: () => Promise.resolve(undefined),
      commands: commandsAfter(nothing),
    };
  }
  const snapshots = archive();
  if (snapshots === undefined) return undefined;
  for (const entry of await snapshots.candidates(asLsn(Math.min(lsn, log.oldestLsn - 1)), { signal })) {
    if (entry.lsn >= belowLsn) continue;
    const manifest = await snapshots.readConfirmed(entry.name, { signal }).catch(unlessUnusable);
    if (manifest !== undefined)
      return { ...baseOf(snapshots, manifest, signal), commands: commandsAfter(manifest.lsn) };
  }
  await snapshots.requireSameRepository({ signal });
  return undefined;
}

/** Like `pastState`, with a view of a store as its base. */
export function pastStateFrom(
  base: StateSnapshot,
  view: LogicalView,
  log: StoredEntries,
  { lsn, signal }: PastStateRequest,
): PastState {
  async function* index(): AsyncIterable<IndexEntry[]> {
    for await (const page of indexPages(base)) yield page.filter((entry) => isLiveEntry(view, entry));
  }
  return {
    baseLsn: base.appliedLsn,
    index: index(),
    getRecords: async (wanted) =>
      (await base.scanRecords({ from: wanted, to: asLsn(wanted + 1), limit: 1, maxBytes: readBytesMax }))[0]?.value,
    commands: commandsOf(log, base.appliedLsn + 1, lsn + 1, signal),
  };
}

function baseOf(archive: PartitionArchive, manifest: Manifest, signal: AbortSignal): Omit<PastState, 'commands'> {
  let last: { readonly name: string; readonly values: ReadonlyMap<Lsn, Uint8Array> } | undefined;
  async function* index(): AsyncIterable<IndexEntry[]> {
    for (const chunk of manifest.chunks)
      yield await readIndexEntries(archive, { ...manifest, chunks: [chunk] }, { signal });
  }
  return {
    baseLsn: manifest.lsn,
    index: index(),
    async getRecords(lsn) {
      const chunk = manifest.chunks.find((one) => one.kind === 'records' && one.firstLsn <= lsn && lsn <= one.lastLsn);
      if (chunk?.kind !== 'records') return undefined;
      if (last?.name !== chunk.name) {
        const entries = await readRecordsEntries(archive, chunk, signal);
        last = { name: chunk.name, values: new Map(entries.map((entry) => [entry.lsn, entry.value])) };
      }
      return last.values.get(lsn);
    },
  };
}

async function* commandsOf(
  log: StoredEntries,
  fromLsn: number,
  toLsn: number,
  signal: AbortSignal,
): PastState['commands'] {
  for (let lsn = fromLsn; lsn < toLsn;) {
    signal.throwIfAborted();
    const entries = await log.read(asLsn(lsn), asLsn(toLsn), readBytesMax);
    if (entries.length === 0) throw new LogboomError('RECORD_TRIMMED', `the log has no entry at LSN ${lsn}`);
    lsn += entries.length;
    yield entries.filter(isMachineCommand);
  }
}
