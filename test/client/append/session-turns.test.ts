/** Sessions that take turns, on a clock that stands still: no turn ends by its time limit. */
import { EventEmitter } from 'node:events';
import { expect, test } from 'vitest';
import { SessionCalls } from '../../../src/client/append/session-calls.js';
import type { Connection } from '../../../src/client/routing/connection.js';
import type { Route } from '../../../src/client/routing/routes.js';
import { appendSessionResponse } from '../../../src/lib/proto/hot-messages.js';
import { ManualClock } from '../../support/manual-clock.js';

const streams = 16;
const limits = { gatherBytes: 1000, inFlightBatchesMax: 4 };

test('a session whose waiting batches were flushed meanwhile passes its turn on', async () => {
  const clock = new ManualClock();
  const wires = new Map<Route, EventEmitter>();
  const calls = new SessionCalls({
    clock: Object.assign(clock, { setAwaitedTimer: clock.setTimer.bind(clock) }),
    options: { ports: { endTurn: queueMicrotask } },
    duplex: (_method: unknown, route: Route) => Object.assign(wires.get(route)!, { write: () => {} }),
    hasOldToken: () => false,
  } as unknown as Connection);
  const told: number[] = [];
  const sessionOf = (partition: number) => {
    const route = { address: 'node', partition } as Route;
    const wire = new EventEmitter();
    wires.set(route, wire);
    const member = { answered: () => {}, broken: () => {}, mayGo: () => void told.push(partition) };
    const seats = Array.from({ length: streams }, () => calls.join(route, member, { idempotent: true, alone: false }));
    return {
      send: async (): Promise<void> => {
        for (const seat of seats) seat.send({ requestId: 1, isLarge: false, request: Buffer.alloc(0) });
        await clock.advance(0);
      },
      answer: (): void => seats.forEach(() => wire.emit('data', appendSessionResponse.encode({ requestId: 1 }))),
      ask: (): boolean[] => seats.map((seat) => seat.hasRoom(1, 0, limits)),
    };
  };
  const [first, second] = [sessionOf(1), sessionOf(2)];
  const all = <Value>(value: Value): Value[] => Array.from({ length: streams }, () => value);

  for (const session of [first, second]) {
    await session.send();
    session.answer();
    expect(session.ask()).toEqual(all(false));
    await clock.advance(0);
  }
  expect(told.splice(0)).toEqual(all(1));
  expect(first.ask()).toEqual(all(true));
  await first.send();

  // A flush does not wait for the turn.
  await second.send();
  second.answer();
  first.answer();
  expect(first.ask()).toEqual(all(false));
  await clock.advance(0);
  expect(told).toEqual(all(1));
});
