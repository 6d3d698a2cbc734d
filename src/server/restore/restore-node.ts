/**
 * Builds a node's data directory from a snapshot repository, after the cluster is lost.
 *
 * ```
 *   restored.json    written first: the plan and this directory's mark. Without node.json, no other file counts
 *   partitions/7     each replica's store, restored (src/core/partition/install/restored-replica.ts)
 *   partitions/7.segments   the files of its sealed segments, which are fetched before the store
 *   wal/             each replica's log, empty, beginning after its store's LSN
 *   cluster.json     the new cluster
 *   node.json        written last: from here on a node can use the directory
 * ```
 *
 * Safety:
 *
 * - A directory without node.json belongs to no node, so an interrupted restore never serves. Repeating the restore
 *   resumes it.
 * - The new cluster shares nothing with the old one. It has a new id, so peer connections between the two are refused.
 *   It also has a new prefix in the repository, and new stream epochs.
 * - Each node has at most one directory. Before node.json is written, the node is claimed in the repository with this
 *   directory's random mark. A second directory from the same plan is rejected, because it would lack the votes and
 *   acknowledged entries of the first.
 */
import { hostname } from 'node:os';
import path from 'node:path';
import * as z from 'zod';
import { assert } from '../../lib/base/assert.js';
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { asNodeId, asReplicaId, type NodeId, type PartitionId } from '../../lib/base/ids.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import { beginLogs, type ReplicaPlacement, type RestoredLog } from '../../core/partition/index.js';
import { restorePlanName, type SnapshotProgress, type SnapshotRepository } from '../../core/snapshot/index.js';
import { LevelDbProvider } from '../../core/state-store/index.js';
import {
  confStateOf,
  initialCommand,
  lockForRestore,
  restoredFile,
  survivorsScratch,
  writeFormationRecord,
  writeIdentity,
  type DataDirectoryOptions,
} from '../cluster/for-restore.js';
import { replicationFactorOf, type Configuration } from '../config/index.js';
import { partitionManagerOptions, type ManagerOptions } from '../cluster/common/partition-options.js';
import { damaged, readChecksummedJson, writeChecksummedJson } from '../../lib/platform/checksummed-json.js';
import { DiskSpace } from '../../core/disk-space/disk-space.js';
import { floorsOf } from '../../core/disk-space/rule.js';
import type { LostRecords } from './lost-segments.js';
import { makePlan, configuredNodes, newIdentity, type PlanOptions } from './make-plan.js';
import { claimName, encodePlan, parsePlan, planSchema, formationRecordOf } from './plan.js';
import type { PlannedPartition, PlannedSnapshot, RestorePlan } from './plan.js';
import { restorePartition } from './restore-partition.js';
import { planWithSurvivors, type SurvivorOptions } from './survivor-plan.js';

export interface RestoreOptions extends PlanOptions {
  /** The id of the new cluster, when another node has made the plan. */
  readonly joinPlan: string | undefined;
  readonly survivors?: SurvivorOptions | undefined;
  /** This is called once, before anything is restored. */
  readonly onPlan?: (plan: RestorePlan, isResumed: boolean) => Promise<void>;
  /** The progress covers all partitions of this node. */
  readonly onProgress?: (progress: SnapshotProgress) => void;
  readonly onRestored?: (partition: RestoredPartition) => Promise<void>;
  /** The simulator names the process, and puts in its own databases and sizes. */
  readonly holder?: DataDirectoryOptions['holder'];
  readonly adjust?: (options: ManagerOptions) => ManagerOptions;
}

export interface RestoredPartition extends PlannedPartition {
  /** The number of streams; undefined if this node does not hold the partition, or the partition starts empty. */
  readonly streams: number | undefined;
  /** The records and the names of the objects that are damaged or missing. The fields are absent if there are none. */
  readonly lost?: readonly LostRecords[];
  readonly lostObjects?: readonly string[];
}

const formatVersion = 1;
const advice = 'Move the files out of the directory, and start the restore again';

interface Held {
  readonly plan: RestorePlan;
  readonly nodeId: NodeId;
  /** The random id of this directory, as 14 hexadecimal digits. */
  readonly mark: string;
}

