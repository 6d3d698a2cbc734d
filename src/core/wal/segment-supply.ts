/**
 * Keeps the next segment ready, so that a roll does not wait, and recycles dropped segments.
 *
 * Directory changes are made one at a time, each synced before the next. So after a crash the segments present are
 * always a gapless range of sequence numbers, and every file that bears a segment's name has an intact header.
 */
import { isLogboomError } from '../../lib/base/errors.js';
import { isDiskError, type DiskFile } from '../../lib/base/ports/disk.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import { sleep } from '../../lib/base/ports/clock.js';
import { Semaphore } from '../../lib/async/semaphore.js';
import type { DiskSpace, OnWritten } from '../disk-space/disk-space.js';
import type { WalMetrics } from './metrics.js';
import type { WalOptions } from './options.js';
import { fileNames, newSegmentId, WalSegment, writeSegmentHeader, type OpenSegments } from './segment.js';

export interface SupplyHost {
  readonly environment: Environment;
  readonly options: WalOptions;
  readonly directory: string;
  readonly diskSpace: DiskSpace;
  readonly metrics: WalMetrics;
  readonly openSegments: OpenSegments;
  /** Returns the used fraction of the current segment, from 0 to 1. It determines how fast the next segment is filled. */
  usedFraction(): number;
  /** Returns the mean group size in the current segment, or 0 if there is no such segment. */
  meanGroupBytes(): number;
  onSpace(space: 'ok' | 'low'): void;
  /** Reports any error other than a full disk. The failure is permanent. */
  onFailure(error: unknown): void;
}

const fillChunkBytes = 1024 * 1024;
/** The fill stays this far ahead: the next segment is ready when the current one is 80% full. */
const fillLead = 1.25;
/** How often a paused fill checks how full the current segment is. */
const fillPollMs = 20;
/**
 * The bytes of zeros per sync. The WAL's own syncs may queue behind that much, so the larger size is used only when the
 * segment is needed soon.
 */
const fillSyncBytes = { calm: fillChunkBytes, hurried: 4 * fillChunkBytes };

export class SegmentSupply {
  /** The segments up to this sequence number may hold bytes that a purge removes. */
  oldThrough = 0;
  private readonly host: SupplyHost;
  /** Names of full-size files that need no fill: dropped segments, and new files whose rename failed. */
  private readonly spares: string[];
  /** Names of the files that are about to become spares, and of the spare that is about to become a segment. */
  private readonly moving = new Set<string>();
  /** The spare and moving files that a purge has yet to delete or to fill with zeros. */
  private readonly old = new Set<string>();
  private ready: WalSegment | undefined;
  private waiter: ((segment: WalSegment | undefined) => void) | undefined;
  private readonly stopping = new AbortController();
  private wakeRetry: (() => void) | undefined;
  private hasLoggedUnreserved = false;
  private currentSpace: 'ok' | 'low' = 'ok';
  /** When the last step in preparing the awaited segment finished, or when the commit group began to wait. */
  private steppedMs = 0;
  /** Only one segment is prepared at a time. */
  private readonly preparing = new Semaphore(1);
  /** Directory changes run one after another. */
  private readonly directoryChanges = new Semaphore(1);

  constructor(host: SupplyHost, spares: readonly string[], ready: WalSegment | undefined) {
    this.host = host;
    this.spares = [...spares];
    this.ready = ready;
  }

  get space(): 'ok' | 'low' {
    return this.currentSpace;
  }

  get isReady(): boolean {
    return this.ready !== undefined;
  }

  /** The age of the current step in preparing a segment that a commit group is waiting for; 0 when none is waiting. */
  get stepAgeMs(): number {
    return this.waiter === undefined ? 0 : this.host.environment.clock.monotonicMs() - this.steppedMs;
  }

  /** Starts preparing the next segment, unless it is ready. Call once the current segment has a synced group. */
  prepare(sequence: number): void {
    if (this.ready !== undefined) return;
    this.preparing
      .run(() => this.makeReady(sequence))
      .catch((error: unknown) => {
        this.host.onFailure(error);
        this.give(undefined);
      });
  }

  /** Resolves with the next segment as soon as there is one, or with undefined if the supply has stopped or failed. */
  take(): Promise<WalSegment | undefined> {
    const { ready } = this;
    if (ready !== undefined || this.stopping.signal.aborted) {
      this.ready = undefined;
      return Promise.resolve(ready);
    }
    return new Promise((resolve) => {
      this.waiter = resolve;
      this.stepped();
    });
  }

