import { once } from 'node:events';
import { connect } from 'node:http2';
import { createServer, type AddressInfo } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { answerPingsByProgress } from '../../../src/lib/async/signs-of-life.js';

type OnAnswer = (error: Error | null) => void;

function connection() {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const sent: OnAnswer[] = [];
  const socket = { bytesRead: 0, _handle: { writeQueueSize: 0 } };
  const session = { destroyed: false, socket, ping: (onAnswer: OnAnswer) => sent.push(onAnswer) > 0 };
  answerPingsByProgress(session);
  const answers: (Error | null)[] = [];
  return { socket, sent, answers, ping: () => session.ping((error) => answers.push(error)) };
}

test('arriving bytes answer any number of pings, while the first still waits behind data', () => {
  const { socket, sent, answers, ping } = connection();
  for (let count = 1; count <= 20; count++) {
    expect(ping()).toBe(true);
    socket.bytesRead += 13;
    vi.advanceTimersByTime(1000);
    expect(answers).toHaveLength(count);
  }
  expect(sent).toHaveLength(1);
  sent[0]?.(null);
  expect(answers).toEqual(Array(20).fill(null));
});

test('bytes that leave answer a ping, and bytes that only queue up do not', () => {
  const { socket, answers, ping } = connection();
  ping();
  socket._handle.writeQueueSize = 1000;
  vi.advanceTimersByTime(60_000);
  expect(answers).toEqual([]);
  socket._handle.writeQueueSize = 900;
  vi.advanceTimersByTime(1000);
  expect(answers).toEqual([null]);
});

test('a ping that fails reports its error', () => {
  const { sent, answers, ping } = connection();
  const error = new Error('cancelled');
  ping();
  sent[0]?.(error);
  expect(answers).toEqual([error]);
  expect(vi.getTimerCount()).toBe(0);
});

test('the socket of a session has the counters that show progress', async () => {
  const server = createServer((socket) => socket.on('error', () => {}).resume()).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const session = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  onTestFinished(() => {
    session.destroy();
    server.close();
  });
  await once(session, 'connect');
  const { bytesRead, _handle: handle } = session.socket as { bytesRead: number; _handle?: { writeQueueSize: number } };
  expect([bytesRead, handle?.writeQueueSize]).toEqual([0, 0]);
});
