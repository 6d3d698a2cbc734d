/** Reads the records of a fetch and has them transcoded, within the node's memory for reads. */
import { setImmediate } from 'node:timers/promises';
import { isLogboomError, LogboomError } from '../../../../lib/base/errors.js';
import { inParallel } from '../../../../lib/async/in-parallel.js';
import { Lanes } from '../../../../lib/async/lanes.js';
import { nextInteger } from '../../../../lib/base/ports/random.js';
import { Semaphore } from '../../../../lib/async/semaphore.js';
import { mib } from '../../../../lib/base/units.js';
import { freeBytes } from '../../../../lib/platform/free-bytes.js';
import { currentEpoch } from '../cluster/leader-epochs.js';
import { fail, storedBytesFrom, updateShardEnds, type PartitionFetch } from './long-poll.js';
import { SlowReads, type SlowShards } from './slow-reads.js';
import { asStored, type BatchPage } from './watches.js';
import type { Init } from '../../../../lib/proto/codec.js';
import type { ReadRequest } from '../../../../lib/proto/generated/logboom/v1/streams.js';
import type { KafkaCall, KafkaParts } from '../wire/handler.js';
import type { PrefetchCache } from './prefetch-cache.js';
import type { KafkaShardState } from './shards.js';
import type { FetchedBatch, FetchedPartition, FetchJob, KafkaBatches } from './to-kafka.js';

/** Clients allow 50 MiB. A smaller response costs them another round trip, but occupies a worker for less time. */
const responseBytesMax = 8 * mib;
/** A socket's buffers accept this much at once. */
const responseBytesMin = mib / 4;
/** A stored batch that is larger than its page is read twice. */
const pageBytesMin = mib;
const pageRecordsMax = 10_000;
const readsAtOnce = 8;
/** One read prefetches records for this many responses, if they fit into a page and there is memory to cache it. */
const responsesPerRead = 8;
/**
 * This is longer than an election. After it the response is sent with the other partitions, and the client retries this
 * one.
 */
export const shardTimeoutMs = 5000;
/** The compression ratio that is assumed until a shard's records have been seen. */
const usualCompression = 4;
const sizesMax = 20_000;
const damageLogMs = 60_000;
/** With this version of Fetch, a client declares that it can read zstd. */
const zstdVersion = 10;

export class RecordLoader {
  readonly #parts: KafkaParts;
  readonly #prefetched: PrefetchCache;
  readonly #loading: Lanes;
  readonly #sending: Semaphore;
  /**
   * The average size of each stream's records in its last response. Clients limit uncompressed bytes, but Read limits
   * stored bytes.
   */
  readonly #recordBytes = new Map<string, number>();
  readonly #slowShards: SlowShards = new WeakMap();
  #nextLogMs = -Infinity;

  constructor(parts: KafkaParts, prefetched: PrefetchCache) {
    const { inFlightBytes } = parts.configuration.read;
    this.#parts = parts;
    this.#prefetched = prefetched;
    // The limit on connections bounds the waiters, because each connection has one fetch at a time.
    this.#loading = new Lanes(parts.environment.clock, new Semaphore(inFlightBytes / 2));
    this.#sending = new Semaphore(inFlightBytes / 2);
  }

