/** Finds the objects that hold a snapshot's segments already, and stores the others. gc/collector.ts says why that is safe. */
import { forEachInSteps, inSlices } from '../../../lib/async/steps.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import type { SegmentRef } from '../../../lib/base/ports/segment-codec.js';
import type { NamedSegment } from '../../../lib/base/state-machine.js';
import { corrupt, onObject } from '../common/failures.js';
import type { Manifest, ManifestSegment } from '../common/types.js';
import { pagesOf } from '../format/manifest.js';
import { newestLsn, parseSegmentObjectName, segmentPrefix } from '../format/names.js';
import { isUnusable, unlessUnusable, type ArchivedObjects } from '../read/archived-objects.js';
import { listObjectsOf } from '../read/segment-pages.js';

/** The maximum number of confirmed manifests that are tried until one can be read. */
const manifestsMax = 8;

export interface SegmentSources {
  /**
   * Loads a segment's file, checked against its hash. Without this, the manifest only lists the segments, for a replica
   * that fetches them.
   */
  readonly loadSegment?: (segment: SegmentRef, signal: AbortSignal) => Promise<Uint8Array>;
  /**
   * The segments that were sealed up to this LSN were put into the repository, so replicas may have evicted them.
   * Default: 0.
   */
  readonly remoteLsn?: number;
  /** The group has no archived snapshot yet. */
  readonly isFirst?: boolean;
  /** Asks the history from which the cluster has just forked for a checked file. The result is undefined if there is no such history. */
  readonly loadFromBeforeFork?: (segment: SegmentRef, signal: AbortSignal) => Promise<Uint8Array | 'lost' | undefined>;
  /** Whether this replica has a file of the segment, sound or not. */
  readonly hasFile?: (segment: SegmentRef) => boolean;
  /** Whether a segment that could not be loaded is marked as missing, although it was never evicted. */
  readonly mayLack?: (segment: SegmentRef) => boolean;
  /** This is told all evicted segments that the repository lacks, when the snapshot fails for one of them. */
  readonly onAbsent?: (ids: readonly number[]) => void;
}

interface FoundObject {
  readonly name: string | undefined;
  /**
   * - `sound`: the object was read back before.
   * - `unchecked`: an interrupted attempt has left the object.
   * - `lost`: a snapshot references the object, but it is missing or has the wrong size. Storing it again under that
   *   name repairs the older snapshots too.
   * - `none`: no object can be reused, and `name` is undefined.
   */
  readonly state: 'sound' | 'unchecked' | 'lost' | 'none';
  /** The newest snapshot has marked the segment as remote or as missing. */
  readonly wasRemote: boolean;
  /** The newest snapshot has marked the segment as missing. */
  readonly wasMissing: boolean;
  /** Some object has the segment's id and hash in its name. */
  readonly hasCopy: boolean;
  /** The newest snapshot references the segment, and was written to this repository and not copied from another. */
  readonly wasHere: boolean;
}

export type FindObject = (segment: SegmentRef) => FoundObject;

/**
 * Returns a function that looks up a segment's object. It reads all pages, and lists all objects.
 *
 * @param earlier a manifest that the caller has read already
 * @param checked the objects that this process has read back. Those that have since been confirmed or deleted are
 *   removed from it
 */
export async function findObjects(
  archive: ArchivedObjects,
  earlier: { readonly name: string; readonly manifest: Manifest } | undefined,
  checked: Set<string>,
  signal: AbortSignal,
): Promise<FindObject> {
  const confirmed = await archive.confirmations({ signal });
  // A single listing may omit an object.
  const confirmedLsn = Math.max(newestLsn(confirmed), earlier?.manifest.lsn ?? 0);
  let newest = earlier?.manifest;
  for (const name of [...confirmed].slice(0, manifestsMax)) {
    // Names sort newest first. The earlier manifest may have lost its confirmation, and an older one knows fewer segments.
    if (earlier !== undefined && name >= earlier.name) break;
    try {
      newest = await archive.read(name, { signal });
      break;
    } catch (error) {
      if (!isUnusable(error)) throw error;
    }
  }
  const { clock } = archive.tools;
  const named = new Map<string, ManifestSegment>();
  await inSlices(
    clock,
    forEachInSteps(newest?.segments ?? [], (segment) => named.set(segmentPrefix(segment), segment)),
  );
  // The segments of a damaged page are stored again, like those of a damaged manifest.
  for (const page of pagesOf(newest?.chunks ?? [])) {
    for (const segment of (await archive.readPage(page, { signal }).catch(unlessUnusable)) ?? [])
      named.set(segmentPrefix(segment), segment);
  }
  const sizes = await archive.sizesBelow(archive.prefixes.segments, { signal });
  const isOwnRepository = newest?.repositoryId !== undefined && newest.repositoryId === archive.tools.repositoryId;
  return finderOf(archive, { named, sizes, confirmedLsn, isOwnRepository }, checked);
}

