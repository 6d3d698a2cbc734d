/** Assembles a node's write-ahead log from its components. */
import { assert } from '../../lib/base/assert.js';
import { asError, LogboomError } from '../../lib/base/errors.js';
import type { Lsn, PartitionId, ReplicaId } from '../../lib/base/ids.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import { Semaphore } from '../../lib/async/semaphore.js';
import { DiskSpace } from '../disk-space/disk-space.js';
import type { ConfState } from '../raft/types.js';
import { EntryCache } from './entry-cache.js';
import { EntryIndex } from './entry-index.js';
import { EntryReader } from './entry-reader.js';
import { bodyBytes, frameBytes, type PartitionState } from './frame.js';
import { GroupCommit, stoppedError } from './group-commit.js';
import { walMetrics, type WalMetrics } from './metrics.js';
import { checkWalOptions, defaultWalOptions, maxEntryBytes, maxStateBytes, type WalOptions } from './options.js';
import { WalPartition, type PartitionHost } from './partition-log.js';
import { CreateOperation, RemoveOperation, type Operation } from './pending.js';
import { recoverWal, type RecoveredWal } from './recovery.js';
import { initialState } from './replay.js';
import { OpenSegments, type WalSegment } from './segment.js';
import { encodeFooter, headerBlockBytes } from './segment-format.js';
import { PositionMemory } from './segment-index.js';
import { SegmentSupply } from './segment-supply.js';
import type { PartitionLog, WalPurge, WalStats } from './types.js';

/**
 * The write-ahead log that all partitions of a node share. Invariants:
 *
 * - An entry is reported durable only after its group and all earlier groups are synced.
 * - The segments on disk have consecutive numbers, and the newest begins with the state of every partition. So the
 *   oldest can be deleted as soon as no partition needs its entries. A crash may keep extra segments, but never too
 *   few.
 * - After a failed write or sync, nothing more is accepted, written or reported durable (safety rule "A failed write is
 *   not retried in place").
 */
export class Wal {
  /**
   * Resolves when the WAL has failed permanently: the node must stop (safety rule
   * "A failed write is not retried in place").
   */
  readonly failed: Promise<Error>;
  private readonly environment: Environment;
  private readonly options: WalOptions;
  private readonly directory: string;
  private readonly metrics: WalMetrics;
  private readonly openSegments: OpenSegments;
  private readonly positions: PositionMemory;
  private readonly cache: EntryCache;
  private readonly reader: EntryReader;
  private readonly supply: SegmentSupply;
  private readonly groupCommit: GroupCommit;
  /** The segments in use, in ascending order. The last one is being written. */
  private readonly segments: WalSegment[];
  private readonly partitions = new Map<PartitionId, WalPartition>();
  /** Partitions whose creation or removal is not durable yet. */
  private readonly changing = new Set<WalPartition>();
  private failure: Error | undefined;
  private reportFailure: (error: Error) => void = () => {};
  private stopping: Promise<void> | undefined;
  private isOpening = true;
  /** Once set, no more segments are dropped, so the directory no longer changes. */
  private isClosing = false;
  /** Resolves when the WAL has failed or stopped. Nothing becomes durable after that. */
  private readonly ended: Promise<void>;
  private reportEnd: () => void = () => {};
  /** Footers are written one at a time. */
  private readonly sealing = new Semaphore(1);

  /**
   * Opens the log in `directory`, which must exist and be used by nothing else. Creates a new log in an empty
   * directory.
   *
   * @throws LogboomError WAL_CORRUPT naming file and offset, DATA_DIRECTORY_MISMATCH, CONFIGURATION_INVALID, DISK_FULL
   */
  static async open(
    environment: Environment,
    options: Partial<WalOptions>,
    directory: string,
    diskSpace = new DiskSpace(environment, directory),
  ): Promise<Wal> {
    const complete = { ...defaultWalOptions, ...options };
    checkWalOptions(complete);
    const openSegments = new OpenSegments(environment.disk, complete.openFilesMax);
    const positions = new PositionMemory(complete.positionBytesMax);
    try {
      const recovered = await recoverWal(environment, { openSegments, positions }, directory, complete.segmentBytes);
      const wal = new Wal(environment, complete, { directory, diskSpace, openSegments, positions, recovered });
      await wal.begin(diskSpace.floors.wal);
      return wal;
    } catch (error) {
      await openSegments.end();
      throw error;
    }
  }

