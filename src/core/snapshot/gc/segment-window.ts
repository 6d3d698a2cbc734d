/**
 * The objects of segments that one run of the collector looks at: the next stretch of the folder's listing, and those that
 * earlier runs found unreferenced. A small folder fits into one stretch.
 */
import { nextInteger, type Random } from '../../../lib/base/ports/random.js';
import type { ObjectOptions } from '../../object-store/types.js';
import { onObject } from '../common/failures.js';
import type { SegmentPage } from '../common/types.js';
import { countBelow } from '../format/names.js';
import { beforeObjectsOf, behindObjectsOf } from '../format/segment-page.js';
import type { ArchivedObjects } from '../read/archived-objects.js';
import { segmentsFolder } from './named-chunks.js';

const stretchPages = 4;
/** Further unreferenced objects wait until the listing comes round again. */
const watchedMax = 50_000;
/** This sorts behind every name. */
const end = '~';

interface RunOutcome {
  /** What the run has left of the unreferenced objects, and their sizes. */
  readonly unreferenced: ReadonlyMap<string, number>;
  /** See spare-objects.ts. */
  readonly spares: readonly string[];
  /** The pages of all manifests by which the run has judged. */
  readonly pages: ReadonlySet<SegmentPage>;
}

/** All names have the form that `referencesOf` yields. */
export class SegmentWindow {
  #after = segmentsFolder;
  #through = end;
  /** Where the next stretch begins; undefined before a run has been completed. */
  #nextAfter: string | undefined;
  /** The unreferenced objects and their sizes, in the order of their names. */
  #watched: (readonly [string, number])[];
  /** Those of them whose segments have another object in a manifest, in the same order. */
  #spares: string[] = [];
  /** The names of the pages that have no segment of the other watched objects. */
  #judged: ReadonlySet<string> = new Set();

  /** @param unreferenced the names that an earlier process has watched, whose sizes are not known */
  constructor(unreferenced: readonly string[] = []) {
    this.#watched = toWatch(unreferenced.map((name) => [name, 0]));
  }

  /** Lists the next stretch, and returns the size of each object to look at. */
  async open({ tools, prefixes }: ArchivedObjects, options: ObjectOptions): Promise<Map<string, number>> {
    const { store, sizes } = tools;
    this.#after = this.#nextAfter ?? segmentsFolder;
    const limit = stretchPages * sizes.pageSegments;
    const request = { ...options, limit, after: prefixes.partition + this.#after };
    const found = await onObject(store, prefixes.segments, () => store.list(prefixes.segments, request));
    const listed = found.map(({ name, bytes }) => [name.slice(prefixes.partition.length), bytes] as const);
    this.#through = listed[limit - 1]?.[0] ?? end;
    return new Map([...this.#watched.filter(([name]) => !this.covers(name)), ...listed]);
  }

  /** Whether this run's listings would show the object. They show all chunks. */
  covers(name: string): boolean {
    return !name.startsWith(segmentsFolder) || (name > this.#after && name <= this.#through);
  }

  /** Whether the page can name a segment of which `open` has returned an object. */
  touches({ name, firstId, lastId }: SegmentPage): boolean {
    const from = segmentsFolder + beforeObjectsOf(firstId);
    const to = segmentsFolder + behindObjectsOf(lastId);
    if (to > this.#after && from <= this.#through) return true;
    const isJudged = this.#judged.has(name);
    const nameAt = (at: number): string => (isJudged ? this.#spares[at] : this.#watched[at]?.[0]) ?? end;
    return nameAt(countBelow(from, this.#watched.length, nameAt)) < to;
  }

  /** Ends a run. The first one is followed by a random place, so that a node which is often restarted reaches every object. */
  close({ unreferenced, spares, pages }: RunOutcome, random: Random): void {
    const ids = [...pages].map(({ firstId }) => firstId);
    this.#judged = new Set([...pages].map(({ name }) => name));
    const spared = new Set(spares);
    this.#watched = toWatch(unreferenced);
    this.#spares = this.#watched.map(([name]) => name).filter((name) => spared.has(name));
    if (this.#through === end) this.#nextAfter = segmentsFolder;
    else if (this.#nextAfter !== undefined || ids.length === 0) this.#nextAfter = this.#through;
    else this.#nextAfter = segmentsFolder + beforeObjectsOf(ids[nextInteger(random, ids.length)] ?? 0);
  }
}

function toWatch(unreferenced: Iterable<readonly [string, number]>): (readonly [string, number])[] {
  return [...unreferenced]
    .filter(([name]) => name.startsWith(segmentsFolder))
    .slice(0, watchedMax)
    .sort(([one], [other]) => (one < other ? -1 : 1));
}
