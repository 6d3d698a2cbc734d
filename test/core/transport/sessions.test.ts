import { execFile } from 'node:child_process';
import { once } from 'node:events';
import type { ServerHttp2Stream } from 'node:http2';
import type { AddressInfo, Socket } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { makeServer, openSession } from '../../../src/core/transport/http2/sessions.js';
import { defaultLinkOptions } from '../../../src/core/transport/common/options.js';
import type { LinkParts } from '../../../src/core/transport/common/types.js';
import { patienceMs } from '../../support/patience.js';
import { tlsOf } from './support/certificates.js';
import { destroyAndLinger } from './support/linger.js';
import { startProxy } from './support/proxy.js';

const program = fileURLToPath(new URL('support/destroy-in-event.ts', import.meta.url));

test('a session that ends while a frame is handled does not spin', async () => {
  // In a process of its own: one that spins can only be killed.
  const run = promisify(execFile)(process.execPath, ['--import', 'tsx', program], {
    timeout: patienceMs,
    killSignal: 'SIGKILL',
  });
  await expect(run).resolves.toMatchObject({ stderr: '' });
});

// Of names, `node.1` is none; but those would be asked of whatever serves names here, which may take minutes.
test.each(['::1', 'fe80::1%lo'])(
  'a node may have the address %s, although not every URL can have it: it threw where the members of a cluster are applied',
  async (host) => {
    const parts = { options: defaultLinkOptions, tls: undefined } as unknown as LinkParts;
    const { session, destroy } = openSession(parts, { host, port: 1 });
    const failed = new Promise((resolve) => session.once('error', resolve));
    await expect(failed).resolves.toBeInstanceOf(Error);
    destroy();
  },
);

test.each([
  ['client', 'plain text'],
  ['client', 'TLS'],
  ['server', 'plain text'],
  ['server', 'TLS'],
] as const)("a %s's destroyed session frees its socket although a write is stuck, with %s", async (side, security) => {
  // This is more than the kernel buffers for a connection.
  const bytes = 64 * 2 ** 20;
  const options = { ...defaultLinkOptions, streamWindowBytes: bytes, sessionWindowBytes: bytes };
  const parts = { options, tls: security === 'TLS' ? tlsOf('cluster') : undefined } as unknown as LinkParts;
  const server = makeServer(parts).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const proxy = await startProxy({ host: '127.0.0.1', port: (server.address() as AddressInfo).port });
  const { session } = openSession(parts, proxy.address);
  const request = session.request({ ':method': 'POST', ':path': '/' });
  const [[, clientSocket], [serverSocket], [response]] = (await Promise.all([
    once(session, 'connect'),
    once(server, 'connection'),
    once(server, 'stream'),
  ])) as [[unknown, Socket], [Socket], [ServerHttp2Stream]];
  for (const emitter of [session, request, response]) emitter.on('error', () => {});
  response.respond();
  // After this round trip, both sides know the other's windows.
  await new Promise((resolve) => session.ping(resolve));
  const [stream, socket] = side === 'client' ? [request, clientSocket] : [response, serverSocket];
  const closed = new Set();
  stream.session!.on('close', () => closed.add('session'));
  socket.on('close', () => closed.add('socket'));
  proxy.hold(true);
  stream.write(Buffer.alloc(bytes));
  await delay(50);

  destroyAndLinger(stream.session!);
  await expect.poll(() => closed).toEqual(new Set(['session', 'socket']));
});
