/** Classifies an append by its record numbers and the stored state of its producer. */
import { assert } from '../../../lib/base/assert.js';
import { asLsn, asSeq } from '../../../lib/base/ids.js';
import { decodeBatchValue, decodeProducerBatchValue, type ProducerValue } from '../format/index-values.js';
import { batchKey, producerBatchKey } from '../format/keys.js';
import type { StreamState } from '../state/stream-table.js';
import type { ProducerPosition, RefusedResult, StreamsResult } from '../common/types.js';
import { refused, type ApplyContext } from './apply-context.js';
import { appendTimeOf } from '../common/time-reset.js';
import { checkpointMismatch, isRepeatedChange } from './change-checkpoint.js';
import type { AppendCommand, RepeatedBatch } from './commands.js';

export type ProducerVerdict =
  | { readonly type: 'no-producer' }
  | { readonly type: 'new-producer' }
  | { readonly type: 'next-batch'; readonly producer: ProducerValue }
  | { readonly type: 'decided'; readonly result: StreamsResult };

/**
 * `next` is the producer's next expected record number, or 0 for an unknown producer:
 *
 *     epoch lower than the known one             PRODUCER_FENCED
 *     first > next                               PRODUCER_GAP
 *     first = next                               appended
 *     first < next < first + count               PRODUCER_OVERLAP
 *     first + count <= next, and a stored batch has the same first and count
 *                            same content        duplicate: returns the original result
 *                            other content       PRODUCER_CONFLICT
 *     first + count <= next otherwise            PRODUCER_OVERLAP: stored with other batch boundaries, or since deleted
 *                                                by retention, so the content cannot be compared
 *
 * Every rejection includes `next_record_number`. If the last two cases depend on a sealed batch, the answer is `maybe-sealed`.
 */
export function judgeProducer(stream: StreamState, command: AppendCommand, context: ApplyContext): ProducerVerdict {
  const position = command.producer;
  if (position === undefined) return { type: 'no-producer' };
  const producer = context.producers.get(stream.id, position.id, context.transaction);
  const refusal = fencedOrGap(position, producer);
  if (refusal !== undefined) return decided(refusal);
  if (producer === undefined) return { type: 'new-producer' };
  if (position.firstRecordNumber === producer.nextNumber) return { type: 'next-batch', producer };
  return decided(judgeStored(stream, command, position, producer, context));
}

/** Returns PRODUCER_FENCED or PRODUCER_GAP if the position calls for either. */
export function fencedOrGap(
  position: ProducerPosition,
  producer: ProducerValue | undefined,
): RefusedResult | undefined {
  const nextNumber = producer?.nextNumber ?? 0;
  if (producer !== undefined && position.epoch < producer.epoch) return fenced(position, producer);
  return position.firstRecordNumber > nextNumber ? gap(position, nextNumber) : undefined;
}

function judgeStored(
  stream: StreamState,
  command: AppendCommand,
  position: ProducerPosition,
  producer: ProducerValue,
  context: ApplyContext,
): StreamsResult {
  if (position.firstRecordNumber + command.recordCount > producer.nextNumber) {
    return overlap(command, position, producer, false);
  }
  const stored = retainedBatch(stream, command, position.firstRecordNumber, producer, context);
  if (stored === 'maybe-sealed') return { type: stored, producerLsn: producer.lsn, lastSeq: producer.lastSeq };
  if (stored?.recordCount !== command.recordCount) return overlap(command, position, producer, stored !== undefined);
  if (stored.contentCrc !== command.contentCrc || stored.uncompressedBytes !== command.uncompressedBytes) {
    return refused(
      'PRODUCER_CONFLICT',
      `Producer ${JSON.stringify(position.id)} has already stored ${numbers(command, position)} with different ` +
        'content.',
      { ...facts(producer), first_seq: stored.firstSeq },
    );
  }
  // The records were stored without this change. Answering as a duplicate would claim that it was applied.
  if (command.checkpoint !== undefined && !isRepeatedChange(command.checkpoint, producer)) {
    return checkpointMismatch(command.checkpoint, producer);
  }
  if (position.epoch > producer.epoch) {
    context.producers.put(stream.id, position.id, { ...producer, epoch: position.epoch }, context.transaction);
  }
  return repeated(stream, stored);
}

