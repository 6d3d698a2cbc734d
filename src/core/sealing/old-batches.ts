/** Reads the batches of a sealed file into the draft of one that replaces it. */
import { isLogboomError } from '../../lib/base/errors.js';
import {
  headerAt,
  type SegmentCodec,
  type SegmentDraft,
  type SegmentReader,
} from '../../lib/base/ports/segment-codec.js';
import { indexFrom, type BatchTools, type ErasureMark, type SealedSegment } from '../streams/index.js';
import { addErased } from './segment-loader.js';
import type { SealedReplica } from './types.js';

/** Each read of the old file is limited, because other readers of sealed segments wait behind it. */
const readMax = { bytes: 2 ** 21, batches: 1024 };

/** The source from which the batches of the old segment are read. */
export type OldBatches = Pick<SegmentReader, 'isRemote' | 'table' | 'payloads'>;

export interface OldFile {
  readonly old: SealedSegment;
  readonly source: OldBatches;
}

/** Whether the repository has answered, and has no intact object. */
export const lacksObject = (error: unknown): boolean =>
  isLogboomError(error, 'SNAPSHOT_NOT_FOUND') || isLogboomError(error, 'SNAPSHOT_CORRUPT');

/**
 * The file stays in memory, because it may have erased records, and an id of another log may be that of one of this replica's files.
 * @throws LogboomError as `ReplicaSegments.fromRepository` does
 */
export async function fetchOldBatches(
  { segments }: { readonly segments: Pick<SealedReplica['segments'], 'codec' | 'fromRepository'> },
  old: SealedSegment,
  signal: AbortSignal,
): Promise<OldBatches> {
  return inMemory(segments.codec, old, await segments.fromRepository(old, signal));
}

export function inMemory(codec: SegmentCodec, old: SealedSegment, bytes: Uint8Array): OldBatches {
  const file = { path: `${old.id}-${old.sha256}`, size: bytes.length, ranges: [{ offset: 0, bytes }] };
  return {
    isRemote: () => false,
    table: (_, signal) => codec.table(file, signal),
    payloads: (_, wanted, signal) => codec.payloads(file, wanted, signal),
  };
}

/**
 * Reads the file directly and not through the stream, because the file may begin below the stream's first seq. Only the range
 * of `old` is read, because the source may be a file into which another history has merged it.
 */
export async function loadOldBatches(
  tools: BatchTools,
  { old, source, marks }: OldFile & { readonly marks: readonly ErasureMark[] },
  draft: SegmentDraft,
  signal: AbortSignal,
): Promise<void> {
  const table = await source.table(old, signal);
  const end = indexFrom(table, old.toSeq);
  for (let next = indexFrom(table, old.fromSeq); next < end;) {
    const indexes: number[] = [];
    for (let bytes = 0; next < end && bytes < readMax.bytes && indexes.length < readMax.batches;) {
      bytes += table.uncompressedBytes[next] as number;
      indexes.push(next++);
    }
    // A plain file stores payloads as they are given, so they must be compact.
    const payloads = await source.payloads(old, { indexes, isCompact: true }, signal);
    const batches = indexes.map((index, at) => ({
      header: headerAt(table, index),
      payload: payloads[at] as Uint8Array,
    }));
    await addErased(draft, batches, marks, tools);
  }
}
