/**
 * Keeps a replica from following, or voting for, a peer with other committed entries (safety rule "Committed entries are
 * kept"). Raft assumes that there is no such peer, but a disk that was put back from a backup can make one.
 *
 * The replica holds back a peer's messages while it compares their logs, and drops them if the logs differ. It stops only
 * when a leader that a quorum has just confirmed lacks one of its committed entries. So a single replica cannot stop the
 * majority, even if its term is higher, and no delay can stop a sound replica.
 */
import { ifInTime } from '../../../lib/async/if-in-time.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import { asLsn, type Lsn, type ReplicaId } from '../../../lib/base/ids.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { EntryKind, type RaftEntry, type RaftMessage, type RaftStatus } from '../../raft/types.js';
import type { PartitionLog } from '../../wal/index.js';
import { decodePartitionCommand, isPartitionCommand } from '../common/partition-command.js';
import type { ReplicaHost } from '../common/replica-host.js';
import { lostByLeader } from '../common/state-errors.js';
import {
  decodeSampleRequest,
  decodeSampleResponse,
  encodeSampleRequest,
  encodeSampleResponse,
  samplesDiffer,
  type LogSample,
} from './log-sample.js';

export interface LogComparisonParts {
  readonly environment: Pick<Environment, 'clock' | 'crc32' | 'logger'>;
  readonly host: Pick<ReplicaHost, 'ask' | 'hasSeenFork' | 'trimmedTerms'>;
  readonly log: PartitionLog;
  readonly replica: {
    readonly replicaId: ReplicaId;
    readonly raftStatus: RaftStatus;
    readonly lsns: { readonly commit: Lsn };
    readonly stopped: Error | undefined;
    awaitLinearizable(signal: AbortSignal): Promise<void>;
    fail(error: unknown): void;
  };
  /** The signal aborts when the replica stops or fails. */
  readonly signal: AbortSignal;
  /** Passes a message to the Raft core. */
  readonly deliver: (message: RaftMessage) => void;
}

interface Peer {
  verdict: 'unknown' | 'accepted' | 'differs';
  /** The last term in which the peer, as the leader, has caused a comparison. */
  comparedTerm: number;
  /** The messages that wait for a comparison; undefined if none is in progress. */
  held: RaftMessage[] | undefined;
}

/** This outlasts the backoff of a peer connection, which may be up in one direction only. */
const patienceMs = 3000;
const retryMs = 50;
const compareAgainMs = 250;
const readMsMax = 500;
const heldMax = 8;
/** How far a sample looks back for a distinctive entry. */
const sampledEntriesMax = 16;
const answerBytesMax = 2 ** 16;

export class LogComparison {
  readonly #parts: LogComparisonParts;
  readonly #peers = new Map<ReplicaId, Peer>();
  readonly #lastLsnAtStart: Lsn;
  /** A replica that starts empty gets all its entries from its peers, so it accepts them. */
  #firstVerdict: Peer['verdict'];

  constructor(parts: LogComparisonParts) {
    this.#parts = parts;
    this.#lastLsnAtStart = parts.log.lastLsn;
    this.#firstVerdict = parts.log.lastLsn === 0 ? 'accepted' : 'unknown';
  }

