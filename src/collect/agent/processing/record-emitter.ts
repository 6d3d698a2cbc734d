/** The last step of the chain: an entry becomes a record within the limits, with its fields, its time and its marks. */
import { parseErrorKey } from '../../../lib/base/marks.js';
import { isUtf8 } from '../../../lib/base/protobuf.js';
import { fieldKey, ParsedFields, notUtf8, skipBlanks } from '../../../lib/parsers/common/fields.js';
import type { FieldKey, FieldParser } from '../../../lib/parsers/common/fields.js';
import { textProblemOf } from '../../../lib/parsers/common/valid-text.js';
import type { Redactor } from '../../../server/pipelines/redactor.js';
import type { Labels, SourceRecordLimits, RecordOutput } from '../common/source.js';
import { headless, type TextEntry } from './entry.js';
import { foundNanosOf, timeProblemOf, type EventTimes } from './event-times.js';
import { RecordPieces, type Joint, type Pause } from './record-pieces.js';

const cutKey = 'cut_bytes';
/** The tags and lengths around an attribute. */
const attributeOverheadBytes = 12;
const problemBytesMax = 200;
const cutMarkBytes = cutKey.length + 16 + attributeOverheadBytes;
/** The space that a cut or joined record reserves for its marks. */
const marksBytes = cutMarkBytes + parseErrorKey.length + problemBytesMax + attributeOverheadBytes;

/** All sources share this object, because a record is written synchronously. */
const fields = new ParsedFields();

export const nowhere: RecordOutput = { isFull: false, write() {}, attribute() {}, loss() {} };

export class RecordEmitter {
  readonly #labels: Labels;
  readonly #limits: SourceRecordLimits;
  readonly times: EventTimes;
  readonly redactor: Redactor | undefined;
  readonly pieces: RecordPieces;
  /** During `writeEarly`, entries are collected here. */
  #early: { readonly entry: TextEntry; readonly parser: FieldParser | undefined }[] | undefined;
  /** The names that no field may have, as a query spells them. */
  #taken: ReadonlySet<string> | undefined;

  constructor(labels: Labels, limits: SourceRecordLimits, times: EventTimes, redactor?: Redactor) {
    this.redactor = redactor;
    this.pieces = new RecordPieces(labels, redactor, limits.recordBytes);
    this.#labels = labels;
    this.#limits = limits;
    this.times = times;
  }

  get recordBytesMax(): number {
    return this.#limits.recordBytes;
  }

  /** The maximum size of a multiline record. */
  get joinedBytesMax(): number {
    const { recordBytes } = this.#limits;
    return Math.max(recordBytes - marksBytes, recordBytes >> 1);
  }

  /**
   * Masks come first, so that fields, marks and entries of the ledger are all made of the masked text.
   * @param joint is set if the record is too large, and continues in the next entry
   */
  write(entry: TextEntry, parser: FieldParser | undefined, out: RecordOutput, joint?: Joint): void {
    if (this.#isPlain() && entry.problem !== headless) this.#write(entry, parser, out);
    else this.#writeRedacted(entry, parser, out, joint);
  }

  #writeRedacted(entry: TextEntry, parser: FieldParser | undefined, out: RecordOutput, joint?: Joint): void {
    if (this.#early !== undefined)
      return void this.#early.push({ entry: entry.withText(Buffer.from(entry.text)), parser });
    const piece = this.pieces.take(entry, joint, out);
    if (piece !== undefined) this.#writePiece(piece, parser, out);
  }

  /** Sends the entries that `flush` writes, which will be written again. See `RecordPieces.takeEarly`. */
  writeEarly(pause: Pause, out: RecordOutput, flush: (out: RecordOutput) => void): boolean {
    const early = (this.#early = [] as { entry: TextEntry; parser: FieldParser | undefined }[]);
    try {
      flush(nowhere);
    } finally {
      this.#early = undefined;
    }
    const entries = early.map(({ entry }) => entry);
    return this.pieces.takeEarly(entries, pause, out, (piece, index) =>
      this.#writePiece(piece, early[index]?.parser, out),
    );
  }

  #isPlain(): boolean {
    return this.redactor === undefined && this.pieces.state.sentBytes === 0;
  }

  #writePiece(piece: TextEntry, parser: FieldParser | undefined, out: RecordOutput): void {
    this.#write(piece, parser && this.redactor ? maskingFields(parser, this.redactor) : parser, out);
  }

