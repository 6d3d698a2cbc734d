import type { Manifest } from '../common/types.js';
import { parseSegmentObjectName } from '../format/names.js';

export const segmentsFolder = 'segments/';

/**
 * Yields the name and stored size of each object that a manifest references. A segment's name is prefixed with its
 * folder. A segment that is marked as missing has no size: the manifest is intact without it, but protects the object
 * if an operator puts it back.
 */
export function* referencesOf({
  chunks,
  segments,
}: Pick<Manifest, 'chunks' | 'segments'>): Generator<[string, number | undefined]> {
  for (const { name, storedBytes } of chunks) yield [name, storedBytes];
  for (const { name, fileBytes, place } of segments)
    yield [`${segmentsFolder}${name}`, place === 'missing' ? undefined : fileBytes];
}

/** @param name as `referencesOf` gives it */
export const segmentOf = (name: string): ReturnType<typeof parseSegmentObjectName> =>
  name.startsWith(segmentsFolder) ? parseSegmentObjectName(name.slice(segmentsFolder.length)) : undefined;

/** The union of the chunks and segments that some manifests reference. Caching the manifests themselves would take gigabytes. */
export class NamedChunks {
  /** Maps each manifest's name to the wall time of its creation. */
  readonly manifests = new Map<string, number>();
  /** Maps object names to stored sizes, as `referencesOf` yields them. */
  readonly chunks = new Map<string, number | undefined>();
  /** Maps each manifest's name to its number of segments. */
  readonly #segmentCounts = new Map<string, number>();
  /** When the first of the manifests was read. */
  #sinceMs: number | undefined;

  add(name: string, manifest: Manifest, nowMs: number): void {
    for (const [object, bytes] of referencesOf(manifest)) this.chunks.set(object, bytes ?? this.chunks.get(object));
    this.manifests.set(name, manifest.createdUnixMs);
    this.#segmentCounts.set(name, manifest.segments.length);
    this.#sinceMs ??= nowMs;
  }

  /** @param there the chunks in the repository, from name to stored size */
  areAllIn(there: ReadonlyMap<string, number>): boolean {
    for (const [name, bytes] of this.chunks) if (bytes !== undefined && there.get(name) !== bytes) return false;
    return true;
  }

  /** Returns whether other manifests reference a segment that this one does not; false if this one is not cached. */
  hasSegmentsBeyond(manifest: string): boolean {
    let left = this.#segmentCounts.get(manifest) ?? Infinity;
    for (const name of this.chunks.keys()) if (name.startsWith(segmentsFolder)) left -= 1;
    return left < 0;
  }

  isOlderThan(ageMs: number, nowMs: number): boolean {
    return this.#sinceMs !== undefined && nowMs - this.#sinceMs >= ageMs;
  }

  clear(): void {
    this.manifests.clear();
    this.chunks.clear();
    this.#segmentCounts.clear();
    this.#sinceMs = undefined;
  }
}
