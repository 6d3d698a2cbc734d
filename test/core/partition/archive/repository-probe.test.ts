/** What it costs to say, again and again, that a snapshot is seen. */
import { expect, test } from 'vitest';
import { asLsn } from '../../../../src/lib/base/ids.js';
import { RepositoryProbe, type SnapshotUse } from '../../../../src/core/partition/archive/checkpoint-responder.js';
import { appendMany, archived, three, trimmedTo } from '../support/archived-groups.js';
import { sharedObjects } from '../support/nodes.js';

const secondMs = 1000;
const minuteMs = 60 * secondMs;
const lsn = asLsn(10);

class Watched {
  nowMs = 0;
  isThere = true;
  lookMs = 0;
  readonly looks = { whole: 0, brief: 0 };
  readonly #sight: RepositoryProbe;

  constructor() {
    const look = (kind: 'whole' | 'brief') => (): Promise<boolean> => {
      this.looks[kind] += 1;
      this.nowMs += this.lookMs;
      return Promise.resolve(this.isThere);
    };
    const archive = { hasSnapshotOf: look('whole'), hasManifestOf: look('brief') };
    const repository = { verifiedId: 'id', archive: () => archive, noteArchived: () => {} };
    const clock = { wallMs: () => this.nowMs, monotonicMs: () => this.nowMs, setTimer: () => ({ cancel: () => {} }) };
    const { signal } = new AbortController();
    const replica = { fail: (error: unknown): void => expect.unreachable(String(error)) };
    this.#sight = new RepositoryProbe({ partitionId: 1, repository, environment: { clock }, signal, replica });
  }

  /** Answers what the last word was. */
  async ask(use: SnapshotUse, time: { readonly everyMs: number; readonly forMs: number }): Promise<string> {
    let word = '';
    for (const untilMs = this.nowMs + time.forMs; this.nowMs < untilMs; this.nowMs += time.everyMs) {
      word = this.#sight.reportOn(lsn, use, () => {});
      await new Promise((resolve) => setImmediate(resolve));
    }
    return word;
  }
}

test('a snapshot that the log was trimmed to is looked at as a whole once an hour', async () => {
  const watched = new Watched();
  await watched.ask('trimmed', { everyMs: minuteMs, forMs: 300 * minuteMs });
  expect(watched.looks.whole).toBe(5);
  expect(watched.looks.brief).toBeGreaterThan(60);
  watched.isThere = false;
  expect(await watched.ask('trimmed', { everyMs: minuteMs, forMs: 5 * minuteMs })).toBe('');
});

test('a snapshot that a trim may rely on is looked at as a whole every time', async () => {
  const watched = new Watched();
  await watched.ask('archived', { everyMs: minuteMs, forMs: 60 * minuteMs });
  expect(watched.looks.whole).toBeGreaterThan(15);
  expect(watched.looks.brief).toBe(0);
});

test('a look that took longer than it counts was never seen, and its group never trimmed', async () => {
  const watched = new Watched();
  watched.lookMs = 10 * minuteMs;
  expect(await watched.ask('archived', { everyMs: secondMs, forMs: 11 * minuteMs })).toBe('id');
});

test('a snapshot that is missing is looked for less and less often, and found half a minute after it came', async () => {
  const watched = new Watched();
  watched.isThere = false;
  await watched.ask('archived', { everyMs: secondMs, forMs: 10 * minuteMs });
  expect(watched.looks.whole).toBeLessThan(30);
  watched.isThere = true;
  expect(await watched.ask('archived', { everyMs: secondMs, forMs: 32 * secondMs })).toBe('id');
});

test('a snapshot that is still to be archived is looked for whenever its leader asks', async () => {
  const watched = new Watched();
  watched.isThere = false;
  await watched.ask('none', { everyMs: secondMs, forMs: minuteMs });
  expect(watched.looks.whole).toBe(60);
});

test('with a margin, what the log was trimmed to was looked at as a whole every two minutes for ever', () => {
  const objects = sharedObjects();
  const list = objects.list.bind(objects);
  let listed: string[] = [];
  objects.list = (prefix, options) => {
    listed.push(prefix);
    return list(prefix, options);
  };
  const options = archived(objects, { trimMarginEntries: 7, collectEveryMs: 60 * minuteMs });
  return three(
    7,
    options,
    async (group, leader) => {
      await appendMany(group, 30);
      const { archivedLsn } = await leader.replica.snapshot();
      await trimmedTo(group, archivedLsn - 7);
      listed = [];
      await group.world.sleep(5 * minuteMs);
      expect(listed.filter((prefix) => prefix.includes('/chunks/'))).toEqual([]);
      expect(listed.filter((prefix) => prefix.includes('/manifests/'))).not.toEqual([]);
    },
    20 * minuteMs,
  );
});
