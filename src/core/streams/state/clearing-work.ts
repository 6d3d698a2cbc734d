/**
 * The pending work of physical deletion: batches below a stream's first seq, deleted streams, and the checkpoints of
 * dropped producers.
 *
 * Not part of the replicated state. Invariant: data is offered for deletion only after the entry that made it garbage
 * is persisted here (its LSN is at or below the persisted LSN). So after any crash, the replayed state never points to
 * physically deleted data.
 */
interface Retained {
  /** Batches below this are physically gone. */
  clearedBelow: number;
  /**
   * First seqs to clear up to, ascending. At most two: the oldest pending one and the newest. The oldest is never
   * replaced, so deletion makes progress however often the first seq moves.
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

export class ClearingWork {
  readonly #retained = new Map<number, Retained>();
  /** Streams with targets. */
  readonly #pending = new Set<number>();
  readonly #deleted = new Map<number, { lsn: number; fromSeq: number }>();
  /** By producer LSN. */
  readonly #dropped = new Map<number, { lsn: number; streamId: number }>();

  /** Streams whose last step failed. They are skipped until there is no other work. */
  readonly #postponed = new Set<number>();

  /** Counts loads. A report from before a load is ignored, because reopening the store may have undone its deletion. */
  #generation = 0;

  clear(): void {
    this.#generation += 1;
    this.#retained.clear();
    this.#pending.clear();
    this.#deleted.clear();
    this.#dropped.clear();
    this.#postponed.clear();
  }

  /** Restores the progress of an earlier run. Call it on load, before `firstSeqSet`. */
  clearedBelow(streamId: number, seq: number): void {
    this.#retainedOf(streamId).clearedBelow = seq;
  }

  firstSeqSet(lsn: number, streamId: number, firstSeq: number): void {
    const retained = this.#retainedOf(streamId);
    if (firstSeq <= retained.clearedBelow) return;
    if (retained.targets.length === 2) retained.targets.pop();
    retained.targets.push({ lsn, firstSeq });
    this.#pending.add(streamId);
  }

  streamDeleted(lsn: number, streamId: number): void {
    this.#retained.delete(streamId);
    this.#pending.delete(streamId);
    this.#deleted.set(streamId, { lsn, fromSeq: 0 });
  }

  checkpointDropped(lsn: number, streamId: number, producerLsn: number): void {
    this.#dropped.set(producerLsn, { lsn, streamId });
  }

  /** A corrupt stream must not block the reclaiming of all other streams' space. */
  postpone({ streamId }: Pick<ClearingTask, 'streamId'>): void {
    this.#postponed.add(streamId);
  }

  /** A task for data that became garbage at or below `persistedLsn`; undefined if there are none but postponed ones. */
  next(persistedLsn: number): ClearingTask | undefined {
    const task = this.#find(persistedLsn);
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
    for (const [producerLsn, { lsn, streamId }] of this.#dropped) {
      if (lsn > persistedLsn || this.#postponed.has(streamId)) continue;
      return { type: 'dropped-checkpoint', generation: this.#generation, streamId, producerLsn };
    }
    return undefined;
  }

  /** The whole checkpoint is physically gone. */
  checkpointCleared({ generation, producerLsn }: { readonly generation: number; readonly producerLsn: number }): void {
    if (generation === this.#generation) this.#dropped.delete(producerLsn);
  }

  /** Batches below `seq` are physically gone. */
  retentionCleared({ generation, streamId }: Pick<ClearingTask, 'generation' | 'streamId'>, seq: number): void {
    const retained = this.#retained.get(streamId);
    // The stream was deleted, or the store reloaded, meanwhile.
    if (retained === undefined || generation !== this.#generation) return;
    retained.clearedBelow = Math.max(retained.clearedBelow, seq);
    retained.targets = retained.targets.filter((target) => target.firstSeq > retained.clearedBelow);
    if (retained.targets.length === 0) this.#pending.delete(streamId);
  }

  /** Batches below `seq` of a deleted stream are physically gone; undefined: all of the stream is. */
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
      retained = { clearedBelow: 0, targets: [] };
      this.#retained.set(streamId, retained);
    }
    return retained;
  }
}
