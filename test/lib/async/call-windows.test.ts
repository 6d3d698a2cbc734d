import { EventEmitter } from 'node:events';
import type { Http2Session } from 'node:http2';
import { expect, test } from 'vitest';
import {
  CallWindows,
  callWindowBytes,
  callWindowBytesMax,
  connectionWindowBytes,
} from '../../../src/lib/async/call-windows.js';
import { mib } from '../../../src/lib/base/units.js';
import { ManualClock } from '../../support/manual-clock.js';

const chunk = Buffer.alloc(16 * 1024);

function node(budgetBytes = 64 * mib) {
  const clock = new ManualClock();
  const windows = new CallWindows(clock, budgetBytes);
  const connect = () => {
    let onAnswer: ((error: null) => void) | undefined;
    const session = {
      destroyed: false,
      windowBytes: 0,
      updates: 0,
      connectionBytes: 0,
      ping: (callback: (error: null) => void) => void (onAnswer = callback),
      settings: ({ initialWindowSize }: { initialWindowSize: number }) => (session.windowBytes = initialWindowSize),
      setLocalWindowSize: (bytes: number) => {
        session.updates += 1;
        session.connectionBytes = bytes;
      },
    };
    const add = windows.manage(session as unknown as Http2Session);
    const open = () => {
      const call = Object.assign(new EventEmitter(), { readableLength: 0 });
      add(call);
      return call;
    };
    const call = open();
    /** In each round trip, the sender sends for `sendingMs` and is then silent for `silentMs`. */
    const send = async (rounds: number, { sendingMs = 0, silentMs = 0, bytes = Infinity }) => {
      for (let round = 0; round < rounds; round++) {
        const chunks = Math.ceil(Math.min(bytes, session.windowBytes) / chunk.length);
        for (let sent = 0; sent < chunks; sent++) {
          clock.nowMs += sendingMs / chunks;
          call.emit('data', chunk);
        }
        await clock.advance(silentMs);
        onAnswer?.(null);
        onAnswer = undefined;
      }
    };
    return { session, call, open, send };
  };
  return { clock, windows, connect };
}

const distant = { sendingMs: 2, silentMs: 140 };

test('a sender that waits for its window gets the widest after three round trips', async () => {
  const { session, send } = node().connect();
  await send(3, distant);
  expect(session.windowBytes).toBe(callWindowBytesMax);
});

test.each([
  ['is near', { sendingMs: 1, silentMs: 1 }],
  ['fills its link', { sendingMs: 1000, silentMs: 20 }],
  ['is far, but sends little', { ...distant, bytes: 64 * 1024 }],
])('a sender that %s keeps the narrow window', async (_, manner) => {
  const { session, send } = node().connect();
  await send(200, manner);
  expect(session.windowBytes).toBe(callWindowBytes);
});

test('the window of a connection grows for a near sender, and not on a full link', async () => {
  const [near, full] = [node().connect(), node().connect()];
  await near.send(10, { sendingMs: 1, silentMs: 1 });
  await full.send(10, { sendingMs: 1000, silentMs: 20 });
  expect(near.session.connectionBytes).toBe(4 * connectionWindowBytes);
  expect(full.session.connectionBytes).toBeLessThan(1.01 * connectionWindowBytes);
});

test('a sender on a full link gets signs of life while its data arrives', async () => {
  const { session, send } = node().connect();
  session.updates = 0;
  await send(1, { sendingMs: 4000 });
  expect(session.updates).toBeGreaterThanOrEqual(12);
});

test('many distant senders that stall borrow no more than the budget, and return it when they are gone', async () => {
  const { clock, windows, connect } = node(32 * mib);
  const senders = Array.from({ length: 100 }, connect);
  for (const { send, session, call } of senders) {
    await send(4, distant);
    call.readableLength = session.windowBytes;
  }
  const held = senders.map(({ call }) => call.readableLength - callWindowBytes);
  expect(held.filter((bytes) => bytes > 0).length).toBeGreaterThan((32 * mib) / callWindowBytesMax);
  expect(held.reduce((sum, bytes) => sum + bytes)).toBeLessThanOrEqual(32 * mib);
  for (const { session, call } of senders) {
    session.destroyed = true;
    call.emit('close');
  }
  await clock.advance(100);
  expect(windows.freeBytes).toBe(32 * mib);
});

test('windows are narrowed when several calls are not read, and what those hold stays borrowed', async () => {
  const { clock, windows, connect } = node();
  const { session, send, open } = connect();
  await send(3, distant);
  const stalled = [open(), open()];
  for (const call of stalled) call.readableLength = 5 * mib + callWindowBytes;
  await clock.advance(100);
  await send(3, distant);
  expect(session.windowBytes).toBe(callWindowBytes);
  expect(windows.freeBytes).toBe(54 * mib);
  for (const call of stalled) call.readableLength = 0;
  await clock.advance(100);
  expect(windows.freeBytes).toBe(64 * mib);
});

test('an idle connection gives its wide windows back', async () => {
  const { clock, windows, connect } = node();
  const { session, send } = connect();
  await send(3, distant);
  await clock.advance(11_000);
  expect(session.windowBytes).toBe(callWindowBytes);
  expect(windows.freeBytes).toBe(64 * mib);
});
