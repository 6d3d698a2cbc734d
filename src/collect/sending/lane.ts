import { assert } from '../../lib/base/assert.js';
import type { RecordSetWriter } from '../../lib/records/writer.js';
import { Batcher, type BatcherOptions, type BatchWriter } from './batcher.js';
import { bytesOfEdits, decodeEntries, SourceEntries } from './checkpoint-entries.js';
import type { CheckpointEdits, StoredSource } from './checkpoint-entries.js';

/** One producer on one stream, from the moment that it has fenced its earlier runs until its first failure. */
export interface LaneWriter extends BatchWriter {
  /** Undefined when the server has no checkpoint of this producer. */
  readonly saved: ReadonlyMap<string, Buffer> | undefined;
}

export interface LaneOptions<Writer> extends Pick<BatcherOptions, 'pool' | 'clock' | 'prepare' | 'onStored'> {
  /** @param signal aborts when the lane is closed */
  readonly openWriter: (signal: AbortSignal) => Promise<Writer>;
  /**
   * Runs when a session begins. The sources must resume from `stored`, which is undefined if the server has no
   * checkpoint.
   */
  readonly onOpened: (writer: Writer, stored: ReadonlyMap<string, StoredSource> | undefined) => void;
  /** Runs after all unacknowledged slices were dropped. The owner decides whether and when to reopen the lane. */
  readonly onFailure: (error: unknown, wasOpen: boolean) => void;
}

/** The records that a source produced in one time slice, and its position after them. Both are stored atomically. */
export interface SourceSlice {
  readonly id: string;
  readonly records: RecordSetWriter | undefined;
  readonly valueBytes: number;
  /** If undefined, the position on the server stays unchanged. */
  readonly position: StoredSource | undefined;
  /** The slice is not sent until this promise resolves. */
  readonly after?: Promise<void> | undefined;
  /**
   * A `batched` slice may linger. An `urgent` one has a caller waiting for its acknowledgement. With `alone`, the
   * caller has sized the slice as a batch, which is sent immediately.
   */
  readonly batching: 'batched' | 'urgent' | 'alone';
  readonly onStored: (recordCount: number) => void;
}

/** A session lasts from a fence to the next failure. Its unacknowledged slices are dropped with it. */
interface Session<Writer> {
  readonly writer: Writer;
  readonly batcher: Batcher;
  /** The checkpoint entries, by source id. */
  readonly entries: Map<string, SourceEntries>;
  /** The totals of the unacknowledged slices, by source id. */
  readonly pending: Map<string, { slices: number; valueBytes: number }>;
}

/**
 * A send queue, used by `append` and the agent, with one producer for all sources that write to its stream. Starting
 * and recovering from any failure take the same steps: fence, read the checkpoint, restore the sources.
 */
export class ProducerLane<Writer extends LaneWriter> {
  readonly #options: LaneOptions<Writer>;
  readonly #closing = new AbortController();
  #session: Session<Writer> | undefined;
  #isOpening = false;

  constructor(options: LaneOptions<Writer>) {
    this.#options = options;
  }

  /** The current writer, or undefined while the lane is not open. Each recovery creates a new one. */
  get writer(): Writer | undefined {
    return this.#session?.writer;
  }

  get pendingBytes(): number {
    return this.#session?.batcher.pendingBytes ?? 0;
  }

  /** Returns the size of a source's unacknowledged values, or undefined if it has no slice in flight. */
  pendingBytesOf(id: string): number | undefined {
    return this.#session?.pending.get(id)?.valueBytes;
  }

