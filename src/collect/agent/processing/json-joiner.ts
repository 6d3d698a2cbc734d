/** Makes a record of each event in JSON, however it is laid out in lines. */
import type { FieldParser } from '../../../lib/parsers/common/fields.js';
import { JsonEvents } from '../../../lib/parsers/json-events.js';
import type { JsonEventSink, JsonEventsState } from '../../../lib/parsers/json-events.js';
import type { RecordOutput } from '../common/source.js';
import { TextEntry } from './entry.js';
import type { Joiner, JoinerState } from './joiner.js';
import type { RecordEmitter } from './record-emitter.js';

/** A writer's buffer may end within an object. */
const openObjectMs = 10_000;

export class JsonJoiner implements Joiner {
  readonly #writer: RecordEmitter;
  readonly #parser: FieldParser;
  readonly #hasWrappers: boolean;
  readonly #events: JsonEvents;
  /** This entry has the offset and the time of the line in which the held text begins. */
  readonly #event = new TextEntry();
  /** `#out` and `#line` are set only during a call. */
  #out: RecordOutput | undefined;
  #line: TextEntry | undefined;
  #isInLine = false;

  constructor(writer: RecordEmitter, parser: FieldParser, recordsField: string | undefined) {
    this.#writer = writer;
    this.#parser = parser;
    this.#hasWrappers = recordsField !== undefined;
    const isFull = (): boolean => this.#out?.isFull ?? true;
    this.#events = new JsonEvents(
      { eventBytesMax: writer.recordBytesMax, recordsField, keepsBlankLines: true, isFull },
      this.#write,
    );
  }

  get flushAfterMs(): number | undefined {
    return this.#events.heldBytes > 0 ? openObjectMs : undefined;
  }

  get isBehind(): boolean {
    return this.#events.isBehind;
  }

  catchUp(out: RecordOutput): void {
    this.#writingTo(out, () => this.#events.catchUp());
  }

  /** The previous file may have been truncated in the middle of a long line. */
  beginFile(): void {
    if (this.#isInLine) this.#events.push(Buffer.from('\n'));
    this.#isInLine = false;
  }

  push(line: TextEntry, out: RecordOutput): void {
    const events = this.#events;
    const { buffer, start, end, isPartial } = line;
    if (line.cutBytes > 0 || (line.problem !== undefined && !isPartial && events.isIdle)) {
      this.flush(out);
      return this.#writer.write(line, undefined, out);
    }
    const mayBeEvent = events.isIdle && !isPartial && !this.#hasWrappers && buffer[start] === 0x7b;
    if (mayBeEvent && this.#writer.writeIfParsed(line, this.#parser, out)) return;
    if (events.heldBytes === 0) this.#beginIn(line);
    this.#isInLine = isPartial;
    this.#line = line;
    this.#writingTo(out, () => (isPartial ? events.push(buffer, start, end) : events.pushLine(buffer, start, end)));
  }

  flush(out: RecordOutput): void {
    this.#writingTo(out, () => this.#events.flush());
  }

  save(): JoinerState | undefined {
    if (this.#events.isIdle) return undefined;
    const { state, held } = this.#events.save();
    const { offset, timeNanos } = this.#event;
    const entry = Object.assign(new TextEntry(), { buffer: held, end: held.length, offset, timeNanos });
    return {
      held: held.length > 0 ? [entry] : [],
      phase: Number(this.#isInLine),
      memory: Buffer.from(JSON.stringify(state)),
    };
  }

  restore({ held: [entry], phase, memory }: JoinerState): void {
    if (memory === undefined) return;
    this.#events.restore(JSON.parse(memory.toString()) as JsonEventsState, entry && Buffer.from(entry.buffer));
    this.#isInLine = phase === 1;
    if (entry !== undefined) this.#beginIn(entry);
  }

  #writingTo(out: RecordOutput, action: () => void): void {
    this.#out = out;
    action();
    this.#out = this.#line = undefined;
  }

  #beginIn({ offset, timeNanos }: TextEntry): void {
    this.#event.offset = offset;
    this.#event.timeNanos = timeNanos;
  }

  readonly #write: JsonEventSink = (buffer, start, end, problem, cutBytes) => {
    const entry = Object.assign(new TextEntry(), this.#event, { buffer, start, end, cutBytes });
    // The parser reports where a line is broken, but cannot know that it is part of something larger.
    const parse: FieldParser = (...range) => {
      const own = this.#parser(...range);
      return problem === JsonEvents.tooLarge ? problem : (own ?? problem);
    };
    this.#writer.write(entry, parse, this.#out as RecordOutput);
    if (this.#line !== undefined) this.#beginIn(this.#line);
  };
}
