/** Turns one JSON object into one record, by the names of its fields. */
import { messageFieldKey, usualLineNames } from '../../../../lib/base/marks.js';
import { namesUtc } from '../../../../lib/parsers/common/log-clock.js';
import type { LabelPair, EncodedLabelSet } from '../../../ingest/label-sets.js';
import type { RecordProblem, RecordWriter } from '../../../ingest/record-writer.js';
import { JsonFields } from '../../../../lib/parsers/json-fields.js';
import type { JsonScanner } from '../../../../lib/parsers/common/json-scanner.js';
import { senderTextMarkOf } from '../../../../lib/parsers/common/valid-text.js';
import { fieldOverheadBytes, fieldsFit, writeFittingValue } from '../../common/fitting.js';
import { causeBytes, keepUnread } from '../../common/malformed.js';
import { JsonKernel } from './json-kernel.js';
import { encodingMarkOf, TimeHint, type TextOptions } from './text-body.js';

/** Nested fields are named with dots. */
export interface JsonOptions extends TextOptions {
  /** If a list has several names, the first one that a record has is used. */
  readonly messageFields: readonly string[];
  /** A record gets an attribute with the name of its message field, unless that is a usual one. */
  readonly marksMessageField?: boolean;
  readonly timeFields: readonly string[];
  readonly keyFields: readonly string[];
  readonly labelFields: readonly string[];
  /** The field of each object in the body that holds the list of records. */
  readonly recordsField?: string | undefined;
  /** The sender speaks another server's protocol. It has promised no time field, and cannot name an encoding. */
  readonly isShipped?: boolean;
  /** The sender cannot be told that one record is too large, so such a record is cut. */
  readonly cutsRecords?: boolean;
}

/** Describes a document around which its protocol has put fields of its own. The format has read both into `fields`. */
export interface Envelope {
  /** The document is this range of the scanner's input. */
  start: number;
  end: number;
  /** These fields are the document's. The others cannot be the message, and are stored even if there is none. */
  firstField: number;
  endField: number;
  /** Returns the text of the document together with the protocol's fields. */
  whole(): Buffer;
  /** Whether this field keeps its meaning when a later one has the same name. */
  hasPriority?(index: number): boolean;
  /** Gives the open record a time that is in no field. */
  writeTime?(): void;
}

interface KnownLabels {
  /** The value of each label field, or undefined if the record lacked that field. */
  readonly values: readonly (Buffer | undefined)[];
  readonly set: EncodedLabelSet;
}

const knownLabelsMax = 4096;
/** The kernel reads an unusual line in vain, so it is given up once these outnumber the others by this many. */
const unusualLinesMax = 32;
/** A body up to this size has too few lines to pay for a second path, and the main thread then needs no kernel. */
const smallBodyBytesMax = 8 * 1024;

export class JsonRecordMapper {
  readonly scanner: JsonScanner;
  readonly timeHint: TimeHint;
  readonly #out: RecordWriter;
  readonly #options: JsonOptions;
  readonly #fields: JsonFields;
  /** Each field that the options name has a slot: message fields first, then those of time, key and labels. */
  readonly #names: readonly Buffer[];
  readonly #firstTimeSlot: number;
  readonly #firstKeySlot: number;
  readonly #firstLabelSlot: number;
  readonly #slotsByLength: (number[] | undefined)[] = [];
  /** For each slot, the index of its field in the current object, or -1. */
  readonly #found: Int32Array;
  /** A cache of label sets, indexed by a hash of their values. */
  readonly #knownLabels = new Map<number, KnownLabels>();
  /** This has the sets of `#knownLabels` under the kernel's numbers, for as long as they are in that cache. */
  readonly #numberedLabels: (EncodedLabelSet | undefined)[] = [];
  /** Each message field has the attribute that names it here, if it needs one. */
  readonly #messageMarks: readonly (EncodedLabelSet | undefined)[];
  readonly #fixedKey: Buffer | undefined;
  readonly #hasUtcField: boolean;
  /** A line without a time field gets another time, or a mark. */
  readonly #needsTime: boolean;
  #kernel: JsonKernel | undefined;
  /** The kernel gets lines while this is positive. */
  #kernelCredit: number;
  /** The kernel has left the line that begins here only because its labels are new. */
  #newLabelsStart = -1;
  #fixedPairs: readonly LabelPair[];
  #fixedLabels: EncodedLabelSet;
  #fixedAttributes: EncodedLabelSet | undefined;
  #lastLabels: KnownLabels | undefined;
  #envelope: Envelope | undefined;
  #start = 0;
  #end = 0;

