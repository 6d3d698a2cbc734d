/** The archived LSN and the trim point that the group has committed, and whether the snapshot they rely on is still in the repository. */
import { isLogboomError } from '../../base/errors.js';
import type { Lsn, PartitionId } from '../../base/ids.js';
import type { StateReader } from '../../base/state-machine.js';
import { archiveKey, decodeArchive, type ArchiveState } from '../common/archive-state.js';
import type { RepositoryAccess } from './repository-access.js';

export interface CommittedArchiveParts {
  readonly partitionId: PartitionId;
  /** Resolves when it is applied. @throws LogboomError */
  readonly propose: (archive: ArchiveState) => Promise<void>;
  readonly signal: AbortSignal;
}

export class CommittedArchive {
  readonly propose: CommittedArchiveParts['propose'];
  readonly #parts: CommittedArchiveParts;
  readonly #watchers: ((archivedLsn: Lsn) => void)[] = [];
  #state: ArchiveState;
  /** The archived LSN of a snapshot that was found to be missing or damaged in the repository. */
  #lostLsn: Lsn | undefined;

  constructor(parts: CommittedArchiveParts, reader: StateReader) {
    this.#parts = parts;
    this.propose = parts.propose;
    this.#state = decodeArchive(reader.getIndex(archiveKey));
  }

  /** As applied here; a new object after every update. */
  get state(): ArchiveState {
    return this.#state;
  }

  /** Whether `verify` has found the newest archived snapshot missing or damaged. */
  get isLost(): boolean {
    return this.#lostLsn === this.#state.archivedLsn;
  }

  /** Calls back whenever the archived LSN has risen. */
  watch(onArchived: (archivedLsn: Lsn) => void): void {
    this.#watchers.push(onArchived);
  }

  /** The replicated state may have changed: by an entry, or with the whole state. */
  update(reader: StateReader): void {
    const before = this.#state;
    const after = decodeArchive(reader.getIndex(archiveKey));
    // The log is replayed into a store that was reopened: what the group has committed since holds.
    if (after.archivedLsn < before.archivedLsn || after.trimPoint < before.trimPoint) return;
    this.#state = after;
    if (after.archivedLsn === before.archivedLsn) return;
    for (const onArchived of this.#watchers) onArchived(after.archivedLsn);
  }

  /** Reads an archived snapshot back. One that is lost makes a new one due. @throws LogboomError */
  async verify(repository: RepositoryAccess, { archivedLsn, manifest }: ArchiveState): Promise<void> {
    const { signal } = this.#parts;
    const archived = repository.archive(this.#parts.partitionId);
    try {
      const found = await archived.readBack(manifest, { signal });
      // The group has committed that it was confirmed: what says so may be written again.
      await archived.confirm(found, manifest, { signal });
      // A leader is asked by nobody: what it may have missed before it led is here now.
      repository.noteArchived(this.#parts.partitionId, true);
    } catch (error) {
      const isLost = isLogboomError(error, 'SNAPSHOT_CORRUPT') || isLogboomError(error, 'SNAPSHOT_NOT_FOUND');
      if (isLost) {
        this.#lostLsn = archivedLsn;
        repository.noteArchived(this.#parts.partitionId, false);
      }
      throw error;
    }
  }
}
