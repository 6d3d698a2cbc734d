/** Holds each merge against the segments that the log had in its place, and counts what raced with it. */
import type { StreamsCommand } from '../../src/core/streams/index.js';
import type { Build, Surroundings } from '../nodes/surroundings.js';
import type { HistoryBook, KnownSegment, KnownStream, Step } from './history-book.js';

/** A merge whose file is being built or copied. */
interface OpenMerge {
  readonly partitionId: number;
  readonly id: number;
  readonly parts: readonly KnownSegment[];
}

/** docs/operate/sealing.md promises this for as long as a stream's settings stay. */
const mergesOfAByteMax = 7;
/** The least that a batch counts for in the size of a segment, and what a record adds to its text. */
const weights = { batch: 256, record: 16 };

export class MergeChecker {
  readonly #cluster: Pick<Surroundings, 'verdict' | 'count' | 'faultsOn'>;
  readonly #history: HistoryBook;
  /** Each has the events that it was counted for. */
  readonly #open = new Map<OpenMerge, Set<string>>();
  /** The most merges that a byte of the segment has been through. */
  readonly #depths = new WeakMap<KnownSegment, number>();

  constructor(cluster: Pick<Surroundings, 'verdict' | 'count' | 'faultsOn'>, history: HistoryBook) {
    this.#cluster = cluster;
    this.#history = history;
  }

  /** Returns the merge that the build is, if it is one. Its begin-segment does not say so. */
  builds({ id, fromSeq, lastLsn }: Build): OpenMerge | undefined {
    for (const [partitionId, history] of this.#history.partitions) {
      const live = history.begun.has(id) ? history.segmentsAt(id) : [];
      const streamId = live.find(({ last }) => last.lsn === lastLsn)?.streamId;
      const parts = live.filter(
        (each) => each.streamId === streamId && each.fromSeq >= fromSeq && each.last.lsn <= lastLsn,
      );
      if (parts.length < 2) continue;
      const merge = { partitionId, id, parts };
      this.#open.set(merge, new Set());
      return merge;
    }
    return undefined;
  }