  private constructor(
    environment: Environment,
    options: WalOptions,
    start: {
      readonly directory: string;
      readonly diskSpace: DiskSpace;
      readonly openSegments: OpenSegments;
      readonly positions: PositionMemory;
      readonly recovered: RecoveredWal;
    },
  ) {
    const { recovered, openSegments, positions, directory } = start;
    this.environment = environment;
    this.options = options;
    this.directory = directory;
    this.openSegments = openSegments;
    this.positions = positions;
    this.metrics = walMetrics(environment.metrics);
    this.failed = new Promise((resolve) => {
      this.reportFailure = resolve;
    });
    this.ended = new Promise((resolve) => {
      this.reportEnd = resolve;
    });
    this.cache = new EntryCache(options.recentEntriesCacheBytes, options.loadedEntriesCacheBytes);
    this.reader = new EntryReader(environment, openSegments, positions, this.metrics);
    this.segments = recovered.segments;
    const shared = { environment, options, openSegments, metrics: this.metrics };
    this.supply = new SegmentSupply(
      {
        ...shared,
        directory,
        diskSpace: start.diskSpace,
        usedFraction: () => this.usedFraction(),
        meanGroupBytes: () => this.meanGroupBytes(),
        onSpace: (space) => this.onSpace(space),
        onFailure: (error) => this.fail(error),
      },
      recovered.spares,
      recovered.next,
    );
    this.groupCommit = new GroupCommit(
      {
        ...shared,
        writtenPartitions: () => this.writtenPartitions(),
        takeSegment: () => this.supply.take(),
        onRolled: (segment, sealed) => this.onRolled(segment, sealed),
        onSynced: () => this.cache.evict(),
        onFailure: (error) => this.fail(error),
      },
      this.segments.at(-1),
      recovered.isTailEmpty,
    );
    for (const [id, { state, index }] of recovered.partitions) {
      this.partitions.set(id, new WalPartition(id, this.partitionHost, { state, index, isNew: false }));
    }
    for (const segment of recovered.footerless) this.seal(segment);
    if (recovered.cutBytes > 0) {
      environment.logger.info('truncated a torn write at the end of the write-ahead log', { directory });
    }
  }

  /** Returns the log of a partition that was recovered at startup or created since. */
  partition(id: PartitionId): PartitionLog | undefined {
    const partition = this.partitions.get(id);
    return partition !== undefined && this.changing.has(partition) ? undefined : partition;
  }

  async createPartition(id: PartitionId, replicaId: ReplicaId, confState: ConfState): Promise<PartitionLog> {
    assert(!this.partitions.has(id), () => `partition ${id} exists`);
    const state = initialState(replicaId, confState);
    this.checkStateFits(state);
    const partition = new WalPartition(id, this.partitionHost, { state, index: new EntryIndex(), isNew: true });
    this.partitions.set(id, partition);
    this.changing.add(partition);
    try {
      await this.durably((onDurable) => new CreateOperation(partition, confState, onDurable));
    } catch (error) {
      this.partitions.delete(id);
      throw error;
    } finally {
      this.changing.delete(partition);
    }
    return partition;
  }

  /** Removes a partition, so that its frames no longer keep segments from being dropped. Resolves when that is durable. */
  async removePartition(id: PartitionId): Promise<void> {
    const partition = this.partitions.get(id);
    if (partition === undefined) return;
    partition.markRemoved();
    this.partitions.delete(id);
    this.changing.add(partition);
    await this.durably((onDurable) => new RemoveOperation(partition, onDurable));
    this.changing.delete(partition);
    this.dropSegments();
  }

  get partitionIds(): readonly PartitionId[] {
    return [...this.partitions.keys()].sort((a, b) => a - b);
  }

  get stats(): WalStats {
    const bytes = this.segments.reduce((sum, segment) => sum + segment.sizeBytes, 0);
    return { segments: this.segments.length, bytes, oldestSegmentHeldBy: this.oldSegmentHolders[0] };
  }

  /** The partitions that still need a segment before the newest one. */
  get oldSegmentHolders(): PartitionId[] {
    const newest = this.segments.at(-1)?.sequence ?? 0;
    const holders = this.oldestHolders().filter(({ segment }) => segment.sequence < newest);
    return holders.map(({ partitionId }) => partitionId);
  }

  /**
   * The state is 'low' while the disk is too full for another segment. Appends should then be rejected with DISK_FULL.
   * Writes that were already accepted still fit, and there is space for many votes and configuration changes. It
   * returns to 'ok' by itself when space is freed or a segment is dropped.
   */
  get space(): 'ok' | 'low' {
    return this.supply.space;
  }

  /** The bytes that can still be written: the rest of the last segment while `space` is low, and otherwise Infinity. */
  get writableBytes(): number {
    const { freeBytes, pendingBytes } = this.groupCommit;
    return this.space === 'low' ? freeBytes - pendingBytes : Number.POSITIVE_INFINITY;
  }

  get segmentBytes(): number {
    return this.options.segmentBytes;
  }

  /** Deletes the segment files that are kept for reuse, in the background. */
  deleteSpares(): void {
    this.supply.deleteSpares();
  }

