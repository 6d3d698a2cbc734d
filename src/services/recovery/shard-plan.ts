/** Chooses the snapshots from which one shard's records come. */
import { shardIndexOf } from '../../lib/base/shards.js';
import type { RecoveredStream, RecoveryGap, RecoveryRange } from '../../lib/proto/generated/logboom/v1/recovery.js';
import type { StoredErasure } from '../erasure/common/table.js';
import { producerOf, type Copies, type Received } from './progress.js';
import type { Place } from './place.js';
import { countOf, covers, difference, overlaps, within, type SeqRange } from './seq-ranges.js';
import { SnapshotShard } from './snapshot-shard.js';
import type { ShardVersion, Timeline } from './timeline.js';

export interface ShardRequest {
  readonly timeline: Timeline;
  readonly first: ShardVersion;
  readonly beforeUnixMs: number;
  /** Without a place, all records come as copies. */
  readonly place: Place | undefined;
  /** The seq from which the target has had the records all along, if it is the same stream. It then ends the recovery, in place of the time. */
  readonly retainedSeq: number | undefined;
  /** Returns what the target has got of the source for which a producer stands. */
  readonly receivedOf: (producerId: string) => Promise<Received>;
  /** Whether the target still has all that it has got. */
  readonly isTargetWhole: boolean;
  readonly erasures: readonly StoredErasure[];
}

/** Where the walk has ended. */
interface End {
  readonly version: ShardVersion;
  readonly seq: number;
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
  /** What earlier recoveries had appended to the source, and it still had. */
  readonly copies: Copies[] = [];
  /** Whether the target may have some of the records already, by way of another recovery. */
  mayDuplicate = false;
  copiedRecords = 0;
  bytes = 0;
  lastAppendMs = 0;
  /** The stream that is to be created again. */
  stream: RecoveredStream | undefined;
  /** Whether the stream had records after the time, which are left out. */
  isCut = false;
  /** Whether they come back too, because a producer would otherwise take them for stored. */
  isExtended = false;
  readonly #request: ShardRequest;
  readonly #received: Received;

  static async make(request: ShardRequest): Promise<ShardPlan> {
    const plan = new ShardPlan(request, await request.receivedOf(producerOf(request.first.stream)));
    const end = await plan.#walk();
    if (request.place !== undefined) plan.#placeRanges(request.place, end);
    return plan;
  }

  private constructor(request: ShardRequest, received: Received) {
    this.#request = request;
    this.#received = received;
    this.shard = shardIndexOf(request.first.stream.name);
  }

  /** Each record comes from the newest snapshot that has it, which has seen the most erasures and is collected last. */
  async #walk(): Promise<End> {
    const { timeline, first, beforeUnixMs, retainedSeq, place } = this.#request;
    // Records return in place only together with all that lie between them and the stream's front.
    const frontSeq = place?.live?.firstSeq ?? 0;
    const { id, name } = first.stream;
    const expired = 'they were deleted before any kept snapshot had them';
    let seq: number = first.stream.firstSeq;
    if (first.createdUnixMs >= beforeUnixMs) this.#addGap({ fromSeq: 0, toSeq: seq }, expired);
    // No snapshot stands in for the damaged ones that come before the first version.
    if (first.createdUnixMs >= beforeUnixMs && seq > 0) this.#addDamage(first.index - 1);
    let version = first;
    let timeMs = beforeUnixMs;
    while (seq < (retainedSeq ?? Infinity)) {
      // After a recovery, the stream may have lost records in the place of those that an earlier snapshot has.
      const { belowSeq } = version.stream.recovery ?? {};
      version = await timeline.lastWhere(
        version,
        (each) => each.firstSeq <= seq && each.recovery?.belowSeq === belowSeq,
      );
      const source = await SnapshotShard.open(timeline.source, version.manifest, name);
      const { nextSeq, lastAppendMs } = source.stream;
      let toSeq = Math.min(nextSeq, retainedSeq ?? Math.max(frontSeq, await source.seqAt(timeMs)));
      if (
        place !== undefined &&
        place.live === undefined &&
        toSeq < nextSeq &&
        (await source.hasCheckpointAcross(toSeq))
      ) {
        this.isExtended = true;
        [timeMs, toSeq] = [Infinity, nextSeq];
      }
      await this.#addRange(source, version.manifest, { fromSeq: seq, toSeq });
      if (retainedSeq === undefined && lastAppendMs >= timeMs && toSeq >= frontSeq)
        return this.#addLater(toSeq, version);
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
    return { version, seq };
  }

