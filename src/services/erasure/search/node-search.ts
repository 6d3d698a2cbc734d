/** Finds the positions of an erasure with the pages of an ordinary log query, so that it covers exactly what a search shows. */
import { setImmediate } from 'node:timers/promises';
import { LogboomError, type Reason } from '../../../lib/base/errors.js';
import { formatCount } from '../../../lib/base/format.js';
import { ProtobufReader } from '../../../lib/base/protobuf.js';
import { auditTopic, shardName, topicOfStream } from '../../../lib/base/shards.js';
import type { Init } from '../../../lib/proto/codec.js';
import type { EraseRequest } from '../../../lib/proto/generated/logboom/v1/erasures.js';
import { Hit, type QueryResponse } from '../../../lib/proto/generated/logboom/v1/query.js';
import { methods } from '../../../lib/proto/methods.js';
import type { CallContext } from '../../../server/api/common/context.js';
import type { PassSharing } from '../../../server/api/common/pass-sharing.js';
import { anyone, type Caller } from '../../../server/auth/authenticator.js';
import type { QueryParts } from '../../query/common/parts.js';
import { parseInWorker } from '../../query/fan-out/plan.js';
import { selectedTopicsOf } from '../../query/fan-out/shard-listing.js';
import { decodeTailToken, encodeTailToken, type TailPosition } from '../../query/fan-out/tail-token.js';
import { limitReached, limits } from '../common/limits.js';
import type { ErasureSearch, ErasureMatches } from '../common/ports.js';
import { SeqSet } from './seq-set.js';

const samplesMax = 10;
const samplesBytesEnough = 1024 * 1024;
/** This query matches nothing, but lists the shards. */
const nothing = { query: '{}', startUnixNanos: '0', endUnixNanos: '0', allowMissingTopics: true };

export function nodeSearch(parts: QueryParts, pass: PassSharing): ErasureSearch {
  return {
    async topicsNamed({ query: text, topics, purgeOnly }, signal) {
      if (purgeOnly) return topics;
      const query = await parseInWorker(parts, text, signal);
      if (query.type === 'log') return topics.length > 0 ? topics : (selectedTopicsOf(query) ?? []);
      const message = 'An erasure takes a log query, such as {topic="web"} |= "secret", and no metric query.';
      throw new LogboomError('QUERY_INVALID', message);
    },
    async find(request, context) {
      const scope = request.scopeToken === '' ? undefined : decodeTailToken(request.scopeToken);
      const found = new Found(context.caller, scope);
      let [pageToken, tailToken]: [string, string?] = [''];
      do {
        // The search uses the node's pass, because the caller's token may lack the permission to read.
        await pass.share(context.signal);
        const searching = { ...context, authorization: pass.authorization, caller: readerFor(context.caller) };
        const last = await readPage(parts, { ...request, pageToken }, searching, found);
        tailToken ??= last.tailToken;
        pageToken = last.nextPageToken ?? '';
      } while (pageToken !== '');
      return found.within(decodeTailToken(tailToken ?? ''));
    },
  };
}

/** The rights on named topics were checked before. */
const readerFor = (caller: Caller): Caller => ({
  ...anyone,
  isUnlimited: false,
  mayOn: (stream) => topicOfStream(stream) !== auditTopic && caller.mayOn(stream, ['read', 'erase']),
});

/** Returns the page's last message. */
async function readPage(
  { services, configuration }: QueryParts,
  request: EraseRequest & { readonly pageToken: string },
  context: CallContext,
  found: Found,
): Promise<Init<QueryResponse>> {
  const { query, topics, startUnixNanos, endUnixNanos, allowMissingTopics, pageToken } = request;
  const what = request.purgeOnly ? nothing : { query, startUnixNanos, endUnixNanos, allowMissingTopics };
  const codec = methods.Query.request;
  const asked = codec.decode(codec.encode({ ...what, topics, pageToken, limit: configuration.query.hits }));
  let last: Init<QueryResponse> = {};
  const write = async (message: Init<QueryResponse> | Buffer): Promise<void> => {
    if (!Buffer.isBuffer(message)) return void (last = message);
    found.addAll(message);
    // A page has many messages, and this thread runs consensus.
    await setImmediate();
  };
  await services.methodsOf('QueryService').query(asked, { write }, { ...context, isForwarded: false });
  // Records that were deleted meanwhile need no position.
  const gap = last.gaps?.find(({ reason }) => reason !== 'RECORD_TRIMMED' && reason !== 'STREAM_NOT_FOUND');
  if (gap === undefined) return last;
  const message = `Nothing was erased, because topic ${JSON.stringify(gap.topic)} cannot be searched whole: ${gap.message}`;
  throw new LogboomError(gap.reason as Reason, message);
}

class Found {
  readonly #caller: Caller;
  readonly #scope: ReadonlyMap<string, TailPosition> | undefined;
  readonly #seqs = new Map<string, SeqSet>();
  readonly #samples: Hit[] = [];
  #samplesBytes = 0;
  #rangeCount = 0;

  constructor(caller: Caller, scope: readonly TailPosition[] | undefined) {
    this.#caller = caller;
    this.#scope = scope && new Map(scope.map((end) => [end.stream, end]));
  }

  /** Adds the hits of an encoded QueryResponse. Except for samples, only their positions are decoded. */
  addAll(message: Uint8Array): void {
    for (const fields = new ProtobufReader(message); fields.next();) {
      if (fields.field === 2) this.#add(fields.bytes());
      else fields.skip();
    }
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
    return {
      shards: ends.map(({ stream, epoch }) => ({ stream, epoch, ranges: ranges.get(stream) ?? [] })),
      samples: this.#samples,
      scopeToken: encodeTailToken(ends),
    };
  }

  #add(hit: Uint8Array): void {
    let [topic, shard, seq] = ['', 0, 0];
    for (const fields = new ProtobufReader(hit); fields.next();) {
      if (fields.field === 1) topic = fields.string();
      else if (fields.field === 2) shard = fields.uint32();
      else if (fields.field === 3) seq = fields.uint64();
      else fields.skip();
    }
    const stream = shardName(topic, shard);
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
        'Erase a shorter time range at a time, or delete the topic and purge it.',
      limits.rangesMax,
    );
  }
}
