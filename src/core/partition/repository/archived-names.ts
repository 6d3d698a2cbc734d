/** Finds the objects that a partition's archived snapshot references. The manifest and its pages are read on demand. */
import { orAborted } from '../../../lib/async/abort.js';
import { SingleFlight } from '../../../lib/async/background-jobs.js';
import { LruCache } from '../../../lib/base/lru-cache.js';
import { pageIndexOf, pagesOf, unlessUnusable } from '../../snapshot/index.js';
import type { Manifest, ManifestSegment, PartitionArchive, SegmentPage } from '../../snapshot/index.js';
import type { CommittedArchive } from '../archive/committed-archive.js';

/** Maps the ids of the segments that a manifest marks as missing to a description of that. */
export type MissingSegments = ReadonlyMap<number, string>;

export interface ArchivedNamesParts {
  readonly committed: Pick<CommittedArchive, 'state'>;
  readonly stopping: AbortSignal;
  readonly onChanged: (missing: MissingSegments, before: MissingSegments) => void;
}

/** Each cache counts the bytes of names, and holds a few thousand. */
const cacheBytes = 512 << 10;

export class ArchivedNames {
  readonly #parts: ArchivedNamesParts;
  readonly #guessed = new Map<number, ManifestSegment>();
  readonly #cache: LruCache<readonly ManifestSegment[]>;
  /** The segments of one shard lie in many pages, and a search reads each several times. */
  readonly #found: LruCache<ManifestSegment>;
  readonly #reading = new Map<string, Promise<readonly ManifestSegment[]>>();
  readonly #loading = new SingleFlight();
  #manifest = '';
  /** The segments that the manifest lists itself. */
  #listed = new Map<number, ManifestSegment>();
  #pages: readonly SegmentPage[] = [];
  #missing: MissingSegments = new Map();

  constructor(parts: ArchivedNamesParts) {
    this.#parts = parts;
    this.#cache = new LruCache(cacheBytes);
    this.#found = new LruCache(cacheBytes);
  }

  /** Whether the manifest that was read last is the archived one. */
  get isCurrent(): boolean {
    return this.#manifest === this.#parts.committed.state.manifest;
  }

  /** Returns the object of the manifest that was read last. A later snapshot nearly always references the same one. */
  async known(archive: PartitionArchive, id: number, signal: AbortSignal): Promise<ManifestSegment | undefined> {
    return this.#guessed.get(id) ?? this.#find(archive, id, signal).catch(unlessUnusable);
  }

  /** Returns the archived snapshot's object. @throws LogboomError as `PartitionArchive.read` does; the signal's reason */
  async current(archive: PartitionArchive, id: number, signal: AbortSignal): Promise<ManifestSegment | undefined> {
    await this.update(archive, signal);
    return this.#find(archive, id, signal);
  }

  /** Reads the archived manifest, unless that was done. @throws as `current` does */
  async update(archive: PartitionArchive, signal: AbortSignal): Promise<void> {
    const { committed, stopping } = this.#parts;
    while (!this.isCurrent) {
      const name = committed.state.manifest;
      const load = async (): Promise<void> => this.note(name, await archive.read(name, { signal: stopping }));
      await orAborted(this.#loading.run(load), signal);
    }
  }

  /** The number of segments of the manifest that was read last. */
  get count(): number {
    return this.#pages.reduce((sum, { entries }) => sum + entries, this.#listed.size);
  }

  /**
   * Returns the next objects of an endless round through that manifest: the rest of a page, or all if it has no pages.
   *
   * @param id the last segment of the previous call; without one, the round begins at `position`, which is below `count`
   */
  async following(archive: PartitionArchive, id: number | undefined, position: number): Promise<ManifestSegment[]> {
    const pages = this.#pages;
    const [first] = pages;
    let skipped = id === undefined ? position : 0;
    if (first === undefined) return [...this.#listed.values()].slice(skipped);
    for (const page of id === undefined ? pages : []) {
      if (skipped < page.entries) return (await this.#read(archive, page)).slice(skipped);
      skipped -= page.entries;
    }
    const next = pages.find(({ lastId }) => `${lastId}` > `${id ?? ''}`);
    const objects = await this.#read(archive, next ?? first);
    return objects.filter((object) => next === undefined || `${object.id}` > `${id ?? ''}`);
  }

  note(name: string, { segments, chunks }: Manifest): void {
    if (name === this.#manifest) return;
    this.#manifest = name;
    this.#listed = new Map(segments.map((segment) => [segment.id, segment]));
    this.#pages = pagesOf(chunks);
    this.#guessed.clear();
    const before = this.#missing;
    const missing = new Map(this.#pages.flatMap((page) => page.missing).map((id) => [id, 'its object is missing']));
    for (const object of segments)
      if (object.place === 'missing') missing.set(object.id, `the object ${object.name} is missing`);
    this.#missing = missing;
    this.#parts.onChanged(missing, before);
  }

  /** Remembers an object that was found by a listing, until the next manifest is read. */
  guess(object: ManifestSegment): void {
    this.#guessed.set(object.id, object);
  }

  async #find(archive: PartitionArchive, id: number, signal: AbortSignal): Promise<ManifestSegment | undefined> {
    const page = this.#pages[pageIndexOf(this.#pages, id)];
    if (page === undefined) return this.#listed.get(id);
    const key = `${page.name} ${id}`;
    const object =
      this.#found.get(key) ?? (await orAborted(this.#read(archive, page), signal)).find((each) => each.id === id);
    return object && this.#found.set(key, object, object.name.length);
  }

  async #read(archive: PartitionArchive, page: SegmentPage): Promise<readonly ManifestSegment[]> {
    const known = this.#cache.get(page.name) ?? this.#reading.get(page.name);
    if (known !== undefined) return known;
    const reading = archive.readPage(page, { signal: this.#parts.stopping });
    this.#reading.set(page.name, reading);
    try {
      return this.#cache.set(page.name, await reading, page.bytes);
    } finally {
      this.#reading.delete(page.name);
    }
  }
}
