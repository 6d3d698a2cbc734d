/** Archives that lack records, have lost objects, or were written by two. */
import { describe, expect, test } from 'vitest';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { asSeq } from '../../../../src/lib/base/ids.js';
import type { FeedOptions } from '../../../../src/services/export/archive/types.js';
import { ObjectStoreError } from '../../../../src/core/object-store/index.js';
import { nodeEnvironmentParts } from '../../../../src/lib/platform/node-environment.js';
import type { QueryBatch, SeqRange, TimeRange } from '../../../../src/services/query/common/records.js';
import { encodePageToken } from '../../../../src/core/streams/index.js';
import { pagesFrom, recordsOfPages, type PageRequest } from '../../../contracts/pagination.js';
import { recordOf, recordsOfBatches, storedBatch } from '../../../support/records.js';
import { archiveService, Bucket, contextOf } from './bucket.js';

const timeMs = Date.UTC(2026, 2, 1);
const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, index) => from + index);

/** Ten records a batch, and a batch a second. */
const batchesOf = (from: number, to: number, lineOf = (seq: number): string => `line ${seq}`): QueryBatch[] =>
  range(from / 10, to / 10).map((ten) =>
    storedBatch(
      10 * ten,
      timeMs + 1000 * ten,
      range(10 * ten, 10 * ten + 10).map((seq) => recordOf(lineOf(seq))),
    ),
  );

async function bucketOf(...ranges: [from: number, to: number][]): Promise<Bucket> {
  const bucket = new Bucket();
  for (const [from, to] of ranges) await bucket.write(batchesOf(from, to), { pieceBytes: 700 });
  return bucket;
}

const threeFiles = (): Promise<Bucket> => bucketOf([0, 30], [30, 60], [60, 90]);
const nameOf = (bucket: Bucket, part: string, index: number): string => bucket.objects.names(part)[index]!;
const seqsOf = async (bucket: Bucket, request: Partial<PageRequest> = {}): Promise<number[]> =>
  recordsOfPages(await pagesFrom(bucket.read, request), request.direction).map(({ seq }) => seq);
const tokenAt = (seq: number, direction: 'forward' | 'backward' = 'forward', epoch = 7): string =>
  encodePageToken(
    { name: 'web', epoch },
    { direction, seq: asSeq(seq), boundSeq: asSeq(0) },
    nodeEnvironmentParts.crc32,
  );

async function scanned(bucket: Bucket, time?: TimeRange, options?: FeedOptions): Promise<number[]> {
  const seqs: number[] = [];
  const [shard] = (await bucket.service.open('cold', contextOf())).shards;
  for await (const batches of shard!.batches(time, options))
    seqs.push(...recordsOfBatches(batches).map(({ seq }) => seq));
  return seqs;
}