/**
 * Returns the plan that a restore would follow. Only survivors outside a dry run make it change the repository.
 *
 * @throws LogboomError as {@link makePlan} does; CONFIGURATION_INVALID if the node is configured to join a cluster
 */
export async function planRestore(
  environment: Environment,
  repository: SnapshotRepository,
  configuration: Configuration,
  options: RestoreOptions,
): Promise<RestorePlan> {
  const { joinPlan, survivors, signal } = options;
  if (joinPlan === undefined) {
    checkBegins(configuration);
    if (survivors === undefined) return makePlan(environment, repository, configuration, options);
    const scratch = survivors.dryRun?.scratch ?? path.resolve(configuration.dataDir, survivorsScratch);
    const workspace = { environment, sizing: sizingOf(environment, configuration, options, scratch), scratch, signal };
    return planWithSurvivors(workspace, repository, configuration, { ...options, ...survivors });
  }
  const bytes = await repository.readDocument(joinPlan, restorePlanName, options).catch((error: unknown) => {
    throw isLogboomError(error, 'SNAPSHOT_NOT_FOUND') ? noPlan(repository, joinPlan) : error;
  });
  const plan = parsePlan(`${joinPlan}/${restorePlanName}`, bytes);
  checkConfiguration(configuration, plan);
  await options.checkSource?.(plan.sourceClusterId);
  return plan;
}

/**
 * Restores this node. Resolves when its directory can be started with the same configuration.
 *
 * @throws LogboomError as {@link makePlan} does; DATA_DIRECTORY_MISMATCH if the directory is not empty;
 * CLUSTER_MISMATCH if the node was already restored into another directory; SNAPSHOT_CORRUPT if a snapshot of the plan
 * is corrupt; DISK_FULL
 */
export async function restoreNode(
  environment: Environment,
  repository: SnapshotRepository,
  configuration: Configuration,
  options: RestoreOptions,
): Promise<RestorePlan> {
  const directory = path.resolve(configuration.dataDir);
  const { holder = { pid: process.pid, hostname: hostname() } } = options;
  const lock = await lockForRestore(environment, { path: directory, holder }, options.survivors !== undefined);
  try {
    const begun = await readHeld(environment, directory);
    const held = begun ?? (await begin(environment, repository, configuration, options, directory));
    checkResumed(held, configuration, options, directory);
    if (options.joinPlan === undefined) checkSameSources(held.plan, options, directory, environment.clock.wallMs());
    if (held.plan.survivors !== undefined) await environment.disk.removeTree(`${directory}/${survivorsScratch}`);
    // The node may have been restored into another directory since the interruption.
    if (begun !== undefined) await checkClaim(repository, held, options.signal);
    await options.onPlan?.(held.plan, begun !== undefined);
    await fill(environment, repository, configuration, options, directory, held);
    return held.plan;
  } finally {
    await lock.release();
  }
}

async function readHeld(environment: Environment, directory: string): Promise<Held | undefined> {
  const file = `${directory}/${restoredFile}`;
  const fields = await readChecksummedJson(environment, file, { versionMax: formatVersion, advice });
  if (fields === undefined) return undefined;
  const plan = planSchema.safeParse(fields['plan']);
  const { nodeId, mark } = fields;
  if (!plan.success || typeof nodeId !== 'number' || typeof mark !== 'string') {
    throw damaged(file, 'a field is missing', advice);
  }
  return { plan: plan.data, nodeId: asNodeId(nodeId), mark };
}

async function begin(
  environment: Environment,
  repository: SnapshotRepository,
  configuration: Configuration,
  options: RestoreOptions,
  directory: string,
): Promise<Held> {
  const plan = await planRestore(environment, repository, configuration, options);
  const mark = newIdentity(environment.random);
  const held = { plan, nodeId: asNodeId(configuration.nodeId), mark };
  // Fail early if the node was already restored from this plan, before downloading any snapshot.
  await checkClaim(repository, held, options.signal);
  await writeChecksummedJson(environment, `${directory}/${restoredFile}`, { formatVersion, ...held });
  return held;
}

