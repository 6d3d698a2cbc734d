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
  /** The stream has said that it cannot recognize these audit events any more. Their sender warns, and sends them again. */
  readonly #forgotten = new Set<string>();

  constructor(verdict: Verdict) {
    this.#verdict = verdict;
  }

  /** Call it once for each entry. */
  applied(entry: Uint8Array, result: StreamsResult): void {
    const isForgotten = result.type === 'refused' && result.facts['receipt'] === 'expired';
    if (!isForgotten && (result.type !== 'appended' || result.repeated)) return;
    const { command } = decodeCommand(entry);
    if (command.type !== 'append' || command.id === undefined) return;
    for (const [index, value] of valuesOf(command).entries()) {
      const event = isAuditEvent(value) ? `${command.id.sender} ${command.id.number + index}` : '';
      if (result.type !== 'appended') {
        if (event !== '') this.#forgotten.add(event);
        continue;
      }
      const key = `${result.streamEpoch} ${event} ${value}`;
      const [first, seq] = [this.#seqs.get(key), result.firstSeq + index];
      // Two events of one batch may be alike.
      const holds = this.#forgotten.delete(event) || first === undefined || first >= result.firstSeq;
      this.#verdict.require(holds, 'nodes-add-no-duplicate', () => `${value} is at seq ${first} and at seq ${seq}`);
      this.#seqs.set(key, seq);
    }
  }
}
