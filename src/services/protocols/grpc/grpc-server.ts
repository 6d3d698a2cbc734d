/** The gRPC server of a node: services, health, reflection. */
import type { Http2Server } from 'node:http2';
import { logVerbosity, Server, setLogVerbosity, type ServerCredentials } from '@grpc/grpc-js';
import { HealthImplementation } from 'grpc-health-check';
import { pingAfterGoaway } from '../../../client/common/pings.js';
import { answerPingsByProgress } from '../../../lib/async/signs-of-life.js';
import type { CallWindows } from '../../../lib/async/call-windows.js';
import { limitLinger } from '../../../lib/async/session-linger.js';
import { isEverywhere } from '../../../lib/base/address.js';
import { formatAddress, listenError } from '../../../lib/platform/listen.js';
import { rejectUnauthenticated } from './auth-interceptor.js';
import { http2ServersOf } from './private-parts.js';
import { addReflection } from './reflection.js';
import { retireAfterManyResets } from './stream-resets.js';
import type { Authenticator } from '../../../server/auth/authenticator.js';
import { allMethods } from '../../../lib/proto/methods.js';
import type { Receiver } from '../../../lib/proto/receiver-headers.js';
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
