/**
 * Decides which streams of a partition are due to be sealed. Sealing is not triggered by age, because that would
 * produce many tiny files.
 */
import { isSystemStream, isUnlisted } from '../../lib/base/shards.js';
import { weightOf } from '../../lib/base/ports/segment-codec.js';
import type { SealedSegment, StreamView } from '../streams/index.js';
import type { UnsealedTail, TailSize } from './tail-sizes.js';
import type { SealingOptions } from './types.js';

export interface SizedTail {
  readonly tail: UnsealedTail;
  readonly size: TailSize;
  /** The number of segments that the stream has already. */
  readonly segmentCount: number;
  /** Whether the records expire too soon for a segment to be worth building. */
  readonly isShortLived: boolean;
  /** Whether the stream has local limits. Only sealed records can be evicted to meet them. */
  readonly isTiered: boolean;
  /** Whether the tail has records marked for erasure. Their bytes leave the store only when the tail is sealed. */
  readonly isMarked: boolean;
}

export interface DueTail extends SizedTail {
  /**
   * Whether the tail is sealed regardless of its size, because of an erasure or because the partition has too many
   * batches.
   */
  readonly isForced: boolean;
}

/** The highest compression ratio that is assumed when deciding whether a tail could fill a segment. */
const compressionMax = 32;
/** A file for fewer batches would cost more than their keys in the state store do. */
const forcedBatchesMin = 128;
/**
 * A forced segment also needs this many batches for each segment that its stream has already. Every descriptor stays in
 * memory and in each snapshot, so a slow stream's segment count must not grow linearly with its appends. With this
 * rule, the count and the tail both grow with the square root.
 */
const forcedBatchesPerSegment = 16;
const shortLivedMs = 10 * 60_000;

/**
 * Returns undefined if there is nothing to seal.
 * @param reserved the stream's last segment, whether sealed or in progress
 */
export function tailOf(
  stream: StreamView,
  reserved: Pick<SealedSegment, 'toSeq' | 'bytesThrough'> | undefined,
): UnsealedTail | undefined {
  const before = reserved !== undefined && reserved.toSeq > stream.firstSeq ? reserved : undefined;
  const fromSeq = before?.toSeq ?? stream.firstSeq;
  if (fromSeq >= stream.nextSeq || isSystemStream(stream.name) || isUnlisted(stream)) return undefined;
  const storedBytes = before ? stream.bytesThrough - before.bytesThrough : stream.storedBytes;
  return { streamId: stream.id, fromSeq, records: stream.nextSeq - fromSeq, storedBytes };
}

/**
 * Returns the tails that may be due, with the most records first, without reading the store. The record count serves as
 * an upper bound of the batch count.
 */
export function worthMeasuring(tails: readonly UnsealedTail[], options: SealingOptions): UnsealedTail[] {
  const mayBeForced = tails.reduce((sum, { records }) => sum + records, 0) > options.tailBatches;
  const recordsMin = mayBeForced ? forcedMin(0, options) : options.segmentBatches;
  const recordWeight = weightOf({ uncompressedBytes: 0, recordCount: 1 });
  const mayBeWhole = ({ storedBytes, records }: UnsealedTail): boolean =>
    compressionMax * storedBytes + recordWeight * records >= options.segmentBytes;
  return tails.filter((tail) => tail.records >= recordsMin || mayBeWhole(tail)).sort((a, b) => b.records - a.records);
}

export function isShortLived(
  { config }: StreamView,
  size: TailSize,
  tail: UnsealedTail,
  options: SealingOptions,
): boolean {
  const { retentionAgeMs, retentionBytes } = config;
  const segmentStoredBytes = tail.storedBytes / Math.max(1, segmentsIn(size, options));
  return (
    (retentionAgeMs > 0 && retentionAgeMs <= shortLivedMs) ||
    (retentionBytes > 0 && retentionBytes < 2 * segmentStoredBytes)
  );
}

/** Returns the number of segments that a tail would fill, which may be fractional. */
export const segmentsIn = (
  { batches, weight }: Pick<TailSize, 'batches' | 'weight'>,
  options: SealingOptions,
): number => Math.max(weight / options.segmentBytes, batches / options.segmentBatches);

/** Whether the tail should be sealed as soon as it fills a segment. */
export const isWorthSealing = ({ size, isShortLived, isTiered }: SizedTail): boolean =>
  isTiered || (!isShortLived && !size.gainsLittle);

/**
 * Returns the tails that fill a segment or have records marked for erasure. While the partition has too many unsealed
 * batches, the largest other tails are added.
 */
export function dueTails(tails: readonly SizedTail[], options: SealingOptions): DueTail[] {
  const isWhole = (tail: SizedTail): boolean => segmentsIn(tail.size, options) >= 1 && isWorthSealing(tail);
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
