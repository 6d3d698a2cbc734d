/** The answer of `GET /v1/cluster`; proto/logboom/v1/cluster.proto explains its fields. */

export interface Node {
  readonly id: number;
  readonly name: string;
  readonly zone: string;
  readonly version: string;
  readonly advertised_addresses: readonly string[];
  /** 0 of a node that does not answer. */
  readonly started_unix_ms: number;
  readonly clock_unix_ms: number;
  readonly disk_free_bytes: number;
  /** Missing while the disk is not filling. */
  readonly disk_forecast?: { readonly full_in_ms: number };
  readonly lacks_repository: boolean;
  readonly repository_shares_disk?: boolean;
  readonly wal_bytes: number;
  readonly memory_rss_bytes: number;
  readonly state: string;
  /** Missing for a node that does not answer, or runs an older release. */
  readonly load?: { readonly append_share: number; readonly byte_share: number };
}

export interface Replica {
  readonly node_id: number;
  readonly role: string;
  readonly learner: boolean;
  readonly term: number;
  readonly trim_point: number;
  readonly archived_lsn?: number;
  readonly persisted_lsn: number;
  readonly applied_lsn: number;
  readonly commit_lsn: number;
  readonly store_bytes: number;
  readonly fault: string;
}

export interface Hold {
  readonly kind: string;
  readonly reason: string;
  readonly action: string;
}

export interface Partition {
  readonly id: number;
  readonly stream_count: number;
  readonly replicas: readonly Replica[];
  readonly trim: {
    readonly leader_node?: number;
    readonly held: readonly Hold[];
    readonly behind: readonly { readonly node: number; readonly why: string }[];
  };
}

export interface Finding {
  readonly severity: string;
  readonly what: string;
  readonly action: string;
}

export interface Cluster {
  readonly cluster_id: string;
  readonly answered_by: number;
  readonly nodes: readonly Node[];
  readonly partitions: readonly Partition[];
  readonly findings: readonly Finding[];
  readonly membership?: {
    readonly members: readonly { readonly id: number; readonly state: string; readonly replicas: number }[];
  };
}

export const nameOf = ({ nodes }: Cluster, id: number): string =>
  nodes.find((node) => node.id === id)?.name ?? `node ${id}`;
