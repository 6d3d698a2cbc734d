/** Lists of sources come from summaries, from the totals of runs, and from rows, and are the same whichever has counted. */
import { copyFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { ListSourcesResponse } from '../../../../src/lib/proto/generated/logboom/v1/query.js';
import { allTime } from '../../../../src/services/query/common/records.js';
import type { SearchSegment } from '../../../../src/services/query/common/segments.js';
import type { SourcesSearch } from '../../../../src/services/query/common/shard-search.js';
import { searchSegments } from '../../../../src/services/query/scan/segment-search.js';
import { mergeSources } from '../../../../src/services/query/scan/source-list.js';
import { withSegmentFile } from '../../../../src/services/query/segment/segment-file.js';
import { SeededRandom, testSeed } from '../../../integration/support/random.js';
import { rounds } from '../../../support/rounds.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { limits } from '../metrics/support.js';
import type { StoredRecord } from '../naive/model.js';
import { RandomQueries } from '../naive/random-queries.js';
import { randomBatches, times } from '../naive/random-records.js';
import { logQuery } from '../naive/stages.js';
import { batchOf, writeBatches, writeLines } from '../segment/support.js';

/** These sort differently in UTF-8 and UTF-16, or have the characters that separate the parts of a key. */
const pods = ['ｚ', '𝐚', 'a', 'a\0', 'a\0\x01', '\0', 'a b', 'é', '"\\'];

/** @param podCount with many, a segment has no summary */
function randomRecords(random: SeededRandom, count: number, podCount: number): StoredRecord[] {
  const distinct = (pairs: StoredRecord['labels']): StoredRecord['labels'] => Object.entries(Object.fromEntries(pairs));
  return randomBatches(random, count)
    .flatMap(({ records }) => records)
    .map((record, seq) => {
      const pod = random.below(podCount);
      const service = seq < count / 4 && random.below(20) === 0 ? [['service_name', 'own'] as const] : [];
      return {
        ...record,
        labels: distinct([...record.labels, ['pod', pods[pod] ?? `p${pod}`]]),
        attributes: distinct([...record.attributes, ...service]),
        topic: 'web',
        shard: 0,
        seq,
        timeNanos: record.timestampNanos ?? 7n,
      };
    });
}

function write(folder: string, records: readonly StoredRecord[]): SearchSegment {
  const lines = records.map(({ value, timeNanos, labels, attributes }) => ({
    value,
    timeNanos,
    labels: Object.fromEntries(labels),
    attributes: Object.fromEntries(attributes),
  }));
  return writeBatches(folder, [batchOf(records[0]!.seq, lines)], { blockBytes: 8192 }).segment;
}

function listed(segments: readonly SearchSegment[], search: SourcesSearch, fromSeq = 0): Uint8Array {
  const works = segments.map((segment) => ({ segment }));
  const range = { fromSeq, toSeq: Infinity };
  const output = searchSegments({ topic: 'web', shard: 0, limits, works, range, budgetMs: Infinity, search });
  if (output.type !== 'searched') throw new Error(JSON.stringify(output));
  return output.partial;
}

function naiveList(rows: ReturnType<ReturnType<typeof logQuery>['rows']>, search: SourcesSearch): object {
  const { by, namesOnly, limit } = search;
  const sources = new Map<string, { texts: string[]; records: number; bytes: number }>();
  const names = new Set<string>();
  for (const row of rows) {
    const shown = { ...row.values('labels'), ...(row.isAsInLoki && { service_name: row.get('service_name') }) };
    const labels = Object.entries(shown).filter(([name]) => by.length === 0 || by.includes(name));
    for (const [name] of labels) names.add(name);
    const texts = labels.sort(([one], [other]) => (one < other ? -1 : 1)).flat();
    const { records = 0, bytes = 0 } = sources.get(JSON.stringify(texts)) ?? {};
    sources.set(JSON.stringify(texts), { texts, records: records + 1, bytes: bytes + row.line.length });
  }
  const sorted = [...sources.values()].sort(({ texts: one }, { texts: other }) => {
    const at = one.findIndex((text, index) => text !== other[index]);
    return at < 0 || (one[at] as string) < (other[at] ?? '') ? -1 : 1;
  });
  return namesOnly
    ? { sources: [], labelNames: [...names].sort().slice(0, limit), truncated: names.size > limit }
    : { sources: sorted.slice(0, limit), labelNames: [], truncated: sorted.length > limit };
}

function shown(response: Uint8Array): object {
  const { sources, labelNames, truncated } = ListSourcesResponse.decode(response);
  return {
    sources: sources.map(({ labels, ...totals }) => ({
      texts: labels.flatMap((each) => [each.key, each.value]),
      ...totals,
    })),
    labelNames,
    truncated,
  };
}

test.each([
  { podCount: 2, hasSummary: true },
  { podCount: 150, hasSummary: false },
])('$podCount pods are listed as the naive evaluator lists them', async ({ podCount, hasSummary }) => {
  const folder = await temporaryDirectory();
  const random = new SeededRandom(testSeed());
  const records = randomRecords(random, 900, podCount);
  const segments = times(3, (third) => write(folder, records.slice(300 * third, 300 * third + 300)));
  const summaries = segments.map((segment) => withSegmentFile(segment, (file) => file.directory.summary.size > 0));
  expect(summaries).toContain(hasSummary);
  let answers = 0;
  const count = rounds(100, 1000);
  for (let round = 0; round < count; round += 1) {
    const queries = new RandomQueries(random, records);
    const query = logQuery(queries.matchers(), []);
    const edges = times(2, () => random.pick(records).timeNanos + BigInt(random.pick([0, 1, -1, 999_999, 1e6])));
    const [startNanos = 0n, endNanos = 0n] = edges.sort((one, other) => Number(one - other));
    const time = random.pick([allTime, { ...allTime, startNanos }, { ...allTime, endNanos }, { startNanos, endNanos }]);
    const search: SourcesSearch = {
      type: 'sources',
      selector: query.selector + queries.ending,
      time,
      by: random.pick([[], [], ['pod'], ['pod', 'app', 'pod'], ['service_name'], ['absent']]),
      namesOnly: random.below(3) === 0,
      limit: random.pick([1, 5, 10_000, 10_000]),
    };
    // Retention has deleted the records before this one.
    const firstSeq = random.pick([0, 0, 300, random.below(records.length)]);
    const kept = records
      .slice(firstSeq)
      .filter((each) => each.timeNanos >= time.startNanos && each.timeNanos < time.endNanos);
    const rows = query.rows(kept, search.selector);
    const expected = naiveList(rows, search);
    const context = JSON.stringify({ ...search, firstSeq }, (_, each: unknown) =>
      typeof each === 'bigint' ? `${each}` : each,
    );
    expect(shown(listed(segments, search, firstSeq)), context).toEqual(expected);
    const partials = segments.map((segment) => listed([segment], search, firstSeq));
    expect(shown(mergeSources(partials, search.limit)), context).toEqual(expected);
    answers += Number(rows.length > 0);
  }
  expect(answers).toBeGreaterThan(count / 4);
});

test.each([2, 100])('nothing is listed of a file with %i sources once another has taken its place', async (count) => {
  const search = { type: 'sources', selector: '{}', time: allTime, by: ['user'], namesOnly: false, limit: 1 } as const;
  const fileOf = async (user: string): Promise<SearchSegment> =>
    writeLines(
      await temporaryDirectory(),
      times(count, (pod) => ({ value: 'x', timeNanos: 1n, labels: { user, pod: `p${pod}` } })),
    ).segment;
  const [before, after] = [await fileOf('ann'), await fileOf('bob')];
  expect(shown(listed([before], search))).toMatchObject({ sources: [{ texts: ['user', 'ann'], records: count }] });
  copyFileSync(after.path, before.path);
  expect(shown(listed([before], search))).toMatchObject({
    sources: [{ texts: ['user', 'bob'], records: count }],
    truncated: false,
  });
});
