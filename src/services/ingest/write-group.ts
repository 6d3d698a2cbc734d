/**
 * Stores writes to one topic together: one task parses them, and they share batches. Each write still gets its own
 * result.
 */
import { setMaxListeners } from 'node:events';
import { linkAbort } from '../../lib/async/abort.js';
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { Codec } from '../../lib/base/ports/compressor.js';
import { asBuffer } from '../../lib/base/byte-buffer.js';
import { shardName } from '../../lib/base/shards.js';
import { freeBytes } from '../../lib/platform/free-bytes.js';
import { isRateLimited, isTransient } from './errors.js';
import { retrying, type RetryParts } from './retrying.js';
import type { Api, RequestContext } from '../../server/api/api.js';
import type { Semaphore } from '../../lib/async/semaphore.js';
import type { Workers } from '../../lib/platform/worker-pool.js';
import type { DecodedGroup, DecodedRequest, DecodeJob, RequestJob } from './decode-task.js';
import type { BatchesOfShard, GroupBatch } from './group-batches.js';
import type { IngestLimits } from './limits.js';
import type { IngestProducer, Write } from './write.js';

export interface WriteGroupParts extends RetryParts {
  readonly api: Api;
  readonly workers: Workers;
  readonly limits: IngestLimits;
  /** The memory for batches that are larger than their bodies. */
  readonly growth: Semaphore;
  /** Whether other senders wait for the memory that a write keeps while it is retried. */
  readonly isMemoryAwaited: () => boolean;
  /** Takes the writes that this group gives up, and sends them as a new group. */
  readonly sendAgain: (writes: readonly Write[]) => void;
}

/** A write that is decoded, and waits for its batches. */
interface Member {
  readonly place: number;
  readonly write: Write;
  readonly decoded: DecodedRequest;
  batchesLeft: number;
  repeated: number;
  failure?: { readonly error: unknown } | undefined;
  /** The shards that refused a batch which this write shared with others. Another write may be at fault there. */
  doubtfulShards?: Set<number>;
}

/**
 * Decoding a group takes milliseconds. If it takes this long, one request is stalling the worker, and the others must
 * not wait for it.
 */
const decodeTimeoutMs = 3000;

export class WriteGroup {
  readonly #parts: WriteGroupParts;
  /**
   * The writes that are neither settled nor passed on. The memory budget does not count other writes, so the group
   * keeps no reference to them.
   */
  readonly #writes = new Set<Write>();
  /** This controller aborts when the sink stops, or when all senders have left. */
  readonly #ended = new AbortController();
  readonly #members: (Member | undefined)[] = [];
  /** The number of appends that are stored, or may be. */
  #appendCount = 0;
  /** The refusal by a rate limit at which the group gave up. No append follows it. */
  #refusal: LogboomError | undefined;

