/** A question that labels decide costs little for each segment. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { allTime } from '../../../../src/services/query/common/records.js';
import type { SearchSegment } from '../../../../src/services/query/common/segments.js';
import { compileText } from '../../../../src/services/query/language/compile.js';
import { pipelineOf } from '../../../../src/services/query/scan/compiled.js';
import { RowGroups } from '../../../../src/services/query/scan/inputs/row-groups.js';
import { unpackHits } from '../../../../src/services/query/scan/packing.js';
import type { Grouping } from '../../../../src/services/query/scan/row-columns.js';
import { SegmentBlocks } from '../../../../src/services/query/scan/segment-blocks.js';
import { readSegmentRows } from '../../../../src/services/query/scan/segment-rows.js';
import { searchSegments, type SegmentsOutput } from '../../../../src/services/query/scan/segment-search.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { batchOf, writeBatches, writeLines, type Line } from '../segment/support.js';
import { limits } from '../shard/fake-shard.js';

let folder = '';
beforeEach(async () => void (folder = await temporaryDirectory()));
afterEach(() => void vi.restoreAllMocks());

const [segmentCount, segmentRecords] = [12, 40];
const startMs = 1_800_000_000_000;

/** Each record has a second of its own. Four pods of two applications write, and are replaced after every third segment. */
function segmentsWith(changes: Readonly<Record<number, Partial<Line>>> = {}): SearchSegment[] {
  const lineOf = (seq: number): Line => ({
    value: `line ${seq}`,
    timeNanos: BigInt(startMs + 1000 * seq) * 1_000_000n + BigInt(1000 * seq),
    labels: { app: `app-${seq % 2}`, pod: `pod-${Math.floor(seq / segmentRecords / 3)}-${seq % 4}` },
    ...changes[seq],
  });
  return Array.from({ length: segmentCount }, (_, at) => {
    const lines = Array.from({ length: segmentRecords }, (_, row) => lineOf(at * segmentRecords + row));
    const { segment } = writeBatches(folder, [batchOf(at * segmentRecords, lines)], { blockBytes: 256 });
    return { ...segment, isSealed: true };
  });
}

function search(segments: readonly SearchSegment[], query: string): SegmentsOutput {
  return searchSegments({
    topic: 'web',
    shard: 0,
    limits,
    works: segments.toReversed().map((segment) => ({ segment })),
    range: { fromSeq: 0, toSeq: Infinity },
    budgetMs: Infinity,
    search: { type: 'hits', query, time: allTime, direction: 'backward', limit: 1000, bytesMax: 2 ** 20 },
  });
}

function seqsOf(segments: readonly SearchSegment[], query: string): number[] {
  const output = search(segments, query);
  if (output.type !== 'searched') throw new Error(`a segment is ${output.type}`);
  return unpackHits(output.hits).map(({ seq }) => seq);
}

describe('a search for a pod that is gone', () => {
  const ofPod = Array.from({ length: 30 }, (_, at) => 237 - 4 * at);
  const typed = compileText('pod:pod-1-1').query;

  test.each(['{pod="pod-1-1"}', '{pod=~"pod-1-[15]"} |= "line"', typed])('%s looks only at its segments', (query) => {
    const segments = segmentsWith();
    const select = vi.spyOn(SegmentBlocks.prototype, 'select');
    const judge = vi.spyOn(pipelineOf(query), 'judge');
    expect(seqsOf(segments, query)).toEqual(ofPod);
    expect(seqsOf(segments, query)).toEqual(ofPod);
    expect(select).toHaveBeenCalledTimes(2 * 3);
    expect(judge).toHaveBeenCalledTimes(16);
  });

  test('finds its name in the attribute or the line of another source', () => {
    const segments = segmentsWith({ 10: { value: '{"pod":"pod-1-1"}' }, 300: { attributes: { pod: 'pod-1-1' } } });
    expect(seqsOf(segments, typed)).toEqual([300, ...ofPod, 10]);
  });

  test('opens a sealed file only for what is not cached', () => {
    const segments = segmentsWith();
    seqsOf(segments, typed);
    rmSync(segments[11]!.path);
    expect(seqsOf(segments, typed)).toEqual(ofPod);
    expect(search(segments, '{}')).toMatchObject({ type: 'unreadable', at: 0 });
    expect(search([{ ...segments[11]!, isSealed: false }], typed)).toMatchObject({ type: 'unreadable' });
  });
});

describe.each([1, 2, 3])('a segment of derived version %d whose labels fail a search', (derivedVersion) => {
  const labels = { pod: 'web-1', 'k8s.node': 'a', topic: 'orders' };

  test.each<[query: string, line: Partial<Line>]>([
    ['{} | field("pod")="db"', { value: 'moved pod=db, again' }],
    ['{} | field("pod")="db"', { value: '{"pod":["web","db"]}' }],
    ['{} | field("pod")="db"', { value: '{"pod":"db","cut":' }],
    ['{} | field("pod")="db"', { value: '{"msg":"moved pod=db again"}' }],
    ['{} | field("pod")="db"', { value: 'db', attributes: { _message_field: 'pod' } }],
    ['{} | field("pod")="db"', { attributes: { pod: 'db' } }],
    ['{} | field("pod")="5f0c9a7be1d24c38"', { value: '{"pod":"5f0c9a7be1d24c38"}' }],
    ['{} | field("k8s.node")="b"', { value: '{"k8s":{"node":"b"}}' }],
    ['{} | field("k8s.node")="b"', { value: '{"k8s":[{"node":"b"}]}' }],
    ['{} | field("k8s.node")="b"', { attributes: { k8s: '[{"node":"b"}]' } }],
    ['{} | field("topic")="users"', { value: 'topic=users' }],
    ['{zone="eu"}', { attributes: { zone: 'eu' } }],
    ['{detected_level="error"}', { value: 'ERROR no disk' }],
  ])('is searched for %s in %j', (query, line) => {
    const plain = { value: 'up', labels };
    const before = writeLines(`${folder}/before`, [plain, plain], { derivedVersion }).segment;
    const { segment } = writeLines(folder, [plain, { ...plain, ...line }], { derivedVersion });
    expect(seqsOf([before], query)).toEqual([]);
    expect(seqsOf([segment], query)).toEqual([1]);
  });
});

