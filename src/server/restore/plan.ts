/**
 * The restore plan: the snapshot from which each partition is restored, and the nodes that hold it. It is made once and
 * followed by every node of the new cluster, so that all replicas of a partition start from the same state.
 *
 * The plan is stored in the repository as `restore.json`, under the new cluster's id. Next to it, each restored node
 * writes `restored/<node id>.json` with put-if-absent. This claim rejects a second directory for the same node, which
 * would lack the votes of the first.
 */
import { createHash } from 'node:crypto';
import * as z from 'zod';
import { LogboomError } from '../../lib/base/errors.js';
import { asLsn, asNodeId, asPartitionId, asTerm, type NodeId } from '../../lib/base/ids.js';
import { supportedFeatureLevel } from '../../core/metadata/index.js';
import type { FormationRecord } from '../cluster/for-restore.js';

/** A plan with survivors has version 2, so that older builds reject it. Others keep version 1. */
const planVersion = 2;

const identity = z.string().regex(/^[0-9a-f]{14}$/);
const lsn = z.int().min(1).transform(asLsn);

const survivorSchema = z.object({
  directory: z.string(),
  nodeId: z.int(),
  /** Without its store, the log was applied to a confirmed state. */
  hasStore: z.boolean(),
  hasLog: z.boolean(),
  /** The number of entries at the log's end that the survivor did not know to be committed. */
  uncommittedEntries: z.int(),
  /** The time is 0 if nothing was ever appended. */
  lastAppendUnixMs: z.number(),
  missingSegments: z.array(z.int()),
});

const partitionSchema = z.object({
  id: z.int().min(1).transform(asPartitionId),
  /** The snapshot is undefined if the partition has no usable snapshot, and starts empty. */
  snapshot: z
    .object({
      manifest: z.string(),
      manifestSha256: z.string(),
      lsn,
      term: z.int().min(0).transform(asTerm),
      /** This time is from the clock of the node that took the snapshot. */
      createdUnixMs: z.number(),
      bytes: z.number(),
      /** The part of `bytes` that comes to the disk. Plans of release 0.3.0 lack this field. */
      localBytes: z.number().optional(),
      /** This is set if the restore has made the snapshot from a survivor, under the new cluster's prefix. */
      survivor: survivorSchema.optional(),
    })
    .optional(),
  /** Newer snapshots that cannot be used, and why. */
  skipped: z.array(z.object({ manifest: z.string(), lsn, problem: z.string() })),
  /** Says why a survivor, or a part of it, was not used. */
  survivorNotes: z.array(z.object({ directory: z.string(), note: z.string() })).optional(),
  /** Whether a newer source than the chosen one, or an unreadable log, had to be passed over. */
  survivorMayHaveMore: z.boolean().optional(),
});

export const planSchema = z.object({
  /** The id of the new cluster. */
  clusterId: identity,
  sourceClusterId: z.string(),
  repositoryId: z.string(),
  createdUnixMs: z.number(),
  /** The salt, in [1, 2^53), with which each stream's new epoch is derived from its old one. */
  salt: z.int().min(1),
  partitionCount: z.int().min(1),
  replicationFactor: z.int().min(1),
  /** The nodes are in id order. A single node has an empty address. */
  nodes: z
    .array(z.object({ id: z.int().min(1).transform(asNodeId), linkAddress: z.string(), incarnation: identity }))
    .min(1),
  partitions: z.array(partitionSchema),
  /** Whether every node declares the segments without an intact object lost. Plans of release 0.3.0 lack this field. */
  allowMissing: z.boolean().optional(),
  survivors: z.array(z.string()).optional(),
  trusted: z.string().optional(),
  beforeUnixMs: z.number().optional(),
});

export type RestorePlan = z.infer<typeof planSchema>;
export type PlannedPartition = RestorePlan['partitions'][number];
export type PlannedSnapshot = NonNullable<PlannedPartition['snapshot']>;
export type SkippedSnapshot = PlannedPartition['skipped'][number];

/** Returns the prefix under which a snapshot of the plan is stored. */
export const prefixOf = (plan: RestorePlan, { survivor }: PlannedSnapshot): string =>
  survivor === undefined ? plan.sourceClusterId : plan.clusterId;

export function encodePlan(plan: RestorePlan): Uint8Array {
  const fields = { formatVersion: plan.survivors === undefined ? 1 : planVersion, ...plan };
  return new TextEncoder().encode(`${JSON.stringify({ ...fields, sha256: checksum(fields) }, undefined, 2)}\n`);
}

/** @throws LogboomError SNAPSHOT_CORRUPT, SNAPSHOT_VERSION_UNSUPPORTED */
export function parsePlan(object: string, bytes: Uint8Array): RestorePlan {
  const damaged = (problem: string): LogboomError =>
    new LogboomError('SNAPSHOT_CORRUPT', `${object} of the snapshot repository is damaged: ${problem}`, {
      facts: { object },
    });
  let content: Record<string, unknown>;
  try {
    content = JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(bytes)) as Record<string, unknown>;
  } catch {
    throw damaged('it is not JSON');
  }
  const { sha256, ...fields } = content;
  const { formatVersion, ...plan } = fields;
  if (typeof formatVersion === 'number' && formatVersion > planVersion) {
    throw new LogboomError(
      'SNAPSHOT_VERSION_UNSUPPORTED',
      `${object} of the snapshot repository has format ${formatVersion}; this build reads format ${planVersion}`,
      { facts: { object, format_version: formatVersion } },
    );
  }
  if (sha256 !== checksum(fields)) throw damaged('its checksum does not match');
  const parsed = planSchema.safeParse(plan);
  if (!parsed.success) throw damaged(`${parsed.error.issues[0]?.path.join('.')} is invalid`);
  return parsed.data;
}

const checksum = (fields: object): string => createHash('sha256').update(JSON.stringify(fields)).digest('hex');

/** Returns the new cluster's cluster.json, as if it had formed normally. Members report their names and addresses later. */
export function formationRecordOf(plan: RestorePlan): FormationRecord {
  const { clusterId, createdUnixMs, partitionCount, replicationFactor, nodes } = plan;
  return {
    clusterId,
    formedUnixMs: createdUnixMs,
    partitionCount,
    replicationFactor,
    members: nodes.map(({ id, linkAddress, incarnation }) => ({
      id,
      name: `node-${id}`,
      zone: '',
      incarnation,
      advertisedAddresses: [],
      linkAddress,
      softwareVersion: '',
      featureLevel: supportedFeatureLevel,
      // The new cluster pins the repository from which it was restored, whatever its nodes see when they start.
      repositoryId: plan.repositoryId,
    })),
  };
}

export const claimName = (nodeId: NodeId): string => `restored/${nodeId}.json`;
