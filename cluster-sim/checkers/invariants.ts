/** What is checked, by name, in words for those who did not write it. docs/simulator.md has the same list. */
export const invariants = {
  'archived-is-restorable':
    'A snapshot that counts as archived is in the repository with all its chunks, undamaged, and has the state that replicas had at its LSN; whenever a log is trimmed, such a snapshot reaches at least as far.',
  'applied-never-regresses':
    'A replica applies entries in order; only a store that is reopened goes back, never below what it persisted.',
  assertion: 'No assertion of the server fails, and no exception comes out of it that no fault explains.',
  'campaigns-under-the-newest-configuration':
    'A replica campaigns only when it has applied every configuration change that it knows to be committed: otherwise it counts votes of the wrong voters.',
  'campaigns-with-consent':
    'Only a voter campaigns, and only after a quorum has granted its pre-vote, or its leader has told it to.',
  'checkpoints-match-records':
    'Whoever takes over a producer reads the checkpoint of exactly its stored records, with every acknowledged change; nothing of an earlier run is stored after that.',
  'clients-are-answered-as-documented':
    'A client gets no error that the documentation does not name for its situation.',
  'histories-are-decided':
    'The search for an order of all operations on a stream comes to an end: what is left undecided may be anything.',
  'installs-what-was-committed':
    'A snapshot that is installed is of a committed entry, above what the replica knows to be committed.',
  'commit-never-regresses': 'What a replica once knew to be committed stays committed.',
  'committed-is-on-a-durable-quorum':
    'An entry counts as committed only when a majority of the voters (of both sets, in a joint configuration) have it synced on their disks: a power loss of all of them must not lose it.',
  'committed-never-changes':
    'Two replicas never commit different entries at one LSN, and a replica that has acknowledged a committed entry never replaces it, whether it knows of the commit or not.',
  'content-never-changes': 'A record read twice at one position is the same record.',
  'damage-is-told':
    'A record that is damaged on its disk is never served, nor left out: whoever reads it is told, also where no replica has it undamaged.',
  'durable-is-durable':
    'A replica that starts again finds its term, its vote and every entry that its log had reported as synced, and nothing that was never written.',
  'elected-by-a-quorum':
    'A replica leads only when a majority of the voters (of both sets, in a joint configuration) have durably voted for it in that term.',
  'equal-lsn-equal-content':
    'Replicas that have applied the same LSN hold the same entries and records, read and compared one by one at the end, whether they applied them or imported them.',
  'equal-lsn-equal-state': 'Replicas that have applied the same LSN have the same state and the same configuration.',
  'every-record-reaches-the-group':
    'A consumer group is given every record of a shard in order, unless a reset skips it, or retention has deleted it and a member is told so; a hold keeps retention from doing that.',
  'group-checkpoints-never-regress':
    'A checkpoint of a consumer group that was acknowledged or read goes back only by a reset.',
  'one-owner-a-shard':
    'A generation of a shard is given to one member of a group, and its commits are refused once a later generation was given out or a reset was acknowledged.',
  'fences-hold':
    'Once a fencing token or a producer epoch is in force, no earlier one stores a record; and nobody is locked out who has no successor.',
  'labels-are-kept':
    'A record is read with the labels that it was appended with, whether its reader accepts their codec or gets them as attributes.',
  'leader-commits-its-own-term':
    'A leader commits by counting only entries of its own term (Raft 5.4.2): one of an older term may still be replaced, although a majority has it.',
  'leader-completeness': 'A new leader has every entry that was committed in an earlier term.',
  linearizability:
    'There is an order of all operations on a stream, compatible with their times, that explains every answer clients got.',
  'log-matching': 'Entries of equal LSN and term are equal, and so are all entries before them.',
  'loss-is-told':
    'A partition that has lost most of its disks elects nobody and acknowledges nothing, and a node whose log is damaged before its end does not start with it: nobody answers as if nothing were missing.',
  'memory-is-bounded':
    "Proposals, reads that wait, held writes, unflushed state, the log's queue and cache, messages under way or waiting for a connection, and scheduled events keep to the limits of their node.",
  'no-stale-reads': 'A linearizable read shows everything that was acknowledged before it began.',
  'nothing-acknowledged-is-lost':
    'Every acknowledged record is found at the end, unless retention or deletion has taken it.',
  'nothing-is-invented': 'Every record that is read was appended by some client.',
  'nothing-is-left-of-imports': 'A replica that is up to date keeps nothing of an import beside its state store.',
  'needed-chunks-stay':
    'Nothing is deleted of the newest archived snapshot: neither its manifest nor a chunk that it names.',
  'nothing-is-there-twice': 'A record is stored once, however often its append was repeated.',
  'one-configuration-change-at-a-time':
    'A leader proposes a configuration change only when the one before it is applied.',
  'one-leader-a-term': 'No two replicas of a group lead in one term.',
  'one-vote-a-term': 'A replica votes for one candidate a term.',
  'page-walks-return-each-record-once': 'Reading a stream page by page gives each record exactly once.',
  'persisted-never-regresses': 'The LSN up to which a state store survives a power loss never goes back.',
  'promises-are-durable':
    'A vote, or an acknowledgement of entries, leaves a replica only when what it promises is synced on its disk: after a power loss the replica would not know of it any more.',
  'quiet-followers-have-a-leader':
    'A follower stays quiet only while the replica that it takes for its leader leads, on a node that gives signs of life.',
  'quiet-groups-are-at-rest': 'A leader falls quiet only when every member holds all of its log, and all is committed.',
  'reads-reflect-their-bound': 'A replica that answers a read for an LSN shows everything that is stored up to it.',
  'records-are-exported-once':
    'No record is in two objects of an export, and after a flush each is in one, or in a reported gap. With a hold there is no gap.',
  'rule-1': 'On every replica persisted ≤ applied ≤ commit, and applied ≤ durable.',
  'sound-data-is-accepted': 'A node whose disk was not damaged starts.',
  'successive-quorums-intersect':
    'Any majority under one configuration has a replica in common with any majority under the next.',
  'snapshots-are-seen-whole':
    'A replica says that its node sees a snapshot only when all its chunks were there, at the place that the node sees.',
  'streams-keep-their-own-time':
    "An append has its leader's time, or that of its own stream's last append if that is later; no record is later than a reset that followed it.",
  'term-never-regresses': 'The term of a replica never goes back.',
  'topics-are-whole':
    'A topic has every shard that it counts, each with its acknowledged records, and never fewer than before; no shard of a deleted topic comes back in a new one.',
  'index-stays-as-switched':
    'The search index of every shard of a topic is on or off as it was last switched, also after a change of retention.',
  'trim-within-safe-point':
    'A replica trims its log no further than its own persisted LSN, nor, in a cluster, than the archived LSN.',
  'trims-where-all-voters-see-the-repository':
    'A group trims its log only when the nodes of all its voters have seen the repository that its snapshots are in.',
  'votes-go-to-complete-logs':
    'A replica votes only for a candidate whose log is at least as up to date as its own (Raft 5.4.1).',
  'builds-support-the-feature-level':
    "The cluster's feature level never goes back, and the build of every member supports it.",
  'deleted-replicas-never-return':
    'A replica that its node has deleted is never started again under its id: it would answer for votes and entries that it has forgotten.',
  'one-node-a-replica-id': 'A replica id of a partition is given out once, and stays with the node that got it.',
  'one-owner-of-an-incarnation':
    'No two nodes ever have the same incarnation, and one that was retired never comes back.',
  'one-replica-of-a-group-moves':
    'At most one voter of a partition comes (to a single one, two) and one goes at a time, besides those that a lost disk has taken.',
  'one-table-a-version': "All nodes that show the cluster's table of a version show the same.",
  'placement-keeps-majorities':
    'Placement leaves every group its majority: a replica is deleted only when its group has let it go, and a new configuration has a majority of replicas that still have their data.',
  'removed-nodes-hold-nothing':
    'No replica is placed on a node that was removed, and only a node that was removed or replaced is told so.',
} as const;

export type Invariant = keyof typeof invariants;
