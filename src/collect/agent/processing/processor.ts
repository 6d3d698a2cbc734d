/**
 * Processes the lines of one source. After the container format is decoded, each output reassembles partial lines,
 * joins lines into records, and writes them.
 */
import { ContainerLineParser } from '../../../lib/parsers/container-lines.js';
import type { FieldParser } from '../../../lib/parsers/common/fields.js';
import type {
  LineCut,
  SourceLine,
  SourceLines,
  LineProcessor,
  LineProcessorOptions,
} from '../common/line-processor.js';
import type { Redactor } from '../../../server/pipelines/redactor.js';
import type { RecordOutput } from '../common/source.js';
import { headless, TextEntry } from './entry.js';
import { EventTimes, type TimePlan } from './event-times.js';
import type { Joiner } from './joiner.js';
import { OutputStream } from './output-stream.js';
import { nowhere, RecordEmitter } from './record-emitter.js';
import { noPieces } from './record-pieces.js';
import { decryptState, encryptState, isEncrypted, outlineIn } from './state-cipher.js';
import { decodeOutline, decodeState, encodeState, heldBytesOf, outlineOf } from './state.js';
import type { OutputState, ProcessorState } from './state.js';

/** The compiled settings that all sources of a pipeline share. */
export interface ProcessingPlan {
  /** See `ProcessorState.configuration`. */
  readonly configuration: number;
  readonly parser: FieldParser | undefined;
  readonly redactor: Redactor | undefined;
  /** This key encrypts the states that may show a secret. */
  readonly stateKey: Buffer;
  readonly time: TimePlan;
  /** See `LineProcessor.fragmentBytes`. */
  readonly fragmentBytes: number | undefined;
  /** Runs when a pause ends a record that the server masks, so that its masks may see only a part of a secret. */
  readonly onEarlyEnd: (() => void) | undefined;
  joiner(writer: RecordEmitter, isContainer: boolean): Joiner;
}

const warnings: Readonly<Record<string, string>> = {
  'invalid-encoding': "the line is not valid in the source's encoding; check that setting",
  'cr-line-ends': 'the line has a CR within it, which may be a line end',
  'utf-16-without-mark': "the file seems to be UTF-16 without a byte order mark; set the source's encoding",
};
const damaged = { docker: "the line is not in Docker's JSON format", cri: 'the line is not in the CRI format' };

/** All sources share this parser, because a line is processed synchronously. */
const container = new ContainerLineParser();
/** This entry is shared too. One per source would keep the chunk of each source's last line in memory. */
const currentLine = new TextEntry();

export class SourceProcessor implements LineProcessor {
  readonly #plan: ProcessingPlan;
  readonly #options: LineProcessorOptions;
  /** Index 0 is for lines without a stream, 1 for a container's stdout, and 2 for its stderr. */
  readonly #outputs: OutputStream[] = [];
  /** Writes the text of a saved state that this configuration cannot continue. This must run before any other output. */
  #writeForeign: ((out: RecordOutput) => void) | undefined;
  #state: Buffer | undefined;
  /** The unencrypted form of `#state`. */
  #plainState: Buffer | undefined;
  #hasChanged = false;
  #isTopicMasked = false;
  /** Until a file begins or a line is pushed, the next line may continue a record that the state does not have. */
  #isResuming = true;
  /** A file has begun while the last line of the one before it lacks its end. */
  #isFilePending = false;
  /** A plain line has been pushed, so nothing is left to do for a restored state or a new file. */
  #isSettled = false;

  constructor(plan: ProcessingPlan, options: LineProcessorOptions) {
    this.#plan = plan;
    this.#options = options;
    const { labels, format, limits, state } = options;
    const isContainer = format !== 'plain';
    for (const own of isContainer
      ? [labels, { ...labels, stream: 'stdout' }, { ...labels, stream: 'stderr' }]
      : [labels]) {
      const writer = new RecordEmitter(own, limits, new EventTimes(plan.time), plan.redactor);
      this.#outputs.push(new OutputStream(writer, () => plan.joiner(writer, isContainer), isContainer));
    }
    if (state !== undefined && state.length > 0) this.#restore(state);
  }

