/** Passes the events of a replica's store, processor and Raft group to the other components, and to waiting requests. */
import type { LogboomError } from '../../../lib/base/errors.js';
import type { Lsn } from '../../../lib/base/ids.js';
import type { StateMachine } from '../../../lib/base/state-machine.js';
import type { RaftEntry, LogStart } from '../../raft/types.js';
import { AppliedWaiters } from '../apply/applied-reads.js';
import { leadershipLost, notApplied } from '../common/errors.js';
import { Watchers } from '../common/watchers.js';
import type { ReplicaComponents } from './replica-components.js';

export class ReplicaEvents<Result, Machine extends StateMachine<Result>> {
  readonly #components: ReplicaComponents<Result, Machine>;
  readonly #watchers = new Watchers();
  readonly #caughtUpWaiters = new AppliedWaiters();

  constructor(components: ReplicaComponents<Result, Machine>) {
    this.#components = components;
  }

  watch(topic: number, onChange: () => void): () => void {
    return this.#watchers.watch(topic, onChange);
  }

  /** See `Replica.caughtUp`. The replica must be running. */
  caughtUp(): Promise<void> {
    const { parts, watermarks, group } = this.#components;
    const lsn = parts.log.lastLsn;
    if (watermarks.applied >= lsn && group.leadership.leader !== 0) return Promise.resolve();
    return this.#caughtUpWaiters.wait(lsn);
  }

  onPersisted(persistedLsn: Lsn): void {
    const { group, watermarks, observer, parts, trimming } = this.#components;
    group.report(() => {
      watermarks.persistedAdvanced(persistedLsn);
      observer?.onPersisted(persistedLsn);
      parts.log.setPersistedLsn(persistedLsn);
      trimming.trim();
    });
  }

  onApplied(appliedLsn: Lsn, topics: Iterable<number>): void {
    const { group, observer, processor, reads } = this.#components;
    group.report(() => {
      observer?.onApplied(appliedLsn, processor.lastStore.stateHash);
      group.applied(appliedLsn);
      reads.applied();
      this.#watchers.changed(topics);
      this.#settleCaughtUp();
    });
  }

  onResult(entry: RaftEntry, result: Result): void {
    const { snapshots, proposals } = this.#components;
    snapshots.onMachineCommand(entry);
    proposals.pending.applied(entry.lsn, entry.term, result);
  }

  onLeadership(isLost: boolean): void {
    if (isLost) this.rejectProposals(leadershipLost());
    this.#components.snapshots.onLeadership();
    this.#settleCaughtUp();
  }

  /**
   * Releases the requests that wait for entries which cannot be applied, because they would otherwise wait for as long
   * as the disk is full. Appends fail with an unknown outcome. Reads get everything acknowledged so far, or fail and
   * must use another replica.
   */
  onHeldUp(error: LogboomError): void {
    this.rejectProposals(notApplied(error));
    this.#components.reads.applied();
  }

  /** A snapshot has replaced the state and the log. Resets the Raft side of the replica to it. */
  onInstalled(start: LogStart): void {
    const { group, observer, processor, reads } = this.#components;
    group.report(() => {
      observer?.onInstalled(start, processor.lastStore.stateHash);
      group.installed(start);
      reads.applied();
      this.#watchers.wakeAll();
      this.#settleCaughtUp();
    });
  }

  rejectProposals(error: LogboomError): void {
    const { proposals, snapshots } = this.#components;
    proposals.pending.rejectAll(error);
    snapshots.rejectAll(error);
  }

  onStopped(error: LogboomError): void {
    const { reads, group } = this.#components;
    this.rejectProposals(error);
    reads.rejectAll(error);
    this.#caughtUpWaiters.releaseAll();
    this.#watchers.wakeAll();
    group.end();
  }

  #settleCaughtUp(): void {
    const { group, watermarks } = this.#components;
    if (!group.isSoleVoter) this.#caughtUpWaiters.releaseAll();
    else if (group.leadership.leader !== 0) this.#caughtUpWaiters.applied(watermarks.applied);
  }
}
