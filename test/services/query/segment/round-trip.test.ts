/** A segment gives back every batch byte for byte, however its sender has encoded it. */
import fc from 'fast-check';
import { beforeEach, expect, it } from 'vitest';
import { Codec } from '../../../../src/lib/base/ports/compressor.js';
import { RecordSetSplitter } from '../../../../src/lib/records/parts.js';
import type { QueryBatch } from '../../../../src/services/query/common/records.js';
import type { SearchSegment } from '../../../../src/services/query/common/segments.js';
import type { StoredBatch } from '../../../../src/services/query/segment/batch-facts.js';
import { decodeAllBatches } from '../../../../src/services/query/segment/decode.js';
import { withSegmentFile } from '../../../../src/services/query/segment/segment-file.js';
import { rounds } from '../../../support/rounds.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { batchOfBytes } from '../records/batches.js';
import { batchLists, contents } from './any-batches.js';
import { batchOf, contentOf, field, orderOf, storedOf, writeStored } from './support.js';
import type { SegmentBuildRequest, SegmentOutcome } from '../../../../src/services/query/index/build-messages.js';
import { writeSegmentTask } from '../../../../src/services/query/index/tasks.js';

let folder = '';
beforeEach(async () => void (folder = await temporaryDirectory()));

function expectSame(segment: SearchSegment, stored: readonly StoredBatch[]): void {
  const given = withSegmentFile(segment, decodeAllBatches);
  expect(given.map(({ facts }) => facts)).toEqual(stored.map(({ facts }) => facts));
  expect(given.map(({ content }) => content.toString('hex'))).toEqual(
    stored.map(({ facts, payload }) => contentOf({ ...facts, payload }).toString('hex')),
  );
}

/** Builds a derived file, and returns it as the input of a merge. */
function derive(
  stored: readonly StoredBatch[],
  rest: Partial<SegmentBuildRequest> = {},
): SegmentBuildRequest['merged'][number] {
  const outcome = writeSegmentTask.run(orderOf(folder, stored, rest)) as SegmentOutcome;
  if (outcome.type !== 'written') throw new Error(outcome.type);
  return { segment: outcome.segment, kept: outcome.slices.map((slice) => ({ ...slice, shift: -slice.fromSeq })) };
}

const fromZero = (stored: readonly StoredBatch[]): StoredBatch[] =>
  stored.map(({ facts, payload }) => ({
    payload,
    facts: { ...facts, firstSeq: facts.firstSeq - stored[0]!.facts.firstSeq },
  }));

it('gives back any batches, also from a derived file after a merge', () => {
  const property = fc.property(batchLists, fc.constantFrom(1, 100, 2 ** 20), fc.nat(), (stored, blockBytes, draw) => {
    const { segment } = writeStored(`${folder}/whole`, stored, { blockBytes });
    expectSame(segment, stored);
    const cut = 1 + (draw % stored.length);
    const merged = [derive(stored.slice(0, cut), { blockBytes })];
    expectSame(derive(stored.slice(cut), { blockBytes, merged }).segment, fromZero(stored));
  });
  fc.assert(property, { numRuns: rounds(100, 1000) });
});

it('needs no second copy of a batch in any order of fields and label sets', () => {
  // Without a line of some length, a batch may be little but unused label sets, which is the next test's case.
  const line = field(0x0a, field(0x0a, Buffer.alloc(1000)));
  const property = fc.property(contents(false), ({ content, recordCount, codec }) => {
    const splitter = new RecordSetSplitter();
    splitter.open(Buffer.concat([line, content]), codec === Codec.zstdLabels, recordCount + 1);
    while (splitter.next());
    expect(splitter.frame()).toBeDefined();
  });
  fc.assert(property, { numRuns: rounds(200, 2000) });
});

it('keeps a batch of little but unused label sets as it is, and makes no object for each', () => {
  const content = Buffer.concat([Buffer.alloc(20_000, field(0x12, Buffer.alloc(0))), field(0x0a, Buffer.alloc(0))]);
  const splitter = new RecordSetSplitter();
  for (splitter.open(content, true, 1); splitter.next(););
  expect(splitter.frame()).toBeUndefined();
  const stored = [storedOf(batchOfBytes(0, 1, content, Codec.zstdLabels))];
  expectSame(writeStored(folder, stored).segment, stored);
});

it('does not decode and sort megabytes of labels at once', () => {
  const firstSeqOf = (sources: number): number | undefined => {
    const lines = Array.from({ length: sources }, (_, at) => ({
      value: '',
      labels: { id: `${999 - at}`.padEnd(60_000, 'x') },
    }));
    const { segment } = writeStored(folder, [storedOf(batchOf(0, lines))], { blockBytes: 1024 });
    return withSegmentFile(segment, (file) => file.directory.groups[0]?.blocks[0]?.fromSeq);
  };
  expect([firstSeqOf(3), firstSeqOf(71)]).toEqual([2, 0]);
});

it('holds more records, sources and shapes than a group does', () => {
  const lines = (from: number): QueryBatch =>
    batchOf(
      from,
      Array.from({ length: 9000 }, (_, at) => ({
        value: at % 2 === 0 ? '' : `{"n":${from + at}}`,
        labels: { id: `${from + at}` },
        attributes: { trace: `${at}-${from}` },
      })),
    );
  const stored = [storedOf(lines(0)), storedOf(lines(9000))];
  expectSame(writeStored(folder, stored).segment, stored);
});

it('leaves out the batches that retention has deleted', () => {
  const stored = [0, 1, 2].map((seq) => storedOf(batchOf(seq, [{ value: `line ${seq}` }])));
  const { segment, kept } = derive(stored);
  const merged = [{ segment, kept: [{ ...kept[0]!, fromSeq: 1 }] }];
  expectSame(derive([], { merged }).segment, fromZero(stored.slice(1)));
});
