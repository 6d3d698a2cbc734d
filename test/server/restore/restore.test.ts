/** Which nodes a restore from snapshots may begin on. */
import { readdir } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { loadConfiguration, planRestore, restoreNode } from '../../../src/node/index.js';
import { nodeEnvironmentParts } from '../../../src/lib/platform/node-environment.js';
import { asLsn, asNodeId, asPartitionId, asTerm } from '../../../src/lib/base/ids.js';
import { checkSpace } from '../../../src/server/restore/restore-node.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import type { Environment } from '../../../src/lib/base/ports/environment.js';
import type { RestorePlan } from '../../../src/server/restore/plan.js';
import type { SnapshotRepository } from '../../../src/core/snapshot/index.js';

const environment = nodeEnvironmentParts as Environment;
const untouched = new Proxy({} as SnapshotRepository, {
  get: (_target, name) => {
    throw new Error(`the repository was asked for ${String(name)}`);
  },
});
const options = {
  sourceClusterId: undefined,
  joinPlan: undefined,
  without: [],
  allowMissing: false,
  signal: new AbortController().signal,
};

test('a node that is to join a cluster was restored as another cluster, of itself', async () => {
  const directory = await temporaryDirectory();
  const flags = [`--data-dir=${directory}`, '--node-id=4'];
  const joins = loadConfiguration({ flags: [...flags, '--cluster-join=127.0.0.1:7402'] }).configuration;
  const refusal = { reason: 'CONFIGURATION_INVALID', facts: { node: 4, setting: 'cluster.join' } };
  await expect(planRestore(environment, untouched, joins, options)).rejects.toMatchObject(refusal);
  await expect(restoreNode(environment, untouched, joins, options)).rejects.toMatchObject(refusal);
  expect(await readdir(directory)).not.toContain('restored.json');
  const alone = loadConfiguration({ flags }).configuration;
  await expect(planRestore(environment, untouched, alone, options)).rejects.toThrow('the repository was asked for');
});

test('a restore found out after hours that its disk was too small for all partitions together', () => {
  const identity = '0123456789abcdef0123456789abcdef';
  const snapshot = { manifest: 'm', manifestSha256: '', lsn: asLsn(5), term: asTerm(1), createdUnixMs: 0, bytes: 400 };
  const plan: RestorePlan = {
    clusterId: identity,
    sourceClusterId: identity,
    repositoryId: identity,
    createdUnixMs: 0,
    salt: 1,
    partitionCount: 3,
    replicationFactor: 1,
    nodes: [{ id: asNodeId(1), linkAddress: '', incarnation: identity }],
    partitions: [1, 2, 3].map((id) => ({ id: asPartitionId(id), snapshot, skipped: [] })),
  };
  const check = (freeBytes: number) => (): void => checkSpace(plan, asNodeId(1), '/data', freeBytes);
  expect(check(1200)).not.toThrow();
  expect(check(1199)).toThrow('have 1200 bytes together, and /data has 1199 free');

  // History that stays in the repository takes no space.
  const tiered = plan.partitions.map((partition) => ({ ...partition, snapshot: { ...snapshot, localBytes: 10 } }));
  expect(() => checkSpace({ ...plan, partitions: tiered }, asNodeId(1), '/data', 30)).not.toThrow();
});
