/** Decides which streams of a partition are due to be sealed. */
import { fourthFeatureLevel } from '../../lib/base/feature-level.js';
import { auditTopic, isSystemStream, isUnlisted } from '../../lib/base/shards.js';
import { weightOf } from '../../lib/base/ports/segment-codec.js';
import type { SealedSegment, StreamView } from '../streams/index.js';
import type { UnsealedTail, TailSize } from './tail-sizes.js';
import type { SealingOptions, SealingParts } from './types.js';

export interface SizedTail {
  readonly tail: UnsealedTail;
  readonly size: TailSize;
  /** The number of segments that the stream has already. */
  readonly segmentCount: number;
  /** Whether the records expire too soon for a segment to be worth building. */
  readonly isShortLived: boolean;
  /** Whether the stream has local limits. Only sealed records can be evicted to meet them. */
  readonly isTiered: boolean;
  /**
   * Whether the tail has records that are marked for erasure, or beyond local limits. Their bytes leave the store only when
   * the tail is sealed.
   */
  readonly isUrgent: boolean;
}

export interface DueTail extends SizedTail {
  /** Whether the tail is sealed regardless of its size, because it is urgent or the partition has too many batches. */
  readonly isForced: boolean;
}

/** The highest compression ratio that is assumed when deciding whether a tail could fill a segment. */
export const compressionMax = 32;
/**
 * Where nothing merges segments, a forced one needs `batchesMin` batches, and `batchesPerSegment` for each segment that its stream
 * has already. A slow stream's segments and its tail then both grow with the square root of its appends.
 */
const unmerged = { batchesMin: 128, batchesPerSegment: 16 };
const shortLivedMs = 10 * 60_000;

/** Whether small segments are merged, so that sealing may make as many as it needs. */
export const isMerging = ({ options, featureLevel }: Pick<SealingParts, 'options' | 'featureLevel'>): boolean =>
  options.isEnabled && options.merge && featureLevel() >= fourthFeatureLevel;

export const recordsIn = (tails: readonly UnsealedTail[]): number =>
  tails.reduce((sum, { records }) => sum + records, 0);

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
  if (fromSeq >= stream.nextSeq || isSystemStream(stream.name)) return undefined;
  // The audit of changes has too few records to need files.
  if (stream.name === auditTopic && isUnlisted(stream)) return undefined;
  const storedBytes = before ? stream.bytesThrough - before.bytesThrough : stream.storedBytes;
  return { streamId: stream.id, fromSeq, records: stream.nextSeq - fromSeq, storedBytes };
}

/**
 * Returns the tails that may be due, with the most records first, without reading the store. The record count serves as
 * an upper bound of the batch count. If a tail may be forced, those that are left out have at most half of `tailBatches`.
 */
export function worthMeasuring(tails: readonly UnsealedTail[], options: SealingOptions): UnsealedTail[] {
  const { tailBatches, segmentBatches } = options;
  const mayBeForced = recordsIn(tails) > tailBatches;
  const recordsMin = mayBeForced ? Math.min(unmergedMin(0, options), tailBatches / (2 * tails.length)) : segmentBatches;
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
 * Returns the tails that fill a segment or are urgent. While the partition has too many unsealed batches, the largest other
 * tails are added.
 *
 * @param partition `smallRecords` counts the records of the tails that were not worth measuring
 */
export function dueTails(
  tails: readonly SizedTail[],
  options: SealingOptions,
  partition: { readonly isMerging: boolean; readonly smallRecords: number },
): DueTail[] {
  const isWhole = (tail: SizedTail): boolean => segmentsIn(tail.size, options) >= 1 && isWorthSealing(tail);
  const isDue = (tail: SizedTail): boolean => tail.isUrgent || isWhole(tail);
  const due: DueTail[] = tails.filter(isDue).map((tail) => ({ ...tail, isForced: tail.isUrgent }));
  const others = tails.filter((tail) => !isDue(tail)).sort((a, b) => b.size.batches - a.size.batches);
  let batches = others.reduce((sum, { size }) => sum + size.batches, partition.smallRecords);
  for (const tail of others) {
    if (batches <= options.tailBatches) break;
    if (!partition.isMerging && tail.size.batches < unmergedMin(tail.segmentCount, options)) continue;
    due.push({ ...tail, isForced: true });
    batches -= tail.size.batches;
  }
  return due;
}

const unmergedMin = (segmentCount: number, { segmentBatches, tailBatches }: SealingOptions): number =>
  tailBatches === 0
    ? 0
    : Math.min(Math.max(unmerged.batchesMin, unmerged.batchesPerSegment * segmentCount), segmentBatches);
