/**
 * Stores writes to one topic together: one decoder parses them, and they share batches. Each write still gets its own
 * result.
 */
import { setMaxListeners } from 'node:events';
import { abortWatchers } from '../../lib/async/abort.js';
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { shardName } from '../../lib/base/shards.js';
import { freeBytes } from '../../lib/platform/free-bytes.js';
import { callerCancelled } from '../../server/api/for-protocols.js';
import { isTransient } from './errors.js';
import { GroupAppends, type GroupAppendsParts } from './group-appends.js';
import { RepeatCheck, type RepeatCheckParts } from './repeat-check.js';
import type { InlineDecoder } from './inline-decoder.js';
import type { Semaphore } from '../../lib/async/semaphore.js';
import type { EncodedBatch } from './batch-maker.js';
import type { DecodedGroup, DecodedRequest, DecodeJob, RequestJob } from './group-decoder.js';
import type { BatchesOfShard, GroupBatch } from './group-batches.js';
import type { IngestProducer, Write } from './write.js';

export interface WriteGroupParts extends Omit<RepeatCheckParts, 'environment'>, GroupAppendsParts {
  readonly inlineDecoder: Pick<InlineDecoder, 'decode'>;
  /** The memory for batches that are larger than their bodies. */
  readonly growth: Semaphore;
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

/** Controllers that have not aborted are used again, because a new signal costs a tenth of a small push. */
const spareControllers: AbortController[] = [];
const spareControllersMax = 256;

function newController(): AbortController {
  const controller = new AbortController();
  // The appends to all shards of a topic listen to this signal.
  setMaxListeners(0, controller.signal);
  return controller;
}

export class WriteGroup {
  readonly #parts: WriteGroupParts;
  /**
   * The writes that are neither settled nor passed on. The memory budget does not count other writes, so the group
   * keeps no reference to them.
   */
  readonly #writes = new Set<Write>();
  /** This controller aborts when the sink stops, or when all senders have left. */
  readonly #ended = spareControllers.pop() ?? newController();
  readonly #members: (Member | undefined)[] = [];
  readonly #appends: GroupAppends;
  #repeatCheck: RepeatCheck | undefined;

  /** @param writes must have the same topic, token, holder, routing and plan */
  constructor(parts: WriteGroupParts, writes: readonly Write[]) {
    this.#parts = parts;
    this.#appends = new GroupAppends(parts, this.#ended.signal);
    const onLeft = (): void => this.#endIfAllLeft();
    for (const write of writes) {
      const { signal } = write.context;
      if (signal?.aborted) write.reject(signal.reason);
      else this.#writes.add(write);
      write.onLeft = onLeft;
    }
  }

