/**
 * Group commit: one write loop for all partitions. Everything that arrives during one sync is written in the next
 * group. A group is written only after the previous one is synced. Recovery relies on this to distinguish a torn write
 * from corruption (recovery.ts).
 */
import { assert } from '../../lib/base/assert.js';
import { LogboomError } from '../../lib/base/errors.js';
import type { Timer } from '../../lib/base/ports/clock.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import { bodyBytes, frameBytes, groupEndBytes } from './frame.js';
import { GroupEncoder } from './group-encoder.js';
import type { WalMetrics } from './metrics.js';
import type { WalOptions } from './options.js';
import type { Operation, PartitionTarget, OperationChunk } from './pending.js';
import { withCommit } from './replay.js';
import type { OpenSegments, WalSegment } from './segment.js';
import { headerBlockBytes, walTrailerBytes } from './segment-format.js';
import { ZerosAhead } from './zeros-ahead.js';

export interface GroupCommitHost {
  readonly environment: Environment;
  readonly options: WalOptions;
  readonly metrics: WalMetrics;
  readonly openSegments: OpenSegments;
  /** The partitions that exist according to the frames encoded so far. */
  writtenPartitions(): Iterable<PartitionTarget>;
  /** The next segment; undefined when there will be none. */
  takeSegment(): Promise<WalSegment | undefined>;
  /** The first group of `segment` is synced: no more groups are written to `sealed`. */
  onRolled(segment: WalSegment, sealed: WalSegment | undefined): void;
  /** A group is synced and its callbacks have run. */
  onSynced(): void;
  onFailure(error: unknown): void;
}

/**
 * Groups of at least this size bypass the page cache, where the copy costs more than it gains. Smaller groups are
 * written and synced in one call; see docs/internals/performance.md.
 */
const uncachedBytesMin = 256 * 1024;
const uncached = { uncached: true } as const;

/** These bytes are kept free in every segment, for the group end frame and for the empty group of a clean stop. */
const reservedBytes = 2 * groupEndBytes;

export class GroupCommit {
  private readonly host: GroupCommitHost;
  private segment: WalSegment | undefined;
  /** The segment being rolled to, until its first group is synced. */
  private nextSegment: WalSegment | undefined;
  private queue: Operation[] = [];
  private queueHead = 0;
  private queuedUrgent = 0;
  private queuedBytes = 0;
  private running: Promise<void> | undefined;
  private lazyTimer: Timer | undefined;
  private flushing = false;
  private ended = false;
  /** The sequence number of a segment that takes no more groups, although it has free space. */
  private leftSequence = 0;
  /** When the write in progress began. */
  private writingSinceMs: number | undefined;
  private lastSyncMs: number | undefined;
  private arena = Buffer.allocUnsafeSlow(64 * 1024);
  private readonly zerosAhead: ZerosAhead;
  /** Whether the newest group is empty, so that truncating it as a torn write would lose nothing. */
  private tailGuarded: boolean;

  /** @param tailGuarded whether the last group of `segment` is empty; a segment reserves space for only one such group */
  constructor(host: GroupCommitHost, segment: WalSegment | undefined, tailGuarded: boolean) {
    this.host = host;
    this.zerosAhead = new ZerosAhead(host.options);
    this.segment = segment;
    this.tailGuarded = tailGuarded;
  }

  /** The segment being written. */
  get current(): WalSegment | undefined {
    return this.segment;
  }

  /** Free bytes in the current segment or, during a roll, in the segment being rolled to. */
  get freeBytes(): number {
    return (this.nextSegment ?? this.segment)?.freeBytes ?? 0;
  }

  get pendingBytes(): number {
    return this.queuedBytes;
  }

  /** The age of the group write in progress, or 0 if there is none. */
  get writeAgeMs(): number {
    return this.writingSinceMs === undefined ? 0 : this.host.environment.clock.monotonicMs() - this.writingSinceMs;
  }

  takeSyncMs(): number | undefined {
    const syncMs = this.lastSyncMs;
    this.lastSyncMs = undefined;
    return syncMs;
  }

  enqueue(operation: Operation): void {
    this.queue.push(operation);
    this.queuedBytes += operation.bytes;
    operation.partition.pendingBytes += operation.bytes;
    this.host.metrics.pendingBytes.set(this.queuedBytes);
    if (operation.urgent) {
      this.queuedUrgent++;
      this.start();
    } else {
      this.lazyTimer ??= this.host.environment.clock.setTimer(this.host.options.lazySyncDelayMs, () => {
        this.lazyTimer = undefined;
        this.flushing = true;
        this.start();
      });
    }
  }

  /** Rolls to the next segment, unless the segment with this sequence number was already left. */
  rollFrom(sequence: number): void {
    this.leftSequence = sequence;
    this.start();
  }

  /** Starts the first segment with no operations, so that a new log is on disk before it accepts any. */
  async begin(): Promise<void> {
    if (this.segment === undefined) await this.writeGroup();
  }

