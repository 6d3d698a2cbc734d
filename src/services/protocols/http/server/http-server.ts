/** The listener of the HTTP API: connections, TLS, tokens, routing and errors. Protocols bring their routes. */
import { setMaxListeners } from 'node:events';
import * as http from 'node:http';
import * as https from 'node:https';
import type { AddressInfo, Socket } from 'node:net';
import type { TlsOptions, TLSSocket } from 'node:tls';
import findMyWay from 'find-my-way';
import { ErrorReporter, shuttingDown } from '../../../../server/api/for-protocols.js';
import type { Authenticator } from '../../../../server/auth/authenticator.js';
import { isLoopback, listenHost } from '../../../../lib/base/address.js';
import { LogboomError } from '../../../../lib/base/errors.js';
import { LogRate } from '../../../../lib/base/log-rate.js';
import type { Environment } from '../../../../lib/base/ports/environment.js';
import { formatAddress, listenError } from '../../../../lib/platform/listen.js';
import { BodyReader, type BodyReaderParts } from './body.js';
import { refuseForeignLinks, refuseForeignPages, type BrowserPolicy } from './browser-guard.js';
import { errorJson, HttpError, jsonBody, retryAfterSeconds, httpStatusOf } from './errors.js';
import { Exchange, pathOf, type ExchangeParts, type HttpRoute } from './exchange.js';

export interface HttpServerParts extends Omit<BodyReaderParts, 'clock'> {
  readonly defaultTopic: string;
  readonly environment: Pick<Environment, 'clock' | 'logger' | 'random'>;
  readonly host: string;
  readonly port: number;
  readonly allowedHosts: readonly string[];
  readonly connectionsMax: number;
  readonly keepAliveMs: number;
  /** The server uses plain HTTP if this is undefined. */
  readonly tls: TlsOptions | undefined;
  readonly authenticator: Pick<Authenticator, 'isOpen' | 'refusalOf'>;
  readonly routes: readonly HttpRoute[];
  /** Counts a failed request of a route that takes records. */
  readonly onRefused: (protocol: string, error: LogboomError) => void;
}

/** Page tokens of topics with many shards travel in the URL. */
const headerBytesMax = 64 * 1024;
/**
 * This many connections beyond the limit are accepted so that they can receive an error. Further ones are closed at
 * once.
 */
const surplusConnectionsMax = 256;
const pipelinedRequestsMax = 128;
const handshakeLogMs = 30_000;
const methods: readonly HttpRoute['method'][] = ['GET', 'POST', 'PUT', 'PATCH', 'DELETE'];

export class HttpServer {
  readonly #parts: HttpServerParts;
  readonly #server: http.Server | https.Server;
  readonly #router = findMyWay({ ignoreTrailingSlash: true, maxParamLength: headerBytesMax });
  readonly #errors: ErrorReporter;
  readonly #browserPolicy: BrowserPolicy;
  readonly #exchangeParts: ExchangeParts;
  readonly #draining = new AbortController();
  /** All open sockets, including those in a TLS handshake, which Node's HTTP server does not track. */
  readonly #sockets = new Set<Socket>();
  /** The connections within the limit. */
  readonly #admitted = new Set<Socket>();
  readonly #pipelined = new WeakMap<Socket, number>();
  readonly #handshakeLog = new LogRate(handshakeLogMs);
  #unanswered = 0;
  #onAnswered: (() => void) | undefined;