  /**
   * Resolves when every write is settled or passed on, and never rejects.
   *
   * @param releasePermit is called when the worker is free, and the batches have their memory
   */
  async run(releasePermit: () => void): Promise<void> {
    const [first] = this.#writes;
    if (first === undefined) return releasePermit();
    const { stop, growth } = this.#parts;
    const onStop = (): void => this.#ended.abort(stop.reason);
    const stopWatchers = abortWatchers(stop).add(onStop);
    if (stop.aborted) onStop();
    let release: (() => void) | undefined;
    try {
      let shards: readonly BatchesOfShard[];
      try {
        // A small group awaits nothing before its append, so the groups of one moment share a write of the WAL.
        const decoding = this.#decode(first);
        shards = decoding instanceof Promise ? await decoding : decoding;
        const bytes = this.#growthOf(shards);
        if (bytes > 0) release = growth.tryAcquire(bytes) ?? (await growth.acquire(bytes, this.#ended.signal));
      } finally {
        releasePermit();
      }
      const appends = shards.map((shard) => this.#appendAll(first, shard));
      await (appends.length === 1 ? appends[0] : Promise.all(appends));
      // An append that was given up may still wait to be proposed, which the signal prevents.
      if (this.#appends.hasFailed) this.#ended.abort(callerCancelled);
      if (!this.#ended.signal.aborted && spareControllers.length < spareControllersMax)
        spareControllers.push(this.#ended);
    } catch (error) {
      for (const write of this.#writes) write.reject(error);
    } finally {
      release?.();
      stopWatchers.delete(onStop);
    }
  }

  #decode(first: Write): readonly BatchesOfShard[] | Promise<readonly BatchesOfShard[]> {
    const { environment, inlineDecoder } = this.#parts;
    const writes = [...this.#writes];
    // The shard is random, because a counter shared by all topics would give alternating senders the same shards every
    // time.
    const drawnShard = environment.random.nextUint32();
    const requests = writes.map((write) => jobOf(write, (write.defaultShard ??= drawnShard)));
    const small = inlineDecoder.decode(writes, requests);
    if (small !== undefined) return this.#enroll(first, writes, small);
    return this.#runTask(first, writes, requests).then(
      (decoded) => this.#enroll(first, writes, decoded),
      (error: unknown) => {
        if (writes.length === 1 || this.#ended.signal.aborted) throw error;
        // Each write is retried alone, so that only the one that killed or stalled the worker fails.
        for (const write of writes) this.#passOn([write]);
        return [];
      },
    );
  }

  /** Settles the writes that need no append, passes on those that were not decoded, and makes members of the others. */
  #enroll(first: Write, writes: readonly Write[], decoded: DecodedGroup): readonly BatchesOfShard[] {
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
  async #runTask(first: Write, writes: readonly Write[], requests: readonly RequestJob[]): Promise<DecodedGroup> {
    const { workers, limits, environment } = this.#parts;
    const { routing, plan } = first;
    const isMoved = writes.length === 1 && first.body.isOwned;
    const body = isMoved ? first.body.bytes : joined(writes);
    const late = writes.length > 1 ? new AbortController() : undefined;
    const timer = late && environment.clock.setTimer(decodeTimeoutMs, () => late.abort());
    const job = { body, requests, limits, routing, plan };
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
  #growthOf(shards: readonly BatchesOfShard[]): number {
    let bytes = 0;
    for (const { batches } of shards) for (const { compressed } of batches) bytes += compressed.length;
    for (const member of this.#members) bytes -= member?.batchesLeft ? member.write.body.bytes.length : 0;
    return bytes;
  }

  /** Appends one batch at a time, so that a retry cannot reorder the batches. */
  async #appendAll(first: Write, { shard, batches }: BatchesOfShard): Promise<void> {
    let { producer } = first;
    let failed: { readonly error: unknown; readonly batch: GroupBatch } | undefined;
    for (let batch = batches.shift(); batch !== undefined; batch = batches.shift()) {
      // After a fault of the node nothing more is tried. After a refusal, only the rest of that request is left out.
      if (failed !== undefined && !isTransient(failed.error) && failed.batch.requests[0] !== batch.requests[0])
        failed = undefined;
      let repeated = 0;
      try {
        if (failed === undefined && producer === undefined) await this.#append(first, shard, batch, undefined);
        else if (failed === undefined)
          repeated = await this.#appendOnce(first, shard, batch, producer as IngestProducer);
      } catch (error) {
        failed = { error, batch };
      }
      producer &&= { ...producer, firstRecordNumber: producer.firstRecordNumber + batch.recordCount };
      const isDoubtful = failed !== undefined && batch.requests.length > 1 && mayBlameOne(failed.error);
      for (const member of this.#membersOf(batch)) {
        if (isDoubtful) (member.doubtfulShards ??= new Set()).add(shard);
        else member.failure ??= failed;
        member.repeated += repeated;
        member.batchesLeft -= 1;
        if (member.batchesLeft === 0) this.#settle(member);
      }
    }
  }

  /** Returns how many of the records the producer had stored before. A producer's write is alone in its group. */
  async #appendOnce(write: Write, shard: number, batch: EncodedBatch, producer: IngestProducer): Promise<number> {
    try {
      return (await this.#append(write, shard, batch, producer)) ? batch.recordCount : 0;
    } catch (error) {
      this.#repeatCheck ??= new RepeatCheck(this.#parts, {
        stream: shardName(write.topic, shard),
        takenTimes: this.#members[0]?.decoded.takenTimes,
        signal: this.#ended.signal,
      });
      const { storedCount, rest } = await this.#repeatCheck.recognize(error, batch, producer);
      const firstRecordNumber = producer.firstRecordNumber + storedCount;
      return storedCount + (rest ? await this.#appendOnce(write, shard, rest, { ...producer, firstRecordNumber }) : 0);
    }
  }

  /** Returns whether the producer had stored the batch before. */
  #append(write: Write, shard: number, batch: EncodedBatch, producer: IngestProducer | undefined): Promise<boolean> {
    let deadlineUnixMs = 0;
    for (const { context } of this.#writes)
      deadlineUnixMs = Math.max(deadlineUnixMs, context.deadlineUnixMs ?? Infinity);
    return this.#appends.append(write, { shard, batch, producer }, deadlineUnixMs);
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
  const { mode, zone, given, nowMs } = timing;
  return {
    format: format.name,
    options,
    bodyBytes: body.bytes.length,
    encodings,
    defaultShard,
    mode,
    zone,
    given,
    nowMs,
  };
}

/** The writes keep their bodies, which they need again if the worker fails. */
function joined(writes: readonly Write[]): Uint8Array {
  const all = Buffer.allocUnsafeSlow(writes.reduce((sum, { body }) => sum + body.bytes.length, 0));
  let at = 0;
  for (const { body } of writes) {
    all.set(body.bytes, at);
    at += body.bytes.length;
  }
  return all;
}
