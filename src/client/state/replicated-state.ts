import { isDeepStrictEqual } from 'node:util';
import { linkAbort } from '../../lib/async/abort.js';
import { Semaphore } from '../../lib/async/semaphore.js';
import { GrpcStatus, isLogboomError } from '../../lib/base/errors.js';
import { bounds, type StreamInfo } from '../admin/streams.js';
import type { RecordInput } from '../append/batch-buffer.js';
import { ClientError, isClientError, isTransient } from '../common/errors.js';
import { expectListeners, pause, retryDelayMs } from '../common/retry.js';
import { tailPages } from '../read/tail.js';
import { beforeRetry, type CallOptions, type Connection } from '../routing/connection.js';
import { LocalCopy } from './local-copy.js';
import { checkedState, checkOptions, type ReplicatedStateOptions } from './options.js';
import { requireNoRetention, SnapshotStore, snapshotStreamOf } from './snapshot-store.js';
import type { Position, Snapshot, StateParts } from './snapshot-store.js';

const defaultSnapshotEvery = 10_000;
/** The writer of an unfinished snapshot counts as dead if it appends nothing for this long. */
const writerSilenceMs = 2000;
/** A follower asks at least this often, because no tail tells it that the topic has got more shards. */
const followCheckMs = 30_000;
/** A full disk refuses the mark, and must not hold up the start for long. */
const markMsMax = 5000;
/** An election can use up the client's default deadline, after which an update would give up at its first conflict. */
const conflictsMin = 100;

/**
 * An application's state, which every instance builds from the same stream; see docs/read/state.md. The state that a
 * method gives out is the instance's own: do not change it, and use it before your next `await`.
 *
 * A deadline applies to each request that a method makes.
 */
export interface ReplicatedState<State> {
  /** Returns the state with every record that was acknowledged before the call. */
  read(options?: CallOptions): Promise<State>;
  /**
   * Appends the records that `decide` returns for the current state, all or none, and only if the stream has not grown
   * meanwhile. Otherwise it calls `decide` again, until the deadline, and without a `deadlineMs` of its own at least 100
   * times. Returns whether there were records to append.
   *
   * @throws LogboomError SEQ_MISMATCH if other writers always came first; nothing was stored
   * @throws ClientError OUTCOME_UNKNOWN if the records may or may not be stored. An abort leaves that open too.
   */
  update(decide: (state: State) => readonly RecordInput[], options?: CallOptions): Promise<boolean>;
  /** Yields the current state, and again whenever records have arrived. It waits through outages. */
  follow(options?: CallOptions): AsyncIterableIterator<State>;
  /** Makes sure that a snapshot has the current state, and trims if the option says so. */
  snapshot(options?: CallOptions): Promise<void>;
}

export async function openReplicatedState<State>(
  parts: StateParts,
  stream: string,
  options: ReplicatedStateOptions<State>,
): Promise<ReplicatedState<State>> {
  checkOptions(options);
  const store = new SnapshotStore(parts, snapshotStreamOf(stream, options.name));
  const copy = await LocalCopy.open(parts, stream, store, options);
  const instance = new Instance(parts, stream, store, copy, options);
  await instance.read(options);
  if (copy.snapshotSeq === 0) await mark(parts, copy.streamAtStart, store, options);
  return instance;
}

/**
 * The stream of the snapshots tells the server that both streams are needed whole, so it is created before the first
 * snapshot. The setting `keepAll` would fail a program that repeats the creation of its stream at each start.
 */
async function mark(parts: StateParts, stream: StreamInfo, store: SnapshotStore, given: CallOptions): Promise<void> {
  const { signal, deadlineMs = Infinity } = given;
  const options = { signal, deadlineMs: Math.min(deadlineMs, markMsMax) };
  try {
    if ((await store.find(options)) === undefined) await store.create(options);
  } catch (error) {
    if (signal?.aborted || !(isLogboomError(error) || isClientError(error))) throw error;
    // An instance may be meant only to read, so it starts all the same.
    if (stream.diskShare !== 'applies') return;
    parts.warn(
      `Retention by disk share may delete the state in ${stream.name}, because ${store.name} cannot be created: ${(error as Error).message} ` +
        `Run \`logboom topic update ${stream.name} --keep-all on\`.`,
    );
  }
}

