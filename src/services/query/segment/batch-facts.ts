/** The batches that a segment writer takes, and their encoding for the transfer to its thread. */
import { asBuffer } from '../../../lib/base/byte-buffer.js';
import type { Codec } from '../../../lib/base/ports/compressor.js';
import type { BatchHeader } from '../../../lib/base/ports/segment-codec.js';
import type { LoadedBatch } from '../../../core/streams/index.js';
import { PartReader, PartWriter } from './part.js';

export type BatchFacts = BatchHeader;

export interface WholeBatch {
  readonly facts: BatchFacts;
  /** The RecordSet, not compressed. */
  readonly content: Buffer;
  /** The result of `topicPrefixOf`, in a file of many topics. */
  readonly topicPrefix?: Buffer;
}

/** @param before the batch that was written before it, from which it differs little */
function writeFacts(out: PartWriter, facts: BatchFacts, before: BatchFacts | undefined): void {
  const { producer } = facts;
  out.signed(facts.lsn - (before?.lsn ?? 0));
  out.signed(facts.firstSeq - seqAfter(before));
  out.number(facts.recordCount);
  out.signed(facts.appendTimeMs - (before?.appendTimeMs ?? 0));
  out.number(facts.codec);
  out.number(facts.uncompressedBytes);
  out.number(facts.contentCrc);
  out.number(facts.storedBytes);
  out.number(Number(producer !== undefined));
  if (producer === undefined) return;
  out.sized(Buffer.from(producer.id));
  out.number(producer.epoch);
  out.number(producer.lsn);
  out.number(producer.firstRecordNumber);
}

function readFacts(input: PartReader, before: BatchFacts | undefined): BatchFacts {
  const lsn = (before?.lsn ?? 0) + input.signed();
  const firstSeq = seqAfter(before) + input.signed();
  const recordCount = input.number();
  const appendTimeMs = (before?.appendTimeMs ?? 0) + input.signed();
  const codec = input.number() as Codec;
  const uncompressedBytes = input.number();
  const contentCrc = input.number();
  const storedBytes = input.number();
  const producer =
    input.number() === 0
      ? undefined
      : { id: input.text(), epoch: input.number(), lsn: input.number(), firstRecordNumber: input.number() };
  return { lsn, firstSeq, recordCount, appendTimeMs, codec, uncompressedBytes, contentCrc, storedBytes, producer };
}

const seqAfter = (batch: BatchFacts | undefined): number => (batch ? batch.firstSeq + batch.recordCount : 0);

export interface StoredBatch {
  readonly facts: BatchFacts;
  readonly payload: Uint8Array;
}

/** Converts a batch for a derived file, which needs no producers. */
export const storedBatchOf = ({ lsn, records }: LoadedBatch): StoredBatch => ({
  facts: { ...records, lsn, storedBytes: records.payload.length, producer: undefined },
  payload: records.payload,
});

/** Packs the batches into a buffer of their own, which can be transferred to another thread. */
export function packStored(batches: readonly StoredBatch[]): Uint8Array {
  const out = new PartWriter(batches.reduce((sum, { payload }) => sum + payload.length + 64, 0));
  batches.forEach(({ facts, payload }, at) => {
    writeFacts(out, facts, batches[at - 1]?.facts);
    out.sized(payload);
  });
  return out.written;
}

export function unpackStored(packed: Uint8Array): StoredBatch[] {
  const batches: StoredBatch[] = [];
  for (const input = new PartReader(asBuffer(packed)); input.left > 0;)
    batches.push({ facts: readFacts(input, batches.at(-1)?.facts), payload: input.sized() });
  return batches;
}
