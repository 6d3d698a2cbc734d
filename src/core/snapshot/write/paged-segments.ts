/**
 * Writes the two parts of a snapshot that grow with its segments: the index chunks of their descriptors, and the pages that
 * name their objects. Given a base, it reads and writes only those that have changed.
 *
 * A descriptor changes in two ways. A seal, a rewrite, a merge or a loss writes it, and `SealedSummary.written` has those
 * keys. Or its stream changes, and then so does the stamp of its chunk. The old and the new entries of these chunks give the
 * segments that have come and gone, and those give the pages. The totals of the pages are then compared with the state's.
 */
import { createHash } from 'node:crypto';
import { behind, indexPages } from '../../../lib/base/index-scan.js';
import { nextInteger } from '../../../lib/base/ports/random.js';
import type {
  DescriptorKeys,
  IndexEntry,
  LogicalView,
  NamedSegment,
  SealedSummary,
  StateScan,
} from '../../../lib/base/state-machine.js';
import type { ChunkRange, IndexChunk, Manifest, ManifestChunk, ManifestSegment, Paging } from '../common/types.js';
import { ChunkBuilder, hexOf } from '../format/chunk.js';
import { descriptorChunksOf, fileBytesOf, pagesOf } from '../format/manifest.js';
import { countBelow } from '../format/names.js';
import { buildPage, describePage, pageIndexOf } from '../format/segment-page.js';
import type { ArchivedObjects } from '../read/archived-objects.js';
import { readIndexEntries } from '../read/index-reader.js';
import { describedSegments } from '../read/segment-pages.js';

/** The changes since the base do not describe the state, so the snapshot must look at every segment. */
export class UnfitBase extends Error {}

export interface PagedSegmentsParts {
  readonly archive: ArchivedObjects;
  readonly state: StateScan;
  readonly view: LogicalView;
  readonly keys: DescriptorKeys;
  readonly summary: SealedSummary;
  /** The snapshot of `summary.sinceLsn`. Without one, all is written anew. */
  readonly base: Manifest | undefined;
  readonly signal: AbortSignal;
  /** These two add the next chunk to the snapshot. */
  readonly keep: (chunk: ManifestChunk) => void;
  readonly store: (builder: ChunkBuilder, range: ChunkRange) => Promise<void>;
}

interface Descriptor extends IndexEntry {
  readonly isTiered: boolean;
}

export class PagedSegments {
  readonly keys: DescriptorKeys;
  /** The segments that the base lacks. `writeDescriptors` finds them. */
  readonly added: NamedSegment[] = [];
  readonly #retired = new Set<number>();
  readonly #parts: PagedSegmentsParts;

  constructor(parts: PagedSegmentsParts) {
    this.#parts = parts;
    this.keys = parts.keys;
  }

  /** @throws UnfitBase */
  async writeDescriptors(): Promise<void> {
    const { archive, base, keys, keep, store } = this.#parts;
    const old = descriptorChunksOf(base?.chunks ?? []);
    // All kept snapshots may share a chunk for years, so each snapshot looks for damage in one.
    if (old.length > 0) await this.#read(old[nextInteger(archive.tools.random, old.length)] as IndexChunk);
    // A chunk stands for the keys behind its predecessor too, and the last one for all that follow.
    const starts = [keys.from, ...old.slice(0, -1).map(({ lastKeyHex }) => behind(keyOf(lastKeyHex)))];
    await rewrite<Descriptor>({
      old,
      changed: await this.#changedChunks(old),
      size: 2 * archive.tools.sizes.pageSegments,
      entriesAt: (at) => this.#descriptorsIn(old[at], { from: starts[at] ?? keys.from, to: starts[at + 1] ?? keys.to }),
      keep,
      async write(entries) {
        const builder = new ChunkBuilder('index');
        for (const entry of entries) builder.addIndex(entry);
        const firstKeyHex = hexOf(entries[0]?.key);
        const lastKeyHex = hexOf(entries.at(-1)?.key);
        const descriptors = {
          stamp: await stampOf(keys, { firstKeyHex, lastKeyHex }),
          tiered: entries.flatMap(({ isTiered }, at) =>
            isTiered === (entries[at - 1]?.isTiered ?? false) ? [] : at + 1,
          ),
        };
        await store(builder, { kind: 'index', firstKeyHex, lastKeyHex, descriptors });
      },
    });
  }

