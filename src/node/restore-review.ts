/** Reads the streams, groups and exports that a restore's snapshots hold, and says where they do not fit together. */
import { restoredHoldBytes } from '../core/retention/retention-task.js';
import { isLogboomError } from '../lib/base/errors.js';
import { isUnlisted, shardIndexOf, shardName, systemStreams, topicOfStream } from '../lib/base/shards.js';
import { unlessUnusable, type PartitionArchive, type SnapshotRepository } from '../core/snapshot/index.js';
import type { StreamView } from '../core/streams/index.js';
import { formatBytes, plural } from '../lib/base/format.js';
import { editsOf } from '../server/api/for-node.js';
import { topicIdsOf } from '../server/api/index.js';
import type { Configuration } from '../server/config/index.js';
import { prefixOf, type PlannedSnapshot, type RestorePlan } from '../server/restore/plan.js';
import { readSnapshotStreams } from '../server/restore/snapshot-reader.js';
import { exportDefinitionsOf } from '../services/export/control/export-table.js';
import { seqIn } from '../services/groups/shards/positions.js';
import { GroupEntries, topicsOfGroup, type GroupTableValue } from '../services/groups/table/group-entries.js';

/** A snapshot that cannot be read is a notice too: it must not keep a node from restoring the others. */
export async function reviewRestore(
  repositoryOf: (snapshot?: PlannedSnapshot) => SnapshotRepository,
  plan: RestorePlan,
  { retention }: Configuration,
  signal: AbortSignal,
): Promise<RestoreNotice[]> {
  const streams = new Map<string, RestoredStream>();
  const groups = new GroupEntries();
  const erasedLater: string[] = [];
  for (const { id: partition, snapshot, skipped } of plan.partitions) {
    if (snapshot === undefined) continue;
    try {
      const archive = repositoryOf(snapshot).partition(prefixOf(plan, snapshot), partition);
      const found = await readSnapshotStreams(archive, await archive.read(snapshot.manifest, { signal }), signal);
      for (const stream of found.streams) streams.set(stream.name, { ...stream, partition });
      const table = found.streams.find(({ name }) => name === systemStreams.groups);
      if (table !== undefined) await replay(found.payloadsOf(table), groups);
      if (plan.beforeUnixMs !== undefined || skipped.length > 0)
        erasedLater.push(
          ...(await erasedAfter(repositoryOf().partition(plan.sourceClusterId, partition), snapshot, signal)),
        );
    } catch (error) {
      if (!isLogboomError(error) || signal.aborted) throw error;
      return [unexamined(partition, error.message)];
    }
  }
  const retentionResumesMs = retention.afterRestoreMs === 0 ? undefined : plan.createdUnixMs + retention.afterRestoreMs;
  return noticesOf({
    streams,
    groups,
    erasedLater,
    partitions: plan.partitions.map(({ id }) => id),
    retentionResumesMs,
  });
}

/** A finished erasure has deleted all snapshots before it. An unfinished one shows in the newest snapshot. */
async function erasedAfter(
  archive: PartitionArchive,
  { lsn }: PlannedSnapshot,
  signal: AbortSignal,
): Promise<string[]> {
  for (const { name } of await archive.candidates(lsn, { signal })) {
    const manifest = await archive.read(name, { signal }).catch(unlessUnusable);
    const newest = manifest && (await readSnapshotStreams(archive, manifest, signal).catch(unlessUnusable));
    if (newest === undefined) continue;
    return newest.streams.filter(({ erasures }) => erasures.lastLsn > lsn).map((stream) => stream.name);
  }
  return [];
}

async function replay(payloads: AsyncIterable<Uint8Array>, groups: GroupEntries): Promise<void> {
  for await (const payload of payloads) {
    for (const [key, value] of editsOf<GroupTableValue>(payload)) {
      if (value === undefined) groups.delete(key);
      else groups.set(key, value);
    }
  }
}

/**
 * Each partition is restored as of its own snapshot, and the world outside is not restored at all. These are the cases in which
 * somebody would skip, repeat or lose records because of that. docs/operate/restore.md describes the codes.
 */
