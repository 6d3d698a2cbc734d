import { expect, test } from 'vitest';
import { superseded, type FoundManifest } from '../../../../src/core/snapshot/gc/retention.js';
import { asLsn, asTerm } from '../../../../src/lib/base/ids.js';
import { hoursKeptOf, loadConfiguration } from '../../../../src/server/config/index.js';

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
