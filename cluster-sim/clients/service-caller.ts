/**
 * Calls to the services of a node, in the product's own messages. They stay at the node that they are made to, which the product's
 * client would not do: whatever a node is asked, it has to carry out, to pass on, or to refuse.
 */
import { credentials, Metadata, type Client as GrpcClient, type ServiceError } from '@grpc/grpc-js';
import { isLogboomError, LogboomError } from '../../src/lib/base/errors.js';
import { appendBatch } from '../../src/client/append/append.js';
import type { Connection, UnaryOptions } from '../../src/client/routing/connection.js';
import { isCertainlyNotDone, isClientError } from '../../src/client/common/errors.js';
import { readPage, type Page } from '../../src/client/read/reader.js';
import { errorOfCall } from '../../src/client/wire/status.js';
import { Streams, type StreamInfo } from '../../src/client/admin/streams.js';
import type { LogRecord } from '../../src/client/wire/records.js';
import { Codec } from '../../src/lib/base/ports/compressor.js';
import type { AppendConditions } from '../../src/core/streams/index.js';
import { forwardedHeader, ownAppendHeader } from '../../src/server/api/forwarding/index.js';
import { clientAddressOf, proofSecretOf } from '../network/addresses.js';
import { grpcClientsOf } from '../network/grpc.js';
import type { Cluster } from '../nodes/cluster.js';
import { NodeClock } from '../nodes/node-clock.js';
import { SimulatedCompressor } from '../simulated-compressor.js';
import type { LocalLimits, StreamPlan } from '../plan.js';
import { callTimeoutMs, OutcomeUnknown, type Caller } from './calls.js';
import type { StreamOperation } from './history.js';
import type { Appended, Batch, NodeCalls, PageRequest, SeenPage, SeenProducer, StreamBounds } from './node-calls.js';
import { labelsOf, pairsText, type ReadRecord } from './records.js';
import type { Init } from '../../src/lib/proto/codec.js';
import { recordBatch } from '../../src/lib/proto/hot-messages.js';
import { methods, type Method } from '../../src/lib/proto/methods.js';

/** All of them are on one machine, outside of the cluster. */
const machine = 99;

const asIs = (bytes: Buffer): Buffer => bytes;
const text = new TextDecoder();

export class ServiceCaller implements Caller {
  readonly #clock: NodeClock;
  readonly #makeClient: (nodeId: number) => GrpcClient;
  readonly #timeoutMs: number;
  readonly #clients = new Map<number, GrpcClient>();
  readonly #nodes: number;
  #proofs = 0;