  receive(message: RaftMessage): void {
    const { replica, deliver } = this.#parts;
    // These requests may be forwarded, so `from` need not be their sender.
    if (message.type === 'transfer-leader' || message.type === 'read-index') return deliver(message);
    const peer = this.#peerOf(message.from);
    if (peer.held !== undefined) {
      if (peer.held.push(message) > heldMax) peer.held.shift();
      return;
    }
    const isSuspect = message.term > peer.comparedTerm && this.#skipsCommitted(message);
    if (peer.verdict === 'accepted' && !isSuspect) return deliver(message);
    if (replica.stopped !== undefined || message.to !== replica.replicaId) return;
    if (isSuspect) peer.comparedTerm = message.term;
    peer.held = [message];
    this.#compare(message.from, peer).catch((error: unknown) => {
      if (!this.#parts.signal.aborted) replica.fail(error);
    });
  }

  /** @throws LogboomError PARTITION_STOPPED, DATA_CORRUPT, and the errors of a linearizable read */
  async answer(bytes: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    const { replica, log } = this.#parts;
    if (replica.stopped !== undefined) throw replica.stopped;
    const { from, lsn, hasDiffered } = decodeSampleRequest(bytes);
    const { role, term } = replica.raftStatus;
    if (hasDiffered) {
      doubt(this.#peerOf(from));
      if (role === 'leader') await replica.awaitLinearizable(signal);
    }
    const isLeader = role === 'leader' && replica.raftStatus.term === term;
    // A leader must have every committed entry, even if it does not know yet that the entry is committed.
    const lastLsn = isLeader ? log.lastLsn : this.#committedLsn;
    return encodeSampleResponse({ ...(await this.#sample(asLsn(Math.min(lsn, lastLsn)))), isLeader });
  }

  #peerOf(id: ReplicaId): Peer {
    let peer = this.#peers.get(id);
    if (peer === undefined) {
      peer = { verdict: this.#firstVerdict, comparedTerm: 0, held: undefined };
      this.#peers.set(id, peer);
    }
    return peer;
  }

  get #committedLsn(): Lsn {
    const { commit, durableLsn } = this.#parts.replica.raftStatus;
    return asLsn(Math.min(commit, durableLsn));
  }

  /**
   * A killed process may have acknowledged entries without having stored that they are committed. Raft keeps those only
   * if no voter forgets, so after a fork they count as committed.
   */
  get #guardedLsn(): Lsn {
    const { host, log } = this.#parts;
    return log.lastLsn === this.#lastLsnAtStart && host.hasSeenFork() ? log.lastLsn : this.#committedLsn;
  }

  /** Whether the Raft core would take it on trust that the sender has this replica's committed entries. */
  #skipsCommitted(message: RaftMessage): boolean {
    const { commit } = this.#parts.replica.lsns;
    return message.type === 'append' ? message.previousLsn < commit : message.type === 'snapshot' && commit > 0;
  }

  async #compare(id: ReplicaId, peer: Peer): Promise<void> {
    const { environment, replica, log, signal } = this.#parts;
    const lsn = this.#guardedLsn;
    let outcome = await this.#ask(id, lsn, false);
    if (outcome?.differs === true) {
      if (peer.verdict !== 'differs') this.#onDifference(id, peer, lsn);
      outcome = await this.#ask(id, lsn, true);
      if (outcome?.differs === true && outcome.isLeader) return replica.fail(lostByLeader(log.partitionId, lsn));
    }
    // A peer that does not answer is accepted unless it has differed, because it may run an older release.
    if (outcome?.differs === false || peer.verdict === 'unknown') peer.verdict = 'accepted';
    if (peer.verdict === 'differs') await sleep(environment.clock, compareAgainMs, signal);
    signal.throwIfAborted();
    const { held = [] } = peer;
    peer.held = undefined;
    if (peer.verdict === 'accepted') for (const message of held) this.receive(message);
  }

  #onDifference(id: ReplicaId, peer: Peer, lsn: Lsn): void {
    this.#parts.environment.logger.warn('ignoring a replica that lacks committed entries', { replica: id, lsn });
    peer.verdict = 'differs';
    // The other peers may have followed this one since they were compared.
    this.#firstVerdict = 'unknown';
    for (const other of this.#peers.values()) doubt(other);
  }

  /** Returns undefined if the peer does not answer. */
  async #ask(
    to: ReplicaId,
    lsn: Lsn,
    hasDiffered: boolean,
  ): Promise<{ readonly differs: boolean; readonly isLeader: boolean } | undefined> {
    const { host, log, replica, signal } = this.#parts;
    const { clock } = this.#parts.environment;
    const request = encodeSampleRequest({ from: replica.replicaId, lsn, hasDiffered });
    const untilMs = clock.monotonicMs() + patienceMs;
    do {
      signal.throwIfAborted();
      try {
        const options = { signal, timeoutMs: patienceMs, answerBytesMax };
        const { isLeader, ...theirs } = decodeSampleResponse(await host.ask(log.partitionId, to, request, options));
        const differs = (isLeader && theirs.lsn < lsn) || samplesDiffer(theirs, await this.#sample(theirs.lsn));
        return { differs, isLeader };
      } catch (error) {
        if (!isLogboomError(error)) throw error;
        // A node that is starting sends messages before it answers calls.
        if (!error.retryable && error.reason !== 'PARTITION_NOT_FOUND') return undefined;
      }
      await sleep(clock, retryMs, signal);
    } while (clock.monotonicMs() < untilMs);
    return undefined;
  }

  async #sample(lsn: Lsn): Promise<LogSample> {
    const { environment, host, log } = this.#parts;
    const term = log.termAt(lsn);
    const termMin = term ?? host.trimmedTerms.lowerBound(log, lsn);
    const termMax = term ?? log.termAt(log.trimPoint) ?? Number.MAX_SAFE_INTEGER;
    const limits = { ms: readMsMax, signal: this.#parts.signal };
    const checksum = await ifInTime(environment.clock, limits, () => this.#checksum(lsn));
    return { lsn, termMin, termMax, checksum: checksum ?? 0 };
  }

  async #checksum(lastLsn: Lsn): Promise<number | undefined> {
    const { environment, log } = this.#parts;
    for (let lsn: number = lastLsn; lsn >= log.oldestLsn && lsn > lastLsn - sampledEntriesMax; lsn -= 1) {
      const [entry] = await log.read(asLsn(lsn), asLsn(lsn + 1), 1);
      if (entry === undefined) return undefined;
      if (isDistinctive(entry)) return environment.crc32(entry.data);
    }
    return undefined;
  }
}

/**
 * Whether the entry has a time, a token or a snapshot's name in it, so that no other history has the same. Even a fully
 * trimmed log has one: the entry that has trimmed it.
 */
function isDistinctive(entry: RaftEntry): boolean {
  if (entry.kind !== EntryKind.normal || entry.data.length === 0) return false;
  return !isPartitionCommand(entry.data) || decodePartitionCommand(entry.data).type !== 'checkpoint';
}

/** Makes the peer's next message cause a comparison. */
function doubt(peer: Peer): void {
  if (peer.verdict === 'accepted') peer.verdict = 'unknown';
}
