import { expect, test } from 'vitest';
import { ElectionChecker } from '../../../cluster-sim/checkers/election-checker.js';
import { ReplicaRecord } from '../../../cluster-sim/checkers/replica-record.js';
import { Verdict } from '../../../cluster-sim/checkers/verdict.js';
import type { ConfState, WireMessage } from '../../../src/core/raft/types.js';

const term = 5;

/** Replica 1 wants to lead `term`. */
function election(voters: number[], votersOutgoing: number[] = []) {
  const verdict = new Verdict(
    () => 0,
    () => {},
  );
  const checker = new ElectionChecker(verdict);
  const confState = {
    voters,
    votersOutgoing,
    learners: [],
    learnersNext: [],
    autoLeave: false,
  } as unknown as ConfState;
  const voting = (replicaId: number, terms = [0]): ReplicaRecord => {
    const record = new ReplicaRecord({ partitionId: 1, replicaId, nodeId: replicaId }, confState);
    return Object.assign(record, { term, vote: 1, durableTerm: term, durableVote: 1, terms });
  };
  const send = (type: string, from: number, to: number, more = {}): void =>
    checker.sent(1, { type, from, to, term, rejected: false, ...more } as unknown as WireMessage);
  return { checker, voting, send, broken: () => verdict.violation?.invariant };
}

test.each([
  { votes: [2], broken: undefined },
  { votes: [4], broken: 'elected-by-a-quorum' },
  { votes: [3], broken: 'elected-by-a-quorum' },
  { votes: [3, 4], broken: undefined },
])('from {1 2 3} to {1 2 4}, a leader with the votes of $votes: $broken', ({ votes, broken }) => {
  const group = election([1, 2, 4], [1, 2, 3]);
  for (const voter of votes) group.send('vote-response', voter, 1);
  group.checker.elected(group.voting(1), term);
  expect(group.broken()).toBe(broken);
});

test.each([{ rejected: true }, { term: term - 1 }])('an answer with %j is no vote', (answer) => {
  const { checker, voting, send, broken } = election([1, 2, 3]);
  send('vote-response', 2, 1, answer);
  checker.elected(voting(1), term);
  expect(broken()).toBe('elected-by-a-quorum');
});

test.each([
  { log: [0, 2, 3], broken: undefined },
  { log: [0, 2, 2, 2], broken: undefined },
  { log: [0, 2, 3, 3], broken: 'votes-go-to-complete-logs' },
  { log: [0, 4], broken: 'votes-go-to-complete-logs' },
])('a voter with the terms $log votes for a log that ends at LSN 2 in term 3: $broken', ({ log, broken }) => {
  const group = election([1, 2, 3]);
  group.send('timeout-now', 3, 1, { term: term - 1 });
  group.send('vote', 1, 2, { lastLsn: 2, lastTerm: 3, leadershipTransfer: true });
  group.checker.voted(group.voting(2, log));
  expect(group.broken()).toBe(broken);
});

test.each([
  { preVotes: [2], leadershipTransfer: false, broken: undefined },
  { preVotes: [], leadershipTransfer: false, broken: 'campaigns-with-consent' },
  { preVotes: [2], leadershipTransfer: true, broken: 'campaigns-with-consent' },
])('a campaign after pre-votes of $preVotes, as a transfer $leadershipTransfer: $broken', (attempt) => {
  const { checker, voting, send, broken } = election([1, 2, 3]);
  for (const voter of attempt.preVotes) send('pre-vote-response', voter, 1);
  checker.voted(voting(1));
  send('vote', 1, 2, { lastLsn: 0, lastTerm: 0, leadershipTransfer: attempt.leadershipTransfer });
  expect(broken()).toBe(attempt.broken);
});
