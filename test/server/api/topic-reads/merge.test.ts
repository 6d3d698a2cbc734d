import { crc32 } from 'node:zlib';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { readMergedPage } from '../../../../src/server/api/topic-reads/merged-page.js';
import { shardStarts } from '../../../../src/server/api/topic-reads/topic-start.js';
import { decodeTopicToken, encodeTopicToken } from '../../../../src/server/api/topic-reads/topic-token.js';
import { asSeq } from '../../../../src/lib/base/ids.js';
import { encodePageToken, type Direction, type ReadStart } from '../../../../src/core/streams/index.js';
import { rounds } from '../../../support/rounds.js';
import { FakeTopic, recordsIn, type Appended, type FakeRecord } from './fake-topic.js';

const scopeOf = (direction: Direction, name = 'web'): Parameters<typeof encodeTopicToken>[0] => ({
  name,
  direction,
  crc32: (bytes) => crc32(bytes),
});

interface Reading {
  readonly direction: Direction;
  readonly limit: number;
  readonly maxBytes: number;
}

async function readPage(
  topic: FakeTopic,
  start: ReadStart,
  reading: Reading,
): Promise<{ records: FakeRecord[]; next: ReadStart; isAtEnd: boolean }> {
  const scope = scopeOf(reading.direction);
  const starts = await shardStarts(topic.read, scope, topic.shards.length, start);
  const { batches, positions, isAtEnd } = await readMergedPage(topic.read, { ...reading, starts });
  const records = recordsIn(batches, reading.direction === 'backward');
  expect(records.length).toBeLessThanOrEqual(reading.limit);
  expect(records.length > 0 || isAtEnd).toBe(true);
  return { records, next: { type: 'token', token: encodeTopicToken(scope, positions) }, isAtEnd };
}

/** @param between runs after each page; the read goes on while it answers true */
async function readAll(
  topic: FakeTopic,
  start: ReadStart,
  reading: Reading,
  between = (): boolean => false,
): Promise<FakeRecord[]> {
  const records: FakeRecord[] = [];
  for (let next = start; ;) {
    const page = await readPage(topic, next, reading);
    records.push(...page.records);
    next = page.next;
    if (!between() && page.isAtEnd) return records;
  }
}

function topicOf(shardCount: number, appends: readonly Appended[]): FakeTopic {
  const topic = new FakeTopic(shardCount);
  for (const appended of appends) topic.append(appended);
  return topic;
}

const append = fc.record({
  shard: fc.nat(6),
  count: fc.oneof(fc.integer({ min: 1, max: 3 }), fc.integer({ min: 1, max: 50 })),
  afterMs: fc.nat(3),
  isCompressed: fc.boolean(),
});
const appends = fc.array(append, { maxLength: 30, size: 'max' });
const shardCount = fc.integer({ min: 1, max: 6 });
const sizes = { limit: fc.integer({ min: 5, max: 200 }), maxBytes: fc.constantFrom(1024, 8192, 1 << 20) };
const runs = { numRuns: rounds(60, 600) };
const large = { direction: 'forward', limit: 1000, maxBytes: 3 << 20 } as const;