describe('what is lost is named, and the records around it are read', () => {
  const flip = (bytes: Uint8Array): Uint8Array => bytes.with(50, bytes[50]! ^ 1);
  test.each<[string, string, (bucket: Bucket, name: string) => unknown, string, number]>([
    ['a deleted object', 'date=', ({ objects }, name) => objects.delete([name]), 'ARCHIVE_INCOMPLETE', 60],
    ['a changed object', 'date=', ({ objects }, name) => objects.tamper(name, flip), 'ARCHIVE_CORRUPT', 40],
    [
      'an emptied object',
      'date=',
      ({ objects }, name) => objects.tamper(name, () => new Uint8Array()),
      'ARCHIVE_CORRUPT',
      40,
    ],
    ['a changed index entry', 'index/', ({ objects }, name) => objects.tamper(name, flip), 'ARCHIVE_CORRUPT', 60],
  ])('%s', async (_, part, harm, reason, nextSeq) => {
    const bucket = await threeFiles();
    const object = nameOf(bucket, part, 1);
    await harm(bucket, object);
    const refusal = {
      reason,
      facts: { archive: 'cold', stream: 'web', from_seq: 30, next_seq: nextSeq, object },
      message: expect.stringContaining(object) as string,
    };
    const first = await bucket.read({});
    expect(first).toMatchObject({ recordCount: 30, end: 1 });
    await expect(bucket.read({ pageToken: first.nextPageToken })).rejects.toMatchObject(refusal);
    await expect(scanned(bucket)).rejects.toMatchObject(refusal);
    const gaps: [SeqRange, unknown][] = [];
    const seqs = await scanned(bucket, undefined, { onGap: (...gap) => gaps.push(gap) });
    expect(gaps[0]).toMatchObject([{ fromSeq: 30, toSeq: nextSeq }, refusal]);
    const lacking = gaps.flatMap(([{ fromSeq, toSeq }]) => range(fromSeq, toSeq));
    expect(lacking.at(-1)).toBeLessThan(60);
    expect([...seqs, ...lacking].toSorted((a, b) => a - b)).toEqual(range(0, 90));
    expect(await seqsOf(bucket, { fromSeq: 60 })).toEqual(range(60, 90));
  });

  test('records that were never exported, from both sides and by time', async () => {
    const bucket = await bucketOf([0, 30], [60, 90]);
    const refusal = { reason: 'ARCHIVE_INCOMPLETE', facts: { from_seq: 30, next_seq: 60 } };
    for (const request of [{}, { direction: 1 }, { fromSeq: 45 }, { sinceUnixMs: timeMs + 4000 }]) {
      await expect(seqsOf(bucket, request)).rejects.toMatchObject(refusal);
    }
    expect(await seqsOf(bucket, { sinceUnixMs: timeMs + 7000 })).toEqual(range(70, 90));
    await expect(scanned(bucket)).rejects.toMatchObject(refusal);
    const gaps: SeqRange[] = [];
    expect(await scanned(bucket, undefined, { onGap: (gap) => gaps.push(gap) })).toEqual([
      ...range(0, 30),
      ...range(60, 90),
    ]);
    expect(gaps).toEqual([{ fromSeq: 30, toSeq: 60 }]);
  });

  test('the newest index entry', async () => {
    const bucket = await threeFiles();
    await bucket.objects.delete([nameOf(bucket, 'index/', 2)]);
    await expect(seqsOf(bucket)).rejects.toMatchObject({
      reason: 'ARCHIVE_INCOMPLETE',
      facts: { from_seq: 60, next_seq: 90 },
    });
  });

  test.each([
    ['UNAVAILABLE', 'ARCHIVE_UNAVAILABLE'],
    ['DENIED', 'ARCHIVE_REFUSED'],
  ] as const)('a store that answers %s', async (code, reason) => {
    const bucket = await threeFiles();
    for (const kind of ['list', 'get']) {
      bucket.objects.intercept = (operation) =>
        operation.kind === kind ? Promise.reject(new ObjectStoreError(code, 'not now')) : undefined;
      await expect(bucket.read({})).rejects.toMatchObject({
        reason,
        message: expect.stringContaining('not now') as string,
      });
      await expect(scanned(bucket)).rejects.toMatchObject({ reason });
    }
    bucket.objects.intercept = undefined;
    expect(await seqsOf(bucket)).toEqual(range(0, 90));
  });
});

test('an archive begins later when its oldest objects are deleted with their index entries', async () => {
  const bucket = await threeFiles();
  await bucket.read({});
  await bucket.objects.delete([nameOf(bucket, 'date=', 0), nameOf(bucket, 'index/', 0)]);
  bucket.forget();
  expect(await seqsOf(bucket)).toEqual(range(30, 90));
  await expect(bucket.read({ pageToken: tokenAt(5) })).rejects.toMatchObject({
    reason: 'RECORD_TRIMMED',
    facts: { first_seq: 30 },
    message: 'The archive has seq 30 to 89 of stream "web"; seq 5 is older.',
  });
});

test('an archive ends where its export stands, whatever is being stored beyond that', async () => {
  const bucket = await bucketOf([0, 30]);
  const [entry] = (await bucket.encode(batchesOf(30, 60))).objects;
  await bucket.objects.putIfAbsent(entry!.name, entry!.parts);
  expect(await seqsOf(bucket)).toEqual(range(0, 30));
  expect(await bucket.read({ pageToken: tokenAt(45) })).toMatchObject({ recordCount: 0, nextPageToken: tokenAt(45) });
  await expect(bucket.read({ pageToken: tokenAt(45, 'backward'), direction: 1 })).rejects.toMatchObject({
    reason: 'SEQ_BEYOND_END',
  });
  await bucket.write(batchesOf(30, 60));
  expect(await seqsOf(bucket, { pageToken: tokenAt(45) })).toEqual(range(45, 60));
});

