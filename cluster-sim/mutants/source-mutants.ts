/** Deliberate bugs in the server's own logic, as patches that are applied to src/ while it is bundled (cli/bundle.ts). */
import { accessMutants } from './access-mutants.js';
import { stateMutants } from './state-mutants.js';
import { alertMutants } from './alert-mutants.js';
import { clockMutants } from './clock-mutants.js';
import { fitnessMutants } from './fitness-mutants.js';
import { growthMutants } from './growth-mutants.js';
import { linkMutants } from './link-mutants.js';
import { after, before, remove, replace, type Patch } from './patches.js';
import { sealingMutants } from './sealing-mutants.js';
import { erasureMutants } from './erasure-mutants.js';
import { mergingMutants } from './merging-mutants.js';
import { operatorMutants } from './operator-mutants.js';
import { tieringMutants } from './tiering-mutants.js';

const leader = 'src/core/raft/leader.ts';
const protocol = 'src/core/raft/protocol.ts';
const core = 'src/core/raft/raft.ts';
const log = 'src/core/raft/raft-log.ts';
const tracker = 'src/core/raft/tracker.ts';
const append = 'src/core/streams/commands/append.ts';
const judgeProducer = 'src/core/streams/commands/judge-producer.ts';
const tally = 'return jointVote(this.#conf.voters, this.#conf.votersOutgoing, this.#voteOf);';
const exportSteps = 'src/services/export/shard/steps.ts';
/** The store's claims and index would make up for a bug in the table's steps. */
const withoutClaims = [
  replace(
    'src/services/export/locations/claims.ts',
    'await store.putIfAbsent(name,',
    "await Promise.resolve('created', name,",
  ),
  replace(exportSteps, 'hasEntries ?', 'false ?'),
];

