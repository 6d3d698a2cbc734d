/**
 * Processes the lines of one source. After the container format is decoded, each output reassembles partial lines,
 * joins lines into records, and writes them.
 */
import { ContainerLineParser } from '../../../lib/parsers/container-lines.js';
import type { FieldParser } from '../../../lib/parsers/common/fields.js';
import type { SourceLine, LineProcessor, LineProcessorOptions } from '../common/line-processor.js';
import type { Redactor } from '../common/redactor.js';
import type { RecordOutput } from '../common/source.js';
import { TextEntry, HeldEntry } from './entry.js';
import { EventTimes } from './event-times.js';
import type { TimePlan } from './event-times.js';
import type { Joiner } from './joiner.js';
import { RecordEmitter } from './record-emitter.js';
import { decryptState, encryptState, isEncrypted } from './state-cipher.js';
import { decodeState, encodeState } from './state.js';
import type { OutputState, ProcessorState } from './state.js';

/** The compiled settings that all sources of a pipeline share. */
export interface ProcessingPlan {
  /** See `ProcessorState.configuration`. */
  readonly configuration: number;
  readonly parser: FieldParser | undefined;
  readonly redactor: Redactor | undefined;
  /**
   * With a redactor, this key encrypts states that hold unfinished text. Without one, it decrypts the states of earlier
   * versions of the pipeline.
   */
  readonly stateKey: Buffer | undefined;
  readonly time: TimePlan;
  /** See `LineProcessor.fragmentBytes`. */
  readonly fragmentBytes: number | undefined;
  joiner(writer: RecordEmitter, isContainer: boolean): Joiner;
}

interface Output {
  readonly writer: RecordEmitter;
  readonly joiner: Joiner;
  readonly partial: HeldEntry;
  /** See `OutputState.timeNanos`. */
  timeNanos: bigint | undefined;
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
const nowhere: RecordOutput = { isFull: false, write() {}, attribute() {}, loss() {} };

export class SourceProcessor implements LineProcessor {
  readonly #plan: ProcessingPlan;
  readonly #options: LineProcessorOptions;
  /** Index 0 is for lines without a stream, 1 for a container's stdout, and 2 for its stderr. */
  readonly #outputs: Output[] = [];
  /** Writes the text of a saved state that this configuration cannot continue. This must run before any other output. */
  #writeForeign: ((out: RecordOutput) => void) | undefined;
  #state: Buffer | undefined;
  /** The unencrypted form of `#state`. */
  #plainState: Buffer | undefined;
  #hasChanged = false;

  constructor(plan: ProcessingPlan, options: LineProcessorOptions) {
    this.#plan = plan;
    this.#options = options;
    const { labels, format, limits, state } = options;
    const isContainer = format !== 'plain';
    for (const own of isContainer
      ? [labels, { ...labels, stream: 'stdout' }, { ...labels, stream: 'stderr' }]
      : [labels]) {
      const writer = new RecordEmitter(own, limits, new EventTimes(plan.time), plan.redactor);
      const joiner = plan.joiner(writer, isContainer);
      this.#outputs.push({ writer, joiner, partial: new HeldEntry(), timeNanos: undefined });
    }
    if (state !== undefined && state.length > 0) this.#restore(state);
  }

