import { isUtf8 } from 'node:buffer';
import { attributeKeyTag, attributeTag, attributeValueTag } from '../../base/records/tags.js';
import { varintBytes, writeVarint } from '../../base/varint.js';
import { encodeLabels } from '../../client/append/labels.js';
import type { LabelSet } from '../../client/append/labels.js';
import type { Labels, Loss, RecordOutput } from '../common/source.js';
import { isMarked } from '../ledger/ledger.js';
import type { CountedLoss } from '../ledger/ledger.js';
import { recordFramingBytes } from './limits.js';
import type { ServerLimits } from './limits.js';
import type { BufferPool, RecordBuffer } from './record-buffer.js';

/** Beyond so many in one turn, gaps too are summed up. */
const lossesMax = 100;
const overdueQuotaBytes = 64 * 1024;

const labelSets = new WeakMap<Labels, LabelSet | undefined>();

/** Keys come from the lines themselves, so their number has no bound. */
const keysMax = 4096;
const cachedKeyLengthMax = 256;
const encodedKeys = new Map<string, Buffer>();

/**
 * The attributes of the next record. All turns share it, because a source writes a record and its attributes without waiting in
 * between.
 */
let staged = Buffer.allocUnsafeSlow(16 * 1024);
let stagedView = new DataView(staged.buffer);

/**
 * What one turn of a source writes. It joins a batch only when the turn is over, so a source that hangs or throws affects no other.
 * A record that the server would refuse, and with it the whole lane, is cut down here, and the ledger is told.
 */
export class TurnOutput implements RecordOutput {
  isFull = false;
  /** Undefined before the first record. */
  records: RecordBuffer | undefined;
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
    // The rest is for the records that the last line completes: some 200 for each of a container's outputs, when a trace was none.
    this.#recordsMax = Math.max(limits.batchRecords / 2, limits.batchRecords - 1024);
  }

  /** The turn ends soon. Not with its next record: a source that is slow to begin each turn would never get anywhere. */
  cutShort(): void {
    this.#quotaBytes = Math.min(this.#quotaBytes, overdueQuotaBytes);
  }

  write(labels: Labels, value: Buffer, start: number, end: number, timeNanos?: bigint): void {
    const records = (this.records ??= this.#pool.take());
    if (labels !== this.#labels) {
      this.#labelSet = records.numberOf(this.#labelSetOf(labels));
      this.#labels = labels;
    }
    const isTooLarge =
      end - start + this.#stagedBytes + recordFramingBytes > this.#limits.recordBytes ||
      this.#stagedCount > this.#limits.attributes;
    const keptEnd = isTooLarge ? start + this.#cutDown(labels, end - start) : end;
    records.add(this.#labelSet, value, start, keptEnd, timeNanos, stagedView, this.#stagedBytes);
    this.#stagedBytes = 0;
    this.#stagedCount = 0;
    this.valueBytes += keptEnd - start;
    this.isFull = records.bytes >= this.#quotaBytes || records.recordCount >= this.#recordsMax;
  }

  attribute(key: string, value: Buffer, start: number, end: number): void {
    const keyField = encodedKeys.get(key) ?? encodeKey(key);
    const valueBytes = end - start;
    const bodyBytes = keyField.length + varintBytes(valueBytes) + valueBytes;
    if (this.#stagedBytes + bodyBytes + 6 > staged.length) growStaged(this.#stagedBytes + bodyBytes + 6);
    const target = staged;
    target[this.#stagedBytes] = attributeTag;
    let at = writeVarint(target, this.#stagedBytes + 1, bodyBytes);
    for (let from = 0; from < keyField.length; from += 1) target[at++] = keyField[from] as number;
    at = writeVarint(target, at, valueBytes);
    let bits = 0;
    for (let from = start; from < end; from += 1) {
      const byte = value[from] as number;
      target[at++] = byte;
      bits |= byte;
    }
    if (bits >= 0x80 && !isUtf8(value.subarray(start, end))) {
      const mended = Buffer.from(value.toString('utf8', start, end));
      return this.attribute(key, mended, 0, mended.length);
    }
    this.#stagedBytes = at;
    this.#stagedCount += 1;
  }

  loss(loss: Loss): void {
    const { losses } = this;
    const maySum = isMarked(loss.cause) || losses.length >= lossesMax;
    const index = maySum ? losses.findLastIndex(({ cause, file }) => cause === loss.cause && file === loss.file) : -1;
    const sum = losses[index];
    if (sum === undefined) losses.push({ ...loss, count: 1 });
    else losses[index] = { ...sum, count: sum.count + 1, bytes: sum.bytes + loss.bytes };
  }

  /** Drops the attributes. @returns how much of the value fits */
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
    if (!labelSets.has(labels)) labelSets.set(labels, encodeLabels(labels));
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

const textBytesOf = ([key, value]: [string, string]): number => Buffer.byteLength(key) + Buffer.byteLength(value);

/** The field of the key, and the tag of the value. */
function encodeKey(key: string): Buffer {
  const length = Buffer.byteLength(key);
  const field = Buffer.alloc(2 + varintBytes(length) + length, attributeValueTag);
  field[0] = attributeKeyTag;
  field.write(key, writeVarint(field, 1, length), length);
  if (encodedKeys.size === keysMax) encodedKeys.clear();
  if (length <= cachedKeyLengthMax) encodedKeys.set(key, field);
  return field;
}

function growStaged(neededBytes: number): void {
  const grown = Buffer.allocUnsafeSlow(Math.max(neededBytes, 2 * staged.length));
  staged.copy(grown);
  staged = grown;
  stagedView = new DataView(grown.buffer);
}
