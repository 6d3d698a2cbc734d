import { expect, test } from 'vitest';
import { VerifyMethod, type VerifyParts } from '../../../../src/server/api/admin/verify-method.js';
import type { CallContext } from '../../../../src/server/api/common/context.js';
import { Leaders, type RoutingView } from '../../../../src/server/cluster/leadership/leaders.js';
import { ManualClock } from '../../../support/manual-clock.js';

test('a verification that was forwarded to a node whose replica has moved away is told who leads', async () => {
  const view = {
    nodeId: 1,
    hasPartition: () => true,
    replicaOf: () => undefined,
    leaderOf: () => 2,
    addressOf: () => 'n2:7400',
  };
  const method = new VerifyMethod({
    leaders: new Leaders(view as unknown as RoutingView, new ManualClock()),
    nodes: { partitions: [{ id: 4 }] },
    hasReplica: () => false,
    local: () => Promise.resolve(),
  } as unknown as VerifyParts);
  const context = { signal: new AbortController().signal, isForwarded: true } as CallContext;
  await expect(method.verify({ partition: 4, node: 0 }, { write: async () => {} }, context)).rejects.toMatchObject({
    reason: 'NOT_LEADER',
    facts: { leader_address: 'n2:7400' },
  });
});
