/** The part of a segment file that holds the framing needed to reassemble each batch. */
import type { RecordSetFrame, FramedLabelSet } from '../../../lib/records/parts.js';
import { PartWriter, unreadable, type Part, type PartReader } from './part.js';

/** A batch that cannot be reassembled byte for byte is also stored as a verbatim copy. */
export type StoredFrame = RecordSetFrame | { readonly copy: Part };

const one = new PartWriter(256);

/** Writes the frame with a length prefix, so that a reader can skip it. */
export function writeBatchFrame(out: PartWriter, frame: StoredFrame): void {
  one.reset(0);
  if ('copy' in frame) {
    one.number(0);
    one.part(frame.copy);
  } else {
    one.number(frame.numbers.length / 2);
    for (const number of frame.numbers) one.number(number);
    one.number(frame.labelSets.length);
    for (const { recordsBefore, labels } of frame.labelSets) {
      one.number(2 * recordsBefore + Number(labels !== undefined));
      if (labels !== undefined) one.sized(labels);
    }
  }
  out.number(one.length);
  out.reserve(one.length);
  out.append(one);
}

/** Returns the offset of each frame, after its length prefix. @throws SegmentUnreadable */
export function findFrames(input: PartReader, count: number): Uint32Array {
  const starts = new Uint32Array(count);
  for (let at = 0; at < count; at += 1) starts[at] = input.skip(input.number());
  return starts;
}

/** @throws SegmentUnreadable */
export function readBatchFrame(input: PartReader, recordCount: number): StoredFrame {
  const pairs = input.count();
  if (pairs === 0) return { copy: input.part() };
  const numbers: number[] = [];
  let records = 0;
  for (let pair = 0; pair < pairs; pair += 1) {
    numbers.push(input.atMost(2 ** 32), input.number());
    records += numbers[2 * pair + 1] as number;
  }
  if (records !== recordCount) throw unreadable('a batch has other records than it says');
  const labelSets: FramedLabelSet[] = [];
  for (let left = input.count(); left > 0; left -= 1) {
    const place = input.number();
    labelSets.push({ recordsBefore: Math.floor(place / 2), labels: place % 2 === 1 ? input.sized() : undefined });
  }
  return { numbers, labelSets };
}
