/** The HTTP server of node, agent and operator for /metrics (Prometheus), /healthz (liveness) and /readyz (readiness). */
import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { listenHost } from '../base/address.js';
import { LogboomError } from '../base/errors.js';
import type { Logger } from '../base/ports/logger.js';

export interface ProbeResult {
  readonly isHealthy: boolean;
  /** A string is sent as a line of text, an object as JSON. */
  readonly body: string | object;
}

export interface HealthServerParts {
  readonly host: string;
  readonly port: number;
  readonly connectionsMax: number;
  readonly explainListenError: (cause: Error) => LogboomError;
  /** Methods other than GET and HEAD are refused with this text. Without it, they are answered like GET. */
  readonly methodRefusal?: string;
  readonly logger: Logger;
  readonly liveness: () => ProbeResult;
  readonly readiness: () => ProbeResult;
  readonly metricsText: () => Promise<string>;
}

interface Answer {
  readonly status: number;
  readonly type: string;
  readonly body: string;
}

/** The parts for a program that takes HOST:PORT from one setting, as the agent and the operator do. */
export function listeningAt(
  address: string,
  setting: string,
): Pick<HealthServerParts, 'host' | 'port' | 'connectionsMax' | 'explainListenError'> {
  const colon = address.lastIndexOf(':');
  const explainListenError = (cause: Error): LogboomError => {
    const problem = `${setting}: cannot listen on ${address} (${cause.message}); choose another address`;
    return new LogboomError('CONFIGURATION_INVALID', problem, { cause });
  };
  return {
    host: address.slice(0, colon),
    port: Number(address.slice(colon + 1)),
    connectionsMax: 16,
    explainListenError,
  };
}

export class HealthServer {
  readonly #parts: HealthServerParts;
  readonly #server: Server;

  constructor(parts: HealthServerParts) {
    this.#parts = parts;
    const timeouts = { requestTimeout: 10_000, headersTimeout: 10_000, keepAliveTimeout: 5000 };
    this.#server = createServer(timeouts, (request, response) => {
      request.resume();
      void this.#answer(request)
        .catch((error: unknown) => {
          parts.logger.error('an HTTP request failed', { url: request.url, error });
          return answerOf(500, 'internal error');
        })
        .then(({ status, type, body }) =>
          response.writeHead(status, { 'content-type': type, 'cache-control': 'no-store' }).end(body),
        );
    });
    this.#server.maxConnections = parts.connectionsMax;
    this.#server.timeout = 30_000;
  }

  /** Listens, and returns the port. */
  async run(): Promise<number> {
    const { host, port, logger, explainListenError } = this.#parts;
    try {
      await once(this.#server.listen(port, listenHost(host)), 'listening');
    } catch (cause) {
      throw explainListenError(cause as Error);
    }
    this.#server.on('error', (error) => logger.error('metrics listener error', { error }));
    return (this.#server.address() as AddressInfo).port;
  }

  stop(): Promise<void> {
    return new Promise((resolve) => this.#server.close(() => resolve()).closeAllConnections());
  }

  async #answer({ method, url = '/' }: IncomingMessage): Promise<Answer> {
    const { methodRefusal, liveness, readiness, metricsText } = this.#parts;
    if (methodRefusal !== undefined && method !== 'GET' && method !== 'HEAD') return answerOf(405, methodRefusal);
    const [route] = url.split('?');
    if (route === '/metrics')
      return { status: 200, type: 'text/plain; version=0.0.4; charset=utf-8', body: await metricsText() };
    if (route !== '/healthz' && route !== '/readyz') return answerOf(404, 'there are /metrics, /healthz and /readyz');
    const { isHealthy, body } = route === '/healthz' ? liveness() : readiness();
    return answerOf(isHealthy ? 200 : 503, body);
  }
}

function answerOf(status: number, body: string | object): Answer {
  return typeof body === 'string'
    ? { status, type: 'text/plain; charset=utf-8', body: `${body}\n` }
    : { status, type: 'application/json', body: `${JSON.stringify(body)}\n` };
}
