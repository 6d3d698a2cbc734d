/**
 * Sizes the HTTP/2 flow-control windows of the calls that this node receives on.
 *
 * A sender can send one window for each round trip, but a call that is not being read can make the node buffer a whole
 * window. So every connection begins with narrow windows, and borrows wider ones from a budget while distance holds it
 * back. Node.js has one size for all calls of a connection.
 *
 * The connection's own window does not bound memory, because Node reopens it as data arrives, even for calls that are
 * not being read. It bounds the queue in front of a new call on a full link, so it too grows only with the link.
 */
import type { Clock, Timer } from '../base/ports/clock.js';
import { kib, mib } from '../base/units.js';

/** A new connection may send this much ahead, for all its calls together. */
export const connectionWindowBytes = 512 * kib;
/** Each call may buffer this many unread bytes outside of the budget. */
export const callWindowBytes = 256 * kib;
/** This limits the window of a connection too. */
export const callWindowBytesMax = 8 * mib;

/** A connection that carries less than this between two probes is not probed. */
const probeAfterBytes = 32 * kib;
const probeIntervalMs = 100;
/** A shorter silence may come from a turn of the event loop, or from the way that a network paces its packets. */
const silenceMsMin = 15;
/** A probe that is answered within this time has met no queue worth avoiding. */
const quickMsMax = 20;
const receiptIntervalMs = 250;
const reviewIntervalMs = 50;
/** A connection gives its wide windows back if it takes longer than this to carry one. */
const unusedMsMax = 10_000;

/** The part of Node's HTTP/2 session that this file uses. */
export interface ReceivingSession {
  readonly destroyed: boolean;
  settings(settings: { initialWindowSize: number; maxFrameSize?: number }): void;
  setLocalWindowSize(bytes: number): void;
  ping(onAnswer: (error: Error | null) => void): boolean;
}

/** The part of Node's HTTP/2 stream that this file uses. */
export interface ReceivingCall {
  readonly readableLength: number;
  on(event: 'data' | 'close', listener: (chunk: Buffer) => void): this;
}

type WindowClock = Pick<Clock, 'monotonicMs' | 'setTimer'>;

/** The budget that the wide windows of several connections share. */
export class CallWindows {
  readonly clock: WindowClock;
  freeBytes: number;

  constructor(clock: WindowClock, budgetBytes: number) {
    this.clock = clock;
    this.freeBytes = budgetBytes;
  }

  /** Takes over the windows of a new connection. Pass each of its calls to the returned function. */
  manage(session: ReceivingSession): (call: ReceivingCall) => void {
    const windows = new ConnectionWindows(this, session);
    return (call) => windows.add(call);
  }
}

/** What arrives between a ping and its answer. */
interface Probe {
  bytes: number;
  longestSilenceMs: number;
}

class ConnectionWindows {
  readonly #budget: CallWindows;
  readonly #session: ReceivingSession;
  /** This is bound early, because a keepalive's ping is later allowed to end before its answer. */
  readonly #ping: ReceivingSession['ping'];
  readonly #calls = new Set<ReceivingCall>();
  #callBytes = callWindowBytes;
  #connectionBytes = connectionWindowBytes;
  #borrowedBytes = 0;
  #probe: Probe | undefined;
  #probedAtMs = -Infinity;
  #unprobedBytes = 0;
  #heardAtMs = 0;
  #signalledAtMs = 0;
  /** The bytes that were read since `#usedAtMs`, when the last whole window had been. */
  #usedBytes = 0;
  #usedAtMs = 0;
  #reviewTimer: Timer | undefined;

  constructor(budget: CallWindows, session: ReceivingSession) {
    this.#budget = budget;
    this.#session = session;
    this.#ping = session.ping.bind(session);
    session.setLocalWindowSize(connectionWindowBytes);
    // Frames are enlarged from the default of 16 KiB, because each costs a pass through Node's streams and grpc-js.
    session.settings({ initialWindowSize: callWindowBytes, maxFrameSize: callWindowBytes });
  }

