import { expect, test } from 'vitest';
import { withoutReality } from '../../cluster-sim/engine/guards.js';

function whatSignalsDo(): unknown[] {
  const seen: unknown[] = [];
  const [one, other] = [new AbortController(), new AbortController()];
  const either = AbortSignal.any([one.signal, other.signal]);
  const twice = (): void => void seen.push(['twice', one.signal.aborted]);
  const removed = (): void => void seen.push('removed');
  const removing = (): void => one.signal.removeEventListener('abort', removed);
  for (const listener of [twice, twice, removing, removed]) one.signal.addEventListener('abort', listener);
  one.signal.throwIfAborted();
  one.abort('first');
  one.signal.addEventListener('abort', () => seen.push('late'));
  one.abort('second');
  other.abort();
  seen.push(
    one.signal.reason,
    either.reason,
    (other.signal.reason as Error).name,
    AbortSignal.any([one.signal]).reason,
  );
  try {
    either.throwIfAborted();
  } catch (thrown) {
    seen.push(thrown);
  }
  return seen;
}

test('signals inside a simulation do what those of Node do', () => {
  expect(withoutReality(() => AbortController)).not.toBe(AbortController);
  expect(withoutReality(whatSignalsDo)).toEqual(whatSignalsDo());
});
