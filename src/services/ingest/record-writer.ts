/** What a format writes its records to. It holds each against the limits, so that the append cannot refuse one for its neighbour. */
import { LogboomError } from '../../lib/base/errors.js';
import { isUtf8 } from '../../lib/base/protobuf.js';
import {
  beginAttribute,
  beginAttributeValue,
  beginValue,
  writeAttribute,
  writeTimestamp,
  writeTimestampWords,
} from '../../lib/records/writer.js';
import { shardOfKey } from '../../lib/base/shards.js';
import { ByteBuffer, fieldHeadBytesMax, utf8Bytes } from '../../lib/base/byte-buffer.js';
import { LabelSets } from './label-sets.js';
import { batchBytesOf, ShardBatches } from './shard-batches.js';
import type { Reason } from '../../lib/base/errors.js';
import type { IngestLimits } from './limits.js';
import type { LabelPair, LabelSet } from './label-sets.js';
import type { EncodedBatch } from './shard-batches.js';

export interface Routing {
  readonly shardCount: number;
  /** For records with neither key nor labels. */
  readonly defaultShard: number;
  /** All records go to `defaultShard`: a producer's numbers count within one stream. */
  readonly isPinned: boolean;
  /** False below the feature level of labels: they are written as attributes of every record. */
  readonly hasLabelCodec: boolean;
}

export interface Problem {
  readonly reason: Reason;
  readonly message: string;
  /** Of the body, for formats that have lines. */
  readonly line?: number;
}

export interface WrittenRecords {
  readonly shards: readonly { readonly shard: number; readonly batches: readonly EncodedBatch[] }[];
  readonly accepted: number;
  readonly rejectedByReason: ReadonlyMap<Reason, number>;
  /** Of the first few rejected records. */
  readonly problems: readonly Problem[];
}

const problemsMax = 10;
const problemCharactersMax = 400;
/** Flattened keys and repeated labels make records larger than their body, but real ones not by this much. */
const growthMax = 8;

export class RecordWriter {
  readonly limits: IngestLimits;
  /** The line of the body that is being read, from 1, for formats that have lines. Problems name it. */
  line = 0;
  readonly #routing: Routing;
  readonly #labelSets: LabelSets;
  readonly #shards: (ShardBatches | undefined)[] = [];
  readonly #rejected = new Map<Reason, number>();
  readonly #problems: Problem[] = [];
  readonly #fields = new ByteBuffer(4096);
  /** Of the open record: what was not written because it is over the limit already. */
  #excessBytes = 0;
  #attributes = 0;
  #attributeBytes = 0;
  #accepted = 0;
  #seen = 0;
  #totalBytes = 0;

  constructor(limits: IngestLimits, routing: Routing) {
    this.limits = limits;
    this.#routing = routing;
    this.#labelSets = new LabelSets(routing.shardCount);
  }

  /** False while labels are written as attributes, under the lower limits of plain batches. */
  get hasLabelCodec(): boolean {
    return this.#routing.hasLabelCodec;
  }

  /**
   * Equal sets are stored once a batch. This sorts and encodes: keep the result for as long as the source stays the same.
   *
   * @throws LogboomError REQUEST_TOO_LARGE
   */
  labels(pairs: Iterable<LabelPair>): LabelSet {
    const labels = this.#labelSets.of(pairs);
    this.#count(labels.encoded.length);
    return labels;
  }

  begin(): void {
    this.#fields.length = this.#excessBytes = this.#attributes = this.#attributeBytes = 0;
  }

