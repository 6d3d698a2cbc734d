/** What the indexer has done in worker threads. */
import { mkdirSync, writeFileSync } from 'node:fs';
import type { Task } from '../../../lib/platform/worker-pool.js';
import type { Segment } from '../common/blocks.js';
import type { Batch } from '../common/records.js';
import { BatchReader } from '../records/batch-reader.js';
import { describeBlock, timesOf, type BlockContent } from './block-content.js';
import { encodeSegment, readContents } from './segment-file.js';
import { segmentName } from './segment-name.js';
import { writeSegmentName, type SegmentOrder, type SegmentOutcome } from './segment-order.js';

export const writeSegmentTask: Task<SegmentOrder, SegmentOutcome> = {
  name: writeSegmentName,
  run({ folder, topic, origin, firstSeq, earlier, blocks }) {
    const contents: BlockContent[] = [];
    for (const segment of earlier) {
      const known = readContents(segment);
      if (known === undefined) return { type: 'unreadable', segment };
      contents.push(...known.filter((block) => block.toSeq > firstSeq));
    }
    const damage = addBlocks(contents, topic, blocks);
    const span = {
      fromSeq: contents[0]?.fromSeq ?? 0,
      toSeq: contents.at(-1)?.toSeq ?? 0,
      blockCount: contents.length,
      ...timesOf(contents),
    };
    const name = segmentName(span, origin);
    const segment: Segment = { ...span, path: `${folder}/${name}` };
    const bytes = encodeSegment(name, contents);
    try {
      mkdirSync(folder, { recursive: true });
      // Neither synced nor renamed: a file that a crash has torn fails its checksums.
      writeFileSync(segment.path, bytes);
    } catch (error) {
      return { type: 'unwritable', problem: String(error) };
    }
    return { type: 'written', segment, fileBytes: bytes.length, damage };
  },
};

function addBlocks(contents: BlockContent[], topic: string, blocks: readonly (readonly Batch[])[]): string | undefined {
  const reader = new BatchReader(topic);
  let firstDamage: string | undefined;
  for (const batches of blocks) {
    const { content, damage } = describeBlock(reader, batches);
    contents.push(content);
    firstDamage ??= damage;
  }
  return firstDamage;
}
