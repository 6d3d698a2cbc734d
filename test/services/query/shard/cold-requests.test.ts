/** What each kind of question costs in the repository, and that it gets the same answer there as from the disk. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { beforeAll, expect, test } from 'vitest';
import type { Subjects } from '../../../../bench/month/company.js';
import type { ShardSearch } from '../../../../src/services/query/common/shard-search.js';
import { fieldListOf } from '../../../../src/services/query/segment/field-list.js';
import { overviewOf } from '../../../../src/services/query/segment/overview.js';
import { withSegmentFile } from '../../../../src/services/query/segment/segment-file.js';
import { ColdBench } from '../../../core/partition/segments/cold-bench.js';
import {
  answerOf,
  count,
  earlierSubjects,
  invoiceOf,
  lines,
  MonthInRepository,
  writeMonth,
  type Month,
} from './month-in-repository.js';

let month: Month;

beforeAll(() => {
  const folder = mkdtempSync(`${tmpdir()}/logboom-month-`);
  month = writeMonth(folder, 3);
  return () => rmSync(folder, { recursive: true });
}, 300_000);

const earlier = [2, 3, 4, 5].map(earlierSubjects);
const elsewhere = (typedOf: (subjects: Subjects) => string) => () => earlier.map((each) => lines(typedOf(each)));

/** The requests and the kB for a segment. A row may take four times the bytes that it took in release 0.5.0. */
const kinds: [name: string, requestsMax: number, kilobytesBefore: number, searches: () => ShardSearch[]][] = [
  ['absent words', 1, 13, () => ['OOMKilled', 'segfault', 'deadlock detected'].map(lines)],
  ['request ids', 2, 90, elsewhere(({ request }) => request)],
  ['request ids, by field', 2.2, 91, elsewhere(({ request }) => `request_id:${request}`)],
  ['order numbers', 2.9, 97, elsewhere(({ order }) => `"${order}"`)],
  ['short hashes', 2.3, 74, elsewhere(({ job }) => job)],
  ['addresses', 2.3, 139, elsewhere(({ address }) => address)],
  ['users', 3.9, 95, elsewhere(({ user }) => `user=${user}`)],
  ['numbers of a counter', 2.5, 83, () => [612_345, 745_678, 901_234].map(invoiceOf).map(lines)],
  ['pods that are gone', 2, 95, elsewhere(({ pod }) => `pod:${pod}`)],
  ['selectors of such pods', 2.8, 20, elsewhere(({ pod }) => `{pod="${pod}"}`)],
  [
    'ids that are found',
    3.8,
    146,
    () => (['request', 'order', 'job', 'mail'] as const).map((name) => lines(`"${month.subjects[name]}"`)),
  ],
  ['the newest lines of a source', 2.6, 69, () => [`pod:${month.subjects.pod}`, '{app="shop-1"}'].map(lines)],
  ['counts by a label', 2, 26, () => [count('', 'app'), count('{namespace="edge"}', 'pod')]],
  ['histograms', 3, 37, () => [count('', 'detected_level'), count('{namespace="jobs"}', 'detected_level')]],
  ['comparisons', 3, 55, () => [count('http.status>=500', 'app'), count('took_ms>1000', 'node')]],
  [
    'counts by a field',
    3,
    46,
    () => [count('{namespace="shop"} | json', 'http_route'), count('{namespace="jobs"} | logfmt', 'queue')],
  ],
  ['counts of a phrase', 5, 647, () => [count('"payment refused"', 'app'), count('"lease renewed"', 'app')]],
];

test.each(kinds)('%s take at most %d requests for a segment', async (_, requestsMax, kilobytesBefore, searchesOf) => {
  const bench = await ColdBench.open({});
  const repository = new MonthInRepository(month, bench);
  const searches = searchesOf();
  for (const search of searches) {
    bench.cache.dropWhere(() => true);
    const found = answerOf(await repository.search(search, 'repository'));
    expect(found).toEqual(answerOf(await repository.search(search, 'disk')));
  }
  expect((await repository.search(searches.at(-1)!, 'repository')).work.remoteRequests).toBe(0);
  const visits = searches.length * month.segments.length;
  expect(bench.requests.length / visits).toBeLessThanOrEqual(requestsMax);
  expect(bench.requests.reduce((sum, { length }) => sum + length, 0) / visits).toBeLessThan(4000 * kilobytesBefore);
});

test('a label filter behind a parser of text still spares the text of other sources', async () => {
  const repository = new MonthInRepository(month, await ColdBench.open({}));
  const search = count('{} | pattern "<first> <_>" | first != "" | app="edge-0"', 'app');
  const found = await repository.search(search, 'repository');
  expect(answerOf(found)).toEqual(answerOf(await repository.search(search, 'disk')));
  expect(found.work.remoteBytes / month.segments.length).toBeLessThan(repository.placed[0]!.fileBytes / 10);
});

test('with what the cache keeps of evicted files, a search asks only for stripes, columns and text', async () => {
  const bench = await ColdBench.open({ cacheBytes: 2 ** 24 });
  const repository = new MonthInRepository(month, bench);
  for (const [id, segment] of month.segments.entries()) {
    for (const { offset, length } of withSegmentFile(segment, overviewOf)) {
      const bytes = bench.objects.get(id)!.subarray(offset, offset + length);
      await bench.cold.keep(repository.placed[id]!, { offset, bytes }, () => true);
    }
  }
  const requests: number[] = [];
  for (const search of [lines('OOMKilled'), count('', 'app'), count('', 'detected_level'), lines(earlier[0]!.request)])
    requests.push((await repository.search(search, 'repository')).work.remoteRequests / month.segments.length);
  expect(requests).toEqual([0, 0, 1, 1]);
});

test('damage to parts that come along with a request does not fail a search', async () => {
  const bench = await ColdBench.open({});
  const repository = new MonthInRepository(month, bench);
  const [segment] = month.segments;
  const damaged = readFileSync(segment!.path);
  withSegmentFile(segment!, (file) => {
    // The first group has the lines of the namespace "billing", which lack the phrase.
    const group = file.directory.groups[0]!;
    const column = fieldListOf(file, group).attributes.get('detected_level') as { offset: number };
    for (const { offset } of [group.parts.fields, group.parts.times, column]) damaged[offset]! ^= 1;
  });
  bench.objects.set(0, damaged);
  const search = count('"timed out"', 'detected_level');
  const found = await repository.search(search, 'repository');
  expect(answerOf(found)).toEqual(answerOf(await repository.search(search, 'disk')));
  expect(Math.max(...bench.requests.map(({ length }) => length))).toBeLessThan(damaged.length);
});