test('a sealed file that had the bytes of another is searched again once it is repaired', () => {
  const [first, second] = segmentsWith() as [SearchSegment, SearchSegment];
  const bytes = readFileSync(first.path);
  writeFileSync(first.path, readFileSync(second.path));
  expect(search([first], '{}')).toMatchObject({ type: 'unreadable' });
  writeFileSync(first.path, bytes);
  expect(seqsOf([first], '{}')).toHaveLength(segmentRecords);
});

describe('a statement that counts by a label', () => {
  interface Group {
    records: number;
    minMicros: number;
    maxMicros: number;
  }

  /** Reads each list of segments in one task. */
  function groupsOf(
    lists: SearchSegment[][],
    query: string,
    name: string,
    grouping: Grouping,
    { firstSeq = 0, time = allTime } = {},
  ): Map<string, Group> {
    const inputs = [{ kind: 'attribute', name }] as const;
    const reduction = { inputs, kept: { line: false, attributes: false }, grouping };
    const wanted = { time: true, appendTime: false, line: false, attributes: true, reduction };
    const groups = new Map<string, Group>();
    for (const list of lists) {
      const [first, ...following] = list.map((segment) => ({
        segment,
        range: { fromSeq: Math.max(firstSeq, segment.fromSeq), toSeq: segment.toSeq },
      }));
      const input = { ...first!, following, query, wanted, topic: 'web', time, budgetMs: Infinity };
      const output = readSegmentRows(input);
      if (output.type !== 'read') throw new Error(`a segment is ${output.type}`);
      expect(output.followed).toBe(following.length);
      for (const { weights, times, inputs: values } of output.rows) {
        const { texts, bounds, ids } = values![0]!;
        weights!.forEach((weight, row) => {
          const micros = (times![2 * row]! >>> 0) + 2 ** 32 * times![2 * row + 1]!;
          const value = Buffer.from(texts.subarray(bounds[ids[row]! - 1] ?? 0, bounds[ids[row]!])).toString();
          const key = `${value} ${grouping.grainMs && Math.floor(micros / 1000 / grouping.grainMs)}`;
          const { records = 0, minMicros = micros, maxMicros = micros } = groups.get(key) ?? {};
          const extremes = { minMicros: Math.min(minMicros, micros), maxMicros: Math.max(maxMicros, micros) };
          groups.set(key, { records: records + weight, ...extremes });
        });
      }
    }
    return groups;
  }

  const whole = { grainMs: 0, cutsMs: [], hasExtremes: true };

  test('makes the groups of many segments once', () => {
    const addSummary = vi.spyOn(RowGroups.prototype, 'addSummary');
    const microsOf = (seq: number): number => 1000 * (startMs + 1000 * seq) + seq;
    expect(Object.fromEntries(groupsOf([segmentsWith()], '{}', 'app', whole))).toEqual({
      'app-0 0': { records: 240, minMicros: microsOf(0), maxMicros: microsOf(478) },
      'app-1 0': { records: 240, minMicros: microsOf(1), maxMicros: microsOf(479) },
    });
    expect(addSummary).toHaveBeenCalledTimes(1);
    expect(addSummary.mock.calls[0]![0].totals.sources).toHaveLength(2);
  });

  test('leaves out the deleted records of the first segment, and those after the period', () => {
    const countsOf = (limits: object): number[] =>
      [...groupsOf([segmentsWith()], '{}', 'app', whole, limits).values()].map(({ records }) => records);
    expect(countsOf({ firstSeq: 10 })).toEqual([235, 235]);
    expect(countsOf({ time: { ...allTime, endNanos: BigInt(startMs + 100_000) * 1_000_000n } })).toEqual([50, 50]);
  });

  test.each(['{}', '{pod="pod-1-1"}', '{zone="eu"}', '{zone!="eu"}'])(
    'of %s gets what single segments give',
    (query) => {
      const segments = segmentsWith({ 130: { attributes: { zone: 'eu' } }, 333: { labels: { zone: 'eu' } } });
      const singles = segments.map((segment) => [segment]);
      for (const name of ['app', 'pod', 'zone']) {
        for (const grouping of [whole, { ...whole, grainMs: 180_000 }, { ...whole, cutsMs: [startMs + 200_500] }]) {
          const expected = groupsOf(singles, query, name, grouping);
          expect(expected.size).toBeGreaterThan(0);
          expect(groupsOf([segments], query, name, grouping)).toEqual(expected);
        }
      }
    },
  );
});
