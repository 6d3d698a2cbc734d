/**
 * A map from text to JSON values, stored as the records of a system stream and cached where that stream is led.
 *
 * A change is appended only if the stream still ends where the state that it was planned on ends. So changes are atomic and
 * serial, whoever believes that they lead. Changes that arrive while an append is in flight share the next one.
 */
import { SingleFlight } from '../../../lib/async/background-jobs.js';
import { orAborted } from '../../../lib/async/abort.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import type { SystemStream } from '../../../lib/base/shards.js';
import type { StreamsReplica } from '../../cluster/index.js';
import {
  systemChunkBytes,
  encodeRecord,
  SystemRecords,
  type TableEdit,
  type SystemStreamParts,
} from './system-stream.js';

/** A `Map`, or a class that also indexes its entries. */
export interface TableEntries<Value> {
  readonly size: number;
  get(key: string): Value | undefined;
  set(key: string, value: Value): unknown;
  delete(key: string): unknown;
  keys(): Iterable<string>;
}

/** The table after a whole number of changes. */
export interface TableState<Entries> {
  /** The stream's epoch; 0 while there is no stream. A restore changes it. */
  readonly epoch: number;
  /** The revision grows with every change. */
  readonly revision: number;
  /**
   * Later changes modify the entries in place, but never during the caller's synchronous code. Only the table writes to
   * them.
   */
  readonly entries: Entries;
}

/** Undefined removes the key. */
export type TableEdits<Value> = ReadonlyMap<string, Value | undefined>;

export interface SystemTableOptions<Entries> {
  readonly newEntries: () => Entries;
  /** How many changes may wait for their append. */
  readonly waitingMax: number;
}

interface Change<Value, Entries> {
  readonly signal: AbortSignal;
  /** `finish` gives the caller its result. */
  readonly plan: (state: TableState<Entries>) => { readonly edits: TableEdits<Value>; readonly finish: () => void };
  readonly reject: (error: unknown) => void;
}

/** The first changes of the queue, planned one after the other. */
interface Batch<Value> {
  readonly edits: TableEdit<Value>[];
  readonly records: Uint8Array[];
  /** Each change has one outcome. Even a refusal waits for the append, because it may depend on the changes before it. */
  readonly outcomes: (() => void)[];
}

/**
 * A compaction appends all entries again, and only then drops the records before them, so it can stop safely at any
 * step.
 */
interface Compaction {
  readonly fromSeq: number;
  /** The keys that the table had at `fromSeq`, and that are not yet appended again. */
  readonly keys: string[];
  readonly waiters: readonly CompactionWaiter[];
}

interface CompactionWaiter {
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

/** The stream is compacted when it has more than twice the records or bytes that the table needs, plus this margin. */
const spare = { records: 100, bytes: 64 * 1024 * 1024 };
/** A batch of this size takes no further change. */
const batchBytesEnough = 256 * 1024;

export class SystemTable<Value, Entries extends TableEntries<Value> = Map<string, Value>> {
  readonly #records: SystemRecords<Value>;
  readonly #options: SystemTableOptions<Entries>;
  readonly #empty: TableState<Entries>;
  readonly #queue: Change<Value, Entries>[] = [];
  #cached: TableState<Entries>;
  readonly #loading = new SingleFlight();
  readonly #confirmations: { last: Promise<void>; next?: Promise<void> | undefined } = { last: Promise.resolve() };
  /** The callers of `compact` that wait for a compaction to begin. */
  readonly #compactionWaiters: CompactionWaiter[] = [];
  #isWriting = false;
  #compaction: Compaction | undefined;
  /** The size of the stream after this node last compacted it. */
  #compactedBytes = 0;

  constructor(name: SystemStream, parts: SystemStreamParts, options: SystemTableOptions<Entries>) {
    this.#records = new SystemRecords(name, parts);
    this.#options = options;
    this.#empty = { epoch: 0, revision: 0, entries: options.newEntries() };
    this.#cached = this.#empty;
  }

  get replica(): StreamsReplica {
    return this.#records.replica;
  }

  /** The limit for the records of one change. */
  get changeBytesMax(): number {
    return this.#records.appendBytesMax;
  }

