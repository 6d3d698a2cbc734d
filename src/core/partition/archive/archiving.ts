/**
 * The leader's half of the loop: it takes snapshots when they are due, proposes trim points below them, and deletes the
 * snapshots that are no longer needed. Every replica has this object, because each answers the leader's questions about
 * its state, and may lead next. The results come back to replica.ts as entries of the log.
 */
import type { ReplicaStatus } from '../common/types.js';
import { Archiver } from './archiver.js';
import type { ArchivingContext, RepositoryGuards } from './archiving-context.js';
import { BootstrapHolds } from './bootstrap-holds.js';
import { CheckpointResponder } from './checkpoint-responder.js';
import { GarbageCollection } from './garbage-collection.js';
import { SnapshotSchedule } from './snapshot-schedule.js';
import { SpacePressure } from './space-pressure.js';
import { TrimProposer } from './trim-proposer.js';
import { UnarchivedAge } from './unarchived-age.js';

export class Archiving {
  readonly age: UnarchivedAge;
  readonly pressure: SpacePressure;
  readonly schedule: SnapshotSchedule;
  readonly archiver: Archiver;
  readonly trimProposer: TrimProposer;
  readonly responder: CheckpointResponder;
  readonly #context: ArchivingContext;
  readonly #bootstrapHolds: BootstrapHolds;
  readonly #collection: GarbageCollection;

  /** @param tickNow is called on the leader when a node needs space or a purge, because a quiesced replica is rarely ticked */
  constructor(context: ArchivingContext, guards: RepositoryGuards, tickNow: () => void) {
    this.#context = context;
    const bootstrapHolds = (this.#bootstrapHolds = new BootstrapHolds(context.options.bootstrapHoldMs));
    const age = (this.age = new UnarchivedAge(context));
    if (context.repository !== undefined) age.beginAt(context.replica.lsns.applied);
    const pressure = (this.pressure = new SpacePressure(context, (demandedLsn) => {
      this.#onPressed(demandedLsn);
      tickNow();
    }));
    const collection = (this.#collection = new GarbageCollection({ guards, bootstrapHolds, ...context }));
    const schedule = (this.schedule = new SnapshotSchedule({ age, pressure, collection, ...context }));
    const archiver = (this.archiver = new Archiver({ guards, schedule, collection, ...context }));
    this.trimProposer = new TrimProposer({ archiver, pressure, bootstrapHolds, ...context });
    this.responder = new CheckpointResponder({ pressure, bootstrapHolds, ...context });
  }

  get status(): Pick<
    ReplicaStatus,
    'archivedLsn' | 'groupTrimPoint' | 'archivedManifest' | 'snapshot' | 'snapshotFailure' | 'unarchived'
  > {
    const { committed, repository, options } = this.#context;
    const { archivedLsn, trimPoint, manifest } = committed.state;
    return {
      archivedLsn: archivedLsn === 0 ? undefined : archivedLsn,
      groupTrimPoint: trimPoint,
      archivedManifest: manifest,
      snapshot: this.archiver.inProgress,
      snapshotFailure: this.archiver.lastFailure,
      unarchived: repository && { ageMs: this.age.ageMs, ageMsMax: options.automatic ? options.ageMs : undefined },
    };
  }

  /** Call about once a second. */
  tick(): void {
    const { environment, repository, replica } = this.#context;
    if (replica.isLeader) this.#bootstrapHolds.note(replica.raftStatus.progress, environment.clock.monotonicMs());
    // Tick the collection before the archiver, which waits for it. Under load, the next snapshot is due as soon as the
    // previous one ends.
    if (repository !== undefined) this.#collection.tick(repository, this.archiver.isBusy);
    this.archiver.tick();
    this.trimProposer.tick();
  }

  onLeadership(): void {
    this.trimProposer.onLeadership();
    this.#bootstrapHolds.clear();
    this.#collection.onLeadership();
    this.archiver.onLeadership();
  }

  #onPressed(demandedLsn: number): void {
    const { isLost, state } = this.#context.committed;
    if (demandedLsn > (isLost ? 0 : state.archivedLsn)) this.archiver.demand();
    // The archived snapshot, or the one in progress, may free enough.
    if (!this.archiver.isBusy && this.pressure.neededLsn > state.archivedLsn) this.schedule.request();
  }
}