export class Instance<State> implements ReplicatedState<State> {
  readonly #parts: StateParts;
  readonly #connection: Connection;
  readonly #stream: string;
  readonly #store: SnapshotStore;
  readonly #copy: LocalCopy<State>;
  readonly #options: ReplicatedStateOptions<State>;
  /** The updates of one instance take turns, because they would only fail each other's conditions. */
  readonly #updates = new Semaphore(1);
  readonly #snapshots = new Semaphore(1);
  #producer: { readonly id: string; readonly firstRecordNumber: number } | undefined;
  /** Instances are due at different positions, so that one writes the snapshot and the others find it. */
  readonly #spread: number;
  #attemptedAtSeq = 0;

  constructor(
    parts: StateParts,
    stream: string,
    store: SnapshotStore,
    copy: LocalCopy<State>,
    options: ReplicatedStateOptions<State>,
  ) {
    this.#parts = parts;
    this.#connection = parts.reader.connection;
    this.#stream = stream;
    this.#store = store;
    this.#copy = copy;
    this.#options = options;
    this.#spread = 1 + this.#connection.options.random() / 4;
  }

  read(options: CallOptions = {}): Promise<State> {
    return this.#current(bounds(options), (state) => state);
  }

  async update(decide: (state: State) => readonly RecordInput[], given: CallOptions = {}): Promise<boolean> {
    const options = bounds(given);
    const { clock } = this.#connection;
    const { retry, random, deadlineMs } = this.#connection.options;
    expectListeners(options.signal);
    const release = await this.#updates.acquire(1, options.signal);
    try {
      const giveUpAtMs = clock.monotonicMs() + (options.deadlineMs ?? deadlineMs);
      for (let failures = 1; ; failures += 1) {
        const [records, at] = await this.#current(options, (state) => [decide(state), this.#copy.position] as const);
        if (!Array.isArray(records))
          throw new TypeError('decide must return an array of records, which may be empty, and must not be async');
        if (records.length === 0) return false;
        const refusal = await this.#append(records, at, options);
        if (refusal === undefined) return true;
        const hasTriedEnough = options.deadlineMs !== undefined || failures >= conflictsMin;
        if (hasTriedEnough && clock.monotonicMs() >= giveUpAtMs) throw refusal;
        // The delay does not grow, or a writer that has lost a few times would keep losing.
        await pause(clock, retryDelayMs(retry, 1, refusal, random) * Math.min(1, failures / 4), options.signal);
      }
    } finally {
      release();
    }
  }