  #placeRanges({ live }: Place, end: End): void {
    const frontSeq = live?.firstSeq ?? end.seq;
    for (const [at, range] of this.ranges.entries()) {
      const lostToSeq = Math.min(frontSeq, this.ranges[at + 1]?.fromSeq ?? Infinity);
      if (range.inPlace && lostToSeq > range.toSeq) this.ranges[at] = { ...range, lostToSeq };
    }
    if (live === undefined) this.stream = { shard: this.shard, manifest: end.version.manifest, endSeq: end.seq };
  }

  async #addRange(source: SnapshotShard, manifest: string, range: SeqRange): Promise<void> {
    if (range.fromSeq >= range.toSeq) return;
    const copies = source.copies.filter(({ span }) => overlaps([range], [span]));
    this.copies.push(...copies);
    const { sharedSeq = 0, present = [] } = this.#request.place ?? {};
    const uncopied = [
      ...difference(within(range, { fromSeq: 0, toSeq: sharedSeq }), present),
      ...(await this.#withoutReceived(within(range, { fromSeq: sharedSeq, toSeq: Infinity }), copies)),
    ];
    this.copiedRecords += countOf([range]) - countOf(uncopied);
    for (const part of uncopied) {
      const gaps = await source.gapsIn(part);
      this.gaps.push(...gaps);
      for (const readable of difference(part, gaps)) {
        const { bytes, lastAppendMs } = await source.measure(readable);
        this.bytes += bytes;
        this.lastAppendMs = lastAppendMs;
        this.ranges.push({
          shard: this.shard,
          manifest,
          ...readable,
          ...(readable.toSeq <= sharedSeq && { inPlace: true }),
        });
        for (const id of source.laterErasures(this.#request.erasures)) this.laterErasures.add(id);
      }
    }
  }

  /** Leaves out what the target has got already, directly or as the originals of the source's copies. */
  async #withoutReceived(range: SeqRange, copies: readonly Copies[]): Promise<SeqRange[]> {
    const { first, receivedOf, isTargetWhole, retainedSeq } = this.#request;
    const present = [...this.#received.certain];
    const doubtful = [...this.#received.possible];
    // A shard that gets its own records back has lost the copies too.
    for (const { producerId, seqs, span, isAlone, isInPlace } of retainedSeq === undefined ? copies : []) {
      const { certain, possible } = await receivedOf(producerId);
      const planned = producerId === producerOf(first.stream) ? this.ranges : [];
      if (isInPlace) present.push(...certain.map((each) => within(each, span)));
      if (isAlone && isTargetWhole && covers(certain, seqs)) present.push(span);
      else if (overlaps([...certain, ...possible, ...planned], seqs)) doubtful.push(span);
    }
    const uncopied = difference(range, present);
    this.mayDuplicate ||= overlaps(doubtful, uncopied);
    return uncopied;
  }

  async #addLater(fromSeq: number, version: ShardVersion): Promise<End> {
    const { nextSeq, lastAppendMs } = (await this.#request.timeline.lastWhere(version, () => true)).stream;
    this.#addGap({ fromSeq, toSeq: nextSeq }, `they came later, before ${new Date(lastAppendMs + 1).toISOString()}`);
    this.isCut = fromSeq < nextSeq;
    return { version, seq: fromSeq };
  }

  #addDamage(index: number): void {
    const problem = this.#request.timeline.damage.get(index);
    if (problem !== undefined) this.gaps.push(damagedSnapshot(this.shard, problem));
  }

  #addUnarchived(seq: number, last: ShardVersion): End {
    const { retainedSeq, beforeUnixMs } = this.#request;
    const time = new Date(last.createdUnixMs).toISOString();
    const message = `they are newer than its last snapshot, of ${time}`;
    // Nothing tells whether a deleted shard took any record after its last snapshot.
    const limit = `the recovery reaches up to its last snapshot, of ${time}`;
    if (retainedSeq !== undefined) this.#addGap({ fromSeq: seq, toSeq: retainedSeq }, message);
    else if (last.createdUnixMs < beforeUnixMs)
      this.gaps.push({ shard: this.shard, fromSeq: seq, toSeq: seq, message: limit, damaged: false });
    return { version: last, seq };
  }

  #addGap(range: SeqRange, message: string): void {
    for (const part of difference(range, [...this.#received.certain, ...(this.#request.place?.present ?? [])]))
      this.gaps.push({ shard: this.shard, ...part, message, damaged: false });
  }
}
