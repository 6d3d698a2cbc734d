/** The derived files in use and the streams that they belong to, in memory. */
import { isLogboomError } from '../../../lib/base/errors.js';
import type { StateReader } from '../../../lib/base/state-machine.js';
import type { StreamsReplica } from '../../../server/cluster/index.js';
import type { StreamView } from '../../../core/streams/index.js';
import type { TimeRange } from '../common/records.js';
import type { JointRange, JointSegments } from '../common/segments.js';
import { gapsOf, touches } from '../common/spans.js';
import { combined } from './combined-segments.js';
import { IndexedStream, type DerivedFile } from './indexed-stream.js';

/** A replica with one of its stores. Another store, as after the installation of a snapshot, may have other records. */
export class IndexedReplica {
  readonly replica: StreamsReplica;
  readonly reader: StateReader;
  /** The streams by id. */
  readonly streams = new Map<number, IndexedStream>();
  /** Whether the files on the disk have been compared with the store. */
  isVerified = false;
  isSurveyed = false;
  searchedAtMs = -Infinity;
  #isReleased = false;

  constructor(replica: StreamsReplica) {
    this.replica = replica;
    this.reader = replica.reader;
  }

  /** @param view the stream's current state */
  #track(view: StreamView): IndexedStream {
    let stream = this.streams.get(view.id);
    if (stream?.matches(view) !== true) {
      const seenSeq = stream?.seenSeq ?? 0;
      stream?.release();
      this.streams.set(view.id, (stream = new IndexedStream(this.replica, view)));
      stream.seenSeq = seenSeq;
    }
    stream.update(view);
    return stream;
  }

  /** Returns the stream as it is now, or undefined if it is gone. */
  find(id: number): IndexedStream | undefined {
    // A pass may outlast the store. No purge would find a stream that it tracked here afterwards.
    const view = this.#isReleased ? undefined : this.replica.machine.streamById(id);
    if (view !== undefined) return this.#track(view);
    this.streams.get(id)?.release();
    this.streams.delete(id);
    return undefined;
  }

  release(): void {
    this.#isReleased = true;
    for (const stream of this.streams.values()) stream.release();
  }
}

export class Catalog {
  /** The files by path, oldest first. */
  readonly files = new Map<string, DerivedFile>();
  readonly #replicas = new Map<number, IndexedReplica>();

  /** @throws LogboomError while the replica cannot be read */
  track(replica: StreamsReplica): IndexedReplica {
    const known = this.#replicas.get(replica.partitionId);
    if (known?.replica === replica && known.reader === replica.reader) return known;
    const own = new IndexedReplica(replica);
    known?.release();
    this.#replicas.set(replica.partitionId, own);
    return own;
  }

  /** Returns those of the node's replicas that can be read, and forgets the replicas that it no longer has. */
  trackAll(replicas: readonly StreamsReplica[]): IndexedReplica[] {
    for (const [partition, own] of this.#replicas) {
      if (replicas.includes(own.replica)) continue;
      own.release();
      this.#replicas.delete(partition);
    }
    return replicas.flatMap((replica) => {
      try {
        return this.track(replica);
      } catch (error) {
        return unlessUnavailable(error) ?? [];
      }
    });
  }

  remove(file: DerivedFile): void {
    this.files.delete(file.segment.path);
    for (const { owner } of file.slices) owner.remove(file);
  }

  /** @param streams the stream of each range, or undefined where it is gone */
  jointSegmentsOf(
    ranges: readonly JointRange[],
    streams: readonly (IndexedStream | undefined)[],
    time: TimeRange | undefined,
  ): JointSegments {
    // Each stream has three numbers: the bounds of what is wanted of derived files, and the joint seq of its seq 0.
    const bounds = new Float64Array(3 * ranges.length);
    const hasHoles = new Uint8Array(ranges.length);
    ranges.forEach(({ range, start }, at) => {
      const stream = streams[at];
      if (stream === undefined) return;
      const { derived } = stream;
      stream.wasSearched = true;
      stream.position = at;
      hasHoles[at] = Number(derived.length > 1);
      bounds[3 * at] = Math.max(range.fromSeq, derived[0]?.fromSeq ?? 0);
      bounds[3 * at + 1] = Math.min(range.toSeq, derived[derived.length - 1]?.toSeq ?? 0);
      bounds[3 * at + 2] = start;
    });
    const files: JointSegments['files'][number][] = [];
    for (const { segment, slices } of this.files.values()) {
      if (time !== undefined && !touches(segment, time)) continue;
      const wanted: number[] = [];
      let others = segment.toSeq;
      for (const slice of slices) {
        const { owner, shift } = slice;
        const at = owner.position;
        if (at >= streams.length || streams[at] !== owner) continue;
        others -= slice.toSeq - slice.fromSeq;
        const fromSeq = Math.max(slice.fromSeq, bounds[3 * at] as number);
        const toSeq = Math.min(slice.toSeq, bounds[3 * at + 1] as number);
        const start = bounds[3 * at + 2] as number;
        if (hasHoles[at] === 1) {
          for (const part of gapsOf({ fromSeq, toSeq }, owner.sealed.ranges))
            wanted.push(part.fromSeq + shift, part.toSeq + shift, start + part.fromSeq);
        } else if (fromSeq < toSeq) wanted.push(fromSeq + shift, toSeq + shift, start + fromSeq);
      }
      const shared = { shift: 0, records: segment.toSeq, hasOthers: others > 0 };
      if (wanted.length > 0) files.push({ segment: { ...segment, shared }, wanted: new Float64Array(wanted) });
    }
    return {
      files,
      streams: streams.map((stream, at) => ({
        sealed: stream
          ? combined(stream, { range: (ranges[at] as JointRange).range, time }, none, streams.length)
          : none,
        derived: stream?.derived ?? none,
      })),
    };
  }
}

const none: readonly never[] = [];

/** A replica fails with a LogboomError while it has stopped, or its store is being reopened. @throws any other error */
export function unlessUnavailable(error: unknown): undefined {
  if (!isLogboomError(error)) throw error;
  return undefined;
}
