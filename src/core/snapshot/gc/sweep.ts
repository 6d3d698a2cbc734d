/**
 * Deletes a partition's older snapshots and unnamed objects without the grace period, for a purge. An order of events takes
 * the place of time: the caller makes an inventory, then waits until the group has archived a snapshot A whose checkpoint
 * came after the inventory, and only then sweeps.
 *
 * Claim: no snapshot that is archived after A names an object that the sweep deletes, however late the request arrives.
 *
 * Proof. The archived LSN never decreases, so that snapshot is above A, and its writer has applied A's archive entry. It
 * takes its chunks from three places:
 *
 * 1. From the archived manifest. By induction these are A's, which stay, or were uploaded after the inventory.
 * 2. From its own uploads. They follow its checkpoint, and so the inventory, and no two uploads have the same name.
 * 3. From failed attempts of its process. It forgets those when the term changes and when it has written a manifest, so they
 *    followed A.
 *
 * A segment's object is deleted only if it was uploaded for a snapshot up to A, and A has no segment of its id. The log has then
 * retired that id, which never returns. Further objects of a segment that A has are left to the collector: they hold the same
 * bytes as the named one, and may be its only sound copy.
 *
 * Readers of a deleted snapshot fail. A replica then installs a newer one, and a restore must be begun again.
 */
import { inParallel } from '../../../lib/async/in-parallel.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import { plural } from '../../../lib/base/format.js';
import type { Lsn } from '../../../lib/base/ids.js';
import type { ObjectOptions, ObjectStore, OldVersion, UnfinishedUpload } from '../../object-store/types.js';
import { onObject } from '../common/failures.js';
import type { Manifest } from '../common/types.js';
import { pagesOf } from '../format/manifest.js';
import { hashOfChunkName, parseManifestName, parseSegmentObjectName } from '../format/names.js';
import type { ArchivedObjects } from '../read/archived-objects.js';

const deletionObjects = 1000;

/** The objects and unfinished uploads that a partition had in the repository at one time. */
export interface Inventory {
  readonly chunks: readonly string[];
  readonly segments: readonly string[];
  readonly uploads: readonly UnfinishedUpload[];
}

export interface SweepRule extends ObjectOptions {
  /** The snapshots at or above this LSN stay. */
  readonly keptLsn: Lsn;
}

/** Unfinished uploads come first, because one may become an object meanwhile. */
export async function takeInventory(archive: ArchivedObjects, options: ObjectOptions): Promise<Inventory> {
  const { prefixes, tools } = archive;
  const uploads: UnfinishedUpload[] = [];
  for (const folder of [prefixes.chunks, prefixes.segments])
    uploads.push(...(await onObject(tools.store, folder, async () => tools.store.unfinished?.(folder, options) ?? [])));
  const chunks = [...(await archive.sizesBelow(prefixes.chunks, options)).keys()];
  const segments = [...(await archive.sizesBelow(prefixes.segments, options)).keys()];
  return { chunks, segments, uploads };
}

/** Whether a sweep might delete anything. An object of a snapshot that is being written counts too. */
export async function needsSweep(archive: ArchivedObjects, inventory: Inventory, rule: SweepRule): Promise<boolean> {
  return inventory.uploads.length > 0 || (await findGarbage(archive, inventory, rule, undefined)).length > 0;
}

/** @param archived the snapshot A, at or above `keptLsn`, which the caller has just read back */
export async function sweep(
  archive: ArchivedObjects,
  inventory: Inventory,
  rule: SweepRule,
  archived: Manifest,
): Promise<void> {
  const { store } = archive.tools;
  const garbage = await findGarbage(archive, inventory, rule, archived);
  const options = rule.signal === undefined ? {} : { signal: rule.signal };
  const isManifest = (name: string): boolean => name.startsWith(archive.prefixes.manifests);
  // The manifests go first, so that an interruption leaves no snapshot that looks whole and is not.
  for (const isPurge of [false, true]) {
    const objects = garbage.filter((name) => isManifest(name) !== isPurge);
    for (let at = 0; at < objects.length; at += deletionObjects) {
      const names = objects.slice(at, at + deletionObjects);
      await onObject(store, names[0] ?? '', () => store.delete(names, { ...options, isPurge }));
    }
  }
  for (const upload of inventory.uploads) await onObject(store, upload.name, () => upload.discard(options));
}

/** Returns the full names of the objects to delete. */
async function findGarbage(
  archive: ArchivedObjects,
  inventory: Inventory,
  { keptLsn, signal }: SweepRule,
  archived: Manifest | undefined,
): Promise<string[]> {
  const { prefixes } = archive;
  const options = signal === undefined ? {} : { signal };
  const chunks = new Set(inventory.chunks.filter((name) => hashOfChunkName(name) !== undefined));
  const segmentIds = new Set<number>();
  const pagesRead = new Set<string>();
  const keep = async (manifest: Manifest | undefined): Promise<void> => {
    for (const { name } of manifest?.chunks ?? []) chunks.delete(name);
    for (const { id } of manifest?.segments ?? []) segmentIds.add(id);
    for (const page of pagesOf(manifest?.chunks ?? [])) {
      if (pagesRead.has(page.name)) continue;
      pagesRead.add(page.name);
      const reading = archive.readPage(page, options);
      // The proof needs every segment of A, so a damaged page of A fails the sweep.
      const segments = await (manifest === archived ? reading : reading.catch(unlessGoneOrDamaged));
      for (const { id } of segments ?? []) segmentIds.add(id);
    }
  };
  await keep(archived);
  const manifests = await archive.manifests(options);
  for (const { name, lsn } of manifests)
    if (lsn >= keptLsn) await keep(await archive.read(name, options).catch(unlessGoneOrDamaged));
  const isOld = (name: string): boolean => (parseManifestName(name)?.lsn ?? Infinity) < keptLsn;
  const isRetired = (name: string): boolean => {
    const parsed = parseSegmentObjectName(name);
    return parsed !== undefined && parsed.snapshotLsn <= keptLsn && !segmentIds.has(parsed.id);
  };
  const below = (prefix: string, names: readonly string[]): string[] => names.map((name) => `${prefix}${name}`);
  return [
    ...below(prefixes.manifests, manifests.map(({ name }) => name).filter(isOld)),
    ...below(prefixes.confirmations, [...(await archive.confirmations(options))].filter(isOld)),
    ...below(prefixes.chunks, [...chunks]),
    ...below(prefixes.segments, inventory.segments.filter(isRetired)),
  ];
}

