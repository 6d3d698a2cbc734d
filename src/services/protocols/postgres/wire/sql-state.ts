/** Errors as PostgreSQL clients know them: by SQLSTATE (appendix A of PostgreSQL's manual). */
import { GrpcStatus, isLogboomError, type LogboomError } from '../../../../lib/base/errors.js';

export const SqlState = {
  warning: '01000',
  protocolViolation: '08P01',
  featureNotSupported: '0A000',
  dataException: '22000',
  outOfRange: '22003',
  invalidEncoding: '22021',
  invalidParameterValue: '22023',
  invalidText: '22P02',
  invalidBinary: '22P03',
  activeTransaction: '25001',
  readOnlyTransaction: '25006',
  noActiveTransaction: '25P01',
  failedTransaction: '25P02',
  unknownStatement: '26000',
  invalidAuthorization: '28000',
  invalidPassword: '28P01',
  unknownCursor: '34000',
  unknownSavepoint: '3B001',
  invalidQuery: '42000',
  insufficientPrivilege: '42501',
  syntaxError: '42601',
  undefinedColumn: '42703',
  undefinedObject: '42704',
  undefinedTable: '42P01',
  duplicateCursor: '42P03',
  duplicateStatement: '42P05',
  insufficientResources: '53000',
  outOfMemory: '53200',
  tooManyConnections: '53300',
  limitExceeded: '54000',
  wrongState: '55000',
  fixedSetting: '55P02',
  queryCancelled: '57014',
  shuttingDown: '57P01',
  cannotConnectNow: '57P03',
  systemError: '58000',
  internalError: 'XX000',
  dataCorrupted: 'XX001',
} as const;
export type SqlState = (typeof SqlState)[keyof typeof SqlState];

export class PostgresError extends Error {
  readonly state: SqlState;
  /** Logboom's own reason, which the client gets as the detail. */
  readonly reason: string | undefined;

  constructor(state: SqlState, message: string, reason?: string) {
    super(message);
    this.state = state;
    this.reason = reason;
  }
}

export const protocolViolation = (message: string): PostgresError =>
  new PostgresError(SqlState.protocolViolation, message);

export const notSupported = (message: string): PostgresError =>
  new PostgresError(SqlState.featureNotSupported, message);

/** Quotes and truncates a client's name or value for an error message. */
export const shown = (text: string): string => JSON.stringify(text.slice(0, 100));

const byReason: Partial<Record<LogboomError['reason'], SqlState>> = {
  SQL_NOT_ALLOWED: SqlState.readOnlyTransaction,
  SQL_FAILED: SqlState.dataException,
  SQL_UNAVAILABLE: SqlState.featureNotSupported,
  QUERY_LIMIT_EXCEEDED: SqlState.limitExceeded,
  REQUEST_TOO_LARGE: SqlState.limitExceeded,
  SHUTTING_DOWN: SqlState.shuttingDown,
  ACCESS_UNAVAILABLE: SqlState.cannotConnectNow,
};

/** The key is DuckDB's class of the error, or the limit that was reached. */
const byFact = new Map<unknown, SqlState>([
  ['Parser', SqlState.syntaxError],
  ['Catalog', SqlState.undefinedObject],
  ['Not implemented', SqlState.featureNotSupported],
  ['Conversion', SqlState.invalidText],
  ['Out of Range', SqlState.outOfRange],
  ['sql.timeoutMs', SqlState.queryCancelled],
  ['sql.memoryBytes', SqlState.outOfMemory],
]);

/** The message has to be matched, because DuckDB has one class for all binding errors. */
const unknownColumn = /Referenced column .* not found|does not have a column named/;

const byStatus: Record<GrpcStatus, SqlState> = {
  [GrpcStatus.cancelled]: SqlState.queryCancelled,
  [GrpcStatus.invalidArgument]: SqlState.invalidQuery,
  [GrpcStatus.deadlineExceeded]: SqlState.queryCancelled,
  [GrpcStatus.notFound]: SqlState.undefinedTable,
  [GrpcStatus.alreadyExists]: SqlState.wrongState,
  [GrpcStatus.permissionDenied]: SqlState.insufficientPrivilege,
  [GrpcStatus.resourceExhausted]: SqlState.insufficientResources,
  [GrpcStatus.failedPrecondition]: SqlState.wrongState,
  [GrpcStatus.aborted]: SqlState.wrongState,
  [GrpcStatus.outOfRange]: SqlState.wrongState,
  [GrpcStatus.unimplemented]: SqlState.featureNotSupported,
  [GrpcStatus.internal]: SqlState.internalError,
  [GrpcStatus.unavailable]: SqlState.systemError,
  [GrpcStatus.dataLoss]: SqlState.dataCorrupted,
  [GrpcStatus.unauthenticated]: SqlState.invalidPassword,
};

/** Returns undefined for a bug, whose message is not for clients. */
export function asPostgresError(error: unknown): PostgresError | undefined {
  if (error instanceof PostgresError) return error;
  if (!isLogboomError(error)) return undefined;
  const { reason, message, facts, status } = error;
  if (facts['class'] === 'Binder' && unknownColumn.test(message))
    return new PostgresError(SqlState.undefinedColumn, message, reason);
  const state = byFact.get(facts['class'] ?? facts['limit']) ?? byReason[reason] ?? byStatus[status];
  return new PostgresError(state, message, reason);
}
