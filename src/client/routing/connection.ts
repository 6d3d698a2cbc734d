import type { ClientDuplexStream, ClientReadableStream, Metadata, ServiceError } from '@grpc/grpc-js';
import { orAborted } from '../../lib/async/abort.js';
import { grpcDeadline } from '../../lib/async/deadlines.js';
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import type { Logger } from '../../lib/base/ports/logger.js';
import { Channels } from '../common/channels.js';
import type { Credentials } from '../common/credentials.js';
import { ClientError, decodeResponse, isClientError, isRetryable } from '../common/errors.js';
import { abortError, expectListeners, pause, retryDelayMs, type RetryOptions } from '../common/retry.js';
import { MapRefresh } from './map-refresh.js';
import { Routes, type Route } from './routes.js';
import type { ClientPorts } from '../common/ports.js';
import { Suspects } from './suspects.js';
import { SilenceWatch } from './silence-watch.js';
import { errorOfCall, type CallFailure } from '../wire/status.js';
import type { Init } from '../../lib/proto/codec.js';
import type { DescribeClusterResponse as ClusterDescription } from '../../lib/proto/generated/logboom/v1/cluster.js';
import { methods, type Method } from '../../lib/proto/methods.js';
import { isMisdirected, nameReceiver, receiverMismatch } from '../../lib/proto/receiver-headers.js';
import type { StaleOptions } from '../wire/staleness.js';

/** Bounds of one call; every method of the client takes them. */
export interface CallOptions {
  /** Ends the call, retries included, with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
  /** The timeout for the call, retries included; the client's default when it is not given. */
  readonly deadlineMs?: number | undefined;
}

export interface ConnectionOptions {
  readonly addresses: readonly string[];
  readonly credentials: Credentials;
  readonly deadlineMs: number;
  readonly retry: RetryOptions;
  readonly queryDefaults?: StaleOptions | undefined;
  readonly logger: Logger;
  readonly random: () => number;
  readonly ports: ClientPorts;
}

/** A page may be requested with up to 64 MiB, and its last batch may exceed that. */
const receiveBytesMax = 96 * 1024 * 1024;

const channelOptions = {
  'grpc.max_receive_message_length': receiveBytesMax,
  'grpc.max_send_message_length': -1,
  // A peer that vanishes silently is noticed within 15 s, even on an idle tail.
  'grpc.keepalive_time_ms': 10_000,
  'grpc.keepalive_timeout_ms': 5_000,
  // The client does its own retries, because only it knows which requests may be sent twice.
  'grpc.enable_retries': 0,
  'grpc.initial_reconnect_backoff_ms': 100,
  'grpc.max_reconnect_backoff_ms': 1_000,
  'grpc.service_config_disable_resolution': 1,
  // A proxy for the web is of no use on the way to a log server, and breaks the one on this machine.
  'grpc.enable_http_proxy': 0,
  // A page fits, so that its bytes do not wait for window updates.
  'grpc-node.flow_control_window': 4 * 1024 * 1024,
};

/** The timeout for a node's own view of the cluster. It is short, because the node asks no other node. */
const describeMs = 1000;

const passThrough = (bytes: Buffer): Buffer => bytes;

/** The key of an option that only the library uses. Its function runs before each retry, and ends the call if it rejects. */
export const beforeRetry = Symbol('beforeRetry');

export interface GuardedOptions extends CallOptions {
  readonly [beforeRetry]?: ((options: CallOptions) => Promise<void>) | undefined;
}

export const guardedBounds = ({ signal, deadlineMs, [beforeRetry]: guard }: GuardedOptions): GuardedOptions => ({
  signal,
  deadlineMs,
  [beforeRetry]: guard,
});

export interface UnaryOptions extends GuardedOptions {
  readonly idempotent: boolean;
  /** The request goes to the leader of this stream's partition. */
  readonly stream?: string | undefined;
}

interface AttemptOptions {
  readonly address: string;
  readonly deadlineAtMs: number;
  readonly signal?: AbortSignal | undefined;
  readonly watched?: Route | undefined;
}

export type Duplex = ClientDuplexStream<Buffer, Buffer>;

/** Makes one attempt at a request on the given route. */
type Attempt<Result> = (route: Route) => Promise<Result>;

