/** What a node without a cluster makes of the answers of the nodes on its list. Pure. */
import { LogboomError } from '../../base/errors.js';
import { memberOf } from '../common/formation-record.js';
import type { NodeId } from '../../base/ids.js';
import type { NodeDescription } from '../../metadata/index.js';
import type { ListedNode } from '../../config/index.js';
import type { FormationRecord } from '../common/formation-record.js';

/** What a node says of itself to those who would form a cluster with it. */
export interface FormationState {
  readonly self: NodeDescription;
  readonly listed: readonly ListedNode[];
  readonly partitionCount: number;
  readonly replicationFactor: number;
  /** Undefined while the node belongs to no cluster: then its directory is empty. Durable otherwise. */
  readonly record: FormationRecord | undefined;
  /** The node with which alone it forms a cluster; undefined while it is free, and of builds that promise nothing. */
  readonly promisedTo?: NodeId | undefined;
}

/** The answer of a listed node, or why there is none. */
export type FormationAnswer =
  | { readonly node: ListedNode; readonly state: FormationState }
  | { readonly node: ListedNode; readonly failure: string };

export type FormationVerdict =
  | { readonly type: 'form'; readonly members: readonly NodeDescription[] }
  | { readonly type: 'adopt'; readonly record: FormationRecord }
  | { readonly type: 'wait'; readonly because: string }
  /**
   * There is a cluster, and it has to let this node in: it was formed without it, or knows it with another data directory, whose
   * place it may take only as a new node.
   */
  | { readonly type: 'join' }
  | { readonly type: 'refuse'; readonly error: LogboomError };

/** Of so many nodes of a list any two choices have one in common. */
export const majorityOf = (listed: readonly ListedNode[]): number => Math.floor(listed.length / 2) + 1;

/** Why a cluster cannot be formed of these nodes of the list; undefined when it can. */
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
 * @param answers of all listed nodes but `own`
 * @param chosen ids of the nodes that an operator wants the cluster to be formed of, a majority of the list; undefined: all
 */
export function judgeFormation(
  own: FormationState,
  answers: readonly FormationAnswer[],
  chosen?: readonly number[],
): FormationVerdict {
  const formed = answers.flatMap((answer) =>
    'state' in answer && answer.state.record !== undefined ? [{ ...answer.state, record: answer.state.record }] : [],
  );
  // Who has taken over the record knows no less of it than the founder; but the list is of each node's own configuration.
  const holder = formed.find(({ listed }) => listed.some(({ id }) => id === own.self.id)) ?? formed[0];
  if (holder !== undefined) return judgeRecord(own, holder, holder.record);
  // Of all that answer, chosen or not: where this node itself answers as another one, it has no part in the choice.
  const misnumbered = misnumberedNodes(answers, own.self.incarnation);
  if (misnumbered !== undefined) return { type: 'wait', because: misnumbered };
  const taking = own.listed.filter(({ id }) => chosen?.includes(id) ?? true);
  const founder = taking[0];
  if (founder === undefined || founder.id !== own.self.id) {
    const because = `waiting for node ${founder?.id} (${founder?.linkAddress}), which forms the cluster once all nodes are up`;
    return { type: 'wait', because: `${because}${advice(own, answers)}` };
  }
  const members = [own.self];
  for (const answer of answers) {
    const { id, linkAddress } = answer.node;
    if (!taking.some((node) => node.id === id)) continue;
    if ('failure' in answer) {
      const because = `node ${id} (${linkAddress}) does not answer: ${answer.failure}`;
      return { type: 'wait', because: `${because}${chosen === undefined ? advice(own, answers) : ''}` };
    }
    const difference = differenceOf(own, answer.state);
    if (difference !== undefined) return { type: 'wait', because: `node ${id} (${linkAddress}) ${difference}` };
    members.push(answer.state.self);
  }
  return { type: 'form', members: members.toSorted((left, right) => left.id - right.id) };
}

/**
 * Describes the listed nodes that report a different id than the list gives them; undefined if there are none. Two
 * nodes with one id would count as one member, and a node with another's id would be contacted at the wrong address.
 *
 * @param incarnation of the node that asks, which may have reached itself
 */
export function misnumberedNodes(answers: readonly FormationAnswer[], incarnation?: string): string | undefined {
  const problems = answers.flatMap((answer) => {
    if ('failure' in answer || answer.state.self.id === answer.node.id) return [];
    const { node, state } = answer;
    const who = state.self.incarnation === incarnation ? ', which is this node,' : '';
    return [`node ${node.id} (${node.linkAddress})${who} says that it is node ${state.self.id}`];
  });
  if (problems.length === 0) return undefined;
  return `${problems.join('; ')}: correct its nodeId (--node-id), and start it again`;
}

/** Where nodes are missing, and those that are there are enough. */
function advice({ listed }: FormationState, answers: readonly FormationAnswer[]): string {
  const silent = answers.filter((answer) => 'failure' in answer).map(({ node }) => node.id);
  if (silent.length === 0 || listed.length - silent.length < majorityOf(listed)) return '';
  const which = `${silent.length === 1 ? 'node' : 'nodes'} ${silent.join(', ')}`;
  return `. To form the cluster without ${which}, run "logboom cluster init" with the configuration of this node`;
}

/** Another node belongs to a cluster already: it is this node's as well, or lets it in, or has nothing to do with it. */
function judgeRecord(own: FormationState, holder: FormationState, record: FormationRecord): FormationVerdict {
  const { id, incarnation } = own.self;
  const { clusterId } = record;
  const known = memberOf(record, id);
  // A seat in the metadata group is of the node that shows it; who has none yet asks for its own.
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

/** In what an empty node does not fit; undefined when it does. */
function differenceOf(own: FormationState, other: FormationState): string | undefined {
  const list = listText(other.listed);
  if (list !== listText(own.listed)) return `has a different list of nodes in cluster.nodes: ${list}`;
  if (other.partitionCount !== own.partitionCount)
    return `has partitions set to ${other.partitionCount}, but this node has ${own.partitionCount}`;
  if (other.replicationFactor !== own.replicationFactor) {
    return `has cluster.replicationFactor set to ${other.replicationFactor}, but this node has ${own.replicationFactor}`;
  }
  return undefined;
}

export const listText = (listed: readonly ListedNode[]): string =>
  listed.map(({ id, linkAddress }) => `${id}@${linkAddress}`).join(', ');
