/**
 * Finds the events in a stream of JSON: objects on one line or on many, the items of arrays, and those of a list in a
 * wrapper such as `{"Records":[...]}`. It follows only strings and brackets, so the parser of an event may still find
 * it invalid.
 *
 * All other text is emitted line by line, with a problem. Only the punctuation of lists and the fields beside events
 * are left out.
 */

export interface JsonEventsOptions {
  /** This limit bounds the memory. A larger event is cut if it is on one line, and otherwise emitted line by line. */
  readonly eventBytesMax: number;
  /** The key of the wrapper's list, with dots if it is nested. An object without it is an event itself. */
  readonly recordsField?: string | undefined;
  /** A blank line outside lists and objects is emitted as text. */
  readonly keepsBlankLines?: boolean;
  /**
   * While this returns true, input is buffered and nothing is emitted. The caller must then call `catchUp` before
   * pushing more.
   */
  readonly isFull?: () => boolean;
  /**
   * Returns the end of a valid object at `start`, or -1. A caller that parses the events anyway saves the splitter a
   * pass this way.
   */
  readonly endOfObject?: (bytes: Buffer, start: number, end: number) => number;
  /**
   * This is called at the beginning of a line outside lists and objects. The caller may take whole lines that are one
   * object each and not indented, and returns the place after the last line feed that it has taken, or else `start`.
   */
  readonly takeLines?: ((bytes: Buffer, start: number) => number) | undefined;
}

/**
 * Takes `[start, end)` of `bytes`, which is valid during the call.
 *
 * @param problem why the text is no event
 * @param cutBytes how much is missing at its end
 */
export type JsonEventSink = (
  bytes: Buffer,
  start: number,
  end: number,
  problem: string | undefined,
  cutBytes: number,
) => void;

/** Checkpoints store this state as JSON, so its names and meanings must never change. */
export interface JsonEventsState {
  /**
   * In `closed`, an object has ended and the rest of its line decides whether it is an event. In `text`, the rest of
   * the line is not an event.
   */
  mode: 'between' | 'object' | 'closed' | 'text';
  /** The number of held bytes that were read. */
  readBytes: number;
  isBehind: boolean;
  cutBytes: number;
  /** The number of wrapper objects that are open around the current list, or -1 outside a list. */
  listDepth: number;
  /** The held bytes begin a line. */
  beginsLine: boolean;
  /** The indentation of the line in which the held bytes begin. */
  indentation: number;
  /** The brackets that are open in the object. */
  open: number[];
  /** The keys that lead to each open bracket, as long as they may lead to the list. */
  path: string[];
  /** The last byte outside strings that is not blank. */
  previous: number;
  /** The offset of the open string in the held bytes, or -1. */
  stringStart: number;
  /** The number of leading blanks on a continuation line of the object, or -1 once the line has other text. */
  blanks: number;
  hasLines: boolean;
  /** Whether the object is the rest of a wrapper, after its list. */
  isWrapperEnd: boolean;
  /** The object is a wrapper without events. */
  hasEmptyList: boolean;
  /** The square brackets that are open in text within a list; -1 for text that only the end of its line ends. */
  textDepth: number;
  problem: string;
  /** Lines that are indented further belong to a broken object, and objects among them are no events; -1 without one. */
  brokenIndentation: number;
}

const lineFeed = 0x0a;
const quote = 0x22;
const comma = 0x2c;
const colon = 0x3a;
const backslash = 0x5c;
const openingBracket = 0x5b;
const closingBracket = 0x5d;
const openingBrace = 0x7b;
const closingBrace = 0x7d;
const lineEnd = Buffer.of(lineFeed);
const noBytes: Buffer = Buffer.alloc(0);
const punctuation = Buffer.from('"{}[],:');
const scalarStarts = Buffer.from('-0123456789tfn');
/** The text after the first line of a broken object is read again, at worst once for each open bracket. */
const nestingMax = 128;
const lookaheadBytesMax = 1024;
/** The budget for rereading broken objects, as a multiple of the input size. */
const rereadingMax = 4;
const scalarItems = /^(?:\s*(?:-?\d[\d.eE+-]*|true|false|null|"(?:[^"\\\n]|\\.)*")\s*,)*\s*/;

const notAnObject = 'not a JSON object';
const broken = 'not a JSON object: it is broken or incomplete';
const tooLarge = 'the JSON object is larger than a record; if it wraps a list of events, name the records field';

/** A wrapper without events is kept with this problem, since its other fields may say why it has none. */
export const emptyListProblem = 'the list of records is empty, so the object around it is kept';

