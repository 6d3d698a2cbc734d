/** The part of a segment file that lists its batches, with what is needed to put each together again. */
import type { Frame, FramedLabelSet } from '../../../lib/records/parts.js';
import { readFacts, writeFacts, type BatchFacts } from './batch-facts.js';
import { unreadable, type Part, type PartReader, type PartWriter } from './part.js';

/** A batch whose parts would not give the same bytes is in the file once more, as it is. */
export type ListedBatch = { readonly facts: BatchFacts } & ({ readonly frame: Frame } | { readonly copy: Part });

export function writeListed(out: PartWriter, batch: ListedBatch, before: BatchFacts | undefined): void {
  writeFacts(out, batch.facts, before);
  if ('copy' in batch) {
    out.number(0);
    out.part(batch.copy);
    return;
  }
  const { numbers, labelSets } = batch.frame;
  out.number(numbers.length / 2);
  for (const number of numbers) out.number(number);
  out.number(labelSets.length);
  for (const { recordsBefore, labels } of labelSets) {
    out.number(2 * recordsBefore + Number(labels !== undefined));
    if (labels !== undefined) out.sized(labels);
  }
}

/** @throws SegmentUnreadable */
export function readListed(input: PartReader, before: BatchFacts | undefined): ListedBatch {
  const facts = readFacts(input, before);
  const pairs = input.count();
  if (pairs === 0) return { facts, copy: input.part() };
  const numbers: number[] = [];
  let records = 0;
  for (let pair = 0; pair < pairs; pair += 1) {
    numbers.push(input.atMost(2 ** 32), input.number());
    records += numbers.at(-1) as number;
  }
  if (records !== facts.recordCount) throw unreadable('a batch has other records than it says');
  const labelSets: FramedLabelSet[] = [];
  for (let left = input.count(); left > 0; left -= 1) {
    const place = input.number();
    labelSets.push({ recordsBefore: Math.floor(place / 2), labels: place % 2 === 1 ? input.sized() : undefined });
  }
  return { facts, frame: { numbers, labelSets } };
}
