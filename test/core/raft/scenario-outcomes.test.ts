import { describe, expect, it } from 'vitest';
import { replay } from '../../scenarios/replay.js';

/** As another program would write it: log lines, messages and the division into Readies are not those of this project. */
const group = `
log-level none
add-nodes 3 voters=(1,2,3) index=10
campaign 1
stabilize
----
ok (quiet)

log-level debug
propose 1 one
----
ok

process-ready 1
----
Ready MustSync=false:
Entries:
1/12 EntryNormal "one"
Messages:
1->2 MsgApp Term:1 Log:1/11 Commit:11 Entries:[1/12 EntryNormal "one"]

stabilize
----
> 3 handling Ready
  Ready MustSync=true:
  HardState Term:1 Vote:1 Commit:12
  Entries:
  1/12 EntryNormal "one"
  CommittedEntries:
  1/12 EntryNormal "one"
  Messages:
  3->1 MsgAppResp Term:1 Log:0/12 Commit:11
  3->1 MsgApp Term:1 Log:1/11 Entries:[
    1/12 EntryNormal "of a message"
    1/13 EntryNormal "["
  ]
  INFO 3 says something
> 2 handling Ready
  Ready MustSync=true:
  Entries:
  1/12 EntryNormal "one"
> 2 handling Ready
  Ready MustSync=false:
  HardState Term:1 Vote:1 Commit:12
  CommittedEntries:
  1/12 EntryNormal "one"
> 1 handling Ready
  Ready MustSync=true:
  HardState Term:1 Vote:1 Commit:12
  CommittedEntries:
  1/12 EntryNormal "one"

raft-log 3
----
1/11 EntryNormal ""
1/12 EntryNormal "one"

status 1
log-level none
----
1: StateReplicate match=12 commit=11 next=13
2: StateReplicate match=12 commit=12 next=13
3: StateReplicate match=12 commit=12 next=13
`;

/** A learner that starts from a snapshot, and a vote for a candidate that does not win. */
const changes = `
log-level none
add-nodes 3 voters=(1,2,3) index=10
campaign 1
stabilize
compact 1 11
add-nodes 1
----
ok

propose-conf-change 1
l4
----
ok

log-level info
stabilize
----
> 1 handling Ready
  Ready MustSync=true:
  HardState Term:1 Vote:1 Commit:12
  Entries:
  1/12 EntryConfChangeV2 l4
  CommittedEntries:
  1/12 EntryConfChangeV2 l4
> 2 handling Ready
  Ready MustSync=true:
  HardState Term:1 Vote:1 Commit:12
  Entries:
  1/12 EntryConfChangeV2 l4
  CommittedEntries:
  1/12 EntryConfChangeV2 l4
> 3 handling Ready
  Ready MustSync=true:
  HardState Term:1 Vote:1 Commit:12
  Entries:
  1/12 EntryConfChangeV2 l4
  CommittedEntries:
  1/12 EntryConfChangeV2 l4
> 4 handling Ready
  Ready MustSync=true:
  Lead:1 State:StateFollower
  HardState Term:1 Commit:12
  Snapshot Index:12 Term:1 ConfState:Voters:[1 2 3] VotersOutgoing:[] Learners:[4] LearnersNext:[] AutoLeave:false

status 1
----
1: StateReplicate match=12 next=13
2: StateReplicate match=12 next=13
3: StateReplicate match=12 next=13
4: StateReplicate match=12 next=13 learner

campaign 2
process-ready 2
deliver-msgs 3
process-ready 3
----
Ready MustSync=true:
Lead:0 State:StateCandidate
HardState Term:2 Vote:2 Commit:12
Ready MustSync=true:
Lead:0 State:StateFollower
HardState Term:2 Vote:2 Commit:12

raft-state
----
1: StateLeader (Voter) Term:1 Lead:1
2: StateCandidate (Voter) Term:2 Lead:0
3: StateFollower (Voter) Term:2 Lead:0
4: StateFollower (Non-Voter) Term:1 Lead:1

propose 2 nobody_leads
----
raft proposal dropped
`;

/** Storage threads, each step by itself. */
const threads = `
log-level none
add-nodes 1 voters=(1) index=10 async-storage-writes=true
campaign 1
stabilize
propose 1 one
process-ready 1
log-level info
----
ok

process-append-thread 1
----
Processing:
1->AppendThread MsgStorageAppend Term:0 Log:0/0 Entries:[1/12 EntryNormal "one"]
Responses:
1->1 MsgAppResp Term:1 Log:0/12 Commit:11

deliver-msgs 1
process-ready 1
----
Ready MustSync=false:
HardState Term:1 Vote:1 Commit:12
CommittedEntries:
1/12 EntryNormal "one"

process-apply-thread 1
----
Processing:
1->ApplyThread MsgStorageApply Term:0 Log:0/0 Entries:[
  1/12 EntryNormal "one"
]
Responses:
`;

