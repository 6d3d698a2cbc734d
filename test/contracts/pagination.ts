/** What reading page by page promises, from the live store and from an archive alike. */
import { describe, expect, test } from 'vitest';
import type { RequestInit, ResponseOf } from '../../src/lib/proto/methods.js';
import { Codec } from '../../src/lib/base/ports/compressor.js';
import { recordsOfPage, type PlacedRecord } from '../support/records.js';

export type PageRequest = Omit<RequestInit<'ReadTopic'>, 'bound'> & { readonly oneShard?: boolean };
export type Page = Omit<ResponseOf<'Read'>, 'appliedLsn'>;
export type ReadPage = (request: PageRequest) => Promise<Page>;

/** A topic of three shards, and one of a single shard. */
export interface PagedTopics {
  readonly read: ReadPage;
  /** All records of a topic, by append time, shard and seq. Some hundreds, of several append times. */
  readonly recordsOf: (topic: 'three' | 'one') => readonly PlacedRecord[];
}

const forward = 0;
const backward = 1;
const atEnd = 2;
const allCodecs = Object.values(Codec);

/** The pages from a start up to the end. */
export async function pagesFrom(read: ReadPage, request: PageRequest): Promise<Page[]> {
  const { fromSeq: _seq, sinceUnixMs: _since, last: _last, ...rest } = request;
  const pages = [await read(request)];
  for (let page = pages[0]!; page.end !== atEnd; pages.push(page)) {
    page = await read({ ...rest, pageToken: page.nextPageToken });
  }
  return pages;
}

export const recordsOfPages = (pages: readonly Page[], direction = forward): PlacedRecord[] =>
  pages.flatMap((page) => recordsOfPage(page, direction === backward));

/** As a reader without the codec for labels gets them. */
const flattened = (records: readonly PlacedRecord[]): PlacedRecord[] =>
  records.map((record) => ({ ...record, labels: [], attributes: [...record.labels, ...record.attributes] }));

export function paginationContract(name: string, subject: () => PagedTopics): void {
  const sources = [
    { what: 'a topic of three shards', topic: 'three', of: 'three', shard: undefined },
    { what: 'a topic of one shard', topic: 'one', of: 'one', shard: undefined },
    { what: 'the first shard as a stream', topic: 'three', of: 'three', shard: 0 },
    { what: 'the last shard as a stream', topic: 'three#2', of: 'three', shard: 2 },
  ] as const;

  describe.each(sources)(`pages of ${name}: $what`, ({ topic, of, shard }) => {
    const source = { topic, oneShard: shard !== undefined };
    const isOfOneShard = shard !== undefined || of === 'one';
    const all = (): PlacedRecord[] =>
      subject()
        .recordsOf(of)
        .filter((record) => shard === undefined || record.shard === shard)
        .map((record) => (isOfOneShard ? { ...record, shard: 0 } : record));
    const ordered = (records: PlacedRecord[], direction: number): PlacedRecord[] =>
      direction === backward ? records.toReversed() : records;
    const readAll = async (request: Omit<PageRequest, 'topic'>): Promise<PlacedRecord[]> =>
      recordsOfPages(
        await pagesFrom(subject().read, { ...source, acceptCodecs: allCodecs, ...request }),
        request.direction,
      );

    describe.each([forward, backward])('in direction %i', (direction) => {
      test('every record comes once and in order, in pages that are full but for the last', async () => {
        for (const limit of [7, 64, 10_000]) {
          const pages = await pagesFrom(subject().read, { ...source, direction, limit, acceptCodecs: allCodecs });
          expect(recordsOfPages(pages, direction)).toEqual(ordered(all(), direction));
          expect(pages.map(({ recordCount }) => recordCount).slice(0, -1)).toEqual(pages.slice(1).map(() => limit));
        }
      });

      test('a page keeps to its bytes, but for one record, and without a codec labels come as attributes', async () => {
        const pages = await pagesFrom(subject().read, { ...source, direction, maxBytes: 4096 });
        expect(recordsOfPages(pages, direction)).toEqual(ordered(flattened(all()), direction));
        const bytesOf = ({ batches }: Page): number =>
          batches.reduce((sum, { batch }) => sum + batch!.records!.length, 0);
        expect(pages.filter((page) => bytesOf(page) > 4096).map(({ recordCount }) => recordCount)).not.toContainEqual(
          expect.toSatisfy((count: number) => count > 1),
        );
        expect(pages.length).toBeGreaterThan(2);
      });

      test('a time selects the records that were appended at or after it', async () => {
        const times = [...new Set(all().map(({ appendTimeMs }) => appendTimeMs))];
        for (const sinceUnixMs of [0, times[1]!, times[times.length >> 1]! + 1, times.at(-1)!, times.at(-1)! + 1]) {
          const expected = all().filter(({ appendTimeMs }) => appendTimeMs >= sinceUnixMs);
          expect(await readAll({ direction, sinceUnixMs, limit: 100 })).toEqual(ordered(expected, direction));
        }
      });

      test('a count selects the newest records', async () => {
        for (const last of [0, 1, 45, 100_000]) {
          const expected = all().slice(Math.max(0, all().length - last));
          expect(await readAll({ direction, last, limit: 100 })).toEqual(ordered(expected, direction));
        }
      });

      test('a token can be used again, and at the end answers nothing and stays where it is', async () => {
        const { read } = subject();
        const request = { ...source, direction, limit: 50 };
        const pages = await pagesFrom(read, request);
        const again = await read({ ...request, pageToken: pages[0]!.nextPageToken });
        expect(recordsOfPages([again])).toEqual(recordsOfPages([pages[1]!]));
        const pageToken = pages.at(-1)!.nextPageToken;
        expect(await read({ ...request, pageToken })).toMatchObject({
          recordCount: 0,
          end: atEnd,
          nextPageToken: pageToken,
        });
      });

      test.runIf(isOfOneShard)('a seq is the first record of the read', async () => {
        const fromSeq = 33;
        const expected =
          direction === forward
            ? all().slice(fromSeq)
            : all()
                .slice(0, fromSeq + 1)
                .reverse();
        expect(await readAll({ direction, fromSeq })).toEqual(expected);
      });
    });

    test('what is wrong with a request is named', async () => {
      const { read } = subject();
      const refusal = (request: Partial<PageRequest>): Promise<unknown> =>
        read({ ...source, ...request }).catch((error: { reason: string }) => error.reason);
      const { nextPageToken: pageToken } = await read({ ...source, limit: 1 });
      const { nextPageToken: foreign } = await read({ topic: 'three#1', oneShard: true, limit: 1 });
      expect(await refusal({ pageToken: pageToken.slice(0, -2) })).toBe('PAGE_TOKEN_INVALID');
      expect(await refusal({ pageToken, direction: backward })).toBe('PAGE_TOKEN_WRONG_DIRECTION');
      expect(await refusal({ pageToken: foreign })).toBe('PAGE_TOKEN_WRONG_STREAM');
      expect(await refusal({ limit: 10_001 })).toBe('INVALID_ARGUMENT');
      expect(await refusal({ maxBytes: 1 })).toBe('INVALID_ARGUMENT');
      expect(await refusal({ fromSeq: 1_000_000 })).toBe(isOfOneShard ? 'SEQ_BEYOND_END' : 'INVALID_ARGUMENT');
      expect(await refusal({ expectedEpoch: 1 })).toBe(isOfOneShard ? 'STREAM_EPOCH_MISMATCH' : 'INVALID_ARGUMENT');
    });
  });
}