/** Whether the text is an empty list with nothing but its keys around it. */
function isBareWrapper(text: Buffer): boolean {
  return /^(?:\s*\{\s*"[^"]*"\s*:)+\s*\[\s*\][\s}]*$/.test(text.toString('latin1'));
}

export class JsonEvents {
  /** The problem of the lines of an object that is too large. */
  static readonly tooLarge: string = tooLarge;
  readonly #options: JsonEventsOptions;
  readonly #sink: JsonEventSink;
  #state = initialState();
  /** `[#start, #end)` is held, and was read up to `#at`. */
  #bytes = noBytes;
  #start = 0;
  #at = 0;
  #end = 0;
  /** The remaining budget for rereading. While it is negative, an object must end on its first line. */
  #rereadingLeft = 2 ** 20;

  constructor(options: JsonEventsOptions, sink: JsonEventSink) {
    this.#options = options;
    this.#sink = sink;
  }

  /** The number of bytes that have not reached the sink yet. */
  get heldBytes(): number {
    return this.#end - this.#start;
  }

  /** Whether the state equals that of a new splitter, so that the caller may handle a single-object line itself. */
  get isIdle(): boolean {
    const { mode, listDepth, beginsLine, brokenIndentation } = this.#state;
    return this.#end === this.#start && mode === 'between' && beginsLine && listDepth < 0 && brokenIndentation < 0;
  }

  get isInList(): boolean {
    return this.#state.listDepth >= 0;
  }

  /** Whether the splitter stopped because the sink was full. */
  get isBehind(): boolean {
    return this.#state.isBehind;
  }

  /** Takes the next bytes of UTF-8, which may end anywhere. */
  push(bytes: Buffer, start = 0, end: number = bytes.length): void {
    this.#append(bytes, start, end);
    this.catchUp();
  }

  /** Takes a line, or the rest of one, that comes without its line feed. */
  pushLine(bytes: Buffer, start: number, end: number): void {
    this.#append(bytes, start, end);
    this.push(lineEnd);
  }

  /** Emits all held bytes, at the end of the input or after an idle timeout. An open list may still continue. */
  flush(): void {
    if (this.heldBytes > 0 && this.#bytes[this.#end - 1] !== lineFeed) this.push(lineEnd);
    else this.catchUp();
    while (this.heldBytes > 0 && !this.isBehind) {
      this.#giveUp(broken);
      this.catchUp();
    }
  }

  /** The result is valid until the next call of any method. */
  save(): { state: JsonEventsState; held: Buffer } {
    this.#state.readBytes = this.#at - this.#start;
    return { state: this.#state, held: this.#bytes.subarray(this.#start, this.#end) };
  }

  /**
   * Without arguments, this begins a new input. `held` is not copied, and may have more bytes after those that were
   * saved.
   */
  restore(state: JsonEventsState = initialState(), held: Buffer = noBytes): void {
    this.#state = state;
    [this.#bytes, this.#start, this.#at, this.#end] = [held, 0, state.readBytes, held.length];
    this.#rereadingLeft += rereadingMax * held.length;
  }

  #append(bytes: Buffer, start: number, end: number): void {
    if (this.#end + end - start > this.#bytes.length) {
      const { heldBytes } = this;
      const larger = Buffer.allocUnsafe(2 * heldBytes + end - start + 256);
      this.#bytes.copy(larger, 0, this.#start, this.#end);
      [this.#bytes, this.#start, this.#at, this.#end] = [larger, 0, this.#at - this.#start, heldBytes];
    }
    this.#rereadingLeft += rereadingMax * (end - start);
    this.#end += bytes.copy(this.#bytes, this.#end, start, end);
  }

  /** Processes the held bytes until the sink is full. */
  catchUp(): void {
    const state = this.#state;
    for (let goesOn = true; goesOn;) {
      state.isBehind = this.heldBytes > 0 && this.#options.isFull?.() === true;
      if (state.isBehind) return;
      if (state.mode === 'between') goesOn = this.#readBetween();
      else if (state.mode === 'object') goesOn = this.#readObject();
      else if (state.mode === 'closed') goesOn = this.#readAfterObject();
      else goesOn = this.#readText();
    }
    const keptEnd = this.#start + this.#options.eventBytesMax;
    if (this.#at > keptEnd) {
      state.cutBytes += this.#at - keptEnd;
      this.#end = keptEnd + this.#bytes.copy(this.#bytes, keptEnd, this.#at, this.#end);
      this.#at = keptEnd;
    }
    if (this.heldBytes === 0) [this.#bytes, this.#start, this.#at, this.#end] = [noBytes, 0, 0, 0];
  }

  /** Like the other steps, this returns false when it needs more bytes. */
  #readBetween(): boolean {
    const state = this.#state;
    if (state.beginsLine && state.listDepth < 0 && state.brokenIndentation < 0) this.#offerLines();
    const at = this.#skipBlanks(this.#start);
    const byte = this.#byteAt(at);
    if (byte < 0) return false;
    if (byte === lineFeed) {
      if (this.#options.keepsBlankLines && state.beginsLine && state.listDepth < 0) this.#give(at, notAnObject);
      return this.#passTo(at + 1);
    }
    // A byte order mark may begin any line, since files are joined with cat.
    if (byte === 0xef && this.#byteAt(at + 1) !== lineFeed && at + 3 > this.#end) return false;
    if (byte === 0xef && this.#byteAt(at + 1) === 0xbb && this.#byteAt(at + 2) === 0xbf)
      return this.#passTo(at + 3, state.beginsLine);
    if (state.beginsLine) state.indentation = at - this.#start;
    if (state.brokenIndentation >= 0) {
      if (state.indentation > state.brokenIndentation) return this.#beginText(state.problem, false);
      state.brokenIndentation = -1;
    }
    const isInList = state.listDepth >= 0;
    if (isInList && byte === comma) return this.#passTo(at + 1);
    if (isInList && byte === closingBracket) return this.#endList(at);
    if (byte === openingBracket) return this.#beginList(at);
    if (byte !== openingBrace) return this.#beginText(notAnObject, isInList && !state.beginsLine);
    if (isInList || !state.beginsLine) this.#start = at;
    const end = this.#isAtPlaceOfWrapper() ? -1 : (this.#options.endOfObject?.(this.#bytes, at, this.#end) ?? -1);
    if (end < 0) return this.#beginObject(at + 1, 1, false);
    state.mode = 'closed';
    state.hasEmptyList = false;
    this.#at = end;
    return true;
  }

  #offerLines(): void {
    const end = this.#options.takeLines?.(this.#bytes, this.#start) ?? this.#start;
    if (end === this.#start) return;
    this.#state.indentation = 0;
    this.#passTo(end);
  }

  /** Many lines of text begin with a bracket, so only `[]` alone begins a list, and `[{"` or `[{}`, also with scalars between. */
  #beginList(at: number): boolean {
    const state = this.#state;
    const second = this.#skipBlanks(at + 1, true);
    const isEmpty = this.#byteAt(second) === closingBracket;
    const mayBeList = isEmpty || this.#byteAt(second) === openingBrace;
    const third = this.#byteAt(this.#skipBlanks(second + 1, !isEmpty));
    if (second === this.#end || (mayBeList && third < 0)) return false;
    const isItem = state.listDepth >= 0 && !state.beginsLine;
    const isList = mayBeList
      ? isEmpty
        ? third === lineFeed
        : third === quote || third === closingBrace
      : !isItem && this.#hasObjectAfterScalars(at + 1);
    if (isList === undefined) return false;
    if (isItem || !isList) return this.#beginText(notAnObject, isItem);
    state.listDepth = 0;
    return this.#passTo(at + 1);
  }

  /** Returns undefined if more bytes are needed to decide. */
  #hasObjectAfterScalars(from: number): boolean | undefined {
    const first = this.#byteAt(this.#skipBlanks(from, true));
    if (first !== quote && !scalarStarts.includes(first)) return false;
    const text = this.#bytes.toString('latin1', from, Math.min(this.#end, from + lookaheadBytesMax));
    const rest = text.replace(scalarItems, '');
    if (/^\{\s*["}]/.test(rest)) return true;
    return text.length < lookaheadBytesMax && /^(?:\{\s*|[^\n]*)$/.test(rest) ? undefined : false;
  }

  #endList(at: number): boolean {
    const { listDepth } = this.#state;
    this.#state.listDepth = -1;
    this.#passTo(at + 1);
    if (listDepth === 0) return true;
    this.#state.indentation = 0;
    return this.#beginObject(at + 1, listDepth, true);
  }

  #beginObject(at: number, depth: number, isWrapperEnd: boolean): true {
    const state = this.#state;
    state.mode = 'object';
    state.open = new Array<number>(depth).fill(openingBrace);
    state.path = [];
    state.previous = isWrapperEnd ? closingBracket : openingBrace;
    state.stringStart = state.blanks = -1;
    state.isWrapperEnd = isWrapperEnd;
    state.hasEmptyList = false;
    this.#at = at;
    return true;
  }

  #readObject(): boolean {
    const state = this.#state;
    const { open } = state;
    while (this.#at < this.#end) {
      if (state.stringStart >= 0) {
        const last = this.#readString();
        if (last === lineFeed) return this.#giveUp(broken);
        if (last < 0) break;
        continue;
      }
      const byte = this.#bytes[this.#at] as number;
      if (byte === lineFeed) {
        if (this.#isTooLarge()) return this.#giveUp(tooLarge);
        if (this.#rereadingLeft < 0) return this.#giveUp(broken);
        state.hasLines = true;
        state.blanks = 0;
      } else if (isBlank(byte)) {
        if (state.blanks >= 0) state.blanks += 1;
      } else {
        if (!this.#mayFollow(byte)) return this.#giveUp(broken);
        if (byte === openingBracket && this.#isAtList()) {
          const next = this.#byteAt(this.#skipBlanks(this.#at + 1, true));
          if (next < 0) return false;
          state.hasEmptyList = next === closingBracket;
          state.listDepth = state.hasEmptyList ? -1 : open.length;
          if (!state.hasEmptyList) return this.#passTo(this.#at + 1);
        }
        if (byte === quote) state.stringStart = this.#at - this.#start;
        else if (byte === openingBrace || byte === openingBracket) open.push(byte);
        else if (byte === closingBrace || byte === closingBracket) open.pop();
        state.previous = byte;
        state.blanks = -1;
      }
      this.#at += 1;
      if (open.length === 0) break;
    }
    if (state.hasLines && this.#isTooLarge()) return this.#giveUp(tooLarge);
    if (open.length > 0) return false;
    if (state.isWrapperEnd) return this.#passTo(this.#at);
    state.mode = 'closed';
    return true;
  }

  /** Returns the byte that ends the string: a quote, a line feed, or -1 when it has not come. */
  #readString(): number {
    const state = this.#state;
    const bytes = this.#bytes;
    const end = this.#end;
    let at = this.#at;
    for (; at < end && bytes[at] !== quote && bytes[at] !== lineFeed; at += 1) {
      if (bytes[at] !== backslash) continue;
      if (at + 1 === end) break;
      if (bytes[at + 1] !== lineFeed) at += 1;
    }
    this.#at = at;
    if (at === end || bytes[at] === backslash) return -1;
    if (bytes[at] === lineFeed) return lineFeed;
    if (this.#mayBeWrapper()) {
      const start = this.#start + state.stringStart + 1;
      state.path[state.open.length - 1] = bytes.toString('utf8', start, Math.min(at, start + lookaheadBytesMax));
    }
    state.stringStart = -1;
    this.#at += 1;
    return quote;
  }

  /** An item of a list is no wrapper, unless its place shows that the list was cut short. */
  #isAtPlaceOfWrapper(): boolean {
    const { listDepth, beginsLine, indentation } = this.#state;
    return this.#options.recordsField !== undefined && (listDepth < 0 || (beginsLine && indentation === 0));
  }

  #mayBeWrapper(): boolean {
    return this.#isAtPlaceOfWrapper() && this.#state.cutBytes === 0 && !this.#state.open.includes(openingBracket);
  }

  #isAtList(): boolean {
    const { path, open } = this.#state;
    return this.#mayBeWrapper() && path.slice(0, open.length).join('.') === this.#options.recordsField;
  }

  /** Returns false if the brackets can no longer be trusted to show the end of the object. */
  #mayFollow(byte: number): boolean {
    const { open, previous, blanks, indentation, hasLines, beginsLine, listDepth } = this.#state;
    const inner = open[open.length - 1];
    if (byte === closingBrace) return inner === openingBrace;
    if (byte === closingBracket) return inner === openingBracket;
    const isValue = previous === colon || (inner === openingBracket && (previous === comma || previous === inner));
    if (byte === openingBrace || byte === openingBracket) return isValue && open.length < nestingMax;
    if (byte === quote)
      return isValue || previous === comma || previous === openingBrace || (hasLines && blanks > indentation);
    // After another object in its line, a brace can hardly begin a line of text.
    if (previous === openingBrace) return !beginsLine && !hasLines && listDepth < 0;
    return blanks < 0 || blanks > indentation || punctuation.includes(byte) || (isValue && scalarStarts.includes(byte));
  }

  #isTooLarge(): boolean {
    return this.#state.cutBytes > 0 || this.#at - this.#start > this.#options.eventBytesMax;
  }

  #readAfterObject(): boolean {
    const state = this.#state;
    let next = this.#at;
    if (state.listDepth < 0) {
      next = this.#skipBlanks(next);
      // Reading may have begun in the middle of an array.
      if (this.#byteAt(next) === comma) next = this.#skipBlanks(next + 1);
      const byte = this.#byteAt(next);
      const first = byte === openingBracket ? this.#byteAt(this.#skipBlanks(next + 1, true)) : byte;
      if (first < 0) return false;
      const isBeforeText = first !== lineFeed && first !== openingBrace && state.beginsLine;
      if (isBeforeText && !this.#bytes.subarray(this.#start, this.#at).includes(lineFeed))
        return this.#giveUp(notAnObject);
    }
    if (!state.hasEmptyList) this.#give(this.#at, undefined);
    else if (!isBareWrapper(this.#bytes.subarray(this.#start, this.#at))) this.#give(this.#at, emptyListProblem);
    return this.#passTo(next);
  }

  /** The first of the held lines is text. The others are read again, since whole events may be among them. */
  #giveUp(problem: string): true {
    const state = this.#state;
    if (state.hasLines) this.#rereadingLeft -= this.#at - this.#start;
    const first = this.#skipBlanks(this.#start);
    const isPrettyPrinted =
      this.#byteAt(first) === openingBrace && this.#byteAt(this.#skipBlanks(first + 1)) === lineFeed;
    if (isPrettyPrinted) state.brokenIndentation = state.indentation;
    return this.#beginText(problem, state.listDepth >= 0);
  }

  #beginText(problem: string, isItem: boolean): true {
    const state = this.#state;
    state.mode = 'text';
    state.problem = problem;
    state.textDepth = isItem ? 0 : -1;
    if (state.cutBytes === 0) this.#at = this.#start;
    return true;
  }

  /** Outside the arrays of a broken item, `,{` can only begin the next item. Its quotes cannot be trusted. */
  #readText(): boolean {
    const state = this.#state;
    for (; this.#at < this.#end; this.#at += 1) {
      const byte = this.#bytes[this.#at];
      if (byte === lineFeed) break;
      if (state.textDepth < 0) continue;
      if (byte === openingBracket) state.textDepth += 1;
      else if (byte === closingBracket && state.textDepth > 0) state.textDepth -= 1;
      else if (state.textDepth === 0 && (byte === comma || byte === closingBracket)) {
        const next = this.#byteAt(this.#skipBlanks(this.#at + 1));
        if (next < 0) return false;
        if (byte === comma ? next === openingBrace : next === lineFeed) break;
      }
    }
    if (this.#at === this.#end) return false;
    if (this.#skipBlanks(this.#start) < this.#at) this.#give(this.#at, state.problem);
    return this.#passTo(this.#at, false);
  }

  #give(end: number, problem: string | undefined): void {
    const keptEnd = Math.min(end, this.#start + this.#options.eventBytesMax);
    this.#sink(this.#bytes, this.#start, keptEnd, problem, this.#state.cutBytes + end - keptEnd);
  }

  /** Discards the bytes before `at`. */
  #passTo(at: number, beginsLine: boolean = this.#bytes[at - 1] === lineFeed): true {
    const state = this.#state;
    state.mode = 'between';
    state.beginsLine = beginsLine;
    state.hasLines = false;
    state.cutBytes = 0;
    this.#start = this.#at = at;
    return true;
  }

  #skipBlanks(from: number, skipsLines = false): number {
    const end = Math.min(this.#end, from + lookaheadBytesMax);
    let at = from;
    while (at < end && (isBlank(this.#bytes[at] as number) || (skipsLines && this.#bytes[at] === lineFeed))) at += 1;
    return at;
  }

  #byteAt(at: number): number {
    return at < this.#end ? (this.#bytes[at] as number) : -1;
  }
}

function isBlank(byte: number): boolean {
  return byte === 0x20 || byte === 9 || byte === 13;
}

function initialState(): JsonEventsState {
  return {
    mode: 'between',
    readBytes: 0,
    isBehind: false,
    cutBytes: 0,
    listDepth: -1,
    beginsLine: true,
    indentation: 0,
    open: [],
    path: [],
    previous: 0,
    stringStart: -1,
    blanks: -1,
    hasLines: false,
    isWrapperEnd: false,
    hasEmptyList: false,
    textDepth: -1,
    problem: '',
    brokenIndentation: -1,
  };
}
