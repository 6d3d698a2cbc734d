/** Computes an entry's time; docs/decisions/0028-time-per-stream.md has the reasons. */
import type { StateReader, StateTransaction } from '../../../lib/base/state-machine.js';
import { entryTimeKey } from '../format/keys.js';
import { decodeEntryTimeValue, encodeEntryTimeValue } from '../format/time-values.js';
import type { StreamTable } from '../state/stream-table.js';
import type { StampedCommand } from './codec.js';

/**
 * This is 2020-01-01. An earlier timestamp comes from an unset clock, and retention would soon delete records that
 * carry it.
 */
const setClockMsMin = 1_577_836_800_000;

export class EntryTime {
  readonly #streams: StreamTable;
  #latestMs = 0;
  #isPerStream = false;
  // These two fields are local to the replica, and no result depends on them.
  #previousMs = 0;
  #longestGapMs = 0;

  constructor(streams: StreamTable) {
    this.#streams = streams;
  }

  /** @param lastAppendMs the latest append time of all streams */
  load(reader: StateReader, lastAppendMs: number): void {
    const bytes = reader.getIndex(entryTimeKey);
    const stored = bytes && decodeEntryTimeValue(bytes);
    this.#latestMs = Math.max(stored?.latestMs ?? 0, lastAppendMs);
    this.#isPerStream = stored?.isPerStream ?? false;
    this.#previousMs = lastAppendMs;
    this.#longestGapMs = 0;
  }

  of(stamped: StampedCommand): number {
    return Math.max(this.#floorMs(stamped), stamped.timeMs);
  }

  /**
   * Records the time of an entry that changed state. An append's is stored with its batch, others under `entryTimeKey`.
   */
  keep(stamped: StampedCommand, timeMs: number, transaction: StateTransaction): void {
    const isAppend = stamped.command.type === 'append';
    const beginsPerStream = stamped.isTimePerStream && !this.#isPerStream;
    this.#isPerStream ||= beginsPerStream;
    this.#latestMs = Math.max(this.#latestMs, timeMs);
    if (isAppend) {
      this.#longestGapMs = this.longestGapMs(timeMs);
      this.#previousMs = timeMs;
      if (!beginsPerStream) return;
    }
    const value = { latestMs: this.#latestMs, isPerStream: this.#isPerStream };
    transaction.putIndex(entryTimeKey, encodeEntryTimeValue(value));
  }

  /** Returns the longest gap between appends, from the last append before the load until `nowMs`. */
  longestGapMs(nowMs: number): number {
    return Math.max(this.#longestGapMs, this.#previousMs === 0 ? 0 : nowMs - this.#previousMs);
  }

  #floorMs({ command, timeMs, isTimePerStream }: StampedCommand): number {
    // Per-stream time stays on once it has begun, because a newly started leader may not know the cluster's level yet.
    if (!(isTimePerStream || this.#isPerStream) || timeMs < setClockMsMin) return this.#latestMs;
    return command.type === 'append' ? (this.#streams.applyingById(command.streamId)?.lastAppendMs ?? 0) : 0;
  }
}
