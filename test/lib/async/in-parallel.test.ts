import { getEventListeners, once } from 'node:events';
import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { inParallel } from '../../../src/lib/async/in-parallel.js';

test('keeps to its width, pauses between items, and answers in the order of the items', async () => {
  const { signal } = new AbortController();
  const seen = { running: 0, widest: 0, pauses: 0 };
  const pause = async (): Promise<number> => (seen.pauses += 1);
  const results = await inParallel([9, 1, 3, 0], { width: 2, signal, pause }, async (turns, _, index) => {
    seen.widest = Math.max(seen.widest, (seen.running += 1));
    for (let turn = 0; turn < turns; turn++) await setImmediate();
    seen.running -= 1;
    return `${index}:${turns}`;
  });
  expect(results).toEqual(['0:9', '1:1', '2:3', '3:0']);
  expect(seen).toEqual({ running: 0, widest: 2, pauses: 2 });
  expect(getEventListeners(signal, 'abort')).toEqual([]);
});

test.each(['failure', 'abort'])('the first %s aborts and awaits the others, and no more begin', async (kind) => {
  const caller = new AbortController();
  const first = new Error('first');
  const events: string[] = [];
  const loop = inParallel(['slow', 'bad', 'late'], { width: 2, signal: caller.signal }, async (item, signal) => {
    events.push(item);
    if (item === 'slow') {
      await once(signal, 'abort');
      events.push(await setImmediate('slow ended'));
      throw new Error('second');
    }
    if (kind === 'failure') throw first;
    caller.abort(first);
  });
  await expect(loop).rejects.toBe(first);
  expect(events).toEqual(['slow', 'bad', 'slow ended']);
});
