// This import bypasses the client's index, so that the help does not load gRPC.
import { isLogboomError, type LogboomError } from '../../lib/base/errors.js';
import { isClientError } from '../../client/common/errors.js';
import { escapeControls } from './format.js';

/** The command line itself is wrong: exit code 2. */
export class UsageError extends Error {
  override readonly name = 'UsageError';
  readonly hint: string | undefined;

  constructor(message: string, hint?: string) {
    super(message);
    this.hint = hint;
  }
}

/** The command failed for a reason that the command line found: exit code 1. */
export class CommandError extends Error {
  override readonly name = 'CommandError';
  readonly reason: string;
  readonly hint: string | undefined;

  constructor(reason: string, message: string, hint?: string) {
    super(message);
    this.reason = reason;
    this.hint = hint;
  }
}

/** `search` found nothing. Only the exit code reports this. */
export class NoMatch extends Error {
  override readonly name = 'NoMatch';
}

export const exitCode = { done: 0, failed: 1, usage: 2 } as const;

/** `search` uses grep's exit codes, because a script must be able to tell "not there" from "not known". */
export const searchExitCode = { noMatch: 1, failed: 2 } as const;

/** Returns whether the user's input is at fault, no matter whether the command or the server detected it. */
export function isWrongUsage(error: unknown): boolean {
  const reasons = [
    'CONFIGURATION_INVALID',
    'QUERY_INVALID',
    'QUERY_NOT_SUPPORTED',
    'SQL_INVALID',
    'SQL_NOT_ALLOWED',
    'RULE_INVALID',
  ];
  return error instanceof UsageError || (isLogboomError(error) && reasons.includes(error.reason));
}

/** Returns whether the node has refused the token itself, whatever was asked. */
export const isTokenRefusal = (error: unknown): boolean =>
  isLogboomError(error) && ['TOKEN_MISSING', 'TOKEN_INVALID', 'TOKEN_EXPIRED'].includes(error.reason);

