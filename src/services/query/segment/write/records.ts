/** Gives the records of a segment's batches to the kernels, and writes the frames that put them together again. */
import { Codec } from '../../../../lib/base/ports/compressor.js';
import { isErasedRecord } from '../../../../lib/records/erased.js';
import { RecordSetSplitter, type RecordSetFrame } from '../../../../lib/records/parts.js';
import type { BatchFacts, WholeBatch } from '../batch-facts.js';
import { writeBatchFrame } from '../frames.js';
import { PartWriter, type Part } from '../part.js';
import type { Kernels } from './kernels.js';

/**
 * Returns the part of frames.
 *
 * @param starts the address of each batch's content
 * @param storeCopy stores a batch that its frame would not give back byte for byte
 * @throws LogboomError DATA_CORRUPT
 */
export function addBatches(
  kernels: Kernels,
  batches: readonly Omit<WholeBatch, 'content'>[],
  starts: readonly number[],
  storeCopy: (content: Buffer) => Part,
): Buffer {
  const { call } = kernels;
  const frames = new PartWriter(1024);
  let index = 0;
  batches.forEach(({ facts, topicPrefix }, at) => {
    if (topicPrefix !== undefined && topicPrefix !== batches[at - 1]?.topicPrefix)
      call.setTopicPrefix(...kernels.pass(topicPrefix));
    const start = starts[at] as number;
    const end = start + facts.uncompressedBytes;
    const frame = call.addBatch(
      start,
      end,
      facts.codec === Codec.zstdLabels,
      index,
      facts.recordCount,
      facts.appendTimeMs,
    );
    if (frame !== 0) frames.sized(kernels.bytes(frame));
    else {
      const content = Buffer.from(kernels.heap.subarray(start, end));
      writeBatchFrame(frames, addUnusualBatch(kernels, facts, content, start, index) ?? { copy: storeCopy(content) });
    }
    index += facts.recordCount;
  });
  return frames.written;
}

function addUnusualBatch(
  kernels: Kernels,
  facts: BatchFacts,
  content: Buffer,
  start: number,
  firstIndex: number,
): RecordSetFrame | undefined {
  const { call } = kernels;
  const splitter = new RecordSetSplitter();
  const { reader } = splitter;
  const sourceOfSet: number[] = [];
  for (splitter.open(content, facts.codec === Codec.zstdLabels, facts.recordCount); splitter.next();) {
    if (isErasedRecord(content, reader.start, reader.end)) continue;
    const ms = reader.timestampMs(facts.appendTimeMs);
    const source = (sourceOfSet[reader.labelSet] ??= call.addSource(
      start + reader.labelsStart(),
      start + reader.labelsEnd(),
    ));
    const shape = call.addShape(...kernels.pass(splitter.shape.written));
    const { index, valueStart, valueEnd } = reader;
    call.addRecord(firstIndex + index, ms, reader.nanosAfter(ms), start + valueStart, start + valueEnd, source, shape);
  }
  return splitter.frame();
}
