import { describe, expect, test } from 'vitest';
import { BackgroundJobs, SingleFlight } from '../../../src/lib/async/background-jobs.js';

function deferred() {
  const ends = { resolve: () => {}, reject: (_error: Error) => {} };
  const promise = new Promise<void>((resolve, reject) => Object.assign(ends, { resolve, reject }));
  return { promise, ...ends };
}

/** Whether the promise has settled once all microtasks have run. */
const hasSettled = (promise: Promise<void>) =>
  Promise.race([promise.then(() => true), new Promise((resolve) => setImmediate(resolve, false))]);

describe('BackgroundJobs', () => {
  test('stop aborts with its reason, and waits for a job that an ending job begins', async () => {
    const jobs = new BackgroundJobs();
    const [first, second] = [deferred(), deferred()];
    void jobs.track(first.promise.then(() => void jobs.track(second.promise)));
    const stopped = jobs.stop('shutdown');
    expect(jobs.signal.reason).toBe('shutdown');
    first.resolve();
    expect(await hasSettled(stopped)).toBe(false);
    second.resolve();
    expect(await hasSettled(stopped)).toBe(true);
  });

  test('settled waits only for the jobs that began before it, and aborts nothing', async () => {
    const jobs = new BackgroundJobs();
    const earlier = deferred();
    void jobs.track(earlier.promise);
    const settled = jobs.settled();
    void jobs.track(deferred().promise);
    expect(await hasSettled(settled)).toBe(false);
    earlier.resolve();
    expect(await hasSettled(settled)).toBe(true);
    expect(jobs.signal.aborted).toBe(false);
  });

  test('a failure reaches the caller of the job, and not the caller of stop', async () => {
    const jobs = new BackgroundJobs();
    const failing = jobs.track(Promise.reject(new Error('no disk')));
    const stopped = jobs.stop();
    await expect(failing).rejects.toThrow('no disk');
    await expect(stopped).resolves.toBeUndefined();
  });
});

describe('SingleFlight', () => {
  test('callers share the run in flight, and the next one begins after it, also after a failure', async () => {
    const flight = new SingleFlight();
    const first = deferred();
    const runs = [flight.run(() => first.promise), flight.run(() => expect.unreachable())];
    expect(flight.isRunning).toBe(true);
    first.reject(new Error('no disk'));
    for (const run of runs) await expect(run).rejects.toThrow('no disk');
    expect(flight.running).toBeUndefined();
    expect(await flight.run(async () => 'second')).toBe('second');
  });

  test('start reports a failure before the next run can begin, and not after the owner has stopped', async () => {
    const jobs = new BackgroundJobs();
    const flight = new SingleFlight(jobs);
    const reported: unknown[] = [];
    const failWith = (text: string) =>
      flight.start(
        () => Promise.reject(new Error(text)),
        (error) => reported.push([String(error), flight.isRunning]),
      );
    failWith('no disk');
    failWith('not begun');
    await jobs.settled();
    failWith('aborted');
    await jobs.stop();
    expect(reported).toEqual([['Error: no disk', true]]);
  });

  test('its owner waits for the run', async () => {
    const jobs = new BackgroundJobs();
    const run = deferred();
    void new SingleFlight(jobs).run(() => run.promise);
    const stopped = jobs.stop();
    expect(await hasSettled(stopped)).toBe(false);
    run.resolve();
    expect(await hasSettled(stopped)).toBe(true);
  });
});
