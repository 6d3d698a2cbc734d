/** One instance's copy of a replicated state. It is always the result of all records below some position of one stream. */
import { Semaphore } from '../../lib/async/semaphore.js';
import { isLogboomError, LogboomError, messageOf } from '../../lib/base/errors.js';
import { methods } from '../../lib/proto/methods.js';
import { infoOf, type StreamInfo } from '../admin/streams.js';
import { checkPosition, continuing, readPages, type ReadPageOptions } from '../read/reader.js';
import type { CallOptions } from '../routing/connection.js';
import type { LogRecord } from '../wire/records.js';
import { checkedState, type ReplicatedStateOptions } from './options.js';
import { requireNoRetention, type Position, type SnapshotStore, type StateParts } from './snapshot-store.js';

interface Described extends StreamInfo {
  /** The stream's epochs before restores, and its present one, each with the end of what is left of it. */
  readonly epochs: readonly { readonly epoch: number; readonly endSeq: number }[];
}

export class LocalCopy<State> {
  /** The position of the newest snapshot that this instance knows of. */
  snapshotSeq = 0;
  readonly #parts: StateParts;
  readonly #stream: Described;
  readonly #store: SnapshotStore;
  readonly #options: ReplicatedStateOptions<State>;
  readonly #mutex = new Semaphore(1);
  #state: State;
  #nextSeq = 0;
  #nextPage: string | undefined;
  /** The stream's last append time when it ended at `#nextSeq`. While both stay the same, the position needs no check. */
  #lastAppendMs: number | undefined;
  /** The furthest end of the stream that was seen. Callers see the state only here, and so never inside a batch. */
  #endSeq = 0;
  #failure: Error | undefined;

  private constructor(
    parts: StateParts,
    stream: Described,
    store: SnapshotStore,
    given: ReplicatedStateOptions<State>,
  ) {
    this.#parts = parts;
    this.#stream = stream;
    this.#store = store;
    this.#options = given;
    this.#state = checkedState(given.initial(), 'initial');
  }

  /** Starts from the newest snapshot, or else from the initial state. */
  static async open<State>(
    parts: StateParts,
    name: string,
    store: SnapshotStore,
    options: ReplicatedStateOptions<State>,
  ): Promise<LocalCopy<State>> {
    const bounds = { signal: options.signal, deadlineMs: options.deadlineMs };
    const stream = await describe(parts, name, bounds);
    requireNoRetention(stream);
    const copy = new LocalCopy(parts, stream, store, options);
    await copy.#loadSnapshot(bounds);
    return copy;
  }

  get streamAtStart(): StreamInfo {
    return this.#stream;
  }

  get epoch(): number {
    return this.#stream.epoch;
  }

