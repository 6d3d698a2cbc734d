/**
 * Manages the calls to AppendSession. Appenders whose streams belong to one partition share a call, because an append
 * costs client and server about the same with one record as with a hundred, and much of that cost is per message. The
 * requests of one turn of the event loop go in one message. While servers are busy, all members gather records until
 * the last such group has its responses.
 *
 * An appender with large requests has a call of its own, so that no other waits behind them. So does an appender that
 * must not send a request twice, because a shared call may be abandoned for the sake of its other members.
 */
import type { Timer } from '../../lib/base/ports/clock.js';
import { varintBytes, writeVarint } from '../../lib/base/varint.js';
import type { Connection, Duplex } from '../routing/connection.js';
import { ClientError, decodeResponse } from '../common/errors.js';
import { AdaptiveBatching, type BatchingLimits } from './adaptive-batching.js';
import { NodeSendQueue, type BusyCall } from './node-send-queue.js';
import { appendSessionResponse, type SessionAnswer } from '../../lib/proto/hot-messages.js';
import type { Route } from '../routing/routes.js';
import { SilenceWatch } from '../routing/silence-watch.js';
import { methods } from '../../lib/proto/methods.js';

/** A session that sends through a call. */
export interface SessionMember {
  /** Delivers the response to the member's oldest outstanding request. */
  answered(answer: SessionAnswer): void;
  /** Reports that the call has ended. Outstanding requests will never get a response. */
  broken(error: Error): void;
  /** Reports that a batch that {@link CallHandle.hasRoom} held back may be sent in this turn of the event loop. */
  mayGo(): void;
}

export interface OutgoingRequest {
  readonly requestId: number;
  /** Whether its batch was too large to gather; see {@link AdaptiveBatching}. */
  readonly isLarge: boolean;
  /** An encoded AppendSessionRequest, which must not change before its response arrives. */
  readonly request: Buffer;
}

export interface Sharing {
  /** Whether a request may be sent again when its outcome is not known: then the call is left when its node falls silent. */
  readonly idempotent: boolean;
  readonly alone: boolean;
}

/** A message with several appends is this small so that servers begin with the first while others are in transit. */
const messageBytesMax = 64 * 1024;
/**
 * A request that has had no response for longer than this holds no others back, because it may be waiting for a leader
 * or for its partition's quorum.
 */
const gatherMsMax = 1000;
/**
 * A call with this many appends in one flight, or waiting for one, queues with other busy calls in {@link
 * NodeSendQueue}. A call with few streams never waits for others.
 */
const busyAppendsMin = 16;
/** A call that the peer does not end in return must not keep the process alive. */
const endMsMax = 1000;

/** A member's handle on a call. */
export class CallHandle {
  readonly #call: SessionCall;
  readonly member: SessionMember;
  /** Whether the call is one for several members, however many it has now. */
  readonly isShared: boolean;
  isJoined = true;
  /** Whether the member has waited and received `mayGo`. The permit holds even if another member sends first. */
  hasPermit = false;

  constructor(call: SessionCall, member: SessionMember, isShared: boolean) {
    this.#call = call;
    this.member = member;
    this.isShared = isShared;
  }

  get route(): Route {
    return this.#call.route;
  }

  send(request: OutgoingRequest): void {
    this.#call.send(this, request);
  }

  /**
   * Returns whether a batch should be sent now, rather than gather more records until `mayGo`.
   *
   * @param unsettled the number of the member's batches without a response, sent or not
   */
  hasRoom(batchBytes: number, unsettled: number, limits: BatchingLimits): boolean {
    return this.#call.hasRoom(this, batchBytes, unsettled, limits);
  }

  /** Stops all events to the member. Requests that it has sent may still be carried out. */
  leave(): void {
    this.#call.leave(this);
  }

  /** Converts a refusal to the error that callers see. */
  errorOf(refusal: Error): Error {
    return this.#call.errorOf(refusal);
  }

  /** Ends the call, for all of its members. */
  fail(error: Error): void {
    this.#call.fail(error);
  }
}

export class SessionCalls {
  readonly connection: Connection;
  /** The last time at which any session had a batch stored that had waited for long. */
  lateProgressAtMs = -Infinity;
  /** The shared calls, keyed by partition and address. */
  readonly #shared = new Map<string, SessionCall>();
  /** The send queue of each node, keyed by address. */
  readonly #sendQueues = new Map<string, NodeSendQueue>();

  constructor(connection: Connection) {
    this.connection = connection;
  }

  /** Opens a call, unless there is one to share. @throws ClientError CLOSED */
  join(route: Route, member: SessionMember, { idempotent, alone }: Sharing): CallHandle {
    const sendQueue = this.#sendQueueAt(route.address);
    // Streams of several partitions would wait for one that has no leader.
    if (alone || !idempotent || route.partition === undefined)
      return new SessionCall(this.connection, route, sendQueue, idempotent, () => {}).join(member, false);
    const key = `${route.partition} ${route.address}`;
    let call = this.#shared.get(key);
    // A call has the permissions of the token that it was opened with, which may not cover the newcomer's stream.
    if (call === undefined || call.hasOldToken()) {
      call = new SessionCall(this.connection, route, sendQueue, idempotent, () => {
        if (this.#shared.get(key) === call) this.#shared.delete(key);
      });
      this.#shared.set(key, call);
    }
    return call.join(member, true);
  }

  #sendQueueAt(address: string): NodeSendQueue {
    const { clock, options } = this.connection;
    const sendQueue = this.#sendQueues.get(address) ?? new NodeSendQueue(clock, (work) => options.ports.endTurn(work));
    this.#sendQueues.set(address, sendQueue);
    return sendQueue;
  }
}