/**
 * Like `findObjects`, for segments that the base lacks.
 *
 * @param sought those of which an interrupted attempt may have left an object
 */
export async function findNewObjects(
  archive: ArchivedObjects,
  { base, sought }: { readonly base: Manifest; readonly sought: readonly SegmentRef[] },
  checked: Set<string>,
  signal: AbortSignal,
): Promise<FindObject> {
  const { segments: prefix } = archive.prefixes;
  const confirmed = sought.length === 0 ? [] : await archive.confirmations({ signal });
  const sizes = new Map<string, number>();
  for await (const { name, bytes } of listObjectsOf(archive.tools.store, prefix, sought, { signal }))
    sizes.set(name.slice(prefix.length), bytes);
  const confirmedLsn = Math.max(newestLsn(confirmed), base.lsn);
  return finderOf(archive, { named: new Map(), sizes, confirmedLsn, isOwnRepository: true }, checked);
}

interface Survey {
  /** The objects of the newest snapshot, by `segmentPrefix`. */
  readonly named: ReadonlyMap<string, ManifestSegment>;
  /** The listed objects, by name. */
  readonly sizes: ReadonlyMap<string, number>;
  readonly confirmedLsn: number;
  readonly isOwnRepository: boolean;
}

async function finderOf(archive: ArchivedObjects, survey: Survey, checked: Set<string>): Promise<FindObject> {
  const { named, sizes, confirmedLsn, isOwnRepository } = survey;
  const { clock } = archive.tools;
  const pending = new Map<string, string>();
  const copied = new Set<number>();
  const sort = (name: string): void => {
    const parsed = parseSegmentObjectName(name);
    if (parsed !== undefined) copied.add(parsed.id);
    if (parsed === undefined || parsed.snapshotLsn <= confirmedLsn) return;
    if (checked.has(name) || !pending.has(segmentPrefix(parsed))) pending.set(segmentPrefix(parsed), name);
  };
  await inSlices(clock, forEachInSteps(sizes.keys(), sort));
  const usable = new Set(pending.values());
  for (const name of checked) if (!usable.has(name)) checked.delete(name);
  return (segment) => {
    const old = named.get(segmentPrefix(segment));
    const left = pending.get(segmentPrefix(segment));
    const name = old?.name ?? left;
    const wasHere = isOwnRepository && old !== undefined;
    const marks = { wasRemote: old?.place !== undefined, wasMissing: old?.place === 'missing' };
    const facts = { name, ...marks, hasCopy: copied.has(segment.id), wasHere };
    if (name === undefined) return { state: 'none', ...facts };
    if (sizes.get(name) !== segment.fileBytes) return { state: 'lost', ...facts };
    const isSound = (old !== undefined && !facts.wasMissing) || checked.has(name);
    return { state: isSound ? 'sound' : 'unchecked', ...facts };
  };
}

/**
 * Whether the segment was evicted and has not been downloaded again, which can take days after its stream's limits are
 * removed.
 */
export function isEvicted(segment: SegmentRef, found: FoundObject, sources: SegmentSources): boolean {
  const { hasFile, remoteLsn = 0, isFirst = false } = sources;
  const isRestored = isFirst && segment.id <= remoteLsn;
  return (found.wasRemote || isRestored) && hasFile?.(segment) === false;
}

function mayBeEvicted(sealed: NamedSegment, found: FoundObject, sources: SegmentSources): boolean {
  return (sealed.tieredLsn ?? Infinity) <= (sources.remoteLsn ?? 0) || isEvicted(sealed, found, sources);
}