  /**
   * Writes the queued operations and ends the write loop. Appends an empty group, so that recovery cannot mistake
   * corruption of the last group with data for a torn write.
   */
  async finish(): Promise<void> {
    this.flushing = true;
    this.start();
    await this.running;
    this.lazyTimer?.cancel();
    const { segment } = this;
    if (!this.ended && !this.tailGuarded && segment !== undefined) {
      await this.write(segment, [], undefined).catch((error: unknown) => this.failed(error));
    }
    this.ended = true;
  }

  /** Nothing more is written or reported. */
  abort(): void {
    this.ended = true;
    this.lazyTimer?.cancel();
    this.queue = [];
    this.queueHead = 0;
  }

  private start(): void {
    if (this.running === undefined && !this.ended) this.running = this.run();
  }

  private async run(): Promise<void> {
    try {
      // Everything appended in the same turn of the event loop goes into the same group.
      await Promise.resolve();
      while (this.hasWork()) await this.writeGroup();
      // Clear this at once, not a microtask later: an operation enqueued in between would start no loop.
      this.running = undefined;
    } catch (error) {
      this.failed(error);
    }
  }

  private failed(error: unknown): void {
    if (this.ended) return;
    this.abort();
    this.host.onFailure(error);
  }

  private get mustRoll(): boolean {
    return this.segment?.sequence === this.leftSequence;
  }

  private hasWork(): boolean {
    if (this.ended) return false;
    if (this.mustRoll) return true;
    if (this.queueHead === this.queue.length) {
      this.flushing = false;
      return false;
    }
    return this.queuedUrgent > 0 || this.flushing;
  }

  /** This method is deliberately not `async`: promises are a main cost of a small group. */
  private writeGroup(): Promise<void> {
    const { segment } = this;
    const chunks = segment === undefined || this.mustRoll ? [] : this.plan(segment.freeBytes - reservedBytes);
    if (segment !== undefined && chunks.length > 0) return this.write(segment, chunks, undefined);
    return this.beginSegment(segment);
  }

  private async beginSegment(segment: WalSegment | undefined): Promise<void> {
    const next = await this.takeNext();
    if (next === undefined || this.ended) return this.abort();
    const remainingBytes = next.sizeBytes - headerBlockBytes - walTrailerBytes - reservedBytes - this.snapshotBytes();
    const firstChunks = this.plan(remainingBytes);
    assert(
      firstChunks.length > 0 || this.queueHead === this.queue.length,
      () =>
        `an operation of ${this.queue[this.queueHead]?.bytes ?? 0} bytes does not fit into an empty segment with ${remainingBytes}`,
    );
    this.nextSegment = next;
    await this.write(next, firstChunks, { previous: segment });
    this.nextSegment = undefined;
  }

  private async takeNext(): Promise<WalSegment | undefined> {
    const { clock } = this.host.environment;
    const startMs = clock.monotonicMs();
    const next = await this.host.takeSegment();
    const waitedMs = clock.monotonicMs() - startMs;
    if (waitedMs >= 1 && this.segment !== undefined) {
      this.host.metrics.stalls.add(1);
      this.host.metrics.stallSeconds.observe(waitedMs / 1000);
    }
    return next;
  }

  /** Dequeues the chunks that fit into one group. */
  private plan(freeBytes: number): OperationChunk[] {
    const chunks: OperationChunk[] = [];
    let remainingBytes = freeBytes;
    let soft = this.host.options.maxGroupBytes;
    while (this.queueHead < this.queue.length && (soft > 0 || chunks.length === 0)) {
      const operation = this.queue[this.queueHead] as Operation;
      const chunk = operation.nextChunk(remainingBytes, soft);
      if (chunk === undefined) break;
      chunks.push(chunk);
      remainingBytes -= chunk.requiredBytes;
      soft -= chunk.requiredBytes;
      if (!chunk.last) break;
      this.dequeue(operation);
    }
    return chunks;
  }

  private dequeue(operation: Operation): void {
    if (operation.urgent) this.queuedUrgent--;
    this.queueHead++;
    if (this.queueHead === this.queue.length) {
      this.queue = [];
      this.queueHead = 0;
    } else if (this.queueHead > 1024 && this.queueHead > this.queue.length / 2) {
      this.queue = this.queue.slice(this.queueHead);
      this.queueHead = 0;
    }
  }

