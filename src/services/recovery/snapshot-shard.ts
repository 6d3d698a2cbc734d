/** Reads one shard from one snapshot: its tail from the chunks, and the rest from the objects of its segments. */
import { describeRange, type RecoveredRange } from '../../core/sealing/sealing.js';
import { isUnusable, unlessUnusable, type Manifest, type PartitionArchive } from '../../core/snapshot/index.js';
import {
  batchHolding,
  batchNear,
  checkpointsByPrefix,
  clockToleranceMs,
  findBatch,
  hasCheckpointAcross,
  historyReader,
  isRecovering,
  isUnreadable,
  lastChangeMsOf,
  narrowToStream,
  outlineStreams,
  producerEntriesAt,
  readBatches,
  readBatchesToSeal,
  requireStreamById,
  scanBatchesBackward,
  seqAtTime,
  StreamsStateMachine,
  type BatchEntry,
  type HistoryReader,
  type StoredRecords,
  type StreamOutline,
  type StreamView,
} from '../../core/streams/index.js';
import { invalidField, LogboomError } from '../../lib/base/errors.js';
import { asSeq } from '../../lib/base/ids.js';
import { loadWeightOf, type TailBatch } from '../../lib/base/ports/segment-codec.js';
import type { FetchedFile, PlacedSegment, SegmentCodec, SegmentReader } from '../../lib/base/ports/segment-codec.js';
import { shardIndexOf, topicOfStream } from '../../lib/base/shards.js';
import type { IndexEntry } from '../../lib/base/state-machine.js';
import type { RecoveryGap } from '../../lib/proto/generated/logboom/v1/recovery.js';
import { cachingLast, snapshotReader } from '../../server/restore/snapshot-reader.js';
import type { StoredErasure } from '../erasure/common/table.js';
import { copiesOf, inheritedBy, producerPrefix, progressOf, type Copies } from './progress.js';
import { union, within, type SeqRange } from './seq-ranges.js';

export interface SnapshotSource {
  readonly archive: PartitionArchive;
  readonly codec: SegmentCodec;
  readonly signal: AbortSignal;
}

interface OpenedShard extends SnapshotSource {
  readonly manifestName: string;
  readonly manifest: Manifest;
  readonly machine: StreamsStateMachine;
  readonly history: HistoryReader;
  readonly copies: readonly Copies[];
}

/** What precedes a seq: the stream's stored bytes, and the time and LSN of the last batch, as far as they can be read. */
interface Boundary {
  readonly bytes: number;
  readonly timeMs: number;
  readonly lsn: number;
}

const readBytesMax = 4 * 2 ** 20;
const readBatchesMax = 1024;
const declaredLost = 'their segments were declared lost';

/** @throws LogboomError SNAPSHOT_NOT_FOUND with a message for a recovery, and as `readConfirmed` */
export function readManifest({ archive, signal }: SnapshotSource, name: string): Promise<Manifest> {
  return archive.readConfirmed(name, { signal }).catch((cause: unknown) => {
    if (!isUnusable(cause) || cause.reason !== 'SNAPSHOT_NOT_FOUND') throw cause;
    const message = `snapshot ${name} of partition ${archive.partitionId} is gone: garbage collection, an erasure or a purge has overtaken the recovery`;
    throw new LogboomError('SNAPSHOT_NOT_FOUND', message, { facts: { manifest: name }, cause });
  });
}

const hasMatchesIn = ({ topics }: StoredErasure, name: string): boolean =>
  topics.some(({ topic, records }) => topic === name && records > 0);

/** The two times may be of different clocks, so a near erasure counts unless it has found records of the topic. */
export function erasuresSince(timeMs: number, topic: string, erasures: readonly StoredErasure[]): string[] {
  const isLater = (erasure: StoredErasure): boolean =>
    erasure.askedUnixMs >= timeMs - (hasMatchesIn(erasure, topic) ? 0 : clockToleranceMs);
  return erasures.filter(isLater).map(({ id }) => id);
}

/**
 * Returns the ids of the erasures that may have come during an interrupted deletion. They pass over the whole topic, although later
 * snapshots still have its shards. The deletion began after the last append to the first shard, which takes none since.
 */