/** A manifest in a newer format fails the sweep, because a newer build may need its objects. */
function unlessGoneOrDamaged(error: unknown): undefined {
  if (isLogboomError(error, 'SNAPSHOT_NOT_FOUND') || isLogboomError(error, 'SNAPSHOT_CORRUPT')) return undefined;
  throw error;
}

const deletionsAtOnce = 16;

const isNoMarker = ({ isMarker }: OldVersion): boolean => isMarker !== true;

/**
 * Deletes the old versions that a bucket keeps of a partition's swept objects. The rule is that of the sweep, so a version
 * of an object that a kept snapshot names stays: it may be the way back from a mistaken deletion.
 *
 * Returns a sentence that names what the bucket still keeps; '' if it keeps nothing. A refusal is no failure, because a
 * lock may last for years.
 */
export async function removeOldVersions(
  archive: ArchivedObjects,
  rule: SweepRule & { readonly signal: AbortSignal },
  archived: Manifest | undefined,
): Promise<string> {
  const { store } = archive.tools;
  const place = `${store.description}/${archive.prefixes.partition}`;
  try {
    const found = await sweptVersions(archive, rule, archived);
    const refusal = await discardAll(store, found.filter(isNoMarker), rule.signal);
    // A second listing shows what soft delete keeps, and the markers that now hide nothing.
    const left = found.length === 0 ? [] : await sweptVersions(archive, rule, archived);
    const markers = left.filter(({ isMarker }) => isMarker);
    const ofMarkers = await discardAll(store, markers, rule.signal);
    const ofVersions = remainsText(place, left.filter(isNoMarker), refusal);
    if (ofVersions !== '' || ofMarkers === '') return ofVersions;
    // versitygw is such a store.
    return `The bucket keeps delete markers in ${place}, and some stores keep an object's bytes in its marker: ${ofMarkers}`;
  } catch (error) {
    if (!isLogboomError(error, 'REPOSITORY_REFUSED')) throw error;
    return `If the bucket has versions, old ones in ${place} may have the records. They cannot be checked: ${error.message}`;
  }
}

/** Returns the store's first refusal, or ''. */
async function discardAll(store: ObjectStore, versions: readonly OldVersion[], signal: AbortSignal): Promise<string> {
  let refusal = '';
  await inParallel(versions, { width: deletionsAtOnce, signal }, async (version, lane) => {
    // No lock protects a marker, so a refusal holds for all of them.
    if (version.isMarker && refusal !== '') return;
    await onObject(store, version.name, () => version.discard({ signal: lane })).catch((error: unknown) => {
      if (!isLogboomError(error, 'REPOSITORY_REFUSED')) throw error;
      refusal ||= error.message;
    });
  });
  return refusal;
}

/** Only chunks and segments hold records. */
async function sweptVersions(
  archive: ArchivedObjects,
  rule: SweepRule & { readonly signal: AbortSignal },
  archived: Manifest | undefined,
): Promise<OldVersion[]> {
  const { prefixes, tools } = archive;
  const list = (folder: string): Promise<OldVersion[]> =>
    onObject(tools.store, folder, async () => tools.store.oldVersions?.(folder, { signal: rule.signal }) ?? []);
  const chunks = await list(prefixes.chunks);
  const segments = await list(prefixes.segments);
  if (chunks.length + segments.length === 0) return [];
  const inventory = {
    chunks: chunks.map(({ name }) => name.slice(prefixes.chunks.length)),
    segments: segments.map(({ name }) => name.slice(prefixes.segments.length)),
    uploads: [],
  };
  const garbage = new Set(await findGarbage(archive, inventory, rule, archived));
  return [...chunks, ...segments].filter(({ name }) => garbage.has(name));
}

function remainsText(place: string, left: readonly OldVersion[], refusal: string): string {
  const untilMs = left.reduce((latest, { keptUntilUnixMs = 0 }) => Math.max(latest, keptUntilUnixMs), 0);
  const held = left.filter(({ keptUntilUnixMs }) => keptUntilUnixMs === undefined).length;
  const sentences: string[] = [];
  if (held < left.length) {
    const until = new Date(untilMs).toISOString();
    sentences.push(`Soft delete keeps ${plural(left.length - held, 'deleted object')} in ${place} until ${until}.`);
  }
  if (held > 0) {
    sentences.push(
      `The bucket keeps ${plural(held, 'old version')} in ${place}. Check its lock and its permissions, and delete them when those allow it` +
        (refusal === '' ? '.' : `: ${refusal}`),
    );
  }
  return sentences.join(' ');
}
