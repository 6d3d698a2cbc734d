/** The fields of a LogRecord beside its body and attributes: its time, and attributes with fixed names. */
import type { ProtobufReader } from '../../../lib/base/protobuf.js';
import type { EncodedLabelSet } from '../../ingest/label-sets.js';
import type { RecordWriter } from '../../ingest/record-writer.js';

interface Name {
  readonly bit: number;
  readonly plain: Buffer;
  /** The name to use if the record has its own attribute with the plain name. */
  readonly prefixed: Buffer;
}

const namesByLength: Name[][] = [];
let nextBit = 1;

function name(text: string): Name {
  const made = { bit: nextBit, plain: Buffer.from(text), prefixed: Buffer.from(`otel.${text}`) };
  nextBit *= 2;
  (namesByLength[text.length] ??= []).push(made);
  return made;
}

const names = {
  level: name('level'),
  severityNumber: name('severity_number'),
  traceId: name('trace_id'),
  spanId: name('span_id'),
  flags: name('flags'),
  eventName: name('event_name'),
  time: name('time_unix_nano'),
  observedTime: name('observed_time_unix_nano'),
  dropped: name('dropped_attributes_count'),
};

/** Each level stands for four severity numbers, from 1 on. */
const levels = ['trace', 'debug', 'info', 'warn', 'error', 'fatal'].map((level) => Buffer.from(level));
const hexDigits = Buffer.from('0123456789abcdef');
const zero = 0x30;

class Range {
  start = 0;
  end = 0;

  read(reader: ProtobufReader): void {
    this.start = reader.range();
    this.end = reader.position;
  }
}

/**
 * For each record, call `reset`, then `read` and `noteKey` in any order, then `write`. The class avoids making strings,
 * because it does most of the decoding work.
 */
export class LogRecordFields {
  readonly #bytes: Buffer;
  readonly #view: DataView;
  readonly #out: RecordWriter;
  readonly #scratch = Buffer.alloc(32);
  readonly #severityText = new Range();
  readonly #traceId = new Range();
  readonly #spanId = new Range();
  readonly #eventName = new Range();
  #timeLow = 0;
  #timeHigh = 0;
  #observedLow = 0;
  #observedHigh = 0;
  #severityNumber = 0;
  #flags = 0;
  #dropped = 0;
  #takenNames = 0;

  constructor(bytes: Buffer, out: RecordWriter) {
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    this.#out = out;
  }

  reset(): void {
    this.#severityText.end = this.#traceId.end = this.#spanId.end = this.#eventName.end = 0;
    this.#timeLow = this.#timeHigh = this.#observedLow = this.#observedHigh = 0;
    this.#severityNumber = this.#flags = this.#dropped = this.#takenNames = 0;
  }

  /** Takes the field at which the reader of a LogRecord stands. @throws ProtobufError */
  read(reader: ProtobufReader): void {
    switch (reader.field) {
      case 1:
        this.#timeLow = this.#view.getUint32(reader.fixed64(), true);
        this.#timeHigh = this.#view.getUint32(reader.position - 4, true);
        return;
      case 11:
        this.#observedLow = this.#view.getUint32(reader.fixed64(), true);
        this.#observedHigh = this.#view.getUint32(reader.position - 4, true);
        return;
      case 2:
        this.#severityNumber = reader.int32();
        return;
      case 7:
        this.#dropped = reader.uint32();
        return;
      case 8:
        this.#flags = this.#view.getUint32(reader.fixed32(), true);
        return;
      case 3:
        return this.#severityText.read(reader);
      case 9:
        return this.#traceId.read(reader);
      case 10:
        return this.#spanId.read(reader);
      // Early versions of OTLP had the name of an event in field 4.
      case 4:
      case 12:
        return this.#eventName.read(reader);
      default:
        return reader.skip();
    }
  }