export function erasuresDuringDeletion(first: StreamOutline, erasures: readonly StoredErasure[]): string[] {
  if (first.sharding?.isDeleting !== true) return [];
  const sinceMs = Math.max(first.createdMs, first.lastAppendMs) - clockToleranceMs;
  return erasures.filter((each) => each.askedUnixMs >= sinceMs && !hasMatchesIn(each, first.name)).map(({ id }) => id);
}

export class SnapshotShard {
  readonly stream: StreamView;
  /** What earlier recoveries had put into the shard. */
  readonly copies: readonly Copies[];
  readonly #opened: OpenedShard;

  /** @throws LogboomError STREAM_NOT_FOUND, and as `readManifest` */
  static async open(source: SnapshotSource, manifestName: string, name: string): Promise<SnapshotShard> {
    const { archive, signal } = source;
    const manifest = await readManifest(source, manifestName);
    const whole = await snapshotReader(archive, manifest, signal);
    const [outline] = await outlineStreams(whole, (other) => other === name);
    if (outline === undefined || isRecovering(outline))
      throw new LogboomError('STREAM_NOT_FOUND', `snapshot ${manifestName} has no ${name}`);
    const reader = await narrowToStream(whole, outline.id);
    const machine = new StreamsStateMachine();
    await machine.load(reader);
    const segments = { reads: segmentReader(source, manifest), batchTools: archive.tools };
    const history = historyReader({ machine, reader, segments }, { signal });
    const checkpoints = await checkpointsByPrefix(reader, outline.id, producerPrefix);
    const copies = copiesOf(
      checkpoints.map((each) => ({ ...progressOf(each.producerId, each), lastSeq: each.lastSeq })),
    );
    return new SnapshotShard(outline.id, { ...source, manifestName, manifest, machine, history, copies });
  }

  private constructor(streamId: number, opened: OpenedShard) {
    // A lookup by name would refuse the first shard of a topic whose deletion had begun.
    this.stream = requireStreamById(opened.machine, streamId);
    this.copies = [...opened.copies, ...inheritedBy(this.stream)];
    this.#opened = opened;
  }

  get lsn(): number {
    return this.#opened.manifest.lsn;
  }

  /**
   * Returns the ids of the erasures that may have come after the records were deleted. A manifest is dated when its upload ends, so
   * only the times in its state prove that the records were still there.
   */
  laterErasures(erasures: readonly StoredErasure[]): string[] {
    const { history, manifest } = this.#opened;
    const presentMs = Math.min(manifest.createdUnixMs, Math.max(lastChangeMsOf(history), this.stream.lastAppendMs));
    return erasuresSince(presentMs, topicOfStream(this.stream.name), erasures);
  }