function checkResumed(
  { plan, nodeId }: Held,
  configuration: Configuration,
  { joinPlan, sourceClusterId }: RestoreOptions,
  directory: string,
): void {
  const isOther =
    nodeId !== configuration.nodeId ||
    (joinPlan !== undefined && joinPlan !== plan.clusterId) ||
    (sourceClusterId !== undefined && sourceClusterId !== plan.sourceClusterId);
  if (isOther) {
    throw new LogboomError(
      'DATA_DIRECTORY_MISMATCH',
      `${directory} holds an unfinished restore of node ${nodeId} of cluster ${plan.clusterId}, from snapshots of cluster ` +
        `${plan.sourceClusterId}: resume that restore, or empty the directory`,
      { facts: { directory, cluster: plan.clusterId } },
    );
  }
  checkConfiguration(configuration, plan);
}

/** Planning takes time, between the reading of `--before` and the plan's own time. */
const planningMsMax = 60_000;

/** An interrupted restore must not go on with other sources than the command names now. */
function checkSameSources(
  plan: RestorePlan,
  { survivors, beforeUnixMs }: RestoreOptions,
  directory: string,
  nowMs: number,
): void {
  const hasSameSurvivors =
    survivors === undefined ||
    (survivors.directories.toSorted().join() === plan.survivors?.toSorted().join() &&
      survivors.trusted === plan.trusted);
  // A time such as "2h" moves on with the clock.
  const shiftMs = (beforeUnixMs ?? 0) - (plan.beforeUnixMs ?? 0);
  const hasSameTime = shiftMs === 0 || (shiftMs > 0 && shiftMs <= nowMs - plan.createdUnixMs + planningMsMax);
  if (hasSameSurvivors && hasSameTime) return;
  const flags = [
    ...(plan.survivors ?? []).map((survivor) => `--survivor ${survivor}`),
    ...(plan.trusted === undefined ? [] : [`--trust ${plan.trusted}`]),
    ...(plan.beforeUnixMs === undefined ? [] : [`--before ${new Date(plan.beforeUnixMs).toISOString()}`]),
  ];
  throw new LogboomError(
    'DATA_DIRECTORY_MISMATCH',
    `${directory} holds an unfinished restore with ${flags.join(' ') || 'neither --survivor nor --before'}: resume that restore, or empty the directory`,
    { facts: { directory, cluster: plan.clusterId } },
  );
}

/** Rejects a node configured with only cluster.join, which would be restored as a separate cluster. */
function checkBegins({ nodeId, cluster }: Configuration): void {
  if (cluster.join.length === 0 || cluster.nodes.length > 0) return;
  throw new LogboomError(
    'CONFIGURATION_INVALID',
    `node ${nodeId} has cluster.join and no cluster.nodes: it would join an existing cluster, but a restore creates a new one. List the initial members in ` +
      'cluster.nodes, the same on all of them, or leave out cluster.join for a single node. When the cluster is running, start the others with empty ' +
      'data directories and cluster.join. If the old cluster still serves, a lost node needs only `logboom cluster replace`',
    { facts: { node: nodeId, setting: 'cluster.join' } },
  );
}

/** All nodes of the new cluster must have the same configuration, as when a cluster forms normally. */
function checkConfiguration(configuration: Configuration, plan: RestorePlan): void {
  const { nodeId } = configuration;
  if (!plan.nodes.some(({ id }) => id === nodeId)) {
    const planned = plan.nodes.map(({ id }) => id).join(', ');
    throw new LogboomError(
      'CONFIGURATION_INVALID',
      `node ${nodeId} cannot be restored: it is not an initial member of cluster ${plan.clusterId} (${planned}). ` +
        'When the cluster is running, join it with cluster.join and an empty data directory',
      { facts: { node: nodeId, cluster: plan.clusterId } },
    );
  }
  const { partitions } = configuration;
  const listOf = (nodes: readonly { readonly id: number; readonly linkAddress: string }[]): string =>
    nodes.map(({ id, linkAddress }) => (linkAddress === '' ? `${id}` : `${id}@${linkAddress}`)).join(',');
  const factor = replicationFactorOf(configuration);
  const differences: [string, string | number, string | number][] = [
    [
      'cluster.nodes',
      listOf(configuredNodes(configuration).toSorted((one, other) => one.id - other.id)),
      listOf(plan.nodes),
    ],
    ['partitions', partitions, plan.partitionCount],
    ['cluster.replicationFactor', factor, plan.replicationFactor],
  ];
  for (const [setting, here, planned] of differences) {
    if (here === planned) continue;
    throw new LogboomError(
      'CONFIGURATION_INVALID',
      `${setting} is ${here}, and cluster ${plan.clusterId} is restored with ${planned}: configure all of its nodes alike`,
      { facts: { setting, cluster: plan.clusterId } },
    );
  }
}

