/**
 * Chooses a partition's newest source among the survivors and the repository.
 *
 * Sources are compared as Raft compares logs in an election: by the term of the last entry, and then by its LSN. The winner
 * has every committed entry that any of the others has. A damaged source gives way to the next.
 */
import { LogboomError } from '../../lib/base/errors.js';
import { asTerm, type Lsn, type PartitionId, type Term } from '../../lib/base/ids.js';
import type { PartitionArchive } from '../../core/snapshot/index.js';
import { StreamsStateMachine } from '../../core/streams/index.js';
import type { StoppedLog } from '../../core/wal/index.js';
import { factsOf, type Choice } from './make-plan.js';
import type { PlannedPartition, PlannedSnapshot } from './plan.js';
import { damageOf, segmentFilesOf, storeOf, type Survivor } from './survivor.js';
import { discardAttempts, writeSurvivorSnapshot, type SurvivorSnapshotParts } from './survivor-snapshot.js';
import { withLastState, type StateSource } from './survivor-state.js';

interface ChoiceParts extends Omit<SurvivorSnapshotParts, 'source' | 'term' | 'files' | 'mayLackUpToLsn'> {
  readonly partitionId: PartitionId;
  readonly survivors: readonly Survivor[];
  /** The repository's newest usable snapshot. */
  readonly archived: Choice;
  /** The directory whose store counts although it is disputed or has diverged. */
  readonly trusted: string | undefined;
  readonly allowMissing: boolean;
  readonly onStep: (step: string) => void;
}

interface Position {
  readonly term: Term;
  readonly lsn: Lsn;
}

type Candidate = Position & Pick<StateSource, 'survivor' | 'log'>;

const newestFirst = (one: Position, other: Position): number => other.term - one.term || other.lsn - one.lsn;

export class SourceChoice {
  readonly #parts: ChoiceParts;
  readonly #isDisputed: boolean;
  readonly #candidates: Candidate[] = [];
  readonly #notes: NonNullable<PlannedPartition['survivorNotes']> = [];
  /** The end of the newest source that was worth trying. */
  #newestLsn = 0;
  #hasUnreadLog = false;

  constructor(parts: ChoiceParts) {
    this.#parts = parts;
    this.#isDisputed = parts.survivors.some(({ fenced }) => fenced.reasonOf(parts.partitionId) === 'STATE_DISPUTED');
  }

  /** Call `gather` first. */
  async run(): Promise<PlannedPartition> {
    const { partitionId: id, archived, target, signal } = this.#parts;
    const newer = await this.#writeNewest();
    if (newer === undefined) await discardAttempts(target, undefined, signal);
    const snapshot = newer ?? (archived.chosen && factsOf(archived.chosen));
    return {
      id,
      snapshot,
      skipped: archived.skipped.filter(({ lsn }) => lsn > (newer?.lsn ?? 0)),
      survivorNotes: this.#notes,
      survivorMayHaveMore: this.#hasUnreadLog || this.#newestLsn > (snapshot?.lsn ?? 0),
    };
  }