  open(): void {
    if (!this.#session && !this.#isOpening && !this.#closing.signal.aborted) void this.#open();
  }

  /** Whether the records and the position fit into one batch. The lane must be open. */
  canHold(slice: Pick<SourceSlice, 'id' | 'records' | 'position'>): boolean {
    return this.#sessionFor(slice.id).batcher.canHold({ records: slice.records, edits: this.#change(slice).edits });
  }

  /**
   * Queues a slice. The lane must be open.
   *
   * @returns the bytes to send, or undefined if the slice changes nothing and so gets no acknowledgement
   * @throws if the slice is too large, in which case nothing has changed
   */
  commit(slice: SourceSlice): number | undefined {
    const { id, records, valueBytes, after, batching } = slice;
    const { batcher, pending } = this.#sessionFor(id);
    const { edits, apply } = this.#change(slice);
    if (records === undefined && edits.size === 0) return undefined;
    const recordCount = records?.recordCount ?? 0;
    const bytes = (records?.payloadBytes ?? 0) + bytesOfEdits(edits);
    const inFlight = pending.get(id) ?? { slices: 0, valueBytes: 0 };
    const onStored = (): void => {
      assert(pending.get(id) === inFlight, () => `${id} is acknowledged with no turn pending`);
      inFlight.slices -= 1;
      inFlight.valueBytes -= valueBytes;
      if (inFlight.slices === 0) pending.delete(id);
      slice.onStored(recordCount);
    };
    const item = { records, edits, after, isUrgent: batching === 'urgent', onStored };
    if (batching === 'alone') batcher.addAlone(item);
    else batcher.add(item);
    apply();
    inFlight.slices += 1;
    inFlight.valueBytes += valueBytes;
    pending.set(id, inFlight);
    return bytes;
  }

  /** Removes the position of a source from the server, if the lane is open. */
  drop(id: string): void {
    const held = this.#session?.entries.get(id);
    if (held === undefined) return;
    this.#session?.entries.delete(id);
    this.#session?.batcher.add({ edits: held.change(undefined).edits });
  }

  /** Sends an empty batch, which shows whether the server accepts batches, and keeps it from forgetting the producer. */
  probe(isUrgent: boolean): void {
    this.#session?.batcher.add({ edits: new Map(), isUrgent });
  }

  hurry(): void {
    this.#session?.batcher.hurry();
  }

  /** Ends the session, as a failed batch does. */
  fail(error: unknown): void {
    if (this.#closing.signal.aborted) return;
    const wasOpen = this.#session !== undefined;
    this.#endSession();
    this.#options.onFailure(error, wasOpen);
  }

  /** Begins a new session at once. The unacknowledged slices are dropped, as after a failure. */
  reopen(): void {
    this.#endSession();
    this.open();
  }

  close(): void {
    this.#endSession();
    this.#closing.abort();
  }

  async #open(): Promise<void> {
    const { signal } = this.#closing;
    this.#isOpening = true;
    try {
      const writer = await this.#options.openWriter(signal);
      this.#isOpening = false;
      if (signal.aborted) writer.close();
      else this.#beginSession(writer);
    } catch (error) {
      this.#isOpening = false;
      this.fail(error);
    }
  }

  #beginSession(writer: Writer): void {
    assert(this.#session === undefined, () => 'a lane would have two writers');
    const stored = writer.saved && decodeEntries(writer.saved);
    const batcher = new Batcher({ ...this.#options, writer, onFailure: (error) => this.fail(error) });
    const entries = new Map(Array.from(stored ?? [], ([id, source]) => [id, source.entries]));
    this.#session = { writer, batcher, entries, pending: new Map() };
    this.#options.onOpened(writer, stored);
  }

  #endSession(): void {
    this.#session?.batcher.close();
    this.#session = undefined;
  }

  #sessionFor(id: string): Session<Writer> {
    assert(this.#session !== undefined, () => `${id} has a turn for a lane that is not open`);
    return this.#session;
  }

  #change({ id, position }: Pick<SourceSlice, 'id' | 'position'>): { edits: CheckpointEdits; apply: () => void } {
    if (position === undefined) return { edits: new Map(), apply: () => {} };
    const { entries } = this.#sessionFor(id);
    const held = entries.get(id) ?? new SourceEntries(id);
    const change = held.change(position);
    const apply = (): void => {
      change.apply();
      entries.set(id, held);
    };
    return { edits: change.edits, apply };
  }
}
