/** Attempts in simulated time: how many, how far apart, and when it is over. */
import { expect, test } from 'vitest';
import { RandomStream } from '../../../cluster-sim/engine/random.js';
import { World } from '../../../cluster-sim/engine/world.js';
import { SimulatedClock, settleLater } from '../../../cluster-sim/simulated-clock.js';
import { Attempts, type AttemptFailure } from '../../../src/core/object-store/attempts.js';
import { isObjectStoreError, ObjectStoreError } from '../../../src/core/object-store/index.js';

const limits = {
  attemptTimeoutMs: 1000,
  overallTimeoutMs: 10_000,
  bytesPerSecondMin: 1000,
  attemptsMax: 5,
  backoffMsMin: 100,
  backoffMsMax: 400,
  throttled: { attemptsMax: 7, minMs: 1000, maxMs: 1000 },
};

const failed = new ObjectStoreError('UNAVAILABLE', 'it failed');
/** A request of these tests is the judge of its own errors. */
type Judge = (error: unknown) => AttemptFailure;
const judge =
  (isTransient: boolean): Judge =>
  (error) => ({ error: error as ObjectStoreError, isTransient });

function simulated<Result>(
  seed: number,
  work: (attempts: (signal?: AbortSignal) => Attempts<Judge>, world: World) => Promise<Result>,
): Promise<Result> {
  const world = new World();
  const parts = { clock: new SimulatedClock(world), random: new RandomStream(seed, 'attempts'), limits };
  return settleLater(world, () =>
    work((signal) => new Attempts<Judge>({ ...parts, signal, judge: (request, error) => request(error) }), world),
  );
}

test('an attempt that fails for good is the last', async () => {
  await simulated(1, async (attempts) => {
    let sent = 0;
    const run = attempts().run(judge(false), () => (sent++, Promise.reject(failed)));
    await expect(run).rejects.toBe(failed);
    expect(sent).toBe(1);
  });
});

test('waits are drawn by lots up to a limit that doubles', async () => {
  const longest = [0, 0, 0, 0];
  for (let seed = 1; seed <= 200; seed++) {
    await simulated(seed, async (attempts, world) => {
      const at: number[] = [];
      const run = attempts().run(judge(true), () => (at.push(world.nowMs), Promise.reject(failed)));
      await expect(run).rejects.toBe(failed);
      expect(at).toHaveLength(5);
      at.slice(1).forEach((sentMs, index) => {
        longest[index] = Math.max(longest[index]!, sentMs - at[index]!);
      });
    });
  }
  for (const [index, limitMs] of [100, 200, 400, 400].entries()) {
    expect(longest[index]).toBeLessThan(limitMs);
    expect(longest[index]).toBeGreaterThan(0.9 * limitMs);
  }
});

test('throttled attempts are counted apart from other failures, and never follow at once', async () => {
  await simulated(1, async (attempts, world) => {
    const at: number[] = [];
    const run = attempts().run(
      () => ({ error: failed, isTransient: true, isThrottled: at.length <= 6 }),
      () => (at.push(world.nowMs), Promise.reject(failed)),
    );
    await expect(run).rejects.toBe(failed);
    expect(at).toHaveLength(6 + 5);
    for (let attempt = 1; attempt <= 6; attempt++) expect(at[attempt]! - at[attempt - 1]!).toBeGreaterThanOrEqual(500);
  });
});

test('an attempt without an answer ends in time, and its signal tells it so', async () => {
  await simulated(1, async (attempts, world) => {
    const signals: AbortSignal[] = [];
    const run = attempts().run(judge(true), (signal) => (signals.push(signal), new Promise(() => {})));
    const error: unknown = await run.catch((reason: unknown) => reason);
    expect(isObjectStoreError(error, 'UNAVAILABLE')).toBe(true);
    expect(String(error)).toContain('no answer within 1000 ms');
    expect(signals).toHaveLength(5);
    expect(signals.every(({ aborted }) => aborted)).toBe(true);
    expect(world.nowMs).toBeGreaterThan(5000);
    expect(world.nowMs).toBeLessThan(6100);
  });
});

test('a transfer has the time that its size takes on a slow link, in each attempt and in all together', async () => {
  await simulated(1, async (attempts, world) => {
    let attempt = 0;
    const slowly = async (_: AbortSignal, transfers: (bytes: number) => void): Promise<number> => {
      attempt += 1;
      await world.sleep(500);
      transfers(20_000);
      await world.sleep(20_400);
      if (attempt < 3) throw failed;
      return attempt;
    };
    expect(await attempts().run(judge(true), slowly)).toBe(3);
    const startMs = world.nowMs;
    const hanging = attempts().run(judge(false), (_, transfers) => (transfers(20_000), new Promise(() => {})));
    await expect(hanging).rejects.toThrow('no answer within 21000 ms');
    expect(world.nowMs - startMs).toBe(21_000);
  });
});

test('several requests of one operation share its time', async () => {
  await simulated(1, async (attempts, world) => {
    const one = attempts();
    await one.run(judge(true), () => world.sleep(900));
    for (let request = 0; request < 9; request++) await one.run(judge(true), () => world.sleep(999));
    const run = one.run(judge(true), () => world.sleep(999));
    await expect(run).rejects.toSatisfy((error) => isObjectStoreError(error, 'UNAVAILABLE'));
    expect(world.nowMs).toBeLessThanOrEqual(10_000);
  });
});

test('the signal of the caller ends an attempt and a wait, with its reason', async () => {
  await simulated(1, async (attempts, world) => {
    const reason = new Error('enough');
    const controllers = [new AbortController(), new AbortController()] as const;
    const hanging = attempts(controllers[0].signal).run(judge(true), () => new Promise(() => {}));
    world.after(10, () => controllers[0].abort(reason));
    await expect(hanging).rejects.toBe(reason);
    expect(world.nowMs).toBe(10);
    let sent = 0;
    const waiting = attempts(controllers[1].signal).run(judge(true), () => {
      if (++sent === 3) world.after(0, () => controllers[1].abort(reason));
      return Promise.reject(failed);
    });
    await expect(waiting).rejects.toBe(reason);
    expect(sent).toBe(3);
    const late = attempts(controllers[1].signal).run(judge(true), () => Promise.resolve(++sent));
    await expect(late).rejects.toBe(reason);
    expect(sent).toBe(3);
  });
});
