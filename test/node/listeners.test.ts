import { once } from 'node:events';
import { createServer } from 'node:net';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { loadConfiguration } from '../../src/server/config/index.js';
import { startTestNode } from '../support/test-node.js';

test('a node does without a listener that is on as auto and cannot listen, and not without one that is asked for', async () => {
  const other = createServer().listen(0, '127.0.0.1');
  await once(other, 'listening');
  onTestFinished(() => void other.close());
  const taken = `--api-port=${(other.address() as AddressInfo).port}`;
  const unsecured = ['--syslog-enabled=auto', '--syslog-host=0.0.0.0'];
  const { node } = await startTestNode({
    flags: ['--api-enabled=auto', taken, ...unsecured, '--lumberjack-enabled=auto'],
  });
  const { api, syslog, lumberjack } = node.addresses;
  expect([api, syslog, lumberjack]).toEqual([undefined, undefined, expect.stringMatching(/^tcp:/)]);
  await expect(startTestNode({ flags: ['--api-enabled', taken] })).rejects.toMatchObject({
    reason: 'ADDRESS_IN_USE',
    facts: { setting: 'api.port' },
  });
});

test('no listener for senders is on unless it is configured', () => {
  const { api, syslog, lumberjack, otlp } = loadConfiguration({ flags: [] }).configuration;
  expect([api.enabled, syslog.enabled, lumberjack.enabled, otlp.grpc]).toEqual([false, false, false, false]);
});

const certificate = ['--tls-certificate-file=node.pem', '--tls-key-file=node.key'];

test.each([
  [['--api-enabled', '--api-host=0.0.0.0'], 'without tls.certificateFile and security.tokensFile'],
  [['--api-enabled', '--api-host=0.0.0.0', ...certificate], 'without security.tokensFile'],
  [
    ['--api-enabled', '--host=0.0.0.0', '--security-allow-insecure-listen=grpc'],
    'add api to security.allowInsecureListen',
  ],
  [['--api-enabled', '--api-port=7401'], 'httpPort and api.port are both 7401'],
  [['--syslog-enabled', '--port=65530'], 'syslog.port would default to 65536'],
  [['--ingest-topic=a b'], 'ingest.topic: '],
])('%j is refused', (flags, message) => {
  expect(() => loadConfiguration({ flags })).toThrow(message);
});