test.each([
  [500, 1100],
  [1100, 500],
])('of two writers that cut one file into pieces of %i and %i bytes, either may have stored it', async (...sizes) => {
  const bucket = new Bucket();
  for (const pieceBytes of sizes) await bucket.write(batchesOf(0, 60), { pieceBytes });
  expect([bucket.objects.names('index/').length, bucket.objects.names('date=').length]).toEqual([2, 1]);
  expect(await seqsOf(bucket, { limit: 7 })).toEqual(range(0, 60));
  expect(await seqsOf(bucket, { limit: 7, direction: 1 })).toEqual(range(0, 60).reverse());
  expect(await scanned(bucket)).toEqual(range(0, 60));
  const late = await scanned(bucket, { startNanos: BigInt(timeMs + 3000) * 1_000_000n, endNanos: 2n ** 63n });
  expect(late).toEqual(range(late[0]!, 60));
  expect(late[0]).toBeLessThanOrEqual(30);
});

test('after a restore the archive has the old epoch up to the fork, and tokens hold as in the stream', async () => {
  const bucket = new Bucket();
  await bucket.write(batchesOf(0, 50, (seq) => `old ${seq}`));
  await bucket.write(
    batchesOf(30, 60, (seq) => `new ${seq}`),
    { epoch: 8, forks: [{ epoch: 7, seq: asSeq(30) }] },
  );
  const lines = recordsOfPages(await pagesFrom(bucket.read, { pageToken: tokenAt(20), limit: 7 })).map(
    ({ latin1 }) => latin1,
  );
  expect(lines).toEqual(range(20, 60).map((seq) => `${seq < 30 ? 'old' : 'new'} ${seq}`));
  expect(await scanned(bucket)).toEqual(range(0, 60));
  await expect(bucket.read({ pageToken: tokenAt(31) })).rejects.toMatchObject({ reason: 'STREAM_EPOCH_MISMATCH' });
});

test('a scan has each record once, of a topic that was restored twice and then deleted or created again', async () => {
  const bucket = await bucketOf([0, 30]);
  const forks = [{ epoch: 7, seq: asSeq(20) }];
  await bucket.write(batchesOf(20, 30), { epoch: 8, forks });
  await bucket.write(batchesOf(20, 40), { epoch: 9, forks });
  const scanned = async (): Promise<number[][]> => {
    const { shards } = await bucket.service.open(bucket.name, contextOf());
    return shards.map(({ epoch, fromSeq, toSeq }) => [epoch, fromSeq, toSeq]);
  };
  expect(await scanned()).toEqual([[9, 0, 40]]);
  await bucket.write(batchesOf(0, 10), { epoch: 3 });
  expect(await scanned()).toEqual([
    [9, 0, 40],
    [3, 0, 10],
  ]);
});

test('the archive of a filtered export has holes, and says so', async () => {
  const bucket = new Bucket({ filter: '|= "keep"' });
  const isKept = (seq: number): boolean => seq > 3 && seq < 70 && (seq < 30 || seq >= 60) && seq % 4 < 2;
  for (const shard of [0, 1]) {
    for (const from of [0, 30, 60])
      await bucket.write(
        batchesOf(from, from + 30, (seq) => (isKept(seq) ? 'keep' : 'drop')),
        { shard },
      );
  }
  const kept = range(0, 90).filter(isKept);
  const merged = range(0, 9).flatMap((ten) => [0, 1].flatMap(() => kept.filter((seq) => Math.floor(seq / 10) === ten)));
  for (const limit of [1, 3, 1000]) {
    expect(await seqsOf(bucket, { limit, oneShard: true })).toEqual(kept);
    expect(await seqsOf(bucket, { limit, oneShard: true, direction: 1 })).toEqual(kept.toReversed());
    expect(await seqsOf(bucket, { limit })).toEqual(merged);
    expect(await seqsOf(bucket, { limit, direction: 1 })).toEqual(merged.toReversed());
  }
  expect(await seqsOf(bucket, { sinceUnixMs: timeMs + 3000 })).toEqual(merged.filter((seq) => seq >= 30));
  for (const last of [0, 1, 9, 15, 1000]) {
    const newest = (seqs: number[]): number[] => seqs.slice(Math.max(0, seqs.length - last));
    expect(await seqsOf(bucket, { last })).toEqual(newest(merged));
    expect(await seqsOf(bucket, { last, direction: 1 })).toEqual(newest(merged).reverse());
    expect(await seqsOf(bucket, { last, oneShard: true })).toEqual(newest(kept));
  }
  expect(await bucket.read({})).toMatchObject({ filter: '|= "keep"' });
});