function sizingOf(
  environment: Environment,
  configuration: Configuration,
  { adjust }: RestoreOptions,
  directory: string,
): ManagerOptions {
  const storeProvider = new LevelDbProvider(environment);
  const transport = { send: () => {}, ask: () => Promise.reject(new Error('a restore asks no other node')) };
  const nobody = { replicas: [], transport, nodesKnown: () => 1, clusterId: '' };
  const { disk, wal, nodeId } = configuration;
  const space = new DiskSpace(environment, directory, floorsOf(disk.lowWaterMarkBytes, wal.segmentBytes));
  const sizing = partitionManagerOptions(configuration, asNodeId(nodeId), { storeProvider, space }, () => {}, nobody);
  return adjust?.(sizing) ?? sizing;
}

/** Publishes the plan, and restores the replicas that it gives this node into the directory. */
async function fill(
  environment: Environment,
  repository: SnapshotRepository,
  configuration: Configuration,
  options: RestoreOptions,
  directory: string,
  held: Held,
): Promise<void> {
  const { plan, nodeId } = held;
  const { signal, allowMissing, onProgress, onRestored } = options;
  const { disk } = environment;
  const sizing = sizingOf(environment, configuration, options, directory);
  await repository.writeDocument(plan.clusterId, restorePlanName, encodePlan(plan), { signal });
  if (!(await disk.exists(`${directory}/partitions`))) {
    checkSpace(plan, nodeId, directory, await disk.freeBytes(directory));
    await disk.makeDirectory(`${directory}/partitions`);
  }
  await disk.syncDirectory(directory);
  const logs: RestoredLog[] = [];
  const bytesTotal = ownSnapshots(plan, nodeId).reduce((sum, { bytes }) => sum + bytes, 0);
  let bytesBefore = 0;
  for (const partition of plan.partitions) {
    const { id, snapshot } = partition;
    const placement = placementOf(plan, nodeId, id);
    if (placement === undefined || snapshot === undefined) {
      await onRestored?.({ ...partition, streams: undefined });
      continue;
    }
    const { start, streams, lost } = await restorePartition({
      environment,
      repository,
      plan,
      nodeId,
      placement,
      snapshot,
      directory: `${directory}/partitions/${id}`,
      sizing,
      // A node of release 0.3.0 may have followed a plan without this field, and it has stored no verdict.
      allowMissing: plan.allowMissing !== undefined && (plan.allowMissing || allowMissing),
      signal,
      onProgress: (bytesDone) => onProgress?.({ bytesDone: bytesBefore + bytesDone, bytesTotal }),
    });
    bytesBefore += snapshot.bytes;
    logs.push({ partitionId: id, replicaId: placement.replicaId, start });
    const losses = lost.length > 0 && { lost, lostObjects: lost.map(({ object }) => object) };
    await onRestored?.({ ...partition, streams, ...losses });
  }
  signal.throwIfAborted();
  await beginLogs(environment, sizing.wal ?? {}, `${directory}/wal`, logs);
  await claim(repository, held, signal);
  await writeFormationRecord(environment, directory, formationRecordOf(plan));
  await writeNodeFile(environment, directory, held);
}

/** Writes node.json, which makes the directory usable by a node. */
async function writeNodeFile(environment: Environment, directory: string, { plan, nodeId }: Held): Promise<void> {
  const planned = plan.nodes.find(({ id }) => id === nodeId);
  assert(planned !== undefined, () => `the plan of cluster ${plan.clusterId} has no node ${nodeId}`);
  await writeIdentity(environment, directory, {
    clusterId: undefined,
    nodeId,
    incarnation: planned.incarnation,
    partitionCount: plan.partitionCount,
    createdUnixMs: Math.floor(environment.clock.wallMs()),
  });
}

