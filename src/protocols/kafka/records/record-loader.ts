/** Reads the records of a fetch and has them transcoded, within the node's memory for reads. */
import { Budget } from '../../../api/common/budget.js';
import { LogboomError } from '../../../base/errors.js';
import { nextInteger } from '../../../base/ports/random.js';
import { inParallel } from '../../../query/fan-out/in-parallel.js';
import { fail, learn, storedBytesFrom } from './long-poll.js';
import { asStored } from './watches.js';
import type { KafkaCall, KafkaParts } from '../wire/handler.js';
import type { Wanted } from './long-poll.js';
import type { ShardState } from './shards.js';
import type { FetchedBatch, FetchedPartition, FetchJob, KafkaBatches } from './to-kafka.js';
import type { Page } from './watches.js';

const mib = 2 ** 20;
/** Clients allow 50 MiB. A smaller answer costs them another round trip, and keeps a worker from other requests for less long. */
const answerBytesMax = 8 * mib;
/** What a socket's buffers take at once. */
const answerBytesMin = mib / 4;
/** A stored batch that is larger than its page is read twice. */
const pageBytesMin = mib;
const pageRecordsMax = 10_000;
const readsAtOnce = 8;
/** An election takes less. Afterwards the other partitions are answered, and the client retries this one. */
export const shardTimeoutMs = 5000;
/** Until a shard's records have been seen. */
const usualCompression = 4;
const sizesMax = 20_000;
const damageLogMs = 60_000;

export class RecordLoader {
  readonly #parts: KafkaParts;
  readonly #loading: Budget;
  readonly #sending: Budget;
  /** By stream, the average size of its records in the last answer. Clients limit uncompressed bytes, and Read stored ones. */
  readonly #recordBytes = new Map<string, number>();
  #nextLogMs = -Infinity;

  constructor(parts: KafkaParts) {
    const { inFlightBytes } = parts.configuration.read;
    this.#parts = parts;
    // Those who wait are bounded by the limit on connections, each of which has one fetch at a time.
    this.#loading = new Budget(inFlightBytes / 2);
    this.#sending = new Budget(inFlightBytes / 2);
  }