  /** Takes back a segment that nothing needs any more. Call in ascending order. */
  recycle(segment: WalSegment): void {
    const name = fileNames.spare(segment.sequence);
    this.moving.add(name);
    if (segment.sequence <= this.oldThrough) this.old.add(name);
    void this.changeDirectory(async () => {
      const { environment, directory, openSegments, options } = this.host;
      await openSegments.close(segment);
      const sparesMax = Math.max(options.spareSegments, this.currentSpace === 'low' ? 1 : 0);
      const isWanted = this.spares.length < sparesMax && segment.sizeBytes === options.segmentBytes;
      // The rename must be durable before the file gets a new header. Otherwise a crash could leave the new header
      // under the old segment's name.
      const isKept = isWanted && (await this.tryRename(segment.path, `${directory}/${name}`));
      if (!isKept) await environment.disk.removeFile(segment.path);
      await environment.disk.syncDirectory(directory);
      this.moving.delete(name);
      if (isKept) this.spares.push(name);
      else this.old.delete(name);
      this.wakeRetry?.();
    }).catch((error: unknown) => this.host.onFailure(error));
  }

  /**
   * Marks the segments up to `sequence`, and all spares, for a purge.
   *
   * @param sequence at least the sequence number of the segment that is ready or being prepared
   */
  markOld(sequence: number): void {
    this.oldThrough = sequence;
    for (const name of [...this.spares, ...this.moving]) this.old.add(name);
  }

  get hasOldFiles(): boolean {
    return this.old.size > 0;
  }

  /** Deletes the spares that a purge has marked; see `deleteSpares`. */
  deleteOldSpares(): void {
    this.deleteSpares((name) => this.old.has(name));
  }

  /**
   * Does nothing until the next segment is ready. That segment may need a spare, because a full disk has no space for a
   * new file.
   */
  deleteSpares(isUnwanted: (name: string) => boolean = () => true): void {
    if (!this.isReady || this.stopping.signal.aborted) return;
    const { environment, directory } = this.host;
    for (const name of this.spares.filter(isUnwanted)) {
      this.spares.splice(this.spares.indexOf(name), 1);
      void this.changeDirectory(async () => {
        await environment.disk.removeFile(`${directory}/${name}`);
        await environment.disk.syncDirectory(directory);
        this.old.delete(name);
      }).catch((error: unknown) => this.host.onFailure(error));
    }
  }

  async stop(): Promise<void> {
    this.stopping.abort();
    this.wakeRetry?.();
    this.give(undefined);
    await this.preparing.drained();
    await this.directoryChanges.drained();
    if (this.ready !== undefined) await this.host.openSegments.close(this.ready);
  }

  private stepped(): void {
    this.steppedMs = this.host.environment.clock.monotonicMs();
  }

  private give(segment: WalSegment | undefined): void {
    const { waiter } = this;
    this.waiter = undefined;
    if (waiter !== undefined) waiter(segment);
    else this.ready = segment;
  }

  /** Returns false on a full disk: a directory may have to grow for a new name. */
  private async tryRename(from: string, to: string): Promise<boolean> {
    try {
      await this.host.environment.disk.rename(from, to);
      return true;
    } catch (error) {
      if (!isDiskError(error, 'ENOSPC')) throw error;
      return false;
    }
  }

  private async makeReady(sequence: number): Promise<void> {
    while (!this.stopping.signal.aborted) {
      this.stepped();
      try {
        const segment = await this.make(sequence);
        if (segment === undefined) return;
        this.setSpace('ok');
        this.give(segment);
        return;
      } catch (error) {
        if (!isDiskError(error, 'ENOSPC') && !isLogboomError(error, 'DISK_FULL')) throw error;
        this.setSpace('low');
        await this.retryLater();
      }
    }
  }

  /** Returns undefined if the supply was stopped meanwhile. */
  private async make(sequence: number): Promise<WalSegment | undefined> {
    const { environment, directory, diskSpace, metrics, openSegments } = this.host;
    const path = `${directory}/${fileNames.segment(sequence)}`;
    const spare = this.spares.pop();
    const staging = spare ?? fileNames.filling(sequence);
    const segment = new WalSegment(path, sequence, newSegmentId(environment), this.host.options.segmentBytes);
    if (spare !== undefined) this.moving.add(spare);
    try {
      const isFilled = await (spare === undefined
        ? diskSpace.reserve('wal', segment.sizeBytes, (wrote) => this.fill(staging, false, segment, wrote))
        : this.fill(staging, true, segment));
      if (!isFilled) return undefined;
    } catch (error) {
      this.moving.delete(staging);
      if (spare !== undefined) this.spares.push(spare);
      throw error;
    }
    await this.changeDirectory(async () => {
      try {
        await environment.disk.rename(`${directory}/${staging}`, path);
      } catch (error) {
        // The file is complete, so the next attempt uses it as a spare.
        this.moving.delete(staging);
        this.spares.push(staging);
        throw error;
      }
      await environment.disk.syncDirectory(directory);
    });
    // If a purge marked the file too late for it to be filled with zeros, `oldThrough` now covers it as a segment.
    this.moving.delete(staging);
    this.old.delete(staging);
    await openSegments.with(segment, () => Promise.resolve());
    metrics.segmentsMade.add(1, { from: spare === undefined ? 'new' : 'recycled' });
    return segment;
  }

