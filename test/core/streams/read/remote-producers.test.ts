/** Looks for a producer's batches in a long history, where each segment that is opened is a request. */
import { expect, test } from 'vitest';
import { expectResult } from '../../../../src/core/streams/index.js';
import { SealedPartition } from '../support/sealed-partition.js';

const segmentCount = 200;
const from = (id: string, firstRecordNumber: number) => ({ producer: { id, epoch: 1, firstRecordNumber } });

/** Each segment has a record of `steady`. The first also has the only one of `brief`, and every 45th one of `rare`. */
async function history(): Promise<SealedPartition> {
  const partition = new SealedPartition();
  partition.create('s');
  await partition.mustAppend('s', ['brief'], from('brief', 0));
  for (let at = 0; at < segmentCount; at++) {
    if (at % 45 === 0) await partition.mustAppend('s', ['rare'], from('rare', at / 45));
    await partition.mustAppend('s', ['steady'], from('steady', at));
    await partition.seal('s');
  }
  await partition.release();
  partition.isRemote = true;
  return partition;
}

test('a repeat from far back gets its first answer, and opens few segments', async () => {
  const partition = await history();
  for (let number = 0; number < segmentCount; number += 3) {
    partition.opened.clear();
    const result = await partition.propose(await partition.appendCommand('s', ['steady'], from('steady', number)));
    expect(result).toMatchObject({ type: 'appended', firstSeq: 2 + number + Math.floor(number / 45) });
    expect(partition.opened.size).toBeLessThan(40);
  }
});

test("a producer's context ends with its last record, and finds those that lie far apart", async () => {
  const partition = await history();
  const seqsAround = async (seq: number): Promise<number[]> => {
    const request = { seq, before: 10, after: 10, scope: 'producer' } as const;
    const { slices } = await partition.pages.getContext(partition.history, 's', request);
    return slices.map(({ firstSeq }) => firstSeq);
  };
  expect(await seqsAround(0)).toEqual([0]);
  expect(partition.opened.size).toBe(1);
  expect(await seqsAround(93)).toEqual([1, 47, 93, 139, 185]);
});

test.each(['producer', 'stream'] as const)(
  'the context in a %s has each record once while segments are merged under it',
  async (scope) => {
    const partition = await history();
    partition.featureLevel = 4;
    const seqsAround = async (): Promise<number[]> => {
      const { slices } = await partition.pages.getContext(partition.history, 's', {
        seq: 100,
        before: 60,
        after: 60,
        scope,
      });
      return slices.map(({ firstSeq }) => firstSeq);
    };
    const expected = await seqsAround();
    const { segments } = partition.machine;
    // Each original segment is merged with both its neighbours as soon as it is opened.
    partition.onOpen = (openedId) => {
      const opened = segments.byId(openedId);
      if (opened?.generation !== 0) return;
      const parts = [...segments.of(1).between(opened.fromSeq - 1, opened.toSeq + 1)];
      const { id } = expectResult(partition.run({ type: 'begin-segment', streamId: 1 }), 'segment-begun');
      const batches = parts.flatMap((part) => partition.files.get(part.id)!);
      partition.files.set(id, batches);
      const { fromSeq, bytesBefore } = parts[0]!;
      const generation = 1 + Math.max(...parts.map((part) => part.generation));
      const segment = { ...parts.at(-1)!, id, fromSeq, bytesBefore, generation, batchCount: batches.length };
      expectResult(
        partition.run({ type: 'merge-segments', segment, partIds: parts.map((part) => part.id) }),
        'segment-sealed',
      );
    };
    expect([await seqsAround(), expected.length]).toEqual([expected, 121]);
    expect(segments.count).toBeLessThan(100);
  },
);