  /** If the time falls into a damaged segment, this returns its end, so that the damage is reported. */
  seqAt(timeMs: number): Promise<number> {
    return seqAtTime(this.#opened.history, this.stream, timeMs).catch((error: unknown) => {
      if (!isUnreadable(error)) throw error;
      return Number(error.facts['to_seq']);
    });
  }

  async measure({ fromSeq, toSeq }: SeqRange): Promise<{ bytes: number; lastAppendMs: number }> {
    const [before, last] = [await this.boundaryAt(fromSeq), await this.boundaryAt(toSeq)];
    return { bytes: Math.max(0, last.bytes - before.bytes), lastAppendMs: last.timeMs };
  }

  /** Finds the segments that were declared lost or have no object. Other damage shows only when they are read. */
  async gapsIn(range: SeqRange): Promise<RecoveryGap[]> {
    const { archive, machine, signal } = this.#opened;
    const segments = [...machine.segments.of(this.stream.id).between(range.fromSeq, range.toSeq)];
    const lost = segments.filter(({ isLost }) => isLost);
    const missing = (await archive.withoutObject(segments, { signal })).filter(({ isLost }) => !isLost);
    const gapsOf = (found: SeqRange[], message: string, damaged: boolean): RecoveryGap[] =>
      union(found).map((gap) => this.gapOf(within(gap, range), message, damaged));
    return [...gapsOf(lost, declaredLost, false), ...gapsOf(missing, 'the repository has lost their segments', true)];
  }

  /** Reads the first batches of a range, with the snapshot's erasure marks applied. */
  async read(range: SeqRange): Promise<StoredRecords[] | RecoveryGap> {
    const { machine, history } = this.#opened;
    const { fromSeq } = range;
    const object = machine.segments.of(this.stream.id).above(fromSeq) ?? (await this.#chunkAt(fromSeq));
    const toSeq = Math.min(range.toSeq, object.toSeq);
    try {
      return await readBatches(machine, history, this.stream.id, { fromSeq, toSeq, storedBytesMax: readBytesMax });
    } catch (error) {
      return this.#damage({ fromSeq, toSeq }, error);
    }
  }

  /** Reads the last batches of a range for one new segment: a whole old one, or as many of the tail as the limits allow. */
  async readLast(
    range: SeqRange,
    limits: { readonly segmentBytes: number; readonly segmentBatches: number },
  ): Promise<RecoveredRange | RecoveryGap> {
    const { machine, history } = this.#opened;
    const { id: streamId } = this.stream;
    const { toSeq } = range;
    const segment = machine.segments.of(streamId).above(toSeq - 1);
    const fromSeq = Math.max(range.fromSeq, segment?.fromSeq ?? (await this.#chunkAt(toSeq - 1)).fromSeq);
    if (segment?.isLost) return this.gapOf({ fromSeq, toSeq }, declaredLost, false);
    const entries: BatchEntry[] = [];
    const batches: TailBatch[] = [];
    let weight = 0;
    const hasRoom = (): boolean =>
      segment !== undefined || (weight < limits.segmentBytes && batches.length < limits.segmentBatches);
    try {
      for (let seq = toSeq; seq > fromSeq && hasRoom();) {
        const page = await scanBatchesBackward(history, streamId, fromSeq, seq, readBatchesMax);
        if (page[0]?.endSeq !== seq) throw invalidField('range', 'give a range of a plan');
        let bytes = 0;
        page.splice(page.findIndex(({ storedBytes }) => (bytes += storedBytes) >= readBytesMax) + 1 || Infinity);
        for (const [at, batch] of (await readBatchesToSeal(history, streamId, page)).entries()) {
          if (!hasRoom()) break;
          if (batch === undefined)
            throw new LogboomError('SNAPSHOT_CORRUPT', `the snapshot lacks the batch below seq ${seq}`);
          entries.push(page[at] as BatchEntry);
          batches.push(batch);
          weight += loadWeightOf(batch.header, batch.payload);
          seq = batch.header.firstSeq;
        }
      }
    } catch (error) {
      return this.#damage({ fromSeq, toSeq }, error);
    }
    const ends = { first: entries.at(-1) as BatchEntry, last: entries[0] as BatchEntry };
    const appendTimeMsMax = entries.reduce((timeMs, { appendTimeMs }) => Math.max(timeMs, appendTimeMs), 0);
    const facts = describeRange({ streamId, ...ends, batchCount: entries.length, appendTimeMsMax });
    return { facts, batches: batches.reverse(), isPlain: segment !== undefined && segment.search === undefined };
  }

  /** @throws LogboomError INVALID_ARGUMENT unless the snapshot has these seqs */
  requireRange({ fromSeq, toSeq }: SeqRange): void {
    if (fromSeq < this.stream.firstSeq || toSeq < fromSeq || toSeq > this.stream.nextSeq)
      throw invalidField('range', 'give a range of a plan');
  }

  async boundaryAt(seq: number): Promise<Boundary> {
    const { stream } = this;
    const { machine, history } = this.#opened;
    const segment = machine.segments.of(stream.id).above(seq - 1);
    const before = seq > stream.firstSeq ? await batchNear(history, stream, seq - 1) : undefined;
    const near = before ?? (seq < stream.nextSeq ? await batchNear(history, stream, seq) : undefined);
    return {
      bytes: before?.bytesThrough ?? stream.bytesThrough - stream.storedBytes,
      timeMs: near?.appendTimeMs ?? stream.lastAppendMs,
      lsn: segment?.last.lsn ?? (await batchHolding(history, stream, Math.max(stream.firstSeq, seq - 1)))?.lsn ?? 0,
    };
  }

  /** Returns the stream as if it had taken no record from `endSeq` on. */
  async streamUpTo(endSeq: number): Promise<StreamView> {
    const { stream } = this;
    this.requireRange({ fromSeq: endSeq, toSeq: endSeq });
    if (endSeq === stream.nextSeq) return stream;
    const { bytes: bytesThrough, timeMs: lastAppendMs } = await this.boundaryAt(endSeq);
    const timeResets = stream.timeResets.map(({ belowSeq, timeMs }) => ({
      belowSeq: Math.min(belowSeq, endSeq),
      timeMs,
    }));
    return { ...stream, nextSeq: asSeq(endSeq), bytesThrough, lastAppendMs, timeResets };
  }

  /** A segment that cannot be read leaves that open, and the stream then goes on to its end. */
  hasCheckpointAcross(endSeq: number): Promise<boolean> {
    return hasCheckpointAcross(this.#opened.history, this.stream, endSeq).catch((error: unknown) => {
      if (!isUnreadable(error)) throw error;
      return true;
    });
  }

  producerEntriesAt(endSeq: number): AsyncIterable<IndexEntry> {
    return producerEntriesAt(this.#opened.history, this.stream, endSeq);
  }

  gapOf({ fromSeq, toSeq }: SeqRange, message: string, damaged: boolean): RecoveryGap {
    return { shard: shardIndexOf(this.stream.name), fromSeq, toSeq, message, damaged };
  }

  async #damage(range: SeqRange, error: unknown): Promise<RecoveryGap> {
    if (!isUnusable(error)) throw error;
    // A manifest is deleted before its objects, so this tells a collection from damage.
    await readManifest(this.#opened, this.#opened.manifestName);
    return this.gapOf(range, error.message, true);
  }

  /** A read stays within one segment or chunk, so that a damaged one costs only its own records. */
  async #chunkAt(seq: number): Promise<SeqRange> {
    const { machine, history, manifest } = this.#opened;
    const { id, firstSeq } = this.stream;
    const lsn = (await batchHolding(history, this.stream, seq))?.lsn ?? Infinity;
    const chunk = manifest.chunks.filter((each) => each.kind === 'records').find(({ lastLsn }) => lsn <= lastLsn);
    const tailSeq = machine.segments.of(id).at(-1)?.toSeq ?? firstSeq;
    const seqAbove = (belowLsn: number): Promise<number> =>
      findBatch(history, this.stream, (batch) => batch.firstSeq >= tailSeq && batch.lsn > belowLsn);
    return { fromSeq: await seqAbove((chunk?.firstLsn ?? 0) - 1), toSeq: await seqAbove(chunk?.lastLsn ?? Infinity) };
  }
}

/** Holds one file at a time, and bypasses the node's cache, so that no deleted record returns to a disk unasked. */
function segmentReader({ archive, codec, signal }: SnapshotSource, manifest: Manifest): SegmentReader {
  const fileOf = cachingLast(async (segment: PlacedSegment): Promise<FetchedFile> => {
    const { id, sha256, toSeq } = segment;
    const object =
      (await archive.findSegment(manifest, id, { signal }).catch(unlessUnusable)) ??
      (await archive.copiesOf(segment, { signal }))[0];
    const bytes = object && (await archive.readIntact(object, signal));
    if (bytes !== undefined) return { path: `${id}-${sha256}`, size: bytes.length, ranges: [{ offset: 0, bytes }] };
    const message = `segment ${id} of partition ${archive.partitionId} is damaged or missing in the repository`;
    throw new LogboomError('SNAPSHOT_CORRUPT', message, { facts: { segment: id, to_seq: toSeq } });
  });
  return {
    isRemote: () => true,
    table: cachingLast(async (segment: PlacedSegment) => codec.table(await fileOf(segment), signal)),
    producerSpans: async (segment) => codec.producerSpans(await fileOf(segment), signal),
    payloads: async (segment, { indexes, isCompact }) =>
      codec.payloads(await fileOf(segment), { indexes, isCompact }, signal),
  };
}
