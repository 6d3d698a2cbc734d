import { ByteBuffer } from '../../../lib/base/byte-buffer.js';
import { writeBytesAttribute, type RecordSetWriter } from '../../../lib/records/writer.js';
import { encodeLabels, type LabelSet } from '../../../client/append/labels.js';
import type { Labels, Loss, RecordOutput, TopicTime } from '../common/source.js';
import { isMarkedOnRecord, type CountedLoss } from '../ledger/ledger.js';
import { recordFramingBytes, type ServerLimits } from './limits.js';
import type { BufferPool } from '../../sending/buffer-pool.js';
import { lastingCopy } from '../../sending/lasting-copy.js';

/** Beyond this many losses in one slice, gaps are aggregated too. */
const lossesMax = 100;
const overdueQuotaBytes = 64 * 1024;

const labelSets = new WeakMap<Labels, LabelSet | undefined>();

/**
 * The attributes of the next record. All slices share this buffer, because a source writes a record and its attributes
 * without waiting in between.
 */
const staged = new ByteBuffer(16 * 1024);

/**
 * Collects the output of one time slice. The records join a batch only when the slice ends, so a source that hangs or
 * throws affects no other. An oversized record would block the whole lane, so it is cut here and reported to the
 * ledger.
 */
export class SliceOutput implements RecordOutput {
  isFull = false;
  topicTime: TopicTime | undefined;
  isTopicMasked: boolean | undefined;
  /** Undefined before the first record. */
  records: RecordSetWriter | undefined;
  valueBytes = 0;
  readonly losses: CountedLoss[] = [];
  readonly #pool: BufferPool;
  readonly #limits: ServerLimits;
  readonly #recordsMax: number;
  #quotaBytes: number;
  #labels: Labels | undefined;
  #labelSet = 0;
  #stagedBytes = 0;
  #stagedCount = 0;

  constructor(pool: BufferPool, limits: ServerLimits, quotaBytes: number) {
    this.#pool = pool;
    this.#limits = limits;
    this.#quotaBytes = Math.min(quotaBytes, limits.batchBytes / 8);
    // The margin is for the records that the last line completes. When a suspected stack trace turns out not to be one,
    // these are about 200 for each of a container's outputs.
    this.#recordsMax = Math.max(limits.batchRecords / 2, limits.batchRecords - 1024);
  }

  /**
   * Shrinks the slice's quota. Ending the slice at once would keep a source that starts each slice slowly from making
   * progress.
   */
  cutShort(): void {
    this.#quotaBytes = Math.min(this.#quotaBytes, overdueQuotaBytes);
  }

  write(labels: Labels, value: Buffer, start: number, end: number, timeNanos?: bigint): void {
    const records = (this.records ??= this.#pool.take());
    if (labels !== this.#labels) {
      const set = this.#labelSetOf(labels);
      this.#labelSet = set === undefined ? 0 : records.labelSet(set.bytes, set.identity);
      this.#labels = labels;
    }
    const isTooLarge =
      end - start + this.#stagedBytes + recordFramingBytes > this.#limits.recordBytes ||
      this.#stagedCount > this.#limits.attributes;
    const keptEnd = isTooLarge ? start + this.#cutDown(labels, end - start) : end;
    staged.length = this.#stagedBytes;
    records.write(this.#labelSet, value, start, keptEnd, staged, timeNanos);
    this.#stagedBytes = 0;
    this.#stagedCount = 0;
    this.valueBytes += keptEnd - start;
    this.isFull = records.payloadBytes >= this.#quotaBytes || records.recordCount >= this.#recordsMax;
  }

  attribute(key: string, value: Buffer, start: number, end: number): void {
    staged.length = this.#stagedBytes;
    writeBytesAttribute(staged, key, value, start, end);
    this.#stagedBytes = staged.length;
    this.#stagedCount += 1;
  }

  loss(loss: Loss): void {
    const { losses } = this;
    const maySum = isMarkedOnRecord(loss.cause) || loss.cause === 'withheld' || losses.length >= lossesMax;
    // A sum has only its first detail, and nothing else tells that the beginning of a dropped record was sent.
    const isAlike = ({ cause, file, detail }: Loss): boolean =>
      cause === loss.cause && file === loss.file && (cause !== 'withheld' || detail === loss.detail);
    const index = maySum ? losses.findLastIndex(isAlike) : -1;
    const sum = losses[index];
    if (sum === undefined) losses.push({ ...loss, count: 1 });
    else losses[index] = { ...sum, count: sum.count + 1, bytes: sum.bytes + loss.bytes };
  }

  /** Drops the attributes, and returns how many bytes of the value fit. */
  #cutDown(labels: Labels, valueBytes: number): number {
    const keptBytes = Math.max(0, Math.min(valueBytes, this.#limits.recordBytes - recordFramingBytes));
    const bytes = valueBytes - keptBytes + this.#stagedBytes;
    this.loss({
      labels,
      cause: 'cut',
      bytes,
      detail: "the record was beyond the server's limits, and has no attributes",
    });
    this.#stagedBytes = 0;
    return keptBytes;
  }

  #labelSetOf(labels: Labels): LabelSet | undefined {
    if (!labelSets.has(labels)) labelSets.set(labels, lastingSetOf(labels));
    const set = labelSets.get(labels);
    const { labels: countMax, labelBytes: bytesMax } = this.#limits;
    if (set === undefined || (set.count <= countMax && set.textBytes <= bytesMax)) return set;
    let bytes = 0;
    const kept = Object.fromEntries(
      Object.entries(labels)
        .toSorted((left, right) => textBytesOf(left) - textBytesOf(right))
        .filter((pair, index) => index < countMax && (bytes += textBytesOf(pair)) <= bytesMax),
    );
    const keptSet = encodeLabels(kept);
    const detail = "the labels were beyond the server's limits; the longest are left out";
    this.loss({ labels: kept, cause: 'cut', bytes: set.textBytes - (keptSet?.textBytes ?? 0), detail });
    return keptSet;
  }
}

function lastingSetOf(labels: Labels): LabelSet | undefined {
  const set = encodeLabels(labels);
  return set && { ...set, bytes: lastingCopy(set.bytes) };
}

const textBytesOf = ([key, value]: [string, string]): number => Buffer.byteLength(key) + Buffer.byteLength(value);