interface RetryBounds extends Pick<GuardedOptions, typeof beforeRetry> {
  readonly deadlineAtMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Sends calls to the nodes of one cluster. Each call goes to the responsible leader, if that is known. */
export class Connection {
  readonly options: ConnectionOptions;
  readonly #routes: Routes;
  readonly #refresh: MapRefresh;
  readonly #asking = new Map<string, Promise<void>>();
  readonly #channels: Channels;
  /** The metadata with which each streaming call began. */
  readonly #sentWith = new WeakMap<object, Metadata>();
  /** The open server-streaming calls, which run until they are cancelled. */
  readonly #serverStreams = new Set<ClientReadableStream<Buffer>>();
  #closed = false;

  constructor(options: ConnectionOptions) {
    this.options = options;
    const { credentials, ports } = options;
    const nowMs = (): number => ports.clock.monotonicMs();
    this.#channels = new Channels(
      { ...channelOptions, ...credentials.channelOptions },
      () => credentials.channelCredentials(),
      ports,
    );
    this.#routes = new Routes(options.addresses, new Suspects(nowMs));
    this.#refresh = new MapRefresh({
      routes: this.#routes,
      logger: options.logger,
      describe: (address) => this.#describe(address),
      nowMs,
    });
  }

  get clock(): ClientPorts['clock'] {
    return this.options.ports.clock;
  }

  get closed(): boolean {
    return this.#closed;
  }

  /** The address of requests that no leader is known for. */
  get address(): string {
    return this.#routes.home;
  }

  /** The number of addresses that there are to choose from. */
  get addressCount(): number {
    return this.#routes.addresses.length;
  }

  /** Fills in the client's defaults. */
  staleOptions({ stale, onStaleness }: StaleOptions): StaleOptions {
    const defaults = this.options.queryDefaults;
    return { stale: stale ?? defaults?.stale, onStaleness: onStaleness ?? defaults?.onStaleness };
  }

  /** Returns where a request goes now: to the leader of the stream's partition, or to any node. */
  route(stream?: string): Route {
    const route = this.#routes.route(stream);
    const { unidentifiedHome } = this.#routes;
    if (unidentifiedHome !== undefined) void this.#ask(unidentifiedHome);
    if (stream === undefined) return route;
    const unproven = this.#routes.unprovenLeader(route);
    if (unproven !== undefined) void this.#ask(unproven);
    const isDoubtful = unproven === undefined && !this.isDirect(route) && !this.#routes.isSingle;
    this.#refresh.used(isDoubtful);
    return route;
  }

  /**
   * Discovers the other nodes in the background, unless they are known. Long-lived requests that any node serves use
   * this.
   */
  learnNodes(): void {
    this.#refresh.used(false);
  }

  /** Returns whether the node at the other end is known to lead. */
  isDirect(route: Route): boolean {
    return this.#routes.isDirect(route);
  }

  /** Callers must report every failed attempt here. */
  failed(route: Route, error: unknown): void {
    if (this.#routes.failed(route, error) && !this.#closed) void this.#refresh.refresh();
  }

  answered(route: Route): void {
    this.#routes.answered(route.address);
  }

  /** Updates the cluster map from a node's description. */
  learned(description: ClusterDescription): void {
    this.#refresh.learned(this.#usable(description));
  }

  /**
   * Resolves when the cluster map is fresh, or its refresh has failed. Requests that stay on their first node wait for
   * this.
   */
  async ready(stream: string): Promise<void> {
    if (!this.#refresh.isFresh) await this.#refresh.refresh();
    const unproven = this.#routes.unprovenLeader(this.#routes.route(stream));
    if (unproven !== undefined) await this.#ask(unproven);
  }

  /** Waits until a new home has said which cluster it belongs to. A retry would otherwise go to the node that failed. */
  async identifyHome(stream: string | undefined, { deadlineAtMs = Infinity, signal }: RetryBounds): Promise<void> {
    for (let asked = 0; asked < this.addressCount; asked += 1) {
      const home = this.#routes.unidentifiedHome;
      const isOver = this.#closed || signal?.aborted === true || deadlineAtMs - this.clock.wallMs() < describeMs;
      if (home === undefined || isOver || this.isDirect(this.#routes.route(stream))) return;
      // The attempt that follows reports the abort.
      await orAborted(this.#ask(home), signal).catch(() => {});
    }
  }

  /**
   * Checks on a request that has had no response for a long time, by probing its node and refreshing the cluster map.
   *
   * @returns whether to abandon the attempt, because the node does not respond or another node leads
   */
  async examine(route: Route): Promise<boolean> {
    if (this.#routes.isSingle || this.#closed) return false;
    await this.#ask(route.address);
    await this.#refresh.refresh();
    return !this.#closed && (this.#routes.isSuspect(route.address) || this.#routes.isElsewhere(route));
  }

  /**
   * Makes a unary call, and retries it as often as the retry options allow.
   *
   * @param options.idempotent whether the request may be sent again when it is not known whether it was carried out
   * @param options.stream the stream whose leader gets the request
   */
  async unary<Request, Response>(
    method: Method<Request, Response>,
    request: Init<Request>,
    options: UnaryOptions,
  ): Promise<Response> {
    return decodeResponse(method.response, await this.unaryBytes(method, method.request.encode(request), options));
  }

  /** Works like {@link unary}, with encoded messages. */
  async unaryBytes({ path }: Method, request: Buffer, options: UnaryOptions): Promise<Buffer> {
    const { stream, idempotent, signal } = options;
    expectListeners(signal);
    const deadlineAtMs = this.clock.wallMs() + (options.deadlineMs ?? this.options.deadlineMs);
    const bounds = { deadlineAtMs, signal, [beforeRetry]: options[beforeRetry] };
    return this.retrying({ what: path, idempotent, stream }, bounds, (route) => {
      const watched = idempotent ? route : undefined;
      return this.#unaryOnce(path, request, { address: route.address, deadlineAtMs, signal, watched });
    });
  }

  /** Runs `attempt` until it succeeds, fails permanently, or attempts or time are used up. */
  async retrying<Result>(
    call: {
      readonly what: string;
      readonly idempotent: boolean;
      readonly stream?: string | undefined;
    },
    bounds: RetryBounds,
    attempt: Attempt<Result>,
  ): Promise<Result> {
    const { retry, logger, random } = this.options;
    // This is the error to throw if all attempts fail.
    let previous: Error | undefined;
    const startedMs = this.clock.monotonicMs();
    const withoutMajority: string[] = [];
    for (let failures = 1; ; failures += 1) {
      if (failures > 1) await this.identifyHome(call.stream, bounds);
      const route = call.idempotent ? this.route(call.stream) : await this.#provenRoute(call.stream, bounds);
      if (previous !== undefined && withoutMajority.includes(route.address)) throw previous;
      try {
        const result = await attempt(route);
        this.answered(route);
        return result;
      } catch (error) {
        this.failed(route, error);
        // The error of an earlier attempt is more informative than the expired deadline.
        if (call.idempotent && previous !== undefined && isLogboomError(error, 'DEADLINE_EXCEEDED')) throw previous;
        if (!isRetryable(error, call.idempotent))
          throw ofAllAttempts(error, previous, this.clock.monotonicMs() - startedMs);
        previous = moreInformative(previous, error as Error);
        // A node waits for an election before it says NOT_LEADER.
        if (retry.awaitsMajority === false && isLogboomError(error, 'NOT_LEADER') && 'no_majority' in error.facts)
          withoutMajority.push(route.address);
        if (failures >= retry.attemptsMax) throw previous;
        // Every address gets one attempt before any delay.
        const delayMs =
          isClientError(error, 'UNREACHABLE') && failures < this.addressCount
            ? 0
            : retryDelayMs(retry, failures, error, random);
        // There is no time for another attempt.
        if (bounds.deadlineAtMs !== undefined && this.clock.wallMs() + delayMs >= bounds.deadlineAtMs) throw previous;
        logger.debug('request failed, trying again', { ...call, ...route, failures, delayMs, error });
        if (delayMs > 0) await pause(this.clock, delayMs, bounds.signal);
        const deadlineMs = bounds.deadlineAtMs && bounds.deadlineAtMs - this.clock.wallMs();
        await bounds[beforeRetry]?.({ signal: bounds.signal, deadlineMs });
      }
    }
  }

  /** Opens a bidirectional stream of encoded messages. */
  duplex({ path }: Method, { address }: Route): Duplex {
    const metadata = this.#metadataFor(address);
    const call = this.#open.lasting(address, (channel) =>
      channel.makeBidiStreamRequest(path, passThrough, passThrough, metadata, {}),
    );
    this.#sentWith.set(call, metadata);
    return call;
  }

  /** Opens a stream of encoded responses. */
  serverStream(
    { path }: Method,
    request: Buffer,
    { address }: Route,
    deadlineMs?: number,
  ): ClientReadableStream<Buffer> {
    const nowMs = this.clock.wallMs();
    const options = deadlineMs === undefined ? {} : { deadline: grpcDeadline(nowMs + deadlineMs, nowMs) };
    const metadata = this.#metadataFor(address);
    const call = this.#open.lasting(address, (channel) =>
      channel.makeServerStreamRequest(path, passThrough, passThrough, request, metadata, options),
    );
    this.#serverStreams.add(call);
    call.once('status', () => this.#serverStreams.delete(call));
    this.#sentWith.set(call, metadata);
    return call;
  }

  /** Converts the failure of a streaming call to the error that callers see. */
  errorOfStream(call: object, failure: CallFailure, address: string): Error {
    if (this.#closed) return new ClientError('CLOSED', 'the client was closed', { cause: failure });
    return this.#errorOf(failure, address, this.#sentWith.get(call));
  }

  /** Converts a refusal inside a streaming call likewise, because a forwarding node relays the next node's refusals. */
  refusalInStream(call: object, refusal: Error, address: string): Error {
    return this.#unlessReplaced(refusal, address, this.#sentWith.get(call));
  }

  /** Returns whether the token that a stream was opened with has been replaced. */
  hasOldToken(call: object): boolean {
    const sent = this.#sentWith.get(call);
    return sent !== undefined && this.options.credentials.hasChangedSince(sent);
  }

  close(): void {
    this.#closed = true;
    // A closed channel lets its calls go on, and these would for ever. Sessions are ended by their appenders.
    for (const call of this.#serverStreams) call.cancel();
    this.#channels.close();
  }

  /**
   * Probes a node that has not responded yet before a non-idempotent request is risked on it, if there are other nodes
   * and enough time.
   */
  async #provenRoute(stream: string | undefined, { deadlineAtMs = Infinity, signal }: RetryBounds): Promise<Route> {
    for (let asked = 0; ; asked += 1) {
      const route = this.route(stream);
      const isOver = this.#closed || signal?.aborted === true || deadlineAtMs - this.clock.wallMs() < 2 * describeMs;
      const isLast = this.#routes.isSingle || asked >= this.addressCount;
      if (isOver || isLast || this.#routes.isProven(route.address)) return route;
      await this.#ask(this.#routes.unidentifiedHome ?? route.address);
    }
  }

  /** Checks that a node is reachable, and fetches its view of the cluster. */
  #ask(address: string): Promise<void> {
    let asking = this.#asking.get(address);
    if (asking) return asking;
    asking = this.#describe(address)
      .then(
        (description) => {
          this.#routes.answered(address);
          this.#refresh.learned(description);
        },
        (error: unknown) => void this.#routes.failed({ address, partition: undefined }, error),
      )
      .finally(() => this.#asking.delete(address));
    this.#asking.set(address, asking);
    return asking;
  }

  /**
   * A revoked token that has been replaced in the meantime gives a retryable error. A rotation puts the new token where
   * clients find it before it removes the old one.
   */
  #errorOf(failure: CallFailure, address: string, sent: Metadata | undefined): Error {
    const error = errorOfCall(failure);
    if (isLogboomError(error) && isMisdirected(error)) return this.#strangerAt(address, error);
    return this.#unlessReplaced(withAddress(error, address), address, sent);
  }

  #strangerAt(address: string, mismatch: LogboomError): ClientError {
    this.#routes.foundStranger(address);
    return new ClientError('UNREACHABLE', `${mismatch.message} (${address})`, { cause: mismatch });
  }

  /** A call to an advertised address names its cluster, so that another one refuses it. */
  #metadataFor(address: string): Metadata {
    const shared = this.options.credentials.metadata(address);
    const clusterId = this.#routes.clusterAt(address);
    if (clusterId === undefined) return shared;
    const metadata = shared.clone();
    nameReceiver(metadata, { clusterId });
    return metadata;
  }

  #unlessReplaced(error: Error, address: string, sent: Metadata | undefined): Error {
    const isRefusedToken = isLogboomError(error, 'TOKEN_INVALID') || isLogboomError(error, 'TOKEN_EXPIRED');
    if (!isRefusedToken || sent === undefined || !this.options.credentials.hasChangedSince(sent)) return error;
    return new ClientError('CONNECTION_LOST', `the token was replaced meanwhile (${address})`, { cause: error });
  }

  /** Removes the addresses to which the token must not be sent. */
  #usable(description: ClusterDescription): ClusterDescription {
    const { credentials } = this.options;
    const nodes = description.nodes.map((node) => ({
      ...node,
      advertisedAddresses: node.advertisedAddresses.filter((address) => credentials.mayUse(address)),
    }));
    return { ...description, nodes };
  }

  /** @throws ClientError CLOSED */
  get #open(): Channels {
    if (this.#closed) throw new ClientError('CLOSED', 'the client is closed');
    return this.#channels;
  }

  /** @throws ClientError on a timeout too, because a healthy node responds at once unless the connection is busy */
  async #describe(address: string): Promise<ClusterDescription> {
    const method = methods.DescribeCluster;
    const request = method.request.encode({ ownView: true });
    const deadlineAtMs = this.clock.wallMs() + describeMs;
    const hasAdvanced = this.#channels.watchProgress(address);
    try {
      const bytes = await this.#unaryOnce(method.path, request, { address, deadlineAtMs });
      const description = decodeResponse(method.response, bytes);
      // A server of 0.4.0 or earlier answers whichever cluster the call names.
      const mismatch = receiverMismatch({ clusterId: this.#routes.clusterAt(address) }, description);
      if (mismatch !== undefined) throw this.#strangerAt(address, mismatch);
      return this.#usable(description);
    } catch (error) {
      if (!isLogboomError(error, 'DEADLINE_EXCEEDED') || hasAdvanced()) throw error;
      throw new ClientError('CONNECTION_LOST', `the node does not answer (${address})`, { cause: error });
    }
  }

  /** @param options.watched the route of a request that may be given up and sent elsewhere when its node falls silent */
  #unaryOnce(path: string, request: Buffer, options: AttemptOptions): Promise<Buffer> {
    const { address, deadlineAtMs, signal, watched } = options;
    return new Promise((resolve, reject) => {
      if (signal?.aborted) return reject(abortError(signal));
      let abandoned: Error | undefined;
      const onAbort = (): void => call.cancel();
      const startedMs = this.clock.monotonicMs();
      const finish = (error: ServiceError | null, response?: Buffer): void => {
        // The server's timer may fire before ours, and its message lacks the duration.
        if (error?.details === 'Deadline exceeded')
          error.details += ` after ${((this.clock.monotonicMs() - startedMs) / 1000).toFixed(3)}s`;
        watch?.end();
        signal?.removeEventListener('abort', onAbort);
        if (!error) resolve(response as Buffer);
        else if (signal?.aborted) reject(abortError(signal));
        else if (this.#closed) reject(new ClientError('CLOSED', 'the client was closed', { cause: error }));
        else reject(abandoned ?? this.#errorOf(error, address, metadata));
      };
      const metadata = this.#metadataFor(address);
      const deadline = grpcDeadline(deadlineAtMs, this.clock.wallMs());
      const call = this.#open
        .to(address)
        .makeUnaryRequest(path, passThrough, passThrough, request, metadata, { deadline }, finish);
      const abandon = (error: Error): void => {
        abandoned = error;
        call.cancel();
      };
      const watch = watched && new SilenceWatch(this, watched, abandon);
      signal?.addEventListener('abort', onAbort, { once: true });
    });
  }
}

/** Prefers a server's error to the less informative failure to reach another node. */
function moreInformative(previous: Error | undefined, error: Error): Error {
  // Such an error names the node that gave it, and the caller knows only of the first that was asked.
  const lacksMajority = (each: unknown): boolean => isLogboomError(each) && each.facts['no_majority'] === 'all';
  if (previous !== undefined && lacksMajority(previous) && lacksMajority(error)) return previous;
  return isLogboomError(previous) && isClientError(error, 'UNREACHABLE') ? previous : error;
}

/** Rewrites a deadline error to cover the whole call, because grpc-js's message describes only the last attempt. */
function ofAllAttempts(error: unknown, previous: Error | undefined, tookMs: number): unknown {
  if (previous === undefined || !isLogboomError(error, 'DEADLINE_EXCEEDED')) return error;
  const message = `the deadline passed after ${(tookMs / 1000).toFixed(1)} s: the last attempt was not answered; before it: ${previous.message}`;
  return new LogboomError('DEADLINE_EXCEEDED', message, { facts: error.facts, cause: error });
}

/** Names the address in errors that are about reaching it. */
function withAddress(error: Error, address: string): Error {
  if (error.message.includes(address)) return error;
  if (isClientError(error, 'UNREACHABLE') || isClientError(error, 'CONNECTION_LOST'))
    return new ClientError(error.code, `${error.message} (${address})`, { cause: error.cause });
  if (isLogboomError(error, 'DEADLINE_EXCEEDED') && Object.keys(error.facts).length === 0)
    return new LogboomError('DEADLINE_EXCEEDED', `${error.message} (${address})`, {
      facts: { address },
      cause: error.cause,
    });
  return error;
}
