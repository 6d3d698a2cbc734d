/**
 * Applications that use the product's own client, as its users do: they know addresses and streams, and nothing of leaders. What
 * the client promises them is checked: each record that it took is stored once, in order, whatever happens to connections and
 * nodes; a tail brings every record once; a read shows what was acknowledged before it.
 */
import { isLogboomError } from '../../src/lib/base/errors.js';
import { isClientError, type Appender, type LogboomClient, type TailOptions } from '../../src/client/index.js';
import type { StreamBooks } from '../checkers/stream-books.js';
import { RealityError } from '../engine/guards.js';
import { RandomStream } from '../engine/random.js';
import type { Cluster } from '../nodes/cluster.js';
import { clientOn } from './client-machine.js';
import { partitionOfStream } from '../stream-places.js';
import type { ReadRecord } from './records.js';

/** A stream that applications alone use, beside those of the plan. */
export interface ApplicationStream {
  readonly name: string;
  readonly partition: number;
  /** In the books. */
  readonly index: number;
}

export interface ApplicationParts {
  readonly cluster: Cluster;
  readonly books: StreamBooks;
  readonly id: number;
  readonly stream: ApplicationStream;
  readonly isRunning: () => boolean;
  /** Whose client it uses, in place of one of its own. */
  readonly partner?: Application | undefined;
}

/** The longest that one that sleeps does not notice that it is to end. */
const sliceMs = 2000;
const text = new TextDecoder();

export const streamsOf = ({ plan }: Cluster): readonly ApplicationStream[] =>
  Array.from({ length: plan.membership?.applicationStreams ?? 0 }, (_, at) => `application-${at + 1}`).map(
    (name, at) => ({
      name,
      partition: partitionOfStream(name, plan.partitions),
      index: plan.streams.length + at,
    }),
  );

/** What any call may end with while the cluster has faults: the client has tried for as long as it was to. */
export function isOfFaults(error: unknown): boolean {
  if (error instanceof RealityError) return false;
  if (isClientError(error)) return ['UNREACHABLE', 'CONNECTION_LOST'].includes(error.code);
  return isLogboomError(error) && (error.retryable || error.reason === 'DEADLINE_EXCEEDED');
}

export abstract class Application {
  protected readonly cluster: Cluster;
  protected readonly books: StreamBooks;
  readonly stream: ApplicationStream;
  protected readonly random: RandomStream;
  protected readonly client: LogboomClient;
  readonly name: string;
  readonly #isRunning: () => boolean;
  /** As the work under way began. */
  #isKnown = false;

  constructor(parts: ApplicationParts, kind: string) {
    this.cluster = parts.cluster;
    this.books = parts.books;
    this.stream = parts.stream;
    this.name = `${kind} ${parts.id}`;
    this.random = new RandomStream(parts.cluster.plan.seed, `application ${this.name}`);
    this.client = parts.partner?.client ?? clientOn(parts.cluster, parts.id, this.random, this.name);
    this.#isRunning = parts.isRunning;
  }

  /** For the report. */
  get progress(): string {
    return `${this.name} on ${this.stream.name}`;
  }

  /** Works until applications are to end. */
  async run(): Promise<void> {
    while (this.isRunning) {
      this.#isKnown = this.isKnown;
      try {
        await this.work();
      } catch (error) {
        if (!this.isExpected(error)) {
          this.broken(error instanceof Error ? (error.stack ?? error.message) : String(error));
          break;
        }
        await this.sleep(this.random.between(50, 500));
      }
    }
    // What is left to be answered was told to who waits for it.
    await this.client.close().catch(() => {});
  }

  protected abstract work(): Promise<void>;

  /** Whether something of the stream was acknowledged or seen. */
  protected get isKnown(): boolean {
    return this.books.floor(this.stream.index) !== undefined;
  }

  protected get isRunning(): boolean {
    return this.#isRunning();
  }

  protected isExpected(error: unknown): boolean {
    if (isLogboomError(error, 'DATA_CORRUPT')) return this.cluster.hasDamage;
    // Nobody had made it: once something of it is known, it stays.
    if (isLogboomError(error, 'STREAM_NOT_FOUND')) return !this.#isKnown;
    if (isClientError(error, 'CLOSED')) return !this.isRunning;
    return isOfFaults(error);
  }

  protected broken(what: string): void {
    this.cluster.verdict.broken('clients-are-answered-as-documented', `${this.name} on ${this.stream.name}: ${what}`);
  }

  protected sleep(delayMs: number): Promise<void> {
    return this.cluster.world.sleepWhile(() => this.isRunning, delayMs, sliceMs);
  }

  protected saw(epoch: number, records: Iterable<{ readonly seq: number; readonly value: Uint8Array }>): ReadRecord[] {
    const read = [...records].map(({ seq, value }) => ({ seq, value: text.decode(value) }));
    this.books.read(this.stream.index, epoch, read);
    return read;
  }
}

const giveUpAfterMs = 20_000;
/** It does not wait for an attempt that would come too late: a node without space asks for six seconds. */
const slackMs = 8000;