  get flushAfterMs(): number | undefined {
    if (this.#writeForeign !== undefined) return 0;
    let waitMs: number | undefined;
    for (const { flushAfterMs } of this.#outputs)
      if (flushAfterMs !== undefined) waitMs = Math.min(waitMs ?? Infinity, flushAfterMs);
    return waitMs;
  }

  get fragmentBytes(): number | undefined {
    return this.#options.format === 'plain' ? this.#plan.fragmentBytes : undefined;
  }

  get redacts(): boolean {
    return this.#plan.redactor !== undefined;
  }

  get isBehind(): boolean {
    return this.#outputs.some(({ joiner }) => joiner.isBehind);
  }

  catchUp(out: RecordOutput): void {
    if (!this.isBehind) return;
    this.#hasChanged = true;
    for (const { joiner } of this.#outputs) joiner.catchUp?.(out);
  }

  findsTimes({ topicTime }: RecordOutput): boolean {
    return this.#outputs.some(({ writer }) => writer.times.isActive(topicTime));
  }

  setWrittenMs(writtenMs: number): void {
    for (const { writer } of this.#outputs) writer.times.writtenMs = writtenMs;
  }

  get needsHeader(): boolean {
    return this.#options.format === 'plain' && (this.#outputs[0] as OutputStream).joiner.needsHeader === true;
  }

  async readHeader(chunks: SourceLines, hasGap = false): Promise<void> {
    const { labels, limits } = this.#options;
    // A separate joiner keeps later lines from inheriting the times of these.
    const reader = this.#plan.joiner(new RecordEmitter(labels, limits, new EventTimes(this.#plan.time)), false);
    reader.beginFile?.();
    for await (const lines of chunks) for (const line of lines) reader.push(this.#plainEntry(line), nowhere);
    const lacksEnd = !hasGap && reader.lacksEnd === true;
    reader.flush(nowhere);
    if (hasGap) reader.doubtHeader?.();
    const output = this.#outputs[0] as OutputStream;
    const joiner = this.#plan.joiner(output.writer, false);
    const state = reader.save();
    if (state !== undefined) joiner.restore(state);
    if (this.#plan.redactor && (hasGap || lacksEnd)) joiner.loseBeginning?.(lacksEnd);
    output.joiner = joiner;
    this.#hasChanged = true;
  }

  lacksTimeFormat({ topicTime }: RecordOutput): boolean {
    return this.#options.format === 'plain' && (this.#outputs[0] as OutputStream).writer.times.lacksFormat(topicTime);
  }

  async readTimeFormat(chunks: SourceLines, hasGap: boolean): Promise<void> {
    await (this.#outputs[0] as OutputStream).writer.times.readFormat(chunks, hasGap);
    this.#hasChanged = true;
  }

  beginFile(): void {
    this.#hasChanged = true;
    this.#isResuming = this.#isSettled = false;
    this.#isFilePending = this.#options.format === 'plain' && (this.#outputs[0] as OutputStream).partial.isOpen;
    if (!this.#isFilePending) for (const { joiner } of this.#outputs.slice(-2)) joiner.beginFile?.();
  }

  push(line: SourceLine, out: RecordOutput, cut?: LineCut): void {
    const own = this.#outputs[0] as OutputStream;
    const isWhole = cut === undefined && line.isPartial !== true && !own.partial.isOpen;
    // Nearly every line of a file takes this path, which is short enough for V8 to inline.
    if (isWhole && this.#isSettled) {
      this.#hasChanged = true;
      own.push(this.#plainEntry(line), out);
    } else this.#pushAny(line, cut, out);
  }

  #pushAny(line: SourceLine, cut: LineCut | undefined, out: RecordOutput): void {
    const own = this.#outputs[0] as OutputStream;
    if (cut?.isRest && line.end === line.start && !own.isInLine) return;
    this.#hasChanged = true;
    this.#writeForeign?.(out);
    const { format, state } = this.#options;
    // A container's stream that a checkpoint does not mention has no open record.
    if (this.#isResuming && this.#plan.redactor && (format === 'plain' || !state?.length))
      for (const output of this.#outputs.slice(-2)) output.resume();
    this.#isResuming = false;
    if (format === 'plain') return this.#pushPlain(line, cut, out);
    const entry = this.#plainEntry(line);
    const { buffer, start, end } = line;
    if (format === 'cri' ? container.readCri(buffer, start, end) : container.readDocker(buffer, start, end))
      return this.#pushFragment(entry, out);
    // A damaged line is a piece of some record, still in the runtime's escapes.
    entry.problem = this.#plan.redactor ? headless : (entry.problem ?? damaged[format]);
    own.writer.write(entry, undefined, out);
  }

  skip(out: RecordOutput, isLineCut: boolean): void {
    if (this.#plan.redactor === undefined) return;
    this.#hasChanged = true;
    this.#writeForeign?.(out);
    for (const output of this.#outputs.slice(-2)) output.skip(isLineCut, out);
  }

  flush(out: RecordOutput, isEnd: boolean, silentMs = 0): void {
    this.#hasChanged = true;
    if (!isEnd && out.isTopicMasked) this.#plan.onEarlyEnd?.();
    this.#writeForeign?.(out);
    for (const output of this.#outputs) {
      if (isEnd) output.end(out);
      else output.pause(silentMs, out);
    }
  }

  state(isTopicMasked = false): Buffer | undefined {
    if (isTopicMasked !== this.#isTopicMasked) {
      this.#isTopicMasked = isTopicMasked;
      this.#plainState = undefined;
      this.#hasChanged = true;
    }
    if (!this.#hasChanged || this.#writeForeign !== undefined) return this.#state;
    this.#hasChanged = false;
    const { configuration, redactor, stateKey } = this.#plan;
    const outputs = this.#outputs.flatMap((output, stream) => output.save(stream) ?? []);
    const state = outputs.length === 0 ? undefined : encodeState({ configuration, outputs });
    if (state !== undefined && this.#plainState?.equals(state) === true) return this.#state;
    this.#plainState = this.#state = state;
    if (state && (redactor || isTopicMasked) && outputs.some(this.#mayShowSecret)) {
      const outline = outlineOf({ configuration, outputs }, this.#mayBeSecret);
      this.#state = encryptState(state, outline, stateKey);
    }
    return this.#state;
  }

  readonly #mayShowSecret = ({ partial, joiner, pieces }: OutputState): boolean =>
    partial !== undefined ||
    pieces !== undefined ||
    (joiner?.held.length ?? 0) > 0 ||
    (joiner?.rememberedLine !== undefined && this.#mayBeSecret(joiner.rememberedLine));

  /** The agent does not know the server's patterns. */
  readonly #mayBeSecret = (line: Buffer): boolean => this.#isTopicMasked || this.#plan.redactor?.matches(line) === true;

  #pushPlain(line: SourceLine, cut: LineCut | undefined, out: RecordOutput): void {
    const output = this.#outputs[0] as OutputStream;
    const { redactor } = this.#plan;
    const isRest = cut?.isRest === true;
    const isUnfinished = cut?.isUnfinished === true && (redactor !== undefined || this.#options.joinsPieces === true);
    if (cut?.isUnfinished && !isUnfinished && out.isTopicMasked) this.#plan.onEarlyEnd?.();
    if (redactor && isRest && !output.isInLine) output.loseBeginning(true);
    const entry = this.#plainEntry(line, isUnfinished);
    if (output.partial.isOpen && !isRest) {
      const isContinued = output.isContinuedBy(entry, this.#options.labels, out);
      if (!isContinued) output.closePartial(out);
      if (this.#isFilePending && !isContinued) output.joiner.beginFile?.();
    }
    this.#isFilePending = false;
    this.#isSettled = true;
    // A joiner that takes fragments holds the unfinished line itself.
    const isFragment = entry.isPartial && this.#plan.fragmentBytes !== undefined && !(isUnfinished && entry.problem);
    if (!output.partial.isOpen && (isFragment || !entry.isPartial)) return output.push(entry, out);
    output.append(entry);
    if (!entry.isPartial) output.closePartial(out);
  }

  #plainEntry(
    {
      buffer,
      start,
      end,
      offset,
      oversizeBytes,
      warning,
      timeNanos,
      isPartial = false,
      isValidText = false,
    }: SourceLine,
    isUnfinished = false,
  ): TextEntry {
    const entry = currentLine;
    entry.buffer = buffer;
    entry.start = start;
    entry.end = end;
    entry.offset = offset;
    entry.cutBytes = oversizeBytes > 0 ? Math.max(1, oversizeBytes - (end - start)) : 0;
    entry.timeNanos = timeNanos;
    entry.problem = warning === undefined ? undefined : (warnings[warning] ?? warning);
    entry.isValidText = isValidText;
    entry.isPartial = isPartial || isUnfinished;
    if (!entry.isPartial) entry.dropCarriageReturn();
    return entry;
  }

  /** Pushes the fragment that `container` has just parsed. */
  #pushFragment(fragment: TextEntry, out: RecordOutput): void {
    const { timeNanos, isPartial } = container;
    const output = this.#outputs[container.isStderr ? 2 : 1] as OutputStream;
    const other = this.#outputs[container.isStderr ? 1 : 2] as OutputStream;
    fragment.buffer = container.buffer;
    fragment.start = container.start;
    fragment.end = container.end;
    fragment.timeNanos = timeNanos;
    // Docker's escapes may stand for any bytes.
    fragment.isValidText &&= this.#options.format === 'cri';
    // A source with a busy stdout is never idle, so the runtime's timestamps decide when its stderr has timed out.
    const waitMs = other.flushAfterMs;
    const silentMs = waitMs === undefined ? 0 : Number(timeNanos - (other.timeNanos ?? 0n)) / 1e6;
    if (waitMs !== undefined && silentMs > waitMs) other.pause(silentMs, out);
    output.timeNanos = timeNanos;
    if (!isPartial && !output.partial.isOpen) {
      fragment.dropCarriageReturn();
      return output.push(fragment, out);
    }
    output.append(fragment);
    if (!isPartial) output.closePartial(out);
  }

  #restore(bytes: Buffer): void {
    const { labels, limits } = this.#options;
    const { configuration, parser, time, redactor } = this.#plan;
    const steps: ((out: RecordOutput) => void)[] = [];
    const state = this.#decode(bytes, steps);
    for (const { stream, timeNanos, partial, joiner, times, pieces = noPieces } of state.outputs) {
      // The lines of a plain file and those of a container never share an output.
      const output = (stream === 0) === (this.#options.format === 'plain') ? this.#outputs[stream] : undefined;
      output?.writer.times.restore(times);
      const foreign: TextEntry[] = [];
      if (joiner !== undefined && output !== undefined && state.configuration === configuration)
        output.joiner.restore(joiner);
      else foreign.push(...(joiner?.held ?? []));
      if (output !== undefined) output.timeNanos = timeNanos;
      if (partial !== undefined && output !== undefined) output.partial.hold(partial);
      else if (partial !== undefined) foreign.push(partial);
      const writer = output?.writer ?? new RecordEmitter(labels, limits, new EventTimes(time), redactor);
      writer.pieces.state = pieces;
      for (const entry of foreign) steps.push((out) => writer.write(entry, parser, out, entry === partial ? '' : '\n'));
      if (redactor && foreign.length > 0) steps.push(() => output?.loseForeignRecord());
    }
    this.#state = bytes;
    // Only the joiners know which parts of the state are text, so `state()` must decide again whether to encrypt.
    this.#plainState = redactor === undefined && !isEncrypted(bytes) ? bytes : undefined;
    this.#hasChanged = true;
    if (steps.length === 0) return;
    this.#writeForeign = (out) => {
      this.#writeForeign = undefined;
      for (const step of steps) step(out);
    };
  }

  /** If the state is unreadable, only its record boundaries are kept, and a step in `steps` reports the loss. */
  #decode(bytes: Buffer, steps: ((out: RecordOutput) => void)[]): ProcessorState {
    const { labels, format } = this.#options;
    const { configuration, redactor, stateKey } = this.#plan;
    try {
      return decodeState(decryptState(bytes, stateKey));
    } catch (error) {
      const detail = `the unfinished record in the checkpoint cannot be read: ${(error as Error).message}`;
      const lostBytes = heldBytesOf(bytes);
      if (lostBytes > 0) steps.push((out) => out.loss({ labels, cause: 'damaged', bytes: lostBytes, detail }));
    }
    if (redactor === undefined) return { configuration, outputs: [] };
    try {
      const state = decodeOutline(outlineIn(bytes) ?? Buffer.alloc(0));
      // Blanks have replaced the text that was sent early, and are never sent.
      const forget = (output: OutputState): OutputState => ({
        ...output,
        pieces: { ...noPieces, carried: output.pieces?.carried },
      });
      return { ...state, outputs: state.outputs.map(forget) };
    } catch {
      for (const output of this.#outputs.slice(-2)) output.loseBeginning(format !== 'plain');
      return { configuration, outputs: [] };
    }
  }
}
