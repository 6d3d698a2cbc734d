/** The state machine of a partition of streams. */
import { assert } from '../../lib/base/assert.js';
import { LogboomError } from '../../lib/base/errors.js';
import type { Lsn } from '../../lib/base/ids.js';
import type {
  IndexWrite,
  LogicalView,
  SealedSummary,
  StateMachine,
  StateReader,
  StateScan,
  StateTransaction,
} from '../../lib/base/state-machine.js';
import { ClearingWork } from './state/clearing-work.js';
import { beginEpoch } from './commands/begin-epochs.js';
import { applyCommand, decodeCommand } from './commands/codec.js';
import { loseSegments } from './commands/segment-commands.js';
import { EntryTime } from './commands/entry-time.js';
import { loadStreams } from './state/load.js';
import { loadSegments } from './state/load-segments.js';
import { logicalViewOf, sealedSummaryOf } from './state/logical-view.js';
import { ProducerTable } from './state/producer-table.js';
import { SegmentTable, type PublishedSegments, type SegmentTableSizes } from './state/segment-table.js';
import { StreamTable } from './state/stream-table.js';
import { isOfPartialTopic } from './common/creation.js';
import { isRecovering } from './common/recovery.js';
import type { StreamsResult, StreamView } from './common/types.js';

export interface StreamsStateMachineOptions extends SegmentTableSizes {
  /** The number of producer states to cache; others are read from the store. The default is 10,000 (about 2 MB). */
  readonly producersCachedMax?: number;
}

const producersCachedDefault = 10_000;

/**
 * Keeps all streams of its partition in memory, with summaries of their segments, and the most recently used producers.
 *
 * Invariant: apply reads only in-memory state as of the entries applied so far, or reads the applied index. No
 * result depends on data that physical deletion may have removed. So the same entries give the same writes and results,
 * regardless of how they are grouped, of restarts, and of the progress of physical deletion.
 */
export class StreamsStateMachine implements StateMachine<StreamsResult> {
  /** The pending work of physical deletion; see physical-deletion.ts. */
  readonly clearing = new ClearingWork();
  readonly #streams = new StreamTable();
  readonly #sizes: SegmentTableSizes;
  #segments: SegmentTable;
  readonly #producers: ProducerTable;
  readonly #time = new EntryTime(this.#streams);
  #appliedLsn = 0;
  #lastProposedMs = -Infinity;

  constructor(options: StreamsStateMachineOptions = {}) {
    this.#sizes = options;
    this.#segments = new SegmentTable(undefined, options);
    this.#producers = new ProducerTable(options.producersCachedMax ?? producersCachedDefault);
  }