  #write(entry: TextEntry, parser: FieldParser | undefined, out: RecordOutput): void {
    const { buffer, start, end } = entry;
    if (entry.cutBytes > 0 || end - start > this.#limits.recordBytes) return this.#writeCut(entry, out);
    const isParsed = entry.problem === undefined && parser !== undefined && skipBlanks(buffer, start, end) < end;
    // This call also brings the zone up to date for the parser.
    const findsTimes = this.times.isActive(out.topicTime);
    if (!isParsed && entry.problem === undefined && !findsTimes && encodingProblemOf(entry) === undefined)
      return out.write(this.#labels, buffer, start, end, entry.timeNanos);
    fields.clear();
    this.#writeWithFields(
      entry,
      isParsed,
      isParsed ? parser(buffer, start, end, fields, this.times.clockForParser(entry)) : entry.problem,
      out,
    );
  }

  /** Writes nothing, and returns false, unless the parser accepts the entry as it is and no redactor has to see it. */
  writeIfParsed(entry: TextEntry, parser: FieldParser, out: RecordOutput): boolean {
    if (!this.#isPlain()) return false;
    const { buffer, start, end } = entry;
    fields.clear();
    if (end - start > this.#limits.recordBytes || parser(buffer, start, end, fields) !== undefined) return false;
    this.#writeWithFields(entry, true, undefined, out);
    return true;
  }

  #writeWithFields(entry: TextEntry, isParsed: boolean, parseProblem: string | undefined, out: RecordOutput): void {
    const { buffer, start, end } = entry;
    const time = this.times.isActive(out.topicTime) ? this.times.find(entry, isParsed ? fields : undefined) : undefined;
    const timeNanos = foundNanosOf(time) ?? entry.timeNanos;
    const invalid = this.#sanitizeFields();
    // A wrong encoding is also the cause of whatever else cannot be read.
    const misencoded = entry.problem === undefined ? encodingProblemOf(entry) : undefined;
    let problem =
      (misencoded && `${misencoded}; set the source's encoding`) ?? parseProblem ?? timeProblemOf(time) ?? invalid;
    let mark = problem === undefined ? undefined : markOf(problem);
    const excess = this.#excess(end - start, mark);
    if (excess !== undefined && fields.count > 0) {
      fields.clear();
      problem = `the fields are left out: ${excess}`;
      mark = markOf(problem);
    }
    for (let index = 0; index < fields.count; index += 1) {
      const { text } = fields.keys[index] as FieldKey;
      out.attribute(
        text,
        fields.buffers[index] as Buffer,
        fields.starts[index] as number,
        fields.ends[index] as number,
      );
    }
    // A line that fills the record stays whole; then only the ledger reports it.
    if (mark !== undefined && this.#excess(end - start, mark) === undefined)
      out.attribute(parseErrorKey, mark, 0, mark.length);
    out.write(this.#labels, buffer, start, end, timeNanos);
    if (mark !== undefined)
      out.loss({
        labels: this.#labels,
        cause: 'unparsed',
        bytes: end - start,
        offset: entry.offset,
        detail: mark.toString(),
      });
  }

  /** A cut line is not parsed, because its last field would be silently wrong. */
  #writeCut(entry: TextEntry, out: RecordOutput): void {
    const { buffer, start, end, cutBytes, offset } = entry;
    const time = this.times.isActive(out.topicTime) ? this.times.find(entry, undefined) : undefined;
    const timeNanos = foundNanosOf(time) ?? entry.timeNanos;
    const { recordBytes, attributes, attributeBytes } = this.#limits;
    const isMarked = attributes > 0 && Math.min(attributeBytes, recordBytes) >= cutMarkBytes;
    const kept = characterStart(buffer, start, Math.min(end, start + recordBytes - (isMarked ? cutMarkBytes : 0)));
    const bytes = cutBytes + end - kept;
    const mark = Buffer.from(String(bytes));
    if (isMarked) out.attribute(cutKey, mark, 0, mark.length);
    out.write(this.#labels, buffer, start, kept, timeNanos);
    const unseen = cutBytes > 0 && this.redactor?.dropsAnywhere ? '; a drop may have matched its end' : '';
    const detail = `the line is longer than the ${recordBytes} bytes that a record can hold${unseen}`;
    out.loss({ labels: this.#labels, cause: 'cut', bytes, offset, detail });
  }

  /** Renames the fields that would hide a label or a mark, as LogQL does, and makes their values UTF-8, which the server demands. */
  #sanitizeFields(): string | undefined {
    const taken = (this.#taken ??= new Set(
      [...Object.keys(this.#labels), parseErrorKey, cutKey].map((name) => fieldKey(name).queryName),
    ));
    let problem: string | undefined;
    for (let index = 0; index < fields.count; index += 1) {
      let key = fields.keys[index] as FieldKey;
      while (taken.has(key.queryName)) key = fields.keys[index] = renamed(key);
      if (isUtf8(fields.buffers[index] as Buffer, fields.starts[index] as number, fields.ends[index] as number))
        continue;
      const value = Buffer.from(fields.text(index));
      [fields.buffers[index], fields.starts[index], fields.ends[index]] = [value, 0, value.length];
      problem = notUtf8;
    }
    return problem;
  }

  /** Describes the limit that the record would exceed with its fields and the mark, if any. */
  #excess(valueBytes: number, mark: Buffer | undefined): string | undefined {
    const { recordBytes, attributes, attributeBytes } = this.#limits;
    const count = fields.count + (mark === undefined ? 0 : 1);
    let bytes = mark === undefined ? 0 : parseErrorKey.length + mark.length;
    for (let index = 0; index < fields.count; index += 1)
      bytes +=
        (fields.keys[index] as FieldKey).bytes + (fields.ends[index] as number) - (fields.starts[index] as number);
    if (count > attributes) return `a record can have ${attributes} attributes`;
    if (bytes > attributeBytes) return `a record can have ${attributeBytes} bytes of attributes`;
    if (valueBytes + bytes + count * attributeOverheadBytes > recordBytes)
      return `a record can have ${recordBytes} bytes`;
    return undefined;
  }
}

function encodingProblemOf({ buffer, start, end, isValidText }: TextEntry): string | undefined {
  return isValidText ? undefined : textProblemOf(buffer, start, end);
}

/** A value that the parser has unescaped or computed may show a secret that the line does not. */
function maskingFields(parser: FieldParser, redactor: Redactor): FieldParser {
  return (line, start, end, found, defaults) => {
    const problem = parser(line, start, end, found, defaults);
    for (let index = 0; index < found.count; index += 1) {
      const buffer = found.buffers[index] as Buffer;
      if (buffer === line) continue;
      const value = buffer.subarray(found.starts[index], found.ends[index]);
      if (line.includes(value)) continue;
      const { bytes } = redactor.mask(value);
      [found.buffers[index], found.starts[index], found.ends[index]] = [bytes, 0, bytes.length];
    }
    return problem;
  };
}

const renamedKeys = new WeakMap<FieldKey, FieldKey>();

function renamed(key: FieldKey): FieldKey {
  let other = renamedKeys.get(key);
  if (other === undefined) renamedKeys.set(key, (other = fieldKey(`${key.text}_extracted`)));
  return other;
}

function markOf(problem: string): Buffer {
  const bytes = Buffer.from(problem.slice(0, problemBytesMax));
  return bytes.subarray(0, characterStart(bytes, 0, Math.min(bytes.length, problemBytesMax)));
}

/** Returns `end`, or the start of the UTF-8 character that it would split. */
function characterStart(bytes: Buffer, start: number, end: number): number {
  for (let at = end - 1; at >= Math.max(start, end - 3); at -= 1) {
    const byte = bytes[at] as number;
    // The leading ones of a character's first byte count its bytes.
    if ((byte & 0xc0) !== 0x80) return Math.clz32(~(byte << 24)) > end - at ? at : end;
  }
  return end;
}
