/** How much clients may send ahead. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect } from 'node:http2';
import { expect, onTestFinished, test } from 'vitest';
import { callWindowBytes, connectionWindowBytes } from '../../../../src/lib/async/call-windows.js';
import { LogboomClient } from '../../../../src/client/index.js';
import { slowLink } from '../../../support/slow-link.js';
import { startTestNode } from '../../../support/test-node.js';

test('a connection to the gRPC port and each of its calls begin with larger windows than those of HTTP/2', async () => {
  const { node } = await startTestNode();
  const session = connect(`http://${node.addresses.grpc}`);
  try {
    await new Promise((resolve, reject) => session.once('error', reject).once('remoteSettings', resolve));
    await expect.poll(() => session.state.remoteWindowSize).toBe(connectionWindowBytes);
    await expect.poll(() => session.remoteSettings.initialWindowSize).toBe(callWindowBytes);
  } finally {
    session.destroy();
  }
});

test.each(['/logboom.v1.StreamService/Append', '/opentelemetry.proto.collector.logs.v1.LogsService/Export'])(
  'a distant caller of %s gets a wider window',
  async (path) => {
    const { node } = await startTestNode({ flags: ['--otlp-grpc=true'] });
    const link = await slowLink(node.addresses.grpc, { delayMs: 70 });
    const session = connect(`http://${link.address}`).on('error', () => {});
    onTestFinished(() => session.destroy());
    const message = Buffer.alloc(5 + 2 ** 21);
    message.writeUInt32BE(2 ** 21, 1);
    const call = session.request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc' });
    await once(call.end(message).resume(), 'close');
    expect(session.remoteSettings.initialWindowSize).toBeGreaterThan(callWindowBytes);
  },
);

test('an appender whose link is full keeps its call, and sends nothing twice', async () => {
  const { node, call } = await startTestNode();
  await call('createStream', { name: 'web' });
  const slow = await slowLink(node.addresses.grpc, { uploadBytesPerSecond: 80_000 });
  const client = new LogboomClient({ address: slow.address });
  onTestFinished(() => client.close());
  const interruptions: Error[] = [];
  const appender = await client.appender('web', { onInterruption: (error) => interruptions.push(error) });
  const value = randomBytes(350_000);
  expect(await appender.append({ value })).toMatchObject({ repeated: false });
  expect(interruptions).toEqual([]);
  expect(slow.uploadedBytes).toBeLessThan(1.1 * value.length);
});
