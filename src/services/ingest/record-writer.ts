/**
 * Receives the records of a format. Each record is checked against the limits here, so that one oversized record cannot
 * make the append refuse its whole batch.
 */
import { parseErrorKey } from '../../lib/base/marks.js';
import { LogboomError, type Reason } from '../../lib/base/errors.js';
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
import { fieldHeadBytesMax, utf8Bytes, type ByteBuffer } from '../../lib/base/byte-buffer.js';
import { replacedTextMark } from '../../lib/parsers/common/valid-text.js';
import { mayBeMeant } from '../../lib/parsers/event-time/finder.js';
import { tooManyItems } from './errors.js';
import { itemsMax, type IngestLimits } from './limits.js';
import { RecordTimes, type Timing } from './record-times.js';
import { batchBytesOf, ShardBatches, type BatchMaker } from './batch-maker.js';
import type { PreviewedRecord, RequestRules } from './rules.js';
import { shardOfLabels, type LabelPair, type EncodedLabelSet, type LabelSets } from './label-sets.js';

export interface Routing {
  readonly shardCount: number;
  /** The shard for records that have neither a key nor labels, modulo the shard count of their topic. */
  readonly defaultShard: number;
  /** All records go to `defaultShard`: a producer's numbers count within one stream. */
  readonly isPinned: boolean;
  /**
   * This is false while the cluster's feature level has no labels. Labels are then written as attributes of every
   * record.
   */
  readonly hasLabelCodec: boolean;
}

export interface RecordProblem {
  readonly reason: Reason;
  readonly message: string;
  /** The line number in the body, for formats that have lines. */
  readonly line?: number;
}

/** The aspect of a record that could not be stored as the sender intended. */
export type MarkKind = 'syntax' | 'time' | 'size' | 'route';

export interface Mark extends Omit<RecordProblem, 'reason'> {
  readonly kind: MarkKind;
}

/** The report to the sender about records that were rejected or marked. */
export interface Remarks {
  readonly rejectedByReason: ReadonlyMap<Reason, number>;
  /** The problems of the first few rejected records. */
  readonly problems: readonly RecordProblem[];
  /** Marked records are among the accepted ones. Each counts once, by its first mark. */
  readonly markedByKind: ReadonlyMap<MarkKind, number>;
  /** The marks of the first few marked records. */
  readonly marks: readonly Mark[];
}

export interface WrittenRecords {
  /** A sparse array that is indexed by shard number. */
  readonly shards: readonly ShardBatches[];
  readonly accepted: number;
  /** Most requests have no remarks, and undefined costs nothing to copy between threads. */
  readonly remarks: Remarks | undefined;
}

/** The objects that the requests of a group reuse, one request at a time. */
export interface Workspace {
  readonly maker: BatchMaker;
  readonly labelSets: LabelSets;
  readonly fields: ByteBuffer;
}

export const problemsMax = 10;
const problemCharactersMax = 400;
/** Flattened keys and repeated labels make records larger than their body, but real ones not by this much. */
const growthMax = 8;

export class RecordWriter {
  readonly limits: IngestLimits;
  /** The line of the body that is being read, from 1, for formats that have lines. Problems name it. */
  line = 0;
  /** The request broke off within this body, so masks treat the end of each record as a possible part of a secret. */
  isBodyCut = false;
  /** The records begin within their lines, so masks treat their beginnings as the possible rest of a secret. */
  beginsWithinLine = false;
  /** The request may have more than `itemsMax` records. */
  takesAnyCount = false;
  readonly times: RecordTimes;
  readonly labelSets: LabelSets;
  readonly #routing: Routing;
  readonly #rules: RequestRules | undefined;
  readonly #maker: BatchMaker;
  readonly #shards: ShardBatches[] = [];
  readonly #rejected = new Map<Reason, number>();
  readonly #problems: RecordProblem[] = [];
  readonly #marked = new Map<MarkKind, number>();
  readonly #marks: Mark[] = [];
  readonly #fields: ByteBuffer;
  /** The bytes of the open record that were not written, because the record is over the limit already. */
  #excessBytes = 0;
  #cutBytes = 0;
  #isUnfinished = false;
  #isUnread = false;
  #attributes = 0;
  #attributeBytes = 0;
  #valueStart = 0;
  #valueEnd = 0;
  /** The format has written `parse_error` itself, and a record has each attribute once. */
  #hasMarkAttribute = false;
  /** The open record has a time, or its time was looked for. */
  #isTimeSettled = false;
  #mark: { readonly kind: MarkKind; readonly cause: string; readonly isWritten?: boolean } | undefined;
  /** Several parts of a record may be in a wrong encoding, and one mark serves them all. */
  #encodingMark: string | undefined;
  #lastSource: EncodedLabelSet | undefined;
  #accepted = 0;
  #unread = 0;
  #seen = 0;
  #totalBytes = 0;

