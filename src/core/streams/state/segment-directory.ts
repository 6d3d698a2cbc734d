/**
 * Stores the runs and pages that summarize a partition's descriptors, and reads pages and descriptors through one cache.
 *
 * The directory is local to a replica, and outside the state hash. Invariant: if the stored stamp equals the store's applied LSN,
 * the stored runs and pages are those of the descriptors. Whatever applies entries without writing the stamp, such as an
 * earlier release, therefore makes the next load build the directory again.
 */
import { assert } from '../../../lib/base/assert.js';
import { LruCache } from '../../../lib/base/lru-cache.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import type { IndexWrite, StateReader } from '../../../lib/base/state-machine.js';
import { joinSummaries, summaryOf, type SegmentRun, type SegmentSummary } from '../common/segment-summary.js';
import type { SealedSegment } from '../common/types.js';
import { decodeRunValue, encodePageValue, encodeRunValue, RunPage } from '../format/directory-values.js';
import { encodeNumberValue } from '../format/index-values.js';
import { directoryStampKey, runKey, runPageKey, segmentKey } from '../format/keys.js';
import { decodeSegmentValue } from '../format/segment-values.js';

export type RunPlace = Pick<SegmentSummary, 'streamId' | 'fromSeq'>;
export type SegmentPlace = Pick<SegmentSummary, 'streamId' | 'toSeq'>;

/** The approximate heap bytes of a cached descriptor, and of a cached page beside its rows. */
const entryBytes = 700;
/** One group of entries carries about this much of the directory, so that saving a rebuilt one delays no append. */
const writeBytesMax = 512 * 1024;
const keysBytes = 128;

const nameOfRun = ({ streamId, fromSeq }: RunPlace): string => `${streamId} from ${fromSeq}`;
export const nameOfSegment = ({ streamId, toSeq }: SegmentPlace): string => `${streamId} to ${toSeq}`;

function runValueOf(rows: readonly SegmentSummary[]): Uint8Array {
  const ids = rows.map(({ idMin }) => idMin);
  return encodeRunValue(rows.reduce(joinSummaries), ids);
}

export class SegmentDirectory {
  readonly #reader: Pick<StateReader, 'getIndex'> | undefined;
  readonly #cache: LruCache<SealedSegment | RunPage>;
  /** The runs to write, and without a value those to delete. */
  readonly #unsaved = new Map<string, { readonly run: RunPlace; readonly value?: Uint8Array }>();
  /** The pages that the store does not have yet. A run that apply has replaced keeps its page for as long as it is published. */
  readonly #heldPages = new WeakMap<RunPlace, RunPage>();
  #saving: RunPage[] = [];

  /** @param reader is undefined until the state is loaded */
  constructor(reader: Pick<StateReader, 'getIndex'> | undefined, cacheBytes: number) {
    this.#reader = reader;
    this.#cache = new LruCache(cacheBytes);
  }

  /** Returns a published descriptor. @throws LogboomError DATA_CORRUPT, STATE_STORE_FAILED */
  descriptorAt(place: SegmentPlace): SealedSegment {
    const name = nameOfSegment(place);
    const cached = this.#cache.get(name) as SealedSegment | undefined;
    return cached ?? this.#keep(decodeSegmentValue(this.#read(segmentKey(place.streamId, place.toSeq), name)));
  }

  /** @param run is applied or published now @throws LogboomError DATA_CORRUPT, STATE_STORE_FAILED */
  pageOf(run: SegmentRun): RunPage {
    const name = nameOfRun(run);
    const known = this.#heldPages.get(run) ?? (this.#cache.get(name) as RunPage | undefined);
    if (known?.run === run) return known;
    try {
      return this.#keepPage(new RunPage(run, this.#read(runPageKey(run.streamId, run.fromSeq), name)));
    } catch (error) {
      if (!isLogboomError(error, 'DATA_CORRUPT')) throw error;
      return this.#repairPage(run);
    }
  }

  /** Each descriptor begins at the seq in the key of the one before it, so a run can be read backward without its page. */
  #repairPage(run: SegmentRun): RunPage {
    const rows: SegmentSummary[] = [];
    while (rows.length < run.count)
      rows.unshift(summaryOf(this.descriptorAt({ streamId: run.streamId, toSeq: rows[0]?.fromSeq ?? run.toSeq })));
    const page = new RunPage(run, encodePageValue(rows));
    this.#heldPages.set(run, page);
    if (!this.#unsaved.has(nameOfRun(run))) this.#unsaved.set(nameOfRun(run), { run, value: runValueOf(rows) });
    return page;
  }

  /** @param rows the summaries of consecutive segments */
  addRun(rows: readonly SegmentSummary[]): SegmentRun {
    const value = runValueOf(rows);
    const run = decodeRunValue(value);
    this.#heldPages.set(run, new RunPage(run, encodePageValue(rows)));
    this.#unsaved.set(nameOfRun(run), { run, value });
    return run;
  }

  removeRun({ streamId, fromSeq }: RunPlace): void {
    const run = { streamId, fromSeq };
    this.#unsaved.set(nameOfRun(run), { run });
  }

  /** The store must have the writes at the next `publish`. @param stampLsn is undefined if no stamp is needed */
  takeWrites(stampLsn: number | undefined): IndexWrite[] {
    const writes: IndexWrite[] = [];
    let bytes = 0;
    for (const [name, { run, value }] of this.#unsaved) {
      if (bytes >= writeBytesMax) return writes;
      const { streamId, fromSeq } = run;
      const page = this.#heldPages.get(run);
      writes.push(
        { key: runKey(streamId, fromSeq), value },
        { key: runPageKey(streamId, fromSeq), value: page?.bytes },
      );
      if (page !== undefined) this.#saving.push(page);
      bytes += keysBytes + (page?.bytes.length ?? 0);
      this.#unsaved.delete(name);
    }
    if (stampLsn !== undefined) writes.push({ key: directoryStampKey, value: encodeNumberValue(stampLsn) });
    return writes;
  }

  /** @param written the descriptors that the store has got since the last call */
  publish(written: Iterable<SealedSegment>): void {
    for (const segment of written) this.#keep(segment);
    for (const page of this.#saving) this.#heldPages.delete(this.#keepPage(page).run);
    this.#saving = [];
  }

  #keep(segment: SealedSegment): SealedSegment {
    this.#cache.set(nameOfSegment(segment), segment, entryBytes);
    return segment;
  }

  #keepPage(page: RunPage): RunPage {
    this.#cache.set(nameOfRun(page.run), page, entryBytes + page.bytes.length);
    return page;
  }

  #read(key: Uint8Array, name: string): Uint8Array {
    assert(this.#reader !== undefined, () => 'segments are read from a state that was never loaded');
    const value = this.#reader.getIndex(key);
    if (value !== undefined) return value;
    throw new LogboomError('DATA_CORRUPT', `the state store lacks an entry about the segments of stream ${name}`);
  }
}
