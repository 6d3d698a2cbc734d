import { expect, it, vi } from 'vitest';
import { readLabels } from '../../../../src/services/query/records/fields.js';
import { GroupReader } from '../../../../src/services/query/segment/group-reader.js';
import { withSegmentFile } from '../../../../src/services/query/segment/segment-file.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { writeLines } from './support.js';

vi.mock('../../../../src/services/query/records/fields.js', { spy: true });

it('makes a map of the labels of many sources only when all of one are read', async () => {
  const lines = Array.from({ length: 400 }, (_, at) => ({
    value: `connection ${at} was closed`,
    timeNanos: BigInt((at * 37) % 101) * 1_000_000n,
    labels: { connection: String(at) },
  }));
  const { segment } = writeLines(await temporaryDirectory(), lines, { blockBytes: 4096 });

  withSegmentFile(segment, (file) => {
    const stored = file.directory.groups[0]!;
    expect(stored.blocks.length).toBeGreaterThan(2);
    const group = new GroupReader(file, stored, 'web');
    for (const block of stored.blocks.toReversed()) {
      vi.mocked(readLabels).mockClear();
      const runs = group.runsOf(block);
      expect(group.runsOf(block)).toBe(runs);
      for (const { from, labels, minMs } of runs) {
        const line = lines[group.seqs[from]!]!;
        expect([labels.get('connection'), BigInt(minMs) * 1_000_000n]).toEqual([
          line.labels.connection,
          line.timeNanos,
        ]);
      }
      expect(readLabels).not.toHaveBeenCalled();
      for (const { labels } of runs) expect(new Map(labels).get('connection')).toBe(labels.get('connection'));
      expect(readLabels).toHaveBeenCalledTimes(block.rowCount);
    }
  });
});
