/** Decides what a node without a cluster does next, given the responses of the listed nodes. */
import { LogboomError } from '../../../lib/base/errors.js';
import { memberOf, type FormationRecord } from '../common/formation-record.js';
import type { NodeId } from '../../../lib/base/ids.js';
import type { NodeDescription } from '../../../core/metadata/index.js';
import type { ListedNode } from '../../config/index.js';

/** The state that a node reports to others during cluster formation. */
export interface FormationState {
  readonly self: NodeDescription;
  readonly listed: readonly ListedNode[];
  readonly partitionCount: number;
  readonly replicationFactor: number;
  /**
   * The record is set only once it is durable. It is undefined while the node belongs to no cluster, and so has an
   * empty directory.
   */
  readonly record: FormationRecord | undefined;
  /** The founder that holds this node's promise. Undefined if there is none, or if the build predates promises. */
  readonly promisedTo?: NodeId | undefined;
  /** The peer addresses of the members that the node is connected to. 0.4.0 does not send them. */
  readonly connectedAt?: readonly string[] | undefined;
}

/** The response of a listed node, or the reason why there is none. */
export type FormationResponse =
  | { readonly node: ListedNode; readonly state: FormationState }
  | { readonly node: ListedNode; readonly failure: string };

export type FormationVerdict =
  | { readonly type: 'form'; readonly members: readonly NodeDescription[] }
  | { readonly type: 'adopt'; readonly record: FormationRecord }
  | { readonly type: 'wait'; readonly because: string }
  /**
   * A cluster exists, and this node must ask to join it. Either it was formed without this node, or it knows the node
   * with another data directory, which this one can replace only as a new incarnation.
   */
  | { readonly type: 'join' }
  | { readonly type: 'refuse'; readonly error: LogboomError };

/** Any two subsets of this size have a node in common. */
export const majorityOf = (listed: readonly ListedNode[]): number => Math.floor(listed.length / 2) + 1;

/** Returns the reason why the chosen nodes cannot form a cluster, or undefined if they can. */
export function choiceProblem(listed: readonly ListedNode[], chosen: readonly number[]): string | undefined {
  const ids = listed.map(({ id }) => id);
  const unlisted = chosen.find((id) => !ids.includes(id));
  if (unlisted !== undefined) return `node ${unlisted} is not in cluster.nodes, which has ${ids.join(', ')}`;
  const least = majorityOf(listed);
  if (new Set(chosen).size >= least) return undefined;
  return (
    `forming a cluster needs at least ${least} of the ${ids.length} nodes in cluster.nodes, to prevent a split ` +
    `brain; ${chosen.length === 0 ? 'none is available' : `got ${new Set(chosen).size}`}`
  );
}

/**
 * @param responses the responses of all listed nodes except `own`
 * @param chosen ids of the nodes that an operator chose as initial members, a majority of the list, or undefined for
 *   all
 */
export function judgeFormation(
  own: FormationState,
  responses: readonly FormationResponse[],
  chosen?: readonly number[],
): FormationVerdict {
  const formed = responses.flatMap((response) =>
    'state' in response && response.state.record !== undefined
      ? [{ ...response.state, record: response.state.record }]
      : [],
  );
  // An adopted record is as good as the founder's. But each node has its own configured list, so prefer a holder that
  // lists this node.
  const holder = formed.find(({ listed }) => listed.some(({ id }) => id === own.self.id)) ?? formed[0];
  if (holder !== undefined) return judgeRecord(own, holder, holder.record);
  // Check all responses, not only the chosen nodes': this node may itself respond under an entry that was not chosen.
  const misnumbered = misnumberedNodes(responses, own.self.incarnation);
  if (misnumbered !== undefined) return { type: 'wait', because: misnumbered };
  const taking = own.listed.filter(({ id }) => chosen?.includes(id) ?? true);
  const founder = taking[0];
  if (founder === undefined || founder.id !== own.self.id) {
    const because = `waiting for node ${founder?.id} (${founder?.linkAddress}), which forms the cluster once all nodes are up`;
    return { type: 'wait', because: `${because}${advice(own, responses)}` };
  }
  const members = [own.self];
  for (const response of responses) {
    const { id, linkAddress } = response.node;
    if (!taking.some((node) => node.id === id)) continue;
    if ('failure' in response) {
      const because = `node ${id} (${linkAddress}) does not answer: ${response.failure}`;
      return { type: 'wait', because: `${because}${chosen === undefined ? advice(own, responses) : ''}` };
    }
    const difference = differenceOf(own, response.state);
    if (difference !== undefined) return { type: 'wait', because: `node ${id} (${linkAddress}) ${difference}` };
    members.push(response.state.self);
  }
  return { type: 'form', members: members.toSorted((left, right) => left.id - right.id) };
}

