import type { HeaderField, HeaderReader } from '../../../lib/base/header-reader.js';
import {
  producerLimitReached,
  refused,
  streamGone,
  unmetCondition,
  type ApplyContext,
  type CommandDefinition,
} from './apply-context.js';
import { changeCheckpoint, decodeCheckpointChange, encodeCheckpointChange } from './change-checkpoint.js';
import type { AppendCommand, SealedRepeat } from './commands.js';
import { judgeProducer, type ProducerVerdict } from './judge-producer.js';
import { judgeAppendId, keepReceipt, receiptsOf } from './receipts.js';
import { InvariantViolation } from '../../../lib/base/assert.js';
import { asSeq } from '../../../lib/base/ids.js';
import { isCodec, type Codec } from '../../../lib/base/ports/compressor.js';
import { encodeBatchValue, encodeProducerBatchValue, type CheckpointHead } from '../format/index-values.js';
import { batchKey, producerBatchKey } from '../format/keys.js';
import type { StreamState } from '../state/stream-table.js';
import { encodeStoredHead } from '../format/stored-records.js';
import type { AppendId, ProducerPosition, StreamsResult } from '../common/types.js';

export const append: CommandDefinition<AppendCommand> = {
  type: 4,
  version: 1,
  sinceFeatureLevel: 1,
  hasPayload: true,
  encode: encodeAppend,
  decode: decodeAppend,
  apply: applyAppend,
};

function encodeAppend(command: AppendCommand): readonly HeaderField[] {
  const { producer } = command;
  return [
    command.streamId,
    command.codec,
    command.recordCount,
    command.uncompressedBytes,
    command.contentCrc,
    command.producersMax,
    command.expectedNextSeq ?? null,
    command.fencingToken ?? null,
    command.expectedEpoch ?? null,
    producer?.id ?? null,
    producer?.epoch ?? null,
    producer?.firstRecordNumber ?? null,
    ...encodeLaterFields(command),
  ];
}

/** A command ends after the last field that it uses, so that it has the encoding of the lowest feature level that can hold it. */
function encodeLaterFields({ checkpoint, repeat, isKeyed, id }: AppendCommand): readonly HeaderField[] {
  const change = encodeCheckpointChange(checkpoint);
  if (repeat === undefined && !isKeyed && id === undefined) return change;
  const fields = [change[0] ?? null, repeat === undefined ? null : encodeRepeat(repeat)];
  if (id === undefined) return isKeyed ? [...fields, true] : fields;
  return [...fields, isKeyed === true, [id.sender, id.slot, id.number, id.oldestOpen, id.sentMs, id.isRetry]];
}

function decodeId(header: HeaderReader): AppendId {
  return {
    sender: header.integer(),
    slot: header.integer(),
    number: header.integer(),
    oldestOpen: header.integer(),
    sentMs: header.integer(),
    isRetry: header.boolean(),
  };
}

function encodeRepeat({ producerLsn, belowSeq, batch }: SealedRepeat): HeaderField {
  if (batch === undefined) return [producerLsn, belowSeq, null];
  const { firstSeq, recordCount, contentCrc, uncompressedBytes, lsn, appendTimeMs } = batch;
  return [producerLsn, belowSeq, [firstSeq, recordCount, contentCrc, uncompressedBytes, lsn, appendTimeMs]];
}

function decodeRepeat(header: HeaderReader): SealedRepeat {
  return {
    producerLsn: header.integer(),
    belowSeq: header.integer(),
    batch: header.optionalItem((item) => ({
      firstSeq: item.integer(),
      recordCount: item.integer(),
      contentCrc: item.integer(),
      uncompressedBytes: item.integer(),
      lsn: item.integer(),
      appendTimeMs: item.integer(),
    })),
  };
}

function decodeAppend(header: HeaderReader, payload: Uint8Array): AppendCommand {
  const command = {
    type: 'append',
    streamId: header.integer(),
    codec: decodeCodec(header.integer()),
    recordCount: header.integer(),
    uncompressedBytes: header.integer(),
    contentCrc: header.integer(),
    producersMax: header.integer(),
    expectedNextSeq: header.optionalInteger(),
    fencingToken: header.optionalText(),
    expectedEpoch: header.optionalInteger(),
    producer: decodeProducer(header),
    checkpoint: decodeCheckpointChange(header),
    repeat: header.isAtEnd ? undefined : header.optionalItem(decodeRepeat),
    ...(!header.isAtEnd && header.boolean() && { isKeyed: true as const }),
    id: header.isAtEnd ? undefined : header.item(decodeId),
    payload,
  } as const;
  if (command.recordCount === 0 || payload.length === 0) {
    throw new InvariantViolation('entry cannot be decoded: an append without records');
  }
  return command;
}

function decodeCodec(value: number): Codec {
  if (isCodec(value)) return value;
  throw new InvariantViolation(`entry cannot be decoded: codec ${value} is not known to this version`);
}

