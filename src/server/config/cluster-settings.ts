/** The settings of cluster membership, peer connections and elections. */
import { minuteMs, secondMs } from '../../lib/base/units.js';
import { addresses, durationMs, file, flag, integer, listedNodes, optional, text } from './setting-kinds.js';

export const clusterSettings = {
  cluster: {
    nodes: listedNodes({
      default: [],
      description:
        'Initial members of a new cluster, including this node, each with its peer address. Use the same list on every node. Once the cluster is formed, its metadata defines the membership. Without this and cluster.join, the node is a single-node cluster.',
    }),
    join: addresses({
      default: [],
      defaultText: 'none',
      description:
        'Peer addresses of one or more members of an existing cluster. A node with an empty data directory joins through them. A member falls back on them when it cannot find its peers.',
    }),
    autoJoin: flag({
      default: false,
      description:
        'Lets all nodes share one cluster.nodes while the cluster grows. A node that is not listed, or that finds the listed nodes in a cluster without it, joins them instead of exiting. The list may then have a single node.',
    }),
    strictZones: flag({
      default: false,
      description:
        "Never gives one zone the majority of a partition's replicas, even if the partition then lacks one. It is in force while any node has it.",
    }),
    linkHost: text({
      default: '',
      defaultText: 'host',
      description:
        'Listen address for peer connections (links) between nodes. A non-loopback address requires cluster.linkCertificateFile.',
    }),
    linkPort: optional(integer, {
      min: 1,
      max: 65_535,
      defaultText: 'port + 2',
      description: 'Port for peer connections.',
    }),
    linkCertificateFile: file({
      description:
        'PEM certificate chain for peer connections (leaf first, then intermediates). Setting it enables mutual TLS between nodes. Set it on all nodes or on none.',
    }),
    linkKeyFile: file({ description: 'PEM private key for cluster.linkCertificateFile.' }),
    linkCaFile: file({ description: 'PEM CA certificates for verifying other nodes on peer connections.' }),
    linkServerName: text({
      default: '',
      defaultText: 'the host of each node in cluster.nodes',
      description: "Name to expect in every node's peer certificate, instead of that node's host.",
    }),
    replicationFactor: optional(integer, {
      min: 1,
      max: 7,
      defaultText: '3, or the number of nodes when that is less',
      description:
        'Replicas per partition when the cluster is formed. Change it later with "logboom cluster set replication-factor N".',
    }),
    heartbeatMs: durationMs({
      default: 100,
      min: 10,
      max: 10 * secondMs,
      description: "Interval between heartbeats from a partition's leader to its followers.",
    }),
    electionTimeoutMs: durationMs({
      default: 500,
      min: 50,
      max: minuteMs,
      description:
        'Time without a leader heartbeat before a follower starts an election. Randomized between one and two times this value.',
    }),
    leaseDriftBound: optional(integer, {
      min: 2,
      max: 4,
      defaultText: 'none: a quorum confirms every read',
      description:
        'Enables leader leases, so that a leader answers reads without contacting a quorum. The value is the maximum ratio between the rates of the fastest and the slowest clock in the cluster. If clocks drift more, a read may miss an acknowledged append (docs/operate/cluster.md). Use the same value on every node.',
    }),
  },
} as const;
