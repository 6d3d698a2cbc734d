/** A load balancer's probe, or a Kafka client that turns to another broker, closes its connection before TLS is set up. */
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import path from 'node:path';
import { expect, test } from 'vitest';
import { TestAuthority } from '../../support/certificates.js';
import { Sender } from '../../support/tcp-listeners.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { startTestNode } from '../../support/test-node.js';
import { sslRequest } from './postgres/support/client.js';

const listeners = ['kafka', 'syslog', 'lumberjack', 'postgres'] as const;

test('a connection that ends before its handshake is closed without a timeout, and a probe is no refusal', async () => {
  const directory = await temporaryDirectory();
  const { certificate, key } = new TestAuthority().issue('node', { hosts: ['127.0.0.1'] });
  await writeFile(path.join(directory, 'certificate'), certificate);
  await writeFile(path.join(directory, 'key'), key);
  const { node, metrics } = await startTestNode({
    flags: [
      ...['certificate', 'key'].map((name) => `--tls-${name}-file=${path.join(directory, name)}`),
      ...listeners.map((name) => `--${name}-enabled`),
      '--ingest-receive-timeout-ms=1h',
    ],
  });
  for (const name of listeners) {
    const { socket } = await Sender.connect(Number(/:(\d+)\D*$/.exec(node.addresses[name] ?? '')?.[1]));
    if (name === 'postgres') {
      socket.write(sslRequest);
      await once(socket, 'data');
    }
    socket.end();
    await expect.poll(() => socket.closed, { message: name }).toBe(true);
  }
  expect(await metrics()).not.toMatch(/refused_requests_total{protocol="(kafka|syslog|lumberjack)".* [1-9]/);
});
