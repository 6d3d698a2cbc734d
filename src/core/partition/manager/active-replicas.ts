/** Selects the replicas of a node to tick and to sample, so that quiesced replicas cost almost nothing. */
import type { PartitionId } from '../../../lib/base/ids.js';

/** Quiesced replicas are sampled rarely. Only time-driven values change: a snapshot's age, the repository's state. */
const quietSampleEvery = 30;

export class ActiveReplicas<Replica> {
  readonly #replicas: ReadonlyMap<PartitionId, Replica>;
  readonly #awake = new Map<PartitionId, Replica>();
  /** Replicas to include in the next sample, even if they have quiesced. */
  readonly #due = new Set<PartitionId>();
  #samples = 0;

  /** @param replicas live view of the node's replicas */
  constructor(replicas: ReadonlyMap<PartitionId, Replica>) {
    this.#replicas = replicas;
  }

  /** The replicas that need ticks. */
  get awake(): Iterable<Replica> {
    return this.#awake.values();
  }

  get quietCount(): number {
    return this.#replicas.size - this.#awake.size;
  }

  added(id: PartitionId, replica: Replica): void {
    this.#awake.set(id, replica);
  }

  removed(id: PartitionId): void {
    this.#awake.delete(id);
    this.#due.delete(id);
  }

  /** Samples the replica once more, to capture its last activity. */
  fellQuiet(id: PartitionId): void {
    if (this.#awake.delete(id)) this.#due.add(id);
  }

  woke(id: PartitionId): void {
    const replica = this.#replicas.get(id);
    if (replica !== undefined) this.#awake.set(id, replica);
  }

  /** Includes this replica in the next sample. */
  sampleSoon(id: PartitionId): void {
    this.#due.add(id);
  }

  /** The replicas of the next sample: all that are awake or due, and a rotating subset of the quiesced ones. */
  next(): { readonly replica: Replica; readonly isQuiet: boolean }[] {
    this.#samples += 1;
    const chosen: { readonly replica: Replica; readonly isQuiet: boolean }[] = [];
    let position = 0;
    for (const [id, replica] of this.#replicas) {
      const isInRotation = (position + this.#samples) % quietSampleEvery === 0;
      const isQuiet = !this.#awake.has(id);
      if (!isQuiet || isInRotation || this.#due.has(id)) chosen.push({ replica, isQuiet });
      position += 1;
    }
    this.#due.clear();
    return chosen;
  }
}
