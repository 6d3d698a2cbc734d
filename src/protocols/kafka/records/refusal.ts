/** Refusals for which Kafka has a more exact code than their reason gives. */
import { isLogboomError, LogboomError } from '../../../base/errors.js';
import { ErrorCode, errorCodeOf } from '../wire/error-codes.js';
import type { Reason } from '../../../base/errors.js';

export class Refusal extends LogboomError {
  readonly kafkaCode: ErrorCode;

  constructor(kafkaCode: ErrorCode, reason: Reason, message: string) {
    super(reason, message);
    this.kafkaCode = kafkaCode;
  }
}

/** The shard or the producer changed during the request, or the shard has no replica here. A retry finds them as they are. */
const outdated: readonly Reason[] = ['STREAM_EPOCH_MISMATCH', 'CHECKPOINT_MISMATCH', 'PARTITION_NOT_FOUND'];

export function codeOf(error: unknown): ErrorCode {
  if (error instanceof Refusal) return error.kafkaCode;
  if (isLogboomError(error) && outdated.includes(error.reason)) return ErrorCode.notLeaderOrFollower;
  return errorCodeOf(error, 'partition');
}

export function invalidBatch(problem: string): Refusal {
  return new Refusal(ErrorCode.invalidRecord, 'BATCH_MALFORMED', `The record batch is malformed: ${problem}.`);
}

export function batchTooLarge(bytesMax: number): LogboomError {
  const message = `Uncompressed, the batch exceeds the ${bytesMax} bytes of limits.batchBytes; send smaller batches.`;
  return new LogboomError('BATCH_TOO_LARGE', message);
}

export function noTransactions(code: ErrorCode): Refusal {
  return new Refusal(code, 'UNIMPLEMENTED', 'Logboom has no transactions; remove transactional.id from the producer.');
}
