/**
 * A restore leaves evicted segments in the repository. This file copies them to the new cluster's prefix, because the
 * old prefix may be deleted.
 */
import { linkAbort } from '../../../lib/async/abort.js';
import { readAhead } from '../common/in-flight.js';
import type { Manifest, ManifestSegment, SnapshotProgress } from '../common/types.js';
import { fileBytesOf } from '../format/manifest.js';
import { unlessUnusable, type ArchivedObjects } from '../read/archived-objects.js';
import { readAllSegments } from '../read/segment-pages.js';
import { storeSegment } from '../write/segment-objects.js';

export interface RemoteCopyParts {
  readonly source: ArchivedObjects;
  readonly target: ArchivedObjects;
  readonly manifest: Manifest;
  /** The manifest's segments, if the caller has read them. */
  readonly named?: readonly ManifestSegment[];
  /**
   * The position in the list at which this node begins, as a fraction in [0, 1). Nodes with different positions share
   * the work.
   */
  readonly start: number;
  readonly signal: AbortSignal;
  readonly onProgress: (progress: SnapshotProgress) => void;
}

/**
 * Each object keeps its name, so the new cluster's first snapshot reuses it, and reads it back. This function can be
 * called again after an interruption, and by several nodes at once.
 *
 * @returns the segments of which the source has no sound object. The new cluster reports them as lost
 * @throws LogboomError REPOSITORY_UNAVAILABLE, REPOSITORY_REFUSED, SNAPSHOT_CORRUPT
 */
export async function copyRemoteSegments(parts: RemoteCopyParts): Promise<ManifestSegment[]> {
  const { source, manifest, target, start, signal, onProgress } = parts;
  const named = parts.named ?? (await readAllSegments(source, manifest, { signal }));
  const remote = named.filter(({ place }) => place !== undefined);
  const first = Math.floor(start * remote.length);
  const abort = new AbortController();
  const unlink = linkAbort(abort, signal);
  const copies = readAhead(
    [...remote.slice(first), ...remote.slice(0, first)],
    ({ fileBytes }) => fileBytes,
    target.tools.sizes,
    (segment) => copy(parts, segment, abort.signal),
    () => abort.abort(),
  );
  const lost: ManifestSegment[] = [];
  const bytesTotal = fileBytesOf(remote);
  let bytesDone = 0;
  try {
    for await (const { item, result: isCopied } of copies) {
      if (!isCopied) lost.push(item);
      onProgress({ bytesDone: (bytesDone += item.fileBytes), bytesTotal });
    }
  } finally {
    unlink();
  }
  return lost;
}

async function copy(
  { source, target }: RemoteCopyParts,
  segment: ManifestSegment,
  signal: AbortSignal,
): Promise<boolean> {
  // If the last byte can be read, another node or an earlier attempt has copied the object.
  if (await target.readSegmentRange(segment, segment.fileBytes - 1, 1, signal).catch(unlessUnusable)) return true;
  const bytes = await source.readIntact(segment, signal);
  if (bytes !== undefined) await storeSegment(target, segment, bytes, signal);
  return bytes !== undefined;
}