  async load(reader: StateReader): Promise<void> {
    this.#producers.clear();
    this.clearing.clear();
    this.#streams.clear();
    const segments = new SegmentTable(reader, this.#sizes);
    this.#time.load(reader, await loadStreams(reader, this.#streams, this.clearing));
    await loadSegments(reader, this.#streams, segments, this.clearing);
    this.#appliedLsn = reader.appliedLsn;
    this.#lastProposedMs = -Infinity;
    this.#streams.publishLoaded();
    segments.publish();
    this.#segments = segments;
  }

  apply(lsn: Lsn, command: Uint8Array, transaction: StateTransaction): StreamsResult {
    assert(lsn > this.#appliedLsn, () => `entry ${lsn} is applied after ${this.#appliedLsn}`);
    const stamped = decodeCommand(command);
    const timeMs = this.#time.of(stamped);
    const context = {
      lsn,
      timeMs,
      transaction,
      streams: this.#streams,
      producers: this.#producers,
      segments: this.#segments,
      clearing: this.clearing,
    };
    const result = applyCommand(stamped.command, context);
    this.#appliedLsn = lsn;
    this.#lastProposedMs = stamped.timeMs;
    const isUnchanged =
      result.type === 'refused' || result.type === 'maybe-sealed' || ('repeated' in result && result.repeated);
    if (!isUnchanged) this.#time.keep(stamped, timeMs, transaction);
    return result;
  }

  /** The leader's wall time when it proposed the last applied command; -Infinity if none was applied since the load. */
  get lastProposedMs(): number {
    return this.#lastProposedMs;
  }

  timeOf(command: Uint8Array): number {
    return decodeCommand(command).timeMs;
  }

  /**
   * Starts new epochs for the streams that a restore returns to their state in a snapshot. This is not a command. It
   * runs before the first entry of the new log and takes the place of one entry, with the same effects on every
   * replica.
   *
   * @param lostIds the segments that the restore declares lost
   */
  fork(
    lsn: Lsn,
    streamIds: readonly number[],
    salt: number,
    transaction: StateTransaction,
    lostIds: ReadonlySet<number> = new Set(),
  ): void {
    assert(lsn > this.#appliedLsn, () => `a fork at ${lsn} after ${this.#appliedLsn} was applied`);
    for (const id of streamIds) {
      const stream = this.#streams.applyingById(id);
      assert(stream !== undefined, () => `no stream ${id} to be forked`);
      const context = { lsn, streams: this.#streams, segments: this.#segments, transaction };
      beginEpoch(stream, { seq: stream.nextSeq, salt }, context);
      loseSegments(stream, lostIds, context);
    }
    this.#appliedLsn = lsn;
  }

  localWrites(appliedLsn: Lsn): readonly IndexWrite[] {
    return this.#segments.localWrites(appliedLsn);
  }

  publish(): Iterable<number> {
    this.#segments.publish();
    return this.#streams.publish();
  }

  get segments(): PublishedSegments {
    return this.#segments;
  }

  logicalView(state: StateScan): Promise<LogicalView> {
    return logicalViewOf(state);
  }

  sealedSummary(sinceLsn: Lsn): SealedSummary {
    return sealedSummaryOf(this.#segments, sinceLsn);
  }

  /**
   * A stream that is being recovered is not found, because a reader would take the records that it still lacks for deleted. Nor is
   * a topic that is being created, because a writer would choose among too few shards.
   */
  streamByName(name: string): StreamView | undefined {
    const stream = this.#streams.byName(name);
    return stream !== undefined && (isRecovering(stream) || isOfPartialTopic(stream)) ? undefined : stream;
  }

  ownerOfName(name: string): StreamView | undefined {
    return this.#streams.byName(name);
  }

  streamById(id: number): StreamView | undefined {
    return this.#streams.byId(id);
  }

  /** Returns whether a `replicatedState` has marked the stream. The stream of its snapshots is in the same partition. */
  hasSnapshotsOf(name: string): boolean {
    return this.#streams.hasSnapshotsOf(name);
  }

  /** Returns whether the stream has the snapshots of a `replicatedState`. */
  isSnapshots(name: string): boolean {
    return this.#streams.isSnapshots(name);
  }

  get streamCount(): number {
    return this.#streams.count;
  }

  /** Returns the streams in no particular order; `listStreams` sorts. */
  streams(): Iterable<StreamView> {
    return this.#streams.views();
  }

  /** Returns the names, sorted by UTF-16 code units. */
  sortedStreamNames(): readonly string[] {
    return this.#streams.sortedNames();
  }

  /**
   * Returns the longest gap between appends, from the last one before the load until `nowMs`. It can reveal a wrong
   * clock.
   */
  longestGapMs(nowMs: number): number {
    return this.#time.longestGapMs(nowMs);
  }
}

type ResultOf<Type extends StreamsResult['type']> = Extract<StreamsResult, { readonly type: Type }>;

/**
 * Narrows a proposal's result to the type that its command returns.
 *
 * @throws LogboomError with the reason for a rejection
 */
export function expectResult<Type extends Exclude<StreamsResult['type'], 'refused'>>(
  result: StreamsResult,
  type: Type,
): ResultOf<Type> {
  if (result.type === 'refused') throw new LogboomError(result.reason, result.message, { facts: result.facts });
  assert(result.type === type, () => `a command answered ${result.type}, expected ${type}`);
  return result as ResultOf<Type>;
}
