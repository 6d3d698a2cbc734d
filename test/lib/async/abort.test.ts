import { getEventListeners } from 'node:events';
import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { abortable, linkAbort, orAborted } from '../../../src/lib/async/abort.js';

const reason = new Error('given up');

test('orAborted settles as its promise does, and leaves no listener', async () => {
  const { signal } = new AbortController();
  expect(await orAborted(Promise.resolve(1), signal)).toBe(1);
  expect(await orAborted(Promise.resolve(2), undefined)).toBe(2);
  await expect(orAborted(Promise.reject(new Error('failed')), signal)).rejects.toThrow('failed');
  await setImmediate();
  expect(getEventListeners(signal, 'abort')).toEqual([]);
});

test('orAborted rejects with the reason of the signal, whatever becomes of the promise', async () => {
  const controller = new AbortController();
  const waiting = orAborted(new Promise(() => {}), controller.signal);
  controller.abort(reason);
  await expect(waiting).rejects.toBe(reason);
  await expect(orAborted(Promise.reject(new Error('late')), controller.signal)).rejects.toBe(reason);
});

test('abortable begins no work under a signal that has aborted', async () => {
  let runs = 0;
  const work = async (): Promise<number> => (runs += 1);
  await expect(abortable(AbortSignal.abort(reason), work)).rejects.toBe(reason);
  expect(await abortable(new AbortController().signal, work)).toBe(1);
});

test('a linked controller aborts with its source, until the link is ended', () => {
  const source = new AbortController();
  const [linked, unlinked, late] = [new AbortController(), new AbortController(), new AbortController()];
  linkAbort(linked, source.signal);
  linkAbort(unlinked, source.signal)();
  source.abort(reason);
  linkAbort(late, source.signal);
  expect([linked, unlinked, late].map(({ signal }): unknown => signal.reason)).toEqual([reason, undefined, reason]);
});
