/** Segment files: names, open handles, and per-segment state. */
import { LogboomError } from '../../lib/base/errors.js';
import type { Disk, DiskFile } from '../../lib/base/ports/disk.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import { nextInteger } from '../../lib/base/ports/random.js';
import type { SegmentId } from './frame.js';
import { encodeHeaderBlock, headerBlockBytes, walTrailerBytes } from './segment-format.js';
import type { WalSegmentIndex } from './segment-index.js';

const segmentName = /^(\d{12})\.wal$/;
const spareName = /^spare-(\d{12})\.wal$/;
const fillingName = /^filling-\d{12}\.tmp$/;

export const fileNames = {
  segment: (sequence: number): string => `${String(sequence).padStart(12, '0')}.wal`,
  /** A dropped segment kept for reuse, named after its last sequence number. */
  spare: (sequence: number): string => `spare-${String(sequence).padStart(12, '0')}.wal`,
  /** A new file that is not complete yet. */
  filling: (sequence: number): string => `filling-${String(sequence).padStart(12, '0')}.tmp`,
  sequenceOfSegment: (name: string): number | undefined => numberIn(segmentName, name),
  isSpare: (name: string): boolean => spareName.test(name),
  isFilling: (name: string): boolean => fillingName.test(name),
};

export const isWalFile = (name: string): boolean =>
  [segmentName, spareName, fillingName].some((pattern) => pattern.test(name));

function numberIn(pattern: RegExp, name: string): number | undefined {
  const match = pattern.exec(name);
  return match === null ? undefined : Number(match[1]);
}

export function newSegmentId({ random }: Environment): SegmentId {
  // The tag is never 0, so that zeros are never taken for a frame.
  return { seed: random.nextUint32(), tag: 1 + nextInteger(random, 0xffff_ffff) };
}

/**
 * Writes and syncs the header block; the file must not have a segment's name, and a crash must not be able to restore
 * such a name.
 */
export async function writeSegmentHeader(
  environment: Environment,
  file: DiskFile,
  header: { readonly segmentBytes: number; readonly sequence: number; readonly id: SegmentId },
): Promise<void> {
  const madeAtMs = Math.max(0, Math.floor(environment.clock.wallMs()));
  await file.write([encodeHeaderBlock({ ...header, madeAtMs }, environment.crc32)], 0);
  await file.datasync();
}

export class WalSegment {
  readonly path: string;
  readonly sequence: number;
  readonly id: SegmentId;
  readonly sizeBytes: number;
  /** The end of the last synced group. */
  endOffset = headerBlockBytes;
  /** The number of the last synced group. It is 0 while the segment is not in use yet. */
  lastGroup = 0;
  /**
   * Blocks from this offset on may be reserved but never written. Recovery cannot tell, and assumes that of all blocks.
   * The value affects only speed.
   */
  reservedFrom = 0;
  index: WalSegmentIndex = new Map();
  /** The bytes of the sections of `index`. */
  indexBytes = 0;
  /** The number of reads and writes in progress. The segment is not recycled while there are any. */
  users = 0;
  file: DiskFile | undefined;

  constructor(path: string, sequence: number, id: SegmentId, sizeBytes: number) {
    this.path = path;
    this.sequence = sequence;
    this.id = id;
    this.sizeBytes = sizeBytes;
  }

  /** The bytes left for frames and for their index entries in the footer. */
  get freeBytes(): number {
    return this.sizeBytes - this.endOffset - this.indexBytes - walTrailerBytes;
  }

  corrupt(offset: number, what: string): LogboomError {
    return walCorrupt(this.path, offset, what);
  }
}

/** Returns the error for corruption found at startup. The advice to the operator is the same in all cases. */
export function walCorrupt(path: string, offset: number, what: string): LogboomError {
  return new LogboomError(
    'WAL_CORRUPT',
    `${path}: damaged at offset ${offset}: ${what}. The data after the damage was acknowledged, so the log is ` +
      "not truncated there. If the other replicas of this node's partitions are healthy: copy this data directory, " +
      'start the node on an empty one under the same node id, with cluster.join or its old configuration, and run ' +
      '`logboom cluster replace ID`. Otherwise restore the data directory from a copy of its disk.',
    { facts: { file: path, offset } },
  );
}

/** Handles of segments, opened when needed; at most `max` stay open while unused. */
export class OpenSegments {
  private readonly disk: Disk;
  private readonly max: number;
  /** The segments are ordered from least to most recently used. */
  private readonly open = new Set<WalSegment>();
  /** The most recently used segment. Nearly every use is another write to the current segment. */
  private lastUsed: WalSegment | undefined;
  private readonly opening = new Map<WalSegment, Promise<DiskFile>>();
  private ended = false;

  constructor(disk: Disk, max: number) {
    this.disk = disk;
    this.max = Math.max(1, max);
  }

  /** Runs `use` with the segment's file, which stays open and is not recycled until it is done. */
  async with<Result>(segment: WalSegment, use: (file: DiskFile) => Promise<Result>): Promise<Result> {
    const file = this.hold(segment);
    try {
      return await use(file instanceof Promise ? await file : file);
    } finally {
      await this.release(segment);
    }
  }

  /**
   * Returns the segment's file, which stays open and is not recycled until `release`. Call `release` exactly once, even if
   * opening fails. Returns an open file directly, to spare the hot path a promise.
   */
  hold(segment: WalSegment): DiskFile | Promise<DiskFile> {
    if (this.ended) throw new LogboomError('SHUTTING_DOWN', 'the write-ahead log has stopped');
    segment.users++;
    return segment.file ?? this.openFile(segment);
  }

  /** Returns a promise only if files may have to be closed. */
  release(segment: WalSegment): Promise<void> | undefined {
    segment.users--;
    if (this.lastUsed !== segment) {
      this.open.delete(segment);
      this.open.add(segment);
      this.lastUsed = segment;
    }
    return this.open.size > this.max || this.ended ? this.closeIdle(this.ended ? 0 : this.max) : undefined;
  }

  async close(segment: WalSegment): Promise<void> {
    this.open.delete(segment);
    if (this.lastUsed === segment) this.lastUsed = undefined;
    const { file } = segment;
    segment.file = undefined;
    await file?.close();
  }

  /** Closes all files. A file in use is closed when it is released. */
  async end(): Promise<void> {
    this.ended = true;
    await this.closeIdle(0);
  }

  private async openFile(segment: WalSegment): Promise<DiskFile> {
    let opening = this.opening.get(segment);
    if (opening === undefined) {
      opening = this.disk.open(segment.path, 'read-write').finally(() => this.opening.delete(segment));
      this.opening.set(segment, opening);
    }
    segment.file = await opening;
    return segment.file;
  }

  private async closeIdle(max: number): Promise<void> {
    for (const segment of this.open) {
      if (this.open.size <= max) return;
      if (segment.users === 0) await this.close(segment);
    }
  }
}
