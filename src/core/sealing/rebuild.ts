/**
 * Builds the file of a sealed segment again, as a last resort: from the state store, which keeps the batches until the replica has
 * had the file, or else from the log. The result counts only if it has the sealed hash, which an older software version may not give.
 */
import { isLogboomError } from '../../lib/base/errors.js';
import { sleep } from '../../lib/base/ports/clock.js';
import { topicOfStream } from '../../lib/base/shards.js';
import type { StateReader } from '../../lib/base/state-machine.js';
import { replayStream, type SealedSegment } from '../streams/index.js';
import { loadSegmentRange } from './segment-loader.js';
import type { ReplicaSealingParts } from './types.js';

export const isInStore = ({ replica }: ReplicaSealingParts, { streamId, fromSeq }: SealedSegment): boolean =>
  replica.machine.clearing.storedFrom(streamId) <= fromSeq;

export class SegmentRebuilds {
  readonly #parts: ReplicaSealingParts;
  /** A replay may read the whole log, and would fail for these segments again. */
  readonly #notInLog = new WeakSet<SealedSegment>();

  constructor(parts: ReplicaSealingParts) {
    this.#parts = parts;
  }

  /** Returns undefined if the batches are gone or the hash differs. @throws LogboomError if that is not known */
  rebuild(segment: SealedSegment): Promise<Uint8Array | undefined> {
    return isInStore(this.#parts, segment) ? this.#build(segment, this.#parts.replica.reader) : this.#fromLog(segment);
  }

  /** Has the next rebuild replay the log again, since an earlier snapshot may have been put back. */
  forgetFailure(segment: SealedSegment): void {
    this.#notInLog.delete(segment);
  }

  async #fromLog(segment: SealedSegment): Promise<Uint8Array | undefined> {
    const { replica, environment, signal } = this.#parts;
    if (this.#notInLog.has(segment)) return undefined;
    try {
      // From the seal on, a snapshot has the descriptor in place of the batches.
      const past = await replica.pastState({ lsn: segment.last.lsn, belowLsn: segment.sealLsn, signal });
      const state = past && (await replayStream(past, segment, () => sleep(environment.clock, 0, signal)));
      const bytes = state && (await this.#build(segment, state));
      if (bytes !== undefined) {
        environment.logger.warn('a sealed segment was rebuilt from the log', {
          partition: replica.partitionId,
          segment: segment.id,
        });
        return bytes;
      }
    } catch (error) {
      if (!isLogboomError(error, 'RECORD_TRIMMED') && !isLogboomError(error, 'SNAPSHOT_CORRUPT')) throw error;
    }
    this.#notInLog.add(segment);
    return undefined;
  }

  async #build(segment: SealedSegment, reader: StateReader): Promise<Uint8Array | undefined> {
    const { replica, environment, signal } = this.#parts;
    const { machine, segments } = replica;
    const stream = machine.streamById(segment.streamId);
    if (stream === undefined) return undefined;
    const { blockBytes, version: searchVersion } = segment.search ?? {};
    const draft = segments.codec.draft({ topic: topicOfStream(stream.name), blockBytes, searchVersion });
    const marks = stream.erasures.marks.filter(({ lsn }) => lsn < segment.id);
    const bounds = { ...segment, weightMax: Infinity, batchesMax: Infinity, spanMsMax: Infinity, marks };
    await loadSegmentRange({ replica: { reader }, environment }, bounds, draft, signal);
    const { bytes } = await draft.finish(segment.id, signal);
    return (await segments.files.matches(segment, bytes)) ? bytes : undefined;
  }
}