  /** Gives `records` or a failure to those of the partitions that have records, as far as the limits go. */
  async load(all: readonly Wanted[], requestBytesMax: number, call: KafkaCall): Promise<void> {
    const ready = all.filter(({ shard, offset }) => shard !== undefined && shard.nextSeq > offset);
    if (ready.length === 0) return;
    // Not every client rotates its partitions, and the first ones would take the whole answer every time.
    ready.push(...ready.splice(0, nextInteger(this.#parts.environment.random, ready.length)));
    const bytesMax = Math.max(1, Math.min(requestBytesMax, this.#answerBytesMax()));
    const firstBatchBytesMax = Math.min(requestBytesMax, answerBytesMax);
    const expectedBytes = ready.reduce((sum, wanted) => sum + this.#expectedBytes(wanted), 0);
    const { signal } = call.context;
    try {
      const release = await this.#loading.acquire(Math.max(pageBytesMin, Math.min(expectedBytes, bytesMax)), signal);
      try {
        const bytes = await this.#transcode(await this.#readAll(ready, bytesMax, call), {
          bytesMax,
          firstBatchBytesMax,
        });
        // Before the first share is given back, so that nothing more is loaded while clients are slow to take their answers.
        call.afterSent(await this.#sending.acquire(bytes, signal));
      } finally {
        release();
      }
    } catch (error) {
      for (const wanted of ready) fail(wanted, error);
    }
  }

  /** A consumer reads its socket only when it polls. Answers shrink as memory fills, so that a few busy ones do not hold all of it. */
  #answerBytesMax(): number {
    const free = this.#parts.configuration.read.inFlightBytes / 2 - this.#loading.used - this.#sending.used;
    return Math.min(answerBytesMax, Math.max(answerBytesMin, Math.floor(free / 4)));
  }

  async #readAll(ready: readonly Wanted[], bytesMax: number, call: KafkaCall): Promise<Loaded[]> {
    const { signal, authorization } = call.context;
    const deadlineUnixMs = this.#parts.environment.clock.wallMs() + shardTimeoutMs;
    const loaded: (Loaded | undefined)[] = [];
    let bytesLeft = bytesMax;
    const read = async (wanted: Wanted, shard: ShardState): Promise<FetchedPartition> => {
      const allowed = Math.max(1, Math.min(wanted.bytesMax, bytesLeft));
      const expected = Math.min(allowed, this.#expectedBytes(wanted));
      const request = {
        stream: shard.stream,
        fromSeq: wanted.offset,
        limit: Math.min(pageRecordsMax, Math.ceil(allowed / this.#recordBytesOf(wanted, shard))),
        maxBytes: Math.max(pageBytesMin, allowed),
        ...asStored,
        // A replica here may answer, once it is as new as the shard was found to be.
        bound: { atLeastLsn: shard.lsn },
      };
      bytesLeft -= expected;
      const page =
        wanted.page ?? (await this.#parts.api.call('Read', request, { authorization, signal, deadlineUnixMs }));
      learn(wanted, shard, page);
      const partition = pack(wanted, page, allowed);
      bytesLeft += expected - partition.batches.reduce((sum, batch) => sum + batch.uncompressedBytes, 0);
      return partition;
    };
    await inParallel(ready, { width: readsAtOnce, signal }, async (wanted, _, index) => {
      const { shard } = wanted;
      if (shard === undefined || bytesLeft <= 0) return;
      try {
        loaded[index] = { wanted, stream: shard.stream, partition: await read(wanted, shard) };
      } catch (error) {
        fail(wanted, error);
      }
    });
    return loaded.filter((each) => each !== undefined);
  }

  /** Answers the memory that the records take. */
  async #transcode(loaded: readonly Loaded[], limits: Omit<FetchJob, 'partitions'>): Promise<number> {
    if (loaded.length === 0) return 0;
    const partitions = loaded.map(({ partition }) => partition);
    const { bytes, partitions: ranges } = await this.#parts.workers.run<FetchJob, KafkaBatches>(
      { name: 'kafka-fetch' },
      { partitions, ...limits },
      partitions.map(({ payloads }) => payloads.buffer),
    );
    if (this.#recordBytes.size >= sizesMax) this.#recordBytes.clear();
    ranges.forEach(({ start, end, recordCount, damage }, index) => {
      const { wanted, stream } = loaded[index] as Loaded;
      if (damage !== undefined) return this.#failDamaged(wanted, stream, new LogboomError('DATA_CORRUPT', damage));
      wanted.records = bytes.subarray(start, end);
      if (recordCount > 0) this.#recordBytes.set(stream, (end - start) / recordCount);
    });
    return bytes.buffer.byteLength;
  }

  /** The answer has no place for a message, and the client asks again without end. */
  #failDamaged(wanted: Wanted, stream: string, error: LogboomError): void {
    const { clock, logger } = this.#parts.environment;
    fail(wanted, error);
    if (clock.monotonicMs() < this.#nextLogMs) return;
    this.#nextLogMs = clock.monotonicMs() + damageLogMs;
    logger.error('a Kafka fetch met a damaged batch', { stream, seq: wanted.offset, error });
  }

  #expectedBytes(wanted: Wanted): number {
    const { shard, offset, bytesMax } = wanted;
    if (shard === undefined) return 0;
    return Math.max(1, Math.min(bytesMax, (shard.nextSeq - offset) * this.#recordBytesOf(wanted, shard)));
  }

  #recordBytesOf({ offset }: Wanted, shard: ShardState): number {
    const known = this.#recordBytes.get(shard.stream);
    return known ?? (usualCompression * storedBytesFrom(shard, offset)) / (shard.nextSeq - offset);
  }
}

interface Loaded {
  readonly wanted: Wanted;
  readonly stream: string;
  readonly partition: FetchedPartition;
}

/**
 * Copies the page's first batch, and those after it that seem to fit whole: the next fetch would decompress a cut one again. A
 * batch has all its records, also those behind the page's window.
 */
function pack({ offset, bytesMax }: Wanted, page: Page, allowed: number): FetchedPartition {
  const batches: FetchedBatch[] = [];
  const pieces: Uint8Array[] = [];
  let [end, bytes] = [0, 0];
  for (const { batch, windowOffset: skip, appendTimeUnixMs: appendTimeMs } of page.batches) {
    const payload = batch?.compressed ?? batch?.records;
    if (batch === undefined || payload === undefined) break;
    const { codec, recordCount, uncompressedBytes } = batch;
    bytes += uncompressedBytes * (1 - skip / recordCount);
    if (bytes > allowed && batches.length > 0) break;
    end += payload.length;
    pieces.push(payload);
    batches.push({ codec, uncompressedBytes, appendTimeMs, skip, end });
  }
  const payloads = Buffer.allocUnsafeSlow(end);
  pieces.forEach((piece, index) => payloads.set(piece, batches[index - 1]?.end ?? 0));
  return { offset, bytesMax, batches, payloads };
}