/**
 * Describes the listed nodes that report a different id than the list gives them; undefined if there are none. Two
 * nodes with one id would count as one member, and a node with another's id would be contacted at the wrong address.
 *
 * @param incarnation the incarnation of the node that asks, which may have reached itself
 */
export function misnumberedNodes(responses: readonly FormationResponse[], incarnation?: string): string | undefined {
  const problems = responses.flatMap((response) => {
    if ('failure' in response || response.state.self.id === response.node.id) return [];
    const { node, state } = response;
    const who = state.self.incarnation === incarnation ? ', which is this node,' : '';
    return [`node ${node.id} (${node.linkAddress})${who} says that it is node ${state.self.id}`];
  });
  if (problems.length === 0) return undefined;
  return `${problems.join('; ')}: correct its nodeId (--node-id), and start it again`;
}

/** Suggests `cluster init` if some nodes are missing and the others form a majority. */
function advice({ listed }: FormationState, responses: readonly FormationResponse[]): string {
  const silent = responses.filter((response) => 'failure' in response).map(({ node }) => node.id);
  if (silent.length === 0 || listed.length - silent.length < majorityOf(listed)) return '';
  const which = `${silent.length === 1 ? 'node' : 'nodes'} ${silent.join(', ')}`;
  return `. To form the cluster without ${which}, run "logboom cluster init" with the configuration of this node`;
}

/** Another node already belongs to a cluster. This node adopts its record, asks to join, or fails as unrelated. */
function judgeRecord(own: FormationState, holder: FormationState, record: FormationRecord): FormationVerdict {
  const { id, incarnation } = own.self;
  const { clusterId } = record;
  const known = memberOf(record, id);
  // A `seat` belongs to the node that reports it, so such a record cannot be adopted. This node must join to get its
  // own.
  if (known?.incarnation === incarnation && record.seat === undefined) return { type: 'adopt', record };
  if (known !== undefined || holder.listed.some((node) => node.id === id)) return { type: 'join' };
  const { id: holderId, linkAddress } = holder.self;
  const error = new LogboomError(
    'CLUSTER_MISMATCH',
    `node ${holderId} (${linkAddress}) belongs to cluster ${clusterId}, which was formed without node ${id}. To ` +
      `join it, set cluster.join to ${linkAddress} instead of cluster.nodes. Otherwise correct cluster.nodes, or ` +
      'form a new cluster with empty data directories',
    { facts: { node: id, cluster: clusterId } },
  );
  return { type: 'refuse', error };
}

/** Describes how another empty node's configuration differs from this node's. Returns undefined if they match. */
function differenceOf(own: FormationState, other: FormationState): string | undefined {
  const list = formatNodeList(other.listed);
  if (list !== formatNodeList(own.listed)) return `has a different list of nodes in cluster.nodes: ${list}`;
  if (other.partitionCount !== own.partitionCount)
    return `has partitions set to ${other.partitionCount}, but this node has ${own.partitionCount}`;
  if (other.replicationFactor !== own.replicationFactor) {
    return `has cluster.replicationFactor set to ${other.replicationFactor}, but this node has ${own.replicationFactor}`;
  }
  return undefined;
}

export const formatNodeList = (listed: readonly ListedNode[]): string =>
  listed.map(({ id, linkAddress }) => `${id}@${linkAddress}`).join(', ');