  constructor(out: RecordWriter, options: JsonOptions) {
    const { messageFields, timeFields, keyFields, labelFields, labels, key } = options;
    this.#out = out;
    this.#options = options;
    const wantsHint = timeFields.length === 0 && options.piece?.after === undefined && !options.isShipped;
    this.timeHint = new TimeHint(out, wantsHint);
    this.#fields = new JsonFields(out.limits.nesting);
    this.scanner = this.#fields.scanner;
    this.#names = [...messageFields, ...timeFields, ...keyFields, ...labelFields].map((name) => Buffer.from(name));
    this.#firstTimeSlot = messageFields.length;
    this.#firstKeySlot = this.#firstTimeSlot + timeFields.length;
    this.#firstLabelSlot = this.#firstKeySlot + keyFields.length;
    for (const [slot, { length }] of this.#names.entries()) (this.#slotsByLength[length] ??= []).push(slot);
    this.#found = new Int32Array(this.#names.length);
    this.#messageMarks = (options.marksMessageField ? messageFields : []).map((name) =>
      usualLineNames.includes(name) ? undefined : out.labels([[messageFieldKey, name]]),
    );
    this.#hasUtcField = timeFields.some(namesUtc);
    if (messageFields.length > 0 && timeFields.length > 0) out.times.takeFields(timeFields.every(namesUtc));
    this.#needsTime =
      out.times.isAuto || out.times.given !== undefined || (timeFields.length > 0 && !options.isShipped);
    this.#kernelCredit = out.takesEncoded && keyFields.length === 0 ? unusualLinesMax : 0;
    this.#fixedPairs = labels;
    this.#fixedLabels = out.labels(labels);
    this.#fixedKey = key === undefined ? undefined : Buffer.from(key);
    if (options.attributes !== undefined) this.setAttributes(options.attributes);
  }

  get fields(): JsonFields {
    return this.#fields;
  }

  /** Replaces the labels of the options for the following records. */
  setLabels(labels: readonly LabelPair[]): void {
    this.#fixedPairs = labels;
    this.#fixedLabels = this.#out.labels(labels);
    this.#knownLabels.clear();
    this.#numberedLabels.length = 0;
    this.#lastLabels = undefined;
  }

  /** Replaces the attributes of the options for the following records. */
  setAttributes(pairs: readonly LabelPair[]): void {
    this.#fixedAttributes = pairs.length === 0 ? undefined : this.#out.labels(pairs);
    this.#kernel?.setFixedAttributes(this.#fixedAttributes?.encoded);
  }

