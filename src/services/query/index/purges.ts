/** Which partitions are to have their derived files purged, and which have had it. A restart forgets both. */
import { isLogboomError } from '../../../lib/base/errors.js';
import type { PurgeProgress } from '../../../lib/base/ports/purge.js';
import type { StateReader } from '../../../lib/base/state-machine.js';
import type { StreamsReplica } from '../../../server/cluster/common/partitions.js';

/** A replica that has come since, or a store that was opened anew, may have built files of an older state. */
export interface PurgeOrder {
  readonly lsn: number;
  /** Undefined where the node has none. */
  readonly replica: StreamsReplica | undefined;
  readonly reader: StateReader | undefined;
}

export class Purges {
  /** By partition. Each replica had applied its LSN when it was put here. */
  readonly #asked = new Map<number, PurgeOrder>();
  readonly #done = new Map<number, PurgeOrder>();
  #problem = '';

  get isAsked(): boolean {
    return this.#asked.size > 0;
  }

  ask(lsns: ReadonlyMap<number, number>, replicas: Iterable<StreamsReplica>): PurgeProgress {
    const byPartition = new Map<number, StreamsReplica>(Array.from(replicas, (each) => [each.partitionId, each]));
    const waits = [...lsns].map(([partition, lsn]) => this.#askOne(partition, lsn, byPartition.get(partition)));
    const waitsFor = waits.find((each) => each !== '') ?? '';
    return { isDone: waitsFor === '', waitsFor };
  }

  /** Runs what was asked for. After a failure, the next `ask` tells of it and asks again. */
  async run(purge: (orders: ReadonlyMap<number, PurgeOrder>) => Promise<void>): Promise<void> {
    const orders = new Map(this.#asked);
    try {
      await purge(orders);
      this.#problem = '';
      for (const [partition, order] of orders) this.#done.set(partition, order);
    } catch (error) {
      this.#problem = error instanceof Error ? error.message : String(error);
    }
    for (const [partition, order] of orders) if (this.#asked.get(partition) === order) this.#asked.delete(partition);
  }

  /** Answers what it waits for. */
  #askOne(partition: number, lsn: number, replica: StreamsReplica | undefined): string {
    try {
      const order = { lsn, replica, reader: replica?.reader };
      if (covers(this.#done.get(partition), order)) return '';
      if (replica !== undefined && replica.lsns.applied < lsn)
        return `the search index waits for the replica of partition ${partition} to apply LSN ${lsn}`;
      if (!covers(this.#asked.get(partition), order)) this.#asked.set(partition, order);
    } catch (error) {
      if (!isLogboomError(error)) throw error;
      return `the search index waits for the replica of partition ${partition}: ${error.message}`;
    }
    return this.#problem === ''
      ? 'old files of the search index are being deleted'
      : `old files in the folder search-index cannot be deleted: ${this.#problem}`;
  }
}

const covers = (known: PurgeOrder | undefined, { lsn, replica, reader }: PurgeOrder): boolean =>
  known !== undefined && known.lsn >= lsn && known.replica === replica && known.reader === reader;
