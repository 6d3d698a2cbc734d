/** The group's committed archived LSN and trim point, and whether their snapshot is still in the repository. */
import { isLogboomError } from '../../../lib/base/errors.js';
import type { Lsn, PartitionId } from '../../../lib/base/ids.js';
import type { StateReader } from '../../../lib/base/state-machine.js';
import type { Manifest } from '../../snapshot/index.js';
import {
  archiveKey,
  decodeArchive,
  decodeRestoredLsn,
  restoredKey,
  type ArchiveState,
} from '../common/archive-state.js';
import type { PartitionCommands } from '../consensus/partition-commands.js';
import type { RepositoryAccess } from './repository-access.js';

export interface CommittedArchiveParts {
  readonly partitionId: PartitionId;
  readonly commands: Pick<PartitionCommands, 'propose'>;
  readonly signal: AbortSignal;
}

export class CommittedArchive {
  /** This callback receives each archived snapshot that this replica has read back. */
  onRead: ((name: string, manifest: Manifest) => void) | undefined;
  readonly #parts: CommittedArchiveParts;
  readonly #watchers: ((archivedLsn: Lsn) => void)[] = [];
  #state: ArchiveState;
  #restoredLsn: Lsn;
  /** The archived LSN of a snapshot that was found to be missing or damaged in the repository. */
  #lostLsn: Lsn | undefined;

  constructor(parts: CommittedArchiveParts, reader: StateReader) {
    this.#parts = parts;
    this.#state = decodeArchive(reader.getIndex(archiveKey));
    this.#restoredLsn = decodeRestoredLsn(reader.getIndex(restoredKey));
  }

  /** The state as applied on this replica. Every update creates a new object. */
  get state(): ArchiveState {
    return this.#state;
  }

  /**
   * The segments that were sealed up to this LSN were put into the repository by a snapshot or, before the first
   * snapshot, by a restore.
   */
  get remoteLsn(): number {
    return Math.max(this.#state.archivedLsn, this.#restoredLsn);
  }

  /** Whether `verify` has found the newest archived snapshot missing or damaged. */
  get isLost(): boolean {
    return this.#lostLsn === this.#state.archivedLsn;
  }

  /** Resolves when the entry is applied, which leads to `update` on every replica. @throws LogboomError */
  propose(state: ArchiveState): Promise<void> {
    return this.#parts.commands.propose({ type: 'archive', ...state });
  }

  /** Calls back whenever the archived LSN has risen. */
  watch(onArchived: (archivedLsn: Lsn) => void): void {
    this.#watchers.push(onArchived);
  }

  /** A snapshot has replaced the store. */
  installed(reader: StateReader): void {
    this.#restoredLsn = decodeRestoredLsn(reader.getIndex(restoredKey));
    this.update(reader);
  }

  /** An entry has just written the archive state. No other key may be read here, because a failed read would stop the replica. */
  update(reader: StateReader): void {
    const before = this.#state;
    const after = decodeArchive(reader.getIndex(archiveKey));
    // A reopened store replays older entries. Keep the newer values, which the group has committed.
    if (after.archivedLsn < before.archivedLsn || after.trimPoint < before.trimPoint) return;
    this.#state = after;
    if (after.archivedLsn === before.archivedLsn) return;
    for (const onArchived of this.#watchers) onArchived(after.archivedLsn);
  }

  /** Reads an archived snapshot back. If it is missing or corrupt, a new snapshot becomes due. @throws LogboomError */
  async verify(repository: RepositoryAccess, { archivedLsn, manifest }: ArchiveState): Promise<Manifest> {
    const { signal } = this.#parts;
    const archived = repository.archive(this.#parts.partitionId);
    await archived.requireSameRepository({ signal });
    try {
      const found = await archived.readBack(manifest, { signal });
      // The group has committed that this snapshot was confirmed, so a lost confirmation may be written again.
      await archived.confirm(found, manifest, { signal });
      // No replica asks the leader to probe the repository, so clear here any miss that it recorded as a follower.
      repository.noteArchived(this.#parts.partitionId, true);
      if (manifest === this.#state.manifest) this.onRead?.(manifest, found);
      return found;
    } catch (error) {
      const isLost = isLogboomError(error, 'SNAPSHOT_CORRUPT') || isLogboomError(error, 'SNAPSHOT_NOT_FOUND');
      if (isLost) {
        // A late check of an older snapshot must not hide that the newest one is lost.
        if (!this.isLost) this.#lostLsn = archivedLsn;
        repository.noteArchived(this.#parts.partitionId, false);
      }
      throw error;
    }
  }
}