  /** Prepares a segment under its staging name: allocates its space, unless it is a spare, and syncs its header. */
  private async fill(name: string, isSpare: boolean, segment: WalSegment, wrote?: OnWritten): Promise<boolean> {
    const { environment, directory } = this.host;
    const path = `${directory}/${name}`;
    const { sizeBytes: segmentBytes, sequence, id } = segment;
    const file = await environment.disk.open(path, isSpare ? 'read-write' : 'create');
    let isWhole = isSpare;
    try {
      const writtenBytes = isSpare && !this.old.has(name) ? segmentBytes : await this.allocate(file, !isSpare, wrote);
      if (writtenBytes === undefined) return false;
      segment.reservedFrom = writtenBytes;
      // The header's sync also makes a space reservation durable.
      await writeSegmentHeader(environment, file, { segmentBytes, sequence, id });
      isWhole = true;
      return true;
    } finally {
      await file.close();
      if (!isWhole) {
        await this.changeDirectory(async () => {
          await environment.disk.removeFile(path);
          await environment.disk.syncDirectory(directory);
        });
      }
    }
  }

  /**
   * Allocates a new segment's space. Returns the number of zero-filled bytes, or undefined if stopped meanwhile.
   *
   * Zeros make small groups faster (`zeroedGroupBytes`), but take as much of the disk's bandwidth as the WAL does. So
   * once groups are large, the rest is only reserved, where the disk can do that. A used file is always overwritten.
   */
  private async allocate(file: DiskFile, isNew: boolean, wrote?: OnWritten): Promise<number | undefined> {
    const { clock } = this.host.environment;
    const { segmentBytes, zeroFillBytesPerSecond, zeroedGroupBytes } = this.host.options;
    const zeros = Buffer.alloc(Math.min(fillChunkBytes, segmentBytes));
    const startMs = clock.monotonicMs();
    let unsynced = 0;
    let isHurried = false;
    let mayReserve = isNew;
    for (let at = 0; at < segmentBytes;) {
      if (mayReserve && this.host.meanGroupBytes() >= zeroedGroupBytes) {
        mayReserve = false;
        const isReserved = await file.reserve(segmentBytes);
        this.stepped();
        if (isReserved) return at;
        this.logUnreserved();
      }
      const chunk = zeros.subarray(0, Math.min(zeros.length, segmentBytes - at));
      // A hurried fill implies large groups, which bypass the page cache, so the fill does too. Small groups benefit
      // from finding their pages cached.
      await file.write([chunk], at, { uncached: isHurried });
      this.stepped();
      wrote?.(chunk.length);
      at += chunk.length;
      unsynced += chunk.length;
      if (unsynced >= fillSyncBytes[isHurried ? 'hurried' : 'calm'] || at === segmentBytes) {
        await file.datasync();
        this.stepped();
        unsynced = 0;
      }
      if (this.stopping.signal.aborted) return undefined;
      if (at === segmentBytes) break;
      isHurried = await this.pauseFill(startMs + (1000 * at) / zeroFillBytesPerSecond, at / segmentBytes);
    }
    return segmentBytes;
  }

  private logUnreserved(): void {
    if (this.hasLoggedUnreserved) return;
    this.hasLoggedUnreserved = true;
    this.host.environment.logger.info(
      'could not reserve a WAL segment, so it is filled with zeros, which slows large appends; reserving needs fallocate, and ext4 or XFS',
      { path: this.host.directory },
    );
  }

  /**
   * Pauses the fill until `untilMs`, or until appends have used so much of the current segment that the fill must
   * hurry. Returns whether it must hurry.
   */
  private async pauseFill(untilMs: number, filledFraction: number): Promise<boolean> {
    const { clock } = this.host.environment;
    while (!this.stopping.signal.aborted) {
      const aheadMs = untilMs - clock.monotonicMs();
      const isHurried = fillLead * this.host.usedFraction() >= filledFraction;
      if (isHurried || this.waiter !== undefined || aheadMs <= 0) return isHurried;
      await sleep(clock, Math.min(aheadMs, fillPollMs), this.stopping.signal);
    }
    return false;
  }

  private changeDirectory(change: () => Promise<void>): Promise<void> {
    return this.directoryChanges.run(change);
  }

  private setSpace(space: 'ok' | 'low'): void {
    if (space === this.currentSpace) return;
    this.currentSpace = space;
    this.host.metrics.spaceLow.set(space === 'low' ? 1 : 0);
    this.host.onSpace(space);
  }

  private async retryLater(): Promise<void> {
    const wake = new AbortController();
    this.wakeRetry = () => wake.abort();
    if (!this.stopping.signal.aborted)
      await sleep(this.host.environment.clock, this.host.options.spaceRetryMs, wake.signal);
    this.wakeRetry = undefined;
  }
}