  get position(): Position {
    return { epoch: this.epoch, nextSeq: this.#nextSeq, nextPage: this.#nextPage };
  }

  readonly isInHistory = ({ epoch, nextSeq }: Position): boolean =>
    epoch === this.epoch || this.#stream.epochs.some((earlier) => earlier.epoch === epoch && nextSeq <= earlier.endSeq);

  /** Asks the server, because the stream may have gone back without a new epoch. */
  readonly isConfirmed = async ({ nextSeq, nextPage }: Position, options: CallOptions): Promise<boolean> => {
    try {
      await checkPosition(this.#parts.reader, this.#stream.name, this.#readFrom(nextSeq, nextPage, options));
      return true;
    } catch (error) {
      const isDamaged = isLogboomError(error, 'PAGE_TOKEN_INVALID') || isLogboomError(error, 'PAGE_TOKEN_WRONG_STREAM');
      if (isDamaged || this.saysWentBack(error)) return false;
      throw error;
    }
  };

  /** Stops the instance if the stream has lost a position that this copy had reached. */
  async requireKept(position: Position, options: CallOptions): Promise<void> {
    if (!(await this.isConfirmed(position, options))) throw this.#stopAsLost();
  }

  /** Returns whether a read has failed because the stream went back without a new epoch. */
  saysWentBack(error: unknown): boolean {
    if (isLogboomError(error, 'SEQ_BEYOND_END')) return true;
    return isLogboomError(error, 'STREAM_EPOCH_MISMATCH') && Number(error.facts['stream_epoch']) === this.epoch;
  }

  /** Calls `use` with a state that has every record that was acknowledged before this call. */
  async current<Result>(options: CallOptions, use: (state: State, nextSeq: number) => Result): Promise<Result> {
    const stream = await describe(this.#parts, this.#stream.name, options);
    if (stream.epoch !== this.epoch) throw this.#outdated('was created again or restored');
    const release = await this.#mutex.acquire(1, options.signal);
    try {
      if (this.#failure !== undefined) throw this.#failure;
      await this.#catchUp(stream, options).catch((error: unknown) => {
        throw this.saysWentBack(error) ? this.#stopAsLost() : error;
      });
      return use(this.#state, this.#nextSeq);
    } finally {
      release();
    }
  }

  async #catchUp({ nextSeq, lastAppendMs }: StreamInfo, options: CallOptions): Promise<void> {
    this.#endSeq = Math.max(this.#endSeq, nextSeq);
    const isUnchanged = nextSeq === this.#nextSeq && lastAppendMs === this.#lastAppendMs;
    if (this.#nextSeq >= this.#endSeq && !isUnchanged) await this.#checkOwnPosition(options);
    let uncoveredSeq: number | undefined;
    while (this.#nextSeq < this.#endSeq) {
      const gap = await this.#applyRecords(options);
      if (gap === undefined || (await this.#loadSnapshot(options))) continue;
      // The stream may have gone back between the gap and the search, and lost both the trim and its snapshot.
      if (uncoveredSeq === this.#nextSeq) throw gap;
      uncoveredSeq = this.#nextSeq;
    }
    if (nextSeq === this.#nextSeq) this.#lastAppendMs = lastAppendMs;
  }

  async #checkOwnPosition(options: CallOptions): Promise<void> {
    const start = this.#readFrom(this.#nextSeq, this.#nextPage, options);
    const page = await checkPosition(this.#parts.reader, this.#stream.name, start);
    if (page?.recordCount === 0) this.#nextPage = page.nextPageToken;
  }

  #readFrom(nextSeq: number, nextPage: string | undefined, options: CallOptions): ReadPageOptions {
    return { ...options, ...continuing(nextSeq, nextPage), expectedEpoch: this.epoch };
  }

  /**
   * Applies records up to the known end, or returns the error for the first one that is gone. It applies only whole pages,
   * because only their ends have tokens.
   */
  async #applyRecords(options: CallOptions): Promise<LogboomError | undefined> {
    const source = { name: this.#stream.name, isTopic: false };
    const range = { ...this.#readFrom(this.#nextSeq, this.#nextPage, options), limit: this.#endSeq - this.#nextSeq };
    try {
      for await (const page of readPages(this.#parts.reader, source, range)) {
        if (page.nextSeq < this.#endSeq) throw this.#stopAsLost();
        // The server cannot check a record that a trim has deleted, but the snapshot of that trim stands for it.
        if (page.firstSeq > 0 && page.firstSeq === this.#nextSeq && (await this.#loadSnapshot(options))) break;
        const records = [...page];
        const erased = this.#options.skipErased ? undefined : records.find((record) => record.erased);
        if (erased !== undefined)
          return this.#gap(
            'RECORDS_LOST',
            erased.seq,
            'erased or lost',
            'or accept the loss with the option skipErased',
          );
        for (const record of records) if (!record.erased) this.#apply(record);
        this.#nextSeq += page.recordCount;
        this.#nextPage = page.nextPageToken;
      }
      return undefined;
    } catch (error) {
      if (!isLogboomError(error, 'RECORD_TRIMMED')) throw error;
      return this.#gap('RECORD_TRIMMED', this.#nextSeq, 'deleted', 'or check the option name');
    }
  }

  #gap(reason: 'RECORDS_LOST' | 'RECORD_TRIMMED', seq: number, fate: string, otherwise: string): LogboomError {
    const { name } = this.#stream;
    const message =
      `record ${seq} of ${name} was ${fate}, and no intact snapshot in ${this.#store.name} covers it: ` +
      `call snapshot() on an instance that has applied it, ${otherwise}`;
    return new LogboomError(reason, message, { facts: { stream: name, seq } });
  }

  #outdated(fate: string): LogboomError {
    const { name } = this.#stream;
    const message = `${name} ${fate} since this instance started: start a new instance`;
    return new LogboomError('STREAM_EPOCH_MISMATCH', message, { facts: { stream: name } });
  }

  /** The failure lasts, because a trim may soon delete the record that has shown the loss. */
  #stopAsLost(): Error {
    return (this.#failure = this.#outdated('has gone back, as when a backup is put back, and lost records'));
  }

  #apply(record: LogRecord): void {
    try {
      this.#state = checkedState(this.#options.apply(this.#state, record), 'apply');
    } catch (cause) {
      // The state may be half changed, so it must be neither shown nor stored.
      const problem = messageOf(cause);
      const message = `apply failed at record ${record.seq} of ${this.#stream.name}, and this instance has stopped: ${problem}`;
      throw (this.#failure = new Error(message, { cause }));
    }
  }

  /** Returns whether there was a snapshot ahead of the state, or one of other records at its position. */
  async #loadSnapshot(options: CallOptions): Promise<boolean> {
    const isRecent = ({ nextSeq, nextPage }: Position): boolean =>
      nextSeq > this.#nextSeq || (nextSeq > 0 && nextSeq === this.#nextSeq && nextPage !== this.#nextPage);
    const { isInHistory, isConfirmed } = this;
    const { snapshot } = await this.#store.newest({ isRecent, isInHistory, isConfirmed }, options);
    if (snapshot === undefined) return false;
    this.#state = checkedState(this.#options.deserialize(snapshot.bytes), 'deserialize');
    this.#nextSeq = snapshot.nextSeq;
    this.#nextPage = snapshot.nextPage;
    this.snapshotSeq = Math.max(this.snapshotSeq, snapshot.nextSeq);
    return true;
  }
}

/** The leader answers, so the end is linearizable. Every call checks the shards, because a topic may get more. */
async function describe({ reader }: StateParts, name: string, options: CallOptions): Promise<Described> {
  const bounds = { ...options, stream: name, idempotent: true };
  const { stream, epochs } = await reader.connection.unary(methods.GetStream, { name }, bounds);
  const info = infoOf(stream);
  if (info.shardCount === 1) return { ...info, epochs };
  const message = `${name} is one of several shards, whose records have no common order: a replicated state needs a topic with one shard`;
  throw new LogboomError('STREAM_IS_SHARD', message, { facts: { stream: name } });
}