/** The default advice for each error reason. */
const hints: Readonly<Record<string, string>> = {
  STREAM_NOT_FOUND: 'See `logboom stream list`, or create it with `logboom stream create NAME`.',
  STREAM_ALREADY_EXISTS: 'Use --if-not-exists to accept the existing stream, or `logboom stream update` to change it.',
  STREAM_NAME_INVALID: 'Names are 1 to 255 letters, digits and . _ - / : and begin with a letter, a digit or _.',
  RECORDS_LOST: 'Give --partial to accept the result without those records. `logboom status` lists them.',
  RECORD_TRIMMED:
    'Retention has deleted those records. Read without --from and --page-token to start at the oldest record.',
  SEQ_BEYOND_END: 'See `logboom stream describe NAME` for the positions, or follow new records with `logboom tail`.',
  PAGE_TOKEN_INVALID: 'Use a token exactly as it was printed, or read without one.',
  PAGE_TOKEN_WRONG_DIRECTION: 'Continue with the direction the token was made for: add or drop --reverse.',
  PAGE_TOKEN_WRONG_STREAM: 'Use the token with the stream it was printed for.',
  PRODUCER_CONFLICT: 'The producer id was used for other content. Use a different --producer ID for this file.',
  PRODUCER_OVERLAP: 'Another process is appending with this producer id. Wait for it to finish, then run this again.',
  PRODUCER_NOT_FOUND: 'Leave --same-producer out to see the records around it in the stream.',
  PRODUCER_LIMIT_REACHED:
    'Each run without --producer creates a new producer, which is kept for producers.expiryMs after its last append. Give --producer ID, raise limits.producersPerStream, or lower that setting.',
  PRODUCER_FENCED: 'Another process took over this producer id. Only one at a time can append with it.',
  FENCING_TOKEN_MISMATCH:
    'Give the stream’s current token: --fencing-token to append, --expected-fencing-token to update. `logboom stream describe` shows it.',
  SEQ_MISMATCH: 'Another writer appended in the meantime. See `logboom stream describe NAME` for the position.',
  NOT_LEADER:
    'An election takes about a second. Try again; if this persists, start the nodes that `logboom cluster status` shows as down.',
  LEADERSHIP_LOST: 'Run the command again; if this persists, see `logboom cluster status`.',
  NODE_HAS_NO_REPLICA: 'See `logboom partition list` for the nodes that have a replica.',
  REPLICA_IS_LEARNER:
    'Only a voter can lead. See `logboom cluster status`, and try again when the replica has caught up and is a voter.',
  REPLICA_NOT_ANSWERING: 'See `logboom cluster status`; try again when the node is back, or choose another node.',
  REPLICA_BEHIND: 'See `logboom cluster status` for the lag of the replica. Try again, or choose another node.',
  TRANSFER_FAILED: 'No data is lost. See `logboom partition list` for the current leader, and try again.',
  QUEUE_FULL: 'The server is busy; try again.',
  DISK_FULL:
    'Enlarge the disk that `logboom status` names; appends then resume automatically. If you can do without some records, use `logboom topic update --retention-bytes` or `logboom topic delete`. If the Raft log is not trimmed, follow `logboom trim explain`. Deleting streams does not shrink the Raft log.',
  DATA_CORRUPT: 'Run `logboom partition verify --all` to find the corrupt data, and see the server’s log.',
  PARTITION_STOPPED: 'See `logboom status` and the server’s log for the fault.',
  PIPELINE_NOT_FOUND: 'See `logboom pipeline list`, and `logboom pipeline show NAME --history`.',
  EXPORT_NOT_FOUND: 'See `logboom export list`.',
  EXPORT_ALREADY_EXISTS: 'See `logboom export describe NAME`, or choose another name.',
  EXPORT_LIMIT_REACHED: 'See `logboom export list`, and `logboom export delete NAME`.',
  EXPORT_LOCATION_NOT_ALLOWED: 'Add the location to export.allowedLocations on every node; see docs/read/export.md.',
  EXPORT_LOCATION_UNUSABLE:
    'Choose an empty location that all nodes can access, or give --adopt to continue the files of an earlier export.',
  EXPORT_FAILED: 'See `logboom export describe NAME`. The export retries automatically unless it is paused.',
  RULE_INVALID: 'See docs/read/alerts.md and `logboom alert apply --help`.',
  RULE_GROUP_NOT_FOUND: 'See `logboom alert list`.',
  RULE_LIMIT_REACHED: 'Apply fewer groups at a time, or delete some: see `logboom alert list`.',
  INGEST_RULES_NOT_FOUND: 'See `logboom ingest-rules show`.',
  INGEST_RULES_UNAVAILABLE: 'See `logboom status` for a partition without a leader.',
  VIEW_INVALID: 'See docs/read/dashboards.md and `logboom dashboard apply --help`.',
  VIEW_NOT_FOUND: 'See `logboom dashboard list`. The name of a saved search takes --search.',
  VIEW_CONFLICT: 'Make your change in a new `logboom dashboard export`, or replace that version with --force.',
  VIEW_LIMIT_REACHED: 'See `logboom dashboard list`, and `logboom dashboard delete NAME`.',
  ARCHIVE_INCOMPLETE: 'See `logboom export describe NAME` for its gaps, and continue after the gap with --from.',
  SQL_UNAVAILABLE: 'Install Logboom on the node with its optional dependencies; see docs/read/sql.md.',
  NODE_NOT_FOUND: 'See `logboom cluster status` for the members, and for nodes that are waiting to join.',
  NODE_HAS_REPLICAS: 'Drain the node first: `logboom cluster drain NODE --wait`.',
  REPLICATION_FACTOR_TOO_HIGH: 'Add a node first, or lower the factor: `logboom cluster set replication-factor N`.',
  QUORUM_WOULD_BE_LOST:
    'Drain the node with `logboom cluster drain NODE --wait`. If it is lost, first bring back the other nodes that are down; see `logboom cluster status`.',
  PLACEMENT_INVALID: 'See `logboom cluster status` for the active nodes and the current replicas of each partition.',
  PLACEMENT_IN_PROGRESS:
    'Only one replica of a partition can move at a time. See `logboom cluster status`, and try again when the move is done.',
  CLUSTER_NOT_FORMED: 'This needs a node that belongs to a cluster; see docs/operate/cluster.md.',
  PARTITION_NOT_FOUND: 'See `logboom partition list`.',
  REPOSITORY_NOT_CONFIGURED:
    'Set snapshots.repository on every node, to one location that all nodes can access; see docs/operate/snapshots.md.',
  REPOSITORY_MISMATCH:
    'Mount the cluster’s repository. After a move or a loss, run `logboom snapshot adopt-repository`: see "Moving the repository" in docs/operate/recovery.md.',
  HISTORY_DIVERGED:
    'To keep this copy, run `logboom snapshot fork`; see "A backup was put back, or a clone runs" in docs/operate/recovery.md.',
  REPOSITORY_UNAVAILABLE:
    'Fix the cause, unless it passes by itself; the node keeps retrying. See docs/operate/object-storage.md.',
  REPOSITORY_REFUSED:
    'See docs/operate/object-storage.md for the permissions and features that the object store must provide.',
  SNAPSHOT_NOT_CONFIRMED:
    'A majority of the replicas must have applied the LSN of the snapshot: see `logboom cluster status`, and try again.',
  SNAPSHOT_EXPIRED:
    'Run the command again; data that was already uploaded is reused. See snapshots.bytesPerSecond and snapshots.collectGraceMs.',
  SNAPSHOT_NOT_FOUND: 'See `logboom snapshot list`, or take one with `logboom snapshot create --all`.',
  SNAPSHOT_CORRUPT:
    '`logboom snapshot verify` lists the damage; see "A snapshot is damaged" in docs/operate/recovery.md.',
  STATE_DIVERGED:
    'In a cluster, the replica is rebuilt automatically. See `logboom cluster status`, and docs/operate/recovery.md for possible causes.',
  STATE_DISPUTED:
    'Keep all data directories: `logboom snapshot restore --survivor DIR` makes a new cluster from them. See docs/operate/recovery.md.',
  TOKEN_MISSING:
    'Give a token with --token-file FILE or LOGBOOM_TOKEN; `logboom token create` creates one. Or run `logboom login URL`.',
  TOKEN_INVALID:
    'Check the token, or ask for a new one; `logboom token list` shows those that exist. Or sign in with `logboom login URL`.',
  TOKEN_NAME_TAKEN:
    'See `logboom token list`. If an earlier attempt failed without showing the token, `logboom token revoke NAME` frees the name.',
  TOKENS_OFF: 'Make the first token with `logboom token create --name admin --cluster admin,access --add-to FILE`.',
  ACCESS_UNAVAILABLE: 'Try another node, or run `logboom status` with a token of the tokens file.',
  ACCESS_NOT_FOUND: 'See `logboom token list`, `logboom role list` or `logboom user list`.',
  ACCESS_LIMIT_REACHED: 'See `logboom token list` and `logboom role list` for what is no longer needed.',
  TOKEN_EXPIRED: 'Ask for a new token; `logboom token create` creates one. Or sign in with `logboom login URL`.',
  PERMISSION_DENIED:
    'Ask for a token with that right (`logboom token create`), or if you have signed in, for a role (`logboom role set`).',
  DEADLINE_EXCEEDED: 'The server is slow or stuck: see `logboom status`, or raise --deadline.',
  UNREACHABLE:
    'Start a node with `logboom dev`, or name another one with --address HOST:PORT or LOGBOOM_ADDRESS. A node with TLS needs ' +
    '--tls-ca FILE. A node that is starting, or waiting for its cluster, does not answer yet: see its log.',
  CERTIFICATE:
    'Check --tls-ca FILE, and that the certificate covers the host of --address. If the server does not use TLS, leave out the --tls options. See docs/operate/security.md.',
  CONNECTION_LOST: 'Run the command again; an append with --producer resumes where it stopped.',
  PROTOCOL:
    'Check that the address is a Logboom gRPC port (7400 by default). The ports just above it serve metrics, peer connections and other protocols.',
  REFUSED:
    'Check that the address is a Logboom gRPC port (7400 by default). The ports just above it serve metrics, peer connections and other protocols.',
  OUTCOME_UNKNOWN: 'With --producer ID, an append can be repeated without creating duplicates.',
  ADDRESS_IN_USE:
    'Another node may be running already: see `logboom status`, or choose another --port (by default, the other listeners use up to seven ports above it).',
  DATA_DIRECTORY_LOCKED: 'Another node is using this directory: stop it, or choose another with --data-dir.',
  STATE_DIRECTORY_LOCKED: 'See `logboom agent status`; stop that agent, or give this one another --state-dir.',
  WAL_CORRUPT: 'Back up the data directory before you do anything else; see docs/operate/recovery.md.',
  STATE_STORE_CORRUPT: 'Back up the data directory before you do anything else; see docs/operate/recovery.md.',
  CONFIGURATION_INVALID:
    'See `logboom server --help` for the settings of a node, `logboom cluster set` for cluster-wide settings.',
};