  constructor(parts: HttpServerParts) {
    this.#parts = parts;
    const { environment, tls, receiveTimeoutMs } = parts;
    this.#errors = new ErrorReporter(environment);
    this.#browserPolicy = {
      isOpen: parts.authenticator.isOpen && tls === undefined,
      isLoopback: isLoopback(parts.host),
      allowedHosts: parts.allowedHosts.map((name) => name.toLowerCase()),
    };
    setMaxListeners(0, this.#draining.signal);
    const { clock } = environment;
    this.#exchangeParts = {
      ...parts,
      clock,
      bodies: new BodyReader({ ...parts, clock }),
      draining: this.#draining.signal,
    };
    for (const route of parts.routes) {
      // The router only finds routes; it calls nothing.
      this.#router.on(
        route.method === 'GET' && route.isPublic ? ['GET', 'HEAD'] : route.method,
        route.path,
        () => {},
        route,
      );
    }
    const options: http.ServerOptions = {
      // BodyReader enforces the timeout of a body, because the wait for memory must not count.
      requestTimeout: 0,
      headersTimeout: receiveTimeoutMs,
      connectionsCheckingInterval: Math.ceil(receiveTimeoutMs / 4),
      keepAliveTimeout: parts.keepAliveMs,
      maxHeaderSize: headerBytesMax,
      ...upgradeOptions((request) => this.#isForWebSocket(request)),
    };
    const server = tls
      ? https.createServer({ ...options, ...tls, handshakeTimeout: receiveTimeoutMs })
      : http.createServer(options);
    server.maxConnections = parts.connectionsMax + surplusConnectionsMax;
    server.on('connection', (socket: Socket) => keepWhileOpen(this.#sockets, socket));
    server.on(tls ? 'secureConnection' : 'connection', (socket: Socket) => void this.#admit(socket));
    // Node's own listener destroys the socket, which then has no address.
    server.prependListener('tlsClientError', this.#logHandshake);
    server.on('request', this.#accept).on('checkContinue', this.#accept);
    server.on('upgrade', (request: http.IncomingMessage, _socket, head: Buffer) => {
      const response = responseToUpgrade(request, head);
      if (response !== undefined) void this.#serve(request, response);
    });
    this.#server = server;
  }

  /**
   * Starts listening, and returns the port.
   *
   * @throws LogboomError ADDRESS_IN_USE, CONFIGURATION_INVALID
   */
  run(): Promise<number> {
    const { host, port, environment } = this.#parts;
    const server = this.#server;
    return new Promise((resolve, reject) => {
      const onError = (error: Error): void => reject(listenError(error, formatAddress(host, port), 'api.port'));
      server.once('error', onError);
      server.listen(port, listenHost(host), () => {
        server.off('error', onError);
        server.on('error', (error) => environment.logger.error('HTTP API listener error', { error }));
        resolve((server.address() as AddressInfo).port);
      });
    });
  }

  /** Open connections keep the certificate that they have seen. */
  renewTls(tls: TlsOptions): void {
    if (this.#server instanceof https.Server) this.#server.setSecureContext(tls);
  }

  /** Refuses further requests with SHUTTING_DOWN; resolves when those in progress are answered. */
  drain(): Promise<void> {
    this.#draining.abort(shuttingDown());
    return this.#unanswered === 0 ? Promise.resolve() : new Promise((resolve) => (this.#onAnswered = resolve));
  }

  /** Closes every connection at once. */
  stop(): Promise<void> {
    return new Promise((resolve) => {
      this.#server.close(() => resolve());
      for (const socket of this.#sockets) socket.destroy();
    });
  }

  readonly #logHandshake = (error: NodeJS.ErrnoException, socket: TLSSocket): void => {
    // `authorizationError` is null unless a certificate was refused. A reset without it is only a probe of the port.
    const code = (socket.authorizationError as unknown as string | null) ?? error.code ?? error.message;
    if (code === 'ECONNRESET') return;
    const { clock, logger } = this.#parts.environment;
    const heldBack = this.#handshakeLog.take(clock.monotonicMs());
    if (heldBack === undefined) return;
    const cause =
      code === 'ERR_SSL_HTTP_REQUEST' ? 'the client sent plain HTTP; its URL must begin with https://' : code;
    logger.warn('a TLS handshake with the HTTP API failed', { remote: socket.remoteAddress, cause, heldBack });
  };

  #admit(socket: Socket): boolean {
    if (this.#admitted.has(socket)) return true;
    if (this.#admitted.size >= this.#parts.connectionsMax) return false;
    keepWhileOpen(this.#admitted, socket);
    return true;
  }

  #isForWebSocket({ method, url = '', headers }: http.IncomingMessage): boolean {
    if (method !== 'GET' || headers.upgrade?.toLowerCase() !== 'websocket') return false;
    return (this.#router.find(method, url)?.store as HttpRoute | undefined)?.isWebSocket ?? false;
  }

  readonly #accept = (request: http.IncomingMessage, response: http.ServerResponse): void => {
    if (response.socket) return void this.#serve(request, response);
    // A pipelined request gets the socket when the one before is answered. Waiting for that keeps their records in order.
    const { socket } = request;
    const count = (more: number): number => {
      const waiting = (this.#pipelined.get(socket) ?? 0) + more;
      this.#pipelined.set(socket, waiting);
      return waiting;
    };
    if (count(1) > pipelinedRequestsMax) return void socket.destroy();
    response.once('socket', () => {
      count(-1);
      queueMicrotask(() => void this.#serve(request, response));
    });
  };

  async #serve(request: http.IncomingMessage, response: http.ServerResponse): Promise<void> {
    if (request.socket.destroyed) return;
    // This clears the timeout that was set for sending the previous response.
    if (request.socket.timeout) request.socket.setTimeout(0);
    const found = this.#router.find(request.method as HttpRoute['method'], pathOf(request));
    const route = found?.store as HttpRoute | undefined;
    const exchange = new Exchange(request, response, this.#exchangeParts, route);
    const isTaken = !this.#draining.signal.aborted;
    if (isTaken) this.#countUntilAnswered(response);
    try {
      exchange.params = found?.params ?? {};
      this.#check(exchange, route);
      if (!isTaken) throw shuttingDown();
      if (route === undefined) throw this.#noRoute(exchange);
      await route.handle(exchange);
    } catch (error) {
      this.#fail(exchange, route, this.#errors.publicError(error, `${request.method} ${route?.path}`));
    } finally {
      exchange.release();
    }
  }

  #countUntilAnswered(response: http.ServerResponse): void {
    this.#unanswered += 1;
    response.on('close', this.#countAnswered);
  }

  readonly #countAnswered = (): void => {
    this.#unanswered -= 1;
    if (this.#unanswered === 0) this.#onAnswered?.();
  };

  #check({ request, response, context }: Exchange, route: HttpRoute | undefined): void {
    const { authenticator, connectionsMax } = this.#parts;
    if (!this.#admit(request.socket)) {
      response.setHeader('connection', 'close');
      const message = `the listener has the ${connectionsMax} connections of ingest.connections; try again later`;
      throw new LogboomError('QUEUE_FULL', message, { facts: { limit: 'ingest.connections', max: connectionsMax } });
    }
    refuseForeignPages(request.headers, this.#browserPolicy);
    if (route === undefined || route.isPublic) return;
    refuseForeignLinks(request.headers);
    const refusal = authenticator.refusalOf(`${route.method} ${route.path}`, context.authorization);
    if (refusal === undefined) return;
    if (refusal.retryable) throw refusal;
    // Some clients send a password only when asked for one. A browser would put up a dialog.
    const basic = request.headers['sec-fetch-site'] === undefined ? ['Basic realm="logboom"'] : [];
    response.setHeader('www-authenticate', ['Bearer realm="logboom"', ...basic]);
    if (refusal.reason !== 'TOKEN_MISSING') throw refusal;
    throw new LogboomError(
      'TOKEN_MISSING',
      'the request carries no token: send "Authorization: Bearer TOKEN", or the token as the password of basic authentication',
    );
  }

  #noRoute({ request, response, path }: Exchange): HttpError {
    const shown = path.slice(0, 300);
    const allowed = methods.filter((method) => this.#router.find(method, path) !== null).join(', ');
    if (allowed === '') return new HttpError(404, 'INVALID_ARGUMENT', `there is no route ${shown}: ${adviceFor(path)}`);
    response.setHeader('allow', allowed);
    return new HttpError(405, 'INVALID_ARGUMENT', `${shown} takes ${allowed}, not ${request.method}`);
  }

  #fail(exchange: Exchange, route: HttpRoute | undefined, error: LogboomError): void {
    if (route?.protocol !== undefined && !exchange.isBodyRead) this.#parts.onRefused(route.protocol, error);
    const { response } = exchange;
    // A response that has begun is aborted, so that the caller cannot mistake it for a complete one.
    if (response.headersSent || exchange.signal.aborted) {
      if (!response.writableEnded) response.destroy();
      return;
    }
    const status = httpStatusOf(error);
    const mayRetry = status === 429 || status === 503;
    const body = route?.errorBody?.(error, exchange) ?? jsonBody(errorJson(error, mayRetry));
    exchange.send(status, body, mayRetry ? { 'retry-after': String(retryAfterSeconds(error)) } : {});
  }
}

function adviceFor(path: string): string {
  if (path.endsWith('/_bulk')) return "end the sender's address with /elasticsearch";
  const hint = path.startsWith('/v1/topics/')
    ? ", and a / in a topic's name is written %2F, which a proxy must not decode"
    : '';
  return `/v1/openapi.json lists them${hint}`;
}

function keepWhileOpen(sockets: Set<Socket>, socket: Socket): void {
  sockets.add(socket);
  socket.once('close', () => sockets.delete(socket));
}

type RequestTest = (request: http.IncomingMessage) => boolean;

/**
 * Lets a WebSocket request pass through the same routing and checks as other requests.
 * Returns a server's options for taking only some offers to upgrade. Newer versions of Node need only the callback.
 */
export function upgradeOptions(isWanted: RequestTest): {
  IncomingMessage: typeof http.IncomingMessage;
  shouldUpgradeCallback: RequestTest;
} {
  return { IncomingMessage: requestClass(isWanted), shouldUpgradeCallback: isWanted };
}

/**
 * A server with a listener for `upgrade` gives it every request that offers one, and reads no body of these. But Java's client and
 * `curl --http2` offer HTTP/2 along with their records. Node 20 decides by the request's field `upgrade`, and has no option for it.
 */
function requestClass(isWanted: RequestTest): typeof http.IncomingMessage {
  return class extends http.IncomingMessage {
    /** This cannot be a private field, because the base class sets it in its constructor. */
    declare offersUpgrade: boolean;

    get upgrade(): boolean {
      return this.offersUpgrade && (this.method === 'CONNECT' || isWanted(this));
    }

    set upgrade(offersUpgrade: boolean) {
      this.offersUpgrade = offersUpgrade;
    }
  };
}

/**
 * Makes a response object, which is needed to send a refusal and for its `close` event. Returns undefined if the
 * connection is still busy with an earlier request.
 */
function responseToUpgrade(request: http.IncomingMessage, head: Buffer): http.ServerResponse | undefined {
  const { socket } = request;
  const close = (): Socket => socket.destroy();
  socket.on('error', close).once('end', close);
  const response = new http.ServerResponse(request);
  response.shouldKeepAlive = false;
  try {
    response.assignSocket(socket);
  } catch {
    close();
    return undefined;
  }
  if (head.length > 0) socket.unshift(head);
  return response.once('finish', () => socket.destroySoon());
}
