/**
 * A spare is an unreferenced object of a segment for which the manifests reference another object. The spare may be the
 * last intact copy, and a listing does not show all damage. So the collector deletes a spare only after it has read a
 * referenced object of that segment.
 */
import { isLogboomError } from '../../../lib/base/errors.js';
import type { ManifestSegment } from '../common/types.js';
import type { ArchivedObjects } from '../read/archived-objects.js';
import { type NamedChunks, segmentOf, segmentsFolder } from './named-chunks.js';

/**
 * The checks of one run have a time limit, because snapshots and purges wait for a collection, and every segment may
 * have spares. The next run continues where this one stopped.
 */
const checkMsMax = 30_000;

export interface SparedSegment {
  readonly id: number;
  readonly named: ManifestSegment[];
  /** The names have the form that `referencesOf` yields. */
  readonly spares: string[];
}

export class SpareObjects {
  readonly #named: NamedChunks;
  /** A run begins above this segment id, so that objects which are slow to fail do not use up the time of every run. */
  #checkedId = 0;

  constructor(named: NamedChunks) {
    this.#named = named;
  }

  /** @param unreferenced names that no manifest has */
  among(unreferenced: readonly string[]): { spared: SparedSegment[]; others: string[] } {
    const byId = new Map<number | undefined, SparedSegment>();
    const ids = new Set(unreferenced.flatMap((name) => segmentOf(name)?.id ?? []));
    for (const [name, fileBytes = 0] of ids.size === 0 ? [] : this.#named.chunks) {
      const parsed = segmentOf(name);
      if (parsed === undefined || !ids.has(parsed.id)) continue;
      const { id, sha256 } = parsed;
      const segment = byId.get(id) ?? { id, named: [], spares: [] };
      segment.named.push({ id, sha256, fileBytes, name: name.slice(segmentsFolder.length) });
      byId.set(id, segment);
    }
    const others: string[] = [];
    for (const name of unreferenced) (byId.get(segmentOf(name)?.id)?.spares ?? others).push(name);
    return { spared: [...byId.values()], others };
  }

  /** Reads the named objects of as many segments as a run has time for. An unreadable object counts as damaged. */
  async *check(
    archive: ArchivedObjects,
    spared: readonly SparedSegment[],
    signal: AbortSignal = new AbortController().signal,
  ): AsyncGenerator<SparedSegment & { readonly isSound: boolean }> {
    const { clock } = archive.tools;
    const untilMs = clock.monotonicMs() + checkMsMax;
    const wasChecked = ({ id }: SparedSegment): number => Number(id <= this.#checkedId);
    for (const segment of spared.toSorted((one, other) => wasChecked(one) - wasChecked(other) || one.id - other.id)) {
      if (clock.monotonicMs() >= untilMs) return;
      this.#checkedId = segment.id;
      yield { ...segment, isSound: await isAnySound(archive, segment.named, signal) };
    }
  }
}

async function isAnySound(
  archive: ArchivedObjects,
  objects: readonly ManifestSegment[],
  signal: AbortSignal,
): Promise<boolean> {
  for (const object of objects) {
    try {
      if (await archive.isSound(object, signal)) return true;
    } catch (error) {
      if (signal.aborted || !isLogboomError(error)) throw error;
    }
  }
  return false;
}
