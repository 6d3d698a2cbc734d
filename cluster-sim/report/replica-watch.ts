/** Around the checkers' observer, when a time line is made: what a replica does, in words, as it does it. */
import type { ReplicaObserver, ReplicaStart } from '../../src/core/partition/index.js';
import { decodePartitionCommand, isPartitionCommand } from '../../src/core/partition/common/partition-command.js';
import { EntryKind, type RaftEntry, type RaftOutput } from '../../src/core/raft/types.js';
import { describeConfiguration } from '../checkers/quorums.js';
import type { ClusterChecker } from '../checkers/cluster-checker.js';
import type { ReplicaRecord } from '../checkers/replica-record.js';
import { withOverrides } from '../nodes/observer-overrides.js';
import type { TimeLine } from './time-line.js';

export interface WatchParts {
  readonly checker: ClusterChecker;
  readonly timeLine: TimeLine;
  readonly nowMs: () => number;
  readonly nodeId: number;
  readonly start: ReplicaStart;
}

/** Steps are told before the checkers look at them: the one that breaks an invariant stands above the failure. */
export function watchedObserver({ checker, timeLine, nowMs, nodeId, start }: WatchParts): ReplicaObserver {
  const { partitionId, replicaId, log } = start;
  const commitBefore = checker.record(partitionId, replicaId)?.commit ?? 0;
  const observer = checker.observe(nodeId, start);
  const record = checker.record(partitionId, replicaId) as ReplicaRecord;
  const step = (text: string): void => timeLine.step(nowMs(), nodeId, partitionId, text);
  const event = (text: string): void => timeLine.event(nowMs(), nodeId, `p${partitionId}: ${text}`);
  event(describeStart(start, record, commitBefore));
  let firstLsn: number = log.firstLsn;
  /** What the replica has said of where its log is to begin, as it must before it does. */
  let announcedLsn: number = log.firstLsn - 1;
  let groupTrimPoint = 0;
  let durableBefore: number = start.durableLsn;
  let role = 'follower';
  const look = (): void => {
    if (log.firstLsn === firstLsn) return;
    firstLsn = log.firstLsn;
    const { applied, commit, persisted } = record;
    const unannounced = firstLsn - 1 > announcedLsn ? '; the replica HAS NOT ASKED for that' : '';
    event(
      `the log now starts at ${firstLsn}; commit ${commit}, applied ${applied}, persisted ${persisted}${unannounced}`,
    );
  };
  return withOverrides(observer, {
    onOutput: (output) => {
      look();
      for (const text of describeOutput(output, record)) step(text);
      const { leadership } = output;
      const wasLeader = record.isLeader;
      observer.onOutput(output);
      if (leadership === undefined) return;
      if (wasLeader && !record.isLeader) event(`leads no longer, ${leadership.role} in term ${leadership.term}`);
      else if (leadership.role !== role && leadership.role !== 'leader')
        step(`becomes ${leadership.role} in term ${leadership.term}${describeCandidate(leadership.role, record)}`);
      ({ role } = leadership);
    },
    onDurable: (token, durableLsn) => {
      look();
      if (durableLsn !== durableBefore) step(`has synced up to ${durableLsn}`);
      durableBefore = durableLsn;
      observer.onDurable(token, durableLsn);
    },
    onApplied: (appliedLsn, stateHash) => {
      look();
      observer.onApplied(appliedLsn, stateHash);
    },
    onPersisted: (persistedLsn) => {
      look();
      step(`has persisted up to ${persistedLsn}`);
      observer.onPersisted(persistedLsn);
    },
    onTrimPoint: (trimPoint) => {
      announcedLsn = Math.max(announcedLsn, trimPoint);
      step(`trims its log to ${trimPoint}, persisted is ${record.persisted}`);
      observer.onTrimPoint(trimPoint);
      look();
    },
    onInstalling: (start, from) => {
      announcedLsn = Math.max(announcedLsn, start.lsn);
      observer.onInstalling(start, from);
    },
    onArchive: (archive) => {
      look();
      if (archive.trimPoint > groupTrimPoint)
        event(`the group's logs may be trimmed to ${archive.trimPoint}; persisted here is ${record.persisted}`);
      groupTrimPoint = archive.trimPoint;
      observer.onArchive(archive);
    },
  });
}

/** Its votes count by the configuration that it has applied, which may not be the newest that is committed. */
function describeCandidate(role: string, { applied, commit, confState }: ReplicaRecord): string {
  if (!role.endsWith('candidate')) return '';
  return `: has applied ${applied} of ${commit} committed, counts votes in ${describeConfiguration(confState)}`;
}

function describeStart({ log, persistedLsn }: ReplicaStart, record: ReplicaRecord, commitBefore: number): string {
  const { lastLsn, terms, term, commit, applied } = record;
  // A commit LSN alone is not synced at once: the leader of a later term finds it again.
  const fell = commit < commitBefore ? ` (it knew ${commitBefore} before)` : '';
  return (
    `starts in term ${term}, last entry ${lastLsn} (term ${terms[lastLsn]}), commit ${commit}${fell}, applied ${applied}, ` +
    `persisted ${persistedLsn}, log starts at ${log.firstLsn}`
  );
}

export function describeOutput(
  { persist, confirmedReads, leadership }: Pick<RaftOutput, 'persist' | 'confirmedReads' | 'leadership'>,
  { isLeader, commit }: Pick<ReplicaRecord, 'isLeader' | 'commit'>,
): string[] {
  const texts: string[] = [];
  const leads = leadership === undefined ? isLeader : leadership.role === 'leader';
  const entries = persist?.entries ?? [];
  for (const entry of leads ? entries : [])
    texts.push(`proposes ${entry.lsn} in term ${entry.term}: ${describeEntry(entry)}`);
  const newCommit = persist?.hardState?.commit ?? 0;
  if (leads && newCommit > commit) texts.push(`commits up to ${newCommit}`);
  for (const { lsn } of confirmedReads) texts.push(`confirms a read: it waits for LSN ${lsn} to be applied`);
  return texts;
}

function describeEntry({ kind, data }: Pick<RaftEntry, 'kind' | 'data'>): string {
  if (kind !== EntryKind.normal) return 'a configuration';
  if (data.length === 0) return 'an empty entry';
  if (!isPartitionCommand(data)) return 'a command';
  const command = decodePartitionCommand(data);
  if (command.type === 'checkpoint') return 'a checkpoint for a snapshot';
  if (command.type === 'claim') return `claim ${command.number} on the repository`;
  return `archived up to ${command.archivedLsn}, logs may be trimmed to ${command.trimPoint}`;
}