  async #changedChunks(old: readonly IndexChunk[]): Promise<Set<number>> {
    const { keys, summary } = this.#parts;
    const changed = new Set<number>();
    const indexOf = (key: Uint8Array): number =>
      countBelow(hexOf(key), old.length - 1, (at) => old[at]?.lastKeyHex ?? '');
    for (const { first, last } of summary.written ?? [])
      for (let at = indexOf(first), end = indexOf(last); at <= end; at += 1) changed.add(at);
    for (const [at, chunk] of old.entries())
      if (!changed.has(at) && chunk.descriptors?.stamp !== (await stampOf(keys, chunk))) changed.add(at);
    return changed;
  }

  /** Yields the live entries of a range, and notes how they differ from those of the chunk that stood for it. */
  async *#descriptorsIn(
    chunk: IndexChunk | undefined,
    range: { from: Uint8Array; to: Uint8Array },
  ): AsyncGenerator<Descriptor[]> {
    const { state, view, signal } = this.#parts;
    const described = chunk === undefined ? [] : describedSegments(chunk, await this.#read(chunk), view);
    const before = new Map(described.map(({ id, isTiered }) => [id, isTiered]));
    for await (const entries of indexPages(state, range)) {
      signal.throwIfAborted();
      const live: Descriptor[] = [];
      for (const { key, value } of entries) {
        if (!view.isLive(key, value)) continue;
        const segment = view.segmentOf(key, value);
        const isTiered = segment?.tieredLsn !== undefined;
        live.push({ key, value, isTiered });
        if (segment === undefined) continue;
        if (before.get(segment.id) === !isTiered) throw new UnfitBase('a stream has got or lost its local limits');
        if (!before.delete(segment.id)) this.added.push(segment);
      }
      yield live;
    }
    for (const id of before.keys()) this.#retired.add(id);
  }

  #read(chunk: IndexChunk): Promise<IndexEntry[]> {
    const { archive, signal } = this.#parts;
    return archive.doubting(chunk, () => readIndexEntries(archive, { chunks: [chunk] }, { signal }));
  }

  /** @param objects those of `added` */
  async writePages(objects: readonly ManifestSegment[]): Promise<void> {
    const { archive, base, signal, keep, store } = this.#parts;
    const old = pagesOf(base?.chunks ?? []);
    const retired = this.#retired;
    const additions = new Map<number, ManifestSegment[]>();
    for (const id of retired) additions.set(pageIndexOf(old, id), []);
    for (const object of objects) {
      const at = pageIndexOf(old, object.id);
      if (additions.get(at)?.push(object) === undefined) additions.set(at, [object]);
    }
    await rewrite<ManifestSegment>({
      old,
      changed: additions,
      size: archive.tools.sizes.pageSegments,
      async *entriesAt(at) {
        const page = old[at];
        const before = page === undefined ? [] : await archive.readPage(page, { signal });
        const now = [...before.filter(({ id }) => !retired.has(id)), ...(additions.get(at) ?? [])];
        yield now.sort((one, other) => (one.name < other.name ? -1 : 1));
      },
      keep,
      write: (segments) => store(buildPage(segments), describePage(segments)),
    });
  }

  /**
   * @param objects those of `added`, by ascending id
   * @param earlier the snapshot whose audit this one continues
   * @throws UnfitBase
   */
  finish(chunks: readonly ManifestChunk[], objects: readonly ManifestSegment[], earlier: Manifest | undefined): Paging {
    const { base, summary } = this.#parts;
    const pages = pagesOf(chunks);
    const count = pages.reduce((sum, { entries }) => sum + entries, 0);
    if (base !== undefined && (count !== summary.count || fileBytesOf(pages) !== summary.fileBytes))
      throw new UnfitBase(`the changes give ${count} segments, which are not the ${summary.count} of the state`);
    const auditedThrough = `${earlier?.paging?.audited[0] ?? ''}`;
    const next = pages.find(({ lastId }) => `${lastId}` > auditedThrough) ?? pages[0];
    const newest = objects.slice(-1).map(({ id }) => pages[pageIndexOf(pages, id)]);
    const tiered = new Set(this.added.filter(({ tieredLsn }) => tieredLsn !== undefined).map(({ id }) => id));
    // The newest page may grow with every snapshot, and must not hold the audit up.
    const isStuck = next !== undefined && `${next.firstId}` <= auditedThrough && newest.includes(next);
    const due = isStuck ? (pages[pages.indexOf(next) + 1] ?? pages[0]) : next;
    return {
      audited: [...new Set([due, ...newest])].flatMap((page) => page?.lastId ?? []),
      isSettled: objects.every(({ id, place }) => place === (tiered.has(id) ? 'remote' : undefined)),
    };
  }
}

const keyOf = (hex: string): Uint8Array => Buffer.from(hex, 'hex');

async function stampOf(
  keys: DescriptorKeys,
  { firstKeyHex, lastKeyHex }: Pick<IndexChunk, 'firstKeyHex' | 'lastKeyHex'>,
): Promise<string> {
  const streams = await keys.describeStreams(keyOf(firstKeyHex), keyOf(lastKeyHex));
  return createHash('sha256').update(streams).digest('hex').slice(0, 32);
}

interface Rewrite<Entry> {
  readonly old: readonly ManifestChunk[];
  readonly changed: { has(at: number): boolean };
  /** The usual number of entries in a chunk. */
  readonly size: number;
  /** Yields the entries that take the place of an old chunk's; all entries if there is no old chunk. */
  readonly entriesAt: (at: number) => AsyncIterable<readonly Entry[]>;
  readonly keep: (chunk: ManifestChunk) => void;
  readonly write: (entries: readonly Entry[]) => Promise<void>;
}

/** Rewrites the changed chunks of a list. All but the last then have from 1/4 to 5/4 of the usual size. */
async function rewrite<Entry>({ old, changed, size, entriesAt, keep, write }: Rewrite<Entry>): Promise<void> {
  const pending: Entry[] = [];
  for (let at = 0; at < Math.max(1, old.length); at += 1) {
    const chunk = old[at];
    const isTooFew = pending.length > 0 && pending.length < size / 4;
    if (chunk !== undefined && !changed.has(at) && !isTooFew) {
      if (pending.length > 0) await write(pending.splice(0));
      keep(chunk);
      continue;
    }
    for await (const entries of entriesAt(at)) {
      for (const entry of entries) if (pending.push(entry) > 1.25 * size) await write(pending.splice(0, size));
    }
  }
  if (pending.length > 0) await write(pending);
}
