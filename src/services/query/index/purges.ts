/** Tracks the requested and completed purges of each partition's derived files. This state is lost on restart. */
import { isLogboomError, messageOf } from '../../../lib/base/errors.js';
import type { PurgeProgress } from '../../../lib/base/ports/purge.js';
import type { StateReader } from '../../../lib/base/state-machine.js';
import type { StreamsReplica } from '../../../server/cluster/index.js';

/**
 * A request names its replica and store, because a new replica or a reopened store may have built files from an older
 * state.
 */
export interface IndexPurgeRequest {
  readonly lsn: number;
  /** The replica is undefined if this node has none of the partition. */
  readonly replica: StreamsReplica | undefined;
  readonly reader: StateReader | undefined;
}

export class Purges {
  /** The pending requests, by partition. A request is added only after the replica has applied its LSN. */
  readonly #asked = new Map<number, IndexPurgeRequest>();
  readonly #done = new Map<number, IndexPurgeRequest>();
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

  /** Runs the pending requests. After a failure, the next `ask` reports it and requests the purge again. */
  async run(purge: (requests: ReadonlyMap<number, IndexPurgeRequest>) => Promise<void>): Promise<void> {
    const requests = new Map(this.#asked);
    try {
      await purge(requests);
      this.#problem = '';
      for (const [partition, request] of requests) this.#done.set(partition, request);
    } catch (error) {
      this.#problem = messageOf(error);
    }
    for (const [partition, request] of requests)
      if (this.#asked.get(partition) === request) this.#asked.delete(partition);
  }

  /** Returns the reason why the purge is still pending, or '' if it is done. */
  #askOne(partition: number, lsn: number, replica: StreamsReplica | undefined): string {
    try {
      const request = { lsn, replica, reader: replica?.reader };
      if (covers(this.#done.get(partition), request)) return '';
      if (replica !== undefined && replica.lsns.applied < lsn)
        return `the search index waits for the replica of partition ${partition} to apply LSN ${lsn}`;
      if (!covers(this.#asked.get(partition), request)) this.#asked.set(partition, request);
    } catch (error) {
      if (!isLogboomError(error)) throw error;
      return `the search index waits for the replica of partition ${partition}: ${error.message}`;
    }
    return this.#problem === ''
      ? 'old files of the search index are being deleted'
      : `old files in the folder search-index cannot be deleted: ${this.#problem}`;
  }
}

const covers = (known: IndexPurgeRequest | undefined, { lsn, replica, reader }: IndexPurgeRequest): boolean =>
  known !== undefined && known.lsn >= lsn && known.replica === replica && known.reader === reader;