interface Failure {
  readonly reason: string;
  readonly message: string;
  readonly facts: Readonly<Record<string, string | number>>;
  readonly hint: string | undefined;
}

const ownHints = new WeakMap<Error, string>();

/** Replaces the usual hint of an error's reason, where a command knows better. */
export function setHint(error: Error, hint: string): void {
  ownHints.set(error, hint);
}

export const hasOwnHint = (error: LogboomError): boolean => ownHints.has(error);

/** Returns the advice for an error. For some reasons it depends on the error's details. */
function hintOf({ reason, facts }: LogboomError): string | undefined {
  if ('no_majority' in facts) return 'Start the nodes that `logboom cluster status` shows as down.';
  if (reason === 'FENCING_TOKEN_MISMATCH' && facts['has_fencing_token'] === 'false')
    return 'Leave the token out: the stream has none. `logboom stream update NAME --fencing-token TOKEN` gives it one.';
  if (reason === 'RECORD_TRIMMED' && facts['archive'] !== undefined)
    return `An export has those records: read them with \`logboom read --archive ${escapeControls(String(facts['archive']))}\` and the same --from or --page-token.`;
  // The error is about a file in a data directory, which no running node could verify.
  if (reason === 'DATA_CORRUPT' && facts['file'] !== undefined)
    return 'Back up the data directory before you do anything else; see docs/operate/recovery.md.';
  // An object of the repository is lost, which a comparison of the replicas does not show.
  if (reason === 'DATA_CORRUPT' && ['partition', 'segment', 'to_seq'].every((name) => name in facts))
    return `See \`logboom status\` for all that is lost. The records from seq ${facts['to_seq']} on are in other segments.`;
  // A start or a restore has failed, so there is no node to resume or to ask.
  if (reason === 'DISK_FULL' && facts['directory'] !== undefined)
    return 'Enlarge the volume or free space on it, then run the command again. Do not delete files in the data directory.';
  if (reason === 'CONFIGURATION_INVALID' && facts['setting'] === 'security.tokensFile')
    return 'See docs/operate/security.md for the format of the tokens file; `logboom token list FILE` checks it.';
  if (reason === 'QUEUE_FULL' && ['rate_limit', 'concurrent_queries'].includes(String(facts['limit'])))
    return 'Try again later, or have the limit raised; see docs/operate/limits.md.';
  // A reserved topic is refused to every token.
  if (reason === 'PERMISSION_DENIED' && Object.keys(facts).join() === 'stream')
    return 'See "The audit topic" in docs/operate/audit.md.';
  return hints[reason];
}

