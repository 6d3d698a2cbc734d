import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { FileResources } from '../../../../src/collect/agent/files/resources.js';

describe('the polls of many logs', () => {
  let resources: FileResources;
  beforeEach(() => {
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'performance'] });
    resources = new FileResources();
  });
  afterEach(() => {
    resources.close();
    vi.useRealTimers();
  });

  function follow(count: number) {
    return Array.from({ length: count }, () => {
      const log = { isUnwatched: false, poll: vi.fn(() => Promise.resolve()) };
      resources.startPolling(log);
      return log;
    });
  }
  const pollCounts = (logs: ReturnType<typeof follow>) => new Set(logs.map(({ poll }) => poll.mock.calls.length));

  it.each([
    [1, 80],
    [25, 80],
    [100, 20],
    [1000, 2],
  ])('reach each of %i watched logs %i times in 80 s', async (count, times) => {
    const logs = follow(count);
    await vi.advanceTimersByTimeAsync(80_000);
    expect(pollCounts(logs)).toEqual(new Set([times]));
  });

  it('reach a log that lost its watch twice a second, among a thousand', async () => {
    const log = follow(1000)[700]!;
    await vi.advanceTimersByTimeAsync(1000);
    log.isUnwatched = true;
    await vi.advanceTimersByTimeAsync(5000);
    log.poll.mockClear();
    await vi.advanceTimersByTimeAsync(10_000);
    expect(log.poll).toHaveBeenCalledTimes(20);
  });

  it('leave out a log whose poll hangs, and one that has ended', async () => {
    const [hung, ended, ...others] = follow(10);
    hung!.poll.mockReturnValue(new Promise(() => undefined));
    ended!.isUnwatched = true;
    await vi.advanceTimersByTimeAsync(1000);
    resources.stopPolling(ended!);
    ended!.poll.mockClear();
    await vi.advanceTimersByTimeAsync(10_000);
    expect(hung!.poll).toHaveBeenCalledTimes(1);
    expect(ended!.poll).not.toHaveBeenCalled();
    expect(pollCounts(others)).toEqual(new Set([11]));
  });
});
