import { expect, test, vi } from 'vitest';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { throughElections } from '../../../../src/services/protocols/kafka/cluster/through-elections.js';

const clock = {
  monotonicMs: () => 0,
  setTimer: (_ms: number, callback: () => void) => (setImmediate(callback), { cancel: () => {} }),
};

test('a change may be applied only after an unknown outcome, and a refusal ends the repeats', async () => {
  const reasons = ['NOT_LEADER', 'LEADERSHIP_LOST', 'NOT_LEADER', 'INVALID_ARGUMENT'];
  const change = vi.fn(() => Promise.reject(new LogboomError(reasons.shift(), 'it fails')));
  const changing = throughElections({ clock, signal: new AbortController().signal, timeoutMs: 1000 }, change);
  await expect(changing).rejects.toMatchObject({ reason: 'INVALID_ARGUMENT' });
  expect(change.mock.calls.flat()).toEqual([false, false, true, true]);
});