  /** Sets `records` or `failure` on the partitions that have new records, as far as the size limits allow. */
  async load(all: readonly PartitionFetch[], requestBytesMax: number, call: KafkaCall): Promise<void> {
    const ready = all.filter(({ shard, offset }) => shard !== undefined && shard.nextSeq > offset);
    if (ready.length === 0) return;
    // Not every client rotates its partitions, and the first ones would take the whole response every time.
    ready.push(...ready.splice(0, nextInteger(this.#parts.environment.random, ready.length)));
    const bytesMax = Math.max(1, Math.min(requestBytesMax, this.#responseBytesMax()));
    const firstBatchBytesMax = Math.min(requestBytesMax, responseBytesMax);
    const expectedBytes = ready.reduce((sum, wanted) => sum + this.#expectedBytes(wanted), 0);
    const { signal } = call.context;
    // A fetch that names one partition holds up no other.
    const slow = new SlowReads(
      this.#parts.environment.clock,
      all.length === 1 ? new WeakMap() : this.#slowShards,
      call,
    );
    const share = Math.max(pageBytesMin, Math.min(expectedBytes, bytesMax));
    try {
      const { result: bytes, release } = await this.#loading.run(share, signal, (stop) =>
        this.#records(ready, { bytesMax, firstBatchBytesMax, slow, signal: stop }, call),
      );
      try {
        if (bytes !== undefined) {
          // The memory for sending is acquired before that for loading is released, so that nothing more is loaded
          // while clients are slow to read their responses.
          call.afterSent(await this.#sending.acquire(bytes.buffer.byteLength, signal));
          call.afterSent(() => freeBytes(bytes));
        }
      } finally {
        release();
      }
      await slow.finish();
    } catch (error) {
      for (const wanted of ready) fail(wanted, error);
    }
  }

  /**
   * A consumer reads its socket only when it polls. Responses shrink as memory fills, so that a few busy consumers do
   * not hold all of it.
   */
  #responseBytesMax(): number {
    const free = this.#parts.configuration.read.inFlightBytes / 2 - this.#loading.quick.used - this.#sending.used;
    return Math.min(responseBytesMax, Math.max(responseBytesMin, Math.floor(free / 4)));
  }

  /** Returns the buffer of which the records of all partitions are views. */
  async #records(ready: readonly PartitionFetch[], attempt: Attempt, call: KafkaCall): Promise<Uint8Array | undefined> {
    const reserved: (() => void)[] = [];
    let loaded: Loaded[];
    let batches: KafkaBatches;
    try {
      loaded = await this.#readAll(ready, attempt, reserved, call);
      if (loaded.length === 0) return undefined;
      const partitions = loaded.map(({ partition }) => partition);
      const compresses = this.#parts.configuration.kafka.compressFetches && call.version >= zstdVersion;
      batches = await this.#parts.workers.run<FetchJob, KafkaBatches>(
        { name: 'kafka-fetch' },
        { partitions, bytesMax: attempt.bytesMax, firstBatchBytesMax: attempt.firstBatchBytesMax, compresses },
        partitions.map(({ payloads }) => payloads.buffer),
      );
    } finally {
      for (const release of reserved) release();
    }
    this.#handOut(loaded, batches, call);
    return batches.bytes;
  }

  /** @param reserved receives the functions that release the memory of prefetched pages */
  async #readAll(
    ready: readonly PartitionFetch[],
    { bytesMax, slow, signal }: Attempt,
    reserved: (() => void)[],
    call: KafkaCall,
  ): Promise<Loaded[]> {
    const { authorization } = call.context;
    const { clock } = this.#parts.environment;
    const context = { authorization, signal, deadlineUnixMs: clock.wallMs() + shardTimeoutMs, isForShardReader: true };
    const loaded: (Loaded | undefined)[] = [];
    let bytesLeft = bytesMax;
    const read = async (wanted: PartitionFetch, shard: KafkaShardState): Promise<Loaded | undefined> => {
      const allowed = Math.max(1, Math.min(wanted.bytesMax, bytesLeft));
      const send = (responses = 1): Promise<BatchPage> =>
        this.#parts.api.call('Read', this.#requestFor(wanted, shard, allowed, responses), context);
      const keep = (page: BatchPage): void => this.#prefetched.keep(call, shard, page, wanted.offset);
      if (wanted.page === undefined && slow.isSlow(shard.stream))
        return void slow.readInBackground(shard.stream, send, keep);
      const expected = Math.min(allowed, this.#expectedBytes(wanted));
      const isBehind = wanted.page === undefined && expected === allowed;
      const share = isBehind ? this.#prefetched.tryReserve(Math.max(pageBytesMin, allowed)) : undefined;
      if (share !== undefined) reserved.push(share);
      bytesLeft -= expected;
      const page =
        wanted.page ?? (await slow.read(shard.stream, send(share === undefined ? 1 : responsesPerRead), keep));
      if (page === undefined) return undefined;
      slow.noteRecords();
      const known = updateShardEnds(wanted, shard, page);
      const partition = pack(wanted, shard, page, allowed);
      bytesLeft += expected - partition.batches.reduce((sum, batch) => sum + batch.uncompressedBytes, 0);
      return { wanted, shard: known, page, partition };
    };
    await inParallel(ready, { width: readsAtOnce, signal, pause: setImmediate }, async (wanted, _, index) => {
      const { shard } = wanted;
      if (shard === undefined || bytesLeft <= 0) return;
      try {
        loaded[index] = await read(wanted, shard);
      } catch (error) {
        signal.throwIfAborted();
        if (isLogboomError(error, 'DATA_CORRUPT')) this.#failDamaged(wanted, shard.stream, error);
        else fail(wanted, error);
      }
    });
    return loaded.filter((each) => each !== undefined);
  }

  #requestFor(wanted: PartitionFetch, shard: KafkaShardState, allowed: number, responses: number): Init<ReadRequest> {
    return {
      stream: shard.stream,
      fromSeq: wanted.offset,
      limit: Math.min(pageRecordsMax, Math.ceil((responses * allowed) / this.#recordBytesOf(wanted, shard))),
      maxBytes: Math.max(pageBytesMin, allowed),
      ...asStored,
      // A local replica may serve the read once it has reached the LSN at which the shard's state was looked up.
      bound: { atLeastLsn: shard.lsn },
    };
  }

  #handOut(loaded: readonly Loaded[], { bytes, partitions: ranges }: KafkaBatches, call: KafkaCall): void {
    if (this.#recordBytes.size >= sizesMax) this.#recordBytes.clear();
    ranges.forEach(({ start, end, recordCount, offsetCount, uncompressedBytes, damage }, index) => {
      const { wanted, shard, page } = loaded[index] as Loaded;
      const { stream } = shard;
      if (damage !== undefined) return this.#failDamaged(wanted, stream, new LogboomError('DATA_CORRUPT', damage));
      wanted.records = bytes.subarray(start, end);
      this.#prefetched.keep(call, shard, page, wanted.offset + offsetCount);
      if (recordCount > 0) this.#recordBytes.set(stream, uncompressedBytes / recordCount);
    });
  }

  /** Logs the error, because the response has no field for a message, and the client retries indefinitely. */
  #failDamaged(wanted: PartitionFetch, stream: string, error: LogboomError): void {
    const { clock, logger } = this.#parts.environment;
    fail(wanted, error);
    if (clock.monotonicMs() < this.#nextLogMs) return;
    this.#nextLogMs = clock.monotonicMs() + damageLogMs;
    logger.error('Kafka fetch found a corrupt batch', { stream, seq: wanted.offset, error });
  }

  /** The estimate is rounded, because the limits of reads and the shares of memory derive from it. */
  #expectedBytes(wanted: PartitionFetch): number {
    const { shard, offset, bytesMax } = wanted;
    if (shard === undefined) return 0;
    return Math.max(1, Math.min(bytesMax, Math.ceil((shard.nextSeq - offset) * this.#recordBytesOf(wanted, shard))));
  }

  #recordBytesOf({ offset }: PartitionFetch, shard: KafkaShardState): number {
    const known = this.#recordBytes.get(shard.stream);
    return known ?? (usualCompression * storedBytesFrom(shard, offset)) / (shard.nextSeq - offset);
  }
}

interface Attempt extends Omit<FetchJob, 'partitions'> {
  readonly slow: SlowReads;
  /** This signal also aborts when the fetch must release its memory to others. The fetch is then loaded again. */
  readonly signal: AbortSignal;
}

interface Loaded {
  readonly wanted: PartitionFetch;
  readonly shard: KafkaShardState;
  readonly page: BatchPage;
  readonly partition: FetchedPartition;
}

/**
 * Copies the batch at the offset, and each following batch of which at least half seems to fit, because the next fetch
 * must decompress a partly sent batch again. A batch has all its records, including those outside the page's window.
 */
function pack(
  { offset, bytesMax }: PartitionFetch,
  shard: KafkaShardState,
  page: BatchPage,
  allowed: number,
): FetchedPartition {
  const batches: FetchedBatch[] = [];
  const pieces: Uint8Array[] = [];
  let end = 0;
  let bytes = 0;
  for (const { batch, firstSeq, appendTimeUnixMs: appendTimeMs } of page.batches) {
    const payload = batch?.compressed ?? batch?.records;
    if (batch === undefined || payload === undefined) break;
    const { codec, recordCount, uncompressedBytes } = batch;
    const skip = Math.max(0, offset - firstSeq);
    if (skip >= recordCount) continue;
    if (bytes + uncompressedBytes / 2 > allowed && batches.length > 0) break;
    bytes += uncompressedBytes * (1 - skip / recordCount);
    end += payload.length;
    pieces.push(payload);
    batches.push({ codec, recordCount, uncompressedBytes, appendTimeMs, skip, end });
  }
  const payloads = Buffer.allocUnsafeSlow(end);
  pieces.forEach((piece, index) => payloads.set(piece, batches[index - 1]?.end ?? 0));
  return {
    offset,
    leaderEpoch: currentEpoch(shard.leaderEpochs),
    bytesMax,
    omitsErased: shard.keepsAll,
    batches,
    payloads,
  };
}
