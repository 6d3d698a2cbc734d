/**
 * The formation record, `cluster.json`, lists a cluster's initial members. Every member stores it before it takes part
 * in the cluster, and the cluster exists once the first copy is durable (formation.ts). Later members are listed in the
 * metadata, whose group starts with the initial members.
 *
 * A node that joined later, or whose metadata replica was rebuilt, also stores its metadata replica assignment
 * (`seat`).
 */
import * as z from 'zod';
import { asNodeId, asReplicaId, type NodeId, type ReplicaId } from '../../../lib/base/ids.js';
import { damaged, readChecksummedJson, writeChecksummedJson } from '../../../lib/platform/checksummed-json.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { metadataPartition } from './replicas.js';
import { ownReplica } from './own-replicas.js';
import type { ClusterState, NodeDescription } from '../../../core/metadata/index.js';

/** A record with a `seat` has version 2, so that older builds reject it instead of ignoring the field. */
const formatVersions = { founder: 1, seat: 2 } as const;
const advice =
  'Restore it from a backup. Initial members of the cluster that were never replaced have identical copies';

const adviceOnTwins =
  'This cluster never started and holds no data: correct nodeId, and give all of its nodes empty data directories';

export interface FormationRecord {
  /** The cluster's id, as 14 hexadecimal digits. */
  readonly clusterId: string;
  readonly formedUnixMs: number;
  readonly partitionCount: number;
  readonly replicationFactor: number;
  /** The initial members, in id order. A member's position, from 1, is its replica id in the metadata group. */
  readonly members: readonly NodeDescription[];
  /** Whether the founder had `newTopics.retentionForAll: auto`. A restore never sets this. */
  readonly retentionForAll?: true | undefined;
  /** This is undefined on an initial member that still has its first metadata replica. */
  readonly seat?: MetadataSeat | undefined;
}

/** A node's metadata replica assignment: the replica that it starts with, and where to find the others. */
export interface MetadataSeat {
  readonly replicaId: ReplicaId;
  readonly initialVoters: readonly ReplicaId[];
  /** The metadata group's replicas when this was written. */
  readonly replicas: readonly { readonly replicaId: ReplicaId; readonly nodeId: NodeId }[];
  /** The cluster's nodes when this was written. */
  readonly nodes: readonly NodeDescription[];
}

/** Two nodes with one id would vote as one. */
const areDistinct = (nodes: readonly NodeDescription[]): boolean =>
  new Set(nodes.map(({ id }) => id)).size === nodes.length;
const twins = 'two nodes have the same id';
const twinsIssue = { error: twins, params: { twins: true } };

const identity = z.string().regex(/^[0-9a-f]{14}$/);

export const nodeDescriptionSchema: z.ZodType<NodeDescription> = z.object({
  id: z.int().min(1).transform(asNodeId),
  name: z.string(),
  zone: z.string(),
  incarnation: identity,
  advertisedAddresses: z.array(z.string()),
  linkAddress: z.string(),
  softwareVersion: z.string(),
  featureLevel: z.int().min(1),
  repositoryId: z.string(),
});

export const formationRecordSchema: z.ZodType<FormationRecord> = z.object({
  clusterId: identity,
  formedUnixMs: z.number(),
  partitionCount: z.int().min(1),
  replicationFactor: z.int().min(1),
  members: z.array(nodeDescriptionSchema).min(1).refine(areDistinct, twinsIssue),
  retentionForAll: z.literal(true).optional(),
  seat: z
    .object({
      replicaId: z.int().min(1).transform(asReplicaId),
      initialVoters: z.array(z.int().min(1).transform(asReplicaId)),
      replicas: z.array(
        z.object({ replicaId: z.int().min(1).transform(asReplicaId), nodeId: z.int().min(1).transform(asNodeId) }),
      ),
      nodes: z.array(nodeDescriptionSchema).refine(areDistinct, twinsIssue),
    })
    .optional(),
});

type Parts = Pick<Environment, 'disk' | 'crc32'>;

const fileOf = (directory: string): string => `${directory}/cluster.json`;

export function hasFormationRecord({ disk }: Pick<Parts, 'disk'>, directory: string): Promise<boolean> {
  return disk.exists(fileOf(directory));
}

/**
 * Returns undefined while the node belongs to no cluster.
 *
 * @throws LogboomError DATA_CORRUPT, DATA_DIRECTORY_MISMATCH (a newer format)
 */
export async function readFormationRecord(parts: Parts, directory: string): Promise<FormationRecord | undefined> {
  const file = fileOf(directory);
  const fields = await readChecksummedJson(parts, file, { versionMax: formatVersions.seat, advice });
  if (fields !== undefined) return parseRecord(file, fields);
  const { disk } = parts;
  for (const name of ['wal', 'partitions']) {
    if ((await disk.list(`${directory}/${name}`)).length > 0) {
      // Without the record the node would count as empty, as if it had never voted or acknowledged entries.
      throw damaged(file, `it is missing, and ${name} is not empty`, advice);
    }
  }
  return undefined;
}

function parseRecord(file: string, fields: unknown): FormationRecord {
  const parsed = formationRecordSchema.safeParse(fields);
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  // The file was written by an older build that allowed duplicate ids. Such clusters never had partitions.
  if (issue?.code === 'custom' && issue.params?.['twins'] === true)
    throw damaged(file, `${issue.path.join('.')}: ${twins}`, adviceOnTwins);
  throw damaged(file, `${issue?.path.join('.')} is not valid`, advice);
}

/** Resolves when the record is durable. */
export async function writeFormationRecord(parts: Parts, directory: string, record: FormationRecord): Promise<void> {
  const formatVersion = record.seat === undefined ? formatVersions.founder : formatVersions.seat;
  await writeChecksummedJson(parts, fileOf(directory), { formatVersion, ...record });
}

/** Returns the nodes that are known without the metadata. */
export const recordedNodes = ({ members, seat }: FormationRecord): readonly NodeDescription[] => seat?.nodes ?? members;

export function memberOf(record: FormationRecord, nodeId: NodeId): NodeDescription | undefined {
  return recordedNodes(record).find(({ id }) => id === nodeId);
}

/** Returns a node's metadata replica assignment according to the table, or undefined if it has none. */
export function seatIn({ nodes, partitions }: ClusterState, nodeId: NodeId): MetadataSeat | undefined {
  const partition = partitions.get(metadataPartition);
  const own = partition && ownReplica(partition, nodeId);
  if (partition === undefined || own === undefined) return undefined;
  return {
    replicaId: own.replicaId,
    initialVoters: partition.initialVoters,
    replicas: partition.replicas.map(({ replicaId, nodeId: holder }) => ({ replicaId, nodeId: holder })),
    nodes: [...nodes.values()].filter(({ state }) => state !== 'removed'),
  };
}
