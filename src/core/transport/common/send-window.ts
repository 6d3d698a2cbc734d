/**
 * Bounds the bytes in flight on a data connection, so that they keep the link busy and wait in no buffer for long.
 *
 * The sender puts marks between its frames, and the receiver answers each with its clock's time. The difference to the
 * time of sending is the one-way delay, plus an unknown offset. What it has above its lowest value, the base, is time
 * spent in queues, and the window steers that to a target, as LEDBAT (RFC 6817) does. A round trip would also count the
 * queue of the other direction, and the time for which this process is busy.
 */
import { kib } from '../../../lib/base/units.js';

const targetMs = 15;
/** A round is long enough for one of its marks to find the receiver idle, unless there is a standing queue. */
const roundMsMin = 50;
/** A piece takes about this long on the link, which is how long a small message may wait for it. */
const pieceMs = 2;
const pieceBytes = { min: 8 * kib, max: 256 * kib };
const windowBytes = { min: 2 * pieceBytes.min, first: 64 * kib };
/** Each round adds this much, which evens out windows that share a bottleneck. */
const stepBytes = 2 * kib;
const probeEveryMs = 10_000;
/** A routine probe raises the base by no more than clocks drift, lest it take another connection's queue for distance. */
const driftMs = 1;

interface Mark {
  /** The bytes since the previous mark. */
  readonly bytes: number;
  readonly sentMs: number;
  /** No earlier mark was in flight, so this one has waited behind next to nothing of this connection. */
  readonly isAlone: boolean;
}

export class SendWindow {
  readonly #bytesMax: number;
  readonly #marks: Mark[] = [];
  #bytes: number;
  #inFlight = 0;
  #unmarked = 0;
  #baseMs = Infinity;
  /** The round trip without the time in queues. */
  #roundTripMs = 0;
  /** While the base is measured, only one small piece is in flight. The value is how far the base may rise. */
  #probe: number | undefined = Infinity;
  /** The window when the queue was last within its target, or when cuts last caused a probe. */
  #uncutBytes = 0;
  #round = { startMs: 0, queueMs: Infinity, inFlightMax: 0 };

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
    this.#bytes = Math.min(bytesMax, windowBytes.first);
  }

  get bytes(): number {
    return this.#bytes;
  }

  get isOpen(): boolean {
    return this.#inFlight < (this.#probe === undefined ? this.#bytes : pieceBytes.min);
  }

  /** The size at which a frame ends, and after which a mark is due. */
  get pieceBytes(): number {
    const bytes = this.#probe === undefined ? (this.#bytes * pieceMs) / (this.#roundTripMs + targetMs) : 0;
    return Math.min(pieceBytes.max, Math.max(pieceBytes.min, Math.floor(bytes)));
  }

  /** The bytes before the marks that are not answered yet. */
  get awaitedBytes(): number {
    return this.#inFlight - this.#unmarked;
  }

  get isMarkDue(): boolean {
    return this.#unmarked >= this.pieceBytes;
  }

  sent(bytes: number): void {
    this.#inFlight += bytes;
    this.#unmarked += bytes;
    this.#round.inFlightMax = Math.max(this.#round.inFlightMax, this.#inFlight);
  }

  marked(nowMs: number): void {
    this.#marks.push({ bytes: this.#unmarked, sentMs: nowMs, isAlone: this.#marks.length === 0 });
    this.#unmarked = 0;
  }

  /** The oldest mark has arrived, at `arrivedMs` of the receiver's clock. */
  answered(arrivedMs: number, nowMs: number): void {
    const mark = this.#marks.shift();
    if (mark === undefined) return;
    const isInUse = 2 * this.#inFlight >= this.#bytes;
    this.#inFlight -= mark.bytes;
    const delayMs = arrivedMs - mark.sentMs;
    if (this.#probe !== undefined) {
      if (mark.isAlone) this.#endProbe(Math.min(delayMs, this.#baseMs + this.#probe), nowMs - mark.sentMs, nowMs);
      return;
    }
    this.#baseMs = Math.min(this.#baseMs, delayMs);
    const queueMs = delayMs - this.#baseMs;
    // While there is next to no queue, the window doubles with each round trip.
    if (isInUse && queueMs < targetMs / 2) this.#resize(this.#bytes + mark.bytes);
    const round = this.#round;
    round.queueMs = Math.min(round.queueMs, queueMs);
    // The route has changed while the connection was idle, or the link has become much slower.
    if (mark.isAlone && queueMs > 4 * targetMs) this.#probe = Infinity;
    if (mark.sentMs < round.startMs || nowMs - round.startMs < roundMsMin) return;
    this.#roundTripMs = Math.max(0, nowMs - mark.sentMs - queueMs);
    if (this.#probe === undefined) this.#endRound(nowMs);
  }

  #endProbe(baseMs: number, roundTripMs: number, nowMs: number): void {
    this.#baseMs = baseMs;
    this.#roundTripMs = roundTripMs;
    this.#probe = undefined;
    this.#beginRound(nowMs);
  }

  #endRound(nowMs: number): void {
    const { startMs, queueMs, inFlightMax } = this.#round;
    const isOver = queueMs > targetMs;
    // If deep cuts have not ended a queue, it may be none, but a longer route.
    const isStarved = isOver && this.#bytes < 0.6 * this.#uncutBytes;
    const isProbeDue = Math.floor(nowMs / probeEveryMs) > Math.floor(startMs / probeEveryMs) && queueMs > targetMs / 2;
    if (isStarved || isProbeDue) this.#probe = isStarved || this.#bytes <= 2 * windowBytes.min ? Infinity : driftMs;
    if (isStarved || !isOver) this.#uncutBytes = this.#bytes;
    const factor = Math.min(1.25, (this.#roundTripMs + targetMs) / (this.#roundTripMs + queueMs));
    const fitting = Math.min(this.#bytes, inFlightMax) * factor + stepBytes;
    this.#resize(isOver ? fitting : Math.max(this.#bytes, fitting));
    this.#beginRound(nowMs);
  }

  #beginRound(nowMs: number): void {
    this.#round = { startMs: nowMs, queueMs: Infinity, inFlightMax: this.#inFlight };
  }

  #resize(bytes: number): void {
    this.#bytes = Math.min(this.#bytesMax, Math.max(windowBytes.min, bytes));
  }
}