  constructor({ world, sockets, plan }: Cluster) {
    this.#nodes = plan.nodes;
    this.#timeoutMs = plan.clients.timeoutMs ?? callTimeoutMs;
    this.#clock = new NodeClock(world, 0, 0);
    const { inProcess } = this.#clock;
    const make = grpcClientsOf({ sockets, clock: this.#clock, endpoint: { machine, inProcess } });
    const options = { 'grpc.initial_reconnect_backoff_ms': 100, 'grpc.max_reconnect_backoff_ms': 1000 };
    this.#makeClient = (nodeId) => make(clientAddressOf(nodeId), credentials.createInsecure(), options);
  }

  async call<Answer>(
    nodeId: number,
    work: (node: NodeCalls) => Promise<Answer>,
    operation: StreamOperation | undefined,
  ): Promise<Answer> {
    let client = this.#clients.get(nodeId);
    if (client === undefined) {
      client = this.#makeClient(nodeId);
      this.#clients.set(nodeId, client);
    }
    try {
      const connection = new PinnedConnection(client, this.#clock, this.#timeoutMs);
      return await work(new ServedNode(connection, this.#clock, operation, () => this.#headersOfNode()));
    } catch (error) {
      const isCertain = isClientError(error, 'UNREACHABLE') || (isLogboomError(error) && isCertainlyNotDone(error));
      if (operation !== undefined && !isCertain) operation.isOpaque = true;
      throw asSeen(error, nodeId);
    }
  }

  /** The nodes take turns, because the receiver believes a proof only when it has reached the node that it names. */
  #headersOfNode(): Metadata {
    const sender = 1 + (this.#proofs++ % this.#nodes);
    const headers = new Metadata();
    headers.set(forwardedHeader, String(sender));
    headers.set(ownAppendHeader, `${sender} ${proofSecretOf(sender)}`);
    return headers;
  }
}

/** In the terms of those who know no connections. */
function asSeen(error: unknown, nodeId: number): unknown {
  if (isClientError(error, 'UNREACHABLE')) return new LogboomError('SHUTTING_DOWN', 'connection refused');
  const isOpen = isClientError(error, 'CONNECTION_LOST') || isClientError(error, 'OUTCOME_UNKNOWN');
  if (isOpen || isLogboomError(error, 'DEADLINE_EXCEEDED')) return new OutcomeUnknown(`no answer of node ${nodeId}`);
  return error;
}

/** What the parts of the product's client need of a connection; this one tries once, and goes nowhere else. */
class PinnedConnection {
  readonly clock: NodeClock;
  readonly #client: GrpcClient;
  readonly #timeoutMs: number;

  constructor(client: GrpcClient, clock: NodeClock, timeoutMs: number) {
    this.#timeoutMs = timeoutMs;
    this.#client = client;
    this.clock = clock;
  }

  async unary<Request, Response>(
    method: Method<Request, Response>,
    request: Init<Request>,
    options: UnaryOptions,
  ): Promise<Response> {
    return method.response.decode(await this.unaryBytes(method, method.request.encode(request), options));
  }

  unaryBytes({ path }: Method, request: Buffer, _options: UnaryOptions, headers = new Metadata()): Promise<Buffer> {
    const deadline = this.clock.wallMs() + this.#timeoutMs;
    return new Promise((resolve, reject) => {
      const settle = (error: ServiceError | null, answer?: Buffer): void =>
        error === null ? resolve(answer as Buffer) : reject(errorOfCall(error));
      this.#client.makeUnaryRequest(path, asIs, asIs, request, headers, { deadline }, settle);
    });
  }
}

class ServedNode implements NodeCalls {
  readonly #connection: Connection;
  readonly #compressor: SimulatedCompressor;
  readonly #operation: StreamOperation | undefined;
  readonly #appendAsNode: (request: Buffer) => Promise<Buffer>;

  constructor(
    connection: PinnedConnection,
    clock: NodeClock,
    operation: StreamOperation | undefined,
    headersOfNode: () => Metadata,
  ) {
    this.#appendAsNode = (request) =>
      connection.unaryBytes(methods.Append, request, { idempotent: false }, headersOfNode());
    this.#connection = connection as unknown as Connection;
    this.#compressor = new SimulatedCompressor(clock);
    this.#operation = operation;
  }

  async append(stream: StreamPlan, batch: Batch, conditions: AppendConditions): Promise<Appended> {
    if (this.#operation !== undefined) this.#operation.content = batch.values[0];
    if (conditions.id !== undefined) {
      // The product's client sends no ids, and a leader believes only a node's.
      const request = { stream: stream.name, batch: recordBatch.decode(Buffer.from(batch.bytes)), ...conditions };
      const appended = methods.Append.response.decode(await this.#appendAsNode(methods.Append.request.encode(request)));
      return { ...appended, appendTimeMs: appended.appendTimeUnixMs };
    }
    const codec = batch.isCompressed ? Codec.zstd : Codec.none;
    const takes = async (): Promise<boolean> => true;
    const setup = {
      connection: this.#connection,
      compressor: this.#compressor,
      codec,
      takesLabels: takes,
      takesCheckpoints: takes,
    };
    const records = batch.values.map((value) => (batch.isLabelled ? { value, labels: labelsOf(value) } : { value }));
    return appendBatch(setup, stream.name, records, conditions);
  }

  async createStream({ name, retentionBytes, retentionAgeMs }: StreamPlan): Promise<StreamBounds> {
    return this.#streams.create(name, { retentionBytes, retentionAgeMs, ifNotExists: true });
  }

  async deleteStream({ name }: StreamPlan): Promise<void> {
    await this.#streams.delete(name);
  }

  async getStream({ name }: StreamPlan): Promise<StreamInfo | undefined> {
    try {
      return await this.#streams.get(name);
    } catch (error) {
      if (isLogboomError(error, 'STREAM_NOT_FOUND')) return undefined;
      throw error;
    }
  }

  getProducer({ name }: StreamPlan, producerId: string): Promise<SeenProducer> {
    return this.#connection.unary(methods.GetProducer, { stream: name, producerId }, { idempotent: true });
  }

  async replaceFencingToken({ name }: StreamPlan, expectedFencingToken: string, fencingToken: string): Promise<void> {
    await this.#streams.update(name, { expectedFencingToken, fencingToken });
  }

  async setLocalLimits({ name }: StreamPlan, limits: LocalLimits): Promise<void> {
    await this.#streams.update(name, limits);
  }

  resetTime({ name }: StreamPlan): Promise<StreamInfo> {
    return this.#streams.resetTime(name);
  }

  readPage(stream: StreamPlan, request: PageRequest): Promise<SeenPage> {
    return this.#read(stream, request, {});
  }

  readPageAtLeast(stream: StreamPlan, request: PageRequest, minLsn: number): Promise<SeenPage> {
    return this.#read(stream, request, minLsn === 0 ? { stale: true } : { minLsn });
  }

  get #streams(): Streams {
    return new Streams(this.#connection);
  }

  async #read(
    { name }: StreamPlan,
    { start, direction, limit, maxBytes, acceptCodecs }: PageRequest,
    bound: { readonly stale?: boolean; readonly minLsn?: number },
  ): Promise<SeenPage> {
    const setup = { connection: this.#connection, compressor: this.#compressor, acceptCodecs };
    const page = await readPage(
      setup,
      { name, isTopic: false },
      {
        ...bound,
        limit,
        maxBytes,
        reverse: direction === 'backward',
        ...(start.type === 'seq' ? { fromSeq: start.seq } : {}),
        ...(start.type === 'since' ? { sinceMs: start.timeMs } : {}),
        ...(start.type === 'last' ? { last: start.count } : {}),
        ...(start.type === 'token' ? { pageToken: start.token } : {}),
      },
    );
    return seen(page);
  }
}

function seenRecord({ seq, value, attributes, labels }: LogRecord): ReadRecord {
  const record = { seq, value: text.decode(value) };
  if (attributes.length === 0) return record;
  const pairs = attributes.map(({ key, value }) => [key, value] as const);
  return { ...record, attributes: pairsText(pairs), hasLabels: labels.length > 0 };
}

function seen(page: Page): SeenPage {
  const { streamEpoch: epoch, firstSeq, nextSeq, end, nextPageToken, appliedLsn } = page;
  const records = page.batches.flatMap((batch) => [...batch.records()].map(seenRecord));
  const lastBatch = page.batches.at(-1);
  const last = lastBatch && {
    lsn: lastBatch.lsn,
    endSeq: lastBatch.firstSeq + lastBatch.windowOffset + lastBatch.recordCount,
  };
  return { stream: { epoch, firstSeq, nextSeq }, end, nextPageToken, records, last, appliedLsn };
}
