/** Implements GetSourceContext. Nearby records are searched as a group, so that their pages are read once. */
import { refuseShardName, type CallContext, type ServiceMethods } from '../../../server/api/index.js';
import { orAborted } from '../../../lib/async/abort.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import { shardName, topicShardsMax } from '../../../lib/base/shards.js';
import type { TaskName } from '../../../lib/platform/worker-pool.js';
import type { GetSourceContextRequest } from '../../../lib/proto/generated/logboom/v1/query.js';
import { PageEnd } from '../../../lib/proto/generated/logboom/v1/streams.js';
import { methods, type ResponseOf } from '../../../lib/proto/methods.js';
import { readLimits, type Direction } from '../../../core/streams/index.js';
import { limitExceeded } from '../common/errors.js';
import { encodeHits, inMessages, resultMessageBytes } from '../common/messages.js';
import type { QueryParts } from '../common/parts.js';
import { isInRepository } from '../fan-out/open-shard.js';
import { withTimeLimit } from '../fan-out/time-limit.js';
import type * as inWorker from './neighbours-task.js';
import { acceptCodecs, noSource, onBehalfOf, sliceOf } from './pages.js';

const neighboursTask: TaskName<typeof inWorker.neighboursTask> = { name: 'neighbours' };

const seqsMax = 1000;
const sideMax = 5000;
/** The maximum number of records in all contexts of one group. */
const groupRecordsMax = 4000;
/** The stored size of the first page, which is small because most neighbours are near. Later pages are larger. */
const firstPageBytes = 256 * 1024;

type Page = ResponseOf<'Read'>;
type Start = Readonly<({ fromSeq: number } | { pageToken: string }) & { maxBytes: number }>;

/** The context of one record while it is being collected. */
interface Context {
  readonly seq: number;
  source: string | undefined;
  /** `forward` has the record itself and those after it; `backward` has those before it, nearest first. */
  readonly seqs: Record<Direction, number[]>;
  truncated: boolean;
}

export function sourceContexts(parts: QueryParts): ServiceMethods<'QueryService'>['getSourceContext'] {
  const { concurrent, waiting, resultBytes } = parts.configuration.query;
  const limit = { max: waiting, setting: 'query.waiting', what: 'searches for context' };
  const localPermits = new Semaphore(concurrent, limit);
  const remotePermits = new Semaphore(concurrent, limit);
  return async (request, sink, context) => {
    requireValid(request);
    const send = async (seqs: readonly number[]): Promise<void> => {
      const fits = await withTimeLimit(parts, context, async (call) => {
        const isRemote = isInRepository(parts, shardName(request.topic, request.shard), Math.min(...seqs));
        const release = await (isRemote ? remotePermits : localPermits).acquire(1, call.signal);
        try {
          const search = new GroupSearch(parts, request, call, seqs);
          if (!(await search.run())) return false;
          for (const message of search.messages()) await orAborted(sink.write(message), call.signal);
          return true;
        } finally {
          release();
        }
      });
      if (fits) return;
      if (seqs.length === 1) {
        const problem = `The context of seq ${seqs.join()} has too many bytes`;
        throw limitExceeded('query.resultBytes', resultBytes, problem, 'Ask for fewer records around it.');
      }
      await send(seqs.slice(0, seqs.length >> 1));
      await send(seqs.slice(seqs.length >> 1));
    };
    for (const seqs of groupsOf(request)) await send(seqs);
  };
}

function requireValid({ topic, shard, seqs, before, after }: GetSourceContextRequest): void {
  refuseShardName(topic);
  const refuse = (message: string): never => {
    throw new LogboomError('INVALID_ARGUMENT', message);
  };
  if (shard >= topicShardsMax) refuse(`shard is ${shard}; it must be below ${topicShardsMax}`);
  if (seqs.length < 1 || seqs.length > seqsMax) refuse(`seqs has ${seqs.length} records; it must have 1 to ${seqsMax}`);
  if (Math.max(before, after) > sideMax) refuse(`before and after may be ${sideMax} at most`);
}

/** Splits the request's seqs into groups that one page can hold. */
function groupsOf({ seqs, before, after }: GetSourceContextRequest): number[][] {
  const groups: number[][] = [];
  for (const seq of seqs) {
    const last = groups.at(-1);
    const hasCapacity = last !== undefined && (last.length + 1) * (before + after + 1) <= groupRecordsMax;
    if (hasCapacity && Math.abs(seq - (last[0] ?? 0)) < readLimits.recordsMax) last.push(seq);
    else groups.push([seq]);
  }
  return groups;
}

class GroupSearch {
  readonly #parts: QueryParts;
  readonly #request: GetSourceContextRequest;
  readonly #call: CallContext;
  readonly #contexts: readonly Context[];
  readonly #hits = new Map<number, Uint8Array>();
  #bytesLeft: number;
  #epoch: number | undefined;

