/**
 * Applications that take one producer from each other, as runs of an agent do. Every change leaves entries that follow from its
 * version and record number alone, so whoever takes over can tell whether the checkpoint is that of the stored records.
 */
import { isLogboomError } from '../../src/lib/base/errors.js';
import { BatchBuffer } from '../../src/client/append/batch-buffer.js';
import type { CheckpointWriter, ProducerCheckpoint } from '../../src/client/index.js';
import { Application, type ApplicationParts, type ApplicationStream } from './applications.js';

/** Its records are not in the books of streams. */
export const checkpointedStream: ApplicationStream = { name: 'checkpointed', partition: 0, index: 201 };

export const largeCheckpointBytes = 9000;

/** What the keepers were told. */
export class CheckpointBook {
  /** The highest version that was acknowledged. */
  version = 0;
  /** Of the takeover with the highest epoch: nothing of a lower epoch may be stored above its version. */
  fence = { epoch: 0, version: 0 };
}

/** Now and then a value is larger than one piece in the store. */
const entriesAt = (version: number, nextRecordNumber: number): [string, string][] => [
  ['position', `${nextRecordNumber}`.padEnd(version % 16 === 0 ? largeCheckpointBytes : 0)],
  [`version ${version}`, ''],
];

const textOf = (entries: Iterable<[string, string | Buffer]>): string =>
  Array.from(entries, ([key, value]) => `${key}=${String(value).trimEnd()} (${value.length} B)`)
    .sort()
    .join(', ');

export class CheckpointKeeper extends Application {
  readonly #book: CheckpointBook;
  #issued = 0;
  #version = 0;
  #nextRecordNumber = 0;

  constructor(parts: ApplicationParts, book: CheckpointBook) {
    super(parts, 'checkpoint keeper');
    this.#book = book;
  }

  protected override isExpected(error: unknown): boolean {
    // A node that has just started may not know the cluster's level yet.
    const isTold = isLogboomError(error, 'PRODUCER_FENCED') || isLogboomError(error, 'FEATURE_LEVEL_UNSUPPORTED');
    return isTold || super.isExpected(error);
  }

  protected async work(): Promise<void> {
    await this.sleep(this.random.exponential(8000));
    if (!this.isRunning) return;
    const acknowledged = this.#book.version;
    if (acknowledged === 0) await this.client.streams.create(this.stream.name, { ifNotExists: true });
    const writer = await this.client.checkpoints.writer(this.stream.name, 'keeper', { giveUpAfterMs: 20_000 });
    try {
      this.#tookOver(writer.saved, acknowledged);
      while (this.isRunning) {
        const sends = Promise.all(Array.from({ length: this.random.integer(1, 4) }, () => this.#send(writer)));
        // Killed, with batches on their way.
        if (this.random.chance(0.05)) return void sends.catch(() => {});
        await sends;
        await this.sleep(this.random.exponential(500));
      }
    } finally {
      writer.close();
    }
  }

  #tookOver({ entries, version, nextRecordNumber, epoch }: ProducerCheckpoint, acknowledged: number): void {
    this.#version = version;
    this.#nextRecordNumber = nextRecordNumber;
    this.#require(version >= acknowledged, () => `version ${acknowledged} was acknowledged, and ${version} is read`);
    const [found, expected] = [textOf(entries), textOf(version === 0 ? [] : entriesAt(version, nextRecordNumber))];
    this.#require(found === expected, () => `version ${version} has the entries "${found}", not "${expected}"`);
    // Before its first record the producer may expire, with its epoch, when a clock leaps.
    if (version === 0) return;
    if (epoch > this.#book.fence.epoch) this.#book.fence = { epoch, version };
    this.cluster.count('checkpoints taken over');
  }

  async #send(writer: CheckpointWriter): Promise<void> {
    const records = new BatchBuffer(0, 256, false);
    for (let left = this.random.integer(this.#version === 0 ? 1 : 0, 2); left > 0; left--) {
      const value = `${this.name}-${(this.#issued += 1)}`;
      records.measure(value);
      records.add(value);
    }
    const version = (this.#version += 1);
    this.#nextRecordNumber += records.recordCount;
    await writer.send(records, { set: entriesAt(version, this.#nextRecordNumber), remove: [`version ${version - 1}`] });
    const { fence } = this.#book;
    this.#require(
      writer.saved.epoch >= fence.epoch || version <= fence.version,
      () => `version ${version} is stored, although another took over at version ${fence.version}`,
    );
    this.#book.version = Math.max(this.#book.version, version);
  }

  #require(holds: boolean, what: () => string): void {
    this.cluster.verdict.require(
      holds,
      'checkpoints-match-records',
      () => `${this.name} on ${this.stream.name}: ${what()}`,
    );
  }
}