/** Appends through one session after another, a few records at a time, without waiting for each. */
export class WritingApplication extends Application {
  #appender: Appender | undefined;
  #issued = 0;
  /** Of the records of this appender, by number; those without an answer are left out. */
  #seqs: number[] = [];
  /** Without numbers: then an append may end without anybody knowing whether it is stored. */
  #isNumbered = true;
  /** When appends began that have no answer yet, by number. */
  readonly #pendingSinceMs = new Map<number, number>();
  #storedMs = 0;

  constructor(parts: ApplicationParts) {
    super(parts, 'writer');
  }

  protected override isExpected(error: unknown): boolean {
    return super.isExpected(error) || (!this.#isNumbered && isClientError(error, 'OUTCOME_UNKNOWN'));
  }

  protected async work(): Promise<void> {
    const appender = (this.#appender ??= await this.#open());
    const count = this.random.integer(1, 5);
    const appends = Array.from({ length: count }, () => this.#append(appender));
    // Now and then everything is waited for, so that sessions are at rest and may move to another node.
    const isOver = this.random.chance(0.3) || !this.isRunning;
    const outcome = Promise.all(appends);
    if (isOver) await outcome;
    else outcome.catch((error: unknown) => this.#failed(appender, error));
    // Many programs do something on the full second: then those that share a client send together.
    const untilSecondMs = 1000 - (this.cluster.world.nowMs % 1000);
    await this.sleep(this.random.chance(0.2) ? untilSecondMs : this.random.exponential(400));
  }

  async #open(): Promise<Appender> {
    this.#seqs = [];
    const { isKnown } = this;
    const { created } = await this.client.streams.create(this.stream.name, { ifNotExists: true });
    if (created && isKnown) this.broken('the stream was lost: it could be made again');
    // Whatever the named one before has left on its way is fenced.
    const kind = this.random.pick(['unnamed', 'unnamed', 'named', 'none'] as const);
    const producer = { unnamed: undefined, named: { id: this.name, takeOver: true }, none: false as const }[kind];
    this.#isNumbered = kind !== 'none';
    return this.client.appender(this.stream.name, { producer, giveUpAfterMs });
  }

  async #append(appender: Appender): Promise<void> {
    this.#issued += 1;
    const number = this.#issued;
    const seqs = this.#seqs;
    const value = `${this.name}-${number}`;
    this.books.issued([value]);
    this.#pendingSinceMs.set(number, this.cluster.world.nowMs);
    try {
      const { seq, streamEpoch, lsn } = await appender.append({ value });
      this.#pendingSinceMs.delete(number);
      this.#storedMs = this.cluster.world.nowMs;
      this.books.acknowledged(this.stream.index, streamEpoch, seq, [value]);
      this.cluster.count('records of applications stored');
      seqs[number] = seq;
      this.#checkOrder(seqs, number);
      if (this.random.chance(0.05)) void this.#readOwn(seq, lsn, value);
    } catch (error) {
      this.#failed(appender, error);
      throw error;
    } finally {
      this.#pendingSinceMs.delete(number);
    }
  }

  /** Of any replica. */
  async #readOwn(seq: number, lsn: number, value: string): Promise<void> {
    try {
      const page = await this.client.readPage(this.stream.name, { fromSeq: seq, limit: 1, minLsn: lsn });
      const [record] = this.saw(page.streamEpoch, page);
      if (record?.value !== value) this.broken(`a read at LSN ${lsn} has ${record?.value} at ${seq}, not ${value}`);
      this.cluster.count('own writes read');
    } catch (error) {
      if (isLogboomError(error, 'STREAM_NOT_FOUND') || !this.isExpected(error)) this.broken(String(error));
    }
  }

  /** Answers may come in another order than that of the records: when the first one is lost, the record is sent again. */
  #checkOrder(seqs: readonly number[], number: number): void {
    const seq = seqs[number] as number;
    const before = seqs.findLast((other, at) => at < number && other !== undefined) ?? -1;
    const after = seqs.slice(number + 1).find((other) => other !== undefined) ?? Infinity;
    if (before < seq && seq < after) return;
    this.broken(`record ${number} is at ${seq}, the one before it at ${before}, the one behind it at ${after}`);
  }

  #failed(appender: Appender, error: unknown): void {
    if (!this.isExpected(error)) this.broken(String(error));
    if (this.#appender !== appender || !this.#isNumbered) return;
    this.#appender = undefined;
    // Those that fail with it are younger than the first one, for which the appender timed out.
    const sinceMs = Math.max(this.#storedMs, Math.min(...this.#pendingSinceMs.values()));
    const triedMs = this.cluster.world.nowMs - sinceMs;
    const mayFail = triedMs >= giveUpAfterMs - slackMs || isLogboomError(error, 'DATA_CORRUPT');
    if (!mayFail) this.broken(`an appender has failed after ${triedMs.toFixed(0)} ms: ${String(error)}`);
  }
}

/** Follows the stream from its beginning, over all that happens to the nodes that it reads from. */
export class FollowingApplication extends Application {
  #nextSeq = 0;
  readonly #ending = new AbortController();

