import type { PartitionId } from '../../../lib/base/ids.js';
import { Codec, CompressionError } from '../../../lib/base/ports/compressor.js';
import type { Bandwidth } from '../common/bandwidth.js';
import { corrupt } from '../common/failures.js';
import { contentHashOf } from '../format/manifest.js';
import type { ManifestChunk, SnapshotTools } from '../common/types.js';

/** Where the chunks of a partition's snapshots come from: a repository, or another replica. */
export interface ChunkSource {
  readonly clusterId: string;
  readonly partitionId: PartitionId;
  readonly tools: Pick<SnapshotTools, 'clock' | 'compressor' | 'sha256' | 'sizes'>;
  /** The chunk's name in error messages. */
  objectOf(chunk: ManifestChunk): string;
  /**
   * Returns a chunk as stored, no larger than its manifest says. The caller must verify it.
   *
   * @throws LogboomError SNAPSHOT_CORRUPT if it is missing; the source's error if the source is unreachable
   */
  getStored(chunk: ManifestChunk, signal: AbortSignal): Promise<Uint8Array>;
}

/**
 * Fetches and decompresses a chunk, and verifies its content against the hash in its name.
 *
 * @throws LogboomError SNAPSHOT_CORRUPT if it is corrupt or missing; the source's error if the source is unreachable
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
