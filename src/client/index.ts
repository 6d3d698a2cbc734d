/** The TypeScript client of Logboom. Start at {@link LogboomClient}; docs/reference/client.md is its guide. */
export { LogboomClient } from './client.js';
export type { ProducerState } from './client.js';
export type { AppenderOptions, ClientOptions, TopicAppenderOptions } from './client-options.js';
export type { AppendBatchOptions, AppendBatchResult } from './append/append.js';
export { Appender } from './append/appender.js';
export type { AppenderLimits, AppendResult } from './append/appender.js';
export type { RecordFields, RecordInput } from './append/batch-buffer.js';
export { TopicAppender } from './append/topic-appender.js';
export type { TopicAppendResult, TopicRecordFields, TopicRecordInput } from './append/topic-appender.js';
export type { ChosenShard, RecordSource } from './append/shard-choice.js';
export type {
  CheckpointWriter,
  CheckpointWriterOptions,
  EncodedRecords,
  CheckpointingLimits,
  ProducerCheckpoint,
  ProducerWriter,
} from './append/checkpoint-writer.js';
export type { CheckpointOptions, Checkpoints, UpdateCheckpointOptions } from './append/checkpoints.js';
export type { CheckpointChange, CheckpointEdit } from './wire/checkpoint-change.js';
export type { Labels } from './append/labels.js';
export type {
  Cause,
  AdoptedRepository,
  Cluster,
  ClusterInfo,
  ClusterSetting,
  CreatedSnapshot,
  Diagnosis,
  Finding,
  ForkedHistory,
  GivenUpSegments,
  OutdatedSegments,
  ReindexedSegment,
  Growth,
  Limits,
  MemberInfo,
  Membership,
  NodeInfo,
  PartitionInfo,
  PartitionPlacement,
  PendingNode,
  ReplicaInfo,
  SnapshotInfo,
  SnapshotList,
  TrimOutcome,
  Verification,
  VerificationProgress,
} from './admin/cluster.js';
export type { CallOptions } from './routing/connection.js';
export type { CredentialOptions, TlsOptions } from './common/credentials.js';
export { ClientError, isClientError } from './common/errors.js';
export type { ClientErrorCode } from './common/errors.js';
export type { ContextOptions, ContextRecords, Page, ReadOptions, ReadPageOptions, ReadStart } from './read/reader.js';
export type { Staleness, StaleOptions } from './wire/staleness.js';
export type { ReadBound } from './wire/read-bound.js';
export { BatchRecords, LogRecord } from './wire/records.js';
export type { RecordAttribute, RecordJson, RecordProducer } from './wire/records.js';
export type { RetryOptions } from './common/retry.js';
export type { CreateStreamOptions, LocalLimits, StreamInfo, Streams, UpdateStreamOptions } from './admin/streams.js';
export type {
  AgentInfo,
  Agents,
  Heartbeat,
  HeartbeatAnswer,
  PipelineChange,
  PipelineDefinition,
  PipelineInfo,
  Pipelines,
} from './admin/agents.js';
export type { CreateTopicOptions, TopicInfo, Topics, UpdateTopicOptions } from './admin/topics.js';
export type {
  CheckpointReset,
  GroupCheckpoint,
  GroupDescription,
  GroupInfo,
  GroupMember,
  Groups,
  GroupShard,
  ListGroupsOptions,
  ResetGroupOptions,
  RetentionHold,
} from './admin/groups.js';
export type {
  CreateExportOptions,
  ExportDefinition,
  ExportDescription,
  ExportGap,
  ExportInfo,
  Exports,
  ExportShard,
} from './admin/exports.js';
export type {
  Alert,
  AlertList,
  Alerts,
  ApplyRulesOptions,
  ListAlertsOptions,
  ListRulesOptions,
  RuleGroup,
  RuleGroupChange,
  RuleGroupList,
  RuleGroupStatus,
  RuleStatus,
  RuleTest,
  Silence,
  SilenceSubject,
  TestRuleOptions,
} from './admin/alerts.js';
export type { DivergedRange, DivergedStateName, DivergedStates } from './admin/diverged-states.js';
export type { EraseOptions, Erasure, ErasurePreview, Erasures } from './admin/erasures.js';
export type { AppliedIngestRules, IngestRules, IngestRuleSet } from './admin/ingest-rules.js';
export type { Access, AccessChange, AccessRole, CallerInfo, Rights, TokenInfo, UserInfo } from './admin/access.js';
export type { ChangeOwnerOptions, Owned, Owners } from './admin/owners.js';
export type {
  PlanRecoveryOptions,
  Recovery,
  RecoveryGap,
  RecoveryPlan,
  RecoveryProgress,
  RunRecoveryOptions,
} from './admin/recovery.js';
export type { ApplyViewsOptions, SavedView, ViewChange, Views, ViewStatus } from './admin/views.js';
export type { Consumer } from './consume/consumer.js';
export type { ConsumedPage, ConsumeOptions, OwnedShard, RecordLoss } from './consume/options.js';
export type { ReplicatedState } from './state/replicated-state.js';
export type { ReplicatedStateOptions } from './state/options.js';
export type { TailOptions, TailPage } from './read/tail.js';
export type {
  CompileOptions,
  HitOptions,
  HitPageOptions,
  EmptySearchOptions,
  MetricOptions,
  MetricPageOptions,
  PatternOptions,
  QueryOptions,
  QueryTailOptions,
  Search,
  SourceContextOptions,
  SourceOptions,
} from './search/search.js';
export type {
  CompiledSearch,
  EmptySearchCause,
  Gap,
  GapOptions,
  Hit,
  HitJson,
  HitPage,
  LabelList,
  MetricPage,
  MetricResult,
  Searched,
  Pattern,
  PatternList,
  QueryStats,
  QueryTailPage,
  Series,
  Source,
  SourceContext,
  SourceList,
} from './search/results.js';
export type {
  Sql,
  SqlColumn,
  SqlOptions,
  SqlPage,
  SqlProgress,
  SqlResult,
  SqlRow,
  SqlStats,
  SqlTextOptions,
} from './sql/sql.js';
export type { SqlParameter, SqlValue } from './sql/values.js';
export { errorRegistry, isLogboomError, LogboomError } from '../lib/base/errors.js';
export type { ErrorFacts, Reason } from '../lib/base/errors.js';
export { noLogger } from '../lib/base/ports/logger.js';
export type { Logger } from '../lib/base/ports/logger.js';