  constructor(parts: ApplicationParts) {
    super(parts, 'follower');
  }

  /** Also while others have ended: it is to bring what they have stored. */
  protected override get isRunning(): boolean {
    return !this.#ending.signal.aborted;
  }

  /** Whether it was given every record that is known to be stored. */
  get hasAll(): boolean {
    return this.#nextSeq >= (this.books.floor(this.stream.index)?.nextSeq ?? 0);
  }

  override get progress(): string {
    return `${super.progress} at seq ${this.#nextSeq} of ${this.books.floor(this.stream.index)?.nextSeq}`;
  }

  end(): void {
    this.#ending.abort(new Error('it is to end'));
  }

  protected override isExpected(error: unknown): boolean {
    return super.isExpected(error) || this.#ending.signal.aborted;
  }

  protected async work(): Promise<void> {
    const { signal } = this.#ending;
    const isStale = this.random.chance(0.3);
    const options = { fromSeq: this.#nextSeq, signal, stale: isStale };
    let hasBegun = false;
    try {
      await this.#follow(options, () => (hasBegun = true));
    } catch (error) {
      const isMeant = signal.aborted || isLogboomError(error, 'DATA_CORRUPT');
      // From its first page on it resumes by itself, for as long as it takes.
      if (hasBegun && !isMeant) this.broken(`a tail ended: ${String(error)}`);
      throw error;
    }
  }

  async #follow(options: TailOptions, onPage: () => void): Promise<void> {
    for await (const page of this.client.tailPages(this.stream.name, options)) {
      onPage();
      for (const { seq } of this.saw(page.streamEpoch, page)) {
        if (seq !== this.#nextSeq) return this.broken(`a tail goes on at ${seq}, expected was ${this.#nextSeq}`);
        this.#nextSeq += 1;
      }
      this.cluster.count('pages of tails');
      // Another one, from where this one is.
      if (this.random.chance(0.02)) return;
    }
  }
}

/** Reads pages from anywhere, forward and backward, and the records around a record. */
export class ReadingApplication extends Application {
  constructor(parts: ApplicationParts) {
    super(parts, 'reader');
  }

  protected async work(): Promise<void> {
    await this.sleep(this.random.exponential(2000));
    const { name, index } = this.stream;
    const floor = this.books.floor(index);
    const reverse = this.random.chance(0.5);
    const last = this.random.integer(1, 60);
    let expected: number | undefined;
    let [found, wanted] = [0, 0];
    for await (const page of this.client.readPages(name, reverse ? { reverse, limit: last } : { last })) {
      const { streamEpoch: epoch, firstSeq, nextSeq } = page;
      // The first page is as of after the call; later ones come behind it.
      if (expected === undefined) {
        this.books.viewed(index, { epoch, firstSeq, nextSeq }, floor);
        wanted = Math.min(last, nextSeq - firstSeq);
      }
      for (const { seq } of this.saw(epoch, page)) {
        if (expected !== undefined && seq !== expected)
          return this.broken(`a read goes on at ${seq}, not at ${expected}`);
        expected = reverse ? seq - 1 : seq + 1;
        found += 1;
      }
      this.cluster.count('pages read by applications');
    }
    // What is appended meanwhile may come along.
    if (found < wanted) return this.broken(`a read for ${last} records brings ${found} of ${wanted}`);
    if (expected !== undefined) await this.#readContext(reverse ? expected + 1 : expected - 1);
  }

  async #readContext(seq: number): Promise<void> {
    const context = await this.client.context(this.stream.name, seq, { before: 3, after: 3 });
    const found = this.saw(context.streamEpoch, context.records).map((record) => record.seq);
    const from = Math.max(context.firstSeq, seq - 3);
    const to = Math.min(context.nextSeq - 1, seq + 3);
    const expected = Array.from({ length: to - from + 1 }, (_, at) => from + at);
    if (found.join() !== expected.join()) this.broken(`the records around ${seq} are ${found.join()}`);
  }
}

/** The last one: everything that was stored must still be there. */
export class ClosingApplication extends Application {
  constructor(parts: ApplicationParts) {
    super(parts, 'closing reader');
  }

  #isDone = false;

  protected override get isRunning(): boolean {
    return !this.#isDone;
  }

  protected override isExpected(error: unknown): boolean {
    // Nobody has come to make it.
    if (isLogboomError(error, 'STREAM_NOT_FOUND')) this.#isDone = true;
    return super.isExpected(error);
  }

  /** Reads the whole stream. */
  protected async work(): Promise<void> {
    const { name, index } = this.stream;
    const records: ReadRecord[] = [];
    let view: { readonly epoch: number; readonly firstSeq: number; readonly nextSeq: number } | undefined;
    for await (const { streamEpoch: epoch, firstSeq, nextSeq, ...page } of this.client.readPages(name)) {
      view = { epoch, firstSeq, nextSeq };
      for (const batch of page.batches) records.push(...this.saw(epoch, batch.records()));
    }
    if (view !== undefined) this.books.readBack(index, view, records);
    this.#isDone = true;
  }
}
