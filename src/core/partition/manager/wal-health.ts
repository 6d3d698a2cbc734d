/** Whether the node's WAL can accept appends: its disk may be full or hung, or its write queue may be full. */
import { LogboomError } from '../../../lib/base/errors.js';
import type { Logger } from '../../../lib/base/ports/logger.js';
import type { DiskSpace } from '../../disk-space/disk-space.js';
import type { RaftEntry, StorageFault } from '../../raft/types.js';
import type { Wal } from '../../wal/index.js';
import { WalStallDetector } from '../consensus/wal-stall-detector.js';

/** An upper bound of the bytes that the WAL adds to an entry. */
const entryOverheadBytes = 64;

export class WalHealth {
  readonly space: DiskSpace;
  /** The node sets this callback, which runs at the first tick after `isOutOfSpace` has changed. */
  onSpaceChanged: (() => void) | undefined;
  readonly #wal: Wal;
  readonly #stalls: WalStallDetector;
  #wasOutOfSpace = false;
  /** The size of the entries accepted since the last tick, which may not have reached the WAL yet. */
  #takenBytes = 0;
  /** A leader has sent entries that are too large for the last segment. */
  #isOutgrown = false;

  /** @param hangMs a write that takes longer counts as hanging */
  constructor(wal: Wal, space: DiskSpace, hangMs: number, logger: Logger) {
    this.#wal = wal;
    this.space = space;
    this.#stalls = new WalStallDetector({ wal, hangMs, isFull: () => this.#isFull, logger });
  }

  /** The value is updated once per tick. */
  get fault(): StorageFault | undefined {
    return this.#stalls.fault;
  }

  /** Whether nothing is wrong with the disk. */
  get isSound(): boolean {
    return this.fault === undefined && !this.isOutOfSpace;
  }

  /** Whether appends are rejected for lack of space. The node's leaders then transfer their leadership. */
  get isOutOfSpace(): boolean {
    return this.space.isFull || this.#wal.space === 'low';
  }

  /**
   * Whether a follower may store these entries. The end of the WAL's last segment is kept for votes, trim points and the
   * empty entries of new leaders: behind an entry that does not fit, they would wait until there is space.
   */
  takeSpaceFor(entries: readonly RaftEntry[]): boolean {
    if (this.#wal.space === 'ok' || entries.every(({ data }) => data.length === 0)) return true;
    const bytes = entries.reduce((sum, { data }) => sum + data.length + entryOverheadBytes, 0);
    const writableBytes = this.#wal.writableBytes - this.#wal.segmentBytes / 8;
    this.#isOutgrown ||= bytes > writableBytes;
    if (this.#takenBytes + bytes > writableBytes) return false;
    this.#takenBytes += bytes;
    return true;
  }

  /**
   * A WAL that only lacks its next segment does not count as full yet, because it must still accept the commands that
   * free space.
   */
  get #isFull(): boolean {
    const { writableBytes, segmentBytes } = this.#wal;
    return this.#isOutgrown || writableBytes < segmentBytes / 4;
  }

  /** See {@link Wal.takeSyncMs}. */
  takeSyncMs(): number | undefined {
    return this.#wal.takeSyncMs();
  }

  tick(): void {
    if (this.#wal.space === 'ok') this.#isOutgrown = false;
    this.#takenBytes = 0;
    this.#stalls.tick();
    if (this.isOutOfSpace === this.#wasOutOfSpace) return;
    this.#wasOutOfSpace = this.isOutOfSpace;
    this.onSpaceChanged?.();
  }

  /** The reason why appends are rejected now; undefined if they are accepted. */
  appendsRefused(): LogboomError | undefined {
    if (this.#wal.canAccept) return undefined;
    if (this.#wal.space === 'low') {
      return new LogboomError(
        'DISK_FULL',
        'the disk has no space for another WAL segment. Appends are rejected until there is space; reads continue. Enlarge the disk, or see `logboom status` for other ways to make room',
        { retryAfterMs: 1000 },
      );
    }
    const { pendingBytes } = this.#wal;
    return new LogboomError('QUEUE_FULL', `the write-ahead log's queue is full (${pendingBytes} bytes); retry later`, {
      facts: { pendingBytes },
      retryAfterMs: 50,
    });
  }
}
