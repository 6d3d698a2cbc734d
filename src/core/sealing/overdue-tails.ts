/** Finds the tails that are beyond their stream's local limits. They are sealed however small they are, because only segments leave the disks. */
import { isLogboomError } from '../../lib/base/errors.js';
import { appendTimeOf, isTiered, scanStoredBatches, type StreamView } from '../streams/index.js';
import { HourlyBudget } from './hourly-budget.js';
import type { UnsealedTail } from './tail-sizes.js';
import type { ReplicaSealingParts } from './types.js';

/** With very short limits, more seals would put tiny objects into the repository faster than its default budget merges them. */
const sealsPerHourMax = 750;

interface OldestBatch {
  readonly firstSeq: number;
  readonly appendTimeMs: number;
}

export class OverdueTails {
  readonly #parts: ReplicaSealingParts;
  readonly #budget: HourlyBudget;
  /** The seq up to which each stream id must be sealed. */
  readonly #endSeqs = new Map<number, number>();
  /** The first batch of each tail at the last look, which saves reading it again. */
  #oldest = new Map<number, OldestBatch>();
  #lookAtMs: number | undefined;

  constructor(parts: ReplicaSealingParts) {
    this.#parts = parts;
    this.#budget = new HourlyBudget(parts.environment.clock, sealsPerHourMax);
  }

  has({ streamId, fromSeq }: UnsealedTail): boolean {
    return fromSeq < (this.#endSeqs.get(streamId) ?? 0);
  }

  /** Looks once in `mergeIntervalMs`, and returns whether it has looked. @throws LogboomError while the replica cannot be read */
  async look(tailOf: (stream: StreamView) => UnsealedTail | undefined): Promise<boolean> {
    const { replica, environment, options } = this.#parts;
    const { clock } = environment;
    this.#lookAtMs ??= clock.monotonicMs() + options.mergeIntervalMs;
    if (clock.monotonicMs() < this.#lookAtMs) return false;
    this.#lookAtMs = clock.monotonicMs() + options.mergeIntervalMs;
    const oldest = new Map<number, OldestBatch>();
    const overdue: { readonly stream: StreamView; readonly ageMs: number; readonly isPaid: boolean }[] = [];
    for (const stream of [...replica.machine.streams()]) {
      const tail = isTiered(stream.config) ? tailOf(stream) : undefined;
      const batch = tail && (await this.#oldestOf(tail));
      if (tail === undefined || batch === undefined) continue;
      oldest.set(stream.id, batch);
      const ageMs = clock.wallMs() - appendTimeOf(stream, batch.firstSeq, batch.appendTimeMs);
      if (isBeyondLimits(stream, tail, ageMs)) overdue.push({ stream, ageMs, isPaid: this.has(tail) });
    }
    this.#oldest = oldest;
    this.#endSeqs.clear();
    for (const { stream, isPaid } of overdue.sort((a, b) => b.ageMs - a.ageMs))
      if (isPaid || this.#budget.take(1)) this.#endSeqs.set(stream.id, stream.nextSeq);
    return true;
  }

  async #oldestOf({ streamId, fromSeq }: UnsealedTail): Promise<OldestBatch | undefined> {
    const known = this.#oldest.get(streamId);
    if (known?.firstSeq === fromSeq) return known;
    try {
      return (await scanStoredBatches(this.#parts.replica.reader, streamId, fromSeq, fromSeq + 1, 1))[0];
    } catch (error) {
      // A corrupt tail cannot be sealed, and must not hold up the others.
      if (!isLogboomError(error, 'DATA_CORRUPT')) throw error;
      return undefined;
    }
  }
}

function isBeyondLimits({ config }: StreamView, { storedBytes }: UnsealedTail, ageMs: number): boolean {
  const { localAgeMs = 0, localBytes = 0 } = config;
  return (localAgeMs > 0 && ageMs >= localAgeMs) || (localBytes > 0 && storedBytes > localBytes);
}
