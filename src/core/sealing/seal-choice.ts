/** Which streams of a partition are due to be sealed. Age alone makes none due, because it would make many tiny files. */
import { isSystemStream, isUnlisted } from '../../lib/base/shards.js';
import { weightOf } from '../../lib/base/ports/segment-codec.js';
import type { SealedSegment, StreamView } from '../streams/index.js';
import type { Tail, TailSize } from './tail-sizes.js';
import type { SealingOptions } from './types.js';

export interface SizedTail {
  readonly tail: Tail;
  readonly size: TailSize;
  /** The segments that its stream has. */
  readonly segmentCount: number;
  /** Its records expire too soon for a segment to pay. */
  readonly isShortLived: boolean;
  /** Its stream has local limits, and only segments can leave the disks. */
  readonly isTiered: boolean;
  /** It has erased records, whose bytes leave the store only when it is sealed. */
  readonly isMarked: boolean;
}

export interface DueTail extends SizedTail {
  /** It is marked, or the partition has too many batches, so it is sealed whatever its size. */
  readonly isForced: boolean;
}

/** A tail with fewer stored bytes than a segment's weight divided by this is not measured. */
const compressionMax = 32;
/** A file for fewer batches would cost more than their keys do. */
const forcedBatchesMin = 128;
/**
 * Nor is a file made for fewer batches than this many for each that its stream has. Every segment stays in memory and in each snapshot,
 * so the files of a slow stream among many must not grow in proportion to its appends. They and its tail grow with the square root.
 */
const forcedBatchesPerSegment = 16;
const shortLivedMs = 10 * 60_000;

/** Undefined if there is nothing to seal. @param reserved the last segment of the stream, sealed or on its way */
export function tailOf(
  stream: StreamView,
  reserved: Pick<SealedSegment, 'toSeq' | 'bytesThrough'> | undefined,
): Tail | undefined {
  const before = reserved !== undefined && reserved.toSeq > stream.firstSeq ? reserved : undefined;
  const fromSeq = before?.toSeq ?? stream.firstSeq;
  if (fromSeq >= stream.nextSeq || isSystemStream(stream.name) || isUnlisted(stream)) return undefined;
  const storedBytes = before ? stream.bytesThrough - before.bytesThrough : stream.storedBytes;
  return { streamId: stream.id, fromSeq, records: stream.nextSeq - fromSeq, storedBytes };
}

/** The tails that may be due, by what is known without reading: a batch has a record at least. The largest come first. */
export function worthMeasuring(tails: readonly Tail[], options: SealingOptions): Tail[] {
  const mayBeForced = tails.reduce((sum, { records }) => sum + records, 0) > options.tailBatches;
  const recordsMin = mayBeForced ? forcedMin(0, options) : options.segmentBatches;
  const recordWeight = weightOf({ uncompressedBytes: 0, recordCount: 1 });
  const mayBeWhole = ({ storedBytes, records }: Tail): boolean =>
    compressionMax * storedBytes + recordWeight * records >= options.segmentBytes;
  return tails.filter((tail) => tail.records >= recordsMin || mayBeWhole(tail)).sort((a, b) => b.records - a.records);
}

export function isShortLived({ config }: StreamView, size: TailSize, tail: Tail, options: SealingOptions): boolean {
  const { retentionAgeMs, retentionBytes } = config;
  const segmentStoredBytes = tail.storedBytes / Math.max(1, segmentsIn(size, options));
  return (
    (retentionAgeMs > 0 && retentionAgeMs <= shortLivedMs) ||
    (retentionBytes > 0 && retentionBytes < 2 * segmentStoredBytes)
  );
}

/** How many whole segments it makes, as a fraction. */
export const segmentsIn = (
  { batches, weight }: Pick<TailSize, 'batches' | 'weight'>,
  options: SealingOptions,
): number => Math.max(weight / options.segmentBytes, batches / options.segmentBatches);

/** Whether whole segments of it are worth making. */
export const pays = ({ size, isShortLived, isTiered }: SizedTail): boolean =>
  isTiered || (!isShortLived && !size.gainsLittle);

/** Those that make a whole segment or are marked, and the largest others for as long as the partition has too many batches. */
export function dueTails(tails: readonly SizedTail[], options: SealingOptions): DueTail[] {
  const isWhole = (tail: SizedTail): boolean => segmentsIn(tail.size, options) >= 1 && pays(tail);
  const isDue = (tail: SizedTail): boolean => tail.isMarked || isWhole(tail);
  const due: DueTail[] = tails.filter(isDue).map((tail) => ({ ...tail, isForced: tail.isMarked }));
  const others = tails.filter((tail) => !isDue(tail)).sort((a, b) => b.size.batches - a.size.batches);
  let batches = others.reduce((sum, { size }) => sum + size.batches, 0);
  for (const tail of others) {
    if (batches <= options.tailBatches) break;
    if (tail.size.batches < forcedMin(tail.segmentCount, options)) continue;
    due.push({ ...tail, isForced: true });
    batches -= tail.size.batches;
  }
  return due;
}

const forcedMin = (segmentCount: number, { segmentBatches, tailBatches }: SealingOptions): number =>
  tailBatches === 0 ? 0 : Math.min(Math.max(forcedBatchesMin, forcedBatchesPerSegment * segmentCount), segmentBatches);
