import { isLogboomError } from '../../base/errors.js';
import type { Appender, AppenderOptions, LogboomClient } from '../../client/index.js';
import { LineReader } from '../../tailer/content/line-reader.js';
import { CommandError } from '../common/failure.js';
import { contentFailure, warningText } from './content.js';
import type { LongLinePolicy } from './content.js';
import type { Source } from './sources.js';

export interface AppendLinesOptions {
  readonly producerId: string | undefined;
  readonly fencingToken: string | undefined;
  readonly codec: 'zstd' | 'none';
  readonly encoding: string | undefined;
  readonly binary: boolean;
  readonly longLines: LongLinePolicy;
  /** The user says that the last line of the last source is whole, also without LF. */
  readonly complete: boolean;
  readonly onNotice: (message: string) => void;
  /** Read all sources at once, as they grow, rather than one after another. */
  readonly together: boolean;
  /** Aborts to end in good order: what was read is appended. */
  readonly signal: AbortSignal;
  /** Told when the server takes nothing for a while, and when it does again. */
  readonly onInterruption: (error: Error) => void;
  readonly onResumption: () => void;
}

/** What was done so far, at any time. */
export class AppendTotals {
  /** Lines of earlier runs of the same producer. */
  skipped = 0;
  /** Bytes read from the sources, LFs included. */
  readBytes = 0;
  /** Bytes of last lines without LF that were left for the next run. */
  leftBytes = 0;
  /** Lines over the limit that were left out, and that were cut. */
  longLinesSkipped = 0;
  longLinesCut = 0;
  /** The first of them. */
  readonly longLines: { file: string; line: number; bytes: number }[] = [];
  /** Lines that are not valid in their encoding. */
  unconvertedLines = 0;
  #appender: Appender | undefined;

  follow(appender: Appender): void {
    this.#appender = appender;
  }

  /** Records stored by this run, and the bytes of their lines. */
  get records(): number {
    return this.#appender?.appendedRecords ?? 0;
  }
  get bytes(): number {
    return this.#appender?.appendedBytes ?? 0;
  }
  get firstSeq(): number | undefined {
    return this.#appender?.firstSeq;
  }
  get lastSeq(): number | undefined {
    return this.#appender?.lastSeq;
  }
}

/** Encoding adds this much to a value at most: the field's tag and its length. */
const encodingBytesMax = 6;
const longLinesListedMax = 1000;

/**
 * Appends every line of the sources as a record, in bounded memory. With a producer id the lines are its record numbers,
 * counted over all sources in their order, so that lines the server has are skipped; whether they are the same lines is
 * checked with the last of them.
 *
 * @throws CommandError LINE_TOO_LONG, PRODUCER_MISMATCH, after everything before was appended; PRODUCER_BUSY at once
 */
export async function appendLines(
  client: LogboomClient,
  stream: string,
  sources: readonly Source[],
  options: AppendLinesOptions,
  totals: AppendTotals,
): Promise<void> {
  const run = await LineAppend.open(client, stream, options, totals);
  let failure: unknown;
  try {
    if (options.together) await run.appendTogether(sources);
    else
      for (const source of sources) {
        // What a later run finds longer would have another content under the same number.
        const mayGrow =
          options.producerId !== undefined && source === sources.at(-1) && source.mayGrow && !options.complete;
        await run.appendSource(source, !mayGrow);
      }
    run.checkAllSkipped();
  } catch (error) {
    failure = error;
  }
  // Also after a failure: what came before it is appended.
  await run.close(failure);
}

class LineAppend {
  readonly #appender: Appender;
  readonly #options: AppendLinesOptions;
  readonly #totals: AppendTotals;
  readonly #lineBytesMax: number;
  /** Lines that the server has of this producer, and the last of them when it is still there. */
  readonly #storedLines: number;
  readonly #lastStored: Buffer | undefined;
  #lines = 0;