  add(call: ReceivingCall): void {
    this.#calls.add(call);
    call.on('data', this.#onData).on('close', () => this.#calls.delete(call));
  }

  readonly #onData = ({ length }: Buffer): void => {
    if (this.#session.destroyed) return;
    const nowMs = this.#budget.clock.monotonicMs();
    this.#usedBytes += length;
    if (this.#usedBytes >= this.#callBytes) [this.#usedBytes, this.#usedAtMs] = [0, nowMs];
    if (this.#probe === undefined) {
      this.#unprobedBytes += length;
      if (this.#unprobedBytes < probeAfterBytes || nowMs - this.#probedAtMs < probeIntervalMs) return;
      this.#beginProbe(nowMs, length);
    } else {
      this.#probe.bytes += length;
      this.#probe.longestSilenceMs = Math.max(this.#probe.longestSilenceMs, nowMs - this.#heardAtMs);
      if (nowMs - this.#signalledAtMs >= receiptIntervalMs) this.#sendReceipt(nowMs);
    }
    this.#heardAtMs = nowMs;
  };

  /**
   * The window holds a sender back if it sends much of one in a round trip, and is silent for a part of that time. On a
   * full link the bytes never pause, and a wider window would only lengthen the queue in front of other calls.
   */
  #beginProbe(beganMs: number, bytes: number): void {
    const probe = { bytes, longestSilenceMs: 0 };
    this.#probe = probe;
    this.#probedAtMs = this.#signalledAtMs = beganMs;
    this.#unprobedBytes = 0;
    this.#ping((error) => {
      this.#probe = undefined;
      const nowMs = this.#budget.clock.monotonicMs();
      const silenceMs = Math.max(probe.longestSilenceMs, nowMs - this.#heardAtMs);
      const wasSilent = silenceMs >= Math.max(silenceMsMin, (nowMs - beganMs) / 8);
      if (error || this.#session.destroyed) return;
      if ((wasSilent || nowMs - beganMs < quickMsMax) && probe.bytes >= this.#connectionBytes / 4)
        this.#widenConnection(4 * this.#connectionBytes);
      if (wasSilent && probe.bytes >= this.#callBytes / 3) this.#widen(nowMs);
    });
  }

  /**
   * On a full link the sender's pings wait behind its data. One more byte of window tells it that this node is alive,
   * and needs no answer.
   */
  #sendReceipt(nowMs: number): void {
    this.#signalledAtMs = nowMs;
    this.#session.setLocalWindowSize(++this.#connectionBytes);
  }

  /** A step takes at most a quarter of what is free, so that later connections get some too. */
  #widen(nowMs: number): void {
    const shareBytes = Math.floor(this.#budget.freeBytes / 4);
    const stepBytes = Math.min(3 * this.#callBytes, callWindowBytesMax - this.#callBytes, shareBytes);
    if (stepBytes < callWindowBytes || this.#unreadBytes() > this.#callBytes - callWindowBytes) return;
    this.#usedAtMs = nowMs;
    this.#resize(this.#callBytes + stepBytes);
    this.#review();
  }

  #resize(callBytes: number): void {
    if (callBytes === this.#callBytes) return;
    this.#callBytes = callBytes;
    if (this.#session.destroyed) return;
    this.#session.settings({ initialWindowSize: callBytes });
    this.#widenConnection(callBytes);
  }

  #widenConnection(bytes: number): void {
    this.#connectionBytes = Math.max(this.#connectionBytes, Math.min(bytes, callWindowBytesMax));
    this.#session.setLocalWindowSize(this.#connectionBytes);
  }

  /**
   * The loan covers one call that is not being read, so the windows are narrowed when several hold more than that. What
   * they hold stays borrowed until it is read. This polls, because a paused call reports no arrivals.
   */
  #review(): void {
    const { clock } = this.#budget;
    const unreadBytes = this.#unreadBytes();
    const isUnused = this.#session.destroyed || clock.monotonicMs() - this.#usedAtMs > unusedMsMax;
    if (isUnused || unreadBytes > this.#callBytes) this.#resize(callWindowBytes);
    const borrowedBytes = Math.max(unreadBytes, this.#callBytes - callWindowBytes);
    this.#budget.freeBytes -= borrowedBytes - this.#borrowedBytes;
    this.#borrowedBytes = borrowedBytes;
    this.#reviewTimer?.cancel();
    if (borrowedBytes > 0) this.#reviewTimer = clock.setTimer(reviewIntervalMs, () => this.#review());
  }

  /** Returns what the calls hold beyond their narrow windows. */
  #unreadBytes(): number {
    let bytes = 0;
    for (const call of this.#calls) bytes += Math.max(0, call.readableLength - callWindowBytes);
    return bytes;
  }
}
