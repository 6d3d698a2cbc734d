/** Which replicas of a node are to be ticked, and which looked at: those that are quiet cost next to nothing. */
import type { PartitionId } from '../../base/ids.js';

/** Of a quiet replica only what comes with time can change: the age of a snapshot, what a repository answers. */
const quietSampleEvery = 30;

export class ActiveReplicas<Replica> {
  readonly #replicas: ReadonlyMap<PartitionId, Replica>;
  readonly #awake = new Map<PartitionId, Replica>();
  /** To be looked at once more, though they may be quiet by now. */
  readonly #due = new Set<PartitionId>();
  #samples = 0;

  /** @param replicas those of the node, as they come and go */
  constructor(replicas: ReadonlyMap<PartitionId, Replica>) {
    this.#replicas = replicas;
  }

  /** Those that need ticks. */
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

  /** What was done just before counts for the next look. */
  fellQuiet(id: PartitionId): void {
    if (this.#awake.delete(id)) this.#due.add(id);
  }

  woke(id: PartitionId): void {
    const replica = this.#replicas.get(id);
    if (replica !== undefined) this.#awake.set(id, replica);
  }

  /** The next look is at this one as well. */
  sampleSoon(id: PartitionId): void {
    this.#due.add(id);
  }

  /** The replicas of one look: all that are awake or due, and a part of the quiet ones, so that each has its turn. */
  next(): { readonly replica: Replica; readonly isQuiet: boolean }[] {
    this.#samples += 1;
    const chosen: { readonly replica: Replica; readonly isQuiet: boolean }[] = [];
    let position = 0;
    for (const [id, replica] of this.#replicas) {
      const isTurn = (position + this.#samples) % quietSampleEvery === 0;
      const isQuiet = !this.#awake.has(id);
      if (!isQuiet || isTurn || this.#due.has(id)) chosen.push({ replica, isQuiet });
      position += 1;
    }
    this.#due.clear();
    return chosen;
  }
}