  static async open(
    client: LogboomClient,
    stream: string,
    options: AppendLinesOptions,
    totals: AppendTotals,
  ): Promise<LineAppend> {
    const { producerId, fencingToken, codec, onInterruption, onResumption } = options;
    // A new epoch fences what an earlier run, killed a moment ago, may still have under way.
    const producer: AppenderOptions['producer'] =
      producerId === undefined ? undefined : { id: producerId, takeOver: true };
    const limits = await client.cluster.limits();
    const appender = await client.appender(stream, {
      producer,
      fencingToken,
      codec,
      inFlightBatchesMax: 8,
      onInterruption,
      onResumption,
    });
    const storedLines = producerId === undefined ? 0 : appender.nextRecordNumber;
    const lastStored = producerId === undefined ? undefined : await lastLine(client, stream, producerId, storedLines);
    const lineBytesMax = limits.recordBytes - encodingBytesMax;
    return new LineAppend(appender, options, totals, { lineBytesMax, storedLines, lastStored });
  }

  private constructor(
    appender: Appender,
    options: AppendLinesOptions,
    totals: AppendTotals,
    facts: { lineBytesMax: number; storedLines: number; lastStored: Buffer | undefined },
  ) {
    this.#appender = appender;
    totals.follow(appender);
    this.#options = options;
    this.#totals = totals;
    this.#lineBytesMax = facts.lineBytesMax;
    this.#storedLines = facts.storedLines;
    this.#lastStored = facts.lastStored;
  }

