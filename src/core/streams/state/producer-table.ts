/** Producer states: all are in the store, and the most recently used are cached in memory. */
import type { StateReader, StateTransaction } from '../../../lib/base/state-machine.js';
import { decodeUtf8, encodeUtf8 } from '../../../lib/base/bytes.js';
import { awayEntry } from '../../../lib/base/shards.js';
import { asSeq } from '../../../lib/base/ids.js';
import { decodeCheckpointPiece, decodeProducerValue, encodeProducerValue } from '../format/index-values.js';
import type { ProducerValue } from '../format/index-values.js';
import { checkpointPieceKey, producerKey } from '../format/keys.js';
import { appendTimeOf } from '../common/time-reset.js';
import type { ProducerView, StreamView } from '../common/types.js';

/**
 * The producers as apply sees them. An evicted state is read back through the transaction, which sees all earlier
 * writes. So the cache's contents never affect the result of apply.
 */
export class ProducerTable {
  readonly #cachedMax: number;
  /** The entries are in order of use, the least recent first. */
  readonly #cached = new Map<string, ProducerValue>();

  constructor(cachedMax: number) {
    this.#cachedMax = cachedMax;
  }

  get(streamId: number, producerId: string, transaction: StateTransaction): ProducerValue | undefined {
    const name = cacheName(streamId, producerId);
    let value = this.#cached.get(name);
    if (value === undefined) {
      const bytes = transaction.getIndex(producerKey(streamId, producerId));
      if (bytes === undefined) return undefined;
      value = decodeProducerValue(bytes);
    } else this.#cached.delete(name);
    this.#remember(name, value);
    return value;
  }

  put(streamId: number, producerId: string, value: ProducerValue, transaction: StateTransaction): void {
    transaction.putIndex(producerKey(streamId, producerId), encodeProducerValue(value));
    const name = cacheName(streamId, producerId);
    this.#cached.delete(name);
    this.#remember(name, value);
  }

  delete(streamId: number, producerId: string, transaction: StateTransaction): void {
    transaction.deleteIndex(producerKey(streamId, producerId));
    this.#cached.delete(cacheName(streamId, producerId));
  }

  clear(): void {
    this.#cached.clear();
  }

  #remember(name: string, value: ProducerValue): void {
    this.#cached.set(name, value);
    if (this.#cached.size <= this.#cachedMax) return;
    for (const oldest of this.#cached.keys()) {
      this.#cached.delete(oldest);
      return;
    }
  }
}

const cacheName = (streamId: number, producerId: string): string => `${streamId}/${producerId}`;

/**
 * Returns a producer's state; undefined if the stream does not know it. A restarted producer asks for it before it
 * resumes.
 */
export function getProducer(reader: StateReader, stream: StreamView, producerId: string): ProducerView | undefined {
  const bytes = reader.getIndex(producerKey(stream.id, producerId));
  if (bytes === undefined) return undefined;
  const value = decodeProducerValue(bytes);
  return {
    epoch: value.epoch,
    nextRecordNumber: value.nextNumber,
    lastSeq: asSeq(value.lastSeq),
    lastAppendMs: appendTimeOf(stream, value.lastSeq, value.lastAppendMs),
  };
}

/** Returns the value of `awayEntry` in the producer's checkpoint, or undefined if the producer is not marked as away. */
export function awayMarkOf(reader: StateReader, stream: StreamView, producerId: string): string | undefined {
  const bytes = reader.getIndex(producerKey(stream.id, producerId));
  const producer = bytes && decodeProducerValue(bytes);
  if (producer?.checkpoint === undefined) return undefined;
  const first = reader.getIndex(checkpointPieceKey(stream.id, producer.lsn, encodeUtf8(awayEntry), 0));
  return first && decodeUtf8(decodeCheckpointPiece(first).piece);
}
