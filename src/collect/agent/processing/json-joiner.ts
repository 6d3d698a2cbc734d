/** Makes a record of each event in JSON, however it is laid out in lines. */
import type { FieldParser } from '../../../lib/parsers/common/fields.js';
import { emptyListProblem, JsonEvents } from '../../../lib/parsers/json-events.js';
import type { JsonEventSink, JsonEventsState } from '../../../lib/parsers/json-events.js';
import type { RecordOutput } from '../common/source.js';
import { headless, HeldEntry, TextEntry } from './entry.js';
import type { Joiner, JoinerState } from './joiner.js';
import type { RecordEmitter } from './record-emitter.js';
import type { Joint } from './record-pieces.js';

/** A writer's buffer may end within an object. */
const openObjectMs = 10_000;
/** The bits of a saved phase. With `hasBroken`, the last held entry is the broken object. */
const isInLine = 1;
const hasBroken = 2;
const isPlaceKnown = 4;
const openingBrace = 0x7b;
const openingBracket = 0x5b;
const punctuation = Buffer.from('"{}[],:');
/** A further line of an object begins with one of these. */
const innerLineStarts = Buffer.from(' \t"}],:');

export class JsonJoiner implements Joiner {
  readonly #writer: RecordEmitter;
  readonly #parser: FieldParser;
  readonly #recordsField: string | undefined;
  readonly #events: JsonEvents;
  /** This entry has the offset and the time of the line in which the held text begins. */
  readonly #event = new TextEntry();
  /** With a redactor, the lines of an object that is broken or too large are joined, so that the patterns see them all. */
  readonly #broken = new HeldEntry();
  /** `#out` and `#line` are set only during a call. */
  #out: RecordOutput | undefined;
  #line: TextEntry | undefined;
  #isInLine = false;
  #isNewFile = false;
  /** With a redactor, even an idle joiner saves this, so that a restart is not taken for a start within an object. */
  #isPlaceKnown = false;

