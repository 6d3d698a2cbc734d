/** Appends to each stream of the book, one batch at a time. A batch without an answer is sent again, also to a copy of the cluster. */
import type { LogboomClient } from '../../src/client/index.js';
import { Actor } from '../clients/actor.js';
import type { LaterCluster } from './later-cluster.js';
import type { BookedStream, RecordBook } from './record-book.js';

const appendEveryMs = 400;

type WriterState = 'writing' | 'paused' | 'abandoned';

export class Writer extends Actor {
  readonly #book: RecordBook;
  readonly #client: LogboomClient;
  readonly #clusterName: string;
  /** The streams whose loop runs. */
  readonly #written = new Set<string>();
  #state: WriterState = 'paused';
  #values = 0;

  constructor(cluster: LaterCluster, book: RecordBook) {
    super({ cluster, id: 2, isRunning: () => true }, 'operator', `writer of ${cluster.name}`);
    this.#book = book;
    this.#client = this.startProcess().client;
    this.#clusterName = cluster.name;
  }

  get state(): WriterState {
    return this.#state;
  }

  /** Whether it is paused, and all its batches are acknowledged. */
  get isIdle(): boolean {
    return this.#written.size === 0;
  }

  resume(): void {
    this.#state = 'writing';
    for (const [stream, booked] of this.#book.streams) if (!this.#written.has(stream)) void this.#write(stream, booked);
  }

  pause(): void {
    this.#state = 'paused';
  }

  abandon(): void {
    this.#state = 'abandoned';
    void this.#client.close();
  }

  protected override isExpected(error: unknown): boolean {
    return this.#state === 'abandoned' || super.isExpected(error);
  }

  async #write(stream: string, booked: BookedStream): Promise<void> {
    const { random } = this;
    this.#written.add(stream);
    while (this.#state === 'writing' || (this.#state === 'paused' && booked.unanswered.length > 0)) {
      if (booked.unanswered.length === 0)
        booked.unanswered = Array.from(
          { length: random.integer(1, 3) },
          () => `${this.#clusterName}, record ${++this.#values}`,
        );
      if (await this.attempt(() => this.#send(stream, booked))) await this.sleep(random.between(0, 2 * appendEveryMs));
    }
    this.#written.delete(stream);
  }

  async #send(stream: string, booked: BookedStream): Promise<void> {
    const { records, unanswered } = booked;
    const firstRecordNumber = records.at(-1)?.nextNumber ?? 0;
    const options = { producer: { id: 'operator', firstRecordNumber }, deadlineMs: 5000 };
    const { firstSeq, lsn } = await this.#client.append(stream, unanswered, options);
    this.cluster.verdict.require(
      firstSeq === records.length,
      firstSeq < records.length ? 'nothing-acknowledged-is-lost' : 'nothing-is-there-twice',
      () => `${this.name}: an append to ${stream} gets seq ${firstSeq}, after ${records.length} records`,
    );
    records.push(...unanswered.map((value, at) => ({ value, lsn, nextNumber: firstRecordNumber + at + 1 })));
    booked.unanswered = [];
  }
}
