import type { PartitionId } from '../../base/ids.js';
import { Codec, CompressionError } from '../../base/ports/compressor.js';
import type { Bandwidth } from '../common/bandwidth.js';
import { corrupt } from '../common/failures.js';
import { contentHashOf } from '../format/manifest.js';
import type { SnapshotTools } from '../common/options.js';
import type { ManifestChunk } from '../common/types.js';

/** Where the chunks of a partition's snapshots come from: a repository, or another replica. */
export interface ChunkSource {
  readonly clusterId: string;
  readonly partitionId: PartitionId;
  readonly tools: Pick<SnapshotTools, 'clock' | 'compressor' | 'sha256' | 'sizes'>;
  /** What a chunk is called in errors. */
  objectOf(chunk: ManifestChunk): string;
  /**
   * A chunk as it is stored, at most as large as its manifest says; whoever calls verifies it.
   *
   * @throws LogboomError SNAPSHOT_CORRUPT when it is missing, and what the source throws when it cannot be reached
   */
  getStored(chunk: ManifestChunk, signal: AbortSignal): Promise<Uint8Array>;
}

/**
 * The content of a chunk, exactly as its name says.
 *
 * @throws LogboomError SNAPSHOT_CORRUPT when it is damaged or missing; what the source throws when it cannot be reached
 */
export async function fetchChunk(
  source: ChunkSource,
  chunk: ManifestChunk,
  bandwidth: Bandwidth,
  signal: AbortSignal,
): Promise<Uint8Array> {
  const { compressor, sha256 } = source.tools;
  const object = source.objectOf(chunk);
  await bandwidth.admit(chunk.storedBytes, signal);
  signal.throwIfAborted();
  const stored = await source.getStored(chunk, signal);
  if (stored.length !== chunk.storedBytes) {
    throw corrupt(object, `has ${stored.length} bytes, its manifest says ${chunk.storedBytes}`);
  }
  let content: Uint8Array;
  try {
    content = await compressor.decompress(Codec.zstd, stored, chunk.bytes);
  } catch (error) {
    if (!(error instanceof CompressionError)) throw error;
    throw corrupt(object, `is damaged: ${error.message}`, error);
  }
  signal.throwIfAborted();
  const hash = await sha256(content);
  signal.throwIfAborted();
  if (content.length !== chunk.bytes || hash !== contentHashOf(chunk)) {
    throw corrupt(object, `is damaged: it has ${content.length} bytes of content with SHA-256 ${hash}`);
  }
  return content;
}
