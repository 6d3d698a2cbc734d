/** Deadlines that do not fit into one of Node's timers. */
import { once } from 'node:events';
import { connect, createServer, type IncomingHttpHeaders } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { nodePorts } from '../../../../src/client/common/ports.js';
import { LogboomClient } from '../../../../src/client/index.js';
import { streamCodecs } from '../../../support/proto-codecs.js';
import { startTestNode } from '../../../support/test-node.js';

const dayMs = 86_400_000;

test('a tail with a long timeout outlives one with a short timeout', async () => {
  const { node, call } = await startTestNode();
  await call('createStream', { name: 's' });
  const session = connect(`http://${node.addresses.grpc}`);
  onTestFinished(() => session.destroy());
  const request = streamCodecs('Tail').encodeRequest({ stream: 's' });
  const ended: string[] = [];
  const tail = (timeout: string): void => {
    const stream = session.request({
      ':method': 'POST',
      ':path': '/logboom.v1.StreamService/Tail',
      'content-type': 'application/grpc',
      'grpc-timeout': timeout,
    });
    const note = ({ 'grpc-status': status }: IncomingHttpHeaders): void => {
      if (status !== undefined) ended.push(`${timeout}: ${String(status)}`);
    };
    stream.on('response', note).on('trailers', note);
    stream.on('error', () => {}).resume();
    stream.end(Buffer.concat([Buffer.of(0, 0, 0, 0, request.length), request]));
  };
  // 30 days in each unit; the first that overflows; one that wraps around to 704 ms; the longest that gRPC can send.
  for (const timeout of ['2592000S', '43200M', '720H', '2147484S', '4294968S', '99999999H', '576H']) tail(timeout);
  tail('750m');
  await expect.poll(() => ended).toContain('750m: 4');
  expect(ended).toEqual(['750m: 4']);
});

test.each([
  [23 * dayMs, /^\d+S$/],
  [30 * dayMs, /^none$/],
  [Number.MAX_SAFE_INTEGER, /^none$/],
])('the client sends no timeout that a node of 0.1.0 would get wrong: %i ms', async (deadlineMs, sent) => {
  const timeouts: string[] = [];
  const server = createServer().on('stream', (stream, headers) => {
    timeouts.push(String(headers['grpc-timeout'] ?? 'none'));
    stream.respond({ 'content-type': 'application/grpc', 'grpc-status': '7' }, { endStream: true });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const client = new LogboomClient({ address: `127.0.0.1:${(server.address() as AddressInfo).port}`, deadlineMs });
  onTestFinished(() => client.close().then(() => void server.close()));
  await expect(client.streams.get('s')).rejects.toThrow();
  expect(timeouts.at(-1)).toMatch(sent);
});

test('a timer of the client fires after 60 days, and not before', () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const [fired, cancelled] = [vi.fn(), vi.fn()];
  nodePorts.clock.setTimer(60 * dayMs, fired);
  const timer = nodePorts.clock.setAwaitedTimer(60 * dayMs, cancelled);
  vi.advanceTimersByTime(60 * dayMs - 1);
  expect(fired).not.toHaveBeenCalled();
  timer.cancel();
  vi.advanceTimersByTime(1);
  expect([fired.mock.calls.length, cancelled.mock.calls.length]).toEqual([1, 0]);
});
