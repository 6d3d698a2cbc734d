/** Finds the value of an unsealed batch outside the state store: in the log, or else in a snapshot. */
import { isLogboomError } from '../../lib/base/errors.js';
import { asLsn, type Lsn } from '../../lib/base/ids.js';
import type { PastState, StateReader } from '../../lib/base/state-machine.js';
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

  /** Returns undefined if there is no copy. @throws LogboomError if that is not known */
  async find(batch: BatchEntry): Promise<Uint8Array | undefined> {
    const lsn = asLsn(batch.lsn);
    const command = await this.#replica.commandAt(lsn);
    if (command !== undefined) return replayAppend(command, batch);
    let value = await this.#inSnapshot(lsn);
    for (let belowLsn = Infinity; value === undefined;) {
      this.#snapshot = await this.#replica.pastState({ lsn, belowLsn, signal: this.#signal });
      if (this.#snapshot === undefined || this.#snapshot.baseLsn < lsn) return undefined;
      belowLsn = this.#snapshot.baseLsn;
      value = await this.#inSnapshot(lsn);
    }
    return value;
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

  async #inSnapshot(lsn: Lsn): Promise<Uint8Array | undefined> {
    try {
      return await this.#snapshot?.getRecords(lsn);
    } catch (error) {
      if (!isLogboomError(error, 'SNAPSHOT_CORRUPT')) throw error;
      return undefined;
    }
  }
}