export interface RestoreNotice {
  readonly code:
    | 'SHARD_ORPHANED'
    | 'SHARD_MISSING'
    | 'TOPIC_LOST'
    | 'RETENTION_DELAYED'
    | 'GROUP_AHEAD_OF_TOPIC'
    | 'GROUP_AHEAD_OF_OUTPUT'
    | 'GROUP_ROLLED_BACK'
    | 'EXPORT_ROLLED_BACK'
    | 'ACCESS_ROLLED_BACK'
    | 'ERASURE_ROLLED_BACK'
    | 'NOT_EXAMINED';
  /** The name of the stream, topic, group or export, or the number of the partition. */
  readonly subject: string;
  readonly what: string;
  readonly action: string;
}

interface RestoredStream extends StreamView {
  readonly partition: number;
}

interface RestoredState {
  /** The key is the stream's name. */
  readonly streams: ReadonlyMap<string, RestoredStream>;
  readonly groups: GroupEntries;
  /** The streams in which records were erased after their restored snapshots. */
  readonly erasedLater?: readonly string[];
  readonly partitions: readonly number[];
  /** The time is undefined if retention does not wait. */
  readonly retentionResumesMs: number | undefined;
}

function noticesOf(state: RestoredState): RestoreNotice[] {
  const kinds = [
    orphanedShards,
    missingShards,
    lostTopics,
    delayedRetention,
    groupsAheadOfTopics,
    groupsAheadOfOutput,
    groupsThatRepeat,
    exportsThatRepeat,
    earlierAccess,
    undoneErasures,
  ];
  return kinds.flatMap((kind) => kind(state).sort((one, other) => (one.subject < other.subject ? -1 : 1)));
}

const unexamined = (partition: number, problem: string): RestoreNotice => ({
  code: 'NOT_EXAMINED',
  subject: String(partition),
  what: `topics, groups and exports were not examined, because the snapshot of partition ${partition} cannot be read: ${problem}`,
  action: 'Check the repository with `logboom snapshot verify`, and run this command again with --dry-run.',
});

const timeText = (timeMs: number): string => new Date(timeMs).toISOString();
/** A group's name may hold anything, and the commands are meant to be pasted into a shell. */
const shellWord = (name: string): string => (/^\w[\w./:@-]*$/.test(name) ? name : `'${name.replaceAll("'", "'\\''")}'`);
const recordsIn = ({ firstSeq, nextSeq }: StreamView): number => nextSeq - firstSeq;

function orphanedShards({ streams }: RestoredState): RestoreNotice[] {
  return [...streams.values()].flatMap((shard): RestoreNotice[] => {
    const topic = topicOfStream(shard.name);
    const index = shardIndexOf(shard.name);
    const first = streams.get(topic);
    if (index === 0 || recordsIn(shard) === 0) return [];
    const { shardCount = 1, plannedShards = 1, isDeleting = false } = first?.sharding ?? {};
    const isOwn = first !== undefined && topicIdsOf(first).includes(shard.sharding?.topicId ?? 0);
    // The cluster finishes a deletion, a creation and a growth that somebody has asked for.
    const expected = isDeleting || shardCount === 0 ? plannedShards : Math.max(shardCount, first?.askedShards ?? 0);
    if (isOwn && index < expected) return [];
    const has = `shard ${shard.name} has ${plural(recordsIn(shard), 'record')}`;
    const notice = { code: 'SHARD_ORPHANED', subject: shard.name } as const;
    const discard = `\`logboom stream delete '${shard.name}'\` discards them`;
    if (first !== undefined && !isDeleting && index < shardCount) {
      const whose = shard.createdMs < first.createdMs ? 'an earlier topic, which was deleted' : 'a later topic';
      const action =
        `They are read as part of topic ${topic}. Until that is updated, ${discard}, ` +
        `and \`logboom topic update ${topic} --shards ${shardCount}\` then creates the shard again, empty.`;
      return [{ ...notice, what: `${has} of ${whose}`, action }];
    }
    const command = `logboom topic ${first === undefined || isDeleting ? 'create' : 'update'} ${topic} --shards N`;
    const action =
      `\`${command}\`, with N at least ${index + 1}, takes the shard in with its records, under the topic's retention. ` +
      `Run it before agents start, or they send these lines again. If the topic was deleted on purpose, ${discard}.`;
    return [{ ...notice, what: `${has}, and belongs to no topic`, action }];
  });
}