describe('a scenario file from outside', () => {
  it.each([
    ['a group', group],
    ['changes of the configuration', changes],
    ['storage threads', threads],
  ])('passes when only its wording differs: %s', (_, text) => {
    const { facts, differences } = replay(text, 'outcomes');
    expect(differences).toEqual([]);
    expect(facts).toBeGreaterThan(2);
    expect(replay(text, 'lines').differences).not.toEqual([]);
  });

  it.each([
    ['term', changes, '1 Vote:1 Commit:12\n  Entries', '2 Vote:1 Commit:12\n  Entries'],
    ['vote', changes, 'Term:2 Vote:2 Commit:12\n\n', 'Term:2 Vote:3 Commit:12\n\n'],
    ['commit index', group, 'Vote:1 Commit:12', 'Vote:1 Commit:11'],
    ['role', changes, 'Lead:0 State:StateFollower', 'Lead:0 State:StateCandidate'],
    ['leader', changes, 'Lead:1 State:StateFollower', 'Lead:2 State:StateFollower'],
    ['appended entry', group, 'Entries:\n1/12 EntryNormal "one"', 'Entries:\n1/12 EntryNormal "two"'],
    ['committed entry', group, 'CommittedEntries:\n  1/12', 'CommittedEntries:\n  1/13'],
    ['entry on disk', threads, 'Log:0/0 Entries:[1/12', 'Log:0/0 Entries:[1/13'],
    ['applied entry', threads, '  1/12 EntryNormal "one"\n]', '  1/12 EntryNormal "two"\n]'],
    ['log', group, '1/11 EntryNormal ""\n1/12 EntryNormal "one"\n', '1/11 EntryNormal ""\n'],
    ['progress state', group, '3: StateReplicate', '3: StateProbe'],
    ['progress', group, 'commit=11 next=13', 'commit=11 next=14'],
    ['configuration of a snapshot', changes, 'Learners:[4]', 'Learners:[]'],
    ['configuration of a node', changes, '(Non-Voter)', '(Voter)'],
    ['learner', changes, ' learner\n', '\n'],
    ['configuration change', changes, '1/12 EntryConfChangeV2 l4', '1/12 EntryConfChangeV2 v4'],
    ['error', changes, 'raft proposal dropped', 'ok'],
  ])('fails for a wrong %s', (_, text, right, wrong) => {
    const planted = text.replace(right, wrong);
    expect(planted).not.toBe(text);
    const { differences } = replay(planted, 'outcomes');
    expect(differences.length).toBeGreaterThan(0);
  });

  it.each([
    ['appended', 'Entries:\n1/12 EntryNormal "one"\n'],
    ['committed', '  CommittedEntries:\n  1/12 EntryNormal "one"\n'],
  ])('fails for a missing entry that was %s', (_, entries) => {
    const planted = group.replace(entries, '');
    expect(planted).not.toBe(group);
    expect(replay(planted, 'outcomes').differences[0]?.text).toContain('entry 12');
  });

  it('names a wrong fact once, with its node', () => {
    const planted = group.replace('1/12 EntryNormal "one"\nMessages', '1/12 EntryNormal "two"\nMessages');
    expect(replay(planted, 'outcomes').differences.map(({ text }) => text)).toEqual([
      `node 1, entry 12 appended: expected "1/12 EntryNormal "two"", got "1/12 EntryNormal "one""`,
    ]);
  });

  it('fails for a wrong step on the way to the right end', () => {
    const steps = (first: number): string => `
add-nodes 1 voters=(1) index=3
campaign 1
stabilize
----
> 1 handling Ready
  Ready MustSync=true:
  Lead:1 State:StateLeader
  HardState Term:1 Vote:1 Commit:${first}
  Entries:
  1/4 EntryNormal ""
> 1 handling Ready
  Ready MustSync=true:
  HardState Term:1 Vote:1 Commit:4
  CommittedEntries:
  1/4 EntryNormal ""
`;
    expect(replay(steps(3), 'outcomes').differences).toEqual([]);
    expect(replay(steps(2), 'outcomes').differences.map(({ text }) => text)).toEqual([
      'node 1, commit: expected "2, then 4", got "3, then 4"',
    ]);
  });

  it('shows what a block printed before it turned the output off', () => {
    const text = 'add-nodes 1 voters=(1) index=3\nraft-state\nlog-level none\nraft-state\n----\n';
    const state = '1: StateFollower (Voter) Term:0 Lead:0\n';
    for (const comparison of ['lines', 'outcomes'] as const) {
      expect(replay(text + state, comparison).differences).toEqual([]);
      expect(replay(text + state + state, comparison).differences).toHaveLength(1);
    }
  });

  it('proves nothing when it states no outcome', () => {
    const text = 'add-nodes 1 voters=(1) index=3\ncampaign 1\n----\nINFO newRaft 1\n';
    expect(replay(text, 'outcomes').differences[0]?.text).toContain('no fact');
  });
});
