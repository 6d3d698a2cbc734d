/** All kept snapshots may share a damaged page. A restore can do without it, because the descriptors and a listing say the same. */
import type { LogicalView } from '../../../lib/base/state-machine.js';
import type { Manifest, ManifestSegment, SegmentPage } from '../common/types.js';
import { descriptorChunksOf, pagesOf } from '../format/manifest.js';
import { parseSegmentObjectName, segmentObjectName, segmentPrefix } from '../format/names.js';
import { pageIndexOf } from '../format/segment-page.js';
import { unlessUnusable, type ArchivedObjects } from '../read/archived-objects.js';
import { readIndexEntries } from '../read/index-reader.js';
import { describedSegments, listObjectsOf } from '../read/segment-pages.js';

/** Like `readAllSegments`. @throws LogboomError SNAPSHOT_CORRUPT if both a page and a chunk of descriptors are damaged */
export async function salvageSegments(
  archive: ArchivedObjects,
  manifest: Manifest,
  view: Pick<LogicalView, 'segmentOf'>,
  signal: AbortSignal,
): Promise<ManifestSegment[]> {
  const segments = [...manifest.segments];
  const pages = pagesOf(manifest.chunks);
  const damaged = new Set<SegmentPage>();
  for (const page of pages) {
    const named = await archive.readPage(page, { signal }).catch(unlessUnusable);
    if (named === undefined) damaged.add(page);
    else segments.push(...named);
  }
  if (damaged.size === 0) return segments;

  const { tools, prefixes } = archive;
  const salvaged = new Map<string, ManifestSegment>();
  for (const chunk of descriptorChunksOf(manifest.chunks)) {
    const entries = await readIndexEntries(archive, { chunks: [chunk] }, { signal });
    for (const { isTiered, ...segment } of describedSegments(chunk, entries, view)) {
      const page = pages[pageIndexOf(pages, segment.id)];
      if (page === undefined || !damaged.has(page)) continue;
      const place = page.missing.includes(segment.id) ? 'missing' : isTiered && 'remote';
      // A segment without any object keeps this new name, and is reported as lost.
      const name = segmentObjectName(segment, manifest.lsn, tools.random);
      salvaged.set(segmentPrefix(segment), { ...segment, name, ...(place && { place }) });
    }
  }
  for await (const object of listObjectsOf(tools.store, prefixes.segments, [...salvaged.values()], { signal })) {
    const name = object.name.slice(prefixes.segments.length);
    const parsed = parseSegmentObjectName(name);
    const segment = parsed && salvaged.get(segmentPrefix(parsed));
    if (segment?.fileBytes === object.bytes) salvaged.set(segmentPrefix(segment), { ...segment, name });
  }
  return [...segments, ...salvaged.values()];
}
