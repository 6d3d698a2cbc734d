import { expect, test } from 'vitest';
import { DiskTrend } from '../../src/node/free-space-monitor.js';
import { Node } from '../../src/lib/proto/generated/logboom/v1/cluster.js';
import { diskFindings } from '../../src/server/api/diagnosis/disk-findings.js';

const [mib, gib] = [2 ** 20, 2 ** 30];
const start = 50 * gib;

/** The forecast at the end of each minute, for a disk that is checked every second. */
function forecasts(minutes: number, usedAt: (second: number) => number): ReturnType<DiskTrend['forecast']>[] {
  const trend = new DiskTrend();
  const found = [];
  for (let second = 0; second <= 60 * minutes; second++) {
    trend.add(1000 * second, start - usedAt(second));
    if (second > 0 && second % 60 === 0) found.push(trend.forecast(gib));
  }
  return found;
}

test('an even rate gives the time until the low-water mark, from the second minute on', () => {
  const found = forecasts(140, (second) => second * mib);
  expect(found[0]).toBeUndefined();
  expect(found[1]).toMatchObject({ fillBytesPerSecond: mib, observedMs: 120_000 });
  const fullInMs = 1000 * (49 * 1024 - 140 * 60);
  expect(found.at(-1)).toEqual({ fillBytesPerSecond: mib, fullInMs, observedMs: 128 * 60_000 });
});

test.each<[string, (second: number) => number]>([
  ['an idle disk', () => 0],
  ['a disk that empties', (second) => -second * mib],
  ['one large step', (second) => (second > 1000 ? 20 * gib : 0)],
  ['a sawtooth of 20 seconds', (second) => (second % 20) * 10 * mib],
  ['a few bytes a second', (second) => 10 * second],
])('%s has no forecast', (_name, usedAt) => {
  expect(forecasts(140, usedAt).filter(Boolean)).toEqual([]);
});

test('a slow sawtooth has none once its first tooth is over', () => {
  const found = forecasts(140, (second) => (second % 900) * mib);
  expect(found.slice(15).filter(Boolean)).toEqual([]);
});

test.each<[string, (second: number) => number]>([
  ['steps of 64 MiB', (second) => Math.floor(second / 640) * 64 * mib],
  ['a sawtooth that is ten times as steep', (second) => (second * mib) / 10 + (second % 300) * mib],
])('the trend of 0.1 MiB/s is found in %s', (_name, usedAt) => {
  const rate = (forecasts(140, usedAt).at(-1)?.fillBytesPerSecond ?? 0) / mib;
  expect(rate).toBeGreaterThan(0.08);
  expect(rate).toBeLessThan(0.13);
});

test('a sender that goes wild shows within three minutes, and the forecast ends with the deletion of its topic', () => {
  const wild = (second: number): number => second * 1024 + Math.max(0, second - 3600) * 20 * mib;
  const found = forecasts(71, (second) => (second > 4200 ? 0 : wild(second)));
  expect(found[62]?.fillBytesPerSecond).toBeGreaterThan(19 * mib);
  expect(found.at(-1)).toBeUndefined();
});

test('a disk that will be full soon is a finding, if the trend has lasted long enough to tell', () => {
  const found = (hours: number, observedMinutes: number, code?: string): ReturnType<typeof diskFindings> => {
    const diskForecast = { fillBytesPerSecond: mib, fullInMs: hours * 3_600_000, observedMs: observedMinutes * 60_000 };
    return diskFindings([Node.fromPartial({ id: 2, name: 'b', diskForecast, problem: code ? { code } : undefined })]);
  };
  expect(found(0.5, 2)).toMatchObject([
    {
      code: 'DISK_FILLING',
      what: 'node 2 (b): its disk fills by 1.0 MiB/s, and will be full in about 30m 00s',
      action: expect.stringMatching(/Enlarge the disk.*--retention-bytes.*topic delete/) as string,
    },
  ]);
  expect(found(20, 128)).toHaveLength(1);
  expect([found(20, 2), found(30, 128), found(0, 2, 'DISK_FULL')]).toEqual([[], [], []]);
});
