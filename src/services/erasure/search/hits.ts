/** Collects the hits of an erasure's searches. Except for samples, only their positions are decoded. */
import { LogboomError } from '../../../lib/base/errors.js';
import { formatCount } from '../../../lib/base/format.js';
import { ProtobufReader } from '../../../lib/base/protobuf.js';
import { firstIndexWhere } from '../../../lib/base/binary-search.js';
import { shardName, topicOfStream } from '../../../lib/base/shards.js';
import type { OtherRecords } from '../../../lib/proto/generated/logboom/v1/erasures.js';
import { Hit } from '../../../lib/proto/generated/logboom/v1/query.js';
import type { Caller } from '../../../server/auth/authenticator.js';
import { encodeTailToken, type TailPosition } from '../../query/for-services.js';
import { limitReached, limits } from '../common/limits.js';
import type { ErasureMatches, ShardPositions } from '../common/ports.js';

const samplesMax = 10;
const samplesBytesEnough = 1024 * 1024;

export interface HitSink {
  /** Adds the hits of an encoded QueryResponse. */
  addAll(message: Uint8Array): void;
  /** Whether no further page is needed. */
  readonly isFull?: boolean;
}

function* hitsOf(message: Uint8Array): Generator<Uint8Array> {
  for (const fields = new ProtobufReader(message); fields.next();) {
    if (fields.field === 2) yield fields.bytes();
    else fields.skip();
  }
}

function positionOf(hit: Uint8Array): { readonly topic: string; readonly stream: string; readonly seq: number } {
  let topic = '';
  let shard = 0;
  let seq = 0;
  for (const fields = new ProtobufReader(hit); fields.next();) {
    if (fields.field === 1) topic = fields.string();
    else if (fields.field === 2) shard = fields.uint32();
    else if (fields.field === 3) seq = fields.uint64();
    else fields.skip();
  }
  return { topic, stream: shardName(topic, shard), seq };
}

/** The matches of an erasure. */
export class Found implements HitSink {
  readonly #caller: Caller;
  readonly #scope: ReadonlyMap<string, TailPosition> | undefined;
  readonly #isSpared: (topic: string) => boolean;
  /** Each topic is judged once, so that a change during the search cannot split its matches. */
  readonly #verdicts = new Map<string, boolean>();
  readonly #seqs = new Map<string, SeqSet>();
  readonly #sparedWithMatches = new Set<string>();
  readonly #samples: Hit[] = [];
  #samplesBytes = 0;
  #rangeCount = 0;

  constructor(caller: Caller, scope: readonly TailPosition[] | undefined, isSpared: (topic: string) => boolean) {
    this.#caller = caller;
    this.#isSpared = isSpared;
    this.#scope = scope && new Map(scope.map((end) => [end.stream, end]));
  }

