/**
 * A copy of the repository at another place, identity and all, that goes on being copied: small objects come at once, chunks and
 * segments do not come any more. What a node stores or deletes there stays there.
 */
import { MemoryObjectStore } from '../memory-object-store.js';
import type { SharedObjects } from './shared-objects.js';

const isChunk = (name: string): boolean => name.includes('/chunks/') || name.includes('/segments/');

export class CopiedObjects extends MemoryObjectStore {
  readonly #original: SharedObjects;
  /** What was copied, whatever has become of it here. */
  readonly #copied = new Set<string>();
  /** Manifests that were there before: a snapshot of theirs may have been seen where it is whole. */
  readonly #old: ReadonlySet<string>;

  constructor(original: SharedObjects, nowUnixMs: () => number) {
    super(nowUnixMs, original.description);
    this.#original = original;
    this.#copy(() => true);
    this.#old = new Set([...this.objects.keys()].filter((name) => name.includes('/manifests/')));
  }

  override putIfAbsent(...args: Parameters<MemoryObjectStore['putIfAbsent']>): Promise<'created' | 'exists'> {
    this.#copySmall();
    this.#original.elsewhere.add(args[0]);
    return super.putIfAbsent(...args);
  }

  override get(...args: Parameters<MemoryObjectStore['get']>): Promise<Uint8Array> {
    this.#copySmall();
    return super.get(...args);
  }

  override list(...args: Parameters<MemoryObjectStore['list']>): ReturnType<MemoryObjectStore['list']> {
    this.#copySmall();
    return super.list(...args);
  }

  /** The chunk for which nobody can have seen a snapshot of that LSN here; undefined when somebody may have. */
  missingOf(partitionId: number, lsn: number): string | undefined {
    let missing: string | undefined;
    for (const [name, { bytes }] of this.objects) {
      const [cluster, partition, folder] = name.split('/');
      if (folder !== 'manifests' || Number(partition) !== partitionId) continue;
      const manifest = parsed(bytes);
      if (manifest?.lsn !== lsn) continue;
      const chunks = [
        ...manifest.chunks.map((chunk) => `${cluster}/${partition}/chunks/${chunk.name}`),
        ...(manifest.segments ?? []).map((segment) => `${cluster}/${partition}/segments/${segment.name}`),
      ];
      const lost = this.#old.has(name) ? undefined : chunks.find((chunk) => !this.objects.has(chunk));
      if (lost === undefined) return undefined;
      missing = lost;
    }
    return missing;
  }

  #copySmall(): void {
    this.#copy((name) => !isChunk(name));
  }

  #copy(isWanted: (name: string) => boolean): void {
    for (const [name, object] of this.#original.objects) {
      if (this.#copied.has(name) || !isWanted(name)) continue;
      this.#copied.add(name);
      if (!this.objects.has(name)) this.objects.set(name, object);
    }
  }
}

interface Manifest {
  readonly lsn: number;
  readonly chunks: readonly { readonly name: string }[];
  readonly segments?: readonly { readonly name: string }[];
}

/** Undefined: it was damaged before it was copied, and nobody takes it for a snapshot. */
function parsed(bytes: Uint8Array): Manifest | undefined {
  try {
    const manifest = JSON.parse(new TextDecoder().decode(bytes)) as Partial<Manifest>;
    return Number.isSafeInteger(manifest.lsn) && Array.isArray(manifest.chunks) ? (manifest as Manifest) : undefined;
  } catch {
    return undefined;
  }
}
