import type { LineReader } from '../../../lib/content/line-reader.js';
import { yearsOfFile } from '../../tailer/file-years.js';
import type { LogYears } from '../../../lib/parsers/event-time/years.js';
import { mayBeRepeat, repeatMark, type GenerationRecord } from '../../tailer/tracking/generation.js';
import type { TailedFile } from '../../tailer/common/tailed-file.js';
import type { LineConsumer } from '../../tailer/reader.js';
import type { LineCut, LineProcessor } from '../common/line-processor.js';
import type { Labels, Loss, SourceRecordLimits, RecordOutput } from '../common/source.js';
import { dropByteOrderMark } from './start.js';

/** The state that lasts from one slice to the next. */
export interface Processing {
  readonly processor: LineProcessor;
  readonly limits: SourceRecordLimits;
  /** The processor holds back a line that may be a repeat. */
  holdsRepeat: boolean;
  /** The ids of the generations whose ends are lost, until the processor has been told. */
  gaps: number[];
  /** Whether the log's files may begin within a line, as a container's do. */
  readonly splitsLines: boolean;
}

const markValue = Buffer.from(repeatMark.value);
/** The tags and lengths around an attribute. */
const attributeOverheadBytes = 12;
const repeatDetail = `the file was written anew or edited, so these lines may be stored twice; they have the attribute ${repeatMark.key}`;
const holeDetail = 'the file has NUL bytes in place of lines, as after a power loss';

/** Gives the lines of one slice to the processor. */
export class ProcessorFeed implements LineConsumer {
  hasTaken = false;
  readonly #processing: Processing;
  readonly #out: RecordOutput;
  readonly #labels: Labels;
  #bytesLeft: number;
  #years: LogYears | undefined;

  constructor(processing: Processing, out: RecordOutput, labels: Labels, bytesMax: number) {
    this.#bytesLeft = bytesMax;
    this.#processing = processing;
    this.#out = out;
    this.#labels = labels;
  }

  get isFull(): boolean {
    return this.#out.isFull || this.#bytesLeft <= 0;
  }

  async onFile(file: TailedFile, offset: number): Promise<void> {
    const { processor } = this.#processing;
    processor.setWrittenMs(Number(file.facts.modifiedNs / 1_000_000n));
    this.#years = processor.findsTimes?.(this.#out) ? await yearsOfFile(file, offset) : undefined;
  }

  onChunk(bytes: number): void {
    this.#bytesLeft -= bytes;
  }

  take(line: LineReader, record: GenerationRecord, isUnfinished: boolean): void {
    const { processor, holdsRepeat, gaps } = this.#processing;
    if (gaps.length > 0) this.passGaps(record.id);
    if (this.#years !== undefined) processor.setWrittenMs(this.#years(line.offset));
    if (record.lines === 0) {
      processor.beginFile();
      dropByteOrderMark(line);
    } else if (line.holeBytes > 0) {
      const { holeBytes: bytes, offset } = line;
      this.#out.loss({ labels: this.#labels, cause: 'damaged', bytes, file: record.path, offset, detail: holeDetail });
      this.#release((_, out) => processor.skip(out, true));
    }
    const isRest = record.lacksLineFeed === true;
    const cut = isRest || isUnfinished ? { isRest, isUnfinished } : undefined;
    if (holdsRepeat || mayBeRepeat(record, line.offset)) this.#pushMarked(line, record, cut);
    else processor.push(line, this.#out, cut);
    this.hasTaken = true;
  }

  onLineFeed(line: LineReader): void {
    this.#release((processor, out) => processor.push(line, out, { isRest: true, isUnfinished: false }));
  }

  /** Tells the processor of the gaps that come before this generation. */
  passGaps(id: number): void {
    const { gaps, splitsLines } = this.#processing;
    if (!gaps.some((lost) => lost < id)) return;
    this.#processing.gaps = gaps.filter((lost) => lost >= id);
    this.#release((processor, out) => processor.skip(out, splitsLines));
  }

  catchUp(): void {
    this.#release((processor, out) => processor.catchUp(out));
  }

  flush(isEnd: boolean, silentMs?: number): void {
    this.#release((processor, out) => processor.flush(out, isEnd, silentMs));
  }

  #release(write: (processor: LineProcessor, out: RecordOutput) => void): void {
    const { processor, limits, holdsRepeat } = this.#processing;
    write(processor, holdsRepeat ? new MarkingOutput(this.#out, limits) : this.#out);
    this.#processing.holdsRepeat &&= holdsLines(processor);
  }

  #pushMarked(line: LineReader, record: GenerationRecord, cut: LineCut | undefined): void {
    const { processor, limits } = this.#processing;
    const bytes = line.end - line.start;
    const offset = line.offset;
    const isRepeat = mayBeRepeat(record, offset);
    if (isRepeat)
      this.#out.loss({
        labels: this.#labels,
        cause: 'repeated',
        bytes,
        file: record.path,
        offset,
        detail: repeatDetail,
      });
    const out = new MarkingOutput(this.#out, limits);
    processor.push(line, out, cut);
    this.#processing.holdsRepeat = (isRepeat || !out.hasWritten) && holdsLines(processor);
  }
}

const holdsLines = (processor: LineProcessor): boolean => processor.isBehind || processor.flushAfterMs !== undefined;

/**
 * Marks each record as a possible repeat. If the mark does not fit, the record stays whole and only the ledger reports
 * it.
 */
class MarkingOutput implements RecordOutput {
  hasWritten = false;
  readonly #out: RecordOutput;
  readonly #limits: SourceRecordLimits;
  #keys: string[] = [];
  #attributeBytes = 0;

  constructor(out: RecordOutput, limits: SourceRecordLimits) {
    this.#out = out;
    this.#limits = limits;
  }

  get isFull(): boolean {
    return this.#out.isFull;
  }

  get topicTime(): RecordOutput['topicTime'] {
    return this.#out.topicTime;
  }

  attribute(key: string, value: Buffer, start: number, end: number): void {
    this.#keys.push(key);
    this.#attributeBytes += Buffer.byteLength(key) + end - start;
    this.#out.attribute(key, value, start, end);
  }

  write(labels: Labels, value: Buffer, start: number, end: number, timeNanos?: bigint): void {
    const { recordBytes, attributes, attributeBytes } = this.#limits;
    const count = this.#keys.length + 1;
    const bytes = this.#attributeBytes + repeatMark.key.length + markValue.length;
    const fits =
      count <= attributes &&
      bytes <= attributeBytes &&
      end - start + bytes + count * attributeOverheadBytes <= recordBytes;
    if (fits && !this.#keys.includes(repeatMark.key))
      this.#out.attribute(repeatMark.key, markValue, 0, markValue.length);
    this.#out.write(labels, value, start, end, timeNanos);
    this.#keys = [];
    this.#attributeBytes = 0;
    this.hasWritten = true;
  }

  loss(loss: Loss): void {
    this.#out.loss(loss);
  }
}