  /** This is false while `space` is low or pending bytes are at their limit. New proposals should then be rejected. */
  get canAccept(): boolean {
    const { freeBytes, pendingBytes } = this.groupCommit;
    if (this.failure !== undefined || this.stopping !== undefined || this.space === 'low') return false;
    const fits = this.supply.isReady || pendingBytes < freeBytes;
    return fits && pendingBytes < this.options.maxPendingBytes;
  }

  /** The bytes submitted and not yet durable, over all partitions. */
  get pendingBytes(): number {
    return this.groupCommit.pendingBytes;
  }

  /** The bytes of the entries in memory, including those that are not durable yet. */
  get cacheBytes(): number {
    return this.cache.bytes;
  }

  /**
   * The age of the disk write, including its sync, that commit groups are waiting for; 0 when there is none. Time spent
   * waiting for disk space does not count; see `space`.
   */
  get writeAgeMs(): number {
    return Math.max(this.groupCommit.writeAgeMs, this.space === 'low' ? 0 : this.supply.stepAgeMs);
  }

  /** Returns how long the last sync took, or undefined if there was none since the previous call. */
  takeSyncMs(): number | undefined {
    return this.groupCommit.takeSyncMs();
  }

  /** Marks all files as old. They are deleted or overwritten with zeros when no partition needs them. A restart forgets this. */
  beginPurge(): void {
    // The next segment may be a recycled file, with old entries beyond its end.
    this.supply.markOld((this.segments.at(-1)?.sequence ?? 0) + 1);
  }

  /** Takes the next step of the purge. Call it until the result has `isDone`. */
  continuePurge(): WalPurge {
    const holders = new Map<PartitionId, Lsn>();
    if (this.failure !== undefined || this.stopping !== undefined) return { isDone: false, holders };
    const { oldThrough } = this.supply;
    const newest = this.segments.at(-1)?.sequence ?? 0;
    // Appends never wait for this roll.
    if (newest <= oldThrough && this.supply.isReady) this.groupCommit.rollFrom(newest);
    this.dropSegments();
    this.supply.deleteOldSpares();
    // A partition that trims before the last roll must trim again after it. So holders are reported earlier only if the
    // roll needs their space.
    if (newest > oldThrough || this.space === 'low') {
      for (const { partitionId, index } of this.partitions.values()) {
        const lsn = index.lastBelow(Math.min(newest, oldThrough + 1));
        if (lsn !== undefined) holders.set(partitionId, lsn);
      }
    }
    return { isDone: (this.segments[0]?.sequence ?? 0) > oldThrough && !this.supply.hasOldFiles, holders };
  }

  /** Writes and syncs pending operations, then closes. Operations that are waiting for disk space are abandoned. */
  stop(): Promise<void> {
    this.stopping ??= this.runStop();
    return this.stopping;
  }

  private async runStop(): Promise<void> {
    // On a full disk, the wait for another segment might never end. `onSpace` handles a disk that fills up later.
    if (this.space === 'low') await this.supply.stop();
    await this.groupCommit.finish();
    await this.sealing.drained();
    this.isClosing = true;
    await this.supply.stop();
    await this.openSegments.end();
    this.reportEnd();
  }

  private get partitionHost(): PartitionHost {
    return {
      cache: this.cache,
      reader: this.reader,
      maxEntryBytes: maxEntryBytes(this.options),
      enqueue: (operation) => this.enqueue(operation),
      durably: (operation) => this.durably(operation),
      onDroppable: () => this.dropSegments(),
    };
  }

  private async begin(minFreeBytes: number): Promise<void> {
    const first = (this.segments.at(-1)?.sequence ?? 0) + 1;
    this.supply.prepare(first);
    if (this.segments.length > 0) {
      this.isOpening = false;
      return this.reportSegments();
    }
    await this.groupCommit.begin();
    if (this.failure !== undefined) throw this.failure;
    this.isOpening = false;
    if (this.groupCommit.current !== undefined) return;
    const { segmentBytes } = this.options;
    throw new LogboomError(
      'DISK_FULL',
      `there is no space for the first segment of the write-ahead log: it takes ${segmentBytes} bytes, and ${minFreeBytes} more must stay free`,
      { facts: { directory: this.directory, needed_bytes: segmentBytes + minFreeBytes } },
    );
  }

  private enqueue(operation: Operation): void {
    if (this.failure !== undefined || this.stopping !== undefined) throw stoppedError(this.failure);
    this.groupCommit.enqueue(operation);
  }

  /** Throws if the WAL has already failed or stopped. Rejects if it fails or stops before the operation is durable. */
  private durably(operation: (onDurable: () => void) => Operation): Promise<void> {
    let durable = false;
    let report = (): void => {};
    const done = new Promise<void>((resolve) => (report = resolve));
    this.enqueue(
      operation(() => {
        durable = true;
        report();
      }),
    );
    return Promise.race([done, this.ended]).then(() => {
      if (!durable) throw stoppedError(this.failure);
    });
  }