/**
 * Returns this node's replica of the partition, as the new cluster's first command will place it, or undefined if it
 * has none.
 */
function placementOf(plan: RestorePlan, nodeId: NodeId, partitionId: PartitionId): ReplicaPlacement | undefined {
  const partition = initialCommand(formationRecordOf(plan)).partitions.find(({ id }) => id === partitionId);
  const own = partition?.replicas.find((replica) => replica.nodeId === nodeId);
  if (partition === undefined || own === undefined) return undefined;
  const voters = partition.replicas
    .map(({ replicaId }) => asReplicaId(replicaId))
    .toSorted((one, other) => one - other);
  return { partitionId, replicaId: asReplicaId(own.replicaId), confState: confStateOf(voters) };
}

function ownSnapshots(plan: RestorePlan, nodeId: NodeId): PlannedSnapshot[] {
  return plan.partitions.flatMap(({ id, snapshot }) => (placementOf(plan, nodeId, id) && snapshot) ?? []);
}

const claimSchema = z.object({ formatVersion: z.literal(1), nodeId: z.int(), mark: z.string() });

/** Returns the mark of the directory that has claimed the node, or undefined if none has. */
async function readClaim(
  repository: SnapshotRepository,
  { plan, nodeId }: Held,
  signal: AbortSignal,
): Promise<string | undefined> {
  const object = `${plan.clusterId}/${claimName(nodeId)}`;
  try {
    const bytes = await repository.readDocument(plan.clusterId, claimName(nodeId), { signal });
    return claimSchema.parse(JSON.parse(new TextDecoder().decode(bytes))).mark;
  } catch (error) {
    if (isLogboomError(error, 'SNAPSHOT_NOT_FOUND')) return undefined;
    if (isLogboomError(error)) throw error;
    throw new LogboomError('SNAPSHOT_CORRUPT', `${object} of the snapshot repository is damaged`, {
      facts: { object },
    });
  }
}

async function checkClaim(repository: SnapshotRepository, held: Held, signal: AbortSignal): Promise<void> {
  const mark = await readClaim(repository, held, signal);
  if (mark === undefined || mark === held.mark) return;
  const { plan, nodeId } = held;
  throw new LogboomError(
    'CLUSTER_MISMATCH',
    `node ${nodeId} of cluster ${plan.clusterId} was restored before, into another directory: its votes and writes since then ` +
      'are not in the repository. Start it with that directory. If the directory is lost, treat the node as lost: see docs/operate/recovery.md',
    { facts: { node: nodeId, cluster: plan.clusterId } },
  );
}

/** Claims the node with put-if-absent, so that exactly one of several directories succeeds. */
async function claim(repository: SnapshotRepository, held: Held, signal: AbortSignal): Promise<void> {
  const { plan, nodeId, mark } = held;
  const bytes = new TextEncoder().encode(`${JSON.stringify({ formatVersion: 1, nodeId, mark })}\n`);
  await repository.writeDocument(plan.clusterId, claimName(nodeId), bytes, { signal });
  await checkClaim(repository, held, signal);
}

/**
 * Checks the space for all partitions together, before hours are spent on restoring the first ones.
 *
 * @throws LogboomError DISK_FULL
 */
export function checkSpace(plan: RestorePlan, nodeId: NodeId, directory: string, freeBytes: number): void {
  const neededBytes = ownSnapshots(plan, nodeId).reduce((sum, { bytes, localBytes }) => sum + (localBytes ?? bytes), 0);
  if (neededBytes <= freeBytes) return;
  throw new LogboomError(
    'DISK_FULL',
    `the snapshots for this node have ${neededBytes} bytes together, and ${directory} has ${freeBytes} free: restore it on a larger disk`,
    { facts: { directory, needed_bytes: neededBytes, free_bytes: freeBytes } },
  );
}

function noPlan({ description }: SnapshotRepository, clusterId: string): LogboomError {
  return new LogboomError(
    'SNAPSHOT_NOT_FOUND',
    `${description} has no restore plan for cluster ${clusterId}: give --join the id that the restore of the first node printed`,
    { facts: { repository: description, cluster: clusterId } },
  );
}
