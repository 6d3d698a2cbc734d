import { expect, it } from 'vitest';
import type { MessageSink } from '../../../../src/server/api/common/context.js';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { nodeClock } from '../../../../src/lib/platform/node-clock.js';
import { methods } from '../../../../src/lib/proto/methods.js';
import { allTime } from '../../../../src/services/query/common/records.js';
import { noSearchStats } from '../../../../src/services/query/common/shard-search.js';
import { RoutedSearches } from '../../../../src/services/query/fan-out/routed-searches.js';

it.each([
  { level: 3, hasReplica: true, searcher: 'leader' },
  { level: 2, hasReplica: true, searcher: 'here' },
  { level: 2, hasReplica: false, searcher: 'leader' },
])('takes a search past an older leader where it can: %j', async ({ level, hasReplica, searcher }) => {
  const asked: string[] = [];
  const stream = (_node: unknown, _how: unknown, _request: unknown, sink: MessageSink<Buffer>): Promise<void> => {
    asked.push('leader');
    return sink.write(methods.SearchShard.response.encode({ done: true }));
  };
  const parts = {
    environment: { clock: { setTimer: () => ({ cancel() {} }) } },
    services: { router: { partitionOf: () => 1 }, hasReplica: () => hasReplica },
    cluster: {
      leaders: { routeOf: () => ({ type: 'remote', nodeId: 2, address: 'leader' }) },
      levelOfNode: (nodeId: number) => (nodeId === 2 ? level : 3),
      remote: { stream },
    },
  };
  const local = {
    // A follower is usually a little behind the range that its leader has listed.
    holds: () => false,
    search() {
      asked.push('here');
      return Promise.resolve({ work: noSearchStats });
    },
  };
  await new RoutedSearches(parts as never, local as never).search({
    shards: [{ stream: 'web', topic: 'web', index: 0, epoch: 1, firstSeq: 0, nextSeq: 1 }],
    search: { type: 'hits', query: '{service_name="a"}', time: allTime, direction: 'forward', limit: 1, bytesMax: 1 },
    signal: new AbortController().signal,
    authorization: undefined,
    onProgress() {},
    permit: { hold() {} } as never,
    failed: new Map(),
  });
  expect(asked).toEqual([searcher]);
});

it.each([[[]], [['DATA_CORRUPT']]])(
  'a segment of which no copy comes is a gap in the end, if gaps are allowed (%j); and a leader says that it reads the repository',
  async (gapReasons: string[]) => {
    let [nowMs, changes] = [0, 0];
    const stream = async (_node: unknown, _how: unknown, request: Buffer, sink: MessageSink<Buffer>): Promise<void> => {
      nowMs += 60_000;
      await sink.write(methods.SearchShard.response.encode({ readsRepository: true }));
      const reason = 'SEGMENT_UNAVAILABLE';
      if (!methods.SearchShard.request.decode(request).gapReasons.includes(reason))
        throw new LogboomError(reason, 'no file', { facts: { segment: 7 } });
      await sink.write(methods.SearchShard.response.encode({ done: true, gaps: [{ reason, toSeq: 1 }] }));
    };
    const clock = { ...nodeClock, setTimer: nodeClock.setTimer.bind(nodeClock), monotonicMs: () => nowMs };
    const parts = {
      environment: { clock },
      services: { router: { partitionOf: () => 1 }, hasReplica: () => false },
      cluster: { leaders: { routeOf: () => ({ type: 'remote' }) }, levelOfNode: () => 3, remote: { stream } },
    };
    const searching = new RoutedSearches(parts as never, { holds: () => false } as never).search({
      shards: [{ stream: 'web', topic: 'web', index: 0, epoch: 1, firstSeq: 0, nextSeq: 2 }],
      search: { type: 'hits', query: '{}', time: allTime, direction: 'forward', limit: 1, bytesMax: 1 },
      signal: new AbortController().signal,
      authorization: undefined,
      onProgress() {},
      permit: { hold() {}, onRemote: () => (changes += 1) } as never,
      failed: new Map(),
      gapReasons,
    });
    if (gapReasons.length > 0) expect((await searching).gaps).toMatchObject([{ fromSeq: 0, toSeq: 1 }]);
    else await expect(searching).rejects.toMatchObject({ reason: 'SEGMENT_UNAVAILABLE' });
    expect(changes).toBe(2 + gapReasons.length);
  },
);