  private async write(
    segment: WalSegment,
    chunks: readonly OperationChunk[],
    roll: { readonly previous: WalSegment | undefined } | undefined,
  ): Promise<void> {
    const number = segment.lastGroup + 1;
    const encoder = this.encode(segment, number, chunks, roll);
    const { parts, bytes } = encoder.end();
    const offset = segment.endOffset;
    const zeros = this.zerosAhead.after(segment, bytes);
    const { environment, metrics, openSegments } = this.host;
    const { clock } = environment;
    this.writingSinceMs = clock.monotonicMs();
    const held = openSegments.hold(segment);
    try {
      const file = held instanceof Promise ? await held : held;
      const openedMs = clock.monotonicMs();
      let writtenMs = openedMs;
      if (bytes < uncachedBytesMin) {
        // Write and sync in one call: a small group's cost is the round trips to the thread pool. It is enough to sync
        // only this write, because no earlier write relies on a group's sync.
        await file.writeDurably(zeros === undefined ? parts : [...parts, zeros], offset);
      } else {
        await file.write(parts, offset, uncached);
        writtenMs = clock.monotonicMs();
        await file.datasync();
        metrics.writeSeconds.observe((writtenMs - openedMs) / 1000);
      }
      this.lastSyncMs = clock.monotonicMs() - writtenMs;
      metrics.fsyncSeconds.observe(this.lastSyncMs / 1000);
    } finally {
      const closing = openSegments.release(segment);
      if (closing !== undefined) await closing;
    }
    this.writingSinceMs = undefined;
    if (this.ended) return;
    segment.endOffset = offset + bytes;
    segment.lastGroup = number;
    this.segment = segment;
    // The state of the partitions at a segment's start may soon be its only copy.
    this.tailGuarded = chunks.length === 0 && roll?.previous === undefined;
    this.report(segment, offset, bytes, chunks);
    if (roll !== undefined) this.host.onRolled(segment, roll.previous);
    this.host.onSynced();
  }

  private encode(
    segment: WalSegment,
    number: number,
    chunks: readonly OperationChunk[],
    roll: { readonly previous: WalSegment | undefined } | undefined,
  ): GroupEncoder {
    let arenaBytes = groupEndBytes + (roll === undefined ? 0 : this.snapshotBytes());
    for (const chunk of chunks) arenaBytes += chunk.arenaBytes;
    if (arenaBytes > this.arena.length) this.arena = Buffer.allocUnsafeSlow(2 ** Math.ceil(Math.log2(arenaBytes)));
    const encoder = new GroupEncoder(this.host.environment.crc32, segment.id, number, this.arena);
    if (roll !== undefined) this.encodeSnapshot(encoder, segment, roll.previous);
    for (const chunk of chunks) chunk.encode(encoder);
    for (const chunk of chunks) encodeCommit(encoder, chunk.operation.partition);
    return encoder;
  }

  /** The group is durable: updates the indexes, then runs the callbacks in the order of the operations. */
  private report(segment: WalSegment, offset: number, bytes: number, chunks: readonly OperationChunk[]): void {
    const { metrics } = this.host;
    let entries = 0;
    for (const chunk of chunks) {
      entries += chunk.entries;
      this.applyToIndex(segment, offset, chunk);
    }
    metrics.groups.add(1);
    metrics.groupBytes.observe(bytes);
    metrics.writtenBytes.add(bytes);
    metrics.entries.add(entries);
    metrics.pendingBytes.set(this.queuedBytes);
    for (const { operation, last } of chunks) {
      if (last && !this.ended) operation.onDurable?.();
    }
  }

  private applyToIndex(segment: WalSegment, offset: number, chunk: OperationChunk): void {
    const { operation, last } = chunk;
    const { partition } = operation;
    const before = segment.index.get(partition.partitionId)?.encodedBytes ?? 0;
    chunk.durable(segment, offset);
    segment.indexBytes += (segment.index.get(partition.partitionId)?.encodedBytes ?? 0) - before;
    if (!last) return;
    this.queuedBytes -= operation.bytes;
    partition.onOperationDurable(operation);
  }

  /** Returns the size of the partition state with which a segment begins. */
  private snapshotBytes(): number {
    let bytes = frameBytes(bodyBytes.segmentStart);
    for (const { written } of this.host.writtenPartitions()) {
      bytes += frameBytes(bodyBytes.partitionState(written.confState));
    }
    return bytes;
  }

  private encodeSnapshot(encoder: GroupEncoder, segment: WalSegment, previous: WalSegment | undefined): void {
    const partitions = [...this.host.writtenPartitions()];
    encoder.segmentStart({
      sequence: segment.sequence,
      previous:
        previous === undefined
          ? { id: { seed: 0, tag: 0 }, lastGroup: 0, endOffset: 0 }
          : { id: previous.id, lastGroup: previous.lastGroup, endOffset: previous.endOffset },
      partitions: partitions.length,
    });
    for (const { partitionId, written } of partitions) encoder.partitionState(partitionId, written);
  }
}

/** Writes a hard state frame for a commit LSN that no entry of the group carried. */
function encodeCommit(encoder: GroupEncoder, partition: PartitionTarget): void {
  const { written, commitToWrite } = partition;
  if (!partition.isWritten || commitToWrite <= written.hardState.commit || commitToWrite > written.lastLsn) return;
  written.hardState = withCommit(written.hardState, commitToWrite);
  encoder.hardState(partition.partitionId, written.hardState);
}

export function stoppedError(failure: Error | undefined): LogboomError {
  if (failure === undefined) return new LogboomError('SHUTTING_DOWN', 'the write-ahead log is stopping');
  return new LogboomError('WAL_FAILED', `the write-ahead log has failed: ${failure.message}`, { cause: failure });
}