  /**
   * Returns the state with every change that was acknowledged before the call. @throws LogboomError NOT_LEADER and
   * others of a replica
   */
  async read(signal?: AbortSignal): Promise<TableState<Entries>> {
    await orAborted(this.#confirm(), signal);
    return this.readApplied();
  }

  /** Returns the state that the local replica has applied, whichever node leads. The call sends no message. */
  async readApplied(): Promise<TableState<Entries>> {
    let { stream } = this.#records;
    if (stream === undefined) return this.#empty;
    while (this.#cached.epoch !== stream.epoch || this.#cached.revision < stream.nextSeq) {
      await this.#loading.run(() => this.#load());
      // A new epoch may have begun meanwhile, and no load would bring the old one back.
      if (this.#cached.epoch !== stream.epoch) stream = this.#records.requireStream();
    }
    return this.#cached;
  }

  /**
   * Stores the edits that `plan` derives from the newest state. `plan` is called again if another writer comes between,
   * and never after `signal` has aborted.
   *
   * @throws LogboomError of `plan`; FEATURE_LEVEL_UNSUPPORTED, BATCH_TOO_LARGE, QUEUE_FULL, and as an append
   */
  async change<Result>(
    signal: AbortSignal,
    plan: (state: TableState<Entries>) => { readonly edits: TableEdits<Value>; readonly result: Result },
  ): Promise<Result> {
    const { waitingMax: max } = this.#options;
    if (this.#queue.length >= max) {
      const message = `${max} changes are already waiting (a fixed limit); retry after the suggested delay`;
      throw new LogboomError('QUEUE_FULL', message, { facts: { max }, retryAfterMs: 50 });
    }
    const stored = new Promise<Result>((resolve, reject) => {
      const planned: Change<Value, Entries>['plan'] = (state) => {
        const { edits, result } = plan(state);
        return { edits, finish: () => resolve(result) };
      };
      this.#queue.push({ signal, plan: planned, reject });
    });
    if (!this.#isWriting) void this.#write();
    return orAborted(stored, signal);
  }

  /**
   * Drops every record from before the call, so that the stream has no value that was replaced or removed by then.
   * @throws LogboomError as an append
   */
  async compact(signal: AbortSignal): Promise<void> {
    if ((await this.read(signal)) === this.#empty) return;
    const compacted = new Promise<void>((resolve, reject) => this.#compactionWaiters.push({ resolve, reject }));
    if (!this.#isWriting) void this.#write();
    await orAborted(compacted, signal);
  }

  /** Readers share the next confirmation of the leadership, so that thousands of them do not fill the replica's queue of reads. */
  #confirm(): Promise<void> {
    const confirmations = this.#confirmations;
    const begin = async (): Promise<void> => {
      confirmations.next = undefined;
      await this.replica.awaitLinearizable();
    };
    confirmations.next ??= confirmations.last.then(begin, begin);
    confirmations.last = confirmations.next;
    return confirmations.next;
  }

  /** Batches and steps of a compaction alternate, so that a large table holds up no change for long. */
  async #write(): Promise<void> {
    this.#isWriting = true;
    while (this.#queue.length > 0 || this.#compaction !== undefined || this.#compactionWaiters.length > 0) {
      if (this.#queue.length > 0) await this.#writeBatch();
      await this.#compactSome().catch((error: unknown) => {
        if (isLogboomError(error, 'SEQ_MISMATCH')) return;
        for (const { reject } of [...(this.#compaction?.waiters ?? []), ...this.#compactionWaiters.splice(0)])
          reject(error);
        // A later change restarts the compaction.
        this.#compaction = undefined;
      });
    }
    this.#isWriting = false;
  }

  async #writeBatch(): Promise<void> {
    // The read is linearizable only for the changes that came before it.
    let count = this.#queue.length;
    try {
      const isStored = (await this.read()) !== this.#empty;
      const state = isStored ? this.#cached : this.#empty;
      const { edits, records, outcomes } = this.#plan(state, this.#queue.slice(0, count));
      count = outcomes.length;
      if (edits.length > 0) {
        // The changes stay queued, and are planned again with the new stream's epoch.
        if (!isStored) return await this.#records.create();
        await this.#records.append(state.revision, records);
        this.#advance(state, edits);
      }
      this.#queue.splice(0, count);
      for (const outcome of outcomes) outcome();
    } catch (error) {
      if (!isLogboomError(error, 'SEQ_MISMATCH')) for (const { reject } of this.#queue.splice(0, count)) reject(error);
    }
  }

  /** Each plan sees the edits of those before it. The edits are undone before any other code can see them. */
  #plan(state: TableState<Entries>, changes: readonly Change<Value, Entries>[]): Batch<Value> {
    const batch: Batch<Value> = { edits: [], records: [], outcomes: [] };
    const undo: TableEdit<Value>[] = [];
    let bytes = 0;
    for (const { signal, plan, reject } of changes) {
      try {
        signal.throwIfAborted();
        const { edits, finish } = plan(bytes === 0 ? state : { ...state, revision: state.revision + undo.length });
        const records = [...edits].map(encodeRecord);
        const changeBytes = records.reduce((sum, { length }) => sum + length, 0);
        if (changeBytes > this.changeBytesMax) throw tooLarge(changeBytes);
        if (bytes + changeBytes > this.changeBytesMax) break;
        bytes += changeBytes;
        for (const record of records) batch.records.push(record);
        for (const edit of edits) {
          batch.edits.push(edit);
          undo.push([edit[0], state.entries.get(edit[0])]);
          apply(state.entries, edit);
        }
        batch.outcomes.push(finish);
      } catch (error) {
        batch.outcomes.push(() => reject(error));
      }
      if (bytes >= batchBytesEnough) break;
    }
    for (const edit of undo.reverse()) apply(state.entries, edit);
    return batch;
  }

  /** `edits` follow `base` in the stream. The writer and a load may both bring them, and the first one counts. */
  #advance(base: TableState<Entries>, edits: readonly TableEdit<Value>[]): void {
    if (this.#cached !== base) return;
    for (const edit of edits) apply(base.entries, edit);
    this.#cached = { ...base, revision: base.revision + edits.length };
  }

  async #load(): Promise<void> {
    const { epoch, firstSeq } = this.#records.requireStream();
    const base = this.#cached;
    try {
      if (base.epoch === epoch && base.revision >= firstSeq) {
        const edits: TableEdit<Value>[] = [];
        await this.#records.read(base.revision, (edit) => edits.push(edit));
        this.#advance(base, edits);
      } else {
        const entries = this.#options.newEntries();
        const revision = await this.#records.read(firstSeq, (edit) => apply(entries, edit));
        this.#cached = { epoch, revision, entries };
      }
    } catch (error) {
      // The stream was compacted meanwhile. The next load begins at the new first record.
      if (!isLogboomError(error, 'RECORD_TRIMMED')) throw error;
    }
  }

  async #compactSome(): Promise<void> {
    if (this.#compaction === undefined && this.#compactionWaiters.length === 0 && !this.#isWasteful()) return;
    await this.readApplied();
    const state = this.#cached;
    this.#compaction ??= {
      fromSeq: state.revision,
      keys: [...state.entries.keys()],
      waiters: this.#compactionWaiters.splice(0),
    };
    const { fromSeq, keys, waiters } = this.#compaction;
    const edits: TableEdit<Value>[] = [];
    const records: Uint8Array[] = [];
    let left = keys.length;
    for (let bytes = 0; left > 0; left--) {
      const key = keys[left - 1] as string;
      const edit = [key, state.entries.get(key)] as const;
      const record = encodeRecord(edit);
      bytes += record.length;
      if (bytes > systemChunkBytes && records.length > 0) break;
      edits.push(edit);
      records.push(record);
    }
    if (records.length > 0) {
      await this.#records.append(state.revision, records);
      this.#advance(state, edits);
    }
    keys.length = left;
    if (left > 0) return;
    await this.#records.dropBefore(fromSeq);
    this.#compaction = undefined;
    this.#compactedBytes = this.#records.requireStream().storedBytes;
    for (const { resolve } of waiters) resolve();
  }

  #isWasteful(): boolean {
    const { stream, replica } = this.#records;
    if (stream === undefined || !replica.isLeader || stream.epoch !== this.#cached.epoch) return false;
    return (
      stream.nextSeq - stream.firstSeq > 2 * this.#cached.entries.size + spare.records ||
      stream.storedBytes > 2 * this.#compactedBytes + spare.bytes
    );
  }
}

function apply<Value>(entries: TableEntries<Value>, [key, value]: TableEdit<Value>): void {
  if (value === undefined) entries.delete(key);
  else entries.set(key, value);
}

function tooLarge(bytes: number): LogboomError {
  const message = `the change takes ${bytes} bytes, more than limits.batchBytes allows; split it`;
  return new LogboomError('BATCH_TOO_LARGE', message, { facts: { bytes } });
}
