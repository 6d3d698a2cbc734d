/**
 * The pending work of physical deletion: batches below a stream's first seq, sealed batches, deleted streams,
 * and the checkpoints of dropped producers.
 *
 * This work is not part of the replicated state. Invariant: data is offered for deletion only after the entry that made
 * it garbage is persisted here (its LSN is at or below the persisted LSN). So after any crash, the replayed state never
 * points to physically deleted data.
 */
interface Retained {
  /** Batches below this are physically gone. */
  clearedBelow: number;
  /** The deletion of batches below this has begun. It is never below `clearedBelow`. */
  storedFrom: number;
  sealedBelow: number;
  /**
   * The first seqs to clear up to, ascending. There are at most two: the oldest pending one and the newest. The oldest
   * is never replaced, so deletion makes progress however often the first seq moves.
   */
  targets: { lsn: number; firstSeq: number }[];
}

export type ClearingTask = {
  /** The load generation in which the task was offered. */
  readonly generation: number;
  readonly streamId: number;
} & (
  | { readonly type: 'retention'; readonly fromSeq: number; readonly toSeq: number }
  | { readonly type: 'deleted-stream'; readonly fromSeq: number }
  | { readonly type: 'dropped-checkpoint'; readonly producerLsn: number }
);

/** Returns the seq below which a stream's sealed batches may be deleted, given that those below `clearedSeq` are. */
export type Releasable = (streamId: number, clearedSeq: number) => number;

/** A recovered stream has the producer LSNs of the deleted one. */
export const nameOfCheckpoint = (streamId: number, producerLsn: number): string => `${streamId}/${producerLsn}`;

export class ClearingWork {
  readonly #retained = new Map<number, Retained>();
  /** The ids of the streams that have targets. */
  readonly #pending = new Set<number>();
  /** The ids of the streams with sealed batches in the store. */
  readonly #sealed = new Set<number>();
  readonly #deleted = new Map<number, { lsn: number; fromSeq: number }>();
  /** The dropped checkpoints, keyed by `nameOfCheckpoint`. */
  readonly #dropped = new Map<string, { lsn: number; streamId: number; producerLsn: number }>();

  /** The streams whose last step failed. They are skipped until there is no other work. */
  readonly #postponed = new Set<number>();

  /** Counts loads. A report from before a load is ignored, because reopening the store may have undone its deletion. */
  #generation = 0;

  clear(): void {
    this.#generation += 1;
    this.#retained.clear();
    this.#pending.clear();
    this.#sealed.clear();
    this.#deleted.clear();
    this.#dropped.clear();
    this.#postponed.clear();
  }