  /** @param writes must have the same topic, token and routing */
  constructor(parts: WriteGroupParts, writes: readonly Write[]) {
    this.#parts = parts;
    const onLeft = (): void => this.#endIfAllLeft();
    for (const write of writes) {
      const { signal } = write.context;
      if (signal?.aborted) write.reject(signal.reason);
      else this.#writes.add(write);
      write.onLeft = onLeft;
    }
    // The appends to all shards of a topic listen to this signal.
    setMaxListeners(0, this.#ended.signal);
  }

  /**
   * Resolves when every write is settled or passed on, and never rejects.
   *
   * @param releasePermit is called when the worker is free, and the batches have their memory
   */
  async run(releasePermit: () => void): Promise<void> {
    const [first] = this.#writes;
    if (first === undefined) return releasePermit();
    const unlink = linkAbort(this.#ended, this.#parts.stop);
    let release: (() => void) | undefined;
    try {
      let shards: readonly BatchesOfShard[];
      try {
        shards = await this.#decode(first);
        release = await this.#reserveGrowth(shards);
      } finally {
        releasePermit();
      }
      await Promise.all(shards.map((shard) => this.#appendAll(first, shard)));
    } catch (error) {
      for (const write of this.#writes) write.reject(error);
    } finally {
      release?.();
      unlink();
    }
  }

  /** Settles the writes that need no append, passes on those that were not decoded, and makes members of the others. */
  async #decode(first: Write): Promise<readonly BatchesOfShard[]> {
    const writes = [...this.#writes];
    let decoded: DecodedGroup;
    try {
      decoded = await this.#runTask(first, writes);
    } catch (error) {
      if (writes.length === 1 || this.#ended.signal.aborted) throw error;
      // Each write is retried alone, so that only the one that killed or stalled the worker fails.
      for (const write of writes) this.#passOn([write]);
      return [];
    }
    const { outcomes } = decoded;
    if (outcomes.length < writes.length) this.#passOn(writes.slice(outcomes.length));
    const shards = decoded.shards.filter(({ shard }) => first.onlyShards?.has(shard) ?? true);
    outcomes.forEach((outcome, place) => {
      const write = writes[place] as Write;
      if ('refusal' in outcome) {
        const { reason, message, facts } = outcome.refusal;
        this.#writes.delete(write);
        return write.reject(new LogboomError(reason, message, { facts }));
      }
      this.#members[place] = { place, write, decoded: outcome, batchesLeft: 0, repeated: 0 };
    });
    for (const { batches } of shards)
      for (const batch of batches) for (const member of this.#membersOf(batch)) member.batchesLeft += 1;
    for (const member of this.#members) if (member?.batchesLeft === 0) this.#settle(member);
    return shards;
  }

  /**
   * The task is awaited even when the senders have left: a body counts against its reservation until a worker has taken
   * it.
   */
  async #runTask(first: Write, writes: readonly Write[]): Promise<DecodedGroup> {
    const { workers, limits, environment } = this.#parts;
    const { routing } = first;
    // The shard is random, because a counter shared by all topics would give alternating senders the same shards every
    // time.
    const drawnShard = environment.random.nextUint32() % routing.shardCount;
    const requests = writes.map((write) => jobOf(write, (write.defaultShard ??= drawnShard)));
    const isMoved = writes.length === 1 && first.body.isOwned;
    const body = isMoved ? first.body.bytes : joined(writes);
    const late = writes.length > 1 ? new AbortController() : undefined;
    const timer = late && environment.clock.setTimer(decodeTimeoutMs, () => late.abort());
    const job = { body, requests, limits, routing };
    const decoded = await workers
      .run<DecodeJob, DecodedGroup>({ name: 'decode' }, job, [body.buffer as ArrayBuffer], late?.signal)
      .finally(() => timer?.cancel());
    if (isMoved) first.body.bytes = decoded.body;
    else freeBytes(decoded.body);
    return decoded;
  }

  /**
   * Bodies that were compressed better than their batches are need more memory than they have reserved. The group keeps
   * its worker permit until it has that memory, so that no further bodies are decoded meanwhile.
   */
  #reserveGrowth(shards: readonly BatchesOfShard[]): Promise<() => void> | undefined {
    let bytes = 0;
    for (const { batches } of shards) for (const { compressed } of batches) bytes += compressed.length;
    for (const member of this.#members) bytes -= member?.batchesLeft ? member.write.body.bytes.length : 0;
    return bytes > 0 ? this.#parts.growth.acquire(bytes, this.#ended.signal) : undefined;
  }

  /** Appends one batch at a time, so that a retry cannot reorder the batches. */
  async #appendAll(first: Write, { shard, batches }: BatchesOfShard): Promise<void> {
    let { producer } = first;
    let failed: { readonly error: unknown; readonly batch: GroupBatch } | undefined;
    for (let batch = batches.shift(); batch !== undefined; batch = batches.shift()) {
      // After a fault of the node nothing more is tried. After a refusal, only the rest of that request is left out.
      if (failed !== undefined && !isTransient(failed.error) && failed.batch.requests[0] !== batch.requests[0])
        failed = undefined;
      let isRepeated = false;
      try {
        if (failed === undefined) isRepeated = await this.#append(first, shard, batch, producer);
      } catch (error) {
        failed = { error, batch };
      }
      producer &&= { ...producer, firstRecordNumber: producer.firstRecordNumber + batch.recordCount };
      const isDoubtful = failed !== undefined && batch.requests.length > 1 && mayBlameOne(failed.error);
      for (const member of this.#membersOf(batch)) {
        if (isDoubtful) (member.doubtfulShards ??= new Set()).add(shard);
        else member.failure ??= failed;
        if (isRepeated) member.repeated += batch.recordCount;
        member.batchesLeft -= 1;
        if (member.batchesLeft === 0) this.#settle(member);
      }
    }
  }

  /** Returns whether the producer had stored the batch before. */
  async #append(
    { topic, routing, context: { authorization }, onThrottled }: Write,
    shard: number,
    { recordCount, uncompressedBytes, compressed, contentCrc }: GroupBatch,
    producer: IngestProducer | undefined,
  ): Promise<boolean> {
    const codec = routing.hasLabelCodec ? Codec.zstdLabels : Codec.zstd;
    const batch = { codec, recordCount, uncompressedBytes, compressed: asBuffer(compressed) };
    const request = { stream: shardName(topic, shard), batch, producer, paced: true };
    let deadlineUnixMs = 0;
    for (const write of this.#writes)
      deadlineUnixMs = Math.max(deadlineUnixMs, write.context.deadlineUnixMs ?? Infinity);
    const context: RequestContext = {
      authorization,
      signal: this.#ended.signal,
      deadlineUnixMs,
      ownBatch: { contentCrc },
    };
    const send = async (attempt: RequestContext): Promise<{ repeated: boolean; throttleMs?: number | undefined }> => {
      if (this.#refusal !== undefined) throw this.#refusal;
      this.#appendCount += 1;
      return this.#parts.api.call('Append', request, attempt).catch((error: unknown) => {
        if (!isRateLimited(error)) throw error;
        // The debt is beyond the leader's credit. Later requests then wait, or are refused, before they take memory.
        onThrottled(error.retryAfterMs ?? 0);
        this.#appendCount -= 1;
        // Once a part is stored, the group keeps its memory and tries on, because senders would send that part again.
        if (this.#appendCount === 0 && this.#parts.isMemoryAwaited()) this.#refusal = error;
        throw error;
      });
    };
    const stored = await retrying(this.#parts, context, send, () => this.#refusal !== undefined);
    if (stored.throttleMs) onThrottled(stored.throttleMs);
    return stored.repeated;
  }

  #membersOf({ requests }: GroupBatch): Member[] {
    return requests.map((place) => this.#members[place] as Member);
  }

  #settle({ place, write, decoded, repeated, failure, doubtfulShards }: Member): void {
    this.#members[place] = undefined;
    this.#writes.delete(write);
    this.#endIfAllLeft();
    if (failure !== undefined) return write.reject(failure.error);
    if (doubtfulShards === undefined) return write.resolve(decoded, repeated);
    write.onlyShards = doubtfulShards;
    this.#passOn([write]);
  }

  #passOn(writes: readonly Write[]): void {
    for (const write of writes) this.#writes.delete(write);
    this.#parts.sendAgain(writes);
  }

  #endIfAllLeft(): void {
    let reason: unknown;
    for (const { context } of this.#writes) {
      if (context.signal?.aborted !== true) return;
      reason ??= context.signal.reason;
    }
    if (this.#writes.size > 0) this.#ended.abort(reason);
  }
}

/** A leader with lower limits than this node's refuses a whole batch for one record, or for its size. */
function mayBlameOne(error: unknown): boolean {
  if (!isLogboomError(error) || isTransient(error)) return false;
  // Revoking a token fails an append that may still be stored, so such an append must not be sent again.
  return error.reason !== 'STREAM_NOT_FOUND' && error.facts['outcome'] !== 'unknown';
}

function jobOf({ format, options, body, encodings, timing }: Write, defaultShard: number): RequestJob {
  const { mode, zone, nowMs } = timing;
  return { format, options, bodyBytes: body.bytes.length, encodings, defaultShard, mode, zone, nowMs };
}

/** The writes keep their bodies, which they need again if the worker fails. */
function joined(writes: readonly Write[]): Uint8Array {
  const all = new Uint8Array(writes.reduce((sum, { body }) => sum + body.bytes.length, 0));
  let at = 0;
  for (const { body } of writes) {
    all.set(body.bytes, at);
    at += body.bytes.length;
  }
  return all;
}
