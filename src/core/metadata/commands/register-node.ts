import { metadataLimits, sizeLimitsOf } from '../common/limits.js';
import type { NodeView, RefusedResult } from '../common/types.js';
import { acceptedNode, refused } from './apply-context.js';
import type { ApplyContext, CommandDefinition, CommandVerdict } from './apply-context.js';
import type { RegisterNodeCommand } from './commands.js';
import {
  decodeDescription,
  descriptionRefusal,
  encodeDescription,
  featureLevelRefusal,
  newNode,
} from './node-description.js';

export const registerNode: CommandDefinition<RegisterNodeCommand> = {
  type: 2,
  version: 1,
  sinceFeatureLevel: 1,

  encode: (command) => [command.clusterId, encodeDescription(command.node)],

  decode(header) {
    const clusterId = header.text();
    return { type: 'register-node', clusterId, node: header.item(decodeDescription) };
  },

  /**
   * A node's identity is its id plus its incarnation. A known id with a different incarnation is either a duplicate id
   * or a wiped disk. In both cases the node lacks the votes and entries that were acknowledged under this id, so it
   * must not take the registered node's place.
   */
  apply(command, context) {
    const { draft } = context;
    const { cluster } = draft;
    const { node } = command;
    if (cluster?.clusterId !== command.clusterId) {
      return refused(
        'CLUSTER_MISMATCH',
        `Node ${node.id} belongs to cluster ${command.clusterId}, not to this cluster.`,
        {
          cluster_id: cluster?.clusterId ?? '',
        },
      );
    }
    const refusal = descriptionRefusal(node) ?? featureLevelRefusal(node, cluster);
    if (refusal !== undefined) return refusal;
    const known = draft.node(node.id);
    if (known === undefined) return join(command, [], context);
    if (known.retiredIncarnations.includes(node.incarnation)) return retired(known, node.incarnation);
    if (known.incarnation !== node.incarnation) {
      // Nothing is left of the removed node, so this is a new node that reuses its id.
      if (known.state === 'removed') return join(command, [...known.retiredIncarnations, known.incarnation], context);
      return incarnationMismatch(known, node.incarnation);
    }
    if (known.state === 'removed') return retired(known, node.incarnation);
    draft.putNode({ ...known, ...node });
    return acceptedNode(known);
  },
};

function join(
  { node }: RegisterNodeCommand,
  retiredIncarnations: readonly string[],
  context: ApplyContext,
): CommandVerdict {
  const nodes = context.draft.nodes();
  const present = nodes.filter((one) => one.state !== 'removed').length;
  const { nodesMax } = sizeLimitsOf(context.draft.cluster);
  if (present >= nodesMax || nodes.length >= metadataLimits.nodeRecordsMax) {
    return refused('NODE_LIMIT_REACHED', `The cluster has ${present} nodes and cannot take another one.`, {
      nodes: present,
      nodes_max: nodesMax,
    });
  }
  const joined = newNode(node, retiredIncarnations, context);
  context.draft.putNode(joined);
  return acceptedNode(joined);
}

export function incarnationMismatch(known: NodeView, incarnation: string): RefusedResult {
  return refused(
    'NODE_INCARNATION_MISMATCH',
    `Node ${known.id} is known with incarnation ${known.incarnation}, not ${incarnation}: either two nodes have ` +
      'this id, or its disk was wiped. Give the new node another id. If the old data is permanently lost, replace ' +
      `node ${known.id}.`,
    { node: known.id, incarnation, registered_incarnation: known.incarnation },
  );
}

export function retired(known: NodeView, incarnation: string): RefusedResult {
  return refused(
    'NODE_REMOVED',
    `Node ${known.id} with incarnation ${incarnation} was removed or replaced: it can join again only with an empty data directory.`,
    { node: known.id, incarnation },
  );
}