  private *writtenPartitions(): Iterable<WalPartition> {
    for (const partition of this.partitions.values()) if (partition.isWritten) yield partition;
    // A removed partition still counts until its `removed` frame is encoded.
    for (const partition of this.changing) {
      if (partition.isWritten && this.partitions.get(partition.partitionId) !== partition) yield partition;
    }
  }

  /** Every segment begins with the state of all partitions. */
  private checkStateFits(added: PartitionState): void {
    let bytes = frameBytes(bodyBytes.partitionState(added.confState));
    for (const { written } of this.partitions.values())
      bytes += frameBytes(bodyBytes.partitionState(written.confState));
    const limit = maxStateBytes(this.options);
    if (bytes <= limit) return;
    throw new LogboomError(
      'CONFIGURATION_INVALID',
      `the state of ${this.partitions.size + 1} partitions takes ${bytes} bytes in every segment of the ` +
        `write-ahead log, and the limit is ${limit}; raise wal.segmentBytes (${this.options.segmentBytes})`,
    );
  }

  private onRolled(segment: WalSegment, sealed: WalSegment | undefined): void {
    this.segments.push(segment);
    this.supply.prepare(segment.sequence + 1);
    if (sealed !== undefined) this.seal(sealed);
    this.dropSegments();
    this.reportSegments();
  }

  /** Writes the footer in the background. Nothing waits for it: without a footer, recovery scans the whole segment. */
  private seal(segment: WalSegment): void {
    segment.users++;
    void this.sealing.run(async () => {
      try {
        if (this.failure !== undefined) return;
        for (const section of segment.index.values()) section.seal();
        const footer = encodeFooter(segment.index, segment, segment.id, this.environment.crc32);
        const offset = segment.sizeBytes - footer.length;
        await this.openSegments.with(segment, async (file) => {
          await file.write([footer], offset);
          await file.datasync();
        });
        for (const section of segment.index.values()) {
          section.markStored(offset);
          this.positions.touch(section);
        }
      } catch (error) {
        this.fail(error);
      } finally {
        segment.users--;
        this.dropSegments();
      }
    });
  }

  /** Drops segments that no partition needs, oldest first, because gaps would look like lost segments. */
  private dropSegments(): void {
    if (this.failure !== undefined || this.isClosing) return;
    let needed = this.segments.at(-1)?.sequence ?? 0;
    for (const partition of [...this.partitions.values(), ...this.changing]) {
      needed = Math.min(needed, partition.index.oldestSegment?.sequence ?? needed);
    }
    let dropped = false;
    for (;;) {
      const [oldest] = this.segments;
      if (oldest === undefined || oldest.sequence >= needed || oldest.users > 0) break;
      this.segments.shift();
      for (const section of oldest.index.values()) this.positions.forget(section);
      this.supply.recycle(oldest);
      dropped = true;
    }
    if (dropped) this.reportSegments();
  }

  /** Returns each partition with the oldest segment that it needs, oldest first. */
  private oldestHolders(): { readonly partitionId: PartitionId; readonly segment: WalSegment }[] {
    const holders: { partitionId: PartitionId; segment: WalSegment }[] = [];
    for (const { partitionId, index } of this.partitions.values()) {
      const segment = index.oldestSegment;
      if (segment !== undefined) holders.push({ partitionId, segment });
    }
    return holders.sort((a, b) => a.segment.sequence - b.segment.sequence);
  }

  private usedFraction(): number {
    const { current } = this.groupCommit;
    return current === undefined ? 0 : current.endOffset / current.sizeBytes;
  }

  private meanGroupBytes(): number {
    const { current } = this.groupCommit;
    return current === undefined ? 0 : (current.endOffset - headerBlockBytes) / current.lastGroup;
  }

  private reportSegments(): void {
    this.metrics.segments.set(this.segments.length);
    this.metrics.bytes.set(this.segments.reduce((sum, segment) => sum + segment.sizeBytes, 0));
  }

  private onSpace(space: 'ok' | 'low'): void {
    const { logger } = this.environment;
    if (space === 'low') logger.warn('no space for another segment of the write-ahead log', { path: this.directory });
    else logger.info('there is space for the write-ahead log again', { path: this.directory });
    const mayWait = !this.isOpening && this.stopping === undefined;
    if (space === 'low' && !mayWait) void this.supply.stop();
  }

  private fail(error: unknown): void {
    if (this.failure !== undefined) return;
    const cause = asError(error);
    this.failure = stoppedError(cause);
    this.environment.logger.error('the write-ahead log has failed', { error: cause });
    this.groupCommit.abort();
    void this.supply.stop();
    this.reportFailure(this.failure);
    this.reportEnd();
  }
}
