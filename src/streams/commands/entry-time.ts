/** Which time an entry gets; docs/decisions/0028-time-per-stream.md has the reasons. */
import type { StateReader, StateTransaction } from '../../base/state-machine.js';
import { entryTimeKey } from '../format/keys.js';
import { decodeEntryTimeValue, encodeEntryTimeValue } from '../format/time-values.js';
import type { StreamTable } from '../state/stream-table.js';
import type { StampedCommand } from './codec.js';

/** 2020-01-01. An earlier stamp is from a clock that was never set, and retention would soon delete what carries it. */
const setClockMsMin = 1_577_836_800_000;

export class EntryTime {
  readonly #streams: StreamTable;
  #latestMs = 0;
  #isPerStream = false;
  // Local to this replica: no result depends on these two.
  #previousMs = 0;
  #longestGapMs = 0;

  constructor(streams: StreamTable) {
    this.#streams = streams;
  }

  /** @param lastAppendMs the latest of all streams */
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

  /** For an entry that changed something. An append's time is stored with its batch, any other's under a key of its own. */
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

  /** The longest time without an append, from the last one that was loaded until `nowMs`. */
  longestGapMs(nowMs: number): number {
    return Math.max(this.#longestGapMs, this.#previousMs === 0 ? 0 : nowMs - this.#previousMs);
  }

  #floorMs({ command, timeMs, isTimePerStream }: StampedCommand): number {
    // The rule stays once it has begun: a leader that has just started may not know the cluster's level yet.
    if (!(isTimePerStream || this.#isPerStream) || timeMs < setClockMsMin) return this.#latestMs;
    return command.type === 'append' ? (this.#streams.applyingById(command.streamId)?.lastAppendMs ?? 0) : 0;
  }
}