  addAll(message: Uint8Array): void {
    for (const hit of hitsOf(message)) this.#add(hit);
    if (this.#rangeCount > 2 * limits.rangesMax) this.#join();
  }

  /** @param searched the shards with their ends */
  within(searched: readonly TailPosition[]): ErasureMatches {
    const ranges = this.#join();
    const ends = searched.flatMap((end) => {
      const seen = this.#scope === undefined ? end : this.#scope.get(end.stream);
      if (seen === undefined || seen.epoch === end.epoch) return seen ?? [];
      const message = `Stream ${JSON.stringify(end.stream)} was restored or created again since the dry run. Nothing was erased: ask again.`;
      throw new LogboomError('STREAM_EPOCH_MISMATCH', message, { facts: { stream_epoch: end.epoch } });
    });
    // A caller who may not read a topic must not learn whether it has a match.
    const unreadable = searched
      .filter(({ seq }) => seq > 0)
      .map(({ stream }) => topicOfStream(stream))
      .filter((topic) => !this.#caller.mayOn(topic, ['read']) && this.#spares(topic));
    return {
      spared: [...new Set([...this.#sparedWithMatches, ...unreadable])].toSorted(),
      shards: ends.map(({ stream, epoch }) => ({ stream, epoch, ranges: ranges.get(stream) ?? [] })),
      samples: this.#samples,
      scopeToken: encodeTailToken(ends),
    };
  }

  #spares(topic: string): boolean {
    const isSpared = this.#verdicts.get(topic) ?? this.#isSpared(topic);
    this.#verdicts.set(topic, isSpared);
    return isSpared;
  }

  #add(hit: Uint8Array): void {
    const { topic, stream, seq } = positionOf(hit);
    if (this.#spares(topic)) return void this.#sparedWithMatches.add(topic);
    if (this.#scope !== undefined && seq >= (this.#scope.get(stream)?.seq ?? 0)) return;
    const seqs = this.#seqs.get(stream) ?? new SeqSet();
    this.#seqs.set(stream, seqs);
    this.#rangeCount -= seqs.rangeCount;
    seqs.add(seq);
    this.#rangeCount += seqs.rangeCount;
    const hasCapacity = this.#samples.length < samplesMax && this.#samplesBytes < samplesBytesEnough;
    if (!hasCapacity || !this.#caller.mayOn(topic, ['read'])) return;
    this.#samples.push(Hit.decode(Buffer.from(hit)));
    this.#samplesBytes += hit.length;
  }

  #join(): Map<string, number[]> {
    const ranges = new Map([...this.#seqs].map(([stream, seqs]) => [stream, seqs.join()]));
    this.#rangeCount = [...this.#seqs.values()].reduce((sum, { rangeCount }) => sum + rangeCount, 0);
    if (this.#rangeCount <= limits.rangesMax) return ranges;
    throw limitReached(
      `The matches are in more than ${formatCount(limits.rangesMax)} separate places, and nothing was erased. ` +
        'Choose a shorter time range, or delete the topic and purge it.',
      limits.rangesMax,
    );
  }
}

/** Counts the hits that are no matches of the erasure, in the topics that the caller may read. */
export class Others implements HitSink {
  hasFailed = false;
  readonly #caller: Caller;
  readonly #matches: ReadonlyMap<string, readonly number[]>;
  #records = 0;

  constructor(caller: Caller, matches: readonly ShardPositions[]) {
    this.#caller = caller;
    this.#matches = new Map(matches.map(({ stream, ranges }) => [stream, ranges]));
  }

  get isFull(): boolean {
    return this.#records >= limits.othersMax;
  }

  get count(): OtherRecords | undefined {
    const isIncomplete = this.isFull || this.hasFailed;
    return this.#records > 0 || isIncomplete ? { records: this.#records, isIncomplete } : undefined;
  }

  addAll(message: Uint8Array): void {
    for (const hit of hitsOf(message)) {
      if (this.isFull) return;
      const { topic, stream, seq } = positionOf(hit);
      if (!isInRanges(this.#matches.get(stream) ?? [], seq) && this.#caller.mayOn(topic, ['read'])) this.#records += 1;
    }
  }
}

/**
 * Collects the seqs of one shard's matches as ranges. Each seq arrives once, in the order of event time, which is
 * mostly that of the seqs.
 */
class SeqSet {
  #froms: number[] = [];
  #tos: number[] = [];

  /** The count is an upper bound until `join` has merged adjacent ranges. */
  get rangeCount(): number {
    return this.#froms.length;
  }

  add(seq: number): void {
    const last = this.#froms.length - 1;
    if (this.#tos[last] === seq) this.#tos[last] = seq + 1;
    else {
      this.#froms.push(seq);
      this.#tos.push(seq + 1);
    }
  }

  /** Merges adjacent ranges, and returns them in the form of `ShardPositions.ranges`. */
  join(): number[] {
    // The ranges do not overlap, so their beginnings and their ends have the same order.
    const froms = Float64Array.from(this.#froms).sort();
    const tos = Float64Array.from(this.#tos).sort();
    const ranges: number[] = [];
    for (const [at, from] of froms.entries()) {
      if (ranges.at(-1) === from) ranges.pop();
      else ranges.push(from);
      ranges.push(tos[at] as number);
    }
    this.#froms = ranges.filter((_, at) => at % 2 === 0);
    this.#tos = ranges.filter((_, at) => at % 2 === 1);
    return ranges;
  }
}

/** @param ranges in the form of `ShardPositions.ranges` */
function isInRanges(ranges: readonly number[], seq: number): boolean {
  return firstIndexWhere(ranges.length, (at) => (ranges[at] as number) > seq) % 2 === 1;
}
