/** A client of a partition that has lost what it cannot do without: it must be told so, and shown nothing that lacks something. */
import { isLogboomError } from '../../src/lib/base/errors.js';
import type { ReadStart } from '../../src/core/streams/index.js';
import { streamsOf } from './applications.js';
import { Client, type ClientParts } from './client.js';
import { batchOf, type SeenPage } from './node-calls.js';
import { ownStreams } from './own-stream-client.js';
import type { ReadRecord } from './records.js';
import type { StreamPlan } from '../plan.js';

/** All there was, or that something is damaged; or no answer, for as long as anybody would wait. */
export type ReadBack = 'whole' | 'told' | 'refused';

const keptForEver = { retentionBytes: 0, retentionAgeMs: 0, mayBeDeleted: false };
const answerMsMax = 30_000;

interface NumberedStream {
  readonly index: number;
  readonly stream: StreamPlan;
}

interface AnyStream {
  /** Undefined for one that is in no book. */
  readonly index: number | undefined;
  readonly stream: StreamPlan;
}

export class Witness extends Client {
  readonly #partition: number;
  readonly #streams: readonly NumberedStream[];
  #appends = 0;

  constructor(parts: ClientParts, partition: number) {
    super(parts);
    this.#partition = partition;
    const { plan } = this.cluster;
    // Also what was stored in streams outside of the plan is among what is lost.
    const exists = ({ index }: { readonly index: number }): boolean => this.books.floor(index) !== undefined;
    const others = streamsOf(this.cluster).filter(exists);
    this.#streams = [
      ...plan.streams.map((stream, index) => ({ index, stream })),
      ...others.map(({ index, ...stream }) => ({ index, stream: { ...stream, ...keptForEver } })),
      ...Object.values(ownStreams(plan)).filter(exists),
    ].filter(({ stream }) => stream.partition === partition);
  }

  /** Asks any node for what only a majority can give. */
  protected async work(): Promise<void> {
    await this.pause(100);
    const { index, stream } = this.random.pick(this.#streams);
    try {
      if (this.random.chance(0.5)) await this.#append(stream);
      else await this.#look(index, stream);
    } catch (error) {
      // It was there when the clients came to their end.
      if (isLogboomError(error, 'STREAM_NOT_FOUND')) this.#broken(`${stream.name} is said not to be there`);
      throw error;
    }
  }

  /**
   * Reads every stream of the partition at one node, to the end.
   *
   * @param names of all that the partition has; some are in no book, and may hold the damaged record all the same
   */
  async readAll(nodeId: number, names: readonly string[]): Promise<ReadBack> {
    const endMs = this.cluster.world.nowMs + answerMsMax;
    const unbooked = names
      .filter((name) => !this.#streams.some(({ stream }) => stream.name === name))
      .map((name) => ({ index: undefined, stream: { name, partition: this.#partition, ...keptForEver } }));
    for (const numbered of [...this.#streams, ...unbooked]) {
      for (;;) {
        const readBack = await this.#readStream(nodeId, numbered);
        if (readBack === 'told') return readBack;
        if (readBack === 'whole') break;
        if (this.cluster.world.nowMs > endMs) return readBack;
        await this.pause(200);
      }
    }
    return 'whole';
  }

  async #readStream(nodeId: number, { index, stream }: AnyStream): Promise<ReadBack> {
    const records: ReadRecord[] = [];
    let start: ReadStart = { type: 'edge' };
    try {
      for (;;) {
        const request = { start, direction: 'forward', limit: 1000, acceptCodecs: [0, 1] } as const;
        const page: SeenPage = await this.call(nodeId, (node) => node.readPage(stream, request));
        if (index !== undefined) this.books.read(index, page.stream.epoch, page.records);
        records.push(...page.records);
        start = { type: 'token', token: page.nextPageToken };
        if (page.end !== 'stream') continue;
        // Retention went on meanwhile: once more.
        if (records.length > 0 && records[0]?.seq !== page.stream.firstSeq) return 'refused';
        if (index !== undefined) this.books.readBack(index, page.stream, records);
        return 'whole';
      }
    } catch (error) {
      if (isLogboomError(error, 'DATA_CORRUPT')) return 'told';
      if (!this.isExpected(error)) throw error;
      return 'refused';
    }
  }

  async #append(stream: StreamPlan): Promise<void> {
    this.#appends += 1;
    const values = [`witness-${stream.name}-${this.#appends}`];
    this.books.issued(values);
    await this.callLeader(stream, (node) => node.append(stream, batchOf(values, false), {}));
    this.#broken(`an append to ${stream.name} is acknowledged`);
  }

  /** A leader may still hold its lease: then it shows what there was. */
  async #look(index: number, stream: StreamPlan): Promise<void> {
    const floor = this.books.floor(index);
    const view = await this.callLeader(stream, (node) => node.getStream(stream));
    if (view === undefined) this.#broken(`${stream.name} is said not to be there`);
    else this.books.viewed(index, view, floor);
  }

  #broken(what: string): void {
    this.cluster.verdict.broken('loss-is-told', `partition ${this.#partition} has lost its majority, and ${what}`);
  }
}
