/** Reads the segments of a snapshot, whether its manifest lists them itself or has pages. */
import type { SegmentRef } from '../../../lib/base/ports/segment-codec.js';
import type { IndexEntry, LogicalView } from '../../../lib/base/state-machine.js';
import type { ObjectEntry, ObjectOptions, ObjectStore } from '../../object-store/types.js';
import { Bandwidth } from '../common/bandwidth.js';
import { onObject } from '../common/failures.js';
import { smallPageObjects } from '../common/listing.js';
import type { IndexChunk, Manifest, ManifestSegment, SegmentPage } from '../common/types.js';
import { pagesOf } from '../format/manifest.js';
import { beforeObjectsOf, behindObjectsOf, decodePage } from '../format/segment-page.js';
import { fetchChunk, type ChunkSource } from './chunk-source.js';

/** @throws LogboomError as `fetchChunk` does */
export async function fetchPage(
  source: ChunkSource,
  page: SegmentPage,
  { signal = new AbortController().signal }: ObjectOptions,
): Promise<ManifestSegment[]> {
  const content = await fetchChunk(source, page, new Bandwidth(source.tools.clock, undefined), signal);
  return decodePage(source.objectOf(page), page, content);
}

/** Reads every page, so recurring work must not use it. @throws LogboomError as `fetchChunk` does */
export async function readAllSegments(
  source: ChunkSource,
  manifest: Manifest,
  options: ObjectOptions = {},
): Promise<ManifestSegment[]> {
  const segments = [...manifest.segments];
  for (const page of pagesOf(manifest.chunks)) segments.push(...(await fetchPage(source, page, options)));
  return segments;
}

/** Returns the segments of a chunk of descriptors, and whether each had local limits when that was written. */
export function describedSegments(
  chunk: IndexChunk,
  entries: readonly IndexEntry[],
  view: Pick<LogicalView, 'segmentOf'>,
): (SegmentRef & { readonly isTiered: boolean })[] {
  const turns = new Set(chunk.descriptors?.tiered);
  let isTiered = false;
  return entries.flatMap(({ key, value }, at) => {
    if (turns.has(at + 1)) isTiered = !isTiered;
    const segment = view.segmentOf(key, value);
    return segment === undefined
      ? []
      : { id: segment.id, sha256: segment.sha256, fileBytes: segment.fileBytes, isTiered };
  });
}

/** Lists all objects of these segments, and some of their neighbours. It skips the rest of the folder. */
export async function* listObjectsOf(
  store: ObjectStore,
  folder: string,
  segments: readonly { readonly id: number }[],
  options: ObjectOptions,
): AsyncGenerator<ObjectEntry, void> {
  const limit = smallPageObjects(store);
  let after = '';
  for (const { id } of segments.toSorted((one, other) => (`${one.id}` < `${other.id}` ? -1 : 1))) {
    if (after < folder + beforeObjectsOf(id)) after = folder + beforeObjectsOf(id);
    while (after < folder + behindObjectsOf(id)) {
      const request = { ...options, after, limit };
      const found = await onObject(store, folder, () => store.list(folder, request));
      yield* found;
      const last = found[limit - 1];
      if (last === undefined) return;
      after = last.name;
    }
  }
}
