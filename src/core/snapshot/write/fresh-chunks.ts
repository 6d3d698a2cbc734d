import type { Clock } from '../../../lib/base/ports/clock.js';
import type { ManifestChunk } from '../common/types.js';

export interface FreshChunk {
  readonly chunk: ManifestChunk;
  /** Monotonic time before the upload began. The chunk did not exist earlier. */
  readonly uploadedMs: number;
}

/**
 * Chunks that this process has uploaded and that no manifest references yet, by content hash. A retry after a failure
 * reuses them. A chunk is dropped once it is too old for a manifest to be written before the writer's deadline.
 */
export class FreshChunks {
  /** The names of segments' objects that this process has read back, and that no confirmed snapshot names yet. They do not expire. */
  readonly segments = new Set<string>();
  /** The manifest that the last attempt has written, unless that attempt failed. */
  lastManifest: string | undefined;
  readonly #clock: Clock;
  readonly #ageMsMax: number;
  readonly #chunks = new Map<string, FreshChunk>();
  #term = 0;

  constructor({ clock, graceMs }: { clock: Clock; graceMs: number }) {
    this.#clock = clock;
    this.#ageMsMax = graceMs / 4;
  }

  /** Another leader may have swept away the chunks of an earlier term (gc/sweep.ts). */
  beginAttempt(term: number): void {
    if (term !== this.#term) this.forget();
    this.#term = term;
  }

  get(sha256: string): FreshChunk | undefined {
    const fresh = this.#chunks.get(sha256);
    if (fresh === undefined || this.#clock.monotonicMs() - fresh.uploadedMs < this.#ageMsMax) return fresh;
    this.#chunks.delete(sha256);
    return undefined;
  }

  add(sha256: string, chunk: ManifestChunk, uploadedMs: number): void {
    this.#chunks.set(sha256, { chunk, uploadedMs });
  }

  /** Call when the chunks are in a manifest, or can no longer be trusted. */
  forget(): void {
    this.#chunks.clear();
  }
}
