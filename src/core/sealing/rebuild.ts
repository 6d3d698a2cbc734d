/**
 * Builds the file of a sealed segment again, as a last resort: from the state store, which keeps the batches until the replica has
 * had the file, or else from a snapshot before the seal. That leads to the batches in the log, or names the files that this one was made from.
 * The result counts only if it has the sealed hash, so no erased record comes back. An older software version may not give that hash.
 */
import { isLogboomError } from '../../lib/base/errors.js';
import { sleep } from '../../lib/base/ports/clock.js';
import { topicOfStream } from '../../lib/base/shards.js';
import type { StateReader } from '../../lib/base/state-machine.js';
import { decodeSegmentValue, replayRange, segmentKey, type SealedSegment } from '../streams/index.js';
import { fetchOldBatches, lacksObject, loadOldBatches, type OldBatches } from './old-batches.js';
import { loadSegmentRange } from './segment-loader.js';
import type { ReplicaSealingParts, SealedReplica } from './types.js';

/** A restore provides these for a replica that does not run. */
interface RebuildParts extends Pick<ReplicaSealingParts, 'environment' | 'signal'> {
  readonly replica: Pick<SealedReplica, 'partitionId' | 'machine'> & {
    readonly reader: StateReader;
    readonly segments: Pick<SealedReplica['segments'], 'codec' | 'files' | 'fromRepository'>;
    readonly repair: Pick<SealedReplica['repair'], 'pastState' | 'requireOwnRepository'> & {
      readonly leftHistories: Pick<SealedReplica['repair']['leftHistories'], 'valuesOf'>;
    };
  };
}

const earlierFile = 'an earlier file in the repository';

export const isInStore = ({ replica }: RebuildParts, { streamId, fromSeq }: SealedSegment): boolean =>
  replica.machine.clearing.storedFrom(streamId) <= fromSeq;

export class SegmentRebuilds {
  readonly #parts: RebuildParts;
  /** A replay may read the whole log, and would fail for these segments again. */
  readonly #failed = new Set<number>();

  constructor(parts: RebuildParts) {
    this.#parts = parts;
  }

  /** Returns undefined if the batches are gone or the hash differs. @throws LogboomError if that is not known */
  async rebuild(segment: SealedSegment): Promise<Uint8Array | undefined> {
    if (isInStore(this.#parts, segment)) return this.#build(segment, [], this.#parts.replica.reader);
    if (this.#failed.has(segment.id)) return undefined;
    const bytes = (await this.#fromOwnHistory(segment)) ?? (await this.#fromLeftHistories(segment));
    if (bytes === undefined) this.#failed.add(segment.id);
    return bytes;
  }

  /** Has the next rebuild replay the log again, since an earlier snapshot may have been put back. */
  forgetFailure(segment: SealedSegment): void {
    this.#failed.delete(segment.id);
  }

  /** Goes back one generation at a time, because from each seal on, a snapshot has that descriptor in place of what came before. */
  async #fromOwnHistory(segment: SealedSegment): Promise<Uint8Array | undefined> {
    const { replica, environment, signal } = this.#parts;
    for (let belowLsn = segment.sealLsn; belowLsn > 0;) {
      const past = await replica.repair.pastState({ lsn: segment.last.lsn, belowLsn, signal });
      if (past === undefined) break;
      belowLsn = past.baseLsn;
      try {
        const { state, archived } = await replayRange(past, segment, () => sleep(environment.clock, 0, signal));
        const bytes = await this.#build(segment, archived, state);
        if (archived.length === 0) return this.#logged(segment, 'the log', bytes);
        if (bytes !== undefined) return this.#logged(segment, earlierFile, bytes);
        belowLsn = Math.min(
          belowLsn,
          archived.reduce((lsn, { sealLsn }) => Math.max(lsn, sealLsn), 0),
        );
      } catch (error) {
        if (isLogboomError(error, 'RECORD_TRIMMED')) break;
        if (!isLogboomError(error, 'SNAPSHOT_CORRUPT')) throw error;
      }
    }
    return undefined;
  }

  /** After a fork, the snapshots that name the earlier generation are under another prefix. */
  async #fromLeftHistories(segment: SealedSegment): Promise<Uint8Array | undefined> {
    const { replica, signal } = this.#parts;
    const { generation, streamId, fromSeq, toSeq, last } = segment;
    if (generation === 0) return undefined;
    const holdersBelow = async (seq: number): Promise<SealedSegment[]> =>
      (await replica.repair.leftHistories.valuesOf(segmentKey(streamId, seq), last.lsn, signal))
        .map(decodeSegmentValue)
        .filter((old) => old.streamId === streamId && old.fromSeq < seq && old.toSeq >= seq);
    for (const newest of await holdersBelow(toSeq)) {
      const olds: SealedSegment[] = [];
      let seq = toSeq;
      for (let old: SealedSegment | undefined = newest; old !== undefined;) {
        // That history may have merged these records with others.
        olds.unshift({ ...old, fromSeq: Math.max(old.fromSeq, fromSeq), toSeq: seq });
        seq = old.fromSeq;
        old = seq > fromSeq ? (await holdersBelow(seq))[0] : undefined;
      }
      const bytes = await this.#build(segment, olds, replica.reader);
      if (bytes !== undefined) return this.#logged(segment, earlierFile, bytes);
    }
    return undefined;
  }

  async #fetch(old: SealedSegment): Promise<OldBatches | undefined> {
    const { replica, signal } = this.#parts;
    try {
      return await fetchOldBatches(replica, old, signal);
    } catch (error) {
      if (!lacksObject(error)) throw error;
      await replica.repair.requireOwnRepository(signal);
      return undefined;
    }
  }

  /** Takes the first batches from the objects of `olds`, and the rest from `reader`. */
  async #build(
    segment: SealedSegment,
    olds: readonly SealedSegment[],
    reader: StateReader,
  ): Promise<Uint8Array | undefined> {
    const { replica, environment, signal } = this.#parts;
    const { machine, segments } = replica;
    const stream = machine.streamById(segment.streamId);
    if (stream === undefined) return undefined;
    const { blockBytes, version: searchVersion } = segment.search ?? {};
    const draft = segments.codec.draft({ topic: topicOfStream(stream.name), blockBytes, searchVersion });
    const marks = stream.erasures.marks.filter(({ lsn }) => lsn < segment.id);
    let { fromSeq } = segment;
    for (const old of olds) {
      if (old.isLost || old.fromSeq !== fromSeq) return undefined;
      // The second attempt rules out an error of the transfer.
      const source = (await this.#fetch(old)) ?? (await this.#fetch(old));
      if (source === undefined) return undefined;
      await loadOldBatches(environment, { old, source, marks }, draft, signal);
      fromSeq = old.toSeq;
    }
    const bounds = { ...segment, fromSeq, marks, weightMax: Infinity, batchesMax: Infinity, spanMsMax: Infinity };
    if (fromSeq < segment.toSeq) await loadSegmentRange({ replica: { reader }, environment }, bounds, draft, signal);
    const { bytes } = await draft.finish(segment.id, signal);
    return (await segments.files.matches(segment, bytes)) ? bytes : undefined;
  }

  #logged({ id }: SealedSegment, source: string, bytes: Uint8Array | undefined): Uint8Array | undefined {
    const { replica, environment } = this.#parts;
    const facts = { partition: replica.partitionId, segment: id };
    if (bytes !== undefined) environment.logger.warn(`a sealed segment was rebuilt from ${source}`, facts);
    return bytes;
  }
}
