/** A client that reads from whichever replica is at hand, and names the LSN that it must have applied. */
import { isLogboomError } from '../../src/lib/base/errors.js';
import type { ReadStart } from '../../src/core/streams/index.js';
import { Client } from './client.js';
import type { SeenPage } from './node-calls.js';
import { Walk } from './readers.js';
import type { StreamPlan } from '../plan.js';

const pagesMax = 20;

/** A record that was seen, and the LSN under which it is stored. */
interface Seen {
  readonly epoch: number;
  readonly lsn: number;
  readonly endSeq: number;
}

/**
 * Walks forward over all nodes, from near the end of a stream, in which replicas differ. Half of the walks are stale: a page of
 * one replica, the next of one that may be behind it. The others never go back behind what they have seen.
 */
export class BoundedReader extends Client {
  protected async work(): Promise<void> {
    const { plan } = this.cluster;
    await this.pause(plan.profile === 'calm' ? 20_000 : 3000);
    const index = this.random.integer(0, plan.streams.length - 1);
    const stream = plan.streams[index];
    if (stream === undefined) return;
    const isStale = this.random.chance(0.5);
    const walk = new Walk('forward', 'anywhere');
    let start: ReadStart = { type: 'last', count: this.random.integer(1, 50) };
    let minLsn = 0;
    let newest: Seen | undefined;
    for (let pages = 0; pages < pagesMax && this.isRunning; pages += 1) {
      const page = await this.#page(stream, start, minLsn);
      if (page === 'over') return;
      if (page === undefined) continue;
      const { records } = page;
      this.books.read(index, page.stream.epoch, records);
      const problem = walk.take(page, records);
      if (problem !== undefined) {
        const what = `forward walk over the replicas of ${stream.name}: ${problem}`;
        this.cluster.verdict.broken('page-walks-return-each-record-once', what);
      }
      this.#checkBound(stream, page, minLsn, newest);
      this.cluster.count('reads with a bound');
      newest = newestOf(page) ?? newest;
      if (!isStale) minLsn = Math.max(minLsn, page.appliedLsn);
      start = { type: 'token', token: page.nextPageToken };
      // For the next replica to have something else.
      if (page.end === 'stream') await this.pause(50);
    }
  }

  /** Undefined: once more, from another node. */
  async #page(stream: StreamPlan, start: ReadStart, minLsn: number): Promise<SeenPage | 'over' | undefined> {
    const request = { start, direction: 'forward', limit: this.random.integer(1, 30), acceptCodecs: [0, 1] } as const;
    try {
      return await this.call(this.anyNode(), (node) => node.readPageAtLeast(stream, request, minLsn));
    } catch (error) {
      // The stream was deleted or made anew, or retention was faster.
      const isOver = ['STREAM_NOT_FOUND', 'STREAM_EPOCH_MISMATCH', 'RECORD_TRIMMED'] as const;
      if (isOver.some((reason) => isLogboomError(error, reason))) return 'over';
      if (!isLogboomError(error, 'REPLICA_LAGGING') && !this.isExpected(error)) throw error;
      await this.pause(200);
      return undefined;
    }
  }

  #checkBound(stream: StreamPlan, page: SeenPage, minLsn: number, seen: Seen | undefined): void {
    const isMissing =
      seen !== undefined && seen.lsn <= minLsn && seen.epoch === page.stream.epoch && page.stream.nextSeq < seen.endSeq;
    this.cluster.verdict.require(
      page.appliedLsn >= minLsn && !isMissing,
      'reads-reflect-their-bound',
      () =>
        `${stream.name}: a read at LSN ${minLsn} shows LSN ${page.appliedLsn} and next seq ${page.stream.nextSeq}; ` +
        `LSN ${seen?.lsn} ends before seq ${seen?.endSeq}`,
    );
  }
}

function newestOf({ last, stream }: SeenPage): Seen | undefined {
  return last && { epoch: stream.epoch, ...last };
}
