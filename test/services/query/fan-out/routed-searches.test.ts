import { expect, it } from 'vitest';
import type { MessageSink } from '../../../../src/server/api/common/context.js';
import { methods } from '../../../../src/lib/proto/methods.js';
import { allTime } from '../../../../src/services/query/common/records.js';
import { noWork } from '../../../../src/services/query/common/shard-search.js';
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
      return Promise.resolve({ work: noWork });
    },
  };
  await new RoutedSearches(parts as never, local as never).search({
    shard: { stream: 'web', topic: 'web', index: 0, epoch: 1, firstSeq: 0, nextSeq: 1 },
    search: { type: 'hits', query: '{service_name="a"}', time: allTime, direction: 'forward', limit: 1, bytesMax: 1 },
    signal: new AbortController().signal,
    authorization: undefined,
    onProgress() {},
    turn: { hold() {} } as never,
    failed: new Map(),
  });
  expect(asked).toEqual([searcher]);
});
