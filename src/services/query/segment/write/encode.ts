/** Makes a segment file of batches. */
import { weightOf } from '../../../../lib/base/ports/segment-codec.js';
import type { SearchSegment } from '../../common/segments.js';
import { stripeCounts, type FilterKind } from '../../filter/bloom.js';
import { looksRandom } from '../../filter/looks-random.js';
import type { WholeBatch } from '../batch-facts.js';
import { writeHeaders, writeSpans } from '../batch-table.js';
import { placeColumns, withFieldList } from './column-layout.js';
import { derivedVersion as newestVersion, nanosOf, spanOf } from '../directory.js';
import { writeErased } from '../erased-list.js';
import { otherFields } from '../field-list.js';
import { SegmentFileWriter } from './file-writer.js';
import { writeBatchFrame } from '../frames.js';
import { writeGroup, type SegmentWriteState } from './group-writer.js';
import { groupRows } from './grouping.js';
import { noPart, PartWriter, type Part } from '../part.js';
import { SegmentRows } from '../rows.js';
import { WordListWriter } from './word-list-writer.js';
import { writeSummary } from '../summary.js';

export type SegmentFacts = Omit<SearchSegment, 'path'>;

export interface EncodeOptions {
  readonly topic: string;
  readonly blockBytes: number;
  /** The newest by default. */
  readonly derivedVersion?: number;
  /** From this weight on, a segment whose values mostly look random is written without them. */
  readonly textlessWeightMin: number;
  /** The file has its own name in it, so that it is not taken for another. */
  readonly nameOf: (facts: SegmentFacts) => string;
}

/**
 * @param batches consecutive, one at least
 * @throws LogboomError DATA_CORRUPT
 */
export function encodeSegment(
  batches: readonly WholeBatch[],
  { topic, blockBytes, derivedVersion = newestVersion, textlessWeightMin, nameOf }: EncodeOptions,
): { readonly facts: SegmentFacts; readonly name: string; readonly bytes: Buffer } {
  const weight = sum(batches, ({ facts }) => weightOf(facts));
  const hasText = weight < textlessWeightMin || !looksMostlyRandom(batches);
  const file = new SegmentFileWriter();
  const staged = derivedVersion >= 2 ? new SegmentFileWriter() : file;
  const rows = new SegmentRows(sum(batches, ({ facts }) => facts.recordCount));
  const frames = new PartWriter(1024);
  for (const batch of batches)
    writeBatchFrame(frames, rows.add(batch) ?? { copy: file.storeBytes(hasText ? batch.content : Buffer.alloc(0)) });

  const fromSeq = batches[0]?.facts.firstSeq ?? 0;
  const { order, groups: places } = groupRows(rows, blockBytes);
  const attributeNames = new Set<string>();
  const draft = {
    file,
    staged,
    rows,
    order,
    topic,
    fromSeq,
    hasText,
    derivedVersion,
    filters: [],
    words: derivedVersion >= 2 ? new WordListWriter() : undefined,
    attributeNames,
    text: new PartWriter(2 ** 16),
  };
  const groups =
    staged === file
      ? places.map((blocks) => withFieldList(file, writeGroup(draft, blocks)))
      : placeColumns(
          file,
          staged,
          places.map((blocks) => writeGroup(draft, blocks)),
        );
  const spans = groups.flatMap(({ blocks }) => blocks.map(spanOf));
  // A segment without rows matches no search, whatever its times are.
  const emptyNanos = nanosOf(batches[0]?.facts.appendTimeMs ?? 0, 0);
  const [first = { minNanos: emptyNanos, maxNanos: emptyNanos }] = spans;
  const facts = {
    fromSeq,
    toSeq: fromSeq + rows.count,
    minNanos: spans.map(({ minNanos }) => minNanos).reduce((a, b) => (a < b ? a : b), first.minNanos),
    maxNanos: spans.map(({ maxNanos }) => maxNanos).reduce((a, b) => (a > b ? a : b), first.maxNanos),
    blockCount: spans.length,
    weight,
    hasText,
  };
  const name = nameOf(facts);
  const listed = attributeNames.has(otherFields) ? undefined : attributeNames;
  const headers = batches.map((batch) => batch.facts);
  const parts = {
    frames: file.storeBytes(frames.written),
    headers: file.store((out) => writeHeaders(out, headers)),
    spans: file.store((out) => writeSpans(out, headers)),
    erased: order.length === rows.count ? noPart : file.store((out) => writeErased(out, rows)),
    summary: file.store((out) => writeSummary(out, rows, order, listed)),
    stripes: {
      grams: storeStripes(draft, 'grams'),
      letters: storeStripes(draft, 'letters'),
      values: storeStripes(draft, 'values'),
    },
    words: draft.words?.finish(file),
  };
  return { facts, name, bytes: file.finish({ ...facts, ...parts, name, derivedVersion, groups, packs: [] }) };
}

export const looksMostlyRandom = (batches: readonly WholeBatch[]): boolean =>
  sum(batches, ({ content }) => (looksRandom(content) ? content.length : 0)) >=
  sum(batches, ({ facts }) => weightOf(facts)) / 2;

const sum = (batches: readonly WholeBatch[], of: (batch: WholeBatch) => number): number =>
  batches.reduce((total, batch) => total + of(batch), 0);

/** One part holds the same stripe of all blocks, so that a look-up reads little for each key. */
function storeStripes({ file, filters: all }: SegmentWriteState, kind: FilterKind): Part[] {
  const filters = all.map((ofBlock) => ofBlock[kind]);
  if (kind !== 'grams' && filters.every(({ stripeBytes }) => stripeBytes === 0)) return [];
  const stripe = new PartWriter(1024);
  return Array.from({ length: stripeCounts[kind] }, (_, index) => {
    stripe.reset(0);
    for (const { bits, stripeBytes } of filters) stripe.raw(bits, index * stripeBytes, (index + 1) * stripeBytes);
    return file.storeAsIs(stripe.written);
  });
}
