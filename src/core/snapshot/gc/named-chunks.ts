import type { Manifest } from '../common/types.js';

/** The union of the chunks that some manifests reference. Caching the manifests themselves would take gigabytes. */
export class NamedChunks {
  /** The manifests: name to the wall time of its creation. */
  readonly manifests = new Map<string, number>();
  /** Name to stored bytes. */
  readonly chunks = new Map<string, number>();
  /** When the first of the manifests was read. */
  #sinceMs: number | undefined;

  add(manifest: string, { chunks, createdUnixMs }: Pick<Manifest, 'chunks' | 'createdUnixMs'>, nowMs: number): void {
    for (const { name, storedBytes } of chunks) this.chunks.set(name, storedBytes);
    this.manifests.set(manifest, createdUnixMs);
    this.#sinceMs ??= nowMs;
  }

  /** @param there the chunks in the repository, from name to stored size */
  areAllIn(there: ReadonlyMap<string, number>): boolean {
    for (const [name, bytes] of this.chunks) if (there.get(name) !== bytes) return false;
    return true;
  }

  isOlderThan(ageMs: number, nowMs: number): boolean {
    return this.#sinceMs !== undefined && nowMs - this.#sinceMs >= ageMs;
  }

  clear(): void {
    this.manifests.clear();
    this.chunks.clear();
    this.#sinceMs = undefined;
  }
}
