/** Finds the seq ranges of a segment that may match a log query, so that a reader loads only those batches. */
import { rejected } from '../columns/block-rows.js';
import type { SeqRange } from '../common/records.js';
import { joinSeqRanges } from '../common/spans.js';
import type { ScanFailure } from './segment-blocks.js';
import { visitBlocks, type BlocksInput } from './segment-rows.js';

/** The ranges ascend. */
export type SeqsOutput = { readonly type: 'read'; readonly ranges: readonly SeqRange[] } | ScanFailure;

/** Each range costs a load, so those of one segment are joined until there are about this many at most. */
const rangesMax = 32;
/** Ranges that are closer than the size of a large batch are joined too, or that batch would be loaded for each of them. */
const gapWeightMin = 2 ** 20;

export function selectSeqs(input: BlocksInput): SeqsOutput {
  const { segment } = input;
  const width = Math.ceil((segment.toSeq - segment.fromSeq) / rangesMax);
  const found = new Map<number, SeqRange>();
  const note = (seq: number): void => {
    const slot = Math.floor((seq - segment.fromSeq) / width);
    const { fromSeq = seq, toSeq = seq } = found.get(slot) ?? {};
    if (seq < fromSeq || seq >= toSeq)
      found.set(slot, { fromSeq: Math.min(fromSeq, seq), toSeq: Math.max(toSeq, seq + 1) });
  };
  const output = visitBlocks(input, Infinity, (rows, filterLines) => {
    filterLines();
    for (const { from, to } of rows.runs)
      for (let row = from; row < to; row += 1) if (rows.states[row] !== rejected) note(rows.shardSeqAt(row));
  });
  if (output.type !== 'read') return output;
  if (output.missing !== undefined) return { type: 'missing', missing: output.missing };
  const gapMin = ((segment.shared?.records ?? segment.toSeq - segment.fromSeq) * gapWeightMin) / segment.weight;
  return { type: 'read', ranges: joinSeqRanges([...found.values()], gapMin) };
}
