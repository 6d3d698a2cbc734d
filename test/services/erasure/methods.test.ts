import { expect, test } from 'vitest';
import { LogboomError } from '../../../src/lib/base/errors.js';
import { nodeEnvironmentParts } from '../../../src/lib/platform/node-environment.js';
import type { EraseRequest } from '../../../src/lib/proto/generated/logboom/v1/erasures.js';
import type { CallContext } from '../../../src/server/api/common/context.js';
import { erase, type MethodParts } from '../../../src/services/erasure/methods.js';

test('an erasure that is stored is answered, though the replica of the table moves away afterwards', async () => {
  const begun: string[] = [];
  const coordinator = {
    begin: async ({ id }: { id: string }) => void begun.push(id),
    isHidden: ({ hiddenIn }: { hiddenIn?: string }) => hiddenIn === 'cluster',
    waitsFor: () => '',
  };
  const parts = {
    environment: nodeEnvironmentParts,
    search: { topicsNamed: async () => ['web'], find: async () => ({ shards: [] }) },
    table: { readApplied: () => Promise.reject(new LogboomError('NOT_LEADER', 'this node has no replica')) },
    coordinator: () => coordinator,
    clusterId: () => 'cluster',
  } as unknown as MethodParts;
  const caller = { require: () => {}, mayOn: () => true, mayOnCluster: () => true };
  const context = { caller, signal: new AbortController().signal } as unknown as CallContext;
  const { erasure } = await erase(parts, { query: 'secret', topics: ['web'] } as EraseRequest, context);
  expect(begun).toEqual([erasure?.id]);
  expect(erasure?.state).toBe('removing');
});
