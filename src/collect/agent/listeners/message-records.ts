/** Collects the records that the server's formats make of a body, so that delivery can take them in several slices. */
import { LabelSets, type EncodedLabelSet, type LabelPair } from '../../../services/ingest/label-sets.js';
import type { MessageOutput } from '../../../services/protocols/common/fitting.js';
import { garbledDetail, type Redactor } from '../../../server/pipelines/redactor.js';
import type { Labels, SourceRecordLimits, RecordOutput } from '../common/source.js';

export interface MessageRecord {
  labels: Labels;
  value: Buffer;
  timeNanos: bigint | undefined;
  readonly attributes: LabelPair[];
  cutBytes: number;
  /** See `Masked.withheldBytes`. */
  withheldBytes?: number;
  /** The whole record is withheld. See `Redactor.cannotDecide`. */
  isGarbled?: boolean;
  /** The reason why the message did not parse. */
  unparsed: string | undefined;
}

/** This matches the server's default of `ingest.nesting`. */
const nesting = 64;
const nothing = Buffer.alloc(0);

export class MessageRecords implements MessageOutput {
  /** False makes the formats also enforce the byte limit on attributes. */
  readonly hasLabelCodec = false;
  readonly limits: MessageOutput['limits'];
  readonly #ownLabels: Labels;
  readonly #sets = new LabelSets();
  readonly #labels = new WeakMap<EncodedLabelSet, Labels>();
  #records: MessageRecord[] = [];
  #open: MessageRecord;

  /** @param ownLabels the labels of every record, unless its message has a label of the same name */
  constructor(ownLabels: Labels, limits: SourceRecordLimits, bodyBytes: number) {
    this.#ownLabels = ownLabels;
    this.#open = this.#emptyRecord();
    const records = {
      recordBytesMax: limits.recordBytes,
      attributesPerRecordMax: limits.attributes,
      labelledAttributesPerRecordMax: limits.attributes,
      attributeBytesPerRecordMax: limits.attributeBytes,
    };
    this.limits = { bodyBytes, nesting, records };
  }

  /** The records since the last call. */
  take(): MessageRecord[] {
    const records = this.#records;
    this.#records = [];
    return records;
  }

  labels(pairs: Iterable<LabelPair>): EncodedLabelSet {
    const list = [...pairs];
    const set = this.#sets.of(list);
    if (!this.#labels.has(set)) this.#labels.set(set, { ...this.#ownLabels, ...Object.fromEntries(list) });
    return set;
  }

  begin(): void {
    this.#open = this.#emptyRecord();
  }

  value(bytes: Uint8Array, start = 0, end = bytes.length): void {
    // The value is copied because the JSON parser reuses its buffer.
    this.#open.value = Buffer.from(bytes.subarray(start, end));
  }

  timestamp(nanos: bigint): void {
    if (BigInt.asIntN(64, nanos) === nanos) this.#open.timeNanos = nanos;
    else this.attribute('timestamp_unix_nanos', String(nanos));
  }

  timestampWords(low: number, high: number): void {
    this.#open.timeNanos = (BigInt(high | 0) << 32n) + BigInt(low >>> 0);
  }

  attribute(key: string, value: string): void {
    this.#open.attributes.push([key, value]);
  }

  onCut(bytes: number): void {
    this.#open.cutBytes = bytes;
  }

  onUnparsed(why: string): void {
    this.#open.unparsed = why;
  }

  end(set?: EncodedLabelSet): void {
    this.#open.labels = (set && this.#labels.get(set)) ?? this.#ownLabels;
    this.#records.push(this.#open);
  }

  #emptyRecord(): MessageRecord {
    const labels = this.#ownLabels;
    return { labels, value: nothing, timeNanos: undefined, attributes: [], cutBytes: 0, unparsed: undefined };
  }
}

/** Returns undefined if the record is dropped. */
export function redacted(record: MessageRecord, redactor: Redactor, ownLabels: Labels): MessageRecord | undefined {
  if (redactor.drops(record.value)) return undefined;
  const isUnfinished = record.attributes.some(([key, text]) => key === 'unfinished' && text === 'true');
  return {
    ...record,
    labels: redactor.maskLabels(record.labels, ownLabels),
    ...redactor.maskMessage(record, isUnfinished),
    ...(redactor.cannotDecide(record.value, isUnfinished || record.cutBytes > 0) && { isGarbled: true }),
    unparsed: record.unparsed && redactor.maskText(record.unparsed),
  };
}

/** @param origin names the listener in the ledger */
export function writeRecord(record: MessageRecord, origin: string, out: RecordOutput): void {
  const { labels, value, cutBytes, withheldBytes = 0, unparsed } = record;
  if (record.isGarbled)
    return out.loss({
      labels,
      cause: 'withheld',
      bytes: value.length + cutBytes,
      detail: `${origin}: ${garbledDetail}`,
    });
  if (withheldBytes > 0)
    out.loss({
      labels,
      cause: 'withheld',
      bytes: withheldBytes,
      detail: `${origin}: the message was cut within a possible secret`,
    });
  if (cutBytes > 0) out.loss({ labels, cause: 'cut', bytes: cutBytes, detail: origin });
  if (unparsed !== undefined)
    out.loss({ labels, cause: 'unparsed', bytes: value.length, detail: `${origin}: ${unparsed}` });
  for (const [key, text] of record.attributes) {
    const bytes = Buffer.from(text);
    out.attribute(key, bytes, 0, bytes.length);
  }
  out.write(labels, value, 0, value.length, record.timeNanos);
}