  /** Restores the progress of an earlier run. Call it on load. */
  clearedBelow(streamId: number, seq: number): void {
    this.#retainedOf(streamId);
    this.retentionCleared({ generation: this.#generation, streamId }, seq);
  }

  /** Returns the seq from which the store has the stream's batches. */
  storedFrom(streamId: number): number {
    return this.#retained.get(streamId)?.storedFrom ?? 0;
  }

  /** Call it before batches below `seq` are deleted, so that readers switch to the segments first. */
  clearsBelow({ generation, streamId }: Pick<ClearingTask, 'generation' | 'streamId'>, seq: number): void {
    const retained = generation === this.#generation ? this.#retained.get(streamId) : undefined;
    if (retained !== undefined) retained.storedFrom = Math.max(retained.storedFrom, seq);
  }

  sealedBelow(streamId: number, seq: number): void {
    const retained = this.#retainedOf(streamId);
    retained.sealedBelow = seq;
    if (seq > retained.clearedBelow) this.#sealed.add(streamId);
  }

  /** The deleted batches below `seq` are back in segments. Readers must not look for them in the store, whatever it has left. */
  sealedAgainBelow(streamId: number, seq: number): void {
    const retained = this.#retainedOf(streamId);
    retained.storedFrom = Math.max(retained.storedFrom, seq);
  }

  firstSeqSet(lsn: number, streamId: number, firstSeq: number): void {
    const retained = this.#retainedOf(streamId);
    if (firstSeq <= Math.max(retained.clearedBelow, retained.targets.at(-1)?.firstSeq ?? 0)) return;
    if (retained.targets.length === 2) retained.targets.pop();
    retained.targets.push({ lsn, firstSeq });
    this.#pending.add(streamId);
  }

  streamDeleted(lsn: number, streamId: number): void {
    this.#retained.delete(streamId);
    this.#pending.delete(streamId);
    this.#sealed.delete(streamId);
    this.#deleted.set(streamId, { lsn, fromSeq: 0 });
  }

  checkpointDropped(lsn: number, streamId: number, producerLsn: number): void {
    this.#dropped.set(nameOfCheckpoint(streamId, producerLsn), { lsn, streamId, producerLsn });
  }

  /**
   * Notes the work that is pending now. The returned function names a stream for which some of it is left, until the
   * next load.
   */
  watch(): () => number | undefined {
    const left: { readonly streamId: number; readonly isLeft: () => boolean }[] = [];
    for (const streamId of new Set([...this.#pending, ...this.#sealed, ...this.#deleted.keys()])) {
      const retained = this.#retained.get(streamId);
      const toSeq = Math.max(retained?.sealedBelow ?? 0, retained?.targets.at(-1)?.firstSeq ?? 0);
      const isLeft = (): boolean =>
        this.#deleted.has(streamId) || (this.#retained.get(streamId)?.clearedBelow ?? toSeq) < toSeq;
      left.push({ streamId, isLeft });
    }
    for (const [name, { streamId }] of this.#dropped) left.push({ streamId, isLeft: () => this.#dropped.has(name) });
    return () => left.find(({ isLeft }) => isLeft())?.streamId;
  }

  /** A corrupt stream must not block the reclaiming of all other streams' space. */
  postpone({ streamId }: Pick<ClearingTask, 'streamId'>): void {
    this.#postponed.add(streamId);
  }

  /**
   * Returns a task for data that became garbage at or below `persistedLsn`; undefined if there are none but postponed
   * ones.
   */
  next(persistedLsn: number, releasable: Releasable): ClearingTask | undefined {
    const task = this.#find(persistedLsn) ?? this.#findSealed(releasable);
    if (task === undefined) this.#postponed.clear();
    return task;
  }

  #find(persistedLsn: number): ClearingTask | undefined {
    for (const streamId of this.#pending) {
      if (this.#postponed.has(streamId)) continue;
      const retained = this.#retainedOf(streamId);
      const target = retained.targets.findLast((candidate) => candidate.lsn <= persistedLsn);
      if (target === undefined) continue;
      const { clearedBelow: fromSeq } = retained;
      return { type: 'retention', generation: this.#generation, streamId, fromSeq, toSeq: target.firstSeq };
    }
    for (const [streamId, { lsn, fromSeq }] of this.#deleted) {
      if (lsn > persistedLsn || this.#postponed.has(streamId)) continue;
      return { type: 'deleted-stream', generation: this.#generation, streamId, fromSeq };
    }
    for (const { lsn, streamId, producerLsn } of this.#dropped.values()) {
      if (lsn > persistedLsn || this.#postponed.has(streamId)) continue;
      return { type: 'dropped-checkpoint', generation: this.#generation, streamId, producerLsn };
    }
    return undefined;
  }

  #findSealed(releasable: Releasable): ClearingTask | undefined {
    const generation = this.#generation;
    for (const streamId of this.#sealed) {
      if (this.#postponed.has(streamId)) continue;
      const { clearedBelow: fromSeq } = this.#retainedOf(streamId);
      const toSeq = releasable(streamId, fromSeq);
      if (toSeq > fromSeq) return { type: 'retention', generation, streamId, fromSeq, toSeq };
    }
    return undefined;
  }

  /** Records that the whole checkpoint is physically gone. */
  checkpointCleared({
    generation,
    streamId,
    producerLsn,
  }: Extract<ClearingTask, { type: 'dropped-checkpoint' }>): void {
    if (generation === this.#generation) this.#dropped.delete(nameOfCheckpoint(streamId, producerLsn));
  }

  /** Records that the batches below `seq` are physically gone. */
  retentionCleared({ generation, streamId }: Pick<ClearingTask, 'generation' | 'streamId'>, seq: number): void {
    const retained = this.#retained.get(streamId);
    // The stream was deleted, or the store reloaded, meanwhile.
    if (retained === undefined || generation !== this.#generation) return;
    retained.clearedBelow = Math.max(retained.clearedBelow, seq);
    retained.storedFrom = Math.max(retained.storedFrom, seq);
    if (retained.clearedBelow >= retained.sealedBelow) this.#sealed.delete(streamId);
    retained.targets = retained.targets.filter((target) => target.firstSeq > retained.clearedBelow);
    if (retained.targets.length === 0) this.#pending.delete(streamId);
  }

  /** Records that a deleted stream's batches below `seq` are physically gone. An undefined `seq` means the whole stream. */
  deletedStreamCleared(
    { generation, streamId }: Pick<ClearingTask, 'generation' | 'streamId'>,
    seq: number | undefined,
  ): void {
    const deleted = this.#deleted.get(streamId);
    if (deleted === undefined || generation !== this.#generation) return;
    if (seq === undefined) this.#deleted.delete(streamId);
    else deleted.fromSeq = Math.max(deleted.fromSeq, seq);
  }

  #retainedOf(streamId: number): Retained {
    let retained = this.#retained.get(streamId);
    if (retained === undefined) {
      retained = { clearedBelow: 0, storedFrom: 0, sealedBelow: 0, targets: [] };
      this.#retained.set(streamId, retained);
    }
    return retained;
  }
}
