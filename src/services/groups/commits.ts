/** Validates commits against the stored state, inside the change that stores them. */
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { shardName, topicShardsMax } from '../../lib/base/shards.js';
import type { CommitResult, GroupCheckpoint } from '../../lib/proto/generated/logboom/v1/groups.js';
import type { NativeCoordinator } from './members/coordinator.js';
import { moveCheckpoint, seqIn } from './shards/positions.js';
import { isReport, requireReport, type ProbeResult, type ShardReport } from './shards/shard-probe.js';
import { leaseOf, type GroupDraft } from './table/draft.js';
import { commitsMax, groupLimits, invalid, requireTopicName, requireWithin } from './table/limits.js';

export interface Commit {
  readonly checkpoint: GroupCheckpoint;
  /** The lease of a native member. Only such a commit is tied to a lease, and cannot move a checkpoint back. */
  readonly lease?: { readonly member: string; readonly generation: number };
  /** Fences a Kafka consumer, which knows its epoch, but no lease. */
  readonly mayCommit?: (draft: GroupDraft, stream: string, shard: ShardReport) => boolean;
  /** The position up to which the member has read the shard. */
  readonly pageToken?: string;
  /**
   * Kafka stores any offset. For other clients an offset beyond the end is a mistake, which would make the group skip
   * records that are yet to come.
   */
  readonly allowBeyondEnd?: boolean;
  readonly remove?: boolean;
}

export interface Commits {
  readonly group: string;
  readonly commits: readonly Commit[];
  /** Throws to refuse the whole request. */
  readonly admit: (draft: GroupDraft) => void;
}

const metadataBytesMax = 4096;

/**
 * Returns the results in the order of the commits. @throws LogboomError of `admit`; GROUP_LIMIT_REACHED, NOT_LEADER,
 * and as an append
 */
export async function storeCommits(
  coordinator: NativeCoordinator,
  { group, commits, admit }: Commits,
  signal: AbortSignal,
): Promise<CommitResult[]> {
  requireWithin('the number of commits', commits.length, 0, commitsMax);
  const topics = new Set(commits.map(({ checkpoint }) => checkpoint.topic));
  requireWithin('the number of topics', topics.size, 0, groupLimits.topicsOfGroup);
  const streams = commits.map(({ checkpoint }) => shardName(checkpoint.topic, checkpoint.shard));
  const failures = await Promise.all(commits.map((commit) => lookUp(coordinator, group, commit)));
  return coordinator.change(group, signal, (draft) => {
    admit(draft);
    const results = commits.map((commit, index): CommitResult => {
      const stream = streams[index] as string;
      try {
        judge(draft, stream, commit, failures[index] ?? coordinator.shards.get(stream));
        return { reason: '', message: '' };
      } catch (error) {
        if (!isLogboomError(error)) throw error;
        return { reason: error.reason, message: error.message };
      }
    });
    draft.requireCapacity(streams);
    return results;
  });
}

/**
 * Refreshes the cached state of the shard if the commit is ahead of it. Returns an error if the commit cannot be
 * validated.
 */
async function lookUp(
  coordinator: NativeCoordinator,
  group: string,
  commit: Commit,
): Promise<LogboomError | undefined> {
  const { shards } = coordinator;
  const { topic, shard, nextSeq, streamEpoch, metadata } = commit.checkpoint;
  try {
    requireTopicName(topic);
    if (!Number.isSafeInteger(nextSeq) || nextSeq < 0) throw invalid('next_seq', `cannot be ${nextSeq}`);
    const stream = shardName(topic, shard);
    if (!(shard >= 0 && shard < topicShardsMax)) requireReport(stream, 'missing');
    if (Buffer.byteLength(metadata) > metadataBytesMax) {
      const message = `the metadata of a checkpoint has at most ${metadataBytesMax} bytes`;
      throw new LogboomError('CHECKPOINT_TOO_LARGE', message, { facts: { max: metadataBytesMax } });
    }
    await requireReadRecordsKept(coordinator, group, stream, commit);
    const known = shards.get(stream);
    if (isReport(known) && known.epoch === streamEpoch && nextSeq <= known.endSeq) return undefined;
    const result = await shards.refresh(stream);
    return isLogboomError(result) ? result : undefined;
  } catch (error) {
    if (!isLogboomError(error)) throw error;
    return error;
  }
}

/**
 * A lease can outlive a backup that is put back, and a commit of lost records would make the group skip those that now have
 * their seqs. One check for each lease is enough: putting a backup back ends this coordinator's term, and the member's later
 * reads check their own tokens.
 */
async function requireReadRecordsKept(
  coordinator: NativeCoordinator,
  group: string,
  stream: string,
  { lease, pageToken }: Commit,
): Promise<void> {
  if (lease === undefined || !pageToken) return;
  const member = coordinator.member(group, lease.member);
  if (member?.verified.get(stream) === lease.generation) return;
  if (await coordinator.hasGoneBack(stream, pageToken)) {
    const message = `${stream} has gone back, as when a backup is put back, and lost records that this member has read; a new member continues with the records that exist now`;
    throw new LogboomError('STREAM_EPOCH_MISMATCH', message);
  }
  if (member?.held.has(stream)) member.verified.set(stream, lease.generation);
}

/** Drafts the checkpoint, or throws why it is refused. */
function judge(draft: GroupDraft, stream: string, commit: Commit, result: ProbeResult | undefined): void {
  const { checkpoint, lease, allowBeyondEnd = false } = commit;
  if (lease !== undefined && isFenced(draft, stream, lease)) throw fenced(stream);
  const shard = requireReport(stream, result);
  if (commit.mayCommit?.(draft, stream, shard) === false) throw fenced(stream);
  const stored = draft.checkpoint(stream);
  // The lease belongs to an earlier stream of this name, and is about to be revoked.
  if (lease !== undefined && stored?.epoch !== shard.epoch) throw fenced(stream);
  if (commit.remove) return stored && draft.set('checkpoint', stream, undefined);
  const { nextSeq: seq, metadata } = checkpoint;
  if (seqIn(shard, { seq, epoch: checkpoint.streamEpoch || shard.epoch }) !== seq) {
    const message = `${stream} was created again, or restored from a snapshot, since the position was read`;
    throw new LogboomError('STREAM_EPOCH_MISMATCH', message);
  }
  if (seq > shard.endSeq && !allowBeyondEnd) {
    throw new LogboomError('SEQ_BEYOND_END', `${stream} ends at ${shard.endSeq}, so a checkpoint cannot be ${seq}`);
  }
  const before = stored?.epoch === shard.epoch ? stored : undefined;
  // A later commit has overtaken this one, and covers it.
  const goesBack = before !== undefined && seq < before.seq;
  if (lease !== undefined && goesBack) return;
  // Idle Kafka consumers repeat their commits for ever.
  if (before?.seq === seq && (before.metadata ?? '') === metadata) return;
  moveCheckpoint(draft, stream, shard, seq, metadata);
}

function isFenced(draft: GroupDraft, stream: string, { member, generation }: NonNullable<Commit['lease']>): boolean {
  const stored = leaseOf(draft.state, draft.name, stream);
  return stored?.member !== member || stored.generation !== generation;
}

const fenced = (stream: string): LogboomError =>
  new LogboomError('MEMBER_FENCED', `the member's lease of ${stream} has ended; its next heartbeat says what it owns`);
