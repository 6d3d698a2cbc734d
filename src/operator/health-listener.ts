/** The operator's metrics and health over HTTP. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { LogboomError } from '../base/errors.js';

export interface Health {
  readonly isAlive: boolean;
  readonly isReady: boolean;
  metricsText(): Promise<string>;
}

/** @param address HOST:PORT */
export async function listenForHealth(address: string, health: Health): Promise<{ port: number; close(): void }> {
  const answer = async (route: string | undefined): Promise<[number, string]> => {
    // The causes name addresses, and this listener asks for no token.
    const check = (isWell: boolean): [number, string] => (isWell ? [200, 'ok\n'] : [503, "see the operator's log\n"]);
    if (route === '/healthz') return check(health.isAlive);
    if (route === '/readyz') return check(health.isReady);
    return route === '/metrics'
      ? [200, await health.metricsText()]
      : [404, 'there are /metrics, /healthz and /readyz\n'];
  };
  const server = createServer((request, response) => {
    answer(request.url?.split('?')[0]).then(
      ([code, body]) => response.writeHead(code, { 'content-type': 'text/plain; version=0.0.4' }).end(body),
      () => response.writeHead(500).end(),
    );
  });
  server.maxConnections = 16;
  server.timeout = 30_000;
  const host = address.slice(0, address.lastIndexOf(':'));
  try {
    await once(server.listen(Number(address.slice(host.length + 1)), host.replace(/^\[(.*)\]$/, '$1')), 'listening');
  } catch (cause) {
    const problem = `--metrics: cannot listen on ${address} (${(cause as Error).message}); choose another address`;
    throw new LogboomError('CONFIGURATION_INVALID', problem, { cause });
  }
  server.on('error', () => {});
  return { port: (server.address() as AddressInfo).port, close: () => server.close().closeAllConnections() };
}
