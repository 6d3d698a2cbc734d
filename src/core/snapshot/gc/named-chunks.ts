import type { Manifest, ManifestSegment, SegmentPage } from '../common/types.js';
import { contentHashOf, pagesOf } from '../format/manifest.js';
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

/**
 * The union of the chunks and segments that some manifests and some of their pages reference. Caching the manifests themselves
 * would take gigabytes.
 */
export class NamedChunks {
  /** Maps each manifest's name to the wall time of its creation. */
  readonly manifests = new Map<string, number>();
  /** Maps object names to stored sizes, as `referencesOf` yields them. */
  readonly chunks = new Map<string, number | undefined>();
  /** Maps each manifest's name to its number of segments. */
  readonly #segmentCounts = new Map<string, number>();
  /** The names of the pages whose segments are in `chunks`. */
  readonly pagesRead = new Set<string>();
  /** Maps each manifest's name to its pages. Manifests share the elements, which `#pagesByName` holds. */
  readonly #pages = new Map<string, readonly SegmentPage[]>();
  readonly #pagesByName = new Map<string, SegmentPage>();
  /** The content hashes of all records chunks, and each manifest's number of them. */
  readonly #records = new Set<string>();
  readonly #recordsCounts = new Map<string, number>();
  /** When the first of the manifests was read. */
  #sinceMs: number | undefined;

  add(name: string, manifest: Manifest, nowMs: number): void {
    this.#addReferences(manifest);
    const pages = pagesOf(manifest.chunks).map((page) => this.#pagesByName.get(page.name) ?? page);
    for (const page of pages) this.#pagesByName.set(page.name, page);
    this.#pages.set(name, pages);
    this.manifests.set(name, manifest.createdUnixMs);
    this.#segmentCounts.set(name, manifest.segments.length);
    const records = manifest.chunks.filter(({ kind }) => kind === 'records');
    for (const chunk of records) this.#records.add(contentHashOf(chunk));
    this.#recordsCounts.set(name, records.length);
    this.#sinceMs ??= nowMs;
  }

  addPage({ name }: SegmentPage, segments: readonly ManifestSegment[]): void {
    this.#addReferences({ chunks: [], segments });
    this.pagesRead.add(name);
  }

  #addReferences(owner: Pick<Manifest, 'chunks' | 'segments'>): void {
    for (const [object, bytes] of referencesOf(owner)) this.chunks.set(object, bytes ?? this.chunks.get(object));
  }

  pagesOf(manifest: string): readonly SegmentPage[] {
    return this.#pages.get(manifest) ?? [];
  }

  /**
   * Returns whether other manifests may reference a segment that this one does not; false if this one is not cached. Pages are
   * compared unread, so there any difference counts.
   */
  #hasSegmentsBeyond(manifest: string): boolean {
    if (this.#pagesByName.size > 0 && this.#pages.has(manifest)) {
      const own = new Set(this.pagesOf(manifest).map(contentHashOf));
      const hasOtherPage = [...this.#pagesByName.values()].some((page) => !own.has(contentHashOf(page)));
      return hasOtherPage || [...this.#segmentCounts.values()].some((count) => count > 0);
    }
    let left = this.#segmentCounts.get(manifest) ?? Infinity;
    for (const name of this.chunks.keys()) if (name.startsWith(segmentsFolder)) left -= 1;
    return left < 0;
  }

  /** Returns whether other manifests reference a records chunk or a segment that this one does not. */
  hasHistoryBeyond(manifest: string): boolean {
    return this.#records.size > (this.#recordsCounts.get(manifest) ?? Infinity) || this.#hasSegmentsBeyond(manifest);
  }

  isOlderThan(ageMs: number, nowMs: number): boolean {
    return this.#sinceMs !== undefined && nowMs - this.#sinceMs >= ageMs;
  }

  clear(): void {
    this.manifests.clear();
    this.chunks.clear();
    this.#segmentCounts.clear();
    this.pagesRead.clear();
    this.#pages.clear();
    this.#pagesByName.clear();
    this.#records.clear();
    this.#recordsCounts.clear();
    this.#sinceMs = undefined;
  }
}
