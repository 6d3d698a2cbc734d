/** Maps the failures of record requests to Kafka's error codes. */
import { isLogboomError, LogboomError, type Reason } from '../../../../lib/base/errors.js';
import { ErrorCode, errorCodeOf, KafkaRefusal } from '../wire/error-codes.js';

/**
 * The shard or the producer changed during the request, or the shard has no replica here. A retry sees the current
 * state.
 */
const outdated: readonly Reason[] = ['STREAM_EPOCH_MISMATCH', 'CHECKPOINT_MISMATCH', 'PARTITION_NOT_FOUND'];

export function codeOf(error: unknown): ErrorCode {
  if (isLogboomError(error) && outdated.includes(error.reason)) return ErrorCode.notLeaderOrFollower;
  return errorCodeOf(error, 'partition');
}

export function invalidBatch(problem: string): KafkaRefusal {
  return new KafkaRefusal(ErrorCode.invalidRecord, `The record batch is malformed: ${problem}.`, 'BATCH_MALFORMED');
}

export function batchTooLarge(bytesMax: number): LogboomError {
  const message = `Uncompressed, the batch exceeds the ${bytesMax} bytes of limits.batchBytes; send smaller batches.`;
  return new LogboomError('BATCH_TOO_LARGE', message);
}

export function noTransactions(code: ErrorCode): KafkaRefusal {
  return new KafkaRefusal(
    code,
    'Logboom has no transactions; remove transactional.id from the producer.',
    'UNIMPLEMENTED',
  );
}