  constructor(limits: IngestLimits, routing: Routing, timing: Timing, workspace: Workspace, rules?: RequestRules) {
    this.#rules = rules;
    this.times = new RecordTimes(timing);
    this.limits = limits;
    this.#routing = routing;
    this.labelSets = workspace.labelSets;
    this.#maker = workspace.maker;
    this.#fields = workspace.fields;
    this.begin();
  }

  /** Returns false while labels are written as attributes, under the lower limits of plain batches. */
  get hasLabelCodec(): boolean {
    return this.#routing.hasLabelCodec;
  }

  /** Whether records are stored as their format writes them, so that it may use `tryAddEncoded`. */
  get takesEncoded(): boolean {
    return this.#rules === undefined && this.#routing.hasLabelCodec;
  }

  /**
   * Equal sets are stored once per batch. This sorts and encodes: keep the result for as long as the source stays the
   * same.
   *
   * @throws LogboomError REQUEST_TOO_LARGE
   */
  labels(pairs: Iterable<LabelPair>): EncodedLabelSet {
    const labels = this.labelSets.of(pairs);
    this.#count(labels.encoded.length);
    return labels;
  }

  /**
   * Returns a writer that stores nothing, and passes on what the rules would store. It shares this writer's open record.
   * The result is undefined if no rules apply.
   */
  preview(onRecord: (record: PreviewedRecord) => void): RecordWriter | undefined {
    const rules = this.#rules?.preview(onRecord);
    if (rules === undefined) return undefined;
    const workspace = { maker: this.#maker, labelSets: this.labelSets, fields: this.#fields };
    return new RecordWriter(this.limits, this.#routing, { nowMs: this.times.finder.nowMs }, workspace, rules);
  }

  begin(): void {
    this.#fields.length =
      this.#excessBytes =
      this.#cutBytes =
      this.#attributes =
      this.#attributeBytes =
      this.#valueStart =
      this.#valueEnd =
        0;
    this.#isTimeSettled = this.#hasMarkAttribute = this.#isUnfinished = this.#isUnread = false;
    this.#mark = this.#encodingMark = undefined;
  }

  /** The value may be any bytes, and need not be UTF-8. */
  value(bytes: Uint8Array, start = 0, end = bytes.length): void {
    if (!this.#admits(end - start)) return;
    beginValue(this.#fields, end - start);
    this.#valueStart = this.#fields.length;
    this.#fields.copy(bytes, start, end);
    this.#valueEnd = this.#fields.length;
  }

  text(text: string): void {
    const length = utf8Bytes(text);
    if (!this.#admits(length)) return;
    beginValue(this.#fields, length);
    this.#valueStart = this.#fields.length;
    this.#fields.text(text, length);
    this.#valueEnd = this.#fields.length;
  }

  /**
   * Sets the time in nanoseconds since the Unix epoch. A time that 64 bits cannot hold (after 2262) is kept as an
   * attribute.
   */
  timestamp(nanos: bigint): void {
    this.#isTimeSettled = true;
    if (BigInt.asIntN(64, nanos) !== nanos) this.attribute('timestamp_unix_nanos', String(nanos));
    else writeTimestamp(this.#fields, nanos);
  }

  /** Sets the time from the two halves of a signed 64-bit count of nanoseconds, which avoids a BigInt. */
  timestampWords(low: number, high: number): void {
    this.#isTimeSettled = true;
    writeTimestampWords(this.#fields, low, high);
  }

  /**
   * Sets the time from a count that a protocol defines as nanoseconds, and marks the record if the count is
   * implausible. Returns whether a time was set.
   */
  statedTime(count: bigint): boolean {
    const nanos = this.times.ofCount(count);
    if (nanos === undefined) this.mark('time', this.times.problem);
    if (nanos === undefined && !mayBeMeant(count)) return false;
    this.timestamp(nanos ?? count);
    return true;
  }

  /**
   * Gives the open record the time in a line, by default in its value, if the request or the topic asks for that. `end` does so
   * for a record that has no time yet. A line continues only the record before it, and only if both have the same source.
   */
  findTime(
    source: EncodedLabelSet | undefined,
    bytes: Buffer = this.#fields.bytes,
    start: number = this.#valueStart,
    end: number = this.#valueEnd,
  ): boolean {
    const { isAuto, finder } = this.times;
    if (!isAuto) return false;
    if (this.#lastSource !== undefined && source !== this.#lastSource)
      finder.previous = finder.clock.memory = undefined;
    this.#lastSource = source;
    this.#isTimeSettled = true;
    const isFound = finder.findInLine(bytes, start, end);
    if (isFound && this.#hasCapacity(0)) this.timestampWords(finder.low, finder.high);
    if (finder.problem !== undefined && this.#mark?.kind !== 'time') this.mark('time', finder.problem);
    return isFound;
  }

  /** Gives the open record the attribute `parse_error`, and reports the mark to the sender. */
  mark(kind: MarkKind, cause: string): void {
    const earlier = this.#mark;
    const causes = earlier === undefined ? cause : `${earlier.cause}; ${cause}`;
    this.#mark = { kind: earlier?.kind ?? kind, cause: causes.slice(0, problemCharactersMax) };
  }

  /** Marks the open record as having text in a wrong encoding, unless `cause` is undefined. */
  markEncoding(cause: string | undefined): void {
    this.#encodingMark = cause ?? this.#encodingMark;
  }

  /** Counts a mark that the format has written itself. */
  onUnparsed(cause: string, kind: MarkKind = 'syntax'): void {
    this.#mark ??= { kind, cause: cause.slice(0, problemCharactersMax), isWritten: true };
  }

  onCut(bytes: number): void {
    this.#cutBytes = bytes;
    this.onUnparsed(`its last ${bytes} bytes are cut off by limits.recordBytes`, 'size');
  }

  /** Returns the reason for which the open record, as written so far, would be rejected. */
  problemWith(labelSet: EncodedLabelSet | undefined): RecordProblem | undefined {
    const labels = this.#routing.hasLabelCodec && labelSet?.count !== 0 ? labelSet : undefined;
    return this.#labelsProblem(labels) ?? this.#sizeProblem(labels) ?? this.#attributesProblem();
  }

  attribute(key: string, value: string): void {
    if (key === parseErrorKey) this.#hasMarkAttribute = true;
    else if (key === 'unfinished' && value === 'true') this.#isUnfinished = true;
    const keyBytes = utf8Bytes(key);
    const valueBytes = utf8Bytes(value);
    if (this.#admitsAttribute(keyBytes + valueBytes)) writeAttribute(this.#fields, key, keyBytes, value, valueBytes);
  }

  /** Copies attributes that many records share, which `labels` has encoded once. */
  attributes({ encoded, count, textBytes }: EncodedLabelSet): void {
    this.#attributes += count;
    this.#attributeBytes += textBytes;
    if (!this.#admits(encoded.length)) return;
    this.#fields.reserve(encoded.length);
    this.#fields.copy(encoded, 0, encoded.length);
  }

  /** Attributes are text: bytes that are not UTF-8 become U+FFFD, and the record is marked. */
  rawAttribute(key: Uint8Array, keyStart: number, keyEnd: number, value: Uint8Array, start: number, end: number): void {
    if (!isUtf8(key, keyStart, keyEnd) || !isUtf8(value, start, end)) {
      // A producer's repeat must give the bytes that 0.3.0 stored, which has no such mark.
      if (!this.#routing.isPinned) this.#encodingMark ??= replacedTextMark;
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
   * Finishes the open record. Its shard is chosen by its key, or else by its label set.
   *
   * @throws LogboomError REQUEST_TOO_LARGE
   */
  end(labelSet?: EncodedLabelSet, key?: string | Uint8Array): void {
    const problem = this.tryEnd(labelSet, key);
    if (problem !== undefined) this.reject(problem.reason, problem.message);
  }

  /**
   * Works like `end`, but returns the problem of a record that exceeds a limit. The caller may then write it again in a
   * smaller form.
   */
  tryEnd(labelSet?: EncodedLabelSet, key?: string | Uint8Array): RecordProblem | undefined {
    if (this.times.given !== undefined && !this.#isTimeSettled) this.#writeGivenTime(this.times.given);
    if (this.times.isAuto && !this.#isTimeSettled) this.findTime(labelSet);
    const source = labelSet?.count === 0 ? undefined : labelSet;
    const labels = this.#routing.hasLabelCodec ? source : undefined;
    if (source !== undefined && labels === undefined) this.#prependLabels(source);
    if (this.#encodingMark !== undefined) this.mark('syntax', this.#encodingMark);
    this.#encodingMark = undefined;
    if (this.#rules !== undefined) return this.#endByRules(this.#rules, labels, key);
    return this.#add(labels, this.#shardOf(source, key, this.#routing.shardCount));
  }

  /**
   * Stores a whole record that needs neither a time nor a mark. If it may exceed a limit, this returns false and changes nothing.
   *
   * @throws LogboomError REQUEST_TOO_LARGE
   */
  tryAddEncoded(fields: ByteBuffer, attributesMax: number, labelSet: EncodedLabelSet, key?: Uint8Array): boolean {
    const labels = labelSet.count === 0 ? undefined : labelSet;
    if (
      this.#labelsProblem(labels) ??
      this.#sizeProblem(labels, fields.length, 0) ??
      this.#attributesProblem(attributesMax)
    )
      return false;
    this.#count(fields.length);
    this.#store(fields, labels, this.#shardOf(labels, key, this.#routing.shardCount));
    return true;
  }

  #writeGivenTime(text: Buffer): void {
    const { times } = this;
    if (!times.read(text, 0, text.length)) this.mark('time', `the request's time: ${times.problem}`);
    else if (this.#hasCapacity(0)) this.timestampWords(times.low, times.high);
  }

  /** A dropped record counts as accepted, because its sender must not send it again. */
  #endByRules(
    rules: RequestRules,
    labels: EncodedLabelSet | undefined,
    key: string | Uint8Array | undefined,
  ): RecordProblem | undefined {
    const problem = this.problemWith(labels);
    if (problem !== undefined) {
      this.#count(this.#fields.length);
      return problem;
    }
    const verdict = rules.judge({
      fields: this.#fields,
      valueStart: this.#valueStart,
      valueEnd: this.#valueEnd,
      labels,
      cutBytes: this.#cutBytes,
      isUnfinished: this.#isUnfinished || this.isBodyCut,
      isContinued: this.beginsWithinLine,
      isUnread: this.#isUnread,
    });
    if (verdict === undefined) {
      this.#count(this.#fields.length);
      this.#accepted += 1;
      this.#countItem();
      return undefined;
    }
    // A cause may quote the record, and goes to the node's log too.
    if (this.#mark !== undefined) this.#mark = { ...this.#mark, cause: rules.maskText(this.#mark.cause) };
    for (const { kind, cause } of verdict.marks) this.mark(kind, cause);
    const { firstShard = 0, shardCount = this.#routing.shardCount } = verdict.target ?? {};
    return this.#add(verdict.labels, firstShard + this.#shardOf(verdict.labels, key, shardCount));
  }

  #add(labels: EncodedLabelSet | undefined, shard: number): RecordProblem | undefined {
    const mark = this.#mark;
    if (mark !== undefined && !mark.isWritten && !this.#hasMarkAttribute) this.#writeMark(mark.cause);
    this.#count(this.#fields.length);
    const problem = this.problemWith(labels);
    if (problem !== undefined) return problem;
    this.#store(this.#fields, labels, shard);
    if (mark !== undefined) this.#countMark(mark.kind, mark.cause);
    return undefined;
  }

  #store(fields: ByteBuffer, labels: EncodedLabelSet | undefined, shard: number): void {
    const batches = (this.#shards[shard] ??= new ShardBatches(this.#maker));
    this.#count(batches.add(fields, labels));
    this.#accepted += 1;
    this.#countItem();
  }

  /** Works like `end`, for a record that holds an unreadable part of the body. */
  endUnread(labelSet?: EncodedLabelSet, key?: Uint8Array): void {
    const accepted = this.#accepted;
    this.#isUnread = true;
    this.end(labelSet, key);
    this.#unread += this.#accepted - accepted;
  }

  /**
   * Rejects one record, whether or not it was begun. The sender receives `message`, prefixed with the number of the
   * line or record.
   */
  reject(reason: Reason, message: string): void {
    this.#countItem();
    this.#rejected.set(reason, (this.#rejected.get(reason) ?? 0) + 1);
    if (this.#problems.length < problemsMax)
      this.#problems.push({
        reason,
        ...this.#located((this.#rules?.maskText(message) ?? message).slice(0, problemCharactersMax)),
      });
  }

  /** A request of which nothing could be read is in another format, and its sender is better served by an error. */
  rejectIfNoneRead(): void {
    if (this.#accepted === 0 || this.#accepted > this.#unread) return;
    const reason: Reason = 'INVALID_ARGUMENT';
    this.#rejected.set(reason, (this.#rejected.get(reason) ?? 0) + this.#accepted);
    this.#problems.push(...this.#marks.splice(0).map(({ kind: _kind, ...mark }) => ({ reason, ...mark })));
    this.#problems.splice(problemsMax);
    this.#marked.clear();
    this.#shards.length = this.#accepted = 0;
  }

  finish(): WrittenRecords {
    const remarks =
      this.#rejected.size + this.#marked.size === 0
        ? undefined
        : {
            rejectedByReason: this.#rejected,
            problems: this.#problems,
            markedByKind: this.#marked,
            marks: this.#marks,
          };
    return { shards: this.#shards, accepted: this.#accepted, remarks };
  }

  #countItem(): void {
    this.#seen += 1;
    if (this.#seen > itemsMax && !this.takesAnyCount) throw tooManyItems('records', itemsMax);
  }

  #countMark(kind: MarkKind, cause: string): void {
    this.#marked.set(kind, (this.#marked.get(kind) ?? 0) + 1);
    if (this.#marks.length < problemsMax) this.#marks.push({ kind, ...this.#located(cause) });
  }

  #located(message: string): Omit<RecordProblem, 'reason'> {
    const { line } = this;
    return line > 0 ? { message: `line ${line}: ${message}`, line } : { message: `record ${this.#seen}: ${message}` };
  }

  /** A record that is at a limit goes without its mark, which would otherwise get it rejected. */
  #writeMark(cause: string): void {
    const bytes = parseErrorKey.length + utf8Bytes(cause);
    if (
      this.#hasCapacity(bytes) &&
      this.#attributesProblem(this.#attributes + 1, this.#attributeBytes + bytes) === undefined
    )
      this.attribute(parseErrorKey, cause);
  }

  /** The margin covers four field headers: three for an attribute, and one for the reference to the labels. */
  #hasCapacity(bytes: number): boolean {
    return this.#fields.length + bytes + 4 * fieldHeadBytesMax <= this.limits.records.recordBytesMax;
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

  #prependLabels({ encoded, count, textBytes }: EncodedLabelSet): void {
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

  #labelsProblem(labels: EncodedLabelSet | undefined): RecordProblem | undefined {
    if (labels === undefined) return undefined;
    const { labelsPerSetMax, labelBytesPerSetMax } = this.limits.records;
    if (labels.count > labelsPerSetMax) return tooMany(labels.count, 'labels', labelsPerSetMax);
    if (labels.textBytes > labelBytesPerSetMax)
      return tooMany(labels.textBytes, 'bytes of labels', labelBytesPerSetMax);
    return undefined;
  }

  #sizeProblem(
    labels: EncodedLabelSet | undefined,
    writtenBytes = this.#fields.length,
    excessBytes = this.#excessBytes,
  ): RecordProblem | undefined {
    const { recordBytesMax, batchBytesMax } = this.limits.records;
    const bytes = writtenBytes + excessBytes + (labels === undefined ? 0 : fieldHeadBytesMax);
    if (bytes > recordBytesMax) {
      return { reason: 'RECORD_TOO_LARGE', message: `it has ${bytes} bytes, limits.recordBytes is ${recordBytesMax}` };
    }
    const inBatch = batchBytesOf(writtenBytes, labels);
    if (inBatch <= batchBytesMax) return undefined;
    return { reason: 'RECORD_TOO_LARGE', message: `it takes ${inBatch} bytes, limits.batchBytes is ${batchBytesMax}` };
  }

  #attributesProblem(count = this.#attributes, bytes = this.#attributeBytes): RecordProblem | undefined {
    const { attributesPerRecordMax, attributeBytesPerRecordMax, labelledAttributesPerRecordMax } = this.limits.records;
    const { hasLabelCodec } = this.#routing;
    const countMax = hasLabelCodec ? labelledAttributesPerRecordMax : attributesPerRecordMax;
    if (count > countMax) return tooMany(count, 'attributes', countMax);
    if (hasLabelCodec || bytes <= attributeBytesPerRecordMax) return undefined;
    return tooMany(bytes, 'bytes of attributes', attributeBytesPerRecordMax);
  }

  #shardOf(source: EncodedLabelSet | undefined, key: string | Uint8Array | undefined, shardCount: number): number {
    const { defaultShard, isPinned } = this.#routing;
    if (isPinned) return defaultShard;
    if (shardCount === 1) return 0;
    if (key !== undefined) return shardOfKey(key, shardCount);
    return source === undefined ? defaultShard % shardCount : shardOfLabels(source, shardCount);
  }
}

function tooMany(count: number, what: string, max: number): RecordProblem {
  return { reason: 'ATTRIBUTES_TOO_LARGE', message: `it has ${count} ${what}, the limit is ${max}` };
}

function textOf(bytes: Uint8Array, start: number, end: number): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset + start, end - start).toString();
}
