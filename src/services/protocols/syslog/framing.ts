/** Cuts a stream of bytes into syslog messages: by RFC 6587, and by the habits of senders that do not follow it. */
import { isAscii } from 'node:buffer';
import { OctetCounts, type InputState } from './octet-count.js';
import { countAt, endOfPlainLine, startOfCounted } from './plain-frames.js';
import { findMessageStarts, findNextMessage, headerBytesMax, syslogHeaderAt, type Header } from './undelimited.js';

/**
 * @param message is valid only during the call
 * @param missingBytes the number of bytes cut off its end, because it was too long or the connection ended within it
 * @param isUnfinished the message is a line whose end never came, so the number of missing bytes is unknown
 */
export type OnMessage = (message: Buffer, missingBytes: number, isUnfinished: boolean) => void;

const nul = 0;
const lineFeed = 10;
const carriageReturn = 13;
const nothing = Buffer.alloc(0);
/** After this much silence, text that looks like a whole message is accepted as one. */
const quietMs = 250;
/** After this long, a delimiter that has not come is no longer expected. */
const overdueMs = 2000;
/** This replaces `overdueMs` for a sender's first message, when nothing shows yet whether it sends delimiters. */
const firstOverdueMs = 4000;
/** A longer frame is examined again only when it has grown by an eighth, so that small chunks cost linear time. */
const shortFrameBytes = 1024;
const runBytesMax = 8192;

const countPattern = /^[1-9]\d{0,8} /;
const priorityPattern = /^<\d{1,3}>/;
const blockEndPattern = /\0|\n(?=(?:[1-9]\d{0,8} )?<(\d{1,3})>)/g;
const lineEndPattern = /[\n\0]/;
const lineEndOrCountPattern = /[\n\0]|(?<=\D0{0,9})[1-9]\d{0,8} <\d{1,3}>/;
const datedLinePattern = /\n(?:[A-Z][a-z]{2} [ \d]?\d |\d{4}-\d\d-\d\dT)\d\d:\d\d/;

/** Many senders end a message with a line ending or a NUL also where the framing needs none. */
export function withoutTrailer(message: Buffer): Buffer {
  let end = message.length;
  if (message[end - 1] === nul) end -= 1;
  if (message[end - 1] === lineFeed) end -= message[end - 2] === carriageReturn ? 2 : 1;
  return end === message.length ? message : message.subarray(0, end);
}

/** A message over the limit, whose end is still to come. */
interface LongMessage {
  readonly kept: Buffer;
  readonly header?: Header | undefined;
  missingBytes: number;
  /** The number of bytes that have yet to arrive, if the frame is counted. */
  bytesToCome?: number;
}

/**
 * Each frame is of one of three kinds. Empty ones are skipped.
 * - A counted frame: see `OctetCounts`.
 * - A block, from a priority to a NUL or to the next line that has a priority. It is one message if NUL ends it or if
 *   it holds a stack trace, and otherwise a message for each line. A block that does not end is cut at the headers in
 *   it.
 * - A line of other text.
 *
 * A decision rests on a window of fixed size from the frame's start, and on the sender's pauses. It does not depend on
 * where the chunks end. The methods that take a frame return how many bytes they took, and 0 while they must wait.
 */
export class SyslogFramer {
  readonly #bytesMax: number;
  readonly #windowBytes: number;
  readonly #onMessage: OnMessage;
  readonly #counts = new OctetCounts();
  /** The bytes that are not taken yet, as Latin-1. */
  #text = '';
  /** During `push`, the bytes with which `#text` ends. Messages within it need no copy. */
  #chunk: Buffer = nothing;
  #isChunkAscii = false;
  #examinedBytes = 0;
  #long: LongMessage | undefined;
  /** The delimiter that this sender has been seen to put after a message. */
  #delimiter: 'unknown' | 'line feed' | 'nul' | 'none' = 'unknown';
  #wasEndedBySilence = false;
  #silentMs = 0;
  /** The time spent waiting for the current frame. */
  #waitedMs = 0;
  #ending: 'closed' | 'cut' | undefined;

  constructor(bytesMax: number, onMessage: OnMessage) {
    this.#bytesMax = bytesMax;
    this.#windowBytes = bytesMax + 2 * headerBytesMax;
    this.#onMessage = onMessage;
  }

  /** Whether the last message had an octet count, so that no line feed can have cut it. */
  get wasCounted(): boolean {
    return this.#counts.wasCounted;
  }