describe('the pages of a topic', () => {
  test('hold what a naive merge holds, in either direction and from every start', async () => {
    const start = fc.oneof(
      fc.constant({ type: 'edge' } as const),
      fc.integer({ min: 1000, max: 1015 }).map((timeMs) => ({ type: 'since', timeMs }) as const),
      fc.nat(300).map((count) => ({ type: 'last', count }) as const),
    );
    const reading = fc.record({ direction: fc.constantFrom<Direction>('forward', 'backward'), ...sizes });
    const property = fc.asyncProperty(shardCount, appends, start, reading, async (count, stored, from, how) => {
      const topic = topicOf(count, stored);
      topic.firstSeqs[0] = topic.shards[0]?.[1]?.firstSeq ?? 0;
      let expected = topic.merged();
      if (from.type === 'since') expected = expected.filter(({ timeMs }) => timeMs >= from.timeMs);
      if (from.type === 'last') expected = expected.slice(Math.max(0, expected.length - from.count));
      expect(await readAll(topic, from, how)).toEqual(how.direction === 'forward' ? expected : expected.reverse());
    });
    await fc.assert(property, runs);
  });

  test('hold every record once, and each shard in order, while appends go on and shards are added', async () => {
    const changes = fc.array(fc.oneof({ arbitrary: append, weight: 5 }, fc.constant('grow' as const)), {
      size: 'medium',
    });
    const reading = fc.record({ direction: fc.constantFrom<Direction>('forward', 'backward'), ...sizes });
    const property = fc.asyncProperty(shardCount, appends, changes, reading, async (count, stored, later, how) => {
      const topic = topicOf(count, stored);
      const before = topic.merged();
      const pending = later.slice(0, 20);
      const records = await readAll(topic, { type: 'edge' }, how, () => {
        const change = pending.shift();
        if (change === 'grow') topic.shards.push([]);
        else if (change !== undefined) topic.append(change);
        return change !== undefined;
      });
      const byShard = (all: FakeRecord[]): FakeRecord[] => all.toSorted((a, b) => a.shard - b.shard);
      if (how.direction === 'forward') expect(byShard(records)).toEqual(byShard(topic.merged()));
      else expect(records).toEqual(before.reverse());
    });
    await fc.assert(property, runs);
  });

  test.each([
    ['small plain batches', 10, false],
    ['compressed batches of half a page', 500, true],
  ])('cost little more than their own records: 32 shards of %s', async (_, count, isCompressed) => {
    const stored = Array.from({ length: 64_000 / count }, (_, shard) => ({ shard, count, afterMs: 1, isCompressed }));
    const topic = topicOf(32, stored);
    const scope = scopeOf('forward');
    let starts = await shardStarts(topic.read, scope, 32, { type: 'edge' });
    for (let isAtEnd = false; !isAtEnd;) {
      const page = await readMergedPage(topic.read, { ...large, starts });
      starts = await shardStarts(topic.read, scope, 32, {
        type: 'token',
        token: encodeTopicToken(scope, page.positions),
      });
      ({ isAtEnd } = page);
    }
    expect(topic.recordsRead).toBeLessThan(3.5 * 64_000);
  });

  test('find the newest records of many without reading them', async () => {
    const stored = Array.from({ length: 8000 }, (_, shard) => ({ shard, count: 1, afterMs: 1, isCompressed: false }));
    const topic = topicOf(8, stored);
    const starts = await shardStarts(topic.read, scopeOf('forward'), 8, { type: 'last', count: 6001 });
    expect(topic.reads).toBeLessThan(200);
    expect(starts.map((start) => start.type === 'position' && start.position.seq)).toEqual([
      250, 250, 250, 250, 250, 250, 250, 249,
    ]);
  });

  test('fail when retention has overtaken a shard, also one that was added', async () => {
    const stored = [0, 1, 1].map((shard) => ({ shard, count: 10, afterMs: 1, isCompressed: false }));
    const topic = topicOf(2, stored);
    const { next } = await readPage(topic, { type: 'edge' }, { ...large, limit: 5 });
    topic.firstSeqs[1] = 10;
    await expect(readAll(topic, next, large)).rejects.toMatchObject({ reason: 'RECORD_TRIMMED' });

    const end = await readPage(topic, { type: 'edge' }, large);
    topic.shards.push([]);
    topic.append({ shard: 2, count: 10, afterMs: 1, isCompressed: false });
    topic.firstSeqs[2] = 10;
    await expect(readAll(topic, end.next, large)).rejects.toMatchObject({ reason: 'RECORD_TRIMMED' });
  });

  test('backward, do not miss what retention takes of a shard that was read to its beginning', async () => {
    const topic = topicOf(2, [
      { shard: 0, count: 10, afterMs: 1, isCompressed: false },
      { shard: 1, count: 10, afterMs: 5, isCompressed: false },
    ]);
    const backward = { ...large, direction: 'backward', limit: 12 } as const;
    const { next } = await readPage(topic, { type: 'edge' }, backward);
    topic.firstSeqs[1] = 10;
    expect(await readAll(topic, next, backward)).toHaveLength(8);
  });
});

describe('the token of a topic', () => {
  const positions = [
    { epoch: 2 ** 52, seq: 5, boundSeq: 0, nextTimeMs: 1_800_000_000_000 },
    { epoch: 9, seq: 0, boundSeq: 0, nextTimeMs: undefined },
  ];
  const scope = scopeOf('forward');
  const token = encodeTopicToken(scope, positions);
  const refusal = (reason: string): unknown => expect.objectContaining({ reason });

  test('keeps its bytes: users store it', () => {
    expect(token).toMatchInlineSnapshot(`"AgAVyThRgICAgICAgAgFAIGg8cKxNAkAAADLP9nH"`);
    expect(decodeTopicToken(scope, token)).toEqual(positions);
  });

  test("of one shard is the stream's own", () => {
    const position = { direction: 'forward', seq: asSeq(5), boundSeq: asSeq(0) } as const;
    const own = encodePageToken({ name: 'web', epoch: 2 ** 52 }, position, scope.crc32);
    expect(encodeTopicToken(scope, positions.slice(0, 1))).toBe(own);
    expect(decodeTopicToken(scope, own)).toEqual([{ epoch: 2 ** 52, seq: 5, boundSeq: 0 }]);
  });

  test('is refused when it is cut, altered, of another topic or of the other direction', () => {
    for (let at = 0; at < token.length; at++) {
      const altered = token.slice(0, at) + (token[at] === 'A' ? 'B' : 'A') + token.slice(at + 1);
      for (const bad of [token.slice(0, at), altered]) {
        expect(() => decodeTopicToken(scope, bad)).toThrow(refusal('PAGE_TOKEN_INVALID'));
      }
    }
    expect(() => decodeTopicToken(scopeOf('forward', 'db'), token)).toThrow(refusal('PAGE_TOKEN_WRONG_STREAM'));
    expect(() => decodeTopicToken(scopeOf('backward'), token)).toThrow(refusal('PAGE_TOKEN_WRONG_DIRECTION'));
  });
});
