/** Makes a segment file of batches. */
import { Codec } from '../../../../lib/base/ports/compressor.js';
import { weightOf } from '../../../../lib/base/ports/segment-codec.js';
import { isErasedRecord } from '../../../../lib/records/erased.js';
import { RecordSetSplitter, type RecordSetFrame } from '../../../../lib/records/parts.js';
import { corruptBatch } from '../../../../lib/records/reader.js';
import type { SearchSegment } from '../../common/segments.js';
import { sizings, stripeCounts, type FilterKind } from '../../filter/bloom.js';
import { looksRandom } from '../../filter/looks-random.js';
import type { BatchFacts, WholeBatch } from '../batch-facts.js';
import { writeHeaders, writeSpans } from '../batch-table.js';
import { writeBatchFrame } from '../frames.js';
import { noPart, PartWriter, type Part } from '../part.js';
import { placeColumns, withFieldList } from './column-layout.js';
import { derivedVersion as newestVersion, nanosOf, sketchBytesMax, spanOf, type WordListParts } from '../directory.js';
import { otherFields } from '../field-list.js';
import { SegmentFileWriter } from './file-writer.js';
import { writeGroup, type SegmentWriteState } from './group-writer.js';
import { groupRows } from './grouping.js';
import { namesOfLines } from '../summary.js';
import { withKernels, type Kernels } from './kernels.js';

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

interface EncodedSegment {
  readonly facts: SegmentFacts;
  readonly name: string;
  readonly bytes: Buffer;
}

/** With more sources, the summary would be little smaller than the runs of all groups. */
const summarySourcesMax = (rows: number): number => Math.min(4096, Math.max(64, rows / 16));
const summaryNamesMax = 1024;

/**
 * @param batches consecutive, one at least. Their contents may lie in the last `kernelBuffer`.
 * @throws LogboomError DATA_CORRUPT
 */
export function encodeSegment(batches: readonly WholeBatch[], options: EncodeOptions): EncodedSegment {
  if (batches.some(({ facts, content }) => content.length !== facts.uncompressedBytes))
    throw corruptBatch('it has another size than its header says');
  const hasText = weightOfAll(batches) < options.textlessWeightMin || !looksMostlyRandom(batches);
  const contents = batches.map(({ content }) => content);
  return withKernels(contents, (kernels, starts) => writeFile(kernels, batches, starts, hasText, options));
}

function writeFile(
  kernels: Kernels,
  batches: readonly WholeBatch[],
  starts: readonly number[],
  hasText: boolean,
  { topic, blockBytes, derivedVersion = newestVersion, nameOf }: EncodeOptions,
): EncodedSegment {
  const { call } = kernels;
  const isVersion2 = derivedVersion >= 2;
  const weight = weightOfAll(batches);
  const file = new SegmentFileWriter(Math.ceil(weight / 4) + Math.min(weight, blockBytes));
  const staged = isVersion2 ? new SegmentFileWriter(Math.ceil(weight / 8)) : file;
  const recordCount = sum(batches, ({ facts }) => facts.recordCount);
  call.beginRecords(
    recordCount,
    sum(batches, ({ facts }) => facts.uncompressedBytes),
  );
  const frames = addBatches(kernels, batches, starts, (content) =>
    file.storeBytes(hasText ? content : Buffer.alloc(0)),
  );

  const fromSeq = batches[0]?.facts.firstSeq ?? 0;
  const { rowCount, groups: places } = groupRows(kernels, topic, blockBytes);
  const draft = {
    kernels,
    file,
    staged,
    fromSeq,
    hasText,
    derivedVersion,
    filters: [],
    attributeNames: new Set<string>(),
    namesInLines: new Set<string>(),
  };
  call.beginGroups(...kernels.pass(Buffer.from(topic)), derivedVersion);
  const groups =
    staged === file
      ? places.map((blocks) => withFieldList(file, writeGroup(draft, blocks)))
      : placeColumns(
          file,
          staged,
          places.map((blocks) => writeGroup(draft, blocks)),
        );
  if (staged !== file) staged.discard();
  const spans = groups.flatMap(({ blocks }) => blocks.map(spanOf));
  // A segment without rows matches no search, whatever its times are.
  const emptyNanos = nanosOf(batches[0]?.facts.appendTimeMs ?? 0, 0);
  const [first = { minNanos: emptyNanos, maxNanos: emptyNanos }] = spans;
  const facts = {
    fromSeq,
    toSeq: fromSeq + recordCount,
    minNanos: spans.map(({ minNanos }) => minNanos).reduce((a, b) => (a < b ? a : b), first.minNanos),
    maxNanos: spans.map(({ maxNanos }) => maxNanos).reduce((a, b) => (a > b ? a : b), first.maxNanos),
    blockCount: spans.length,
    weight,
    hasText,
  };
  const name = nameOf(facts);
  const headers = batches.map((batch) => batch.facts);
  const parts = {
    frames: file.storeBytes(frames),
    headers: file.store((out) => writeHeaders(out, headers)),
    spans: file.store((out) => writeSpans(out, headers)),
    erased: rowCount === recordCount ? noPart : file.storeBytes(kernels.bytes(call.writeErased(recordCount))),
    summary: file.store((out) => writeSummary(out, draft, rowCount, topic)),
    stripes: {
      ids: storeStripes(draft, 'ids'),
      grams: storeStripes(draft, 'grams'),
      letters: storeStripes(draft, 'letters'),
      values: storeStripes(draft, 'values'),
    },
    words: isVersion2 ? storeWords(draft) : undefined,
  };
  return { facts, name, bytes: file.finish({ ...facts, ...parts, name, derivedVersion, groups, packs: [] }) };
}

