import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { orAborted } from '../../../../src/lib/async/abort.js';
import { Admission } from '../../../../src/services/query/fan-out/admission.js';
import { inlineWorkers } from '../../../support/query.js';

const mib = 2 ** 20;
const make = { name: 'make', run: ({ bytes }: { bytes: number; given?: Uint8Array }) => new Uint8Array(bytes) };

function admissionOf(waiting = 100) {
  const state = { running: 0 };
  const admission = new Admission({
    workers: inlineWorkers([make]),
    permits: 1,
    waiting: { max: waiting, setting: 'query.waiting', what: 'queries' },
    aheadBytes: 4 * mib,
    onRunning: (permits) => (state.running = permits),
  });
  /** A query that holds so much until it is told to end. */
  const start = (bytes: number, signal = new AbortController().signal) => {
    const attempts: AbortSignal[] = [];
    let end = (): void => {};
    const ended = new Promise<void>((resolve) => (end = resolve));
    const done = admission.run(signal, (permit) =>
      permit.attempt(async (attempt) => {
        attempts.push(attempt);
        permit.hold(bytes);
        await orAborted(ended, attempt);
        return attempts.length;
      }),
    );
    return { attempts, end, done };
  };
  return { admission, state, start };
}

test('those that wait run ahead; the largest makes room, and restarts with a permit', async () => {
  const { state, start } = admissionOf();
  const [first, large, medium, small] = [start(100 * mib), start(3 * mib), start(2 * mib), start(mib)];
  for (const query of [large, small]) query.end();
  expect(await small.done).toBe(1);
  expect([first, large, medium].map(({ attempts }) => attempts.map(({ aborted }) => aborted))).toEqual([
    [false],
    [true],
    [false],
  ]);
  first.end();
  expect(await large.done).toBe(2);
  // It has the permit now, so what it holds takes nothing from others.
  await setImmediate();
  const next = start(4 * mib);
  for (const query of [next, medium]) query.end();
  expect(await Promise.all([medium.done, next.done])).toEqual([1, 1]);
  expect(state.running).toBe(0);
});

test('what tasks answer counts, less what they were given', async () => {
  const { admission, start } = admissionOf();
  const first = start(0);
  const query = (isMerged: boolean): Promise<number> => {
    let attempts = 0;
    return admission.run(new AbortController().signal, ({ workers, attempt }) =>
      attempt(async (signal) => {
        attempts += 1;
        signal.addEventListener('abort', first.end);
        let given = new Uint8Array();
        for (let count = 0; count < 6; count++)
          given = await workers.run(make, { bytes: mib, ...(isMerged && { given }) }, [], signal);
        return attempts;
      }),
    );
  };
  expect([await query(true), await query(false)]).toEqual([1, 2]);
});

test('few run ahead, fewer than may wait, and those who leave give their place back', async () => {
  const { state, start } = admissionOf(100);
  const first = start(0);
  const callers = Array.from({ length: 100 }, () => new AbortController());
  const waiting = callers.map(({ signal }) => start(0, signal));
  await expect(start(0).done).rejects.toMatchObject({ reason: 'QUEUE_FULL' });
  expect(waiting.filter(({ attempts }) => attempts[0]?.aborted === false)).toHaveLength(64);
  for (const caller of callers) caller.abort('gone');
  expect(await Promise.allSettled(waiting.map(({ done }) => done))).toEqual(
    Array(100).fill({ status: 'rejected', reason: 'gone' }),
  );
  first.end();
  await first.done;
  expect(state.running).toBe(0);
});

test('queries that wait for the repository leave their permits to others, and queue among themselves', async () => {
  const { admission, state, start } = admissionOf();
  const ends: (() => void)[] = [];
  const remote = (): Promise<number> => {
    let attempts = 0;
    return admission.run(new AbortController().signal, (permit) =>
      permit.attempt(async (signal) => {
        attempts += 1;
        permit.onRemote();
        signal.throwIfAborted();
        await new Promise<void>((resolve) => ends.push(resolve));
        return attempts;
      }),
    );
  };
  const early = [remote(), remote()];
  const local = start(100 * mib);
  // This one runs ahead.
  const late = remote();
  await setImmediate();
  expect([ends.length, state.running]).toEqual([1, 2]);
  local.end();
  expect(await local.done).toBe(1);
  for (const [at, query] of [...early, late].entries()) {
    await expect.poll(() => ends.length).toBe(at + 1);
    ends[at]!();
    expect(await query).toBe(at === 0 ? 1 : 2);
  }
  expect(state.running).toBe(0);
});