  get isInFrame(): boolean {
    return this.#text !== '' || this.#long !== undefined;
  }

  /**
   * Whether the sender owes the rest of a frame. At first a frame may be whole, and only wait for the bytes that follow
   * it.
   */
  get isAwaiting(): boolean {
    return this.isInFrame && this.#waitedMs >= quietMs;
  }

  /** The silence after which `pause` is to be called. */
  get pauseMs(): number {
    return this.isInFrame ? Math.max(quietMs, this.#silentMs) : Infinity;
  }

  /**
   * Returns whether a frame has ended.
   *
   * @param waitedMs the time spent waiting for this chunk
   */
  push(chunk: Buffer, waitedMs = 0): boolean {
    if (this.isInFrame) this.#waitedMs += waitedMs;
    this.#silentMs = 0;
    this.#text += chunk.toString('latin1');
    if (this.#examinedBytes > shortFrameBytes && this.#text.length < this.#examinedBytes * 1.125) return false;
    this.#chunk = chunk;
    this.#isChunkAscii = this.#counts.wasCounted && isAscii(chunk);
    const hasEnded = this.#takeFrames();
    this.#chunk = nothing;
    return hasEnded;
  }

  /** Notes that the sender has been silent for `pauseMs`. Returns whether a frame has ended. */
  pause(): boolean {
    if (!this.isInFrame) return false;
    this.#waitedMs += this.pauseMs;
    this.#silentMs += this.pauseMs;
    return this.#takeFrames();
  }

  /**
   * The connection has ended: an unfinished frame is a message too.
   *
   * @param wasCut the sender did not close the connection itself; if it did, its last line needs no line ending
   */
  end(wasCut = false): void {
    this.#ending = wasCut ? 'cut' : 'closed';
    this.#takeFrames();
    if (this.#long !== undefined) this.#finishLong(this.#long, false);
  }

  #takeFrames(): boolean {
    let hasEnded = false;
    while (this.#text !== '') {
      const text = this.#text.slice(0, this.#windowBytes);
      const taken =
        this.#long === undefined ? this.#takePlainFrames() || this.#takeFrame(text) : this.#takeRest(text, this.#long);
      if (taken === 0) break;
      this.#text = this.#text.slice(taken);
      if (this.#long !== undefined) continue;
      this.#waitedMs = 0;
      hasEnded = true;
    }
    this.#examinedBytes = this.#text.length;
    return hasEnded;
  }

  /** Most senders frame well. A run of their frames gives the same messages here as it would one by one, at less cost. */
  #takePlainFrames(): number {
    if (this.#counts.wasCounted) return this.#takePlainCounted();
    if (this.#delimiter !== 'line feed') return 0;
    const text = this.#text;
    let at = 0;
    let end = endOfPlainLine(text, at);
    // The search for a NUL is bounded, so that many short runs cost linear time.
    const nulAt = end < 0 ? 0 : text.slice(0, Math.max(end, runBytesMax)).indexOf('\0');
    const runEnd = nulAt < 0 ? Math.max(end, runBytesMax) : nulAt;
    for (; end >= 0 && end <= runEnd && end - at <= this.#bytesMax; end = endOfPlainLine(text, at))
      at = this.#emit(at, end) + 1;
    return at;
  }

  #takePlainCounted(): number {
    const text = this.#text;
    if (!this.#counts.isTrusted(this.#isChunkAscii && text.length <= this.#chunk.length)) return 0;
    let at = 0;
    for (let start = startOfCounted(text, at); start >= 0;) {
      const end = start + countAt(text, at, start - 1);
      const next = end - start <= this.#bytesMax ? startOfCounted(text, end) : -1;
      if (next < 0) break;
      const message = withoutTrailer(this.#bytes(start, end));
      if (message.length > 0) this.#onMessage(message, 0, false);
      at = end;
      start = next;
    }
    return at;
  }

  #inputState(text: string): InputState {
    const isFull = text.length === this.#windowBytes;
    const hasEnded = this.#ending !== undefined;
    return {
      isQuiet: !isFull && (hasEnded || this.#silentMs >= quietMs),
      isOverdue: this.#waitedMs >= overdueMs,
      isFinal: isFull || hasEnded,
    };
  }

  #takeFrame(text: string): number {
    if (priorityPattern.test(text)) return this.#takeBlock(text);
    const count = countPattern.exec(text)?.[0];
    if (count === undefined) return this.#takeLine(text, this.#counts.wasCounted);
    const start = count.length;
    const end = this.#counts.findEnd(text, start, parseInt(count, 10), this.#inputState(text));
    if (end === undefined) return 0;
    if (end === 'no count' || start === text.length)
      return this.#takeLine(text, this.#counts.wasCounted || priorityPattern.test(text.slice(start)));
    this.#counts.wasCounted = true;
    const kept = this.#bytes(start, Math.min(end, text.length));
    const missingBytes = end - start - kept.length;
    if (end > text.length) {
      this.#long = { kept: Buffer.from(kept), missingBytes, bytesToCome: end - text.length };
      return text.length;
    }
    const message = missingBytes === 0 ? withoutTrailer(kept) : kept;
    if (message.length > 0) this.#onMessage(message, missingBytes, false);
    return end;
  }

  /** @param endsAtCount the sender uses octet counts, so a line ending may never come */
  #takeLine(text: string, endsAtCount: boolean): number {
    const end = text.search(endsAtCount ? lineEndOrCountPattern : lineEndPattern);
    if (end < 0) {
      if (text.length === this.#windowBytes) return this.#beginLong(text);
      return this.#ending === undefined ? 0 : this.#emit(0, text.length, this.#ending === 'cut');
    }
    this.#emit(0, end);
    if (text.charCodeAt(end) > lineFeed) return end;
    if (end > 1) this.#counts.wasCounted = false;
    return end + 1;
  }

  #takeBlock(text: string): number {
    this.#counts.wasCounted = false;
    if (this.#wasEndedBySilence && this.#delimiter === 'unknown') this.#delimiter = 'none';
    const end = this.#findBlockEnd(text);
    if (end < 0) return this.#takeOpenBlock(text);
    if (text.charCodeAt(end) === nul) {
      this.#delimiter = 'nul';
      return this.#emit(0, end) + 1;
    }
    if (this.#delimiter === 'unknown' || this.#delimiter === 'none') {
      const starts = findMessageStarts(text.slice(0, end), end);
      // One header in a line may be quoted. Several are messages, of which the last happens to end with a line feed.
      if (this.#delimiter === 'none' || (starts.length > 1 && syslogHeaderAt(text, 0)?.host !== undefined))
        return this.#takeUndelimited([...starts, end]) + 1;
    }
    return this.#takeLines(text, end);
  }

  #findBlockEnd(text: string): number {
    blockEndPattern.lastIndex = 0;
    for (let match; (match = blockEndPattern.exec(text)) !== null;) {
      const isQuoted =
        this.#delimiter === 'nul' &&
        match[1] !== undefined &&
        Number(match[1]) >> 3 !== syslogHeaderAt(text, 0)?.facility;
      if (!isQuoted) return match.index;
    }
    const isWhole = this.#delimiter !== 'nul' && this.#inputState(text).isQuiet && text.endsWith('\n');
    return isWhole ? text.length - 1 : -1;
  }

  #takeOpenBlock(text: string): number {
    const { isQuiet, isOverdue, isFinal } = this.#inputState(text);
    const isFull = text.length === this.#windowBytes;
    if (!isFinal && !isOverdue && !(isQuiet && this.#delimiter === 'none') && !this.#isSilenceAnEnd) return 0;
    if (this.#delimiter === 'nul' && (isFull ? /\n<\d{1,3}>/.test(text) : text.endsWith('\n'))) {
      if (!isFinal && this.#silentMs < firstOverdueMs) return 0;
      // The sender has gone over to line feeds.
      this.#delimiter = 'line feed';
      return this.#takeBlock(text);
    }
    const starts = findMessageStarts(text, isFull ? text.length - headerBytesMax : text.length);
    if (starts.length > (this.#hasDelimiter ? 1 : 0)) return this.#takeUndelimited(starts);
    const lastLineEnd = text.lastIndexOf('\n', this.#bytesMax + 1);
    const isLate = isFinal || this.#waitedMs >= firstOverdueMs;
    if (lastLineEnd >= 0 && isLate && (this.#delimiter === 'line feed' || this.#delimiter === 'unknown')) {
      if (!isQuiet || this.#hasDelimiter || firstMessageEnd(text, text.length) < text.length)
        return this.#takeLines(text, lastLineEnd);
    }
    if (isFull) return this.#beginLong(text);
    if (this.#ending !== undefined) return this.#emit(0, text.length, this.#ending === 'cut');
    if (!this.#isSilenceAnEnd) return 0;
    this.#emit(0, text.length, this.#delimiter === 'unknown');
    this.#wasEndedBySilence = true;
    return text.length;
  }

  get #hasDelimiter(): boolean {
    return this.#delimiter === 'line feed' || this.#delimiter === 'nul';
  }

  get #isSilenceAnEnd(): boolean {
    return !this.#hasDelimiter && this.#silentMs >= (this.#delimiter === 'none' ? overdueMs : firstOverdueMs);
  }

  /** Takes the first message of a block whose last line feed is at `end`. */
  #takeLines(text: string, end: number): number {
    if (this.#delimiter === 'unknown') this.#delimiter = 'line feed';
    // Lines that would be cut off are better kept as messages of their own.
    const fittingEnd = end > this.#bytesMax ? text.lastIndexOf('\n', this.#bytesMax) : end;
    return this.#emit(0, firstMessageEnd(text, fittingEnd)) + 1;
  }

  #takeUndelimited(ends: readonly number[]): number {
    this.#delimiter = 'none';
    return ends.reduce((start, end) => this.#emit(start, end), 0);
  }

  #beginLong(text: string): number {
    this.#long = { kept: Buffer.from(this.#bytes(0, text.length)), header: syslogHeaderAt(text, 0), missingBytes: 0 };
    return this.#bytesMax;
  }

  /** Skips the part of a long message that exceeds the limit. */
  #takeRest(text: string, long: LongMessage): number {
    if (long.bytesToCome !== undefined) {
      const taken = Math.min(long.bytesToCome, text.length);
      long.bytesToCome -= taken;
      if (long.bytesToCome === 0) this.#finishLong(long, false);
      return taken;
    }
    const isLast = text.length < this.#windowBytes && (this.#ending !== undefined || this.#isSilenceAnEnd);
    const lineEnd = text.search(
      this.#delimiter === 'nul' ? /\0|\n<\d{1,3}>/ : this.#counts.wasCounted ? lineEndOrCountPattern : lineEndPattern,
    );
    // The last bytes stay, because they may be the beginning of a header.
    const known = lineEnd >= 0 ? lineEnd : isLast ? text.length : Math.max(0, text.length - headerBytesMax);
    const next = long.header === undefined || this.#hasDelimiter ? -1 : findNextMessage(text, 1, known, long.header);
    if (next < 0 && lineEnd < 0 && !isLast) {
      const taken = Math.max(0, known - 1);
      long.missingBytes += taken;
      return taken;
    }
    const end = next < 0 ? known : next;
    long.missingBytes += text[end - 1] === '\r' ? end - 1 : end;
    if (next >= 0) this.#delimiter = 'none';
    this.#finishLong(long, end === text.length && this.#ending === 'cut');
    return Math.max(1, end);
  }

  #finishLong({ kept, missingBytes }: LongMessage, isUnfinished: boolean): void {
    this.#long = undefined;
    this.#onMessage(kept, missingBytes, isUnfinished);
  }

  /** Emits a message without its trailing line endings. Returns `end`. */
  #emit(start: number, end: number, isUnfinished = false): number {
    const text = this.#text;
    let last = text.charCodeAt(end - 1) === carriageReturn ? end - 1 : end;
    while (last > start && text.charCodeAt(last - 1) === lineFeed)
      last -= text.charCodeAt(last - 2) === carriageReturn ? 2 : 1;
    if (last > start)
      this.#onMessage(this.#bytes(start, last), Math.max(0, last - start - this.#bytesMax), isUnfinished);
    this.#wasEndedBySilence = false;
    return end;
  }

  /** Returns `[start, end)` of the text, truncated to the maximum size of a message. */
  #bytes(start: number, end: number): Buffer {
    const keptEnd = Math.min(end, start + this.#bytesMax);
    const shift = this.#chunk.length - this.#text.length;
    if (start + shift >= 0) return this.#chunk.subarray(start + shift, keptEnd + shift);
    return Buffer.from(this.#text.slice(start, keptEnd), 'latin1');
  }
}

/** The lines before `end` belong to the first if one of them is indented, as in a stack trace. A date begins another message. */
function firstMessageEnd(text: string, end: number): number {
  const lineEnd = text.indexOf('\n');
  if (lineEnd >= end) return lineEnd;
  const dated = text.slice(0, end).search(datedLinePattern);
  const traceEnd = dated < 0 ? end : dated;
  return /\n[ \t]+[^\s<]/.test(text.slice(0, traceEnd)) ? traceEnd : lineEnd;
}