/**
 * Returns the retained batch that begins with the append's first record number. A batch below the tail counts as absent
 * from the store even if it is still there, because physical deletion progresses differently on each replica. About a
 * sealed batch, apply knows only what the command says.
 */
function retainedBatch(
  stream: StreamState,
  { repeat }: AppendCommand,
  firstNumber: number,
  producer: ProducerValue,
  { transaction, segments }: ApplyContext,
): RepeatedBatch | 'maybe-sealed' | undefined {
  const tailSeq = segments.tailSeq(stream);
  const entry = transaction.getIndex(producerBatchKey(stream.id, producer.lsn, firstNumber));
  const stored = entry && decodeProducerBatchValue(entry);
  if (stored !== undefined && stored.firstSeq >= tailSeq) {
    const bytes = transaction.getIndex(batchKey(stream.id, stored.firstSeq));
    assert(
      bytes !== undefined,
      () => `stream ${stream.id} has no batch at seq ${stored.firstSeq}, but its producer has`,
    );
    return { ...stored, appendTimeMs: decodeBatchValue(bytes).appendTimeMs };
  }
  if (tailSeq === stream.firstSeq || producer.lastSeq < stream.firstSeq) return undefined;
  if (repeat?.producerLsn !== producer.lsn) return 'maybe-sealed';
  if (repeat.batch !== undefined) return repeat.batch.firstSeq >= stream.firstSeq ? repeat.batch : undefined;
  return repeat.belowSeq >= tailSeq ? undefined : 'maybe-sealed';
}

function repeated(stream: StreamState, stored: RepeatedBatch): StreamsResult {
  return {
    type: 'appended',
    streamEpoch: stream.epoch,
    firstSeq: asSeq(stored.firstSeq),
    lastSeq: asSeq(stored.firstSeq + stored.recordCount - 1),
    lsn: asLsn(stored.lsn),
    appendTimeMs: appendTimeOf(stream, stored.firstSeq, stored.appendTimeMs),
    repeated: true,
  };
}

function fenced(position: ProducerPosition, producer: ProducerValue): RefusedResult {
  return refused(
    'PRODUCER_FENCED',
    `Producer ${JSON.stringify(position.id)} has appended with epoch ${producer.epoch}; epoch ${position.epoch} is fenced.`,
    facts(producer),
  );
}

function gap(position: ProducerPosition, nextNumber: number): RefusedResult {
  return refused(
    'PRODUCER_GAP',
    `Producer ${JSON.stringify(position.id)} sent record number ${position.firstRecordNumber}, but the next ` +
      `expected number is ${nextNumber}.`,
    { next_record_number: nextNumber, first_record_number: position.firstRecordNumber },
  );
}

function overlap(
  command: AppendCommand,
  position: ProducerPosition,
  producer: ProducerValue,
  isCutOtherwise: boolean,
): RefusedResult {
  const reachesBeyond = position.firstRecordNumber + command.recordCount > producer.nextNumber;
  const why = reachesBeyond
    ? `the numbers below ${producer.nextNumber} are stored already`
    : isCutOtherwise
      ? 'they are stored already, with different batch boundaries'
      : 'they are stored already, with different batch boundaries or in batches that were deleted since';
  return refused(
    'PRODUCER_OVERLAP',
    `Producer ${JSON.stringify(position.id)} sent ${numbers(command, position)}: ${why}; continue with ` +
      `${producer.nextNumber}.`,
    facts(producer),
  );
}

function numbers(command: AppendCommand, position: ProducerPosition): string {
  return `record numbers ${position.firstRecordNumber} to ${position.firstRecordNumber + command.recordCount - 1}`;
}

const facts = (producer: ProducerValue): Record<string, number> => ({
  next_record_number: producer.nextNumber,
  producer_epoch: producer.epoch,
});

const decided = (result: StreamsResult): ProducerVerdict => ({ type: 'decided', result });