export function looksMostlyRandom(batches: readonly WholeBatch[]): boolean {
  let spareBytes = sum(batches, ({ content }) => content.length) - weightOfAll(batches) / 2;
  return spareBytes >= 0 && batches.every(({ content }) => looksRandom(content) || (spareBytes -= content.length) >= 0);
}

const weightOfAll = (batches: readonly WholeBatch[]): number => sum(batches, ({ facts }) => weightOf(facts));

const sum = (batches: readonly WholeBatch[], of: (batch: WholeBatch) => number): number =>
  batches.reduce((total, batch) => total + of(batch), 0);

/** One part holds the same stripe of all blocks, so that a look-up reads little for each key. */
function storeStripes({ file, filters: all }: SegmentWriteState, kind: FilterKind): Part[] {
  const filters = all.map((ofBlock) => ofBlock[kind]);
  if (kind !== 'grams' && filters.every(({ stripeBytes }) => stripeBytes === 0)) return [];
  const stripe = new Uint8Array(filters.reduce((bytes, { stripeBytes }) => bytes + stripeBytes, 0));
  return Array.from({ length: stripeCounts[kind] }, (_, index) => {
    let end = 0;
    for (const { bits, stripeBytes } of filters) {
      stripe.set(bits.subarray(index * stripeBytes, (index + 1) * stripeBytes), end);
      end += stripeBytes;
    }
    return file.storeAsIs(stripe);
  });
}

/** Writes nothing if there is too much to list. */
function writeSummary(out: PartWriter, draft: SegmentWriteState, rowCount: number, topic: string): void {
  const { kernels, attributeNames } = draft;
  if (attributeNames.has(otherFields) || attributeNames.size > summaryNamesMax) return;
  if (kernels.call.sourceCount() > summarySourcesMax(rowCount)) return;
  const totals = kernels.bytes(kernels.call.writeSourceTotals());
  const names = [
    ...attributeNames,
    ...(draft.derivedVersion >= 3 ? namesOfLines(totals, topic, draft.namesInLines) : []),
  ];
  out.number(names.length);
  for (const name of names) out.sized(Buffer.from(name));
  out.raw(totals);
}

const storeWords = ({ kernels, file, filters }: SegmentWriteState): WordListParts => ({
  text: file.storeBytes(kernels.bytes(kernels.call.writeWords())),
  blocks: file.storeBytes(kernels.bytes(kernels.call.writeWordBlocks())),
  sketch: kernels.filter(kernels.call.letterKeys(), sketchBytesMax(filters.length), sizings.sketch),
});

/**
 * Gives the records of a segment's batches to the kernels, and writes the frames that put them together again.
 *
 * Returns the part of frames.
 *
 * @param starts the address of each batch's content
 * @param storeCopy stores a batch that its frame would not give back byte for byte
 * @throws LogboomError DATA_CORRUPT
 */
function addBatches(
  kernels: Kernels,
  batches: readonly Omit<WholeBatch, 'content'>[],
  starts: readonly number[],
  storeCopy: (content: Buffer) => Part,
): Buffer {
  const { call } = kernels;
  const frames = new PartWriter(1024);
  let index = 0;
  batches.forEach(({ facts, topicPrefix }, at) => {
    if (topicPrefix !== undefined && topicPrefix !== batches[at - 1]?.topicPrefix)
      call.setTopicPrefix(...kernels.pass(topicPrefix));
    const start = starts[at] as number;
    const end = start + facts.uncompressedBytes;
    const frame = call.addBatch(
      start,
      end,
      facts.codec === Codec.zstdLabels,
      index,
      facts.recordCount,
      facts.appendTimeMs,
    );
    if (frame !== 0) frames.sized(kernels.bytes(frame));
    else {
      const content = Buffer.from(kernels.heap.subarray(start, end));
      writeBatchFrame(frames, addUnusualBatch(kernels, facts, content, start, index) ?? { copy: storeCopy(content) });
    }
    index += facts.recordCount;
  });
  return frames.written;
}

function addUnusualBatch(
  kernels: Kernels,
  facts: BatchFacts,
  content: Buffer,
  start: number,
  firstIndex: number,
): RecordSetFrame | undefined {
  const { call } = kernels;
  const splitter = new RecordSetSplitter();
  const { reader } = splitter;
  const sourceOfSet: number[] = [];
  for (splitter.open(content, facts.codec === Codec.zstdLabels, facts.recordCount); splitter.next();) {
    if (isErasedRecord(content, reader.start, reader.end)) continue;
    const ms = reader.timestampMs(facts.appendTimeMs);
    const source = (sourceOfSet[reader.labelSet] ??= call.addSource(
      start + reader.labelsStart(),
      start + reader.labelsEnd(),
    ));
    const shape = call.addShape(...kernels.pass(splitter.shape.written));
    const { index, valueStart, valueEnd } = reader;
    call.addRecord(firstIndex + index, ms, reader.nanosAfter(ms), start + valueStart, start + valueEnd, source, shape);
  }
  return splitter.frame();
}