  /** Finds the sources, and stores nothing. Returns the partition as an empty one if it has none. */
  async gather(): Promise<PlannedPartition | undefined> {
    const { environment, archived, survivors, partitionId, trusted } = this.#parts;
    const withoutLog: Survivor[] = [];
    for (const survivor of survivors) {
      const log = survivor.wal?.logs.get(partitionId);
      if (survivor.fenced.reasonOf(partitionId) === 'STATE_DIVERGED' && survivor.directory !== trusted)
        this.#note(survivor, 'it had diverged from the majority, and is not used without --trust');
      else if (log?.lastLsn === 0) this.#note(survivor, 'its replica has received nothing yet');
      else if (log !== undefined) this.#candidates.push({ survivor, log, term: log.lastTerm, lsn: log.lastLsn });
      else if (await environment.disk.exists(storeOf(survivor, partitionId))) withoutLog.push(survivor);
      else this.#note(survivor, 'has no replica');
    }
    for (const survivor of withoutLog) {
      this.#hasUnreadLog = true;
      this.#note(survivor, `its log cannot be used: ${survivor.walProblem ?? 'it is gone'}`);
      await this.#addStoreAlone(survivor);
    }
    if (this.#candidates.length > 0 || archived.chosen !== undefined) return undefined;
    return { id: partitionId, skipped: [...archived.skipped], survivorNotes: this.#notes };
  }

  /** A store has only committed entries, and knows no term. It gets one that ranks it above all that end before it. */
  async #addStoreAlone(survivor: Survivor): Promise<void> {
    const { partitionId, archived } = this.#parts;
    if (!this.#trustsStore(survivor)) return;
    const source = { survivor, partitionId, log: undefined, base: 'store' } as const;
    const lsn = await withLastState(this.#parts, source, new StreamsStateMachine(), ({ store }) =>
      Promise.resolve(store.appliedLsn),
    ).catch((error: unknown) => this.#noteDamage(survivor, error));
    if (lsn === undefined || lsn === 0) return;
    const others: Position[] = [...this.#candidates, ...(archived.chosen ? [archived.chosen.manifest] : [])];
    const term = asTerm(Math.max(1, ...others.filter((other) => other.lsn <= lsn).map((other) => other.term)));
    this.#candidates.push({ survivor, log: undefined, term, lsn });
  }

  /** Returns undefined if no usable survivor is newer than the repository. */
  async #writeNewest(): Promise<PlannedSnapshot | undefined> {
    const snapshot = this.#parts.archived.chosen?.manifest;
    for (;;) {
      const candidate = this.#candidates.sort(newestFirst).shift();
      if (candidate === undefined) return undefined;
      const { survivor, lsn, term } = candidate;
      if (snapshot !== undefined && newestFirst(candidate, snapshot) >= 0) {
        this.#note(survivor, `not newer than the snapshot: it ends at LSN ${lsn} of term ${term}`);
        continue;
      }
      this.#newestLsn ||= lsn;
      const written = await this.#writeAny(this.#surerThan(candidate) ?? candidate);
      if (written !== undefined) return written;
    }
  }

  /** A log's uncommitted end may be a deposed leader's. So a store that is committed further goes first, and the log waits. */
  #surerThan(candidate: Candidate): Candidate | undefined {
    if (candidate.log === undefined) return undefined;
    const sureLsn = Math.max(candidate.log.hardState.commit, this.#parts.archived.chosen?.manifest.lsn ?? 0);
    const at = this.#candidates.findIndex(({ log, lsn }) => log === undefined && lsn > sureLsn);
    if (at < 0) return undefined;
    this.#note(candidate.survivor, 'another store has more entries that are known to be committed');
    return this.#candidates.splice(at, 1, candidate)[0];
  }

  async #writeAny(candidate: Candidate): Promise<PlannedSnapshot | undefined> {
    const { survivor, log } = candidate;
    for (const base of this.#basesOf(candidate)) {
      const written = await this.#write(candidate, base).catch((error: unknown) => this.#noteDamage(survivor, error));
      if (written !== undefined) return written;
    }
    if (log !== undefined) await this.#addStoreAlone(survivor);
    return undefined;
  }

  /** Disputed states have come from one log. Applying it again to a state that a majority has confirmed prefers none of them. */
  #basesOf({ survivor, log }: Candidate): StateSource['base'][] {
    const { partitionId, trusted } = this.#parts;
    const confirmed = log === undefined ? [] : this.#confirmedBasesOf(log);
    if (this.#trustsStore(survivor)) return ['store', ...confirmed];
    if (trusted !== undefined && this.#candidates.some((other) => other.survivor.directory === trusted)) return [];
    if (confirmed.length > 0 || trusted !== undefined) return confirmed;
    throw new LogboomError(
      'STATE_DISPUTED',
      `the state of partition ${partitionId} is disputed, and the log of ${survivor.directory} reaches back to no snapshot: ` +
        'choose the survivor whose state you want with --trust DIR',
      { facts: { partition: partitionId, survivor: survivor.directory } },
    );
  }

  #confirmedBasesOf({ oldestLsn }: StoppedLog): StateSource['base'][] {
    const { archived, archives } = this.#parts;
    const manifest = archived.chosen?.manifest;
    if (manifest !== undefined && oldestLsn <= manifest.lsn + 1)
      return [{ archive: archives[0] as PartitionArchive, manifest }];
    return oldestLsn <= 1 ? ['empty'] : [];
  }

  #trustsStore(survivor: Survivor): boolean {
    if (!this.#isDisputed) return true;
    const isTrusted = survivor.directory === this.#parts.trusted;
    this.#note(
      survivor,
      `the state is disputed, and its store is ${isTrusted ? 'used because of' : 'not used without'} --trust`,
    );
    return isTrusted;
  }

  async #write({ survivor, log, term, lsn }: Candidate, base: StateSource['base']): Promise<PlannedSnapshot> {
    const parts = this.#parts;
    const { environment, partitionId, survivors, archived, allowMissing } = parts;
    parts.onStep(`partition ${partitionId}: reading ${survivor.directory}`);
    const source = { survivor, partitionId, log, base };
    const files = await Promise.all(survivors.map((each) => segmentFilesOf(environment, each, partitionId)));
    // Going back to the snapshot would not bring back a segment that it lacks too.
    const mayLackUpToLsn = allowMissing ? Infinity : (archived.chosen?.manifest.lsn ?? 0);
    return withLastState(parts, source, new StreamsStateMachine(), async (state) => {
      const written = await writeSurvivorSnapshot({ ...parts, source, term, files, mayLackUpToLsn }, state);
      const streams = [...state.machine.streams()];
      return {
        ...factsOf(written),
        survivor: {
          directory: survivor.directory,
          nodeId: survivor.identity.nodeId,
          hasStore: base === 'store',
          hasLog: log !== undefined,
          uncommittedEntries: lsn - Math.max(state.before.appliedLsn, Math.min(lsn, log?.hardState.commit ?? 0)),
          lastAppendUnixMs: streams.reduce((latest, { lastAppendMs }) => Math.max(latest, lastAppendMs), 0),
          missingSegments: written.missing,
        },
      };
    });
  }

  #noteDamage(survivor: Survivor, error: unknown): undefined {
    const { scratch, partitionId } = this.#parts;
    this.#note(survivor, `damaged: ${damageOf(error).replaceAll(`${scratch}/state`, storeOf(survivor, partitionId))}`);
    return undefined;
  }

  #note({ directory }: Survivor, note: string): void {
    if (!this.#notes.some((other) => other.directory === directory && other.note === note))
      this.#notes.push({ directory, note });
  }
}
