/** Whether the node's WAL can accept appends: its disk may be full or hung, or its write queue may be full. */
import { LogboomError } from '../../../lib/base/errors.js';
import type { Logger } from '../../../lib/base/ports/logger.js';
import type { RaftEntry, StorageFault } from '../../raft/types.js';
import type { WriteAheadLog } from '../../wal/types.js';
import { WalStallDetector } from '../consensus/wal-stall-detector.js';

/** An upper bound of the bytes that the WAL adds to an entry. */
const entryOverheadBytes = 64;

export class WalHealth {
  /** The node sets this while its disk is below the low-water mark. */
  isShortOfSpace = false;
  /** The node sets this to the free bytes of the disk, and the amount below which it rejects appends. */
  disk: { readonly freeBytes: number; readonly lowWaterMarkBytes: number } | undefined;
  /** The node sets this callback, which runs at the first tick after `isOutOfSpace` has changed. */
  onSpaceChanged: (() => void) | undefined;
  readonly #wal: WriteAheadLog;
  readonly #stalls: WalStallDetector;
  #wasOutOfSpace = false;
  /** `disk` at the last call of `checkReserveTaken`. */
  #formerDisk: WalHealth['disk'];
  /** The size of the entries accepted since the last tick, which may not have reached the WAL yet. */
  #takenBytes = 0;
  /** A leader has sent entries that are too large for the last segment. */
  #isOutgrown = false;

  /** @param hangMs a write that takes longer counts as hanging */
  constructor(wal: WriteAheadLog, hangMs: number, logger: Logger) {
    this.#wal = wal;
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
    return this.isShortOfSpace || this.#wal.space === 'low';
  }

  /**
   * Whether appends are rejected for lack of space, or soon may be: the space that is left for them is smaller than the
   * WAL, or than the low-water mark.
   */
  isRunningOut(walBytes: number): boolean {
    if (this.isOutOfSpace) return true;
    if (this.disk === undefined) return false;
    const { freeBytes, lowWaterMarkBytes } = this.disk;
    return freeBytes - lowWaterMarkBytes < Math.max(walBytes, lowWaterMarkBytes);
  }

  /**
   * Returns whether free space is below a quarter of the low-water mark, and a new measurement shows that it has not
   * fallen since the last call.
   */
  checkReserveTaken(): boolean {
    const { disk } = this;
    const former = this.#formerDisk;
    this.#formerDisk = disk;
    if (disk === undefined || former === undefined || disk === former) return false;
    return disk.freeBytes < disk.lowWaterMarkBytes / 4 && disk.freeBytes >= former.freeBytes;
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
        'the disk has no space for another WAL segment. Appends are rejected until there is space; reads continue. Delete a topic or shorten its retention to go on',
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
