/** Gives ids to the appends that this node makes and may have to send again, so that each is stored once. */
import type { AppendId } from '../../../core/streams/index.js';
import { isLogboomError, type Reason } from '../../../lib/base/errors.js';
import { sixthFeatureLevel } from '../../../lib/base/feature-level.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { nextIdentity } from '../../../lib/base/ports/random.js';

export interface AppendIdsParts {
  readonly environment: Pick<Environment, 'clock' | 'random'>;
  readonly featureLevel: () => number;
}

/** These errors may end an append that is on its way. */
const interruptions: readonly Reason[] = [
  'LEADERSHIP_LOST',
  'DEADLINE_EXCEEDED',
  'CANCELLED',
  'SHUTTING_DOWN',
  'INTERNAL',
];

/** Whether an append that has failed with this error may be stored all the same, now or later. */
export const mayBeStored = (error: unknown): boolean =>
  !isLogboomError(error) || error.facts['outcome'] === 'unknown' || interruptions.includes(error.reason);

/** Whether the stream has answered that it cannot recognize a retry of the append any more. */
export const isReceiptExpired = (error: unknown): boolean =>
  isLogboomError(error) && error.facts['receipt'] === 'expired';

export class AppendIds {
  readonly #parts: AppendIdsParts;
  /** This map has the open appends of each stream: their numbers by slot, the oldest first. */
  readonly #open = new Map<string, Map<number, number>>();
  #sender: number | undefined;
  #lastNumber = 0;

  constructor(parts: AppendIdsParts) {
    this.#parts = parts;
  }

  /** Returns undefined below feature level 6. Call `close` when no further attempt will be made. */
  open(stream: string): AppendId | undefined {
    const { environment, featureLevel } = this.#parts;
    if (featureLevel() < sixthFeatureLevel) return undefined;
    const sender = (this.#sender ??= nextIdentity(environment.random));
    const open = this.#open.get(stream) ?? new Map<number, number>();
    this.#open.set(stream, open);
    let slot = 0;
    while (open.has(slot)) slot += 1;
    const number = ++this.#lastNumber;
    const [oldestOpen = number] = open.set(slot, number).values();
    return { sender, slot, number, oldestOpen, sentMs: Math.floor(environment.clock.wallMs()), isRetry: false };
  }

  close(stream: string, id: AppendId | undefined): void {
    const open = this.#open.get(stream);
    if (id !== undefined && open?.delete(id.slot) && open.size === 0) this.#open.delete(stream);
  }
}
