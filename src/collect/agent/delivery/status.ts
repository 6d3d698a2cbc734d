/** What delivery tells of itself. It is plain data, and goes into JSON as it is. Counts are since the agent started. */
import type { LedgerStatus, LossTotals } from '../ledger/ledger.js';
import type { Labels } from '../common/source.js';

export interface Stored {
  readonly storedRecords: number;
  /** Only the values count. */
  readonly storedBytes: number;
  /** Since the Unix epoch. */
  readonly lastAcknowledgedMs: number | undefined;
}

export interface LaneStatus extends Stored {
  readonly topic: string;
  /** The shard; undefined until the server has answered. */
  readonly stream: string | undefined;
  /** Read, and not acknowledged yet. */
  readonly pendingBytes: number;
  /** Why nothing is stored now, and what to do. */
  readonly problem: string | undefined;
}

export interface DeliveredSourceStatus extends Stored {
  readonly id: string;
  readonly pipeline: string;
  readonly topic: string;
  readonly labels: Labels;
  /** Not read yet, or read and not acknowledged. */
  readonly lagBytes: number;
  readonly problem: string | undefined;
  readonly losses: LossTotals;
}

export interface DeliveryStatus {
  readonly lanes: readonly LaneStatus[];
  readonly sources: readonly DeliveredSourceStatus[];
  readonly ledger: LedgerStatus;
}

export class StoredCount {
  #records = 0;
  #bytes = 0;
  #lastMs: number | undefined;

  add(records: number, bytes: number, nowMs: number): void {
    this.#records += records;
    this.#bytes += bytes;
    this.#lastMs = nowMs;
  }

  status(): Stored {
    return { storedRecords: this.#records, storedBytes: this.#bytes, lastAcknowledgedMs: this.#lastMs };
  }
}