  /** Counts an event once for each merge that is under way in the partition, or only for those with a part that it touches. */
  meets(event: string, partitionId: number, touches: (part: KnownSegment) => boolean = () => true): void {
    for (const [merge, met] of this.#open) {
      if (!this.#history.of(merge.partitionId).begun.has(merge.id)) this.#open.delete(merge);
      else if (merge.partitionId === partitionId && !met.has(event) && merge.parts.some(touches)) {
        met.add(event);
        this.#cluster.count(`merges that met ${event}`);
      }
    }
  }

  follow(command: StreamsCommand, { partitionId, result }: Step): void {
    const meets = (event: string, touches: (part: KnownSegment) => boolean): void =>
      this.meets(
        event,
        partitionId,
        (part) => 'streamId' in command && part.streamId === command.streamId && touches(part),
      );
    if (result.type === 'refused') {
      if (command.type === 'merge-segments') this.#cluster.count('merges refused');
    } else if (result.type === 'stream-deleted') meets('the deletion of their stream', () => true);
    else if (command.type === 'set-first-seq')
      meets('retention in a part', ({ fromSeq }) => fromSeq < command.firstSeq);
    else if (command.type === 'erase-records') {
      const starts = command.ranges.filter((_, at) => at % 2 === 0);
      meets('an erasure in a part', ({ fromSeq, toSeq }) => starts.some((seq) => fromSeq <= seq && seq < toSeq));
    }
  }

  rewritten(segment: KnownSegment, old: KnownSegment): void {
    this.#depths.set(segment, this.#depths.get(old) ?? 0);
  }

  /** @param parts the live segments that overlap it @param partIds those that its file was made from */
  merged(segment: KnownSegment, parts: readonly KnownSegment[], partIds: readonly number[], stream: KnownStream): void {
    const { verdict, faultsOn } = this.#cluster;
    const where = `partition ${segment.partitionId}: entry ${segment.sealLsn} seals the merged segment ${segment.id}`;
    const ids = parts.map(({ id }) => id);
    verdict.require(
      ids.join() === partIds.join() && parts.every(({ sealLsn }) => sealLsn < segment.id),
      'merges-stand-for-their-parts',
      () => `${where}, which was made from {${partIds.join(' ')}}, in the place of {${ids.join(' ')}}`,
    );
    const [found, expected] = [factsOf([segment]), factsOf(parts)];
    verdict.require(
      found === expected,
      'merges-stand-for-their-parts',
      () => `${where} with ${found}, and its parts have ${expected}`,
    );
    verdict.require(
      stream.batches.some(({ isErased }) => isErased) || parts.every((part) => coversEventTimes(segment, part)),
      'merges-stand-for-their-parts',
      () => `${where}, which a search of its parts' event times would skip`,
    );
    const depth = 1 + Math.max(...parts.map((part) => this.#depths.get(part) ?? 0));
    this.#depths.set(segment, depth);
    verdict.require(
      parts.length > 1 && depth <= mergesOfAByteMax * stream.limits.length,
      'merges-are-few',
      () => `${where} from ${parts.length} parts, which is merge ${depth} of some bytes`,
    );
    this.#cluster.count('merges');
    if (faultsOn) this.#cluster.count('merges under faults');
    if (depth > 1) this.#cluster.count('merges of merged segments');
  }
}

const coversEventTimes = ({ search: whole }: KnownSegment, { search: part }: KnownSegment): boolean =>
  whole === undefined || part === undefined || (whole.minNanos <= part.minNanos && part.maxNanos <= whole.maxNanos);

/** Describes what reads, seeks and retention take from the descriptors of consecutive segments. */
function factsOf(segments: readonly KnownSegment[]): string {
  const [first, end] = [segments[0], segments.at(-1)];
  return JSON.stringify({
    seqs: [first?.fromSeq, end?.toSeq],
    bytes: [first?.bytesBefore, end?.bytesThrough],
    batches: segments.reduce((sum, { batchCount }) => sum + batchCount, 0),
    times: [first?.firstAppendTimeMs, Math.max(...segments.map(({ appendTimeMsMax }) => appendTimeMsMax))],
    last: end?.last,
  });
}

/**
 * Returns the first of two small neighbours that a leader must still merge, because more than a full segment begins with them.
 * Retention, local limits and erasures all keep segments apart, so streams that have had any are not judged.
 */
export function unmergedIn(stream: KnownStream, segmentBytes: number): KnownSegment | undefined {
  const { retention, limits, batches, segments } = stream;
  if (retention?.retentionAgeMs !== 0 || retention.retentionBytes > 0 || stream.firstSeq > 0) return undefined;
  if (limits.some((each) => each.localAgeMs + each.localBytes > 0) || batches.some(({ isErased }) => isErased))
    return undefined;
  const isSmall = (segment: KnownSegment): boolean => {
    const { fromSeq, toSeq, batchCount, bytesBefore, bytesThrough, search, fileBytes } = segment;
    const own = batches.filter(({ firstSeq }) => fromSeq <= firstSeq && firstSeq < toSeq);
    const bytes = own.reduce((sum, { textBytes = 0 }) => sum + textBytes, bytesThrough - bytesBefore);
    const size = Math.max(
      bytes + weights.record * (toSeq - fromSeq),
      weights.batch * batchCount,
      search ? 0 : fileBytes,
    );
    return size <= segmentBytes / 2;
  };
  return segments.find((_, at) => {
    const rest = segments.slice(at);
    const restBatches = rest.reduce((sum, { batchCount }) => sum + batchCount, 0);
    return weights.batch * restBatches > segmentBytes && rest.slice(0, 2).every(isSmall);
  });
}
