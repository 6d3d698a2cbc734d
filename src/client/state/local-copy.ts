/** One instance's copy of a replicated state. It is always the result of all records below some position of one stream. */
import { Semaphore } from '../../lib/async/semaphore.js';
import { isLogboomError, LogboomError, messageOf } from '../../lib/base/errors.js';
import { methods } from '../../lib/proto/methods.js';
import { infoOf, type StreamInfo } from '../admin/streams.js';
import { readPages } from '../read/reader.js';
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

  get epoch(): number {
    return this.#stream.epoch;
  }

  readonly isInHistory = ({ epoch, nextSeq }: Position): boolean =>
    epoch === this.epoch || this.#stream.epochs.some((earlier) => earlier.epoch === epoch && nextSeq <= earlier.endSeq);

  /** Calls `use` with a state that has every record that was acknowledged before this call. */
  async current<Result>(options: CallOptions, use: (state: State, nextSeq: number) => Result): Promise<Result> {
    const { name, epoch, nextSeq } = await describe(this.#parts, this.#stream.name, options);
    if (epoch !== this.epoch) {
      const message = `${name} was created again or restored since this instance started: start a new instance`;
      throw new LogboomError('STREAM_EPOCH_MISMATCH', message, { facts: { stream: name } });
    }
    const release = await this.#mutex.acquire(1, options.signal);
    try {
      if (this.#failure !== undefined) throw this.#failure;
      this.#endSeq = Math.max(this.#endSeq, nextSeq);
      while (this.#nextSeq < this.#endSeq) {
        const gap = await this.#applyRecords(options);
        if (gap !== undefined && !(await this.#loadSnapshot(options))) throw gap;
      }
      return use(this.#state, this.#nextSeq);
    } finally {
      release();
    }
  }

  /** Applies records up to the known end, or returns the error for the first one that is gone. */
  async #applyRecords(options: CallOptions): Promise<LogboomError | undefined> {
    const source = { name: this.#stream.name, isTopic: false };
    const range = { fromSeq: this.#nextSeq, limit: this.#endSeq - this.#nextSeq, expectedEpoch: this.epoch };
    try {
      for await (const page of readPages(this.#parts.reader, source, { ...options, ...range })) {
        for (const record of page) {
          if (!record.erased) this.#apply(record);
          else if (!this.#options.skipErased)
            return this.#gap('RECORDS_LOST', 'erased or lost', 'or accept the loss with the option skipErased');
          this.#nextSeq = record.seq + 1;
        }
      }
      return undefined;
    } catch (error) {
      if (!isLogboomError(error, 'RECORD_TRIMMED')) throw error;
      return this.#gap('RECORD_TRIMMED', 'deleted', 'or check the option name');
    }
  }

  #gap(reason: 'RECORDS_LOST' | 'RECORD_TRIMMED', fate: string, otherwise: string): LogboomError {
    const { name } = this.#stream;
    const message =
      `record ${this.#nextSeq} of ${name} was ${fate}, and no intact snapshot in ${this.#store.name} covers it: ` +
      `call snapshot() on an instance that has applied it, ${otherwise}`;
    return new LogboomError(reason, message, { facts: { stream: name, seq: this.#nextSeq } });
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

  /** Returns whether there was a snapshot ahead of the state. */
  async #loadSnapshot(options: CallOptions): Promise<boolean> {
    const wanted = { nextSeqMin: this.#nextSeq + 1, isInHistory: this.isInHistory };
    const { snapshot } = await this.#store.newest(wanted, options);
    if (snapshot === undefined) return false;
    this.#state = checkedState(this.#options.deserialize(snapshot.bytes), 'deserialize');
    this.#nextSeq = snapshot.nextSeq;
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
