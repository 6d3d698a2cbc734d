import { once } from 'node:events';
import { connect } from 'node:http2';
import { createServer, type AddressInfo, type Socket } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { limitLinger } from '../../../src/lib/async/session-linger.js';

function useFakeTimeouts(): void {
  vi.useFakeTimers({ toFake: ['setTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
}

test("a destroyed session's socket stays open for a slow peer for 30 seconds, and no longer", async () => {
  const server = createServer({ allowHalfOpen: true }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const accepted = once(server, 'connection');
  const session = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  limitLinger(session);
  const [, socket] = (await once(session, 'connect')) as [unknown, Socket];
  const [peer] = (await accepted) as [Socket];
  onTestFinished(() => void peer.destroy());

  useFakeTimeouts();
  session.close();
  await once(peer.resume(), 'end');
  expect(session.destroyed).toBe(true);
  vi.advanceTimersByTime(29_999);
  await nextTurn();
  expect(socket.destroyed).toBe(false);
  vi.advanceTimersByTime(1);
  expect(socket.destroyed).toBe(true);
});

test('a proxy that does not reveal its socket is left alone', () => {
  useFakeTimeouts();
  const destroy = vi.fn();
  const session = { destroyed: false, socket: { once: vi.fn(), destroy: vi.fn() }, destroy };
  limitLinger(session);
  session.destroy();
  vi.runAllTimers();
  expect(destroy).toHaveBeenCalledOnce();
  expect(session.socket.destroy).not.toHaveBeenCalled();
});
