/** The blocks of an open segment, and which of them a search needs. */
import type { RangesNeeded } from '../../../lib/base/ports/segment-codec.js';
import { BlockRows, TextMissing } from '../columns/block-rows.js';
import type { SegmentPeriod } from '../columns/period.js';
import type { IndexCondition, QueryPipeline } from '../common/records.js';
import { BlockFilters } from '../segment/block-filters.js';
import type { RecordSpan } from '../common/segments.js';
import { spanOf, type Block, type RowGroup } from '../segment/directory.js';
import { catchMissing, readFailureOf, type ReadFailure } from '../segment/fetched-bytes.js';
import { GroupReader } from '../segment/group-reader.js';
import { unreadable } from '../segment/part.js';
import type { SegmentFile } from '../segment/segment-file.js';
import { sourcesOfBlock } from '../segment/source-totals.js';
import type { WantedRecords } from '../common/wanted-records.js';
import { manyTopics } from '../records/fields.js';

export type ScanFailure = ReadFailure | { readonly type: 'textless' };

/** @throws the error itself, if it is of another kind */
export const scanFailureOf = (error: unknown): ScanFailure =>
  error instanceof TextMissing ? { type: 'textless' } : readFailureOf(error);

/** This many groups stay open when blocks are read out of order. A search seldom returns to an older one. */
const openGroupsMax = 4;

export class SegmentBlocks {
  /** A block's number is its index in this array. */
  readonly all: Block[] = [];
  readonly #file: SegmentFile;
  readonly topic: string;
  readonly wanted: WantedRecords;
  readonly #groups: RowGroup[] = [];
  readonly #readers = new Map<RowGroup, GroupReader>();
  readonly #openGroupsMax: number;
  readonly #columnBytesMax = new Map<RowGroup, number>();
  #madeFilters: BlockFilters | undefined;
  #prefersText = false;

  /** @param isInOrder whether blocks are read in ascending order, so that one open group is enough */
  constructor(file: SegmentFile, topic: string, wanted: WantedRecords, isInOrder = true) {
    this.#openGroupsMax = isInOrder ? 1 : openGroupsMax;
    for (const group of file.directory.groups) {
      for (const block of group.blocks) {
        this.all.push(block);
        this.#groups.push(group);
      }
    }
    this.#file = file;
    this.topic = file.hasManyTopics ? manyTopics : topic;
    this.wanted = wanted;
  }

  at(number: number): Block {
    const block = this.all[number];
    if (block === undefined) throw unreadable('it has changed since the search began');
    return block;
  }

  /** Returns the bounds of a selected block, in joint seqs. */
  spanAt(number: number): RecordSpan {
    return this.wanted.jointSpanOf(spanOf(this.at(number)));
  }

  /**
   * Returns the numbers of the blocks that neither bounds nor filters rule out. @throws RangesNeeded, after all blocks
   * were checked
   */
  select(pipeline: QueryPipeline, period: SegmentPeriod): number[] {
    const filters = this.#filters;
    const numbers: number[] = [];
    let needed: RangesNeeded | undefined;
    for (const [number, block] of this.all.entries()) {
      if (!this.wanted.hasAny(block) || !period.touches(block.minMs, block.maxMs)) continue;
      const error = catchMissing(() => {
        const mayMeet = this.#hasOthers(block) || filters.mayMeet(number, pipeline.requirements.condition);
        if (mayMeet && !this.#failsByLabels(block, pipeline)) numbers.push(number);
      });
      needed ??= error;
    }
    if (needed !== undefined) throw needed;
    return numbers;
  }

  /**
   * Call before the blocks are searched for hits in the repository. A group's column is then not fetched if it takes more
   * than half as much as these blocks' text, which their hits need anyway. The other parts of a record come with the text.
   */
  preferText(numbers: readonly number[]): void {
    this.#prefersText = true;
    for (const { parts } of this.#file.directory.groups)
      this.#file.fetchTogether([parts.seqs, parts.nanos, parts.lengths, parts.shapes]);
    for (const number of numbers) {
      const { text } = this.at(number);
      const group = this.#groups[number] as RowGroup;
      this.#columnBytesMax.set(group, (this.#columnBytesMax.get(group) ?? 0) + text.length / 2);
    }
  }

  /**
   * The rows are valid until the next call.
   *
   * @param asksIndex whether the rows may consult the index, to avoid reading their text
   */
  rowsOf(number: number, asksIndex = false): BlockRows {
    const block = this.at(number);
    const mayMeet = (condition: IndexCondition): boolean => this.#filters.mayMeet(number, condition);
    return new BlockRows(this.#file, this.#readerOf(number), block, this.wanted, {
      mayMeet: asksIndex && !this.#file.hasOthers ? mayMeet : undefined,
      mayMeetInFilter: this.#prefersText || this.#hasOthers(block) ? undefined : mayMeet,
      mayLackValues: (place, names) => this.#filters.mayLackValues(number, place, names),
    });
  }

  /** No rows of the segment may be used afterwards. */
  close(): void {
    for (const group of this.#readers.keys()) this.#close(group);
  }

  /** The filters of such a block are not asked, or the work of a search would tell the caller which words another topic has. */
  #hasOthers(block: Block): boolean {
    return this.#file.hasOthers && !this.wanted.hasAll(block);
  }

  /** Once the runs are fetched, they take the place of the filters' keys of labels. */
  #failsByLabels(block: Block, pipeline: QueryPipeline): boolean {
    if (!this.#file.hasFetchedRuns) return false;
    const { totals, mayHaveAttribute } = sourcesOfBlock(this.#file, block, this.topic);
    return totals.sources.every((source) => pipeline.judge(totals.labelSets.at(source), mayHaveAttribute) === 'none');
  }

  get #filters(): BlockFilters {
    return (this.#madeFilters ??= new BlockFilters(this.#file, this.all, (block, name) =>
      this.#readerOf(block).mayHaveAttribute(name),
    ));
  }

  #close(group: RowGroup): void {
    this.#readers.get(group)?.release();
    this.#readers.delete(group);
  }

  #readerOf(number: number): GroupReader {
    const group = this.#groups[number] as RowGroup;
    let reader = this.#readers.get(group);
    if (reader === undefined) {
      if (this.#readers.size === this.#openGroupsMax) this.#close(this.#readers.keys().next().value as RowGroup);
      this.#readers.set(group, (reader = new GroupReader(this.#file, group, this.topic)));
    }
    reader.columnBytesMax = this.#columnBytesMax.get(group) ?? Infinity;
    return reader;
  }
}
