import { messageOf } from '../../lib/base/errors.js';
import { LineReader, type LineReaderOptions, type LineWarning } from '../../lib/content/line-reader.js';
import { JsonEvents } from '../../lib/parsers/json-events.js';
import { JsonScanner, skippedNestingMax } from '../../lib/parsers/common/json-scanner.js';

interface FoundEvent {
  readonly bytes: Buffer;
  readonly problem: string | undefined;
  readonly cutBytes: number;
}

/** A whole document may be one line, so lines are read in pieces. */
const fragmentBytes = 64 * 1024;
const scanner = new JsonScanner(skippedNestingMax);

/**
 * Reads the events of JSON documents as a `LineReader` reads lines. Text that is not an event is returned too, with a
 * `problem`.
 */
export class EventReader {
  buffer: Buffer = Buffer.alloc(0);
  readonly start = 0;
  end = 0;
  oversizeBytes = 0;
  warning: LineWarning | undefined;
  problem: string | undefined;
  /** The number of bytes that `close` has left for the next run. */
  incompleteBytes = 0;
  readonly #lines: LineReader;
  readonly #events: JsonEvents;
  #found: FoundEvent[] = [];
  #givenCount = 0;
  #warning: LineWarning | undefined;
  #isClosed = false;

  constructor(options: LineReaderOptions, recordsField: string | undefined) {
    this.#lines = new LineReader({ ...options, fragmentBytes });
    this.#events = new JsonEvents(
      { eventBytesMax: options.lineBytesMax, recordsField },
      (source, start, end, problem, cutBytes) => {
        const bytes = Buffer.from(source.subarray(start, end));
        this.#found.push({ bytes, cutBytes, problem: problem ?? syntaxProblemOf(bytes) });
      },
    );
  }

  /** The line up to which the input was read for the current event. */
  get lineNumber(): number {
    return this.#lines.lineNumber;
  }

  push(chunk: Buffer): void {
    this.#lines.push(chunk);
  }

  next(): boolean {
    while (this.#givenCount === this.#found.length) {
      this.#found = [];
      this.#givenCount = 0;
      if (this.#isClosed || !this.#lines.next()) return false;
      this.#split(!this.#lines.isPartial);
    }
    const { bytes, problem, cutBytes } = this.#found[this.#givenCount++] as FoundEvent;
    this.buffer = bytes;
    this.end = bytes.length;
    this.oversizeBytes = cutBytes === 0 ? 0 : bytes.length + cutBytes;
    this.problem = problem;
    this.warning = this.#warning;
    this.#warning = undefined;
    return true;
  }

  /**
   * Ends the input. `next` then gives the last events.
   *
   * @param mayGrow an unfinished event is left for the next run
   */
  close(mayGrow: boolean): void {
    this.#isClosed = true;
    if (this.#lines.settle()) while (this.#lines.next()) this.#split(!this.#lines.isPartial);
    if (this.#lines.finish()) this.#split(false);
    const count = this.#found.length;
    const { heldBytes } = this.#events;
    this.#events.flush();
    if (!mayGrow || this.#found.slice(count).every(({ problem }) => problem === undefined)) return;
    this.#found.length = count;
    this.incompleteBytes = heldBytes;
  }

  #split(endsLine: boolean): void {
    const { buffer, start, end, warning } = this.#lines;
    this.#warning ??= warning;
    if (endsLine) this.#events.pushLine(buffer, start, end);
    else this.#events.push(buffer, start, end);
  }
}

function syntaxProblemOf(event: Buffer): string | undefined {
  try {
    scanner.reset(event);
    scanner.readValue();
    scanner.finish();
    return undefined;
  } catch (error) {
    return `not valid JSON: ${messageOf(error)}`;
  }
}
