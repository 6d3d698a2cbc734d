/** The invariants that the simulator checks, by name. docs/internals/simulator.md lists the names by subject. */
export const invariants = {
  'alerts-outlast-failovers':
    'The alert of a series neither resolves nor begins its `for` again while the series lasts. One that lasted for `for` fires, even if its ticks were missed. Every receiver hears that it fired, and then that it resolved.',
  'samples-have-no-gap-or-conflict':
    'Remote write gets a sample for every tick of a recording rule, unless a gap is reported. They come in order, one time has one value, and a vanished series is marked stale.',
  'matching-records-raise-alerts':
    'Every receiver gets alerts that count each matching record once, and then their resolution. A record from before its rule raises none.',
  'archived-is-restorable':
    "An archived snapshot is complete and intact in the repository, and matches the replicas' state and records at its LSN. Such a snapshot covers every trim.",
  'applied-never-regresses':
    'A replica applies entries in order. Its applied LSN decreases only when its store is reopened, and never below the persisted LSN.',
  assertion: 'No assertion in the server fails, and every exception is explained by an injected fault.',
  'campaigns-under-the-newest-configuration':
    'A replica starts an election only after it has applied every configuration change that it knows is committed. Otherwise it would count the wrong voters.',
  'campaigns-with-consent':
    "Only a voter starts an election, and only after a successful pre-vote or on its leader's request.",
  'checkpoints-match-records':
    'A client that takes over a producer reads a checkpoint that matches the stored records and includes every acknowledged change. The previous instance stores nothing after that.',
  'clients-are-answered-as-documented': 'A client gets only the errors that are documented for its situation.',
  'erased-bytes-are-gone':
    'From the moment an erasure is done, no file of a member and no object holds its records, also after a power loss. The same holds for the deleted topics and the expired records that it covers.',
  'revoked-tokens-are-refused':
    'A node that has confirmed a revocation neither accepts the token nor keeps its calls open. After security.cutOffMs no node does.',
  'valid-tokens-are-not-denied': 'No node calls a token invalid between its creation and its revocation.',
  'confirmed-ingest-rules-hold':
    'A node that has confirmed ingest rules never offers older rules or none, even after a restart.',
  'erased-records-are-hidden': 'No read that begins after an erasure has returned gets any content of its records.',
  'searches-find-each-record-once':
    'A search of a shard finds each record of its range once, whichever replicas answer, fail or miss their shares.',
  'erasure-changes-no-other-record':
    'A record that no erasure names is read as it was sent. A repeat of a batch with erased records gets its first answer.',
  'histories-are-decided': 'The linearizability search finishes within its step limit.',
  'installs-what-was-committed': "An installed snapshot ends at a committed entry above the replica's commit LSN.",
  'commit-never-regresses': 'An entry that a replica knows is committed stays committed.',
  'committed-is-on-a-durable-quorum':
    'An entry is committed only after a majority of the voters has synced it. A joint configuration needs a majority of both sets.',
  'committed-never-changes':
    'Two replicas never commit different entries at one LSN. A replica never replaces a committed entry that it acknowledged, even before it learns of the commit.',
  'content-never-changes': 'Two reads of one position return the same record.',
  'damage-is-told':
    'A corrupt record is neither served nor skipped. The read fails, even if no replica has an intact copy.',
  'durable-is-durable':
    'After a restart, a replica has its term, its vote and every entry that the WAL reported as synced. It has nothing that was never written.',
  'elected-by-a-quorum':
    'A replica leads only after a majority of the voters has durably voted for it in that term. A joint configuration needs a majority of both sets.',
  'equal-lsn-equal-content':
    'Replicas at the same applied LSN hold the same entries and records, whether they applied them or installed a snapshot.',
  'equal-lsn-equal-state': 'Replicas at the same applied LSN have the same state and configuration.',
  'every-record-reaches-the-group':
    'A consumer group gets every record of a shard in order, unless a reset skips it, or retention deletes it and a member is told. With a hold, nothing is lost. No member goes on from one history into another.',
  'group-checkpoints-never-regress': "A group's checkpoint that was acknowledged or read goes back only by a reset.",
  'one-owner-a-shard':
    'A generation of a shard is given to one member. Its commits are refused once a later generation was given out or a reset was acknowledged.',
  'fences-hold':
    'Once a fencing token or producer epoch is in force, no earlier one stores a record. A writer without a successor is never fenced.',
  'nodes-add-no-duplicate':
    'An append with an id is stored once, however often and to whichever leader it is sent. So are samples, the changes of alerts, and audit events whose receipts have not expired.',
  'labels-are-kept':
    'A record is read with the labels that it was appended with, either in the labels codec or as attributes.',
  'leader-commits-its-own-term': 'A leader counts replicas only to commit entries of its own term (Raft 5.4.2).',
  'leader-completeness': 'A new leader has every entry that was committed in an earlier term.',
  linearizability:
    "Some order of a stream's operations is consistent with their real-time order and with every response.",
  'replicated-states-are-linearizable':
    "Some order of the operations on a key of the example's store is consistent with their real-time order and with every response.",
  'trims-leave-a-snapshot':
    'An intact snapshot of a replicated state covers every record that its instances have deleted.',
  'log-matching': 'Entries with the same LSN and term are equal, and so are all entries before them.',
  'loss-is-told':
    'A partition that lost a majority of its disks elects no leader and acknowledges nothing. A node whose WAL is corrupt before the tail does not start.',
  'memory-is-bounded':
    "Proposals, waiting reads, held writes, unflushed state, the WAL's queue and cache, queued and in-flight messages, and scheduled events stay within the node's limits.",
  'no-stale-reads': 'A linearizable read includes everything that was acknowledged before it began.',
  'nothing-acknowledged-is-lost':
    'Every acknowledged record is present at the end, unless retention or a deletion removed it.',
  'nothing-is-invented': 'Every record that is read was appended by a client.',
  'nothing-is-left-of-imports': 'An up-to-date replica keeps no temporary files from a snapshot install.',
  'needed-chunks-stay': 'The manifest and chunks of the newest archived snapshot are never deleted.',
  'nothing-is-there-twice': 'A record is stored once, however often its append is retried.',
  'one-configuration-change-at-a-time':
    'A leader proposes a configuration change only after it has applied the previous one.',
  'one-leader-a-term': 'A group has at most one leader per term.',
  'one-vote-a-term': 'A replica votes for at most one candidate per term.',
  'page-walks-return-each-record-once': 'Reading a stream page by page returns each record exactly once.',
  'persisted-never-regresses': "A state store's persisted LSN never decreases.",
  'promises-are-durable': 'A replica sends a vote or acknowledges entries only after it has synced them.',
  'quiet-followers-have-a-leader':
    "A follower stays quiesced only while its presumed leader still leads and that leader's node sends heartbeats.",
  'quiet-groups-are-at-rest': 'A leader quiesces only when its whole log is committed and every member has it.',
  'reads-reflect-their-bound': 'A read with a minimum LSN includes everything up to that LSN.',
  'records-are-exported-once':
    'No record is in two objects of an export. After a flush each is in one, or in a reported gap. With a hold there is no gap.',
  'lsn-order': 'On every replica, persisted ≤ applied ≤ commit, and applied ≤ durable (safety rule "LSN order").',
  'sound-data-is-accepted': 'A node with an intact disk starts.',
  'successive-quorums-intersect': 'Every majority of one configuration overlaps every majority of the next.',
  'snapshots-are-seen-whole':
    "A replica reports that its node can read a snapshot only if all chunks were in that node's repository.",
  'one-setting-deletes-nothing':
    "One node's settings give no new topic a shorter retention than the other nodes would, and delete no topic.",
  'sound-clocks-are-not-outvoted':
    'While most clocks are right, no node whose clock is right takes it for wrong (rule 23).',
  'time-is-the-majoritys':
    "One wrong clock expires no record. It dates none either, unless no running node knows the majority's time (rule 23).",
  'streams-keep-their-own-time':
    "An append's time is the later of the leader's time and the stream's last append time. No record's time exceeds that of a later time reset.",
  'term-never-regresses': "A replica's term never decreases.",
  'topics-are-whole':
    'Every shard that a topic counts exists and has its acknowledged records. The count is at least what its creator asked for, and never decreases. A new topic never inherits a shard of a deleted one. A deleted topic cannot be read until its recovery has put all records back.',
  'keyed-topics-do-not-grow':
    'After a keyed append was acknowledged, an automatic topic gets no further shard unasked.',
  'lines-are-stored-once':
    'Each line of an agent is in exactly one shard of its topic, although the agent moves between shards, is killed, and has rivals.',
  'index-stays-as-switched':
    'Every shard of a topic keeps the last setting of the search index switch, also after a retention change.',
  'trim-within-safe-point':
    'A replica never trims beyond its persisted LSN. In a cluster, it also never trims beyond the archived LSN.',
  'trims-where-all-voters-see-the-repository':
    "A group trims only after every voter's node has verified access to the group's repository.",
  'votes-go-to-complete-logs':
    'A replica votes only for a candidate whose log is at least as up to date as its own (Raft 5.4.1).',
  'sealing-changes-no-answer':
    'Appends, repeats, retention and reads are answered as by a server that never seals (rule 11).',
  'archived-segments-are-whole':
    'An archived snapshot names exactly the segments of its state. Each is whole in the repository, and was uploaded once (rule 12).',
  'apply-needs-no-segment':
    'Apply touches no file and no object store, and answers alike on all replicas, whatever each has released. The hashed state has every descriptor (rule 13).',
  'merges-stand-for-their-parts':
    'A merged segment replaces exactly those that it was made from, on every replica, and has their seqs, bytes and times (rule 11).',
  'merges-are-few': 'Under the same settings, no byte is merged more than seven times (rule 16).',
  'segments-go-through-the-log':
    "A replica deletes a segment's file only after it has persisted the entry that aborted or retired the segment (rule 14).",
  'needed-segments-stay':
    "A segment's object is deleted only when no kept snapshot names it and, unless it is purged, the grace period is over (rule 14).",
  'replicas-read-their-own-disks':
    'A replica has every retained record in its store, or in a synced file of its own, unless the stream has had local limits and the segment was archived or is remote in a confirmed snapshot that the replica has installed, or an erasure has rewritten it (rule 15).',
  'files-go-only-when-asked':
    "A replica evicts the file of a live segment only if it is beyond the stream's local limits (rule 15).",
  'files-go-only-when-archived':
    'A replica evicts a file only if an archived snapshot names the segment, and the replica has read its object and found it sound (rule 15).',
  'segments-keep-a-copy':
    'No server deletes the last sound copy of a live segment, and no snapshot calls a sound one missing.',
  'only-the-pinned-repository-counts':
    'A cluster archives nothing in another repository and trims nothing for its sake, until an operator adopts it. Its status names the mismatch (rule 17).',
  'files-go-with-the-proof-of-a-trim':
    "A replica evicts a file only if the cluster's own repository and history have the segment, and every voter's node has seen it there (rule 17).",
  'no-votes-from-the-past':
    'A replica on a disk that a running peer knows to be old neither votes nor acknowledges (rule 21).',
  'sound-disks-are-trusted': 'No crash, power loss or other fault makes a node take its disk for an old one (rule 21).',
  'committed-entries-are-kept':
    'A node that returns with records which the majority has lost keeps them all, and the status names it (rule 22).',
  'a-position-names-one-record':
    'Once a cluster knows that it went back, no position of the lost history is valid where it has another record (rule 27).',
  'archives-have-one-history':
    "After a flush, an export's files have every record of its cluster's history, and no other in its place. It stops only where another copy has used its epoch (rule 27).",
  'states-follow-one-history':
    'A replicated state answers with, and stores, only what a prefix of one history gives. An answer has all that its cluster had acknowledged (rule 27).',
  'one-history-a-prefix':
    'The confirmed snapshots under a prefix are of one history. A copy that is out of date changes nothing there, only a cluster with a copy reports one, and a restore does not choose (rule 18).',
  'damage-costs-only-its-records':
    'A record is lost only if all its copies were destroyed. A restore takes the newest snapshot that is whole apart from segments (rule 19).',
  'losses-are-named':
    'The status reports records that cannot be read. A command or the status names the seqs of every lost record (rule 19).',
  'nothing-else-is-destroyed':
    'A partition keeps its older snapshots unless an erasure has a match in it, and only the records of an erasure are emptied (rule 20).',
  'sealed-is-on-a-durable-quorum': 'A segment is sealed only after a majority of the voters has synced its file.',
  'builds-support-the-feature-level': "The cluster's feature level never decreases, and every member supports it.",
  'deleted-replicas-never-return':
    'A deleted replica never restarts under its old id, because it has forgotten its votes and entries.',
  'elections-have-a-cause':
    'A replica campaigns against a leader only on its request, or soon after a fault. A full or slow link is no fault.',
  'connections-break-for-a-cause': 'A peer connection breaks only soon after a fault. A full or slow link is no fault.',
  'catching-up-advances':
    'A replica that lacks committed entries keeps receiving some, or parts of a snapshot, however full its links are.',
  'unfit-nodes-hand-over':
    'A node with a defect notices it and stops leading, while the other nodes are well (rule 25).',
  'fitness-does-not-flap': 'A node that was found unfit does not count as fit while its defect lasts (rule 25).',
  'sound-nodes-stay-fit':
    'A node is slow, unreachable or without its repository only after such a fault of its own (rule 25).',
  'steady-load-moves-few-leaders':
    'Under a steady load, no partition changes its leader more than twice, nor all more than once on average.',
  'leaders-follow-the-load': "In the end, no single transfer could take more than a quarter of a node's load away.",
  'only-the-receiver-answers': 'A call between nodes is answered only by the node that it is meant for (rule 24).',
  'clones-leave-the-original-alone':
    'A clone with addresses of its own connects to no address of its original, on any port (rule 24).',
  'one-node-a-replica-id': "A partition's replica id is assigned once and stays with one node.",
  'one-owner-of-an-incarnation': 'No two nodes share an incarnation, and a retired incarnation never returns.',
  'one-replica-of-a-group-moves':
    'At most one voter of a partition is joining and one is leaving, apart from those of a lost disk. Two may join a group with one voter.',
  'one-table-a-version': 'All nodes report the same cluster metadata for the same version.',
  'placement-keeps-majorities':
    'A replica is deleted only after its group has removed it, unless its disk is damaged, it has handed over for that, and the others are a majority that has every committed entry. In a new configuration, a majority of the replicas still has its data.',
  'removed-nodes-hold-nothing':
    'No replica is placed on a removed node. A node is told that it was removed or replaced only if it was.',
} as const;

export type Invariant = keyof typeof invariants;