  /**
   * Has the kernel write the line from `start` up to a line feed or `limit`, and returns its end. If this returns -1, the
   * line is left to `read` and `write`. The body must be the same in all calls.
   */
  tryUsualLine(body: Buffer, start: number, limit: number): number {
    if (body.length <= smallBodyBytesMax || this.#kernelCredit === 0 || this.timeHint.isSampling) return -1;
    const out = this.#out;
    const kernel = (this.#kernel ??= this.#beginKernel());
    const end = kernel.encode(body, start, limit);
    const isUsual = end >= 0 && (kernel.timeHigh === 0 ? !this.#needsTime : out.times.takesAsParsed(kernel.timeHigh));
    this.#kernelCredit += isUsual ? 1 : -1;
    if (!isUsual) return -1;
    const labels = this.#numberedLabels[kernel.labelsNumber];
    if (labels === undefined) this.#newLabelsStart = start;
    const attributesMax = kernel.attributesMax + (this.#fixedAttributes?.count ?? 0);
    return labels !== undefined && out.tryAddEncoded(kernel.record, attributesMax, labels, this.#fixedKey) ? end : -1;
  }

  #beginKernel(): JsonKernel {
    const named = this.#names.map((name, slot) => ({ name, mark: this.#messageMarks[slot]?.encoded }));
    const kernel = JsonKernel.begin(
      [
        named.slice(0, this.#firstTimeSlot),
        named.slice(this.#firstTimeSlot, this.#firstKeySlot),
        named.slice(this.#firstLabelSlot),
      ],
      this.#out.limits.nesting,
    );
    kernel.setFixedAttributes(this.#fixedAttributes?.encoded);
    return kernel;
  }

  /** A format that fills `fields` itself calls this in place of `read`. */
  unwrap(envelope: Envelope): void {
    this.#envelope = envelope;
    this.#start = envelope.start;
    this.#end = envelope.end;
  }

  /** Reads the object that the scanner is at. @throws JsonError */
  read(): void {
    this.#start = this.scanner.position;
    if (this.#names.length === 0) this.scanner.readValue();
    else this.#fields.read();
    this.#end = this.scanner.position;
  }

  /**
   * Writes the object that was read last. Without a message field it is the value, as it was written.
   *
   * @returns the reason, if the record was rejected
   */
  write(problem?: string): RecordProblem | undefined {
    const out = this.#out;
    const { input } = this.scanner;
    this.#findNamedFields();
    const message = this.#firstFound(0, this.#firstTimeSlot);
    const key = this.#firstFound(this.#firstKeySlot, this.#firstLabelSlot);
    const labels = this.#labels();
    if (this.#kernel !== undefined && this.#start === this.#newLabelsStart)
      this.#numberedLabels[this.#kernel.labelsNumber] = labels;
    this.#newLabelsStart = -1;
    this.#writeFields(message);
    if (problem !== undefined) out.mark('syntax', problem);
    if (this.#options.isShipped) out.markEncoding(senderTextMarkOf(input, this.#start, this.#end));
    else if (!this.#options.isBinary && !this.#options.hasProducer)
      out.markEncoding(encodingMarkOf(input, this.#start, this.#end));
    this.timeHint.sample(input, this.#start, this.#end);
    const keyBytes = key < 0 ? this.#fixedKey : this.#valueOf(key);
    const excess = out.tryEnd(labels, keyBytes);
    const rejection = excess && this.#writeWhole(excess, message, labels, keyBytes);
    if (rejection !== undefined) out.reject(rejection.reason, rejection.message);
    return rejection;
  }

  /**
   * An object with too many fields is stored as one value. So is an oversized object whose sender may never learn of a
   * rejection, as that of a streamed request.
   */
  #writeWhole(excess: RecordProblem, message: number, own: EncodedLabelSet, key?: Buffer): RecordProblem | undefined {
    const out = this.#out;
    const { piece, cutsRecords } = this.#options;
    if (excess.reason !== 'ATTRIBUTES_TOO_LARGE' && piece === undefined && !cutsRecords) return excess;
    if (cutsRecords && message >= 0 && this.#tryCutMessage(message, own, key)) return undefined;
    out.begin();
    const labels = cutsRecords && out.problemWith(own) !== undefined ? this.#fixedLabels : own;
    out.mark('size', `its fields are not taken apart: ${excess.message}`);
    const whole = this.#envelope?.whole() ?? this.scanner.input.subarray(this.#start, this.#end);
    writeFittingValue(out, whole, causeBytes + labels.encoded.length + this.#fixedAttributeBytes);
    this.#writeFixedAttributes();
    this.#writeTime(message);
    return out.tryEnd(labels, key);
  }

  /** A record keeps its fields if only its message is too long, so that searches and routes still find it by them. */
  #tryCutMessage(message: number, labels: EncodedLabelSet, key: Buffer | undefined): boolean {
    const fields = this.#fields;
    const value = this.#valueOf(message);
    let bytes = labels.encoded.length + this.#fixedAttributeBytes - value.length;
    bytes += this.#markOf(message)?.encoded.length ?? 0;
    for (let index = 0; index < fields.count; index += 1)
      bytes += fields.keyEnd(index) - fields.keyStart(index) + this.#valueOf(index).length + fieldOverheadBytes;
    if (!fieldsFit(this.#out, fields.count, bytes)) return false;
    this.#out.begin();
    writeFittingValue(this.#out, value, bytes);
    this.#writeOthers(message);
    return this.#out.tryEnd(labels, key) === undefined;
  }

  /** Stores text that is not a JSON object as a marked record. */
  keep(text: Buffer, cause: string): void {
    keepUnread(this.#out, text, cause, this.#fixedLabels, this.#fixedKey, this.#fixedAttributes);
  }

  #writeFields(message: number): void {
    const out = this.#out;
    const fields = this.#fields;
    out.begin();
    if (message < 0) out.value(this.scanner.input, this.#start, this.#end);
    else out.value(fields.valueBytes(message), fields.valueStart(message), fields.valueEnd(message));
    this.#writeOthers(message);
  }

  /** Writes the time and the attributes. */
  #writeOthers(message: number): void {
    const out = this.#out;
    const fields = this.#fields;
    const time = this.#writeTime(message);
    this.#writeFixedAttributes();
    if (message < 0 && this.#envelope === undefined) return;
    for (let index = 0; index < fields.count; index += 1) {
      if (index === message || index === time || this.#isLabel(index)) continue;
      if (message < 0 && this.#isInDocument(index)) continue;
      out.rawAttribute(
        fields.keyBytes(index),
        fields.keyStart(index),
        fields.keyEnd(index),
        fields.valueBytes(index),
        fields.valueStart(index),
        fields.valueEnd(index),
      );
    }
    const mark = this.#markOf(message);
    if (mark !== undefined) out.attributes(mark);
  }

  #markOf(message: number): EncodedLabelSet | undefined {
    for (let slot = 0; message >= 0 && slot < this.#messageMarks.length; slot += 1)
      if (this.#found[slot] === message) return this.#messageMarks[slot];
    return undefined;
  }

  #writeFixedAttributes(): void {
    if (this.#fixedAttributes !== undefined) this.#out.attributes(this.#fixedAttributes);
  }

  get #fixedAttributeBytes(): number {
    return this.#fixedAttributes?.encoded.length ?? 0;
  }

  /** If a key is repeated, the last value counts, as with JSON.parse. A null counts as missing. */
  #findNamedFields(): void {
    const fields = this.#fields;
    const found = this.#found;
    for (let slot = 0; slot < found.length; slot += 1) found[slot] = -1;
    for (let index = 0; index < fields.count; index += 1) {
      const slots = this.#slotsByLength[fields.keyEnd(index) - fields.keyStart(index)];
      if (slots === undefined || fields.isNull(index)) continue;
      for (const slot of slots)
        if (fields.hasKey(index, this.#names[slot] as Buffer) && this.#mayFill(slot, index)) found[slot] = index;
    }
  }

  #mayFill(slot: number, index: number): boolean {
    if (slot < this.#firstTimeSlot) return this.#isInDocument(index);
    const earlier = this.#found[slot] as number;
    return earlier < 0 || this.#envelope?.hasPriority?.(earlier) !== true;
  }

  #isInDocument(index: number): boolean {
    const envelope = this.#envelope;
    return envelope === undefined || (index >= envelope.firstField && index < envelope.endField);
  }

  #firstFound(fromSlot: number, toSlot: number): number {
    for (let slot = fromSlot; slot < toSlot; slot += 1) {
      const index = this.#found[slot] as number;
      if (index >= 0) return index;
    }
    return -1;
  }

  #isLabel(index: number): boolean {
    const found = this.#found;
    for (let slot = this.#firstLabelSlot; slot < found.length; slot += 1) if (found[slot] === index) return true;
    return false;
  }

  /**
   * Returns the index of the field that became the timestamp, or -1. A field without a plausible time stays in the
   * record.
   */
  #writeTime(message: number): number {
    if (this.#envelope?.writeTime !== undefined) {
      this.#envelope.writeTime();
      return -1;
    }
    const out = this.#out;
    const fields = this.#fields;
    const { times } = out;
    const index = this.#firstFound(this.#firstTimeSlot, this.#firstKeySlot);
    const isUtc = this.#hasUtcField && index >= 0 && namesUtc(fields.keyText(index));
    if (index >= 0 && times.read(fields.valueBytes(index), fields.valueStart(index), fields.valueEnd(index), isUtc)) {
      out.timestampWords(times.low, times.high);
      if (times.doubt !== undefined) out.mark('time', times.doubt);
      return index;
    }
    const written = index < 0 ? undefined : times.ofWrittenDate(fields.valueText(index));
    if (written !== undefined) out.timestamp(written);
    const { timeFields, isShipped } = this.#options;
    if (index >= 0) out.mark('time', `field ${fields.keyText(index)}: ${times.problem}`);
    else if (!this.#findTime(message) && timeFields.length > 0 && !isShipped)
      out.mark('time', `the time field ${timeFields.join(' or ')} is missing`);
    return -1;
  }

  /** Searches for a time in the object's usual fields, and then in its message. */
  #findTime(message: number): boolean {
    const out = this.#out;
    const { isAuto, finder } = out.times;
    if (!isAuto) return false;
    const { previous } = finder;
    // The object must not continue the record before it while its message may have a time of its own.
    if (message >= 0) finder.previous = undefined;
    if (out.findTime(this.#fixedLabels, this.scanner.input, this.#start, this.#end)) return true;
    if (message < 0 || finder.problem !== undefined) return false;
    if (!finder.memory.wasJson) finder.previous = previous;
    return out.findTime(this.#fixedLabels);
  }

  /** Sources repeat, so a set is looked up by the bytes of its values; strings are made only for a new one. */
  #labels(): EncodedLabelSet {
    if (this.#firstLabelSlot === this.#found.length) return this.#fixedLabels;
    if (this.#lastLabels === undefined || !this.#hasLabels(this.#lastLabels.values))
      this.#lastLabels = this.#findLabels();
    return this.#lastLabels.set;
  }

  #findLabels(): KnownLabels {
    const hash = this.#hashLabels();
    const known = this.#knownLabels.get(hash);
    if (known !== undefined && this.#hasLabels(known.values)) return known;
    const { labelFields } = this.#options;
    const values = Array.from(this.#found.subarray(this.#firstLabelSlot), (index) =>
      index < 0 ? undefined : Buffer.from(this.#valueOf(index)),
    );
    const own = labelFields.flatMap((name, at): LabelPair[] => (values[at] ? [[name, values[at].toString()]] : []));
    const set = this.#out.labels(new Map([...this.#fixedPairs, ...own]));
    // A set that has left the caches is written into its batch again, and the kernel must not change a batch's bytes.
    if (known !== undefined || this.#knownLabels.size === knownLabelsMax) this.#numberedLabels.length = 0;
    if (this.#knownLabels.size === knownLabelsMax) this.#knownLabels.clear();
    const made = { values, set };
    this.#knownLabels.set(hash, made);
    return made;
  }

  #hashLabels(): number {
    const fields = this.#fields;
    let hash = 0;
    for (let slot = this.#firstLabelSlot; slot < this.#found.length; slot += 1) {
      const index = this.#found[slot] as number;
      hash = Math.imul(hash + 1, 0x01000193);
      if (index < 0) continue;
      const bytes = fields.valueBytes(index);
      const end = fields.valueEnd(index);
      for (let at = fields.valueStart(index); at < end; at += 1)
        hash = Math.imul(hash ^ (bytes[at] as number), 0x01000193);
    }
    // The shift gives a small integer, which a Map stores without allocating.
    return hash >> 2;
  }

  #hasLabels(values: KnownLabels['values']): boolean {
    for (let at = 0; at < values.length; at += 1) {
      const index = this.#found[this.#firstLabelSlot + at] as number;
      const value = values[at];
      if (value === undefined ? index >= 0 : index < 0 || !this.#fields.hasValue(index, value)) return false;
    }
    return true;
  }

  #valueOf(index: number): Buffer {
    const fields = this.#fields;
    return fields.valueBytes(index).subarray(fields.valueStart(index), fields.valueEnd(index));
  }
}
