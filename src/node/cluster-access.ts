/** Gives the services of a node access to the cluster's members, and to gRPC calls to them. */
import { makeNodeChannels, makeStreamChannels, RemoteCalls } from '../server/api/forwarding/index.js';
import type { RemoteCallsParts } from '../server/api/forwarding/index.js';
import { ClusterNodes, type ClusterAccess } from '../server/api/for-node.js';
import { requireQuorumWithSpace, type ClusterMember } from '../server/cluster/for-node.js';
import type { NodeId, PartitionId } from '../lib/base/ids.js';
import type { Clock } from '../lib/base/ports/clock.js';
import type { MakeGrpcClient } from '../client/common/channels.js';
import type { NodeSecurity } from '../server/auth/node-security.js';

export interface ClusterAccessParts {
  readonly nodeId: NodeId;
  readonly clock: Clock;
  readonly member: ClusterMember;
  readonly security: Pick<NodeSecurity, 'channelCredentials' | 'onGrpcRenewal'>;
  readonly makeGrpcClient: MakeGrpcClient;
  /** The budget for wide windows of forwarded tails. */
  readonly windowBudgetBytes: number;
}

/** Connections are made when they are needed; `close` ends them. */
export function openClusterAccess(parts: ClusterAccessParts): {
  readonly access: ClusterAccess;
  close(): void;
} {
  const { nodeId, clock, member, security, makeGrpcClient, windowBudgetBytes } = parts;
  const channels = makeNodeChannels(() => security.channelCredentials(), { clock, makeGrpcClient });
  const streamChannels = makeStreamChannels(
    () => security.channelCredentials(),
    { clock, makeGrpcClient },
    windowBudgetBytes,
  );
  const all = [channels, streamChannels];
  security.onGrpcRenewal(() => all.forEach((each) => each.renew()));
  const { leaders, membership } = member;
  const receiverOf: RemoteCallsParts['receiverOf'] = (id) => ({
    clusterId: member.enrollment.record?.clusterId,
    nodeId: id,
    linkAddress: member.view.state?.nodes.get(id)?.linkAddress,
  });
  const remote = new RemoteCalls({ nodeId, channels, streamChannels, leaders, clock, receiverOf });
  const isLinked = (id: NodeId): boolean => !member.view.silentNodes.includes(id);
  const nodes = new ClusterNodes({
    nodeId,
    remote,
    state: () => member.view.state,
    addressesOf: (id) => member.view.addressesOf(id),
    isLinked,
    termOf: (partitionId) => member.leadership.gossip.termOf(partitionId),
  });
  const featureLevel = (): number => member.view.featureLevel;
  const levelOfNode = (id: NodeId): number => member.view.state?.nodes.get(id)?.featureLevel ?? featureLevel();
  const isShortOfSpace = (id: NodeId): boolean => member.leadership.gossip.isShortOfSpace(id);
  const requireSpace = (partitionId: PartitionId): void => {
    const partition = member.view.partition(partitionId);
    if (partition !== undefined) requireQuorumWithSpace(partition, { isShortOfSpace, isLinked });
  };
  return {
    access: {
      leaders,
      remote,
      nodes,
      membership,
      peers: member.peerCalls,
      settings: member.settings,
      featureLevel,
      levelOfNode,
      requireSpace,
      leadership: member.leadership,
    },
    close: () => all.forEach((each) => each.close()),
  };
}
