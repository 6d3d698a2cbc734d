/** Chooses the snapshots from which one shard's records come. */
import { shardIndexOf } from '../../lib/base/shards.js';
import type { RecoveryGap, RecoveryRange } from '../../lib/proto/generated/logboom/v1/recovery.js';
import type { StoredErasure } from '../erasure/common/table.js';
import { countOf, difference, type SeqRange } from './seq-ranges.js';
import { SnapshotShard } from './snapshot-shard.js';
import type { ShardVersion, Timeline } from './timeline.js';

export interface ShardRequest {
  readonly timeline: Timeline;
  readonly first: ShardVersion;
  readonly beforeUnixMs: number;
  /** The target's first seq, if it is the same stream. It then ends the recovery, in place of the time. */
  readonly retainedSeq: number | undefined;
  readonly copied: readonly SeqRange[];
  readonly erasures: readonly StoredErasure[];
}

export const damagedSnapshot = (shard: number, problem: string): RecoveryGap => ({
  shard,
  fromSeq: 0,
  toSeq: 0,
  message: `only a damaged snapshot has them (${problem})`,
  damaged: true,
});

export class ShardPlan {
  readonly ranges: RecoveryRange[] = [];
  readonly gaps: RecoveryGap[] = [];
  readonly laterErasures = new Set<string>();
  readonly shard: number;
  copiedRecords = 0;
  bytes = 0;
  lastAppendMs = 0;
  readonly #request: ShardRequest;

  static async make(request: ShardRequest): Promise<ShardPlan> {
    const plan = new ShardPlan(request);
    await plan.#walk();
    return plan;
  }

  private constructor(request: ShardRequest) {
    this.#request = request;
    this.shard = shardIndexOf(request.first.stream.name);
  }

  /** Each record comes from the newest snapshot that has it, which has seen the most erasures and is collected last. */
  async #walk(): Promise<void> {
    const { timeline, first, beforeUnixMs, retainedSeq } = this.#request;
    const { id, name } = first.stream;
    const expired = 'they were deleted before any kept snapshot had them';
    let seq: number = first.stream.firstSeq;
    if (first.createdUnixMs >= beforeUnixMs) this.#addGap({ fromSeq: 0, toSeq: seq }, expired);
    // No snapshot stands in for the damaged ones that come before the first version.
    if (first.createdUnixMs >= beforeUnixMs && seq > 0) this.#addDamage(first.index - 1);
    let version = first;
    while (seq < (retainedSeq ?? Infinity)) {
      version = await timeline.lastWhere(version, ({ firstSeq }) => firstSeq <= seq);
      const source = await SnapshotShard.open(timeline.source, version.manifest, name);
      const { nextSeq, lastAppendMs } = source.stream;
      const toSeq = Math.min(nextSeq, retainedSeq ?? (await source.seqAt(beforeUnixMs)));
      await this.#addRange(source, version.manifest, { fromSeq: seq, toSeq });
      if (retainedSeq === undefined && lastAppendMs >= beforeUnixMs) return this.#addLater(toSeq, version);
      seq = toSeq;
      const last = await timeline.lastWhere(version, (stream) => stream.nextSeq <= nextSeq);
      const next = await timeline.versionAt(last.index + 1, name);
      const isContinued = seq === retainedSeq || (next?.stream.id === id && next.stream.firstSeq <= seq);
      if (!isContinued) this.#addDamage(last.index);
      if (next?.stream.id !== id) return this.#addUnarchived(seq, last);
      const resumedSeq = Math.min(Math.max(seq, next.stream.firstSeq), retainedSeq ?? Infinity);
      this.#addGap({ fromSeq: seq, toSeq: resumedSeq }, expired);
      seq = resumedSeq;
      version = next;
    }
  }

  async #addRange(source: SnapshotShard, manifest: string, range: SeqRange): Promise<void> {
    if (range.fromSeq >= range.toSeq) return;
    const uncopied = difference(range, this.#request.copied);
    this.copiedRecords += countOf([range]) - countOf(uncopied);
    for (const part of uncopied) {
      const gaps = await source.gapsIn(part);
      this.gaps.push(...gaps);
      for (const readable of difference(part, gaps)) {
        const { bytes, lastAppendMs } = await source.measure(readable);
        this.bytes += bytes;
        this.lastAppendMs = lastAppendMs;
        this.ranges.push({ shard: this.shard, manifest, ...readable });
        for (const id of source.laterErasures(this.#request.erasures)) this.laterErasures.add(id);
      }
    }
  }

  async #addLater(fromSeq: number, version: ShardVersion): Promise<void> {
    const { nextSeq, lastAppendMs } = (await this.#request.timeline.lastWhere(version, () => true)).stream;
    this.#addGap({ fromSeq, toSeq: nextSeq }, `they came later, before ${new Date(lastAppendMs + 1).toISOString()}`);
  }

  #addDamage(index: number): void {
    const problem = this.#request.timeline.damage.get(index);
    if (problem !== undefined) this.gaps.push(damagedSnapshot(this.shard, problem));
  }

  #addUnarchived(seq: number, last: ShardVersion): void {
    const { retainedSeq, beforeUnixMs } = this.#request;
    const message = `they are newer than its last snapshot, of ${new Date(last.createdUnixMs).toISOString()}`;
    if (retainedSeq !== undefined) this.#addGap({ fromSeq: seq, toSeq: retainedSeq }, message);
    else if (last.createdUnixMs < beforeUnixMs)
      this.gaps.push({ shard: this.shard, fromSeq: seq, toSeq: seq, message, damaged: false });
  }

  #addGap(range: SeqRange, message: string): void {
    for (const part of difference(range, this.#request.copied))
      this.gaps.push({ shard: this.shard, ...part, message, damaged: false });
  }
}
