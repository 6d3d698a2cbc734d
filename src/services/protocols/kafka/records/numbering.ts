/**
 * Maps the sequences of Kafka's idempotent producers to our record numbers. Sequences begin anywhere, restart with each epoch and
 * wrap at 2^31; numbers begin at 0 and go on. Within one Kafka epoch the two differ by a constant, the shift, so our epoch is
 *
 *     Kafka's epoch * 2^31 + shift,    where shift = (sequence - number) mod 2^31
 *
 * The replicated state of the producer therefore has all that any node needs, and a higher Kafka epoch fences the lower ones.
 */
import { ErrorCode, KafkaRefusal } from '../wire/error-codes.js';
import type { Sequence } from './batch-header.js';

const sequences = 2 ** 31;

/** The state of a producer as a shard stores it. */
export interface StoredProducerState {
  readonly known: boolean;
  readonly epoch: number;
  readonly nextRecordNumber: number;
}

export interface NumberingPosition {
  readonly id: string;
  readonly epoch: number;
  readonly firstRecordNumber: number;
}

export const producerIdOf = ({ producerId }: Sequence): string => `kafka/${producerId}`;

export const kafkaEpochOf = (epoch: number): number => Math.floor(epoch / sequences);

const wrapped = (value: number): number => ((value % sequences) + sequences) % sequences;

export const nextSequenceOf = ({ epoch, nextRecordNumber }: StoredProducerState): number =>
  wrapped(epoch + nextRecordNumber);

/** Sequences wrap, so the shorter distance between the two decides their order. */
export const isBefore = (one: number, other: number): boolean => wrapped(one - other) > sequences / 2;

/**
 * Returns the producer position at which the batch belongs. If the position's epoch is not the state's, the batch
 * begins a new numbering.
 *
 * @throws KafkaRefusal
 */
export function numberingPositionOf(
  sequence: Sequence,
  { known, epoch, nextRecordNumber: next }: StoredProducerState,
): NumberingPosition {
  const id = producerIdOf(sequence);
  const knownEpoch = known ? kafkaEpochOf(epoch) : -1;
  if (sequence.epoch < knownEpoch) {
    const message = `Producer ${sequence.producerId} has written with epoch ${knownEpoch}, which fences epoch ${sequence.epoch}.`;
    throw new KafkaRefusal(ErrorCode.invalidProducerEpoch, message, 'PRODUCER_FENCED');
  }
  if (sequence.epoch > knownEpoch) {
    if (known && sequence.first !== 0) throw outOfOrder(sequence, 'a new epoch begins with sequence 0');
    return { id, epoch: sequence.epoch * sequences + wrapped(sequence.first - next), firstRecordNumber: next };
  }
  // Many record numbers map to this sequence. The one nearest to the next number is chosen.
  const ahead = wrapped(sequence.first - epoch - next);
  const firstRecordNumber = next + (ahead < sequences / 2 ? ahead : ahead - sequences);
  if (firstRecordNumber < 0) throw outOfOrder(sequence, `sequence ${wrapped(epoch + next)} is next`);
  return { id, epoch, firstRecordNumber };
}

export function outOfOrder({ producerId, first }: Sequence, why: string): KafkaRefusal {
  const message = `Producer ${producerId} sent sequence ${first}, but ${why}.`;
  return new KafkaRefusal(ErrorCode.outOfOrderSequenceNumber, message, 'PRODUCER_GAP');
}
