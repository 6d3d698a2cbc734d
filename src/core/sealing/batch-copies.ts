/** Finds the value of an unsealed batch outside the state store: in the log, on another replica, or in a snapshot. */
import { isLogboomError, type LogboomError } from '../../lib/base/errors.js';
import { asLsn, type Lsn } from '../../lib/base/ids.js';
import type { PastState, StateReader } from '../../lib/base/state-machine.js';
import { membersOf } from '../raft/index.js';
import { replayAppend, type BatchEntry } from '../streams/index.js';
import type { SealedReplica } from './types.js';

export class BatchCopies {
  readonly #replica: SealedReplica;
  readonly #signal: AbortSignal;
  /** The snapshot that had the last batch. It keeps that chunk, which often has the next batch too. */
  #snapshot: PastState | undefined;

  constructor(replica: SealedReplica, signal: AbortSignal) {
    this.#replica = replica;
    this.#signal = signal;
  }

  /** Returns undefined if every source says that it has no copy. @throws LogboomError if that is not known */
  async find(batch: BatchEntry): Promise<Uint8Array | undefined> {
    const replica = this.#replica;
    const lsn = asLsn(batch.lsn);
    const peers = membersOf(replica.confState).filter((id) => id !== replica.replicaId);
    const sources = [
      () => replica.repair.commandAt(lsn).then((command) => command && replayAppend(command, batch)),
      ...peers.map((id) => () => replica.repair.recordsOfPeer(id, lsn, this.#signal)),
      () => this.#inAnySnapshot(lsn),
    ];
    let doubt: LogboomError | undefined;
    for (const source of sources) {
      try {
        const value = await source();
        if (value !== undefined) return value;
      } catch (error) {
        if (this.#signal.aborted || !isLogboomError(error)) throw error;
        doubt ??= error;
      }
    }
    if (doubt !== undefined) throw doubt;
    return undefined;
  }

  /** Returns a reader of the store that takes the values of these batches from their copies. */
  readerWith(batches: readonly BatchEntry[]): StateReader {
    const { reader } = this.#replica;
    const byLsn = new Map(batches.map((batch) => [batch.lsn, batch]));
    return {
      appliedLsn: reader.appliedLsn,
      getIndex: (key) => reader.getIndex(key),
      scanIndex: (range) => reader.scanIndex(range),
      getRecords: async (lsns) => {
        const stored = await reader.getRecords(lsns.filter((lsn) => !byLsn.has(lsn)));
        const values: (Uint8Array | undefined)[] = [];
        for (const batch of lsns.map((lsn) => byLsn.get(lsn)))
          values.push(batch === undefined ? stored.shift() : await this.find(batch));
        return values;
      },
    };
  }

  async #inAnySnapshot(lsn: Lsn): Promise<Uint8Array | undefined> {
    let value = await this.#inSnapshot(lsn);
    for (let belowLsn = Infinity; value === undefined;) {
      this.#snapshot = await this.#replica.repair.pastState({ lsn, belowLsn, signal: this.#signal });
      if (this.#snapshot === undefined || this.#snapshot.baseLsn < lsn) return undefined;
      belowLsn = this.#snapshot.baseLsn;
      value = await this.#inSnapshot(lsn);
    }
    return value;
  }

  async #inSnapshot(lsn: Lsn): Promise<Uint8Array | undefined> {
    try {
      return await this.#snapshot?.getRecords(lsn);
    } catch (error) {
      if (!isLogboomError(error, 'SNAPSHOT_CORRUPT')) throw error;
      return undefined;
    }
  }
}