export const sourceMutants = {
  'vote-before-durable': {
    description: 'answers a vote before it is persisted',
    patches: [
      replace(
        'src/core/raft/messages.ts',
        'this.#sendAfterDurable({ type, from: this.#from, to, term, rejected });',
        'this.#send({ type, from: this.#from, to, term, rejected });',
      ),
    ],
  },
  'leader-counts-itself-at-send': {
    description: 'a leader counts its own entries when they are handed to the WAL, not when they are synced',
    patches: [
      after(
        core,
        'this.#durability.submitted(write);',
        "if (this.#state.role === 'leader') this.#protocol.leader.onOwnDurable(write);",
      ),
    ],
  },
  'drop-current-term-check': {
    description: 'a leader commits entries of older terms by counting replicas',
    patches: [remove(leader, 'if (log.termAt(quorumLsn) !== term) return false;')],
  },
  'read-before-term-commit': {
    description: 'ReadIndex does not wait for the first commit of the term',
    patches: [replace(leader, 'if (log.commit < this.#termStart) {', 'if (false) {')],
  },
  'ignore-lease-drift-bound': {
    description: 'a lease lasts a whole election timeout of the leader, however fast other clocks run',
    patches: [before('src/core/raft/raft-state.ts', 'return leaseTicksFor(', 'return this.options.electionTicks;')],
  },
  'conf-change-before-current-term-commit': {
    description: 'a new leader proposes a configuration change while an inherited one may be pending',
    patches: [replace(leader, 'this.#pendingConfLsn = log.lastLsn;', 'this.#pendingConfLsn = 0;')],
  },
  'removed-leader-counts-itself': {
    description: 'a leader that was removed goes on and adds itself to the quorum',
    patches: [
      after(core, 'if (isVoter(conf, id)) {', 'tracker.extraCopy = undefined;'),
      before(
        core,
        "} else if (this.#state.role !== 'leader' || (options.stepDownOnRemoval ?? true)) {",
        "} else if (this.#state.role === 'leader') { tracker.extraCopy = () => log.durable;",
      ),
      remove(leader, "if (this.#state.tracker.get(this.#state.id) === undefined) return 'removed';"),
      after(
        leader,
        'onOwnDurable(write: PendingWrite): void {',
        `if (this.#state.tracker.extraCopy && !this.#state.tracker.get(this.#state.id))
           for (const _ of write.ownAppends) this.advanceCommit();`,
      ),
      after(
        tracker,
        'committed(): number {',
        `if (this.extraCopy) {
           const copies = [...this.#conf.voters.map(this.#matchOf), this.extraCopy()].sort((a, b) => b - a);
           return copies[Math.floor(this.#conf.voters.length / 2)];
         }`,
      ),
    ],
  },
  'accept-stale-append': {
    description: 'an append below the commit LSN is written, and the commit LSN follows it down',
    patches: [
      replace(protocol, 'if (previousLsn < log.commit) {', 'if (false) {'),
      before(
        log,
        'if (!this.matches(previousLsn, previousTerm)) return undefined;',
        'if (previousLsn >= this.#commit || previousLsn < this.firstLsn - 1)',
      ),
      remove(log, 'if (entry.lsn <= this.#lastLsn && this.matches(entry.lsn, entry.term)) continue;'),
      replace(log, 'entry.lsn > this.#commit,', 'true,'),
      replace(
        log,
        'this.commitTo(leaderCommit < lastNew ? leaderCommit : lastNew);',
        'this.#commit = Math.min(leaderCommit, lastNew);',
      ),
    ],
  },
  'accept-append-below-snapshot': {
    description:
      'an append from before a snapshot counts as if the log still reached so far, and the commit LSN follows it down',
    patches: [
      after(log, 'export class RaftLog {', 'commitDownTo(lsn) { this.#commit = Math.min(this.#commit, lsn); }'),
      after(
        protocol,
        'if (previousLsn < log.commit) {',
        'if (previousLsn + 1 < log.firstLsn) log.commitDownTo(Math.min(commit, previousLsn + entries.length));',
      ),
    ],
  },
  'campaign-with-unapplied-conf-change': {
    description: 'campaigns under a configuration that a committed entry already replaced',
    patches: [remove(protocol, 'if (log.hasUnappliedConfChange) return;')],
  },
  'quiet-although-a-follower-lags': {
    description: 'a group falls quiet although a follower does not hold all of the log',
    patches: [
      before('src/core/raft/quiet.ts', 'if (replica === id) continue;', 'if (lags(state, progress)) continue;'),
      after(
        leader,
        'progress.quietRound < fromRound',
        "&& progress.state === 'replicate' && progress.match === this.#state.log.lastLsn",
      ),
    ],
  },
  'quiet-under-a-dead-leader': {
    description: "followers stay quiet when nothing is heard of their leader's node any more",
    patches: [before(core, 'this.#protocol.wake(isLeader || isSilent(leader) ? ticks : 0);', 'if (!isLeader) return;')],
  },
  'epoch-is-never-withdrawn': {
    description:
      'a node goes on giving the same sign of life when a replica that others are quiet under cannot lead any more',
    patches: [remove('src/core/partition/manager/node-heartbeats.ts', 'this.#epoch += 1;')],
  },
  'ignore-durability-term': {
    description: 'a durability report counts although the log was overwritten in a later term',
    patches: [
      before(
        core,
        'if (write.term !== this.#state.term) continue;',
        'if (write.term !== this.#state.term) log.durableTo(Math.min(write.lastLsn, log.lastLsn));',
      ),
    ],
  },
  'replicas-move-at-once': {
    description: 'a second replica of a partition is moved before the first one has arrived',
    patches: [
      replace(
        'src/core/metadata/commands/set-placement.ts',
        'progressRefusal(partition, edit, context);',
        'undefined;',
      ),
    ],
  },
  'joint-election-by-new-voters': {
    description: 'under a joint configuration, the votes of the incoming voters alone elect',
    patches: [replace(tracker, tally, 'return jointVote(this.#conf.voters, [], this.#voteOf);')],
  },
  'joint-election-by-all-voters': {
    description: 'under a joint configuration, one majority of both sets together elects',
    patches: [replace(tracker, tally, 'return jointVote(this.voters(), [], this.#voteOf);')],
  },
  'vote-for-a-shorter-log': {
    description: 'a voter compares only the last term of a candidate, not its last LSN',
    patches: [
      replace(protocol, '!log.isUpToDate(message.lastTerm, message.lastLsn)', 'message.lastTerm < log.lastTerm'),
    ],
  },
  'campaign-without-pre-vote': {
    description: 'a replica raises its term without asking first',
    patches: [replace(protocol, "const preVote = kind === 'pre-vote';", 'const preVote = false;')],
  },
  'fencing-token-is-optional': {
    description: 'an append that names no fencing token passes the fence',
    patches: [
      replace('src/core/streams/commands/apply-context.ts', "fencingToken = ''", 'fencingToken = stream.fencingToken'),
    ],
  },
  'fencing-token-replaced-blindly': {
    description: 'a fencing token is replaced although it is not the expected one',
    patches: [remove('src/core/streams/commands/update-stream.ts', 'return fencingMismatch(stream);')],
  },
  'fenced-producer-appends': {
    description: 'a producer of a lower epoch is let through when its record number is the next one',
    patches: [after(judgeProducer, 'position.epoch < producer.epoch', '&& position.firstRecordNumber !== nextNumber')],
  },
  'other-content-is-a-repeat': {
    description: 'other records under stored numbers are acknowledged as a repeat',
    patches: [
      replace(
        judgeProducer,
        'stored.contentCrc !== command.contentCrc || stored.uncompressedBytes !== command.uncompressedBytes',
        'false',
      ),
    ],
  },
  'labels-of-the-first-record': {
    description: 'a batch that is cut for a reader of labels gives every record with labels the first label set',
    patches: [replace('src/lib/records/windows.ts', 'index, number)', 'index, Math.min(number, 1))')],
  },
  'labels-left-out-for-old-readers': {
    description: 'a whole batch with labels is only decompressed for a reader that does not accept its codec',
    patches: [remove('src/core/streams/read/slice-cutter.ts', 'records.codec !== Codec.zstdLabels && ')],
  },
  'position-before-producer': {
    description: 'the expected position is judged before the producer, so a conditional append is no repeat',
    patches: [
      after(append, "verdict.type === 'decided'", '&& (command.expectedNextSeq ?? stream.nextSeq) === stream.nextSeq'),
    ],
  },
  'time-spreads-over-the-partition': {
    description: 'an append takes the latest time of any stream of its partition',
    patches: [replace('src/core/streams/commands/entry-time.ts', 'timeMs < setClockMsMin', 'true')],
  },
  'time-reset-skips-stored-records': {
    description: 'a search by time goes by the times that batches were stored with, although they were set back',
    patches: [
      replace(
        'src/core/streams/read/batch-search.ts',
        'appendTimeOf(stream, batch.firstSeq, batch.appendTimeMs) >= timeMs',
        'batch.appendTimeMs >= timeMs',
      ),
    ],
  },
  'append-time-goes-back': {
    description: "entries take their leader's time, also when it is behind that of the entry before",
    patches: [
      replace(
        'src/core/streams/commands/entry-time.ts',
        'Math.max(this.#floorMs(stamped), stamped.timeMs)',
        'stamped.timeMs',
      ),
    ],
  },
  'shards-counted-before-they-exist': {
    description: 'a topic counts its new shards as soon as it plans them',
    patches: [
      after(
        'src/server/api/topics/topic-changes.ts',
        '{ plannedShards: Math.max(plannedShards, shards)',
        ', shardCount: shards',
      ),
    ],
  },
  'topic-shown-before-it-is-whole': {
    description: 'a new topic counts its first shard at once',
    patches: [replace('src/server/api/topics/topic-changes.ts', 'this.#isAtSixthLevel ? 0 : 1', '1')],
  },
  'retention-switches-the-index-on': {
    description: 'an update that says nothing of the search index switches it on',
    patches: [
      after(
        'src/core/streams/commands/stream-config.ts',
        'topicSettingNames, (name) => change[name] ?? ',
        "(name === 'indexDisabled' ? false : undefined) ?? ",
      ),
    ],
  },
  'repeat-changes-the-checkpoint': {
    description: 'a change without records that is sent again puts its entries over newer ones',
    patches: [
      before(
        'src/core/streams/commands/update-producer.ts',
        'return { ...done, repeated: true };',
        'changeCheckpoint(stream.id, producer, { ...change, version: producer.checkpoint.version + 1 }, context);',
      ),
    ],
  },
  'lost-lease-commits': {
    description: "a member's commit counts although its lease has ended",
    patches: [
      after('src/services/groups/commits.ts', 'lease !== undefined && isFenced(draft, stream, lease)', '&& false'),
    ],
  },
  'kafka-consumer-commits-any-shard': {
    description: "a Kafka consumer's commit counts although its lease has ended",
    patches: [
      after('src/services/groups/commits.ts', 'commit.mayCommit?.(draft, stream, shard) === false', '&& false'),
    ],
  },
  'old-commit-moves-the-checkpoint': {
    description: "a member's commit that was overtaken puts the checkpoint back",
    patches: [remove('src/services/groups/commits.ts', 'if (lease !== undefined && goesBack) return;')],
  },
  'new-shard-starts-at-its-end': {
    description: 'a group that started at the newest records does so too in a shard that its topic gains',
    patches: [remove('src/services/groups/shards/positions.ts', 'if (isNewShard) return 0;')],
  },
  'record-in-hand-is-committed': {
    description: 'a consumer commits a record before its loop is done with it',
    patches: [
      after(
        'src/client/consume/lease.ts',
        'this.deliveredSeq = record.seq + 1;',
        'this.processedSeq = this.deliveredSeq;',
      ),
    ],
  },
  'export-forgets-its-intent': {
    description: 'a writer cuts a new file although the intent of another is stored',
    patches: [after(exportSteps, 'progress.intent !== undefined && !isRecovering', '&& false'), ...withoutClaims],
  },
  'export-step-is-not-compared': {
    description: 'a step of an export is stored although another writer has taken one since',
    patches: [
      replace(
        'src/services/export/control/export-table.ts',
        'state.progress.revision !== shardStateOf(table, definition, stream).progress.revision + 1',
        'false',
      ),
      ...withoutClaims,
    ],
  },
  'any-receiver-answers': {
    description: 'a node answers a gRPC call that names another node',
    patches: [replace('src/lib/proto/receiver-headers.ts', 'named[part] !== actual[part]', 'false')],
  },
  'own-settings-delete': {
    description: 'a node goes by its own settings although another one deletes less',
    patches: [
      replace('src/server/cluster/settings/compared-settings.ts', 'value === undefined ? agreed', 'true ? agreed'),
    ],
  },
  'export-holds-nothing': {
    description: 'retention does not wait for exports',
    patches: [remove('src/services/groups/holds.ts', ', ...entries.exportGroups')],
  },
  ...accessMutants,
  ...stateMutants,
  ...alertMutants,
  ...clockMutants,
  ...fitnessMutants,
  ...growthMutants,
  ...linkMutants,
  ...sealingMutants,
  ...tieringMutants,
  ...erasureMutants,
  ...mergingMutants,
  ...operatorMutants,
} satisfies Record<string, { readonly description: string; readonly patches: readonly Patch[] }>;

export type SourceMutant = keyof typeof sourceMutants;

export function isSourceMutant(name: string | undefined): name is SourceMutant {
  return name !== undefined && Object.hasOwn(sourceMutants, name);
}
