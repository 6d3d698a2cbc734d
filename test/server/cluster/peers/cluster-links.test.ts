/** Who is let in by a member's links, and what the others are told. */
import { expect, test } from 'vitest';
import { asNodeId } from '../../../../src/lib/base/ids.js';
import { nodeEnvironmentParts } from '../../../../src/lib/platform/node-environment.js';
import { ClusterLinks } from '../../../../src/server/cluster/peers/cluster-links.js';
import { loadConfiguration } from '../../../../src/server/config/index.js';
import type { Environment } from '../../../../src/lib/base/ports/environment.js';
import type { ClusterState, NodeView } from '../../../../src/core/metadata/index.js';
import type { MemberHello, NodeLinks } from '../../../../src/core/transport/index.js';
import type { Installation } from '../../../../src/server/cluster/peers/installation.js';

const clusterId = 'c'.repeat(14);
const hello = (id: number, featureLevel: number): MemberHello =>
  ({ nodeId: asNodeId(id), incarnation: `${id}`.repeat(14), clusterId, featureLevel }) as MemberHello;

/** Of node 1, in a cluster of feature level 2 that has removed node 3. */
function linksOfOne(): ClusterLinks {
  const noLinks = { handle: () => {}, setPeer: () => {}, removePeer: () => {}, status: [] } as unknown as NodeLinks;
  const links = new ClusterLinks({
    environment: nodeEnvironmentParts as unknown as Environment,
    installation: { follow: () => {}, isLeftBehind: () => false } as unknown as Installation,
    configuration: loadConfiguration().configuration,
    self: { id: asNodeId(1), incarnation: '1'.repeat(14), featureLevel: 2, linkAddress: 'node-1:1' },
    security: { linkTls: undefined, onLinkRenewal: () => {}, followNodes: () => {} },
    makeLinks: () => noLinks,
    onHeartbeat: () => {},
    formationState: () => {
      throw new Error('nobody asks');
    },
  });
  const node = (id: number, state: NodeView['state']): [number, Partial<NodeView>] => [
    id,
    { id: asNodeId(id), state, incarnation: `${id}`.repeat(14), linkAddress: `node-${id}:1`, retiredIncarnations: [] },
  ];
  const nodes = new Map([node(1, 'active'), node(2, 'active'), node(3, 'removed')]);
  links.follow({ clusterId, featureLevel: 2, nodes, partitions: new Map() } as unknown as ClusterState);
  return links;
}

test('a removed node is told so also when its build is too old for the cluster: it ends by nothing else', () => {
  const links = linksOfOne();
  expect(links.admit(hello(2, 2))).toBeUndefined();
  expect(links.admit(hello(2, 1))?.reason).toBe('FEATURE_LEVEL_UNSUPPORTED');
  expect(links.admit(hello(3, 1))?.reason).toBe('NODE_REMOVED');
});