  /** Any bytes. */
  value(bytes: Uint8Array, start = 0, end = bytes.length): void {
    if (!this.#admits(end - start)) return;
    beginValue(this.#fields, end - start);
    this.#fields.copy(bytes, start, end);
  }

  text(text: string): void {
    const length = utf8Bytes(text);
    if (!this.#admits(length)) return;
    beginValue(this.#fields, length);
    this.#fields.text(text, length);
  }

  /** Nanoseconds since the Unix epoch. A time that 64 bits cannot hold (after 2262) is kept as an attribute. */
  timestamp(nanos: bigint): void {
    if (BigInt.asIntN(64, nanos) !== nanos) this.attribute('timestamp_unix_nanos', String(nanos));
    else writeTimestamp(this.#fields, nanos);
  }

  /** The same as the two halves of a signed 64-bit number, which costs no BigInt. */
  timestampWords(low: number, high: number): void {
    writeTimestampWords(this.#fields, low, high);
  }

  attribute(key: string, value: string): void {
    const keyBytes = utf8Bytes(key);
    const valueBytes = utf8Bytes(value);
    if (this.#admitsAttribute(keyBytes + valueBytes)) writeAttribute(this.#fields, key, keyBytes, value, valueBytes);
  }

  /** Attributes are text: bytes that are not UTF-8 become U+FFFD. */
  rawAttribute(key: Uint8Array, keyStart: number, keyEnd: number, value: Uint8Array, start: number, end: number): void {
    if (!isUtf8(key, keyStart, keyEnd) || !isUtf8(value, start, end)) {
      return this.attribute(textOf(key, keyStart, keyEnd), textOf(value, start, end));
    }
    if (!this.#admitsAttribute(keyEnd - keyStart + end - start)) return;
    const fields = this.#fields;
    beginAttribute(fields, keyEnd - keyStart, end - start);
    fields.copy(key, keyStart, keyEnd);
    beginAttributeValue(fields, end - start);
    fields.copy(value, start, end);
  }

  /**
   * Records with one key, or else with one label set, go to one shard.
   *
   * @throws LogboomError REQUEST_TOO_LARGE
   */
  end(labelSet?: LabelSet, key?: string | Uint8Array): void {
    const source = labelSet?.count === 0 ? undefined : labelSet;
    const labels = this.#routing.hasLabelCodec ? source : undefined;
    if (source !== undefined && labels === undefined) this.#prependLabels(source);
    this.#count(this.#fields.length);
    const problem = this.#labelsProblem(labels) ?? this.#sizeProblem(labels) ?? this.#attributesProblem();
    if (problem !== undefined) return this.reject(problem.reason, problem.message);
    const shard = this.#shardOf(source, key);
    const batches = (this.#shards[shard] ??= new ShardBatches(this.limits.records));
    this.#count(batches.add(this.#fields, labels));
    this.#accepted += 1;
    this.#seen += 1;
  }

  /** Leaves out one record, begun or not. The sender is told `message`, behind the number of the line or the record. */
  reject(reason: Reason, message: string): void {
    this.#seen += 1;
    this.#rejected.set(reason, (this.#rejected.get(reason) ?? 0) + 1);
    if (this.#problems.length === problemsMax) return;
    const where = this.line > 0 ? `line ${this.line}` : `record ${this.#seen}`;
    const problem = { reason, message: `${where}: ${message.slice(0, problemCharactersMax)}` };
    this.#problems.push(this.line > 0 ? { ...problem, line: this.line } : problem);
  }

  finish(): WrittenRecords {
    const shards = this.#shards.flatMap((batches, shard) => (batches ? [{ shard, batches: batches.finish() }] : []));
    return { shards, accepted: this.#accepted, rejectedByReason: this.#rejected, problems: this.#problems };
  }

  #admits(bytes: number): boolean {
    if (this.#excessBytes === 0 && this.#fields.length + bytes <= this.limits.records.recordBytesMax) return true;
    this.#excessBytes += bytes;
    return false;
  }

  #admitsAttribute(bytes: number): boolean {
    this.#attributes += 1;
    this.#attributeBytes += bytes;
    return this.#admits(bytes);
  }

  #prependLabels({ encoded, count, textBytes }: LabelSet): void {
    this.#attributes += count;
    this.#attributeBytes += textBytes;
    if (!this.#admits(encoded.length)) return;
    const fields = this.#fields;
    fields.reserve(encoded.length);
    fields.bytes.copyWithin(encoded.length, 0, fields.length).set(encoded);
    fields.length += encoded.length;
  }

  #count(bytes: number): void {
    const { bodyBytes } = this.limits;
    this.#totalBytes += bytes;
    if (this.#totalBytes <= growthMax * bodyBytes) return;
    throw new LogboomError(
      'REQUEST_TOO_LARGE',
      `the records of the request take more than ${growthMax} times ingest.bodyBytes (${bodyBytes}); send less at a time`,
      { facts: { limit: 'ingest.bodyBytes', max: bodyBytes } },
    );
  }

  #labelsProblem(labels: LabelSet | undefined): Problem | undefined {
    if (labels === undefined) return undefined;
    const { labelsPerSetMax, labelBytesPerSetMax } = this.limits.records;
    if (labels.count > labelsPerSetMax) return tooMany(labels.count, 'labels', labelsPerSetMax);
    if (labels.textBytes > labelBytesPerSetMax)
      return tooMany(labels.textBytes, 'bytes of labels', labelBytesPerSetMax);
    return undefined;
  }

  #sizeProblem(labels: LabelSet | undefined): Problem | undefined {
    const { recordBytesMax, batchBytesMax } = this.limits.records;
    const bytes = this.#fields.length + this.#excessBytes + (labels === undefined ? 0 : fieldHeadBytesMax);
    if (bytes > recordBytesMax) {
      return { reason: 'RECORD_TOO_LARGE', message: `it has ${bytes} bytes, limits.recordBytes is ${recordBytesMax}` };
    }
    const inBatch = batchBytesOf(this.#fields.length, labels);
    if (inBatch <= batchBytesMax) return undefined;
    return { reason: 'RECORD_TOO_LARGE', message: `it takes ${inBatch} bytes, limits.batchBytes is ${batchBytesMax}` };
  }

  #attributesProblem(): Problem | undefined {
    const { attributesPerRecordMax, attributeBytesPerRecordMax, labelledAttributesPerRecordMax } = this.limits.records;
    const { hasLabelCodec } = this.#routing;
    const countMax = hasLabelCodec ? labelledAttributesPerRecordMax : attributesPerRecordMax;
    if (this.#attributes > countMax) return tooMany(this.#attributes, 'attributes', countMax);
    if (hasLabelCodec || this.#attributeBytes <= attributeBytesPerRecordMax) return undefined;
    return tooMany(this.#attributeBytes, 'bytes of attributes', attributeBytesPerRecordMax);
  }

  #shardOf(source: LabelSet | undefined, key: string | Uint8Array | undefined): number {
    const { shardCount, defaultShard, isPinned } = this.#routing;
    if (isPinned || shardCount === 1) return defaultShard;
    return key === undefined ? (source?.shard ?? defaultShard) : shardOfKey(key, shardCount);
  }
}

function tooMany(count: number, what: string, max: number): Problem {
  return { reason: 'ATTRIBUTES_TOO_LARGE', message: `it has ${count} ${what}, the limit is ${max}` };
}

function textOf(bytes: Uint8Array, start: number, end: number): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset + start, end - start).toString();
}
