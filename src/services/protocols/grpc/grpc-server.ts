/** The gRPC server of a node: services, tokens, health, reflection. */
import { constants, type Http2Server, type ServerHttp2Session, type ServerHttp2Stream } from 'node:http2';
import { logVerbosity, Server, setLogVerbosity, status, type ServerCredentials } from '@grpc/grpc-js';
import type { ServerInterceptor, ServerInterceptingCallInterface as ServerCall } from '@grpc/grpc-js';
import { HealthImplementation } from 'grpc-health-check';
import { pingAfterGoaway } from '../../../client/common/pings.js';
import { answerPingsByProgress } from '../../../lib/async/signs-of-life.js';
import type { CallWindows } from '../../../lib/async/call-windows.js';
import { limitLinger } from '../../../lib/async/session-linger.js';
import { isEverywhere } from '../../../lib/base/address.js';
import { formatAddress, listenError } from '../../../lib/platform/listen.js';
import { refusalOfMisdirected, type Receiver } from '../../../lib/proto/receiver-headers.js';
import { pingPath } from '../../../server/api/forwarding/index.js';
import type { Authenticator } from '../../../server/auth/authenticator.js';
import { asBearer } from '../common/basic-authentication.js';
import { toServiceError } from './errors.js';
import { http2ServersOf, limitRequestBytes } from './private-parts.js';
import { addReflection } from './reflection.js';
import { allMethods } from '../../../lib/proto/methods.js';
import type { GrpcHandler } from './handlers.js';
import { grpcTimeoutMsMax } from '../../../lib/async/deadlines.js';

export interface GrpcServerParts {
  readonly self: Receiver;
  readonly host: string;
  readonly port: number;
  /** The maximum size of a request. */
  readonly messageBytesMax: number;
  readonly maxConcurrentStreams: number;
  readonly windows: CallWindows;
  readonly keepaliveMs: number;
  readonly keepaliveTimeoutMs: number;
  readonly credentials: ServerCredentials;
  readonly authenticator: Authenticator;
  readonly handlers: readonly GrpcHandler[];
}

export interface ServesGrpc {
  /**
   * Listens, and returns the port.
   *
   * @throws LogboomError ADDRESS_IN_USE, CONFIGURATION_INVALID
   */
  run(): Promise<number>;
  /** Sets the status that the health service reports. */
  setServing(serving: boolean): void;
  /** Stops accepting connections, asks clients to close theirs, and resolves when all are closed. */
  drain(): Promise<void>;
  /** Closes every connection at once. */
  stop(): void;
}

export type MakeGrpcServer = (parts: GrpcServerParts) => ServesGrpc;

const healthServices = ['', ...new Set(allMethods.map(({ service }) => service))];

const asIs = (bytes: Buffer): Buffer => bytes;

export class GrpcServer implements ServesGrpc {
  readonly #parts: GrpcServerParts;
  readonly #server: Server;
  readonly #health: HealthImplementation;

  constructor(parts: GrpcServerParts) {
    this.#parts = parts;
    const basicPaths = parts.handlers.filter(({ takesBasic }) => takesBasic).map(({ method }) => method.path);
    this.#server = new Server({
      'grpc.max_receive_message_length': parts.messageBytesMax,
      'grpc.max_send_message_length': -1,
      'grpc.max_concurrent_streams': parts.maxConcurrentStreams,
      'grpc.keepalive_time_ms': parts.keepaliveMs,
      'grpc.keepalive_timeout_ms': parts.keepaliveTimeoutMs,
      // Channelz would count and trace every call and message.
      'grpc.enable_channelz': 0,
      ...(parts.authenticator.isOpen
        ? {}
        : { interceptors: [rejectUnauthenticated(parts.authenticator, parts.self, basicPaths)] }),
    });
    for (const { method, handle } of parts.handlers)
      this.#server.register(method.path, handle, asIs, asIs, method.kind);
    this.#health = new HealthImplementation(
      Object.fromEntries(healthServices.map((service) => [service, 'NOT_SERVING' as const])),
    );
    this.#health.addToServer(this.#server);
    addReflection(this.#server);
  }

  async run(): Promise<number> {
    const { host, port } = this.#parts;
    try {
      return await this.#bind(formatAddress(host, port));
    } catch (error) {
      // On a kernel without IPv6, the server listens on all IPv4 addresses, as the other listeners do.
      if (!isEverywhere(host) || !(error as Error).message.includes('EAFNOSUPPORT')) throw error;
      return this.#bind(formatAddress('0.0.0.0', port));
    }
  }

  #bind(address: string): Promise<number> {
    // Callbacks report all failures, so grpc-js need not print them on standard error too.
    setLogVerbosity(logVerbosity.NONE);
    return new Promise((resolve, reject) => {
      this.#server.bindAsync(address, this.#parts.credentials, (error, port) => {
        if (error) reject(listenError(error, address, 'port'));
        else {
          for (const http2Server of http2ServersOf(this.#server)) {
            dropLongTimeouts(http2Server);
            http2Server.on('session', pingAfterGoaway);
            http2Server.on('session', (session) => session.on('stream', this.#parts.windows.manage(session)));
            http2Server.on('session', answerPingsByProgress);
            http2Server.on('session', retireAfterManyResets);
            http2Server.on('session', limitLinger);
            // A failed accept, for lack of descriptors, must affect only that client.
            http2Server.on('error', () => {});
          }
          resolve(port);
        }
      });
    });
  }

  setServing(serving: boolean): void {
    for (const service of healthServices) this.#health.setStatus(service, serving ? 'SERVING' : 'NOT_SERVING');
  }

  drain(): Promise<void> {
    return new Promise((resolve) => this.#server.tryShutdown(() => resolve()));
  }

  stop(): void {
    this.#server.forceShutdown();
  }
}

