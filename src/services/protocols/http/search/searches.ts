/** Calls QueryService for a route. Hits and long lists stay bytes on this thread: the query pool renders them. */
import { ProtobufReader } from '../../../../lib/base/protobuf.js';
import { FairShare } from '../../../../lib/async/fair-queue.js';
import { Semaphore } from '../../../../lib/async/semaphore.js';
import type { Task } from '../../../../lib/platform/worker-pool.js';
import {
  FindPatternsResponse,
  GetSourceContextResponse,
  ListSourcesResponse,
  QueryResponse,
  TailQueryResponse,
} from '../../../../lib/proto/generated/logboom/v1/query.js';
import type { RequestInit, ResponseOf } from '../../../../lib/proto/methods.js';
import type { ListenerParts } from '../../common/listener.js';
import type { Exchange } from '../server/exchange.js';
import type { ResumableTail } from '../server/following.js';
import { SendBudget } from '../server/sending.js';

export interface EncodedResult<Response> {
  /** The encoded messages that have hits, series, sources or names. */
  readonly messages: Uint8Array[];
  /** The number of such items in `messages`. */
  readonly count: number;
  /** The last message, decoded without its items. */
  readonly rest: Response;
}

/** The input that all rendering tasks have in common. */
export interface Messages {
  readonly messages: readonly Uint8Array[];
}

interface Shape<Response> {
  readonly codec: { decode(bytes: Uint8Array): Response };
  /** The numbers of the fields that only the pool decodes. */
  readonly items: readonly number[];
}

type Streamed = 'Query' | 'FindPatterns' | 'GetSourceContext';

const shapes: { [Name in Streamed | 'TailQuery' | 'ListSources']: Shape<ResponseOf<Name>> } = {
  Query: { codec: QueryResponse, items: [2, 3] },
  TailQuery: { codec: TailQueryResponse, items: [2] },
  ListSources: { codec: ListSourcesResponse, items: [1, 2] },
  FindPatterns: { codec: FindPatternsResponse, items: [2, 3] },
  GetSourceContext: { codec: GetSourceContextResponse, items: [2] },
};

/**
 * A response up to this size bypasses the budget, so it never waits for a slow caller. A connection buffers about as
 * much anyway.
 */
const smallBytes = 64 * 1024;
/** Messages of this size are decoded and rendered in a fraction of a millisecond. */
const decodedBytesMax = 8 * 1024;

export class Searches {
  readonly parts: ListenerParts;
  #budget: SendBudget | undefined;

  constructor(parts: ListenerParts) {
    this.parts = parts;
  }

  /**
   * Collects the whole page first, so that a failure gets its HTTP status, and a slow caller does not hold a query
   * slot.
   */
  async gather<Name extends Streamed>(
    name: Name,
    { context }: Exchange,
    request: RequestInit<Name>,
  ): Promise<EncodedResult<ResponseOf<Name>>> {
    const shape: Shape<ResponseOf<Name>> = shapes[name];
    let result = skimmed(shape, new Uint8Array());
    for await (const message of this.parts.api.streamEncoded(name, request, context)) {
      const { messages, count, rest } = skimmed(shape, message);
      result = { messages: [...result.messages, ...messages], count: result.count + count, rest };
    }
    return result;
  }

  async sources(
    { context }: Exchange,
    request: RequestInit<'ListSources'>,
  ): Promise<EncodedResult<ListSourcesResponse>> {
    return skimmed(shapes.ListSources, await this.parts.api.callEncoded('ListSources', request, context));
  }

  tail(request: RequestInit<'TailQuery'>): ResumableTail<EncodedResult<TailQueryResponse>> {
    const { api } = this.parts;
    return {
      async *open(tailToken = request.tailToken, context) {
        for await (const message of api.streamEncoded('TailQuery', { ...request, tailToken }, context))
          yield skimmed(shapes.TailQuery, message);
      },
      tokenOf: ({ rest }) => rest.tailToken,
    };
  }

  /** Takes the task's type and name, so that this thread need not load its module. */
  run<Of extends Task<never, unknown>>(
    { signal }: Exchange,
    name: Of['name'],
    job: Parameters<Of['run']>[0],
  ): Promise<Awaited<ReturnType<Of['run']>>> {
    const given = job as Partial<Messages>;
    // A view is copied, because it would send its whole buffer to a thread.
    const messages = given.messages?.map((each) =>
      each.length < each.buffer.byteLength ? new Uint8Array(each) : each,
    );
    return this.parts.queryWorkers.run({ name }, { ...given, messages }, [], signal, new FairShare());
  }

  /**
   * Runs the task on this thread if its messages are so short that passing them to a worker and back would cost more.
   * Hits are never rendered here.
   */
  async render<Job extends Messages>(
    exchange: Exchange,
    task: Task<Job, Uint8Array>,
    job: Job,
    shortBytes = decodedBytesMax,
  ): Promise<Uint8Array> {
    const isShort = job.messages.reduce((sum, { length }) => sum + length, 0) <= shortBytes;
    return isShort ? task.run(job) : this.run<Task<Job, Uint8Array>>(exchange, task.name, job);
  }

  /**
   * Counts `held` against `read.inFlightBytes` while `work` sends it.
   *
   * @throws LogboomError QUEUE_FULL
   */
  async send(exchange: Exchange, held: readonly Uint8Array[], work: () => Promise<void>): Promise<void> {
    const bytes = held.reduce((sum, { length }) => sum + length, 0);
    if (bytes <= smallBytes) return work();
    const { configuration, environment } = this.parts;
    const { read, query } = configuration;
    // The queue is short, because a waiting response is in memory already.
    const waiting = { max: query.concurrent, setting: 'query.concurrent', what: 'answers' };
    this.#budget ??= new SendBudget(environment.clock, read.sendTimeoutMs, new Semaphore(read.inFlightBytes, waiting));
    await this.#budget.hold(exchange, bytes, (onSending) => {
      onSending();
      return work();
    });
  }
}

function skimmed<Response>({ codec, items }: Shape<Response>, message: Uint8Array): EncodedResult<Response> {
  const reader = new ProtobufReader(message);
  const others: Uint8Array[] = [];
  let count = 0;
  for (let start = 0; reader.next(); start = reader.position) {
    reader.skip();
    if (items.includes(reader.field)) count += 1;
    else others.push(message.subarray(start, reader.position));
  }
  return { messages: count === 0 ? [] : [message], count, rest: codec.decode(Buffer.concat(others)) };
}
