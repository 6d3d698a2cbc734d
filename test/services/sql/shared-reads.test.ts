/** What a statement blames a peer for. test/integration/cluster/queries.long shares statements among real nodes. */
import { expect, test } from 'vitest';
import { LogboomError } from '../../../src/lib/base/errors.js';
import { allTime } from '../../../src/services/query/common/records.js';
import { SharedReads } from '../../../src/services/sql/feed/shared-reads.js';
import { ManualClock } from '../../support/manual-clock.js';

test('a share that retention passes is no failure of the peer, which gets further shares', async () => {
  const clock = new ManualClock();
  const outcomes: string[] = [];
  const stream = { id: 1, name: 'web', epoch: 1, firstSeq: 0, erasures: { lastLsn: 0 } };
  const peers = {
    clock,
    rule: { largeMs: 0, shareMsMax: 10, graceMs: 10 },
    of: () => [{ nodeId: 2, address: 'somewhere' }],
    note: (_: number, outcome: string) => void outcomes.push(outcome),
  };
  const unary = (): Promise<never> => Promise.reject(new LogboomError('NODE_UNREACHABLE', 'the peer has no answer'));
  const parts = {
    environment: { clock },
    services: { router: { partitionOf: () => 1 } },
    cluster: { remote: { unary } },
  };
  const context = { signal: new AbortController().signal, authorization: undefined, deadlineUnixMs: Infinity };
  const request = { shard: { stream: 'web' }, filter: { query: '{}', time: allTime }, wanted: {} };
  const local = { stream: () => stream, archivedAt: () => undefined };
  const reads = new SharedReads(parts as never, peers as never, context);
  const scan = reads.scanOf(local as never, { fromSeq: 0, toSeq: 100 }, request as never)!;
  await scan.timed(Promise.resolve({ chunk: { fromSeq: 0, toSeq: 10 }, isOfSegments: true }));
  const give = (fromSeq: number) =>
    scan.give([{ type: 'segment', fromSeq, toSeq: fromSeq + 10, segment: { isSealed: true, path: 'a' } }] as never, 4);

  stream.firstSeq = 11;
  expect(give(10)).toBeUndefined();
  const overtaken = give(20)!;
  stream.firstSeq = 21;
  expect(await overtaken.take()).toBeUndefined();
  expect(await give(30)!.take()).toBeUndefined();
  expect([outcomes, give(40)]).toEqual([['unneeded', 'failed'], undefined]);
});
