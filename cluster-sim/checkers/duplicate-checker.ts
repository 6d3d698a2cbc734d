/** Checks that no record that comes with an append id is stored twice. Each such record of a run has content of its own. */
import { decodeCommand } from '../../src/core/streams/commands/codec.js';
import type { StreamsResult } from '../../src/core/streams/index.js';
import { valuesOf } from '../clients/records.js';
import type { Verdict } from './verdict.js';

/** Two calls of the same millisecond leave events that are alike, so only their sender's numbers tell them apart. */
const isAuditEvent = (value: string): boolean => /^\{"time":"[^"]*","action":/.test(value);

export class DuplicateChecker {
  readonly #verdict: Verdict;
  /** The key is the stream's epoch and the record, because a restore may take back what its writer knew. */
  readonly #seqs = new Map<string, number>();

  constructor(verdict: Verdict) {
    this.#verdict = verdict;
  }

  /** Call it once for each entry. */
  applied(entry: Uint8Array, result: StreamsResult): void {
    if (result.type !== 'appended' || result.repeated) return;
    const { command } = decodeCommand(entry);
    if (command.type !== 'append' || command.id === undefined) return;
    for (const [index, value] of valuesOf(command).entries()) {
      const event = isAuditEvent(value) ? `${command.id.sender} ${command.id.number + index}` : '';
      const key = `${result.streamEpoch} ${event} ${value}`;
      const [first, seq] = [this.#seqs.get(key), result.firstSeq + index];
      // Two events of one batch may be alike.
      const holds = first === undefined || first >= result.firstSeq;
      this.#verdict.require(holds, 'nodes-add-no-duplicate', () => `${value} is at seq ${first} and at seq ${seq}`);
      this.#seqs.set(key, seq);
    }
  }
}
