/** Reports running nodes that cannot reach each other, as behind a firewall or a broken route. */
import type { Node } from '../../../lib/proto/generated/logboom/v1/cluster.js';
import { finding, type Finding } from './finding.js';
import { hasReported } from './reports.js';

const lacksLink = (from: Node, to: Node): boolean =>
  (from.reach?.disconnected ?? from.disconnectedPeers).includes(to.id);

export const areDisconnected = (one: Node, other: Node): boolean => lacksLink(one, other) || lacksLink(other, one);

/** Returns whether some node has just had an answer from the node's gRPC port. */
const answers = ({ id }: Node, nodes: readonly Node[]): boolean =>
  nodes.some(({ reach }) => reach?.answering.includes(id));

/** A port that answers nobody is the fault of its node, and has another finding. */
const cannotCall = (from: Node, to: Node, nodes: readonly Node[]): boolean =>
  from.reach?.silent.includes(to.id) === true && answers(to, nodes);

const isCut = (one: Node, other: Node, nodes: readonly Node[]): boolean =>
  areDisconnected(one, other) || cannotCall(one, other, nodes) || cannotCall(other, one, nodes);

/** A connection alone proves nothing, because the nodes notice the loss of a machine at different times. */
const aliveOf = (nodes: readonly Node[]): Node[] =>
  nodes.filter((node) => hasReported(node) || node.reach !== undefined || answers(node, nodes));

const hasCut = (node: Node, nodes: readonly Node[]): boolean =>
  aliveOf(nodes).some((other) => isCut(node, other, nodes));

/** Returns whether the node is at one end of a cut. */
export const isAtCut = (id: number, nodes: readonly Node[]): boolean =>
  nodes.some((node) => node.id === id && hasCut(node, nodes));

/** Returns whether the node has no peer connection, while some of the others have one. It then helps no quorum. */
export function isIsolated(id: number, nodes: readonly Node[]): boolean {
  const alive = aliveOf(nodes);
  const linked = alive.filter((one) => alive.some((other) => other !== one && !areDisconnected(one, other)));
  return linked.length > 0 && alive.some((node) => node.id === id && !linked.includes(node));
}

/** Returns whether a cut explains why the node has sent no report. */
export const isBeyondCut = (node: Node, nodes: readonly Node[]): boolean =>
  !hasReported(node) && node.problem?.details['failure'] === undefined && answers(node, nodes) && hasCut(node, nodes);

/** Each cut is named once, under the node that has the most, so that an isolated node gives one finding. */
export function cutFindings(nodes: readonly Node[]): Finding[] {
  const alive = aliveOf(nodes);
  const lostBy = (node: Node, among: readonly Node[]): Node[] => among.filter((other) => isCut(node, other, nodes));
  const ordered = alive.toSorted((left, right) => lostBy(right, alive).length - lostBy(left, alive).length);
  return ordered.flatMap((node, at) => {
    const peers = lostBy(node, ordered.slice(at + 1));
    if (peers.length === 0) return [];
    const hasLostAll = peers.length > 1 && peers.length === alive.length - 1;
    return cutFinding(node, peers, hasLostAll ? [node] : [node, ...peers], nodes);
  });
}

const namesOf = (nodes: readonly Node[]): string => nodes.map(({ id, name }) => `node ${id} (${name})`).join(', ');

function cutFinding(node: Node, peers: readonly Node[], blamed: readonly Node[], nodes: readonly Node[]): Finding {
  const unlinked = peers.filter((peer) => areDisconnected(node, peer));
  const failedCalls = peers
    .flatMap((peer): [Node, Node][] => [
      [node, peer],
      [peer, node],
    ])
    .filter(([from, to]) => cannotCall(from, to, nodes));
  const symptoms = [
    ...(unlinked.length > 0
      ? [`${node.name} has no peer connection with ${unlinked.map(({ name }) => name).join(', ')}`]
      : []),
    ...failedCalls.map(([from, to]) => `${from.name} gets no answer from ${to.name} at ${to.advertisedAddresses[0]}`),
  ];
  const ports = unlinked.length > 0 ? 'peer ports (cluster.linkPort) and gRPC ports' : 'gRPC ports';
  const unheard = [node, ...peers].filter((end) => !hasReported(end));
  const mayBeTooOld = unlinked.some(({ version }) => version !== '' && node.version !== '' && version !== node.version);
  return finding({
    code: 'PEER_DISCONNECTED',
    severity: 'degraded',
    what: `the path between ${namesOf([node])} and ${namesOf(peers)} is cut, although they are running: ${symptoms.join('; ')}`,
    action:
      `This passes within seconds after a start. Otherwise check that routes and firewalls let them reach each other’s ${ports} ` +
      'in both directions, and see their logs. Meanwhile requests and replication that need this path fail.' +
      (mayBeTooOld
        ? ' Their versions differ: a build below the cluster’s feature level is refused until you upgrade it.'
        : '') +
      (unheard.length > 0 ? ` Ask another node for the report of ${namesOf(unheard)}.` : ''),
    // Programs take the first node for the one that has lost `peers`.
    nodes: blamed.map(({ id }) => id),
    details: { peers: peers.map(({ id }) => id).join(',') },
  });
}