  async *follow(given: CallOptions = {}): AsyncIterableIterator<State> {
    const options = bounds(given);
    const { retry, random } = this.#connection.options;
    let shownSeq: number | undefined;
    for (let failures = 0; ;) {
      let current: readonly [State, number];
      try {
        current = await this.#current(options, (state, nextSeq) => [state, nextSeq] as const);
        if (current[1] === shownSeq) await this.#awaitRecord(shownSeq, options);
        failures = 0;
      } catch (error) {
        if (!isTransient(error)) throw error;
        failures += 1;
        await pause(this.#connection.clock, retryDelayMs(retry, failures, error, random), options.signal);
        continue;
      }
      if (current[1] === shownSeq) continue;
      shownSeq = current[1];
      yield current[0];
    }
  }

  async snapshot(given: CallOptions = {}): Promise<void> {
    const options = bounds(given);
    await this.#snapshotFrom(await this.#copy.current(options, (_, nextSeq) => nextSeq), options);
  }

  #current<Result>(options: CallOptions, use: (state: State, nextSeq: number) => Result): Promise<Result> {
    return this.#copy.current(options, (state, nextSeq) => {
      this.#snapshotIfDue(nextSeq);
      return use(state, nextSeq);
    });
  }

  /**
   * Returns the refusal if nothing was stored and the update should be decided again. The server checks the producer
   * before the condition, so a retry after a lost answer is acknowledged, and does not conflict with its own records.
   */
  async #append(records: readonly RecordInput[], at: Position, options: CallOptions): Promise<Error | undefined> {
    const producer = this.#producer ?? { id: `state-${this.#connection.options.ports.makeId()}`, firstRecordNumber: 0 };
    // After an unknown outcome the next record number is unknown too, so the next update takes a new id.
    this.#producer = undefined;
    try {
      const conditions = { producer, expectedEpoch: at.epoch, expectedNextSeq: at.nextSeq };
      // A backup may be put back between two attempts, and other records may then end at the same seq.
      const guard = { [beforeRetry]: (left: CallOptions): Promise<void> => this.#copy.requireKept(at, left) };
      await this.#parts.append(this.#stream, records, { ...options, ...conditions, ...guard });
    } catch (error) {
      // The server has forgotten a producer that was idle for days.
      if (isLogboomError(error, 'PRODUCER_GAP')) return error;
      if (isLogboomError(error, 'SEQ_MISMATCH')) {
        this.#producer = producer;
        return error;
      }
      // An overlap means that an earlier attempt was stored, and has been trimmed since.
      if (!isLogboomError(error, 'PRODUCER_OVERLAP')) throw failureOfAppend(error);
    }
    this.#producer = { id: producer.id, firstRecordNumber: producer.firstRecordNumber + records.length };
    return undefined;
  }

  /** Resolves when the stream may have the record, or it is time to check. */
  async #awaitRecord(fromSeq: number, options: CallOptions): Promise<void> {
    const waiting = new AbortController();
    expectListeners(options.signal);
    const unlink = linkAbort(waiting, options.signal);
    const timer = this.#connection.clock.setTimer(followCheckMs, () => waiting.abort());
    const start = { ...options, signal: waiting.signal, fromSeq, maxBytes: 1024 };
    try {
      for await (const _ of tailPages(this.#parts.reader, { name: this.#stream, isTopic: false }, start)) break;
    } catch (error) {
      // The read that follows reports an abort of the caller, and deals with a position that is gone.
      const isGone = isLogboomError(error, 'RECORD_TRIMMED') || this.#copy.saysWentBack(error);
      if (!waiting.signal.aborted && !isGone) throw error;
    } finally {
      timer.cancel();
      unlink();
    }
  }

  #snapshotIfDue(nextSeq: number): void {
    const { snapshotEvery = defaultSnapshotEvery, onSnapshotError = this.#warn } = this.#options;
    const lastSeq = Math.max(this.#copy.snapshotSeq, this.#attemptedAtSeq);
    if (this.#snapshots.used > 0 || nextSeq - lastSeq < Math.floor(snapshotEvery * this.#spread)) return;
    const { snapshotting } = this.#parts;
    const work: Promise<void> = this.#snapshotFrom(nextSeq - snapshotEvery + 1, {})
      .catch((error: unknown) => {
        this.#attemptedAtSeq = nextSeq;
        if (!this.#connection.closed) onSnapshotError(error as Error);
      })
      .finally(() => snapshotting.delete(work));
    snapshotting.add(work);
  }

  readonly #warn = (error: Error): void =>
    this.#parts.warn(`A snapshot or trim of the state in ${this.#stream} failed: ${error.message}`);

  /** Reads back a snapshot that covers the records below `nextSeqMin`, writing one if there is none, and then deletes. */
  #snapshotFrom(nextSeqMin: number, options: CallOptions): Promise<void> {
    return this.#snapshots.run(async () => {
      const { isInHistory, isConfirmed } = this.#copy;
      const isRecent = ({ nextSeq }: Position): boolean => nextSeq >= nextSeqMin;
      let unfinishedEndSeq: number | undefined;
      for (;;) {
        const {
          stream,
          snapshot: found,
          endsUnfinished,
        } = await this.#store.newest({ isRecent, isInHistory, isConfirmed }, options);
        if (stream === undefined) {
          await this.#store.create(options);
          continue;
        }
        requireNoRetention(stream);
        if (found === undefined && endsUnfinished && stream.nextSeq !== unfinishedEndSeq) {
          unfinishedEndSeq = stream.nextSeq;
          await pause(this.#connection.clock, writerSilenceMs, options.signal);
          continue;
        }
        const snapshot = found ? this.#checked(found) : await this.#write(stream, options);
        if (snapshot === undefined) continue;
        this.#copy.snapshotSeq = Math.max(this.#copy.snapshotSeq, snapshot.nextSeq);
        if (await this.#deleteFor(stream, snapshot, options)) return;
      }
    });
  }

  /**
   * Deletes what the snapshot replaces, or returns false once it is gone. A backup that is put back can lose it during any
   * request, so every attempt directly follows an answer that shows it.
   */
  async #deleteFor(stream: StreamInfo, snapshot: Snapshot, options: CallOptions): Promise<boolean> {
    const gone = new Error('the snapshot is gone');
    const requireStored = async (left: CallOptions): Promise<void> => {
      if (!(await this.#store.holds(snapshot, left))) throw gone;
    };
    const guarded = { ...options, [beforeRetry]: requireStored };
    try {
      await requireStored(options);
      if (this.#options.trim)
        await this.#parts.streams.deleteBefore(this.#stream, snapshot.nextSeq, {
          ...guarded,
          expectedEpoch: this.#copy.epoch,
        });
      await this.#store.deleteOlder(stream, snapshot, guarded);
      return true;
    } catch (error) {
      if (error === gone) return false;
      throw error;
    }
  }

  /**
   * The state is taken after the search for snapshots, which proves that the stream still had this epoch then. So an
   * instance of a deleted stream cannot supersede a snapshot of its successor. Returns undefined if another instance has
   * got in between, or the stream has gone back meanwhile.
   */
  async #write(stream: StreamInfo, options: CallOptions): Promise<Snapshot | undefined> {
    const copy = this.#copy;
    const [bytes, position] = await copy.current(options, (state) => [this.#serialized(state), copy.position] as const);
    const snapshot = await this.#store.write(stream, position, bytes, options);
    return snapshot && (await copy.isConfirmed(snapshot, options)) ? snapshot : undefined;
  }

  /** Another program may have written the snapshot, and a trim relies on this one being able to start from it. */
  #checked(snapshot: Snapshot): Snapshot {
    checkedState(this.#options.deserialize(snapshot.bytes), 'deserialize');
    return snapshot;
  }

  #serialized(state: State): Buffer {
    const serialized = this.#options.serialize(state);
    if (typeof serialized !== 'string' && !(serialized instanceof Uint8Array))
      throw new TypeError('serialize must return a string or a Uint8Array');
    const bytes = Buffer.from(serialized);
    if (isDeepStrictEqual(this.#options.deserialize(bytes), state)) return bytes;
    throw new TypeError(
      'no snapshot was stored, because deserialize(serialize(state)) differs from the state: JSON loses Maps, Sets, Dates, classes and undefined',
    );
  }
}

/** These concern the records or the stream, and so apply to every attempt at an append. */
const refusals: readonly GrpcStatus[] = [
  GrpcStatus.invalidArgument,
  GrpcStatus.notFound,
  GrpcStatus.failedPrecondition,
  GrpcStatus.permissionDenied,
];

/** The client retries an append that has a producer, so any other failure of the last attempt says nothing of earlier ones. */
function failureOfAppend(error: unknown): unknown {
  if (isLogboomError(error) ? !error.retryable && refusals.includes(error.status) : !isClientError(error)) return error;
  const message = `it is not known whether the update was stored: ${(error as Error).message}`;
  return new ClientError('OUTCOME_UNKNOWN', message, { cause: error });
}