  get flushAfterMs(): number | undefined {
    if (this.#writeForeign !== undefined) return 0;
    return this.#outputs.find(({ joiner }) => joiner.flushAfterMs !== undefined)?.joiner.flushAfterMs;
  }

  get fragmentBytes(): number | undefined {
    return this.#options.format === 'plain' ? this.#plan.fragmentBytes : undefined;
  }

  get isBehind(): boolean {
    return this.#outputs.some(({ joiner }) => joiner.isBehind);
  }

  catchUp(out: RecordOutput): void {
    if (!this.isBehind) return;
    this.#hasChanged = true;
    for (const { joiner } of this.#outputs) joiner.catchUp?.(out);
  }

  setWrittenMs(writtenMs: number): void {
    for (const { writer } of this.#outputs) writer.times.writtenMs = writtenMs;
  }

  get needsHeader(): boolean {
    return this.#options.format === 'plain' && (this.#outputs[0] as Output).joiner.needsHeader === true;
  }

  async readHeader(
    chunks: AsyncIterable<Iterable<SourceLine>> | Iterable<Iterable<SourceLine>>,
    hasGap = false,
  ): Promise<void> {
    const { labels, limits } = this.#options;
    // A separate joiner keeps later lines from inheriting the times of these.
    const reader = this.#plan.joiner(new RecordEmitter(labels, limits, new EventTimes(this.#plan.time)), false);
    reader.beginFile?.();
    for await (const lines of chunks) for (const line of lines) reader.push(this.#plainEntry(line), nowhere);
    reader.flush(nowhere);
    if (hasGap) reader.doubtHeader?.();
    const output = this.#outputs[0] as Output;
    const joiner = this.#plan.joiner(output.writer, false);
    const state = reader.save();
    if (state !== undefined) joiner.restore(state);
    this.#outputs[0] = { ...output, joiner };
    this.#hasChanged = true;
  }

  beginFile(): void {
    this.#hasChanged = true;
    for (const { joiner } of this.#outputs.slice(-2)) joiner.beginFile?.();
  }

  push(line: SourceLine, out: RecordOutput): void {
    this.#hasChanged = true;
    this.#writeForeign?.(out);
    const { format } = this.#options;
    const entry = this.#plainEntry(line);
    const own = this.#outputs[0] as Output;
    if (format === 'plain') return own.joiner.push(entry, out);
    const { buffer, start, end } = line;
    if (format === 'cri' ? container.readCri(buffer, start, end) : container.readDocker(buffer, start, end))
      return this.#pushFragment(entry, out);
    entry.problem ??= damaged[format];
    own.writer.write(entry, undefined, out);
  }

  flush(out: RecordOutput, isEnd: boolean): void {
    this.#hasChanged = true;
    this.#writeForeign?.(out);
    for (const output of this.#outputs) {
      if (isEnd && output.partial.isOpen) this.#closePartial(output, out);
      output.joiner.flush(out);
    }
  }

  state(): Buffer | undefined {
    if (!this.#hasChanged || this.#writeForeign !== undefined) return this.#state;
    this.#hasChanged = false;
    const outputs: OutputState[] = [];
    for (const [stream, { writer, joiner, partial, timeNanos }] of this.#outputs.entries()) {
      const saved = joiner.save();
      const times = writer.times.save();
      if (saved === undefined && times === undefined && !partial.isOpen) continue;
      const time = saved?.held.length ? timeNanos : undefined;
      outputs.push({ stream, timeNanos: time, partial: partial.isOpen ? partial : undefined, joiner: saved, times });
    }
    const state = outputs.length === 0 ? undefined : encodeState({ configuration: this.#plan.configuration, outputs });
    if (state === undefined || this.#plainState?.equals(state) !== true)
      this.#keep(state, outputs.some(this.#mayShowSecret));
    return this.#state;
  }

  /** Other states are not encrypted, so that a CSV header and the order of dates outlast the loss of the key. */
  readonly #mayShowSecret = ({ partial, joiner }: OutputState): boolean =>
    partial !== undefined ||
    (joiner?.held.length ?? 0) > 0 ||
    (joiner?.rememberedLine !== undefined && this.#plan.redactor?.matches(joiner.rememberedLine) === true);

  #keep(state: Buffer | undefined, mayShowSecret: boolean): void {
    const { redactor, stateKey } = this.#plan;
    this.#plainState = state;
    this.#state = state && mayShowSecret && redactor && stateKey ? encryptState(state, stateKey) : state;
  }

  #plainEntry({
    buffer,
    start,
    end,
    offset,
    oversizeBytes,
    warning,
    timeNanos,
    isPartial = false,
  }: SourceLine): TextEntry {
    const entry = currentLine;
    entry.buffer = buffer;
    entry.start = start;
    entry.end = end;
    entry.offset = offset;
    entry.cutBytes = oversizeBytes > 0 ? Math.max(1, oversizeBytes - (end - start)) : 0;
    entry.timeNanos = timeNanos;
    entry.problem = warning === undefined ? undefined : (warnings[warning] ?? warning);
    entry.isPartial = isPartial;
    if (!isPartial) entry.dropCarriageReturn();
    return entry;
  }

  /** Pushes the fragment that `container` has just parsed. */
  #pushFragment(fragment: TextEntry, out: RecordOutput): void {
    const { timeNanos, isPartial } = container;
    const output = this.#outputs[container.isStderr ? 2 : 1] as Output;
    const other = this.#outputs[container.isStderr ? 1 : 2] as Output;
    fragment.buffer = container.buffer;
    fragment.start = container.start;
    fragment.end = container.end;
    fragment.timeNanos = timeNanos;
    // A source with a busy stdout is never idle, so the runtime's timestamps decide when its stderr has timed out.
    const waitMs = other.joiner.flushAfterMs;
    if (waitMs !== undefined && Number(timeNanos - (other.timeNanos ?? 0n)) > waitMs * 1e6) other.joiner.flush(out);
    output.timeNanos = timeNanos;
    const { partial } = output;
    if (!isPartial && !partial.isOpen) {
      fragment.dropCarriageReturn();
      return output.joiner.push(fragment, out);
    }
    if (!partial.isOpen) partial.begin(fragment);
    partial.append(fragment, this.#options.limits.recordBytes);
    if (!isPartial) this.#closePartial(output, out);
  }

  #closePartial({ partial, joiner }: Output, out: RecordOutput): void {
    partial.dropCarriageReturn();
    joiner.push(partial, out);
    partial.close();
  }

  #restore(bytes: Buffer): void {
    const { labels, limits } = this.#options;
    const { configuration, parser, time, redactor, stateKey } = this.#plan;
    const steps: ((out: RecordOutput) => void)[] = [];
    let state: ProcessorState = { configuration, outputs: [] };
    try {
      state = decodeState(decryptState(bytes, stateKey));
    } catch (error) {
      const detail = `the unfinished record in the checkpoint cannot be read: ${(error as Error).message}`;
      steps.push((out) => out.loss({ labels, cause: 'damaged', bytes: bytes.length, detail }));
    }
    for (const { stream, timeNanos, partial, joiner, times } of state.outputs) {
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
      for (const entry of foreign) steps.push((out) => writer.write(entry, parser, out));
    }
    this.#keep(bytes, !isEncrypted(bytes));
    // Only the joiners know which parts of the state are text, so `state()` must decide again whether to encrypt.
    if (redactor !== undefined) this.#plainState = undefined;
    this.#hasChanged = true;
    if (steps.length === 0) return;
    this.#writeForeign = (out) => {
      this.#writeForeign = undefined;
      for (const step of steps) step(out);
    };
  }
}
