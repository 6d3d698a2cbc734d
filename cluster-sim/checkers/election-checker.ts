/**
 * The rules of an election, checked against the messages that were really sent. A wrong count of votes seldom makes two leaders
 * in one term, so waiting for that consequence would miss it.
 */
import type { WireMessage } from '../../src/core/raft/types.js';
import { describeConfiguration, isQuorum, votersOf } from './quorums.js';
import type { ReplicaRecord } from './replica-record.js';
import type { Verdict } from './verdict.js';

/** What is known of one replica's attempt to lead one term. */
interface Campaign {
  /** Replicas that have sent it their vote. */
  readonly votes: Set<number>;
  /** The end of its log, as its requests name it. */
  last?: { readonly lsn: number; readonly term: number };
  hadPreVotes?: boolean;
}

export class ElectionChecker {
  readonly #verdict: Verdict;
  /** By partition, candidate and term. */
  readonly #campaigns = new Map<string, Campaign>();
  /** By partition, candidate and voter: the highest term of a pre-vote that was granted. */
  readonly #preVotes = new Map<string, number>();
  /** By partition and successor: the highest term in which a leader has told it to campaign. */
  readonly #transfers = new Map<string, number>();

  constructor(verdict: Verdict) {
    this.#verdict = verdict;
  }

  sent(partitionId: number, message: WireMessage): void {
    const { from, to, term } = message;
    if (message.type === 'timeout-now') raise(this.#transfers, `${partitionId}/${to}`, term);
    else if (message.type === 'pre-vote-response' && !message.rejected)
      raise(this.#preVotes, `${partitionId}/${to}/${from}`, term);
    else if (message.type === 'vote-response' && !message.rejected)
      this.#campaign(partitionId, to, term).votes.add(from);
    else if (message.type === 'vote') {
      const campaign = this.#campaign(partitionId, from, term);
      campaign.last = { lsn: message.lastLsn, term: message.lastTerm };
      const wasTold = (this.#transfers.get(`${partitionId}/${from}`) ?? -1) >= term - 1;
      this.#verdict.require(
        message.leadershipTransfer ? wasTold : campaign.hadPreVotes === true,
        'campaigns-with-consent',
        () =>
          `partition ${partitionId} replica ${from}: asks for votes in term ${term} without ` +
          (message.leadershipTransfer ? 'a leader that told it to' : 'a quorum of pre-votes'),
      );
    }
  }

  /** The replica has given its vote of a term; `record` shows the log that it stores with that vote. */
  voted(record: ReplicaRecord): void {
    const { partitionId, replicaId, term, vote, lastLsn } = record;
    if (vote === replicaId) return this.#campaigned(record);
    const { last } = this.#campaign(partitionId, vote, term);
    const lastTerm = record.terms[lastLsn] ?? 0;
    // Entries of this term came from the winner, after the vote.
    if (lastTerm >= term) return;
    this.#verdict.require(
      last !== undefined && (last.term > lastTerm || (last.term === lastTerm && last.lsn >= lastLsn)),
      'votes-go-to-complete-logs',
      () =>
        `${record.name}: votes for ${vote} in term ${term}, whose log ends with LSN ${last?.lsn} of term ${last?.term}; ` +
        `its own ends with LSN ${lastLsn} of term ${lastTerm}`,
    );
  }

  elected(record: ReplicaRecord, term: number): void {
    const { partitionId, replicaId, confState, durableTerm, durableVote } = record;
    const { votes } = this.#campaign(partitionId, replicaId, term);
    const hasVoted = (voter: number): boolean =>
      voter === replicaId ? durableTerm === term && durableVote === replicaId : votes.has(voter);
    this.#verdict.require(
      isQuorum(confState, hasVoted),
      'elected-by-a-quorum',
      () =>
        `${record.name}: leads in term ${term} with the votes of {${votersOf(confState).filter(hasVoted).join(' ')}} of ` +
        describeConfiguration(confState),
    );
  }

  #campaigned({ partitionId, replicaId, term, confState, name }: ReplicaRecord): void {
    this.#verdict.require(
      votersOf(confState).includes(replicaId),
      'campaigns-with-consent',
      () => `${name}: campaigns in term ${term}, and is no voter of ${describeConfiguration(confState)}`,
    );
    // A late answer to its pre-vote for the term before counts too. That is harmless: pre-votes promise nothing.
    const agrees = (voter: number): boolean =>
      voter === replicaId || (this.#preVotes.get(`${partitionId}/${replicaId}/${voter}`) ?? -1) >= term - 1;
    this.#campaign(partitionId, replicaId, term).hadPreVotes = isQuorum(confState, agrees);
  }

  #campaign(partitionId: number, candidate: number, term: number): Campaign {
    const key = `${partitionId}/${candidate}/${term}`;
    const campaign = this.#campaigns.get(key) ?? { votes: new Set<number>() };
    this.#campaigns.set(key, campaign);
    return campaign;
  }
}

function raise(terms: Map<string, number>, key: string, term: number): void {
  terms.set(key, Math.max(term, terms.get(key) ?? 0));
}
