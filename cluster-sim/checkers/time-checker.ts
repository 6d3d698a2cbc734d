/** Holds every append's time against the clock of its leader and the past of its own stream. */
import { decodeCommand } from '../../src/core/streams/commands/codec.js';
import type { StreamsResult } from '../../src/core/streams/index.js';
import type { Verdict } from './verdict.js';

export class TimeChecker {
  readonly #verdict: Verdict;
  /** By partition and stream id. */
  readonly #lastAppendMs = new Map<string, number>();

  constructor(verdict: Verdict) {
    this.#verdict = verdict;
  }

  /** Once for each entry, in the order of its log. */
  applied(partitionId: number, entry: Uint8Array, result: StreamsResult): void {
    const { command, timeMs, isTimePerStream } = decodeCommand(entry);
    if (command.type === 'reset-time' && result.type === 'stream-updated') {
      const key = `${partitionId}/${command.streamId}`;
      const nowMs = Math.max(timeMs, command.callerTimeMs);
      this.#lastAppendMs.set(key, Math.min(this.#lastAppendMs.get(key) ?? 0, nowMs));
    }
    if (command.type !== 'append' || result.type !== 'appended' || result.repeated) return;
    const key = `${partitionId}/${command.streamId}`;
    const expectedMs = Math.max(timeMs, this.#lastAppendMs.get(key) ?? 0);
    this.#verdict.require(
      !isTimePerStream || result.appendTimeMs === expectedMs,
      'streams-keep-their-own-time',
      () => `the append at LSN ${result.lsn} of p${partitionId} has time ${result.appendTimeMs}, not ${expectedMs}`,
    );
    this.#lastAppendMs.set(key, result.appendTimeMs);
  }
}