  constructor(writer: RecordEmitter, parser: FieldParser, recordsField: string | undefined) {
    this.#writer = writer;
    this.#parser = parser;
    this.#recordsField = recordsField;
    const isFull = (): boolean => this.#out?.isFull ?? true;
    this.#events = new JsonEvents(
      { eventBytesMax: writer.recordBytesMax, recordsField, keepsBlankLines: true, isFull },
      this.#write,
    );
  }

  get flushAfterMs(): number | undefined {
    return this.#events.heldBytes > 0 || this.#broken.isOpen ? openObjectMs : undefined;
  }

  get isInLine(): boolean {
    return this.#isInLine;
  }

  get lacksEnd(): boolean {
    return this.#events.heldBytes > 0 && this.#events.save().state.mode !== 'closed';
  }

  get isBehind(): boolean {
    return this.#events.isBehind;
  }

  catchUp(out: RecordOutput): void {
    this.#writingTo(out, () => this.#events.catchUp());
  }

  /** The previous file may have been truncated in the middle of a long line. */
  beginFile(): void {
    if (this.#writer.redactor === undefined) this.#endLine();
    else this.#isNewFile = this.#isPlaceKnown = true;
  }

  loseBeginning(): void {
    if (this.#events.heldBytes === 0 && !this.#broken.isOpen)
      this.#broken.hold(Object.assign(new TextEntry(), { problem: headless }));
  }

  push(line: TextEntry, out: RecordOutput): void {
    const events = this.#events;
    const { buffer, start, end, isPartial } = line;
    const beginsValue = start < end && (buffer[start] === openingBrace || buffer[start] === openingBracket);
    // Unless a new file begins with a value, it may have the rest of the line, which the patterns must see whole.
    if (this.#isNewFile && beginsValue) this.#endLine();
    this.#isNewFile = false;
    this.#isPlaceKnown = this.#writer.redactor !== undefined;
    // A value that is not indented is no part of the object whose beginning is missing.
    if (this.#isHeadless() && beginsValue && !this.#isInLine && events.heldBytes === 0 && line.problem !== headless)
      this.#closeBroken(out);
    if (line.cutBytes > 0 || (line.problem !== undefined && !isPartial && events.isIdle))
      return this.#pushUnreadable(line, out);
    const mayBeEvent =
      events.isIdle && !isPartial && this.#recordsField === undefined && buffer[start] === openingBrace;
    if (mayBeEvent && this.#writer.writeIfParsed(line, this.#parser, out)) return;
    if (events.heldBytes === 0) this.#beginIn(line);
    if (line.problem === headless) this.#event.problem = headless;
    this.#isInLine = isPartial;
    this.#line = line;
    this.#writingTo(out, () => (isPartial ? events.push(buffer, start, end) : events.pushLine(buffer, start, end)));
  }

  flush(out: RecordOutput): void {
    if (this.lacksEnd || this.#broken.isOpen) this.#isPlaceKnown = false;
    this.#writingTo(out, () => {
      if (this.#writer.redactor !== undefined) this.#endLine();
      this.#events.flush();
    });
    if (!this.isBehind) this.#closeBroken(out);
  }

  save(): JoinerState | undefined {
    const broken = this.#broken;
    if (this.#events.isIdle && !broken.isOpen)
      return this.#isPlaceKnown ? { held: [], phase: isPlaceKnown, memory: undefined } : undefined;
    const { state, held } = this.#events.save();
    const entry = Object.assign(new TextEntry(), this.#event, { buffer: held, end: held.length });
    // The memory is not encrypted. Only punctuation matters in `previous`, and only keys that lead to the list in `path`.
    const previous = punctuation.includes(state.previous) ? state.previous : 0;
    const path = state.path.map((key) => (this.#recordsField?.includes(key) ? key : '\0'));
    return {
      held: [...(held.length > 0 ? [entry] : []), ...(broken.isOpen ? [broken] : [])],
      phase: (this.#isInLine ? isInLine : 0) | (broken.isOpen ? hasBroken : 0),
      memory: Buffer.from(JSON.stringify({ ...state, previous, path })),
    };
  }

  restore({ held, phase, memory }: JoinerState): void {
    this.#isPlaceKnown = (phase & isPlaceKnown) !== 0 && this.#writer.redactor !== undefined;
    if (memory === undefined) return;
    const [entry] = phase & hasBroken ? held.slice(0, -1) : held;
    if (phase & hasBroken) this.#broken.hold(held.at(-1) as TextEntry);
    this.#events.restore(JSON.parse(memory.toString()) as JsonEventsState, entry && Buffer.from(entry.text));
    this.#isInLine = (phase & isInLine) !== 0;
    this.#event.problem = entry?.problem;
    if (entry !== undefined) this.#beginIn(entry);
  }

  #isHeadless(): boolean {
    return this.#broken.isOpen && this.#broken.problem === headless;
  }

  /** Takes a line that is cut, or has a problem. It may still be a line of an object. */
  #pushUnreadable(line: TextEntry, out: RecordOutput): void {
    const isInObject = this.#writer.redactor !== undefined && (this.lacksEnd || this.#broken.isOpen);
    if ((isInObject || line.problem === headless) && line.cutBytes === 0) {
      this.#isInLine = false;
      if (this.#joinBroken(line, line.problem, out)) return;
    }
    this.flush(out);
    this.#writer.write(line, undefined, out);
    if (isInObject && line.cutBytes > 0) this.loseBeginning();
  }

  #endLine(): void {
    if (this.#isInLine) this.#events.push(Buffer.from('\n'));
    this.#isInLine = false;
  }

  /** Returns whether the text is a line of a broken object, which is then held. */
  #joinBroken(entry: TextEntry, problem: string | undefined, out: RecordOutput): boolean {
    const broken = this.#broken;
    const { text } = entry;
    const isText = problem !== undefined && problem !== emptyListProblem;
    const continues = broken.isOpen && isText && (text.length === 0 || innerLineStarts.includes(text[0] as number));
    // The size limit ends the doubt, or all items of an indented list would be withheld.
    const mayBeNested = !isText && this.#isHeadless() && this.#events.save().state.indentation > 0;
    if ((continues || mayBeNested) && broken.canTakeLine(entry, this.#writer.joinedBytesMax)) {
      broken.appendLine(entry);
      return true;
    }
    this.#closeBroken(out, continues ? '\n' : undefined);
    const isObject = (): boolean => entry.problem === headless || /^\s*\{/.test(text.toString('latin1', 0, 1024));
    if (!continues && !(isText && isObject())) return false;
    broken.hold(entry);
    broken.problem ??= problem;
    return true;
  }

  #closeBroken(out: RecordOutput, joint?: Joint): void {
    if (this.#broken.isOpen) this.#writer.write(this.#broken, undefined, out, joint);
    this.#broken.close();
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
    const out = this.#out as RecordOutput;
    this.#event.problem = undefined;
    if (this.#writer.redactor === undefined || !this.#joinBroken(entry, problem, out))
      this.#writer.write(entry, parse, out);
    if (this.#line !== undefined) this.#beginIn(this.#line);
  };
}
