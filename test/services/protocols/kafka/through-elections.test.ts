import { expect, test, vi } from 'vitest';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { throughElections } from '../../../../src/services/protocols/kafka/cluster/topic-admin.js';

const clock = {
  monotonicMs: () => 0,
  setTimer: (_ms: number, callback: () => void) => (setImmediate(callback), { cancel: () => {} }),
};

test('a change may be applied only after an unknown outcome, and a refusal ends the repeats', async () => {
  const reasons = ['NOT_LEADER', 'LEADERSHIP_LOST', 'NOT_LEADER', 'INVALID_ARGUMENT'];
  const change = vi.fn(() => Promise.reject(new LogboomError(reasons.shift(), 'it fails')));
  const changing = throughElections(clock, new AbortController().signal, 1000)(change);
  await expect(changing).rejects.toMatchObject({ reason: 'INVALID_ARGUMENT' });
  expect(change.mock.calls.flat()).toEqual([false, false, true, true]);
});

test('the steps of a request share its timeout', async () => {
  let nowMs = 0;
  const running = {
    monotonicMs: () => nowMs,
    setTimer: (ms: number, callback: () => void) => ((nowMs += ms), clock.setTimer(ms, callback)),
  };
  const repeat = throughElections(running, new AbortController().signal, 5000);
  const step = vi.fn(() => Promise.reject(new LogboomError('NOT_LEADER', 'it fails')));
  for (let topic = 0; topic < 3; topic += 1) await expect(repeat(step)).rejects.toMatchObject({ reason: 'NOT_LEADER' });
  expect(nowMs).toBe(5000);
  expect(step).toHaveBeenCalledTimes(8);
});
