/** Finds the objects that hold a snapshot's segments already, and stores the others. gc/collector.ts says why that is safe. */
import type { SegmentRef } from '../../../lib/base/ports/segment-codec.js';
import { corrupt, onObject } from '../common/failures.js';
import type { Manifest, ManifestSegment } from '../common/types.js';
import { newestLsn, parseSegmentName, segmentPrefix } from '../format/names.js';
import { isUnusable, type ArchivedObjects } from '../read/archived-objects.js';

/** Maximum number of confirmed manifests that are tried until one can be read. */
const manifestsMax = 8;

export interface FoundObject {
  readonly name: string;
  /**
   * `sound`: it was read back before. `unchecked`: an interrupted attempt has left it. `lost`: a snapshot names it, but it is missing
   * or has the wrong size. Storing it again under that name mends the older snapshots too.
   */
  readonly state: 'sound' | 'unchecked' | 'lost';
}

/**
 * Answers what the repository has of a segment. It takes a few requests, however many segments there are.
 *
 * @param earlier a manifest that the caller has read already
 * @param checked the objects that this process has read back. Those that have since been confirmed or deleted are removed from it
 */
export async function findObjects(
  archive: ArchivedObjects,
  earlier: { readonly name: string; readonly manifest: Manifest } | undefined,
  checked: Set<string>,
  signal: AbortSignal,
): Promise<(segment: SegmentRef) => FoundObject | undefined> {
  const confirmed = await archive.confirmations({ signal });
  // A single listing may omit an object.
  const confirmedLsn = Math.max(newestLsn(confirmed), earlier?.manifest.lsn ?? 0);
  let newest = earlier?.manifest;
  for (const name of [...confirmed].slice(0, manifestsMax)) {
    if (name === earlier?.name) break;
    try {
      newest = await archive.read(name, { signal });
      break;
    } catch (error) {
      if (!isUnusable(error)) throw error;
    }
  }
  const named = new Map(newest?.segments.map((segment) => [segmentPrefix(segment), segment.name]));
  const sizes = await archive.sizesBelow(archive.prefixes.segments, { signal });
  const pending = new Map<string, string>();
  for (const name of sizes.keys()) {
    const parsed = parseSegmentName(name);
    if (parsed === undefined || parsed.snapshotLsn <= confirmedLsn) continue;
    if (checked.has(name) || !pending.has(segmentPrefix(parsed))) pending.set(segmentPrefix(parsed), name);
  }
  const usable = new Set(pending.values());
  for (const name of checked) if (!usable.has(name)) checked.delete(name);
  return (segment) => {
    const [old, left] = [named.get(segmentPrefix(segment)), pending.get(segmentPrefix(segment))];
    const name = old ?? left;
    if (name === undefined) return undefined;
    if (sizes.get(name) !== segment.fileBytes) return { name, state: 'lost' };
    return { name, state: name === old || checked.has(name) ? 'sound' : 'unchecked' };
  };
}

/**
 * Stores a segment's file and reads it back. A damaged object of that name is replaced.
 *
 * @param bytes checked against the segment's hash
 * @throws LogboomError SNAPSHOT_CORRUPT if the repository does not give them back
 */
export async function storeSegment(
  archive: ArchivedObjects,
  segment: ManifestSegment,
  bytes: Uint8Array,
  signal: AbortSignal,
): Promise<void> {
  const { store } = archive.tools;
  const object = `${archive.prefixes.segments}${segment.name}`;
  for (let tries = 0; tries < 2; tries += 1) {
    await onObject(store, object, () => store.putIfAbsent(object, [bytes], { signal }));
    if (await archive.isSound(segment, signal)) return;
    // Later snapshots look only at the size of an object that an earlier one names, so a damaged one must not stay.
    await onObject(store, object, () => store.delete([object], { signal }));
  }
  throw corrupt(object, `was stored, but is not given back as it was (${store.description})`);
}