export function describeFailure(error: unknown): Failure {
  if (isLogboomError(error))
    return {
      reason: error.reason,
      message: error.message,
      facts: error.facts,
      hint: ownHints.get(error) ?? hintOf(error),
    };
  if (isClientError(error)) {
    // Only the message identifies a TLS failure, or a peer that does not speak HTTP/2 ("protocol error").
    const isTls = /certificate|\bssl|\btls|wrong version number|alert/i.test(error.message);
    const code = /protocol error/i.test(error.message) ? 'PROTOCOL' : isTls ? 'CERTIFICATE' : error.code;
    return { reason: error.code, message: error.message, facts: {}, hint: ownHints.get(error) ?? hints[code] };
  }
  if (error instanceof UsageError) return { reason: 'USAGE', message: error.message, facts: {}, hint: error.hint };
  if (error instanceof CommandError)
    return { reason: error.reason, message: error.message, facts: {}, hint: error.hint ?? hints[error.reason] };
  const { message, code, cause } = error as NodeJS.ErrnoException;
  // Node's own text for a wait that was ended does not name the signal.
  if (code === 'ABORT_ERR' && cause instanceof Error)
    return { reason: code, message: `stopped waiting: ${cause.message}`, facts: {}, hint: undefined };
  const fileProblem = describeFileProblem(error);
  if (fileProblem !== undefined) return { reason: code ?? '', message: fileProblem, facts: {}, hint: undefined };
  return { reason: code ?? 'INTERNAL', message: message ?? String(error), facts: {}, hint: undefined };
}

const fileProblems: Readonly<Record<string, string>> = {
  ENOENT: 'there is no such file',
  EACCES: 'it is not readable for this user',
  EPERM: 'it is not readable for this user',
  EISDIR: 'it is a directory',
  EMFILE: 'too many files are open',
};

/** Describes why a file cannot be read. Returns undefined for any other error. */
export function describeFileProblem(error: unknown): string | undefined {
  const { code, path } = error as NodeJS.ErrnoException;
  const problem = code === undefined || path === undefined ? undefined : fileProblems[code];
  return problem === undefined ? undefined : `${problem}: ${path}`;
}

/** Formats an error as `error: ... (REASON)`, followed by a line of advice if there is any. */
export function failureText(error: unknown): string {
  const { reason, message, hint } = describeFailure(error);
  const oneLine = reason === 'CONFIGURATION_INVALID' ? message : escapeControls(message.replace(/\s*\n\s*/g, ' '));
  const end = reason === 'USAGE' ? '' : ` (${reason})`;
  return `error: ${oneLine.replace(/\.$/, '')}${end}\n${hint === undefined ? '' : `${hint}\n`}`;
}

export function failureJson(error: unknown): string {
  const { reason, message, facts, hint } = describeFailure(error);
  return `${JSON.stringify({ error: { reason, message, facts, hint } })}\n`;
}
