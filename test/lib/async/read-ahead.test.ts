import { Readable } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { limitReadAhead } from '../../../src/lib/async/read-ahead.js';

test('a paused stream reads one message ahead', async () => {
  const stream: Readable = new Readable({ objectMode: true, read: () => void stream.push('message') });
  limitReadAhead(stream);
  stream.read(0);
  await nextTurn();
  expect(stream.readableLength).toBe(1);
});

test('a stream without the private state is left alone', () => {
  expect(() => limitReadAhead(Object.freeze({}))).not.toThrow();
});
