/**
 * Reports nodes that respond to clients but are not connected to each other, as behind a firewall that blocks the peer
 * port.
 */
import type { Node } from '../../../lib/proto/generated/logboom/v1/cluster.js';
import { finding, type Finding } from './finding.js';
import { hasReported } from './reports.js';

/** Each broken connection is named once, under the node that has the most, so that an isolated node gives one finding. */
export function peerFindings(nodes: readonly Node[]): Finding[] {
  // A node that does not respond has a finding of its own.
  const running = nodes.filter(hasReported);
  const lostBy = (node: Node, among: readonly Node[]): Node[] =>
    among.filter((other) => node.disconnectedPeers.includes(other.id) || other.disconnectedPeers.includes(node.id));
  const ordered = running.toSorted((left, right) => lostBy(right, running).length - lostBy(left, running).length);
  return ordered.flatMap((node, at) => {
    const peers = lostBy(node, ordered.slice(at + 1));
    if (peers.length === 0) return [];
    return finding({
      code: 'PEER_DISCONNECTED',
      severity: 'degraded',
      what: `node ${node.id} (${node.name}) is running, but has no peer connection with ${peers.map(({ name }) => name).join(', ')}`,
      action:
        'This passes within seconds after a start. Otherwise check that these nodes can reach each other’s peer ports ' +
        '(cluster.linkPort) in both directions, and see their logs.',
      nodes: [node.id],
      details: { peers: peers.map(({ id }) => id).join(',') },
    });
  });
}