function missingShards({ streams }: RestoredState): RestoreNotice[] {
  return [...streams.values()].flatMap(({ name, sharding }) => {
    const count = sharding === undefined || sharding.isDeleting ? 0 : sharding.shardCount;
    return Array.from({ length: count }, (_, index) => shardName(name, index))
      .filter((shard) => !streams.has(shard))
      .map((shard): RestoreNotice => ({
        code: 'SHARD_MISSING',
        subject: shard,
        what: `topic ${name} lacks shard ${shard}, whose records are lost`,
        action: `\`logboom topic update ${name} --shards ${count}\` creates it again, empty.`,
      }));
  });
}

function lostTopics({ streams, groups }: RestoredState): RestoreNotice[] {
  const used = [...groups.groupNames(), ...groups.exportGroups].flatMap((name) => topicsOfGroup(groups.group(name)));
  return [...new Set(used)]
    .filter((topic) => !streams.has(topic))
    .map((topic) => ({
      code: 'TOPIC_LOST',
      subject: topic,
      what: `topic ${topic}, which a group or an export reads, is not in its snapshot: it was created later, or deleted`,
      action: `If it is still needed, run \`logboom topic create ${topic}\` with its settings before its senders start. Agents send it again what their files hold.`,
    }));
}

/** No snapshot shows a hold or a longer retention that was set after it, so every topic with a limit is concerned. */
function delayedRetention({ streams, retentionResumesMs }: RestoredState): RestoreNotice[] {
  const limited = [...streams.values()].filter(
    (stream) =>
      !isUnlisted(stream) && recordsIn(stream) > 0 && stream.config.retentionAgeMs + stream.config.retentionBytes > 0,
  );
  const when =
    retentionResumesMs === undefined
      ? 'as soon as the nodes start, because retention.afterRestoreMs is 0'
      : `from ${timeText(retentionResumesMs)} on, or when a shard has received ${formatBytes(restoredHoldBytes)}`;
  return [...new Set(limited.map(({ name }) => topicOfStream(name)))].map((topic) => ({
    code: 'RETENTION_DELAYED',
    subject: topic,
    what: `retention deletes restored records of topic ${topic} ${when}`,
    action:
      'Holds, exports and changes of retention that were newer than the snapshots are lost. Make them again before then, ' +
      'with `logboom group hold`, `export create --adopt` and `topic update`.',
  }));
}

function groupsAheadOfTopics({ streams, groups }: RestoredState): RestoreNotice[] {
  return groups.groupNames().flatMap((group): RestoreNotice[] => {
    const ahead = [...groups.group(group).checkpoint].flatMap(([name, checkpoint]) => {
      const stream = streams.get(name);
      const seq = stream && seqIn(stream, checkpoint);
      if (stream === undefined || seq === undefined)
        return checkpoint.seq === 0 ? [] : [`records of ${name} that are lost or deleted with their stream`];
      return seq > stream.nextSeq ? [`${plural(seq - stream.nextSeq, 'record')} of ${name} that are lost`] : [];
    });
    if (ahead.length === 0) return [];
    const action =
      'It goes on with the next record that is appended, so it gets those that are sent again a second time. A Kafka consumer ' +
      'begins a stream that is created anew where auto.offset.reset says: set that to earliest.';
    return [
      {
        code: 'GROUP_AHEAD_OF_TOPIC',
        subject: group,
        what: `group ${group} had processed ${ahead.join(', ')}`,
        action,
      },
    ];
  });
}