function decodeProducer(header: HeaderReader): ProducerPosition | undefined {
  const id = header.optionalText();
  const epoch = header.optionalInteger();
  const firstRecordNumber = header.optionalInteger();
  if (id === undefined || epoch === undefined || firstRecordNumber === undefined) return undefined;
  return { id, epoch, firstRecordNumber };
}

/**
 * Checks in this order: stream, id, expected epoch, fencing token, producer, expected next seq, producer limit, checkpoint.
 * The producer comes before the expected next seq, so that a conditional append that is retried after a lost response
 * is recognized as a duplicate instead of failing its condition.
 */
function applyAppend(command: AppendCommand, context: ApplyContext): StreamsResult {
  const stream = context.streams.applyingById(command.streamId);
  if (stream === undefined) return streamGone(command.streamId);
  const { id } = command;
  if (id === undefined) return appendTo(stream, command, context);
  const receipts = receiptsOf(context.transaction, stream.id);
  const result = judgeAppendId(stream, id, receipts) ?? appendTo(stream, command, context);
  if (result.type === 'appended' && !result.repeated) keepReceipt(stream.id, id, result, receipts, context);
  return result;
}

function appendTo(stream: StreamState, command: AppendCommand, context: ApplyContext): StreamsResult {
  const unmet = unmetCondition(stream, command);
  if (unmet !== undefined) return unmet;
  const verdict = judgeProducer(stream, command, context);
  if (verdict.type === 'decided') return verdict.result;
  if (command.expectedNextSeq !== undefined && command.expectedNextSeq !== stream.nextSeq) {
    return refused(
      'SEQ_MISMATCH',
      `The next record of stream ${JSON.stringify(stream.name)} will have seq ${stream.nextSeq}, not ${command.expectedNextSeq}.`,
      { next_seq: stream.nextSeq, expected_next_seq: command.expectedNextSeq },
    );
  }
  if (verdict.type === 'new-producer' && stream.producerCount >= command.producersMax) {
    return producerLimitReached(stream, command.producersMax);
  }
  const producer = verdict.type === 'next-batch' ? verdict.producer : undefined;
  if (command.checkpoint === undefined) return store(stream, command, verdict, producer?.checkpoint, context);
  const checkpoint = changeCheckpoint(stream.id, producer, command.checkpoint, context);
  return 'type' in checkpoint ? checkpoint : store(stream, command, verdict, checkpoint, context);
}

function store(
  stream: StreamState,
  command: AppendCommand,
  verdict: ProducerVerdict,
  checkpoint: CheckpointHead | undefined,
  context: ApplyContext,
): StreamsResult {
  const { lsn, timeMs, transaction, streams } = context;
  const firstSeq = stream.nextSeq;
  transaction.putRecords(encodeStoredHead(command, firstSeq, timeMs), command.payload);
  stream.nextSeq += command.recordCount;
  stream.bytesThrough += command.payload.length;
  stream.lastAppendMs = timeMs;
  streams.changed(stream);
  if (command.isKeyed && !stream.isKeyed) {
    stream.isKeyed = true;
    streams.store(stream, transaction);
  }
  const producerLsn = storeProducer(stream, command, verdict, checkpoint, context);
  transaction.putIndex(
    batchKey(stream.id, firstSeq),
    encodeBatchValue({
      lsn,
      recordCount: command.recordCount,
      storedBytes: command.payload.length,
      appendTimeMs: timeMs,
      bytesThrough: stream.bytesThrough,
      producer: command.producer && { lsn: producerLsn, firstNumber: command.producer.firstRecordNumber },
    }),
  );
  return {
    type: 'appended',
    streamEpoch: stream.epoch,
    firstSeq: asSeq(firstSeq),
    lastSeq: asSeq(stream.nextSeq - 1),
    lsn,
    appendTimeMs: timeMs,
    repeated: false,
  };
}

/** Advances the producer's state, and returns the LSN that its batches are keyed by; 0 without a producer. */
function storeProducer(
  stream: StreamState,
  command: AppendCommand,
  verdict: ProducerVerdict,
  checkpoint: CheckpointHead | undefined,
  { lsn, timeMs, transaction, streams, producers }: ApplyContext,
): number {
  const { producer } = command;
  if (producer === undefined) return 0;
  const producerLsn = verdict.type === 'next-batch' ? verdict.producer.lsn : lsn;
  const { epoch, firstRecordNumber } = producer;
  transaction.putIndex(
    producerBatchKey(stream.id, producerLsn, firstRecordNumber),
    encodeProducerBatchValue({
      firstSeq: stream.nextSeq - command.recordCount,
      recordCount: command.recordCount,
      contentCrc: command.contentCrc,
      uncompressedBytes: command.uncompressedBytes,
      epoch,
      lsn,
    }),
  );
  const nextNumber = firstRecordNumber + command.recordCount;
  const value = { lsn: producerLsn, epoch, nextNumber, lastSeq: stream.nextSeq - 1, lastAppendMs: timeMs, checkpoint };
  producers.put(stream.id, producer.id, value, transaction);
  if (verdict.type === 'new-producer') {
    stream.producerCount += 1;
    streams.store(stream, transaction);
  }
  return producerLsn;
}
