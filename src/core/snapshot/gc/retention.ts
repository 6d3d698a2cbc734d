/** Pure functions that decide which of a partition's snapshots are kept. */
import type { ManifestEntry } from '../common/types.js';

/**
 * A listed manifest. It is `unconfirmed` if it has no confirmation. Otherwise it is `whole` if it is readable and all
 * its chunks exist, and `damaged` if not.
 */
export interface FoundManifest extends ManifestEntry {
  readonly state: 'whole' | 'damaged' | 'unconfirmed';
}

export interface RetentionRule {
  /** Number of newest intact snapshots to keep; at least 1. */
  readonly keep: number;
  /** Manifests to keep regardless of age. */
  readonly isPinned?: (manifest: ManifestEntry) => boolean;
}

/**
 * The manifests that are no longer needed, oldest first: those older than the `keep`-th intact one. Corrupt manifests
 * do not count toward `keep`, so the newest intact one always stays. An unconfirmed manifest is superseded at once.
 * That is safe because deletion waits for the grace period, and a pending confirmation arrives long before that ends.
 *
 * @param manifests newest first
 */
export function superseded(manifests: readonly FoundManifest[], { keep, isPinned }: RetentionRule): ManifestEntry[] {
  let whole = 0;
  const old: ManifestEntry[] = [];
  for (const manifest of manifests) {
    const isOld = manifest.state === 'unconfirmed' || whole >= Math.max(1, keep);
    if (isOld && isPinned?.(manifest) !== true) old.push(manifest);
    if (manifest.state === 'whole') whole += 1;
  }
  return old.toReversed();
}

/** Chunks that no manifest references. */
export function unreferenced(chunks: Iterable<string>, manifests: Iterable<Iterable<string>>): Set<string> {
  const left = new Set(chunks);
  for (const named of manifests) for (const chunk of named) left.delete(chunk);
  return left;
}

/**
 * Tracks how long each object has been continuously seen unused, by scans that are not too far apart. It is kept in
 * memory for one partition, so all ages restart with a new process.
 */
export class UselessSince {
  readonly #since = new Map<string, number>();
  #lastBeganMs: number | undefined;

  /**
   * Records one scan. An object's age runs from the end of the first scan that saw it unused to the start of the
   * latest, so the age is never overestimated.
   *
   * @param useless the objects seen unused between `beganMs` and `endedMs`; all others are forgotten
   * @param gapMsMax all ages restart if this scan ends more than this long after the previous one began
   */
  observe(useless: ReadonlySet<string>, time: { beganMs: number; endedMs: number; gapMsMax: number }): void {
    const { beganMs, endedMs, gapMsMax } = time;
    if (this.#lastBeganMs !== undefined && endedMs - this.#lastBeganMs > gapMsMax) this.#since.clear();
    this.#lastBeganMs = beganMs;
    for (const name of this.#since.keys()) if (!useless.has(name)) this.#since.delete(name);
    for (const name of useless) if (!this.#since.has(name)) this.#since.set(name, endedMs);
  }

  /** The objects that were unused for at least `ageMs`, as of the last scan. */
  forAtLeast(ageMs: number): string[] {
    const atMs = this.#lastBeganMs ?? 0;
    return [...this.#since].filter(([, sinceMs]) => atMs - sinceMs >= ageMs).map(([name]) => name);
  }
}
