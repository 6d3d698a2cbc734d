import { expect, test } from 'vitest';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { LumberjackListener } from '../../../../src/services/protocols/lumberjack/lumberjack-listener.js';
import { ManualClock } from '../../../support/manual-clock.js';
import { Sender, startListener, windowOf } from '../../../support/tcp-listeners.js';

const soon = <Value>(get: () => Value) => expect.poll(get, { interval: 5 });

test('pipelined windows are stored and acknowledged in order, an empty one and one that counts on included', async () => {
  const { sink, port } = await startListener(LumberjackListener, [], new ManualClock());
  const sender = await Sender.connect(port);
  const windows = [
    windowOf(['a', 'b'], { compressed: true }),
    windowOf([]),
    windowOf(['c']),
    windowOf(['d'], { first: 4 }),
  ];
  sender.socket.end(Buffer.concat(windows));
  await sender.closed;
  expect([sender.acks, sink.texts, sink.refusals]).toEqual([[2, 0, 1, 4], ['a', 'b', 'c', 'd'], []]);
});

test('until the window is durable the sender gets keep-alives only', async () => {
  const clock = new ManualClock();
  const { sink, port } = await startListener(LumberjackListener, [], clock);
  const release = sink.hold();
  const [idle, sender] = [await Sender.connect(port), await Sender.connect(port)];
  await sender.send(windowOf(['a', 'b', 'c']));
  await soon(() => sink.writes).toBe(1);
  for (const acks of [[0], [0, 0]]) {
    await clock.advance(2000);
    await soon(() => sender.acks).toEqual(acks);
  }
  release();
  await soon(() => sender.acks).toEqual([0, 0, 3]);
  expect(idle.acks).toEqual([]);
});

test('a window that fails gets no acknowledgement, and the one behind it is not stored', async () => {
  const { sink, port } = await startListener(LumberjackListener);
  sink.before = () => {
    if (sink.writes === 2) throw new LogboomError('DISK_FULL', 'no space');
  };
  const sender = await Sender.connect(port);
  await sender.send(windowOf(['a']), windowOf(['b', 'b']), windowOf(['c', 'c', 'c']));
  await sender.closed;
  expect([sender.finalAcks, sink.texts]).toEqual([[1], ['a']]);
});

test('half-read windows that hold the whole budget do not wait for one another', async () => {
  const { sink, port } = await startListener(LumberjackListener, ['--ingest-in-flight-bytes=16KiB']);
  const window = windowOf(Array.from({ length: 100 }, () => 'x'.repeat(300)));
  const senders = await Promise.all([1, 2, 3].map(() => Sender.connect(port)));
  for (const sender of senders) await sender.send(window.subarray(0, 4000));
  await soon(() => sink.budget.used).toBeGreaterThan(9000);
  for (const sender of senders) await sender.send(window.subarray(4000));
  await soon(() => senders.map(({ finalAcks }) => finalAcks)).toEqual([[100], [100], [100]]);
  expect(sink.budget.used).toBe(0);
});

test('a sender that stalls in a window is cut off, and its memory is free again', async () => {
  const { sink, port } = await startListener(LumberjackListener, ['--ingest-receive-timeout-ms=100']);
  const sender = await Sender.connect(port);
  await sender.send(windowOf(['x'.repeat(5000)]).subarray(0, -1));
  await sender.closed;
  expect([sink.refusals, sink.budget.used]).toEqual([[expect.stringContaining('ingest.receiveTimeoutMs')], 0]);
});

test('a sender that stalls in a window is cut off within seconds when another waits for its memory', async () => {
  const clock = new ManualClock();
  const { sink, port } = await startListener(LumberjackListener, ['--ingest-in-flight-bytes=16KiB'], clock);
  const sender = await Sender.connect(port);
  await sender.send(windowOf(['x'.repeat(5000)]).subarray(0, -1));
  await soon(() => sink.budget.used).toBeGreaterThan(0);
  await clock.advance(9000);
  expect(sink.refusals).toEqual([]);
  const reserved = sink.budget.acquire(16_384, new AbortController().signal);
  await clock.advance(3000);
  await reserved;
  await soon(() => sink.refusals).toEqual([expect.stringContaining('while other senders waited')]);
});

test('draining acknowledges the window that is being stored, and closes the other connections', async () => {
  const { sink, port, listener } = await startListener(LumberjackListener);
  const release = sink.hold();
  const [idle, sender] = [await Sender.connect(port), await Sender.connect(port)];
  await sender.send(windowOf(['a', 'b']), windowOf(['c']).subarray(0, 9));
  await soon(() => sink.writes).toBe(1);
  const drained = listener.drain();
  await idle.closed;
  release();
  await Promise.all([drained, sender.closed]);
  expect([sender.finalAcks, sink.texts, sink.refusals]).toEqual([[2], ['a', 'b'], []]);
});
