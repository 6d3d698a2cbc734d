/**
 * Decides where a frame of the form `COUNT SP MESSAGE` ends. A number is trusted only if another frame begins where it
 * points: some senders count characters, and a line of text can begin with a number. Text is Latin-1, one character per
 * byte.
 */

const units = ['bytes', 'code points', 'UTF-16'] as const;
type Unit = (typeof units)[number];

/** The framer's knowledge about bytes that may follow the text. */
export interface InputState {
  /** No more bytes are in flight, so the end of the text may be the end of a message. */
  readonly isQuiet: boolean;
  /** The frame has been incomplete for long enough to doubt its count. */
  readonly isOverdue: boolean;
  /** The decision must be made without further bytes. */
  readonly isFinal: boolean;
}

const countPattern = /^[\r\n\0]{0,3}([1-9]\d{0,8}) /;
const nextFramePattern = /[\r\n\0]{0,3}(?:[1-9]\d{0,8} )?<\d{1,3}>/y;
const frameBeginningPattern = /[\r\n\0]{0,3}(?:\d{1,9} ?)?(?:<\d{0,3})?$/y;
const trailerPattern = /[\r\n\0]{0,3}$/y;
const priorityPattern = /<\d{1,3}>/y;

/** Each connection has its own instance, which learns the unit in which the sender counts. */
export class OctetCounts {
  /** Whether the previous frame had a count. */
  wasCounted = false;
  #units: readonly Unit[] = units;
  #hasMiscounted = false;

  /**
   * Whether a count that points at the next frame can be accepted without examining the message.
   *
   * @param isAscii whether the message is all ASCII
   */
  isTrusted(isAscii: boolean): boolean {
    if (!this.wasCounted || this.#hasMiscounted) return false;
    return isAscii || (this.#units.length === 1 && this.#units[0] === 'bytes');
  }

  /**
   * Returns the end of the frame, which lies beyond the text if the frame is too long or was cut off. Returns undefined
   * if more bytes are needed.
   *
   * @param start the start of the message, after the count
   */
  findEnd(text: string, start: number, count: number, input: InputState): number | 'no count' | undefined {
    const hasPriority = matchesAt(priorityPattern, text, start);
    if (!hasPriority && !input.isFinal && /^(?:<\d{0,3})?$/.test(text.slice(start))) return undefined;
    if (!hasPriority && !this.wasCounted && text[start] !== '<') return 'no count';
    const end = this.#findEnd(text, start, count, hasPriority, input);
    // After a wrong count, no count may span another frame. Each further wrong count then delays only until the next
    // frame.
    if (end === 'no count' && (hasPriority || this.wasCounted)) this.#hasMiscounted = true;
    return end;
  }

  #findEnd(
    text: string,
    start: number,
    count: number,
    hasPriority: boolean,
    input: InputState,
  ): number | 'no count' | undefined {
    const end = start + count;
    const message = text.slice(start, end);
    if (!hasPriority && (!this.wasCounted || this.#hasMiscounted) && /[\n\0]./s.test(message)) return 'no count';
    if (this.#hasMiscounted && /(?:[\n\0]|\d )<\d{1,3}>/.test(message)) return 'no count';
    const spansLines = !(this.wasCounted && hasPriority) && /[\n\0](?:\d{1,9} )?<\d{1,3}>/.test(message);
    if (end > text.length) {
      const isText = spansLines || (!hasPriority && /[\n\0]/.test(message));
      if (isText && (input.isOverdue || input.isFinal)) return 'no count';
      return input.isFinal ? end : undefined;
    }
    const proven = this.#provenEnd(text, start, count, input);
    if (proven === undefined) return undefined;
    if (spansLines) return proven < 0 || matchesAt(/[\r\n\0]*</y, text, proven) ? 'no count' : proven;
    if (!hasPriority && !this.wasCounted)
      return end === text.length || matchesAt(/(?:\d{1,9} )?</y, text, end) ? end : 'no count';
    if (proven >= 0) return proven;
    // The text after the frame has no priority, or was cut off.
    return matchesAt(/[\n\0]|.(?:[\r\n\0<]|\d{1,9}(?: |$)|$)/sy, text, end - 1) ? end : 'no count';
  }

  /** Returns -1 if the count points at no frame in any unit, and undefined if more bytes are needed. */
  #provenEnd(text: string, start: number, count: number, input: InputState): number | undefined {
    if (this.#units.length === 1 || !/[\x80-\xff]/.test(text.slice(start, start + count))) {
      const end = endOf(text, start, count, this.#units.length === 1 ? (this.#units[0] as Unit) : 'bytes');
      const isEnd = endsFrame(text, end, input);
      return isEnd === undefined ? undefined : isEnd ? end : -1;
    }
    const ends = this.#units.map((unit) => endOf(text, start, count, unit));
    let verdicts = ends.map((end) => endsFrame(text, end, input));
    // Silence after one of the candidate ends supports that end, but does not prove the unit.
    if (verdicts.includes(undefined)) return input.isQuiet ? ends[verdicts.indexOf(true)] : undefined;
    if (new Set(ends.filter((_, index) => verdicts[index])).size > 1) {
      // The last digits of a message can pass for the first of the next count. The next frame shows where they belong.
      const next = this.#units.map(
        (unit, index) => verdicts[index] && isCountRight(text, ends[index] as number, unit, input),
      );
      if (next[0] !== true && next.includes(undefined) && !(input.isQuiet && next.includes(true))) return undefined;
      if (next[0] === true) return ends[0];
      if (next.includes(true)) verdicts = next;
    }
    if (verdicts.includes(true)) this.#units = this.#units.filter((_, index) => verdicts[index]);
    return ends[verdicts.indexOf(true)] ?? -1;
  }
}

/** Returns undefined if more bytes are needed to decide. */
function endsFrame(text: string, at: number, { isQuiet, isFinal }: InputState): boolean | undefined {
  if (matchesAt(nextFramePattern, text, at) || (isQuiet && matchesAt(trailerPattern, text, at))) return true;
  return !isFinal && (at > text.length || matchesAt(frameBeginningPattern, text, at)) ? undefined : false;
}

function isCountRight(text: string, at: number, unit: Unit, input: InputState): boolean | undefined {
  const match = countPattern.exec(text.slice(at));
  return match !== null && endsFrame(text, endOf(text, at + match[0].length, Number(match[1]), unit), input);
}

function endOf(text: string, start: number, count: number, unit: Unit): number {
  if (unit === 'bytes') return start + count;
  let at = start;
  let left = count;
  while (left > 0 && at < text.length) {
    const byte = text.charCodeAt(at);
    at += byte < 0xc0 ? 1 : byte < 0xe0 ? 2 : byte < 0xf0 ? 3 : 4;
    left -= byte >= 0xf0 && unit === 'UTF-16' ? 2 : 1;
  }
  return at + Math.max(0, left);
}

function matchesAt(sticky: RegExp, text: string, at: number): boolean {
  sticky.lastIndex = at;
  return sticky.test(text);
}
