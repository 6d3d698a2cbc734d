/**
 * Converts journal entries to records. MESSAGE goes through the pipeline's parser, and the other fields become further
 * attributes.
 */
import { StringDecoder } from 'node:string_decoder';
import { isUtf8 } from '../../../lib/base/protobuf.js';
import { levelOfLine } from '../../../lib/parsers/level-of-line.js';
import { severityNames } from '../../../lib/parsers/syslog/parser.js';
import type { JournaldSource } from '../../../server/pipelines/pipeline.js';
import { fieldOverheadBytes } from '../../../services/protocols/common/fitting.js';
import type { LineProcessor, SourceLine } from '../common/line-processor.js';
import type { PreparedPipeline } from '../common/parts.js';
import type { Redactor } from '../../../server/pipelines/redactor.js';
import type { Labels, Loss, SourceRecordLimits, RecordOutput, TopicTime } from '../common/source.js';
import { fieldTextOf, type JournalEntry, type JournalField } from './export-format.js';
import { priorityOf, subjectOf } from './selection.js';

const cutKey = 'cut_bytes';
const cutMarkBytes = cutKey.length + 16 + fieldOverheadBytes;
const base64Suffix = '.base64';
const labelLengthMax = 256;
const labelSetsMax = 1000;
/** However long a message is, it leaves the fields this share of a record. */
const fieldShare = 1 / 8;
const noMessage: JournalField = { name: 'MESSAGE', value: Buffer.alloc(0), cutBytes: 0 };

/** What an entry gives its record besides the message. It is masked already. */
export interface EntryOrigin {
  readonly labels: Labels;
  readonly fields: readonly JournalField[];
  /** The time that journalctl shows. */
  readonly timeMicros: number | undefined;
  readonly receivedMicros: number;
}

const nanosOf = (micros: number | undefined): bigint | undefined =>
  micros === undefined ? undefined : BigInt(micros) * 1000n;
const messageOf = (entry: JournalEntry): JournalField => entry.find(({ name }) => name === 'MESSAGE') ?? noMessage;

export function messageLineOf(entry: JournalEntry, { timeMicros }: EntryOrigin): SourceLine {
  const { value: buffer, cutBytes } = messageOf(entry);
  const oversizeBytes = cutBytes > 0 ? buffer.length + cutBytes : 0;
  return {
    buffer,
    start: 0,
    end: buffer.length,
    offset: 0,
    oversizeBytes,
    warning: undefined,
    timeNanos: nanosOf(timeMicros),
  };
}

export class EntryWriter {
  readonly limits: SourceRecordLimits;
  readonly #pipeline: PreparedPipeline<JournaldSource>;
  readonly #ownLabels: Labels;
  readonly #labelSets = new Map<string, Labels>();
  /** The running mean starts with one entry of typical size. */
  #count = 1;
  #bytes = 700;

  constructor(pipeline: PreparedPipeline<JournaldSource>, labels: Labels, limits: SourceRecordLimits) {
    this.limits = limits;
    this.#pipeline = pipeline;
    this.#ownLabels = labels;
  }

