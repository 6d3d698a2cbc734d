/** Cuts a stream of bytes into syslog messages (RFC 6587). It looks at no message's content. */

/**
 * @param message valid during the call only
 * @param missingBytes what the message lacks at its end: it was too long, or the connection ended in it
 * @param isUnfinished it is a line whose end never came, so that nobody knows how much it lacks
 */
export type OnMessage = (message: Buffer, missingBytes: number, isUnfinished: boolean) => void;

const [nul, lineFeed, carriageReturn, space, zero, nine, lessThan] = [0, 10, 13, 32, 48, 57, 60];
const lengthDigitsMax = 9;
const nothing = Buffer.alloc(0);

/** Many senders end a message with a line ending or a NUL also where the framing needs none. */
export function withoutTrailer(message: Buffer): Buffer {
  let end = message.length;
  if (message[end - 1] === nul) end -= 1;
  if (message[end - 1] === lineFeed) end -= message[end - 2] === carriageReturn ? 2 : 1;
  return message.subarray(0, end);
}

/**
 * A frame is `LENGTH SP MESSAGE`, or a message that ends with LF, CR LF or NUL; each frame may be of either kind. A line
 * such as `404 not found` must not swallow the 404 bytes behind it, so a number is a length only before `<` or after
 * another counted frame. Empty messages are skipped.
 */
export class SyslogFramer {
  readonly #bytesMax: number;
  readonly #onMessage: OnMessage;
  /** `start`: the bytes so far may be a length. */
  #state: 'start' | 'line' | 'counted' = 'start';
  #wasCounted = false;
  /** The beginning of the current frame, at most `bytesMax` of it. */
  #held = nothing;
  #heldBytes = 0;
  /** Of the current frame, those that were not held included. */
  #seenBytes = 0;
  #lastByte = nul;
  /** The length that a counted frame has announced. */
  #length = 0;

  constructor(bytesMax: number, onMessage: OnMessage) {
    this.#bytesMax = bytesMax;
    this.#onMessage = onMessage;
  }

  get isInFrame(): boolean {
    return this.#seenBytes > 0 || this.#state === 'counted';
  }

  /** Answers whether a frame has ended in the chunk. */
  push(chunk: Buffer): boolean {
    // Remembered, or each line would search the rest of the chunk for a byte that is not in it.
    let [nextLineFeed, nextNul] = [-1, -1];
    let hasEnded = false;
    for (let at = 0; at < chunk.length;) {
      if (this.#state === 'start') {
        at = this.#readLength(chunk, at);
        continue;
      }
      let end = at + this.#length - this.#seenBytes;
      if (this.#state === 'line') {
        if (nextLineFeed < at) nextLineFeed = find(chunk, lineFeed, at);
        if (nextNul < at) nextNul = find(chunk, nul, at);
        end = Math.min(nextLineFeed, nextNul);
      }
      if (end > chunk.length) {
        this.#hold(chunk.subarray(at));
        break;
      }
      const next = this.#state === 'line' ? end + 1 : end;
      this.#finish(chunk.subarray(at, end));
      hasEnded = true;
      at = next;
    }
    return hasEnded;
  }

  /**
   * The connection has ended: an unfinished frame is a message too.
   *
   * @param wasCut not by the sender, whose last line needs no line ending
   */
  end(wasCut = false): void {
    if (this.isInFrame) this.#finish(nothing, wasCut);
  }

  /** Answers where to go on in the chunk. */
  #readLength(chunk: Buffer, start: number): number {
    for (let at = start; at < chunk.length; at++) {
      const byte = chunk[at] ?? nul;
      const position = this.#seenBytes + at - start;
      if (position > 0 && (at > start ? chunk[at - 1] : this.#lastByte) === space) {
        if (byte !== lessThan && !this.#wasCounted) return this.#beginLine(start);
        this.#state = 'counted';
        this.#heldBytes = this.#seenBytes = 0;
        return at;
      }
      if (position === 0 ? byte > zero && byte <= nine : byte >= zero && byte <= nine && position < lengthDigitsMax)
        this.#length = this.#length * 10 + byte - zero;
      else if (position === 0 || byte !== space) return this.#beginLine(start);
    }
    this.#hold(chunk.subarray(start));
    return chunk.length;
  }

  #beginLine(at: number): number {
    this.#state = 'line';
    return at;
  }

  #hold(bytes: Buffer): void {
    const neededBytes = Math.min(this.#bytesMax, this.#heldBytes + bytes.length);
    if (neededBytes > this.#held.length) {
      const larger = Buffer.allocUnsafeSlow(Math.min(this.#bytesMax, 2 * neededBytes));
      this.#held.copy(larger, 0, 0, this.#heldBytes);
      this.#held = larger;
    }
    this.#heldBytes += bytes.copy(this.#held, this.#heldBytes);
    this.#seenBytes += bytes.length;
    this.#lastByte = bytes.at(-1) ?? this.#lastByte;
  }

  #finish(rest: Buffer, wasCut = false): void {
    const isCounted = this.#state === 'counted';
    let length = isCounted ? this.#length : this.#seenBytes + rest.length;
    if (!isCounted && (rest.at(-1) ?? this.#lastByte) === carriageReturn) length -= 1;
    let frame = rest;
    if (this.#seenBytes > 0) {
      this.#hold(rest);
      frame = this.#held.subarray(0, this.#heldBytes);
    }
    frame = frame.subarray(0, Math.min(length, this.#bytesMax));
    const missingBytes = length - frame.length;
    const message = isCounted && missingBytes === 0 ? withoutTrailer(frame) : frame;
    if (length > 0) this.#wasCounted = isCounted;
    this.#state = 'start';
    this.#held = nothing;
    this.#heldBytes = this.#seenBytes = this.#length = 0;
    this.#lastByte = nul;
    if (message.length > 0) this.#onMessage(message, missingBytes, wasCut && !isCounted);
  }
}

function find(chunk: Buffer, byte: number, from: number): number {
  const index = chunk.indexOf(byte, from);
  return index < 0 ? Infinity : index;
}
