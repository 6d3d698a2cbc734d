/** Derives a replica's initial state from its log and its store, which must be consistent with each other. */
import { LogboomError } from '../../../lib/base/errors.js';
import { asLsn } from '../../../lib/base/ids.js';
import type { StateMachine } from '../../../lib/base/state-machine.js';
import type { StateStore } from '../../state-store/index.js';
import type { PartitionLog } from '../../wal/index.js';
import type { ReplicaObserver } from '../common/observer.js';
import type { ReplicaParts, StoreEvents } from './replica-options.js';
import { Watermarks } from '../common/watermarks.js';
import type { StartState } from '../consensus/core-start.js';

/** Opens successive instances of a store, and ignores late events from replaced instances. */
export class StoreGenerations {
  readonly #open: (events: StoreEvents) => Promise<StateStore>;
  #generation = 0;
  onPersisted: StoreEvents['onPersisted'] = () => {};
  onFailed: StoreEvents['onFailed'] = () => {};

  constructor(open: (events: StoreEvents) => Promise<StateStore>) {
    this.#open = open;
  }

  open(): Promise<StateStore> {
    this.#generation += 1;
    const generation = this.#generation;
    return this.#open({
      onPersisted: (lsn) => {
        if (generation === this.#generation) this.onPersisted(lsn);
      },
      onFailed: (error) => {
        if (generation === this.#generation) this.onFailed(error);
      },
    });
  }
}

/** A store is never ahead of its own log, and every entry that it has applied was committed. */
export function startWatermarks({ durableLsn: durable }: PartitionLog, store: StateStore): Watermarks {
  const { appliedLsn: applied, persistedLsn: persisted } = store;
  return new Watermarks({ durable, commit: applied, applied, persisted });
}

export function observeStart<Result, Machine extends StateMachine<Result>>(
  { observe, log }: ReplicaParts<Result, Machine>,
  start: StartState,
  store: StateStore,
): ReplicaObserver | undefined {
  const { partitionId, durableLsn } = log;
  const { appliedLsn, persistedLsn, stateHash } = store;
  return observe?.({ partitionId, ...start, log, durableLsn, appliedLsn, persistedLsn, stateHash });
}

/** The store's LSN must lie within the log's range. Starting otherwise would lose or invent entries. */
export function checkFit(log: PartitionLog, store: StateStore): void {
  const advice =
    'The state store and the WAL come from different nodes or points in time. Put back the whole data directory ' +
    'from one copy, or replace the node with one that has an empty data directory.';
  const facts = {
    partition: log.partitionId,
    appliedLsn: store.appliedLsn,
    trimPoint: log.trimPoint,
    lastLsn: log.lastLsn,
  };
  if (store.appliedLsn < log.trimPoint) {
    throw new LogboomError(
      'STATE_STORE_CORRUPT',
      `the state store of partition ${log.partitionId} ends at LSN ${store.appliedLsn}, but its log begins only at ` +
        `${asLsn(log.trimPoint + 1)}: entries between them are missing. ${advice}`,
      { facts },
    );
  }
  if (store.appliedLsn > log.durableLsn) {
    throw new LogboomError(
      'STATE_STORE_CORRUPT',
      `the state store of partition ${log.partitionId} is at LSN ${store.appliedLsn}, but its log ends at ` +
        `${log.durableLsn}: the end of the log is lost. ${advice}`,
      { facts },
    );
  }
}
