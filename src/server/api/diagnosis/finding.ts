/** One thing that keeps a cluster from working as it should. docs/reference/api.md describes every code. */
import type * as messages from '../../../lib/proto/generated/logboom/v1/cluster.js';

export type FindingCode =
  | 'NODE_UNREACHABLE'
  | 'NODE_REFUSES_APPENDS'
  | 'NODE_UNFIT'
  | 'DISK_FILLING'
  | 'DISK_SHARE_EXCEEDED'
  | 'DISK_ROLLED_BACK'
  | 'PEER_DISCONNECTED'
  | 'CERTIFICATE_USAGE_MISSING'
  | 'TOKEN_FILES_DIFFER'
  | 'TOKEN_FILE_REFUSED'
  | 'TOKEN_NAME_SHARED'
  | 'LOG_FILLS_DISK'
  | 'LOG_GROWS_UNBOUNDED'
  | 'APPEND_TIME_AHEAD'
  | 'CLOCKS_DIFFER'
  | 'SETTINGS_DIFFER'
  | 'RETENTION_PAUSED'
  | 'NO_MAJORITY'
  | 'NO_LEADER'
  | 'NO_RESERVE'
  | 'SINGLE_COPY'
  | 'TOO_FEW_ZONES'
  | 'REPLICA_FAULT'
  | 'REPLICA_BOOTSTRAPPING'
  | 'REPLICA_CORRUPT'
  | 'REPLICA_DIVERGED'
  | 'DIVERGED_STATE_KEPT'
  | 'REPLICA_LAGGING'
  | 'REPOSITORY_UNUSABLE'
  | 'REPOSITORY_MISMATCH'
  | 'REPOSITORY_SHARED'
  | 'HISTORY_DIVERGED'
  | 'HISTORY_LEFT'
  | 'SNAPSHOT_FAILED'
  | 'SNAPSHOT_OVERDUE'
  | 'SNAPSHOT_UNDER_WAY'
  | 'TRIM_HELD'
  | 'SEALING_FAILED'
  | 'SEALING_BEHIND'
  | 'SEALING_UNDER_WAY'
  | 'REINDEXING'
  | 'INDEX_OUTDATED'
  | 'SEGMENT_MISSING'
  | 'SEGMENT_LOST'
  | 'RECORDS_LOST'
  | 'SEGMENTS_RETURNING'
  | 'TIERING_WITHOUT_REPOSITORY'
  | 'NODE_AWAITS_APPROVAL'
  | 'NODE_AWAITS_REPLACEMENT'
  | 'NODE_REFUSED'
  | 'NODE_DRAINING'
  | 'NODE_DRAINED'
  | 'FEATURE_LEVEL_CAPPED'
  | 'UPGRADE_INCOMPLETE'
  | 'REPLICAS_MOVING'
  | 'MEMBERSHIP_UNKNOWN'
  | 'EXPORT_FAILING'
  | 'EXPORT_LAGGING'
  | 'EXPORT_GAP'
  | 'EXPORT_ROLLED_BACK'
  | 'EXPORT_PAUSED'
  | 'OWNER_LEFT'
  | 'ERASURE_STUCK'
  | 'AGENT_FAILING'
  | 'TOPIC_BUSY'
  | 'MASKS_BYPASSED'
  | 'ALERT_RULE_FAILING'
  | 'REMOTE_WRITE_FAILING'
  | 'SAMPLES_LOST'
  | 'ALERT_RULES_LATE'
  | 'ALERT_RECORDS_MISSED'
  | 'ALERT_RECEIVER_FAILING';

const severities = ['blocked', 'degraded', 'note'] as const;

export interface Finding extends messages.Finding {
  readonly code: FindingCode;
  /** `blocked`: something is refused or waits. `degraded`: all works, with less in reserve. */
  readonly severity: (typeof severities)[number];
}

export function finding(fields: Pick<Finding, 'code' | 'severity' | 'what'> & Partial<Finding>): Finding {
  const { code, severity, what, action = '', nodes = [], partitions = [], details = {} } = fields;
  return { code, severity, what, action, nodes, partitions, details };
}

export function worstFirst(left: Finding, right: Finding): number {
  return severities.indexOf(left.severity) - severities.indexOf(right.severity);
}