  /** Notes that the record has an attribute with the key in this range. */
  noteKey(start: number, end: number): void {
    const candidates = end - start < namesByLength.length ? namesByLength[end - start] : undefined;
    if (candidates === undefined) return;
    for (const { bit, plain } of candidates) {
      let same = 0;
      while (same < plain.length && plain[same] === this.#bytes[start + same]) same += 1;
      if (same === plain.length) this.#takenNames |= bit;
    }
  }

  write(source: EncodedLabelSet): void {
    const severity = this.#severityNumber;
    const { start, end } = this.#severityText;
    const level = severity > 0 ? levels[(severity - 1) >> 2] : undefined;
    if (end > start) this.#put(names.level, this.#bytes, start, end);
    else if (level !== undefined) this.#put(names.level, level, 0, level.length);
    if (severity >= 0) this.#number(names.severityNumber, severity, 0);
    else this.#text(names.severityNumber, String(severity));
    this.#id(names.traceId, this.#traceId);
    this.#id(names.spanId, this.#spanId);
    this.#number(names.flags, this.#flags, 0);
    const event = this.#eventName;
    if (event.end > event.start) this.#put(names.eventName, this.#bytes, event.start, event.end);
    this.#number(names.dropped, this.#dropped, 0);
    this.#times(source);
  }

  /** A time in the line, where the topic asks for it, is closer to the event than the time at which a collector saw the line. */
  #times(source: EncodedLabelSet): void {
    const low = this.#observedLow;
    const high = this.#observedHigh;
    if (this.#timestamp(this.#timeLow, this.#timeHigh)) {
      if (low === this.#timeLow && high === this.#timeHigh) return;
    } else {
      this.#number(names.time, this.#timeLow, this.#timeHigh);
      if (!this.#out.findTime(source) && this.#timestamp(low, high)) return;
    }
    this.#number(names.observedTime, low, high);
  }

  /** Writes a time, or marks an absurd one. In OTLP, 0 means that the time is unknown. */
  #timestamp(low: number, high: number): boolean {
    const out = this.#out;
    if (out.times.isUsual(high)) {
      out.timestampWords(low, high);
      return true;
    }
    return (low !== 0 || high !== 0) && out.statedTime((BigInt(high) << 32n) | BigInt(low));
  }

  #id(of: Name, { start, end }: Range): void {
    if (end <= start) return;
    if (2 * (end - start) > this.#scratch.length) return this.#text(of, this.#bytes.toString('hex', start, end));
    let length = 0;
    for (let at = start; at < end; at++) {
      const byte = this.#bytes[at] ?? 0;
      this.#scratch[length++] = hexDigits[byte >> 4] ?? 0;
      this.#scratch[length++] = hexDigits[byte & 15] ?? 0;
    }
    this.#put(of, this.#scratch, 0, length);
  }

  /**
   * Writes an unsigned number of two words in decimal. Writes nothing for 0, which in OTLP means that the field is not
   * set.
   */
  #number(of: Name, low: number, high: number): void {
    if (low === 0 && high === 0) return;
    const scratch = this.#scratch;
    // 2^32 is 4294 millions and 967296, which keeps every step exact in a double.
    const units = high * 967_296 + low;
    const carry = Math.floor(units / 1e6);
    const millions = high * 4294 + carry;
    const top = Math.floor(millions / 1e7);
    let at = digits(scratch, scratch.length, units - carry * 1e6, millions > 0 ? 6 : 0);
    at = digits(scratch, at, millions - top * 1e7, top > 0 ? 7 : 0);
    at = digits(scratch, at, top, 0);
    this.#put(of, scratch, at, scratch.length);
  }

  #text(of: Name, text: string): void {
    const bytes = Buffer.from(text);
    this.#put(of, bytes, 0, bytes.length);
  }

  #put({ bit, plain, prefixed }: Name, bytes: Buffer, start: number, end: number): void {
    const key = (this.#takenNames & bit) === 0 ? plain : prefixed;
    this.#out.rawAttribute(key, 0, key.length, bytes, start, end);
  }
}

/** Writes at least `width` digits of a number below 2^31 so that they end at `end`, and returns where they start. */
function digits(target: Buffer, end: number, value: number, width: number): number {
  let at = end;
  for (let rest = value | 0; rest > 0 || end - at < width; rest = (rest / 10) | 0) target[--at] = zero + (rest % 10);
  return at;
}