test('among many objects a seq or a time is found with few requests, and a piece is fetched once', async () => {
  const bucket = new Bucket({ format: 'json', compression: 'none' });
  for (const ten of range(0, 400)) await bucket.write(batchesOf(10 * ten, 10 * ten + 10));
  const requestsOf = async (request: Partial<PageRequest>, seq: number): Promise<number> => {
    const before = bucket.objects.operations.length;
    expect((await bucket.read({ ...request, limit: 1 })).batches[0]!.firstSeq).toBe(seq);
    return bucket.objects.operations.length - before;
  };
  expect(await requestsOf({ fromSeq: 3333 }, 3333)).toBeLessThanOrEqual(5);
  expect(await requestsOf({ fromSeq: 3334 }, 3334)).toBe(0);
  expect(await requestsOf({ sinceUnixMs: timeMs + 222_500 }, 2230)).toBeLessThanOrEqual(12);
  expect(await seqsOf(bucket)).toEqual(range(0, 4000));
  expect(await seqsOf(bucket, { direction: 1 })).toEqual(range(0, 4000).reverse());
});

test('a scan for a range of time or of seqs fetches only the pieces that reach into it', async () => {
  const bucket = await threeFiles();
  const nanosAt = (seconds: number): bigint => BigInt(timeMs + 1000 * seconds) * 1_000_000n;
  expect(await scanned(bucket, { startNanos: nanosAt(4), endNanos: nanosAt(5) })).toEqual(range(40, 50));
  expect(await scanned(bucket, undefined, { seqs: { fromSeq: 72, toSeq: 75 } })).toEqual(range(72, 75));
  expect(bucket.objects.operations.filter(({ kind, name }) => kind === 'get' && name.startsWith('date='))).toHaveLength(
    2,
  );
});

test('an archive is read only under the name of its own topic, and with the right to read that', async () => {
  const bucket = await threeFiles();
  await expect(bucket.read({ topic: 'other' })).rejects.toMatchObject({ reason: 'INVALID_ARGUMENT' });
  await expect(bucket.read({ topic: 'web#1', oneShard: true })).rejects.toMatchObject({ reason: 'STREAM_NOT_FOUND' });
  const require = (requirement: unknown, stream: string): void => {
    throw new LogboomError('PERMISSION_DENIED', JSON.stringify([requirement, stream]));
  };
  await expect(bucket.service.open('cold', contextOf({ require }))).rejects.toThrow(
    '[{"on":"stream","anyOf":["read"]},"web"]',
  );
});

test('RECORD_TRIMMED points only to an export that has the record, and rather to one without a filter', async () => {
  const some = new Bucket({ filter: '|= "line"' }, { name: 'some' });
  await some.write(batchesOf(0, 90));
  const whole = await bucketOf([20, 30], [40, 60]);
  const service = archiveService([some, whole]);
  const pointer = async (seq: number, epoch = 7, stream = 'web'): Promise<unknown> => {
    const trimmed = new LogboomError('RECORD_TRIMMED', 'Gone.', { facts: { seq, stream_epoch: epoch } });
    return (await service.pointToExport(trimmed, stream, contextOf())).facts['archive'];
  };
  expect(await Promise.all([25, 5, 35, 70, 90].map((seq) => pointer(seq)))).toEqual([
    'cold',
    'some',
    'some',
    'some',
    undefined,
  ]);
  expect([await pointer(25, 8), await pointer(25, 7, 'web#1'), await pointer(25, 7, 'other')]).toEqual([
    undefined,
    undefined,
    undefined,
  ]);
});
