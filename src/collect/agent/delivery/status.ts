/** The status of delivery, which is serialized to JSON unchanged. Counts start when the agent starts. */
import type { LedgerStatus, LossTotals } from '../ledger/ledger.js';
import type { Labels } from '../common/source.js';

export interface Stored {
  readonly storedRecords: number;
  /** Only the values count. */
  readonly storedBytes: number;
  /** The Unix time of the last acknowledgement. */
  readonly lastAcknowledgedMs: number | undefined;
}

export interface LaneStatus extends Stored {
  readonly topic: string;
  /** The shard, or undefined until the server has responded. */
  readonly stream: string | undefined;
  /** The number of bytes that were read but not yet acknowledged. */
  readonly pendingBytes: number;
  /** The reason why nothing is being stored, with advice. */
  readonly problem: string | undefined;
}

export interface DeliveredSourceStatus extends Stored {
  readonly id: string;
  readonly pipeline: string;
  readonly topic: string;
  readonly labels: Labels;
  /** The number of bytes that are unread or unacknowledged. */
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
