/**
 * Why a log is not trimmed. Programs use the code and the details. The messages must not change either, because the
 * first release's CLI knows no codes and matches the text (test/core/partition/common/trim-holds.test.ts).
 */
import type { Lsn, ReplicaId } from '../../../lib/base/ids.js';

export type TrimHoldCode =
  | 'MODE_NONE'
  | 'SECOND_NODE'
  | 'NO_REPOSITORY'
  | 'REPOSITORY_PROBLEM'
  | 'REPOSITORY_NOT_PROVED'
  | 'NO_SNAPSHOT'
  | 'SNAPSHOT_UNDER_WAY'
  | 'SNAPSHOT_FAILED'
  | 'SNAPSHOT_NOT_READABLE'
  | 'NOT_COMMITTED'
  | 'BOOTSTRAP'
  | 'MARGIN'
  | 'DELAY'
  | 'REPLICA_BEHIND';

export interface TrimHold {
  readonly code: TrimHoldCode;
  readonly message: string;
  readonly details: Readonly<Record<string, string>>;
}

const hold = (code: TrimHoldCode, message: string, details: TrimHold['details'] = {}): TrimHold => ({
  code,
  message,
  details,
});

export const trimHolds = {
  modeNone: hold('MODE_NONE', 'trim.mode is none'),
  secondNode: hold(
    'SECOND_NODE',
    'only a node alone trims to what is persisted, and a second node is known: set snapshots.repository on every node',
  ),
  noRepository: hold('NO_REPOSITORY', 'no snapshot repository is configured: set snapshots.repository on every node'),
  repositoryProblem: (cause: string): TrimHold => hold('REPOSITORY_PROBLEM', cause, { cause }),
  repositoryNotProved: (replicas: readonly ReplicaId[]): TrimHold =>
    hold(
      'REPOSITORY_NOT_PROVED',
      `replica${replicas.length > 1 ? 's' : ''} ${replicas.join(', ')}: the node has not proved that it sees this leader's snapshot repository`,
      { replicas: replicas.join(',') },
    ),
  noSnapshot: hold('NO_SNAPSHOT', 'no complete snapshot exists yet'),
  snapshotUnderWay: hold('SNAPSHOT_UNDER_WAY', 'a snapshot is under way'),
  snapshotFailed: (cause: string): TrimHold => hold('SNAPSHOT_FAILED', `the last snapshot failed: ${cause}`, { cause }),
  snapshotNotReadable: (cause: string): TrimHold =>
    hold('SNAPSHOT_NOT_READABLE', `the newest snapshot cannot be read back: ${cause}`, { cause }),
  notCommitted: (cause: string): TrimHold =>
    hold('NOT_COMMITTED', `the trim point cannot be committed: ${cause}`, { cause }),
  bootstrap: (replicas: readonly ReplicaId[]): TrimHold =>
    hold('BOOTSTRAP', `replica ${replicas.join(', ')} is fetching a snapshot`, { replicas: replicas.join(',') }),
  margin: (entries: number, archivedLsn: Lsn): TrimHold =>
    hold('MARGIN', `trim.marginEntries keeps ${entries} entries below the archived LSN ${archivedLsn}`, {
      margin_entries: `${entries}`,
      archived_lsn: `${archivedLsn}`,
    }),
  delay: (delayMs: number, archivedLsn: Lsn): TrimHold =>
    hold('DELAY', `trim.delayMs: LSN ${archivedLsn} has been archived for less than ${delayMs} ms`, {
      delay_ms: `${delayMs}`,
      archived_lsn: `${archivedLsn}`,
    }),
  replicaBehind: (persistedLsn: Lsn, trimPoint: Lsn): TrimHold =>
    hold(
      'REPLICA_BEHIND',
      `this replica has persisted LSN ${persistedLsn}, below the partition's trim point ${trimPoint}`,
      { persisted_lsn: `${persistedLsn}`, group_trim_point: `${trimPoint}` },
    ),
} as const;

/** Joins the messages for display; empty if there are no holds. */
export function holdsText(holds: readonly TrimHold[]): string {
  return holds.map(({ message }) => message).join('; ');
}

const needingOperator: readonly TrimHoldCode[] = ['NO_REPOSITORY', 'SECOND_NODE', 'REPOSITORY_NOT_PROVED'];

/** The first hold that lasts until an operator acts, and that has no other warning. */
export function holdNeedingOperator(holds: readonly TrimHold[]): TrimHoldCode | undefined {
  return holds.find(({ code }) => needingOperator.includes(code))?.code;
}

/** Whether anything blocks trimming other than the configured delay, which expires by itself. */
export function isHeldUp(holds: readonly TrimHold[]): boolean {
  return holds.some(({ code }) => code !== 'DELAY');
}
