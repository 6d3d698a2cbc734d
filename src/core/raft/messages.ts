import { asTerm, type Lsn, type ReplicaId, type Term } from '../../lib/base/ids.js';
import type { RaftEntry, LogStart, RaftMessage, Proposal } from './types.js';

/** Forwarded requests carry no term: the leader treats them as local requests. */
const noTerm = asTerm(0);
const nothing: RaftMessage[] = [];

/** Whether the message responds to a request of the receiver. A response from an unknown replica is dropped. */
export function isResponse(message: RaftMessage): boolean {
  switch (message.type) {
    case 'append-response':
    case 'heartbeat-response':
    case 'quiet-response':
    case 'vote-response':
    case 'pre-vote-response':
    case 'read-index-response':
      return true;
    default:
      return false;
  }
}

/** Whether the message is of a type that only the leader of its term sends. */
export function isFromLeader(message: RaftMessage): boolean {
  switch (message.type) {
    case 'append':
    case 'heartbeat':
    case 'quiet':
    case 'snapshot':
      return true;
    default:
      return false;
  }
}

/**
 * The messages of the next output. Each message type has one method, which keeps all messages of a type in the same
 * shape. A message that promises durability can only be added to the list that waits for the WAL sync.
 */
export class RaftOutbox {
  readonly #from: ReplicaId;
  #messages: RaftMessage[] = nothing;
  #afterDurable: RaftMessage[] = nothing;

  constructor(from: ReplicaId) {
    this.#from = from;
  }

  get empty(): boolean {
    return this.#messages.length === 0 && this.#afterDurable.length === 0;
  }

  takeMessages(): RaftMessage[] {
    const taken = this.#messages;
    this.#messages = nothing;
    return taken;
  }

  takeAfterDurable(): RaftMessage[] {
    const taken = this.#afterDurable;
    this.#afterDurable = nothing;
    return taken;
  }

  #send(message: RaftMessage): void {
    if (this.#messages === nothing) this.#messages = [message];
    else this.#messages.push(message);
  }

  #sendAfterDurable(message: RaftMessage): void {
    if (this.#afterDurable === nothing) this.#afterDurable = [message];
    else this.#afterDurable.push(message);
  }

  append(
    to: ReplicaId,
    term: Term,
    previousLsn: Lsn,
    previousTerm: Term,
    commit: Lsn,
    entries: readonly RaftEntry[],
  ): void {
    this.#send({ type: 'append', from: this.#from, to, term, previousLsn, previousTerm, commit, entries });
  }

  heartbeat(to: ReplicaId, term: Term, commit: Lsn, round: number): void {
    this.#send({ type: 'heartbeat', from: this.#from, to, term, commit, round });
  }

  heartbeatResponse(to: ReplicaId, term: Term, round: number): void {
    this.#send({ type: 'heartbeat-response', from: this.#from, to, term, round });
  }

  quiet(to: ReplicaId, term: Term, commit: Lsn, round: number, epoch: number): void {
    this.#send({ type: 'quiet', from: this.#from, to, term, commit, round, epoch });
  }

  quietResponse(to: ReplicaId, term: Term, round: number): void {
    this.#send({ type: 'quiet-response', from: this.#from, to, term, round });
  }

  voteRequest(
    to: ReplicaId,
    term: Term,
    preVote: boolean,
    lastLsn: Lsn,
    lastTerm: Term,
    leadershipTransfer: boolean,
  ): void {
    const type = preVote ? 'pre-vote' : 'vote';
    this.#send({ type, from: this.#from, to, term, lastLsn, lastTerm, leadershipTransfer });
  }

  snapshot(to: ReplicaId, term: Term, start: LogStart): void {
    this.#send({ type: 'snapshot', from: this.#from, to, term, start });
  }

  timeoutNow(to: ReplicaId, term: Term): void {
    this.#send({ type: 'timeout-now', from: this.#from, to, term });
  }

  transferLeader(to: ReplicaId, term: Term, successor: ReplicaId): void {
    this.#send({ type: 'transfer-leader', from: successor, to, term });
  }

  propose(to: ReplicaId, origin: ReplicaId, proposals: readonly Proposal[]): void {
    this.#send({ type: 'propose', from: origin, to, term: noTerm, proposals });
  }

  readIndex(to: ReplicaId, origin: ReplicaId, context: number): void {
    this.#send({ type: 'read-index', from: origin, to, term: noTerm, context });
  }

  readIndexResponse(to: ReplicaId, term: Term, lsn: Lsn, context: number): void {
    this.#send({ type: 'read-index-response', from: this.#from, to, term, lsn, context });
  }

  /** Promises that the log up to `lsn` is durable here. */
  appendAccepted(to: ReplicaId, term: Term, lsn: Lsn): void {
    this.#appendResponse(to, term, lsn, false, 0 as Lsn, noTerm);
  }

  /**
   * A rejection promises nothing, but is based on a log that may not be durable yet. Waiting for the sync keeps the
   * responses in order.
   */
  appendRejected(to: ReplicaId, term: Term, lsn: Lsn, hintLsn: Lsn, hintTerm: Term): void {
    this.#appendResponse(to, term, lsn, true, hintLsn, hintTerm);
  }

  #appendResponse(to: ReplicaId, term: Term, lsn: Lsn, rejected: boolean, hintLsn: Lsn, hintTerm: Term): void {
    this.#sendAfterDurable({ type: 'append-response', from: this.#from, to, term, lsn, rejected, hintLsn, hintTerm });
  }

  /** A granted vote promises that this replica will never vote otherwise in `term` (dissertation 3.8). */
  voteResponse(to: ReplicaId, term: Term, preVote: boolean, rejected: boolean): void {
    const type = preVote ? 'pre-vote-response' : 'vote-response';
    this.#sendAfterDurable({ type, from: this.#from, to, term, rejected });
  }
}
