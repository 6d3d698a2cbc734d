import { expect, test } from 'vitest';
import { recoverable, superseded, type FoundManifest } from '../../../../src/core/snapshot/gc/retention.js';
import { asLsn, asTerm } from '../../../../src/lib/base/ids.js';
import { hoursKeptOf, loadConfiguration, recoverableMsOf } from '../../../../src/server/config/index.js';

const at = (minute: number, state: FoundManifest['state'] = 'whole'): FoundManifest => ({
  name: String(minute),
  lsn: asLsn(minute + 1),
  term: asTerm(1),
  state,
  createdUnixMs: minute * 60_000,
});

function kept(manifests: readonly FoundManifest[], keep: number, keepHourly: number): FoundManifest[] {
  const old = new Set(superseded(manifests, { keep, keepHourly }).map(({ name }) => name));
  return manifests.filter(({ name }) => !old.has(name));
}

const minutesOf = (manifests: readonly FoundManifest[]): number[] => manifests.map(({ name }) => Number(name));

test('snapshots every four minutes leave the newest ones and the first of each hour, whenever they are collected', () => {
  let collected: FoundManifest[] = [];
  const all: FoundManifest[] = [];
  for (let minute = 0; minute <= 340; minute += 4) {
    all.unshift(at(minute));
    collected = kept([at(minute), ...collected], 3, 3);
  }
  expect(minutesOf(collected)).toEqual([340, 336, 332, 300, 240, 180]);
  expect(kept(all, 3, 3)).toEqual(collected);
  expect(minutesOf(kept(all, 3, 0))).toEqual([340, 336, 332]);
});

test('only an intact snapshot stands for its hour, and hours without one do not count', () => {
  const manifests = [at(610), at(605), at(600, 'damaged'), at(500, 'unconfirmed'), at(70), at(65), at(5)];
  expect(minutesOf(kept(manifests, 1, 2))).toEqual([610, 605, 65]);
});

test.each([
  [[], 3],
  [['--snapshots-keep=24'], 24],
  [['--snapshots-keep=24', '--snapshots-max-age-ms=1h'], 0],
  [['--snapshots-keep-hourly=0'], 0],
  [['--snapshots-keep-hourly=48', '--snapshots-max-age-ms=1m'], 48],
])('the flags %j keep %i hours', (flags, hours) => {
  expect(hoursKeptOf(loadConfiguration({ flags }).configuration)).toBe(hours);
});

test('the last intact snapshot before a time and all confirmed ones since are recoverable', () => {
  const manifests = [at(50), at(40, 'unconfirmed'), at(30), at(20, 'damaged'), at(10), at(5)];
  expect([...recoverable(manifests, 25 * 60_000)]).toEqual(['50', '30', '20', '10']);
  expect([...recoverable(manifests, 45 * 60_000)]).toEqual(['50', '30']);
  // A snapshot from a clock that was far ahead holds no older one.
  expect([...recoverable([at(60), at(1e6), ...manifests], 70 * 60_000)]).toEqual(['60']);
});

test.each([
  [[], 24],
  [['--snapshots-max-age-ms=30s', '--snapshots-keep=1'], 24],
  [['--snapshots-collect-grace-ms=12h'], 24],
  [['--snapshots-collect-grace-ms=1h'], 4],
  [['--snapshots-collect-grace-ms=1h', '--snapshots-recoverable-ms=3d'], 72],
])('with the flags %j, a deletion can be undone for %i hours', (flags, hours) => {
  expect(recoverableMsOf(loadConfiguration({ flags }).configuration)).toBe(hours * 3_600_000);
});