const timeoutHeader = 'grpc-timeout';
/** Smaller units are left out, because the header's eight digits cannot exceed the limit with them. */
const unitsMs: Readonly<Record<string, number>> = { H: 3_600_000, M: 60_000, S: 1000 };

/** Takes a timeout off its call before grpc-js sees it, if it would overflow there and end the call at once. */
function dropLongTimeouts(http2Server: Http2Server): void {
  http2Server.prependListener('stream', (_stream, headers) => {
    const timeout = headers[timeoutHeader];
    if (typeof timeout !== 'string') return;
    const timeoutMs = Number.parseInt(timeout, 10) * (unitsMs[timeout.slice(-1)] ?? 0);
    if (timeoutMs > grpcTimeoutMsMax) delete headers[timeoutHeader];
  });
}

/**
 * This is half of nghttp2's allowance, because nghttp2 also counts resets that cross the end of their call, which Node
 * does not report.
 */
const resetsMax = 500;
const resetsPerSecond = 16;

/**
 * Retires a connection on which many calls are cancelled, before Node breaks it.
 *
 * Against floods of resets (CVE-2023-44487) nghttp2 allows a client 1,000 of them and 33 more a second, and then fails the connection
 * with all its calls. Proxies and forwarding nodes get there in ordinary use, and Node 20 has no setting for it. A graceful GOAWAY
 * ends that count: calls in flight go on, and the client makes new ones on another connection. A flood is still stopped, since no
 * further call is accepted on the old one.
 */
function retireAfterManyResets(session: ServerHttp2Session): void {
  let resets = 0;
  let countedMs = performance.now();
  const onReset = (): void => {
    const nowMs = performance.now();
    resets = Math.max(0, resets - ((nowMs - countedMs) / 1000) * resetsPerSecond) + 1;
    countedMs = nowMs;
    if (resets >= resetsMax) session.close();
  };
  function onClose(this: ServerHttp2Stream): void {
    if (!this.aborted && (this.rstCode !== constants.NGHTTP2_NO_ERROR || hasTimedOut(this))) onReset();
  }
  // 'aborted' comes while the frame is being read, and so in time when thousands arrive at once.
  session.on('stream', (stream) => stream.on('aborted', onReset).on('close', onClose));
}

/** The client's own timer resets such a call at about the same moment. */
function hasTimedOut({ sentTrailers, sentHeaders }: ServerHttp2Stream): boolean {
  return Number(sentTrailers?.['grpc-status'] ?? sentHeaders?.['grpc-status']) === Number(status.DEADLINE_EXCEEDED);
}

/**
 * The health service needs no token, because load balancers and supervisors have none. It reveals only whether the node
 * serves.
 */
const openService = '/grpc.health.v1.Health/';
/** A health request holds only the name of a service. */
const openRequestBytesMax = 1024;

/**
 * Rejects calls without a valid token before their requests are read, so that unauthenticated callers cannot fill the
 * node's memory. Reflection needs no permission: any valid token may use it.
 *
 * @param basicPaths of the methods that also take basic authentication
 */
function rejectUnauthenticated(
  authenticator: Authenticator,
  self: Receiver,
  basicPaths: readonly string[],
): ServerInterceptor {
  const intercept = ({ path }: { readonly path: string }, call: ServerCall): ServerCall => {
    if (path.startsWith(openService) || path === pingPath) {
      // The server's limit is sized for appends, and one connection can have thousands of calls.
      limitRequestBytes(call, openRequestBytesMax);
      return call;
    }
    const method = path.slice(path.lastIndexOf('/') + 1);
    const start = call.start.bind(call);
    // This replaces `start` instead of wrapping the call, because a wrapper would hide its stream from `transportOf`.
    call.start = (listener): void =>
      start({
        onReceiveMetadata: (metadata) => {
          const given = metadata.get('authorization')[0]?.toString();
          // The receiver comes first, because a caller that has reached a stranger must not take its token for invalid.
          const refusal =
            refusalOfMisdirected(metadata, self) ??
            authenticator.refusalOf(method, basicPaths.includes(path) ? asBearer(given) : given);
          if (refusal === undefined) listener.onReceiveMetadata(metadata);
          else call.sendStatus(toServiceError(refusal));
        },
        onReceiveMessage: (message) => listener.onReceiveMessage(message),
        onReceiveHalfClose: () => listener.onReceiveHalfClose(),
        onCancel: () => listener.onCancel(),
      });
    return call;
  };
  // The type in grpc-js demands its wrapper class, but its code uses only the interface.
  return intercept as unknown as ServerInterceptor;
}