  /** @param toEnd whether an incomplete last line is a record once the source ends */
  async appendSource(source: Source, toEnd: boolean): Promise<void> {
    const { encoding, binary, signal } = this.#options;
    const newReader = (): LineReader => new LineReader({ lineBytesMax: this.#lineBytesMax, encoding, binary });
    let reader = newReader();
    const take = async (): Promise<void> => {
      if (!this.#admit(reader, source.name)) return;
      // Another source may take the room first.
      while (this.#appender.full) await this.#appender.ready();
      this.#line(reader, source.name);
    };
    try {
      for await (const event of source.events(signal)) {
        if (event === 'end-of-line') {
          if (reader.finish()) await take();
          reader = newReader();
          continue;
        }
        if (event === 'end-for-now') {
          // Of a file that was rotated since, new lines would be taken for those that the server has.
          this.checkAllSkipped(reader.incompleteBytes > 0 ? 1 : 0);
          continue;
        }
        this.#totals.readBytes += event.length;
        reader.push(event);
        while (reader.next()) {
          // The usual case without a promise a line.
          if (this.#appender.full || reader.oversizeBytes > 0 || reader.warning !== undefined) await take();
          else this.#line(reader, source.name);
        }
      }
      // One that the server has is compared, not left.
      const isRecord = toEnd || this.#lines < this.#storedLines;
      if (isRecord && !signal.aborted) {
        if (reader.finish()) await take();
      } else this.#totals.leftBytes += reader.incompleteBytes;
    } catch (error) {
      throw contentFailure(error, source.name, reader.lineNumber);
    }
  }

  /** All at once: each goes on for ever, so one after another would never come to the second. */
  async appendTogether(sources: readonly Source[]): Promise<void> {
    await Promise.all(sources.map((source) => this.appendSource(source, !source.mayGrow)));
  }

  /**
   * The sources must hold at least what the producer has appended; otherwise they are not what it was used for.
   *
   * @param incompleteLines 1 when there is the beginning of another line, which is compared when it is complete
   */
  checkAllSkipped(incompleteLines = 0): void {
    if (this.#lines + incompleteLines >= this.#storedLines || this.#options.signal.aborted) return;
    throw mismatch(
      this.#options.producerId ?? '',
      `it has appended ${this.#storedLines} lines, and the input has only ${this.#lines}`,
    );
  }

  async close(failure: unknown): Promise<void> {
    try {
      await this.#appender.close();
    } catch (error) {
      // The server's refusal is the cause of whatever came after it.
      failure = isLogboomError(error) || failure === undefined ? error : failure;
    }
    if (failure !== undefined) throw failure as Error;
  }

  /** Reports what is unusual about a line; false when it is to be left out. */
  #admit({ warning, oversizeBytes, lineNumber }: LineReader, sourceName: string): boolean {
    const { longLines, onNotice } = this.#options;
    if (warning === 'invalid-encoding') this.#totals.unconvertedLines += 1;
    if (warning !== undefined && (warning !== 'invalid-encoding' || this.#totals.unconvertedLines === 1))
      onNotice(warningText(warning, sourceName, lineNumber));
    if (oversizeBytes === 0) return true;
    const problem = `line ${lineNumber} of ${sourceName} has ${oversizeBytes} bytes, the limit is ${this.#lineBytesMax}`;
    if (longLines === 'fail') throw tooLong(problem);
    onNotice(`${problem}; it was ${longLines === 'cut' ? 'cut' : 'skipped'}`);
    this.#totals[longLines === 'cut' ? 'longLinesCut' : 'longLinesSkipped'] += 1;
    if (this.#totals.longLines.length < longLinesListedMax)
      this.#totals.longLines.push({ file: sourceName, line: lineNumber, bytes: oversizeBytes });
    return longLines === 'cut';
  }

  #line({ buffer, start, end, lineNumber }: LineReader, sourceName: string): void {
    this.#lines += 1;
    if (this.#lines <= this.#storedLines) {
      this.#totals.skipped += 1;
      const isLast = this.#lines === this.#storedLines;
      if (isLast && this.#lastStored && buffer.compare(this.#lastStored, 0, this.#lastStored.length, start, end) !== 0)
        throw mismatch(
          this.#options.producerId ?? '',
          `line ${lineNumber} of ${sourceName} differs from what it appended last`,
        );
      return;
    }
    this.#appender.enqueueBytes(buffer, start, end);
  }
}

/**
 * What a producer appended last; undefined when retention has deleted it.
 *
 * @param storedLines how many it had appended a moment ago
 * @throws CommandError PRODUCER_BUSY
 */
async function lastLine(
  client: LogboomClient,
  stream: string,
  producerId: string,
  storedLines: number,
): Promise<Buffer | undefined> {
  const { nextRecordNumber, lastSeq } = await client.producer(stream, producerId);
  if (nextRecordNumber === storedLines) return lastSeq === undefined ? undefined : storedValue(client, stream, lastSeq);
  throw new CommandError(
    'PRODUCER_BUSY',
    `another process is appending as producer ${producerId}, or one that has just ended was; nothing was appended`,
    'Let it end, or stop it, and run the same command again. Other input needs another --producer ID.',
  );
}

/** The value at `seq`; undefined when retention has deleted it. */
async function storedValue(client: LogboomClient, stream: string, seq: number): Promise<Buffer | undefined> {
  try {
    const page = await client.readPage(stream, { fromSeq: seq, limit: 1 });
    for (const record of page) return Buffer.from(record.value);
    return undefined;
  } catch (error) {
    if (isLogboomError(error, 'RECORD_TRIMMED')) return undefined;
    throw error;
  }
}

function tooLong(problem: string): CommandError {
  return new CommandError(
    'LINE_TOO_LONG',
    `${problem}; everything before it was appended, nothing from it on`,
    'Give --long-lines skip or --long-lines cut, or raise limits.recordBytes of the server.',
  );
}

function mismatch(producerId: string, what: string): CommandError {
  return new CommandError(
    'PRODUCER_MISMATCH',
    `the input does not go on where producer ${producerId} stopped: ${what}; nothing was appended`,
    'Was the file rotated or cut? Give all files from the first on, in order. Where they are gone, another --producer ID appends this input from its first line on.',
  );
}
