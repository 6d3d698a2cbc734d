import { expect, onTestFinished, test } from 'vitest';
import { noLogger } from '../../../src/lib/base/ports/logger.js';
import { HealthServer, listeningAt, type HealthServerParts } from '../../../src/lib/platform/health-server.js';

async function start(parts: Partial<HealthServerParts> = {}): Promise<string> {
  const server = new HealthServer({
    ...listeningAt('127.0.0.1:0', 'metrics'),
    logger: noLogger,
    liveness: () => ({ isHealthy: true, body: 'ok' }),
    readiness: () => ({ isHealthy: false, body: { ready: false } }),
    metricsText: async () => 'a_total 1\n',
    ...parts,
  });
  onTestFinished(() => server.stop());
  return `127.0.0.1:${await server.run()}`;
}

async function ask(address: string, method: string, route: string): Promise<[number, string]> {
  const response = await fetch(`http://${address}${route}`, { method });
  return [response.status, await response.text()];
}

test.each([
  ['GET', '/healthz?verbose', 200, 'ok\n'],
  ['OPTIONS', '/healthz', 200, 'ok\n'],
  ['GET', '/readyz', 503, '{"ready":false}\n'],
  ['HEAD', '/readyz', 503, ''],
  ['POST', '/metrics', 200, 'a_total 1\n'],
  ['GET', '/', 404, 'there are /metrics, /healthz and /readyz\n'],
])('%s %s', async (method, route, status, body) => {
  expect(await ask(await start(), method, route)).toEqual([status, body]);
});

test('a failure is logged, and its cause is not sent', async () => {
  const error = new Error('secret');
  const logged: unknown[] = [];
  const address = await start({
    logger: { ...noLogger, error: (...line) => void logged.push(line) },
    metricsText: () => Promise.reject(error),
  });
  expect(await ask(address, 'GET', '/metrics')).toEqual([500, 'internal error\n']);
  expect(logged).toEqual([['an HTTP request failed', { url: '/metrics', error }]]);
});

test('an address in use names its setting', async () => {
  const address = await start();
  await expect(start(listeningAt(address, '--metrics'))).rejects.toThrow(`--metrics: cannot listen on ${address}`);
});
