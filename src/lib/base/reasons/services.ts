/** The reasons of the services around the log: search, pipelines, groups, SQL and exports. */
import { GrpcStatus, type ErrorClass } from './error-class.js';

export const serviceReasons = {
  QUERY_INVALID: {
    status: GrpcStatus.invalidArgument,
    retryable: false,
    explanation: 'The query is not valid LogQL. The error says where and why.',
  },
  QUERY_NOT_SUPPORTED: {
    status: GrpcStatus.invalidArgument,
    retryable: false,
    explanation: 'The query uses a LogQL feature that Logboom does not support. The error names it.',
  },
  QUERY_LIMIT_EXCEEDED: {
    status: GrpcStatus.invalidArgument,
    retryable: false,
    explanation: 'The query exceeds a limit. Narrow the query, or raise the setting that the error names.',
  },
  QUERY_FAILED: {
    status: GrpcStatus.invalidArgument,
    retryable: false,
    explanation: 'In a metric query, a pipeline stage failed on a record, or an operator could not match its series.',
  },
  SQL_INVALID: {
    status: GrpcStatus.invalidArgument,
    retryable: false,
    explanation: 'The SQL statement has a syntax error, names an unknown column or function, or lacks a parameter.',
  },
  SQL_NOT_ALLOWED: {
    status: GrpcStatus.invalidArgument,
    retryable: false,
    explanation: 'The SQL statement does more than read topics: it writes, or uses files, extensions or settings.',
  },
  SQL_FAILED: {
    status: GrpcStatus.invalidArgument,
    retryable: false,
    explanation: 'The SQL statement failed while it ran, for example on a value that cannot be converted.',
  },
  SQL_UNAVAILABLE: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation: 'The node cannot start DuckDB, an optional dependency, so SQL is unavailable.',
  },
  PIPELINE_NOT_FOUND: {
    status: GrpcStatus.notFound,
    retryable: false,
    explanation: 'There is no central pipeline of this name, or the requested version is not in its history.',
  },
  PIPELINE_LIMIT_REACHED: {
    status: GrpcStatus.resourceExhausted,
    retryable: false,
    explanation: 'The cluster has reached the maximum number of central pipelines.',
  },
  GROUP_NAME_INVALID: {
    status: GrpcStatus.invalidArgument,
    retryable: false,
    explanation: "A consumer group's name is empty, longer than 255 bytes, or has a control character.",
  },
  GROUP_NOT_FOUND: {
    status: GrpcStatus.notFound,
    retryable: false,
    explanation: 'There is no consumer group of this name, or the token may read none of its topics.',
  },
  GROUP_IN_USE: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation:
      'The consumer group has members, and the request needs a group without members, or with members of the other protocol.',
  },
  GROUP_LIMIT_REACHED: {
    status: GrpcStatus.resourceExhausted,
    retryable: false,
    explanation:
      'The cluster has reached the maximum number of consumer groups, members or checkpoints. The error names the limit; check which groups are no longer used, and delete those.',
  },
  EXPORT_NOT_FOUND: {
    status: GrpcStatus.notFound,
    retryable: false,
    explanation: 'There is no export of this name, or the token may not see its topic.',
  },
  EXPORT_ALREADY_EXISTS: {
    status: GrpcStatus.alreadyExists,
    retryable: false,
    explanation: 'An export of this name already exists.',
  },
  EXPORT_LIMIT_REACHED: {
    status: GrpcStatus.resourceExhausted,
    retryable: false,
    explanation:
      'The cluster has reached the maximum number of exports. Check which are no longer used, and delete those.',
  },
  EXPORT_LOCATION_NOT_ALLOWED: {
    status: GrpcStatus.permissionDenied,
    retryable: false,
    explanation: 'The location is not at or below an entry of export.allowedLocations.',
  },
  EXPORT_LOCATION_UNUSABLE: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation:
      'The location is not empty, belongs to another export or history, cannot be written, or differs between nodes.',
  },
  EXPORT_FAILED: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation: 'An export cannot be flushed now: it is paused, or an attempt has failed. The message has the cause.',
  },
  RULE_INVALID: {
    status: GrpcStatus.invalidArgument,
    retryable: false,
    explanation: 'An alerting rule or its group is not valid. The message names it, and nothing was stored.',
  },
  RULE_GROUP_NOT_FOUND: {
    status: GrpcStatus.notFound,
    retryable: false,
    explanation: 'There is no group of rules, or no namespace, of this name.',
  },
  RULE_LIMIT_REACHED: {
    status: GrpcStatus.resourceExhausted,
    retryable: false,
    explanation:
      'The cluster would have too many alerting rules, or the request is too large. The error names the limit.',
  },
  INGEST_RULES_NOT_FOUND: {
    status: GrpcStatus.notFound,
    retryable: false,
    explanation: 'There is no set of ingest rules of this name.',
  },
  INGEST_RULES_UNAVAILABLE: {
    status: GrpcStatus.unavailable,
    retryable: true,
    explanation: 'A node has not yet loaded the ingest rules.',
  },
  VIEW_INVALID: {
    status: GrpcStatus.invalidArgument,
    retryable: false,
    explanation: 'A dashboard or saved search is not valid. Nothing was stored.',
  },
  VIEW_NOT_FOUND: {
    status: GrpcStatus.notFound,
    retryable: false,
    explanation: 'The token sees no dashboard or saved search of this name.',
  },
  VIEW_CONFLICT: {
    status: GrpcStatus.aborted,
    retryable: false,
    explanation: 'The dashboard or saved search has another version. Read it again, and repeat the change.',
  },
  VIEW_LIMIT_REACHED: {
    status: GrpcStatus.resourceExhausted,
    retryable: false,
    explanation: 'There would be too many dashboards and saved searches. The error names the limit.',
  },
  ERASURE_LIMIT_REACHED: {
    status: GrpcStatus.resourceExhausted,
    retryable: false,
    explanation: 'An erasure has too many matches, or too many erasures are open. Nothing was erased.',
  },
  ERASURE_INTERRUPTED: {
    status: GrpcStatus.aborted,
    retryable: false,
    explanation: 'An erasure has begun, but some of its matches may still be readable. Ask again.',
  },
  SIGN_IN_REFUSED: {
    status: GrpcStatus.unauthenticated,
    retryable: false,
    explanation: 'A sign-in was refused or has ended. The fact `cause` says why.',
  },
  SIGN_IN_UNAVAILABLE: {
    status: GrpcStatus.unavailable,
    retryable: true,
    explanation: 'The identity provider cannot be used now. Tokens still work.',
  },
  MEMBER_FENCED: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation:
      "The member's lease of the shard has ended: the shard has another owner, or was reset. The checkpoint is not stored.",
  },
  ACCESS_UNAVAILABLE: {
    status: GrpcStatus.unavailable,
    retryable: true,
    explanation: "The node's copy of the cluster's tokens is missing or too old. Tokens of the file still work.",
  },
  ACCESS_NOT_FOUND: {
    status: GrpcStatus.notFound,
    retryable: false,
    explanation: 'The cluster stores no token, role or user of this name.',
  },
  ACCESS_LIMIT_REACHED: {
    status: GrpcStatus.resourceExhausted,
    retryable: false,
    explanation: 'There would be too many tokens, roles, users or sign-ins, or one is too large.',
  },
  TOKEN_NAME_TAKEN: {
    status: GrpcStatus.alreadyExists,
    retryable: false,
    explanation: 'The cluster or the tokens file has a token of this name.',
  },
  TOKENS_OFF: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation: 'Access cannot be managed without security.tokensFile.',
  },
  ARCHIVE_INCOMPLETE: {
    status: GrpcStatus.dataLoss,
    retryable: false,
    explanation: 'An export lacks these records: their object was deleted, or retention was faster than the export.',
  },
  ARCHIVE_CORRUPT: {
    status: GrpcStatus.dataLoss,
    retryable: false,
    explanation: 'An object of an export fails its checksum; it is not served.',
  },
  ARCHIVE_UNAVAILABLE: {
    status: GrpcStatus.unavailable,
    retryable: true,
    explanation: 'The location of an export is unreachable or timed out.',
  },
  ARCHIVE_REFUSED: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation: 'The location of an export denies access or is misconfigured. An operator must fix it.',
  },
} as const satisfies Record<string, ErrorClass>;