/** A manifest's time is when its upload ended, so the last append is what tells up to when a snapshot is complete. */
function groupsAheadOfOutput({ streams, groups, partitions }: RestoredState): RestoreNotice[] {
  const completeMs = new Map(partitions.map((partition) => [partition, 0]));
  for (const { name, partition, createdMs, lastAppendMs } of streams.values()) {
    // The checkpoints are in this snapshot, and so is all that its partition got before them.
    const timeMs = name === systemStreams.groups ? Infinity : Math.max(createdMs, lastAppendMs);
    completeMs.set(partition, Math.max(completeMs.get(partition) ?? 0, timeMs));
  }
  return groups.groupNames().flatMap((group): RestoreNotice[] => {
    const commits = [...groups.group(group).checkpoint.values()].filter(({ seq }) => seq > 0);
    const committedMs = commits.reduce((latest, { timeMs }) => Math.max(latest, timeMs), 0);
    const older = partitions.filter((partition) => (completeMs.get(partition) ?? 0) < committedMs);
    if (older.length === 0) return [];
    const empty = older.filter((partition) => completeMs.get(partition) === 0);
    const filled = older.filter((partition) => !empty.includes(partition));
    const places = [
      filled.length > 0 ? `a topic in partition ${filled.join(', ')}, whose snapshot has no append that late` : [],
      empty.length > 0 ? `a topic that was created in partition ${empty.join(', ')} after its empty snapshot` : [],
    ].flat();
    const what =
      `group ${group} committed at ${timeText(committedMs)}. If it wrote to ${places.join(', or to ')}, ` +
      'that output may be lost, and would not be written again';
    const action =
      'If it writes to topics, find their last records with `logboom read TOPIC --last 1`. Before it starts, move it back to the ' +
      `input that they came from: \`logboom group reset ${shellWord(group)} --to-time TIME\`.`;
    return [{ code: 'GROUP_AHEAD_OF_OUTPUT', subject: group, what, action }];
  });
}

function groupsThatRepeat({ streams, groups }: RestoredState): RestoreNotice[] {
  return groups.groupNames().flatMap((group): RestoreNotice[] => {
    let waiting = 0;
    for (const [name, checkpoint] of groups.group(group).checkpoint) {
      const stream = streams.get(name);
      if (stream === undefined) continue;
      waiting += Math.max(0, stream.nextSeq - Math.max(stream.firstSeq, seqIn(stream, checkpoint) ?? 0));
    }
    if (waiting === 0) return [];
    const what = `group ${group} goes on with ${plural(waiting, 'restored record')}, which it may have processed after its snapshot`;
    const action = `If it must not repeat them, move it before it starts: \`logboom group reset ${shellWord(group)} --to-time TIME\`.`;
    return [{ code: 'GROUP_ROLLED_BACK', subject: group, what, action }];
  });
}

/** The files are newer than any snapshot, so only the running export can tell which of them are concerned. */
function exportsThatRepeat({ streams, groups }: RestoredState): RestoreNotice[] {
  return exportDefinitionsOf({ entries: groups }).map(({ name, topic, location }) => ({
    code: 'EXPORT_ROLLED_BACK',
    subject: name,
    what: `export ${name} keeps in ${location} the records of topic ${topic} that are lost now; those that are sent again will be there twice`,
    action: streams.has(topic)
      ? `When the cluster runs, \`logboom export describe ${name}\` names their files and rows.`
      : 'The topic counts as deleted, so SQL reads both copies. To keep them apart, create an export at another location, and delete this one before senders start.',
  }));
}

function earlierAccess({ streams }: RestoredState): RestoreNotice[] {
  const table = streams.get(systemStreams.access);
  if (table === undefined) return [];
  const what = `tokens, roles and users are as of ${timeText(table.lastAppendMs)}: a token that was revoked later is valid again, and all sign-ins end`;
  const action =
    'Before clients can reach the cluster, check `logboom token list`, `role list` and `user list`, and repeat the later changes.';
  return [{ code: 'ACCESS_ROLLED_BACK', subject: table.name, what, action }];
}

function undoneErasures({ erasedLater = [] }: RestoredState): RestoreNotice[] {
  return [...new Set(erasedLater.map(topicOfStream))].map((topic) => ({
    code: 'ERASURE_ROLLED_BACK',
    subject: topic,
    what: `records of topic ${topic} were erased or declared lost after its snapshot, and may come back`,
    action: 'Before clients can reach the cluster, repeat that erasure with `logboom erase`.',
  }));
}
