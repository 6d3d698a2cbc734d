/** Clients that read: single looks that must be linearizable, and walks that must meet every record exactly once. */
import { isLogboomError } from '../../src/lib/base/errors.js';
import type { Direction, ReadStart } from '../../src/core/streams/index.js';
import type { Floor } from '../checkers/stream-books.js';
import { Client } from './client.js';
import type { SeenPage } from './node-calls.js';
import type { ReadRecord } from './records.js';

/** Asks any node for a stream as it is, and now and then for its newest records. */
export class Reader extends Client {
  protected async work(): Promise<void> {
    const { plan } = this.cluster;
    await this.pause(plan.profile === 'calm' ? 5000 : 1500);
    const index = this.random.integer(0, plan.streams.length - 1);
    const stream = plan.streams[index];
    if (stream === undefined) return;
    const nodeId = this.anyNode();
    const floor = this.books.floor(index);
    if (this.random.chance(0.3)) {
      const page = await this.call(nodeId, (node) =>
        node.readPage(stream, { start: { type: 'last', count: 20 }, direction: 'forward', acceptCodecs: [0, 1] }),
      );
      this.books.viewed(index, page.stream, floor);
      this.books.read(index, page.stream.epoch, page.records);
      this.cluster.count('pages read');
      return;
    }
    const operation = this.history.invoke(this.id, index, { type: 'get' });
    try {
      const view = await this.call(nodeId, (node) => node.getStream(stream), operation);
      this.cluster.count('linearizable reads');
      if (view === undefined) {
        this.history.returned(operation, { type: 'absent' });
      } else {
        this.history.returned(operation, { type: 'found', epoch: view.epoch, nextSeq: view.nextSeq });
        this.books.viewed(index, view, floor);
      }
    } catch (error) {
      this.history.refused(operation);
      throw error;
    }
  }
}

/** Streams longer than this are walked in part, from anywhere. */
const wholeWalkMax = 2000;
const pagesMax = 20;

/** Walks a stream by its page tokens, over all nodes, forward or backward, in pages of any size. */
export class Walker extends Client {
  protected async work(): Promise<void> {
    const { plan } = this.cluster;
    await this.pause(plan.profile === 'calm' ? 60_000 : plan.tiering === undefined ? 15_000 : 2000);
    const index = this.random.integer(0, plan.streams.length - 1);
    const stream = plan.streams[index];
    if (stream === undefined) return;
    const direction = this.random.chance(0.5) ? 'forward' : 'backward';
    const floor = this.books.floor(index);
    const nextSeq = floor?.nextSeq ?? 0;
    // Whole walks of a stream that only grows would take more of a long run than all the rest; its end does one.
    const firstSeq = nextSeq > wholeWalkMax ? this.random.integer(0, nextSeq - 1) : undefined;
    const walk = new Walk(direction, firstSeq ?? 'edge', floor);
    let start: ReadStart = firstSeq === undefined ? { type: 'edge' } : { type: 'seq', seq: firstSeq };
    for (let pages = 0; pages < pagesMax && this.isRunning; pages += 1) {
      const request = {
        start,
        direction,
        limit: this.random.integer(1, 300),
        acceptCodecs: this.random.chance(0.5) ? [0] : [0, 1],
      } as const;
      let page: SeenPage;
      try {
        page = await this.call(this.anyNode(), (node) => node.readPage(stream, request));
      } catch (error) {
        if (isLogboomError(error, 'RECORD_TRIMMED') || isLogboomError(error, 'PAGE_TOKEN_WRONG_STREAM')) return;
        // The seq was one of an earlier life of the stream.
        if (stream.mayBeDeleted && isLogboomError(error, 'SEQ_BEYOND_END')) return;
        if (!this.isExpected(error)) throw error;
        // The same page again, from another node: the walk must not notice.
        await this.pause(200);
        continue;
      }
      const records = page.records;
      this.books.read(index, page.stream.epoch, records);
      const problem = walk.take(page, records);
      if (problem !== undefined) {
        this.cluster.verdict.broken(
          'page-walks-return-each-record-once',
          `${direction} walk over ${stream.name}: ${problem}`,
        );
      }
      this.cluster.count('pages read');
      if (this.cluster.segments?.isRemote(stream.partition, page) === true)
        this.cluster.count('pages read that no disk has');
      if (page.end === 'stream') {
        this.cluster.count('walks');
        return;
      }
      start = { type: 'token', token: page.nextPageToken };
    }
  }
}

/** The first record asked for, the edge of the stream, or wherever the first page begins. */
export type WalkStart = number | 'edge' | 'anywhere';

/** Follows one walk: it begins where it was to, each page goes on exactly where the last one ended, and nothing is left at its end. */
export class Walk {
  readonly #isForward: boolean;
  readonly #start: WalkStart;
  readonly #floor: Floor | undefined;
  /** Forward the next seq; backward one above it. Undefined before the first page. */
  #expected: number | undefined;

  /** @param floor what the stream had at least when the walk began */
  constructor(direction: Direction, start: WalkStart, floor?: Floor) {
    this.#isForward = direction === 'forward';
    this.#start = start;
    this.#floor = floor;
    if (typeof start === 'number') this.#expected = this.#isForward ? start : start + 1;
  }

  /** Answers what is wrong. */
  take(page: Pick<SeenPage, 'stream' | 'end'>, records: readonly ReadRecord[]): string | undefined {
    const seqs = records.map(({ seq }) => seq).sort((a, b) => a - b);
    const first = seqs[0];
    const last = seqs.at(-1);
    if (first === undefined || last === undefined) {
      if (page.end === 'limit') return 'an empty page that says there is more';
      const { firstSeq, nextSeq } = page.stream;
      this.#expected ??= this.#beginning(page.stream, this.#isForward ? nextSeq : firstSeq);
      return this.#leftAtEnd(page.stream, this.#expected);
    }
    if (last - first + 1 !== seqs.length || new Set(seqs).size !== seqs.length)
      return `a page with a gap or a repeat: ${seqs.join()}`;
    const begin = this.#isForward ? first : last + 1;
    const expected = this.#expected ?? this.#beginning(page.stream, begin);
    this.#expected = this.#isForward ? last + 1 : first;
    if (begin !== expected) return `a page of [${first}, ${last}], expected to go on at ${expected}`;
    return page.end === 'stream' ? this.#leftAtEnd(page.stream, this.#expected) : undefined;
  }

  /** Where the walk was to begin, when it has begun at `begin`. */
  #beginning({ epoch, firstSeq, nextSeq }: SeenPage['stream'], begin: number): number {
    if (this.#start !== 'edge') return begin;
    if (this.#isForward) return firstSeq;
    // The stream may have grown between the look at its end and the page.
    const grownFrom = this.#floor?.epoch === epoch ? this.#floor.nextSeq : 0;
    return begin >= grownFrom && begin <= nextSeq ? begin : nextSeq;
  }

  /** A page that ends the walk has come to the bound that the stream had when the page was read. */
  #leftAtEnd({ firstSeq, nextSeq }: SeenPage['stream'], reached: number): string | undefined {
    const isAtEnd = this.#isForward ? reached >= nextSeq : reached <= firstSeq;
    return isAtEnd ? undefined : `an end at ${reached} of a stream that has [${firstSeq}, ${nextSeq})`;
  }
}