  constructor(parts: QueryParts, request: GetSourceContextRequest, call: CallContext, seqs: readonly number[]) {
    this.#parts = parts;
    this.#request = request;
    this.#call = call;
    this.#bytesLeft = parts.configuration.query.resultBytes;
    this.#contexts = seqs.map((seq) => ({
      seq,
      source: undefined,
      seqs: { forward: [], backward: [] },
      truncated: false,
    }));
  }

  /** Returns false when the contexts have more than `query.resultBytes`. @throws LogboomError as Read */
  async run(): Promise<boolean> {
    const seqs = this.#contexts.map(({ seq }) => seq);
    const { before, after } = this.#request;
    // The forward pass comes first, because it finds the records themselves, and so their sources.
    return (
      (await this.#walk('forward', Math.min(...seqs), after + 1)) &&
      (await this.#walk('backward', Math.max(...seqs), before))
    );
  }

  *messages(): Generator<Buffer> {
    for (const { seq, seqs, truncated } of this.#contexts) {
      const rest = methods.GetSourceContext.response.encode({ seq, truncated });
      const inOrder = [...seqs.backward.toReversed(), ...seqs.forward];
      const hits = inOrder.map((each) => ({ bytes: this.#hits.get(each) as Uint8Array }));
      if (hits.length === 0) yield rest;
      for (const run of inMessages(hits)) yield encodeHits(run, rest);
    }
  }

  async #walk(direction: Direction, fromSeq: number, count: number): Promise<boolean> {
    const { workers, configuration } = this.#parts;
    const { topic, shard } = this.#request;
    const isForward = direction === 'forward';
    const incomplete = (): Context[] =>
      this.#contexts.filter(({ source, seqs }) => source !== noSource && seqs[direction].length < count);
    let start: Start = { fromSeq, maxBytes: firstPageBytes };
    let walkedBytes = 0;
    for (let open = incomplete(); open.length > 0; open = incomplete()) {
      const page = await this.#read(direction, start);
      if (page === undefined) break;
      const slices = (isForward ? page.batches : page.batches.toReversed()).map(sliceOf);
      const wanted = open.map(({ seq, source, seqs }) => ({ seq, source, count: count - seqs[direction].length }));
      const input = { topic, shard, slices, direction, wanted, bytesMax: this.#bytesLeft };
      const { found, hits } = await workers.run(neighboursTask, input, [], this.#call.signal);
      if (hits === undefined) return false;
      for (const [seq, hit] of hits) {
        this.#hits.set(seq, hit);
        this.#bytesLeft -= hit.length;
      }
      for (const [index, context] of open.entries()) {
        context.source = found[index]?.source;
        context.seqs[direction].push(...(found[index]?.seqs ?? []));
      }
      if (page.end === PageEnd.PAGE_END_STREAM) break;
      start = { pageToken: page.nextPageToken, maxBytes: resultMessageBytes };
      // Bytes count toward the limit only after the search has passed all records of the group.
      const { fromSeq: low = 0 } = slices[0]?.window ?? {};
      const { toSeq: high = 0 } = slices.at(-1)?.window ?? {};
      if (open.some(({ seq }) => (isForward ? seq >= high : seq < low))) continue;
      walkedBytes += slices.reduce((sum, { uncompressedBytes }) => sum + uncompressedBytes, 0);
      if (walkedBytes < configuration.query.contextBytes) continue;
      for (const context of incomplete()) context.truncated = true;
      break;
    }
    const missing = this.#contexts.find(({ source }) => source === undefined);
    if (missing === undefined) return true;
    const message = `Shard ${shard} of topic ${JSON.stringify(topic)} has no record with seq ${missing.seq} yet.`;
    throw new LogboomError('SEQ_BEYOND_END', message, { facts: { seq: missing.seq } });
  }

  /** Returns undefined if retention has deleted the earlier records. */
  async #read(direction: Direction, start: Start): Promise<Page | undefined> {
    const stream = shardName(this.#request.topic, this.#request.shard);
    const { staleView } = this.#call;
    if (staleView && !staleView.stream(stream)) throw staleView.shardMissing(stream);
    const bound = staleView && { stale: true };
    const fields = { stream, bound, acceptCodecs, limit: readLimits.recordsMax, expectedEpoch: this.#epoch };
    const request = { ...fields, ...start, direction: direction === 'forward' ? 0 : 1 };
    try {
      const page = await this.#parts.api.call('Read', request, onBehalfOf(this.#call, this.#call.signal));
      this.#epoch = page.streamEpoch;
      return page;
    } catch (error) {
      if (direction === 'backward' && isLogboomError(error, 'RECORD_TRIMMED')) return undefined;
      throw error;
    }
  }
}
