/** Pure functions that decide which of a partition's snapshots are kept. */
import { hourMs } from '../../../lib/base/units.js';
import type { ManifestEntry } from '../common/types.js';

/**
 * A listed manifest. It is `unconfirmed` if it has no confirmation. Otherwise it is `whole` if it is readable and all
 * its chunks exist, and `damaged` if not.
 */
export interface FoundManifest extends ManifestEntry {
  readonly state: 'whole' | 'damaged' | 'unconfirmed';
  /** This is undefined if the manifest cannot be read. */
  readonly createdUnixMs?: number | undefined;
}

export interface RetentionRule {
  /** The number of newest intact snapshots to keep; at least 1. */
  readonly keep: number;
  /** The number of hours of which the first intact snapshot is kept too: the newest hours that have one. */
  readonly keepHourly?: number;
  /** Manifests to keep regardless of age: the archived one, and those that a replica may be fetching. */
  readonly isPinned?: (manifest: ManifestEntry) => boolean;
}

/**
 * The manifests that are no longer needed, oldest first: those older than the `keep`-th intact one, except the hourly
 * ones. Corrupt manifests do not count toward `keep`, so the newest intact one always stays. An unconfirmed manifest is
 * superseded at once. That is safe because deletion waits for the grace period, and a pending confirmation arrives long
 * before that ends.
 *
 * @param manifests newest first
 */
export function superseded(manifests: readonly FoundManifest[], rule: RetentionRule): ManifestEntry[] {
  const { keep, keepHourly = 0, isPinned } = rule;
  const hourly = firstOfHours(manifests, keepHourly);
  let whole = 0;
  const old: ManifestEntry[] = [];
  for (const manifest of manifests) {
    const isOld = manifest.state === 'unconfirmed' || whole >= Math.max(1, keep);
    if (isOld && !hourly.has(manifest) && isPinned?.(manifest) !== true) old.push(manifest);
    if (manifest.state === 'whole') whole += 1;
  }
  return old.toReversed();
}

/**
 * The names of the snapshots that may have a record which was deleted after `sinceUnixMs`: those taken since then, and the last
 * intact one before. A damaged one counts, because most of its records can still be read.
 *
 * @param manifests newest first
 */
export function recoverable(manifests: readonly FoundManifest[], sinceUnixMs: number): Set<string> {
  const names = new Set<string>();
  for (const { name, state, createdUnixMs } of manifests) {
    if (state === 'unconfirmed' || createdUnixMs === undefined) continue;
    names.add(name);
    if (state === 'whole' && createdUnixMs < sinceUnixMs) break;
  }
  return names;
}

/** The first of an hour is chosen, and not the last, because later snapshots do not change that choice. */
function firstOfHours(newestFirst: readonly FoundManifest[], hours: number): Set<FoundManifest> {
  const firsts = new Map<number, FoundManifest>();
  for (const manifest of newestFirst) {
    if (manifest.state !== 'whole' || manifest.createdUnixMs === undefined) continue;
    const hour = Math.floor(manifest.createdUnixMs / hourMs);
    if (firsts.has(hour) || firsts.size < hours) firsts.set(hour, manifest);
  }
  return new Set(firsts.values());
}

/** Chunks that no manifest references. */
export function unreferenced(chunks: Iterable<string>, manifests: Iterable<Iterable<string>>): Set<string> {
  const left = new Set(chunks);
  for (const named of manifests) for (const chunk of named) left.delete(chunk);
  return left;
}

/** The milliseconds for which each object has been seen unused, by its name. */
export type Ages = Readonly<Record<string, number>>;

/** Tracks how long each object of one partition has been continuously seen unused, by scans that are not too far apart. */
export class UselessSince {
  readonly #since = new Map<string, number>();
  #lastBeganMs: number | undefined;
  #earlier: ReadonlyMap<string, number>;

  /** @param earlier the `ages` of an earlier process, which go on at the first scan; the time in between does not count */
  constructor(earlier: Ages = {}) {
    this.#earlier = new Map(Object.entries(earlier));
  }

  /** The ages are those of the last scan. */
  get ages(): Ages {
    const atMs = this.#lastBeganMs ?? 0;
    const ages = [...this.#since].map(([name, sinceMs]) => [name, Math.floor(atMs - sinceMs)] as const);
    return Object.fromEntries([...this.#earlier, ...ages].filter(([, ageMs]) => ageMs > 0));
  }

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
    for (const name of useless)
      if (!this.#since.has(name)) this.#since.set(name, endedMs - (this.#earlier.get(name) ?? 0));
    this.#earlier = new Map();
  }

  /** The objects that were unused for at least `ageMs`, as of the last scan. */
  forAtLeast(ageMs: number): string[] {
    const atMs = this.#lastBeganMs ?? 0;
    return [...this.#since].filter(([, sinceMs]) => atMs - sinceMs >= ageMs).map(([name]) => name);
  }
}
