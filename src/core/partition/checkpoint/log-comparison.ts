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
import { lostByLeader, perhapsLostByLeader } from '../common/state-errors.js';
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

/** A comparison is `unproven` if the peer has trimmed the entries, and the terms that it remembers show no difference. */
interface Outcome {
  readonly result: 'same' | 'differs' | 'unproven' | 'refused' | 'silent';
  readonly isLeader: boolean;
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

  /**
   * A replica that has left its group gets no more messages, so it asks the leader itself before it is deleted. It stops if it
   * may have the only copy of an entry, and its state is then kept. The result is false if the leader must be asked again.
   *
   * @param leader undefined while none is known
   */
  async compareBeforeRemoval(leader: ReplicaId | undefined): Promise<boolean> {
    const { replica, log, signal } = this.#parts;
    const lsn = this.#guardedLsn;
    if (signal.aborted || lsn === 0) return true;
    if (leader === undefined) return false;
    const isLoss = ({ result }: Outcome): boolean =>
      result === 'differs' || (result === 'unproven' && this.#mayPredateFork);
    try {
      let outcome = await this.#ask(leader, lsn, false);
      if (isLoss(outcome)) outcome = await this.#ask(leader, lsn, true);
      if (outcome.result === 'refused') this.#warnUncompared(leader, lsn, outcome);
      else if (!outcome.isLeader) return false;
      else if (isLoss(outcome))
        replica.fail((outcome.result === 'differs' ? lostByLeader : perhapsLostByLeader)(log.partitionId, lsn));
    } catch (error) {
      if (!signal.aborted) replica.fail(error);
    }
    return true;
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
    return this.#mayPredateFork ? this.#parts.log.lastLsn : this.#committedLsn;
  }

  /** Whether another node has gone on with an old disk, and this replica has taken no entry since its start. */
  get #mayPredateFork(): boolean {
    const { host, log } = this.#parts;
    return log.lastLsn === this.#lastLsnAtStart && host.hasSeenFork();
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
    if (outcome.result === 'differs') {
      if (peer.verdict !== 'differs') this.#onDifference(id, peer, lsn);
      outcome = await this.#ask(id, lsn, true);
      if (outcome.result === 'differs' && outcome.isLeader) return replica.fail(lostByLeader(log.partitionId, lsn));
    }
    const { result } = outcome;
    // Silence proves nothing, so the held messages are dropped, and the peer's next one begins another comparison.
    if (result === 'silent') doubt(peer);
    else if (result === 'same' || result === 'unproven' || (result === 'refused' && peer.verdict !== 'differs')) {
      peer.verdict = 'accepted';
      if (result === 'refused' || (result === 'unproven' && this.#mayPredateFork))
        this.#warnUncompared(id, lsn, outcome);
    }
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

  #warnUncompared(id: ReplicaId, lsn: Lsn, { result }: Outcome): void {
    if (lsn === 0) return;
    this.#parts.environment.logger.warn(
      'committed entries cannot be compared with another replica, so they may be lost if a node was put back from a backup',
      {
        replica: id,
        lsn,
        cause: result === 'refused' ? 'it runs 0.4.0 or earlier, or a log is damaged' : 'it has trimmed them',
      },
    );
  }

  async #ask(to: ReplicaId, lsn: Lsn, hasDiffered: boolean): Promise<Outcome> {
    const { host, log, replica, signal } = this.#parts;
    const { clock } = this.#parts.environment;
    const request = encodeSampleRequest({ from: replica.replicaId, lsn, hasDiffered });
    const untilMs = clock.monotonicMs() + patienceMs;
    do {
      signal.throwIfAborted();
      try {
        const options = { signal, timeoutMs: patienceMs, answerBytesMax };
        const { isLeader, ...theirs } = decodeSampleResponse(await host.ask(log.partitionId, to, request, options));
        const own = await this.#sample(theirs.lsn);
        if ((isLeader && theirs.lsn < lsn) || samplesDiffer(theirs, own)) return { result: 'differs', isLeader };
        return { result: theirs.checksum === 0 && own.checksum !== 0 ? 'unproven' : 'same', isLeader };
      } catch (error) {
        if (!isLogboomError(error)) throw error;
        // An older release takes the request for a corrupt one. Waiting for it, or for a damaged log, would stop the group.
        if (error.reason === 'DATA_CORRUPT' || error.reason === 'UNIMPLEMENTED')
          return { result: 'refused', isLeader: false };
      }
      await sleep(clock, retryMs, signal);
    } while (clock.monotonicMs() < untilMs);
    return { result: 'silent', isLeader: false };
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