/**
 * If a snapshot has failed for a segment that its repository lacks, reports all such segments. The operator can then
 * copy them or declare them lost in one step, and does not learn of one with each attempt.
 */
export function reportAbsent(
  error: unknown,
  all: readonly NamedSegment[],
  find: FindObject,
  sources: SegmentSources,
): void {
  if (!isLogboomError(error, 'SEGMENT_UNAVAILABLE') || !('repository' in error.facts)) return;
  const absent = all.filter((sealed) => {
    const found = find(sealed);
    const isFailed = `${sealed.id}` === `${error.facts['segment']}`;
    return isFailed || (!found.hasCopy && mayBeEvicted(sealed, found, sources) && sources.hasFile?.(sealed) !== true);
  });
  sources.onAbsent?.(absent.map(({ id }) => id));
}

interface SegmentToKeep {
  readonly sealed: NamedSegment;
  readonly segment: ManifestSegment;
  readonly found: FoundObject;
  /** Waits until the bandwidth limit allows the transfer. */
  readonly admit: () => Promise<void>;
}

/**
 * Makes sure that a segment has an intact object. Returns `missing` if the repository had the only copy and has lost
 * it, because a snapshot that waited for the segment would only keep the log from being trimmed.
 *
 * @throws LogboomError SEGMENT_UNAVAILABLE if a segment that is not known to be lost has no copy; as `storeSegment`
 *   does
 */
export async function keepSegment(
  archive: ArchivedObjects,
  { sealed, segment, found, admit }: SegmentToKeep,
  sources: SegmentSources,
  signal: AbortSignal,
): Promise<'found' | 'uploaded' | 'missing'> {
  const { loadSegment, hasFile, isFirst = false } = sources;
  const wasEvicted = mayBeEvicted(sealed, found, sources);
  // An earlier snapshot has already asked the replicas for this segment, and thousands of segments may be missing.
  const isHopeless = wasEvicted && found.wasMissing && !found.hasCopy && hasFile?.(segment) !== true;
  if (loadSegment === undefined || isHopeless) return 'missing';
  await admit();
  if (found.state === 'unchecked' && (await archive.isReadable(segment, signal))) return 'found';
  let bytes: Uint8Array;
  try {
    bytes = await loadSegment(segment, signal);
  } catch (error) {
    if (sources.mayLack?.(segment) === true) return 'missing';
    if (!isLogboomError(error, 'SEGMENT_UNAVAILABLE') || !(wasEvicted || found.wasMissing)) throw error;
    if (found.wasMissing || found.wasHere) return 'missing';
    // A cluster may be restored from one repository and started with another, which then lacks the objects that the
    // restore has copied.
    if (isFirst && (await archive.hasRestorePlan(signal))) return 'missing';
    const inherited = await sources.loadFromBeforeFork?.(segment, signal);
    if (inherited === 'lost') return 'missing';
    if (inherited === undefined)
      throw found.hasCopy && found.state === 'none' ? error : notMoved(archive, segment, error);
    bytes = inherited;
  }
  await storeSegment(archive, segment, bytes, signal);
  return 'uploaded';
}

function notMoved(
  { tools, prefixes, partitionId }: ArchivedObjects,
  { id }: SegmentRef,
  cause: LogboomError,
): LogboomError {
  return new LogboomError(
    'SEGMENT_UNAVAILABLE',
    `segment ${id} has left the disks, and ${tools.store.description} lacks it. If the cluster had another snapshot repository ` +
      `before, keep that one and copy its ${prefixes.partition} here: see "Moving the repository" in docs/operate/recovery.md. ` +
      `If there is no copy, run \`logboom partition give-up ${partitionId}\``,
    { facts: { segment: id, repository: tools.store.description }, cause },
  );
}

/**
 * Stores a segment's file and reads it back. A damaged object of that name is replaced, and never deleted: that request could arrive
 * after the repair, when the object is the only copy.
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
  for (const isRepair of [false, true]) {
    await onObject(store, object, () => store.putIfAbsent(object, [bytes], { signal, isRepair }));
    if (await archive.isReadable(segment, signal)) return;
  }
  throw corrupt(object, `was stored, but is not given back as it was (${store.description})`);
}
