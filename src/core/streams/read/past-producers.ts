/** A stream's producers as they were when it ended at an earlier seq, for a recovery. */
import { indexPages } from '../../../lib/base/index-scan.js';
import type { IndexEntry } from '../../../lib/base/state-machine.js';
import type { StreamView } from '../common/types.js';
import { decodeProducerValue, encodeProducerValue, type ProducerValue } from '../format/index-values.js';
import { checkpointRange, Keyspace, streamRange } from '../format/keys.js';
import { batchHolding } from './batch-search.js';
import type { HistoryReader } from './history.js';
import { scanProducerBatches } from './producer-batches.js';

/** So many pieces of checkpoints take about 1 MiB. */
const entriesMax = 128;
const batchesMax = 1000;

/** Yields the producers that the stream had before its record `endSeq`. */
async function* producersBefore(
  reader: HistoryReader,
  stream: StreamView,
  endSeq: number,
): AsyncIterable<{ readonly key: Uint8Array; readonly producer: ProducerValue; readonly isAhead: boolean }> {
  const endLsn = endSeq < stream.nextSeq ? (await batchHolding(reader, stream, endSeq))?.lsn : undefined;
  for await (const entries of indexPages(reader, streamRange(Keyspace.producer, stream.id), entriesMax)) {
    for (const { key, value } of entries) {
      const producer = decodeProducerValue(value);
      const isAhead = producer.nextNumber > 0 && producer.lastSeq >= endSeq;
      if (producer.lsn < (endLsn || Infinity)) yield { key, producer, isAhead };
    }
  }
}

/** A checkpoint has no history, so a stream cannot be cut between two records of a producer that has one. */
export async function hasCheckpointAcross(reader: HistoryReader, stream: StreamView, endSeq: number): Promise<boolean> {
  for await (const { producer, isAhead } of producersBefore(reader, stream, endSeq))
    if (isAhead && (producer.checkpoint?.entryCount ?? 0) > 0) return true;
  return false;
}

/** Yields the index entries of the producers and of their checkpoints. Record numbers go back to `endSeq`. */
export async function* producerEntriesAt(
  reader: HistoryReader,
  stream: StreamView,
  endSeq: number,
): AsyncIterable<IndexEntry> {
  const checkpoints: number[] = [];
  for await (const { key, producer, isAhead } of producersBefore(reader, stream, endSeq)) {
    yield { key, value: encodeProducerValue(isAhead ? await rewound(reader, stream, producer, endSeq) : producer) };
    if (producer.checkpoint !== undefined) checkpoints.push(producer.lsn);
  }
  // The checkpoints are read in the order of their keys, so that each chunk of a snapshot is fetched only once.
  for (const lsn of checkpoints.sort((a, b) => a - b))
    for await (const pieces of indexPages(reader, checkpointRange(stream.id, lsn), entriesMax)) yield* pieces;
}

async function rewound(
  reader: HistoryReader,
  { id: streamId }: StreamView,
  producer: ProducerValue,
  endSeq: number,
): Promise<ProducerValue> {
  const scan = { streamId, producerLsn: producer.lsn, isReverse: true, limit: batchesMax };
  for (let number = producer.nextNumber, seq = producer.lastSeq + 1; ;) {
    const batches = await scanProducerBatches(reader, { ...scan, number, seq });
    for (const { firstSeq, firstNumber, recordCount } of batches) {
      if (firstSeq < endSeq) return { ...producer, nextNumber: number, lastSeq: firstSeq + recordCount - 1 };
      [number, seq] = [firstNumber, firstSeq];
    }
    if (batches.length < batchesMax) return { ...producer, nextNumber: number, lastSeq: 0 };
  }
}