  get meanEntryBytes(): number {
    return Math.round(this.#bytes / this.#count);
  }

  get redacts(): boolean {
    return this.#pipeline.redactor !== undefined;
  }

  get stateKey(): Buffer | undefined {
    return this.#pipeline.stateKey;
  }

  /** @param receivedMicros the time at which journald received the entry */
  write(entry: JournalEntry, receivedMicros: number, out: RecordOutput): void {
    const { redactor } = this.#pipeline;
    const origin = this.originOf(entry, receivedMicros);
    // Neighbours in a journal come from different programs, so no processor sees two lines.
    const { processor, joined } = this.open(origin, undefined, out);
    const droppedBefore = redactor?.counts.droppedRecords;
    processor.push(messageLineOf(entry, origin), joined);
    processor.flush(joined, true);
    const { value: buffer, cutBytes } = messageOf(entry);
    if (joined.hasWritten || redactor?.counts.droppedRecords !== droppedBefore || redactor?.drops(buffer)) return;
    // The processor has withheld such a message.
    if (redactor?.cannotDecide(buffer, cutBytes > 0)) return;
    const value = redactor?.mask(buffer, cutBytes > 0).bytes ?? buffer;
    joined.write(origin.labels, value, 0, value.length);
  }

  originOf(entry: JournalEntry, receivedMicros: number): EntryOrigin {
    const message = messageOf(entry);
    const { redactor } = this.#pipeline;
    const fields = attributesOf(redactor ? maskedFields(entry, message, redactor) : entry, message);
    this.#count += 1;
    this.#bytes += sizeOf(fields) + message.value.length;
    return { labels: this.#labelsOf(entry), fields, timeMicros: timeOf(entry, receivedMicros), receivedMicros };
  }

  /**
   * Returns a processor for the message of one line, and the output that it must write to.
   * @param origin may be missing if the processor has no text to send
   */
  open(
    origin: EntryOrigin | undefined,
    state: Buffer | undefined,
    out: RecordOutput,
  ): { processor: LineProcessor; joined: JoinedOutput } {
    const { labels = this.#ownLabels, fields = [], timeMicros, receivedMicros = 0 } = origin ?? {};
    const { recordBytes, attributes, attributeBytes } = this.limits;
    const reservedBytes = Math.min(sizeOf(fields) + cutMarkBytes, Math.floor(attributeBytes * fieldShare));
    const limits = {
      recordBytes: recordBytes - reservedBytes,
      attributeBytes: attributeBytes - reservedBytes,
      attributes: attributes - Math.min(fields.length + 1, attributes >> 1),
    };
    const processor = this.#pipeline.processor({ labels, format: 'plain', limits, state, joinsPieces: true });
    processor.setWrittenMs(receivedMicros / 1000);
    return { processor, joined: new JoinedOutput(out, fields, nanosOf(timeMicros), this.limits) };
  }

  #labelsOf(entry: JournalEntry): Labels {
    const found = {
      // The local journal keeps the agent's name as its host, as local files do.
      host: this.#pipeline.source.directory === undefined ? undefined : fieldTextOf(entry, '_HOSTNAME'),
      unit: subjectOf(entry) ?? fieldTextOf(entry, '_SYSTEMD_UNIT'),
      app: fieldTextOf(entry, 'SYSLOG_IDENTIFIER') ?? fieldTextOf(entry, '_COMM'),
    };
    const pairs = Object.entries(found).flatMap(([name, value]) =>
      value && value.length <= labelLengthMax ? [[name, value] as const] : [],
    );
    const key = JSON.stringify(pairs);
    let labels = this.#labelSets.get(key);
    if (labels === undefined) {
      if (this.#labelSets.size === labelSetsMax) this.#labelSets.clear();
      labels = { ...this.#ownLabels, ...Object.fromEntries(pairs), ...this.#pipeline.labels };
      labels = this.#pipeline.redactor?.maskLabels(labels, { ...this.#ownLabels, ...this.#pipeline.labels }) ?? labels;
      this.#labelSets.set(key, labels);
    }
    return labels;
  }
}

/** The processor masks the message. The other fields are masked here, before base64 hides those that are not UTF-8. */
function maskedFields(entry: JournalEntry, message: JournalField, redactor: Redactor): JournalEntry {
  return entry.map((field) => {
    if (field === message || field.name.startsWith('__')) return field;
    const { bytes, cutBytes } = redactor.maskField(field.name, field.value, field.cutBytes > 0);
    return { name: field.name, value: bytes, cutBytes: field.cutBytes + cutBytes };
  });
}

function timeOf(entry: JournalEntry, receivedMicros: number): number | undefined {
  const sentMicros = Number(fieldTextOf(entry, '_SOURCE_REALTIME_TIMESTAMP'));
  return [sentMicros, receivedMicros].find((each) => Number.isSafeInteger(each) && each > 0);
}

/**
 * journald gives `info` to all that a service prints. Docker and Podman give `info` to a container's stdout and `error` to its stderr.
 * A level that the line states is better than these.
 */
function levelOf(entry: JournalEntry, message: Buffer): string | undefined {
  const given = severityNames[priorityOf(entry) ?? severityNames.length];
  if (given !== 'info' && given !== 'error') return given;
  const isOfService = given === 'info' && fieldTextOf(entry, '_TRANSPORT') === 'stdout';
  if (!isOfService && fieldTextOf(entry, 'CONTAINER_ID') === undefined) return given;
  const stated = levelOfLine(message, 0, message.length, given);
  return stated === 'warn' ? 'warning' : stated;
}

/**
 * Returns attributes with unique names and UTF-8 values. Journal field names contain no dots, so the suffixes cannot
 * collide.
 */
function attributesOf(entry: JournalEntry, message: JournalField): JournalField[] {
  const level = levelOf(entry, message.value);
  const attributes: JournalField[] = level ? [{ name: 'level', value: Buffer.from(level), cutBytes: 0 }] : [];
  const counts = new Map<string, number>();
  for (const field of entry) {
    const count = (counts.get(field.name) ?? 0) + 1;
    counts.set(field.name, count);
    // Two underscores begin the fields that give the entry's place in the journal.
    if (field === message || field.name.startsWith('__')) continue;
    const name = count === 1 ? field.name : `${field.name}.${count}`;
    const { value, cutBytes } = field.cutBytes > 0 ? cutTo(field, field.value.length) : field;
    if (isUtf8(value, 0, value.length)) attributes.push({ name, value, cutBytes });
    else attributes.push({ name: name + base64Suffix, value: Buffer.from(value.toString('base64')), cutBytes });
  }
  return attributes;
}

function sizeOf(fields: readonly JournalField[]): number {
  return fields.reduce((sum, { name, value }) => sum + name.length + value.length + fieldOverheadBytes, 0);
}

/** The cut never splits a character or a base64 group. */
function cutTo({ name, value, cutBytes }: JournalField, bytes: number): JournalField {
  const isBase64 = name.endsWith(base64Suffix);
  const wholeBytes = isBase64 ? bytes & ~3 : Buffer.byteLength(new StringDecoder().write(value.subarray(0, bytes)));
  const end = Math.min(bytes, wholeBytes);
  const missingBytes = isBase64 ? Buffer.byteLength(value.toString('latin1', end), 'base64') : value.length - end;
  return { name, value: value.subarray(0, end), cutBytes: cutBytes + missingBytes };
}

/** Adds the fields and the time of an entry to the records that a processor writes. */
class JoinedOutput implements RecordOutput {
  readonly isFull = false;
  /** Only the zone is passed on, because the topic's mode is for records that come without a time. */
  readonly topicTime: TopicTime | undefined;
  readonly isTopicMasked: boolean | undefined;
  hasWritten = false;
  readonly #out: RecordOutput;
  readonly #fields: readonly JournalField[];
  readonly #timeNanos: bigint | undefined;
  readonly #limits: SourceRecordLimits;
  #parsedKeys: string[] = [];
  #parsedBytes = 0;
  #messageCutBytes = 0;

  constructor(
    out: RecordOutput,
    fields: readonly JournalField[],
    timeNanos: bigint | undefined,
    limits: SourceRecordLimits,
  ) {
    const timeZone = out.topicTime?.timeZone;
    this.topicTime = timeZone === undefined ? undefined : { time: undefined, timeZone };
    this.isTopicMasked = out.isTopicMasked;
    this.#out = out;
    this.#fields = fields;
    this.#timeNanos = timeNanos;
    this.#limits = limits;
  }

  attribute(key: string, value: Buffer, start: number, end: number): void {
    if (key === cutKey) return void (this.#messageCutBytes = Number(value.toString('latin1', start, end)));
    // A message must not pose as a field that journald vouches for, such as _UID.
    const isTaken = key !== 'level' && this.#fields.some(({ name }) => name === key);
    const name = isTaken ? `${key}_extracted` : key;
    this.#parsedKeys.push(name);
    this.#parsedBytes += Buffer.byteLength(name) + end - start + fieldOverheadBytes;
    this.#out.attribute(name, value, start, end);
  }

  write(labels: Labels, value: Buffer, start: number, end: number, timeNanos?: bigint): void {
    const bytes = this.#writeFields(end - start);
    if (bytes > 0)
      this.#out.loss({ labels, cause: 'cut', bytes, detail: "the entry's fields do not fit into a record" });
    if (bytes + this.#messageCutBytes > 0) {
      const mark = Buffer.from(String(bytes + this.#messageCutBytes));
      this.#out.attribute(cutKey, mark, 0, mark.length);
    }
    this.#out.write(labels, value, start, end, timeNanos ?? this.#timeNanos);
    [this.hasWritten, this.#parsedKeys, this.#parsedBytes, this.#messageCutBytes] = [true, [], 0, 0];
  }

  loss(loss: Loss): void {
    this.#out.loss({ ...loss, offset: undefined });
  }

  /** Cuts the largest fields if space is short, and returns the number of bytes cut. */
  #writeFields(valueBytes: number): number {
    const { recordBytes, attributeBytes, attributes } = this.#limits;
    let freeBytes = Math.min(recordBytes - valueBytes, attributeBytes) - this.#parsedBytes - cutMarkBytes;
    const countMax = attributes - this.#parsedKeys.length - 1;
    const fields = this.#fields.filter(({ name }) => name !== 'level' || !this.#parsedKeys.includes(name));
    if (sizeOf(fields) > freeBytes) fields.sort((left, right) => left.value.length - right.value.length);
    let missingBytes = 0;
    for (const [index, whole] of fields.entries()) {
      freeBytes -= whole.name.length + fieldOverheadBytes;
      const fits = freeBytes >= 0 && index < countMax;
      const keptBytes = fits ? freeBytes : 0;
      const { name, value, cutBytes } = whole.value.length > keptBytes ? cutTo(whole, keptBytes) : whole;
      if (fits) this.#out.attribute(name, value, 0, value.length);
      freeBytes -= value.length;
      missingBytes += cutBytes;
    }
    return missingBytes;
  }
}