/** The requests that were sent in one turn of the event loop. */
interface Flight {
  unanswered: number;
  readonly isBusy: boolean;
  readonly hasLarge: boolean;
  readonly leftAtMs: number;
}

class SessionCall implements BusyCall {
  readonly route: Route;
  readonly #connection: Connection;
  readonly #sendQueue: NodeSendQueue;
  readonly #isWatched: boolean;
  readonly #onOver: () => void;
  readonly #call: Duplex;
  readonly #handles = new Set<CallHandle>();
  /** The outstanding requests. Responses arrive in this order. */
  readonly #unanswered: { readonly handle: CallHandle; readonly requestId: number }[] = [];
  /** The requests to send at the end of this turn of the event loop. */
  #outgoing: OutgoingRequest[] = [];
  readonly #flights: Flight[] = [];
  readonly #batching = new AdaptiveBatching();
  /** The members whose batches are held back to gather records. */
  #waiting = new Set<CallHandle>();
  #waitingTimer: Timer | undefined;
  #silenceWatch: SilenceWatch | undefined;
  #isOver = false;
  /** The server's limit of appends per message, which is unknown until the first response. */
  #appendsMax: number | undefined;

  /** @param onOver runs when the call takes no further members */
  constructor(connection: Connection, route: Route, sendQueue: NodeSendQueue, isWatched: boolean, onOver: () => void) {
    this.#connection = connection;
    this.route = route;
    this.#sendQueue = sendQueue;
    this.#isWatched = isWatched;
    this.#onOver = onOver;
    const call = connection.duplex(methods.AppendSession, route);
    this.#call = call;
    call.on('data', (bytes: Buffer) => this.#received(bytes));
    call.on('error', (error: Error & { code: number; details: string }) =>
      this.fail(connection.errorOfStream(call, error, route.address)),
    );
    // A failure would have raised 'error' first, so the server has ended a call that the client left open.
    call.on('end', () =>
      this.fail(new ClientError('CONNECTION_LOST', `the server ended the session (${route.address})`)),
    );
  }

  join(member: SessionMember, isShared: boolean): CallHandle {
    const handle = new CallHandle(this, member, isShared);
    this.#handles.add(handle);
    return handle;
  }

  hasOldToken(): boolean {
    return this.#connection.hasOldToken(this.#call);
  }

  send(handle: CallHandle, request: OutgoingRequest): void {
    // From now on, the response wakes this member. If the member stayed in the set, it could win a slot that nobody
    // uses.
    this.#waiting.delete(handle);
    this.#unanswered.push({ handle, requestId: request.requestId });
    if (this.#isWatched)
      this.#silenceWatch ??= new SilenceWatch(this.#connection, this.route, (error) => this.fail(error));
    this.#outgoing.push(request);
    if (this.#handles.size === 1) this.#sendOutgoing();
    else if (this.#outgoing.length === 1) this.#connection.options.ports.endTurn(this.#sendOutgoing);
  }

  hasRoom(handle: CallHandle, batchBytes: number, unsettled: number, limits: BatchingLimits): boolean {
    const { hasPermit } = handle;
    handle.hasPermit = false;
    if (hasPermit && unsettled === 0) return true;
    // A request that joins a message that is about to be sent adds no flight.
    const inFlight = this.#outgoing.length > 0 ? unsettled : Math.max(unsettled, this.#recentFlights());
    const waitsForSlot = batchBytes < limits.gatherBytes && this.#sendQueue.isWaiting(this);
    if (!waitsForSlot && this.#batching.mayGo(batchBytes, inFlight, limits)) return true;
    // A member with unsettled batches is woken by its own next response instead.
    if (unsettled === 0) {
      this.#waiting.add(handle);
      this.#waitingTimer ??= this.#connection.clock.setAwaitedTimer(gatherMsMax, () => this.#sendWithoutQueue());
    }
    return false;
  }

  #recentFlights(): number {
    if (this.#flights.length === 0) return 0;
    const sinceMs = this.#connection.clock.monotonicMs() - gatherMsMax;
    return this.#flights.filter(({ leftAtMs }) => leftAtMs > sinceMs).length;
  }

  go(): boolean {
    const hasWaiting = this.#waiting.size > 0;
    this.#endWaiting();
    return hasWaiting;
  }

  #sendWithoutQueue(): void {
    this.#sendQueue.leave(this);
    this.#endWaiting();
  }

  #endWaiting(): void {
    this.#waitingTimer?.cancel();
    this.#waitingTimer = undefined;
    const waiting = this.#waiting;
    this.#waiting = new Set();
    for (const handle of waiting) {
      handle.hasPermit = true;
      handle.member.mayGo();
    }
  }

  leave(handle: CallHandle): void {
    handle.isJoined = false;
    this.#handles.delete(handle);
    this.#waiting.delete(handle);
    if (this.#handles.size > 0 || this.#isOver) return;
    const isAwaited = this.#unanswered.length > 0;
    this.#close();
    if (isAwaited) return this.#call.cancel();
    this.#call.end();
    this.#connection.clock.setTimer(endMsMax, () => this.#call.cancel());
  }

  errorOf(refusal: Error): Error {
    return this.#connection.refusalInStream(this.#call, refusal, this.route.address);
  }

  fail(error: Error): void {
    if (this.#isOver) return;
    this.#close();
    this.#call.cancel();
    this.#connection.failed(this.route, error);
    const handles = [...this.#handles];
    this.#handles.clear();
    for (const handle of handles) {
      // Notifying one member may have made another leave.
      if (!handle.isJoined) continue;
      handle.isJoined = false;
      handle.member.broken(error);
    }
  }

  #close(): void {
    this.#isOver = true;
    this.#outgoing = [];
    this.#waiting.clear();
    this.#sendQueue.leave(this);
    this.#waitingTimer?.cancel();
    this.#restSilenceWatch();
    this.#onOver();
  }

  readonly #sendOutgoing = (): void => {
    const outgoing = this.#outgoing;
    // The request of a sole member has been sent already, or the call has ended.
    if (outgoing.length === 0) return;
    this.#outgoing = [];
    this.#flights.push({
      unanswered: outgoing.length,
      isBusy: outgoing.length >= busyAppendsMin,
      hasLarge: outgoing.some(({ isLarge }) => isLarge),
      leftAtMs: this.#connection.clock.monotonicMs(),
    });
    const requests = outgoing.map(({ request }) => request);
    for (const message of messagesOf(requests, this.#appendsMax ?? 1)) this.#call.write(message);
  };

  #received(bytes: Buffer): void {
    if (this.#isOver) return;
    try {
      const answer = decodeResponse(appendSessionResponse, bytes);
      this.#silenceWatch?.heard();
      this.#appendsMax ??= answer.appendsMax;
      if (answer.answers.length === 0) this.#answered(answer);
      else for (const one of answer.answers) this.#answered(one);
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      return this.fail(error);
    }
    if (this.#unanswered.length === 0) this.#restSilenceWatch();
  }

  /** @throws ClientError PROTOCOL */
  #answered(answer: SessionAnswer): void {
    // A member has ended the call meanwhile.
    if (this.#isOver) return;
    const sent = this.#unanswered.shift();
    if (sent?.requestId !== answer.requestId) {
      const expected = sent ? String(sent.requestId) : 'none';
      throw new ClientError('PROTOCOL', `answer to request ${answer.requestId} of the session, expected ${expected}`);
    }
    if (sent.handle.isJoined) sent.handle.member.answered(answer);
    const flight = this.#flights[0] as Flight;
    flight.unanswered -= 1;
    if (flight.unanswered === 0) this.#landed(flight);
  }

  #landed({ isBusy, hasLarge, leftAtMs }: Flight): void {
    this.#flights.shift();
    const nowMs = this.#connection.clock.monotonicMs();
    if (!hasLarge) {
      this.#batching.answered(nowMs - leftAtMs, nowMs);
      this.#sendQueue.answered(nowMs - leftAtMs, nowMs);
    }
    if (isBusy || this.#waiting.size >= busyAppendsMin) this.#sendQueue.queue(this);
    else this.#sendWithoutQueue();
  }

  #restSilenceWatch(): void {
    this.#silenceWatch?.end();
    this.#silenceWatch = undefined;
  }
}

const appendsTag = 0x1a;

/**
 * Puts encoded requests together, in order, as AppendSessionRequests with `appends`, which are encoded as the requests
 * are.
 *
 * @param appendsMax the limit per message; below 2, every request is a message of its own
 */
export function messagesOf(requests: readonly Buffer[], appendsMax: number): readonly Buffer[] {
  if (appendsMax < 2 || requests.length < 2) return requests;
  const messages: Buffer[] = [];
  for (let from = 0; from < requests.length;) {
    let to = from;
    let bytes = 0;
    while (to < requests.length && to - from < appendsMax) {
      const { length } = requests[to] as Buffer;
      const fieldBytes = 1 + varintBytes(length) + length;
      if (to > from && bytes + fieldBytes > messageBytesMax) break;
      bytes += fieldBytes;
      to += 1;
    }
    messages.push(to - from === 1 ? (requests[from] as Buffer) : messageOf(requests.slice(from, to), bytes));
    from = to;
  }
  return messages;
}

function messageOf(requests: readonly Buffer[], bytes: number): Buffer {
  const message = Buffer.allocUnsafe(bytes);
  let at = 0;
  for (const request of requests) {
    message[at] = appendsTag;
    at = writeVarint(message, at + 1, request.length);
    message.set(request, at);
    at += request.length;
  }
  return message;
}
