/** Plans a restore: chooses the newest confirmed and complete snapshot of each partition. */
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { asNodeId, asPartitionId } from '../../lib/base/ids.js';
import { nextIdentity } from '../../lib/base/ports/random.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import type { IndexEntry, StateReader } from '../../lib/base/state-machine.js';
import { initialSlotPattern, MetadataMachine } from '../../core/metadata/index.js';
import {
  isLocal,
  localSnapshotBytes,
  lostManifests,
  manifestSha256,
  snapshotBytes,
  readIndexEntries,
} from '../../core/snapshot/index.js';
import type { Manifest, PartitionArchive, SnapshotRepository } from '../../core/snapshot/index.js';
import { restoreSalt } from '../../core/streams/index.js';
import { replicationFactorOf, type Configuration } from '../config/index.js';
import { metadataPartition } from '../cluster/index.js';
import { describeHistories, excludedHistory, takenBefore } from './histories.js';
import type { PlannedPartition, RestorePlan, SkippedSnapshot } from './plan.js';
import { readSnapshotSegments } from './snapshot-reader.js';

export interface PlanOptions {
  /** The id may be undefined if the repository has snapshots of only one cluster. */
  readonly sourceClusterId: string | undefined;
  /** Names of manifests to exclude. */
  readonly without: readonly string[];
  /** Whether segments without an intact object are declared lost, and partitions without a usable snapshot begin empty. */
  readonly allowMissing: boolean;
  /** Only snapshots that were complete before this time are used. */
  readonly beforeUnixMs?: number | undefined;
  /** This is awaited once the old cluster is known, and before anything is stored. */
  readonly checkSource?: (sourceClusterId: string) => Promise<void>;
  readonly signal: AbortSignal;
}

/**
 * @throws LogboomError SNAPSHOT_NOT_FOUND if the cluster or one of its partitions has no usable snapshot;
 * CONFIGURATION_INVALID if the configuration does not match the old cluster; INVALID_ARGUMENT if the source cluster is
 * ambiguous
 */
export async function makePlan(
  environment: Pick<Environment, 'clock' | 'random'>,
  repository: SnapshotRepository,
  configuration: Configuration,
  options: PlanOptions,
): Promise<RestorePlan> {
  const { allowMissing, beforeUnixMs, signal } = options;
  const sourceClusterId = options.sourceClusterId ?? (await onlyCluster(repository, signal));
  await options.checkSource?.(sourceClusterId);
  const layout = await readLayout(repository, sourceClusterId, { ...options, beforeUnixMs: undefined });
  const partitions = await planPartitions(repository, layout, configuration.partitions, options);
  return planOf(environment, configuration, {
    clusterId: newIdentity(environment.random),
    sourceClusterId,
    repositoryId: repository.id,
    partitions,
    allowMissing,
    ...(beforeUnixMs !== undefined && { beforeUnixMs }),
  });
}

export const newIdentity = (random: Environment['random']): string =>
  nextIdentity(random).toString(16).padStart(14, '0');

/** Adds the new cluster's nodes to the chosen sources. */
export function planOf(
  { clock, random }: Pick<Environment, 'clock' | 'random'>,
  configuration: Configuration,
  sources: Omit<RestorePlan, 'createdUnixMs' | 'salt' | 'partitionCount' | 'replicationFactor' | 'nodes'>,
): RestorePlan {
  return {
    ...sources,
    createdUnixMs: Math.floor(clock.wallMs()),
    salt: restoreSalt(clock.wallMs(), nextIdentity(random)),
    partitionCount: configuration.partitions,
    replicationFactor: replicationFactorOf(configuration),
    nodes: configuredNodes(configuration)
      .map(({ id, linkAddress }) => ({ id: asNodeId(id), linkAddress, incarnation: newIdentity(random) }))
      .toSorted((one, other) => one.id - other.id),
  };
}

/**
 * Returns the error with which a restore would refuse the snapshots of a cluster, or undefined if it would accept them.
 *
 * @param configuredPartitions called only when no snapshot of the metadata says how many partitions the cluster had
 */
export async function findRestoreRefusal(
  repository: SnapshotRepository,
  clusterId: string,
  configuredPartitions: () => Promise<number>,
  signal: AbortSignal,
): Promise<{ readonly error: LogboomError; readonly assumedPartitions: number | undefined } | undefined> {
  const options = { without: [], allowMissing: false, signal };
  const layout = await readLayout(repository, clusterId, options);
  const assumedPartitions =
    layout.slots === undefined ? Math.max(layout.lastPartition, await configuredPartitions()) : undefined;
  try {
    await planPartitions(repository, layout, assumedPartitions ?? layout.lastPartition, options);
    return undefined;
  } catch (error) {
    const refusals = ['SNAPSHOT_NOT_FOUND', 'CONFIGURATION_INVALID', 'INVALID_ARGUMENT'];
    if (!isLogboomError(error) || !refusals.includes(error.reason)) throw error;
    return { error, assumedPartitions };
  }
}

type ChoiceOptions = Omit<PlanOptions, 'sourceClusterId'>;

/** A cluster's partitions, as far as the repository shows them. */
interface Layout {
  readonly clusterId: string;
  /** Without `slots` there may have been more partitions. */
  readonly lastPartition: number;
  /** The partition of each hash slot; undefined when the metadata has no usable snapshot. */
  readonly slots: Uint16Array | undefined;
}

async function readLayout(repository: SnapshotRepository, clusterId: string, options: ChoiceOptions): Promise<Layout> {
  const found = await repository.partitions(clusterId, { signal: options.signal });
  if (found.length === 0) throw nothing(repository, clusterId);
  const metadata = repository.partition(clusterId, metadataPartition);
  const state = found.includes(metadataPartition) ? await newestClusterState(metadata, options) : undefined;
  return { clusterId, lastPartition: Math.max(...(state?.partitions.keys() ?? []), ...found), slots: state?.slots };
}

/** Decides whether a cluster can be restored. Shared by `snapshot restore` and `snapshot verify`, so they agree. */
async function planPartitions(
  repository: SnapshotRepository,
  layout: Layout,
  count: number,
  options: ChoiceOptions,
): Promise<PlannedPartition[]> {
  checkPartitions(count, layout);
  const partitions: PlannedPartition[] = [];
  for (let number = 1; number <= count; number++) {
    const id = asPartitionId(number);
    const { chosen, skipped } = await chooseSnapshot(repository.partition(layout.clusterId, id), options);
    partitions.push({ id, snapshot: chosen && factsOf(chosen), skipped: [...skipped] });
  }
  const mayBeFewer = layout.slots === undefined && layout.lastPartition < count;
  checkMissing(layout.clusterId, partitions, options, mayBeFewer ? layout.lastPartition : undefined);
  return partitions;
}

/** Returns the nodes of the new cluster: the configured list, or only this node. */
export function configuredNodes({ cluster, nodeId }: Configuration): Configuration['cluster']['nodes'] {
  return cluster.nodes.length > 0 ? cluster.nodes : [{ id: nodeId, linkAddress: '' }];
}

async function onlyCluster(repository: SnapshotRepository, signal: AbortSignal): Promise<string> {
  const clusters: string[] = [];
  for (const id of await repository.clusters({ signal })) {
    if ((await repository.partitions(id, { signal })).length > 0) clusters.push(id);
  }
  const [only, ...others] = clusters;
  if (only === undefined) {
    throw new LogboomError('SNAPSHOT_NOT_FOUND', `${repository.description} has no snapshot of any cluster`, {
      facts: { repository: repository.description },
    });
  }
  if (others.length === 0) return only;
  const described = await describeHistories(repository, clusters, signal);
  throw new LogboomError(
    'INVALID_ARGUMENT',
    `${repository.description} has snapshots of clusters ${described.join(', ')}: choose one with --cluster`,
    { facts: { clusters: clusters.join(' ') } },
  );
}

export interface Choice {
  readonly chosen: { readonly name: string; readonly manifest: Manifest } | undefined;
  readonly skipped: readonly SkippedSnapshot[];
}

export async function chooseSnapshot(
  archive: PartitionArchive,
  { without, allowMissing, beforeUnixMs, signal }: ChoiceOptions,
): Promise<Choice> {
  const confirmed = await archive.confirmations({ signal });
  const manifests = await archive.manifests({ signal });
  const skipped = lostManifests(confirmed, manifests).map(({ name, lsn }): SkippedSnapshot => ({
    manifest: name,
    lsn,
    problem: `${archive.prefixes.manifests}${name} of the snapshot repository is missing`,
  }));
  const excluded = await excludedHistory(
    archive,
    manifests.filter(({ name }) => confirmed.has(name)),
    { without, beforeUnixMs, signal },
  );
  const own = manifests.filter(({ name }) => confirmed.has(name) && !excluded.has(name));
  const wanted =
    beforeUnixMs === undefined ? manifests : await takenBefore(archive, own, { beforeUnixMs, allowMissing, signal });
  for (const { name, lsn } of wanted) {
    const skip = (problem: string): void => void skipped.push({ manifest: name, lsn, problem });
    if (without.includes(name)) skip('excluded by --without');
    else if (excluded.has(name)) skip('of the history that --without excludes');
    else if (!confirmed.has(name)) skip('no majority has confirmed it');
    else {
      try {
        const check = (): Promise<Manifest> => readUsable(archive, name, { allowMissing, signal });
        // The second attempt rules out a transfer error, which would cost the records since the snapshot before.
        const manifest = await check().catch((error: unknown) => {
          if (!isUnusableSnapshot(error)) throw error;
          return check();
        });
        if (manifest.createdUnixMs < (beforeUnixMs ?? Infinity)) return { chosen: { name, manifest }, skipped };
      } catch (error) {
        if (!isUnusableSnapshot(error)) throw error;
        skip(error.message);
      }
    }
  }
  return { chosen: undefined, skipped };
}

const isUnusableSnapshot = (error: unknown): error is LogboomError =>
  (['SNAPSHOT_CORRUPT', 'SNAPSHOT_NOT_FOUND', 'SNAPSHOT_VERSION_UNSUPPORTED'] as const).some((reason) =>
    isLogboomError(error, reason),
  );

async function readUsable(
  archive: PartitionArchive,
  name: string,
  { allowMissing, signal }: Omit<ChoiceOptions, 'without'>,
): Promise<Manifest> {
  const manifest = await archive.read(name, { signal });
  const segments = await readSnapshotSegments(archive, manifest, signal);
  const chunks = manifest.chunks.filter(({ kind }) => kind !== 'segments');
  // No replica has a file of a remote segment, so an older snapshot would lack it too. The restore reports it as lost.
  const needed = { chunks, segments: allowMissing ? [] : segments.filter(isLocal) };
  await archive.requireObjects(`${archive.prefixes.manifests}${name}`, needed, { signal });
  await archive.requireConfirmed(manifest, name, { signal });
  return manifest;
}

export function factsOf({ name, manifest }: NonNullable<Choice['chosen']>): NonNullable<PlannedPartition['snapshot']> {
  const { lsn, term, createdUnixMs } = manifest;
  const bytes = snapshotBytes(manifest);
  const localBytes = localSnapshotBytes(manifest);
  return { manifest: name, manifestSha256: manifestSha256(manifest), lsn, term, createdUnixMs, bytes, localBytes };
}

/** Streams are located by hash slot, so every slot must map to the same partition as before. */
function checkPartitions(partitions: number, { clusterId, lastPartition: last, slots }: Layout): void {
  const isOther = slots === undefined ? last > partitions : last !== partitions;
  if (isOther) {
    throw new LogboomError(
      'CONFIGURATION_INVALID',
      `partitions is ${partitions}, and cluster ${clusterId} had ${slots === undefined ? 'at least ' : ''}${last}: set ` +
        `partitions to ${last}`,
      { facts: { partitions, cluster_partitions: last } },
    );
  }
  const pattern = initialSlotPattern(partitions);
  if (slots === undefined || slots.every((id, slot) => id === pattern[slot % pattern.length])) return;
  throw new LogboomError(
    'CONFIGURATION_INVALID',
    `cluster ${clusterId} maps hash slots to partitions in a way that this build cannot restore`,
    { facts: { cluster: clusterId } },
  );
}

/** Uses the newest readable snapshot. A chunk may be corrupt even though its size is right. */
async function newestClusterState(
  metadata: PartitionArchive,
  options: ChoiceOptions,
): Promise<MetadataMachine['state']> {
  const without = [...options.without];
  for (;;) {
    const { chosen } = await chooseSnapshot(metadata, { ...options, without });
    if (chosen === undefined) return undefined;
    try {
      return await clusterStateOf(metadata, chosen.manifest, options.signal);
    } catch (error) {
      if (!isLogboomError(error, 'SNAPSHOT_CORRUPT')) throw error;
      without.push(chosen.name);
    }
  }
}

async function clusterStateOf(
  archive: PartitionArchive,
  manifest: Manifest,
  signal: AbortSignal,
): Promise<MetadataMachine['state']> {
  const machine = new MetadataMachine();
  await machine.load(readerOf(await readIndexEntries(archive, manifest, { signal }), manifest));
  return machine.state;
}

/** Returns an in-memory reader for a small state. */
function readerOf(entries: readonly IndexEntry[], { lsn }: Manifest): StateReader {
  const isIn = (key: Uint8Array, from: Uint8Array, to: Uint8Array): boolean =>
    Buffer.compare(key, from) >= 0 && Buffer.compare(key, to) < 0;
  return {
    appliedLsn: lsn,
    getIndex: (key) => entries.find((entry) => Buffer.compare(entry.key, key) === 0)?.value,
    scanIndex: ({ from, to, limit }) =>
      Promise.resolve(entries.filter(({ key }) => isIn(key, from, to)).slice(0, limit)),
    getRecords: (lsns) => Promise.resolve(lsns.map(() => undefined)),
  };
}

/** @param possibleCount the cluster may have had only this many partitions, and with more its topics would not be found */
export function checkMissing(
  clusterId: string,
  partitions: readonly PlannedPartition[],
  { allowMissing, beforeUnixMs }: ChoiceOptions,
  possibleCount?: number,
): void {
  const missing = partitions.filter(({ snapshot }) => snapshot === undefined);
  if (missing.length === 0 || (allowMissing && missing.length < partitions.length)) return;
  const which = missing.map(({ id, skipped, survivorNotes = [] }) => {
    const problems = [
      ...skipped.slice(0, 1).map(({ lsn, problem }) => `LSN ${lsn}: ${problem}`),
      ...survivorNotes.map(({ directory, note }) => `${directory}: ${note}`),
    ];
    return problems.length === 0 ? `${id}` : `${id} (${problems.join('; ')})`;
  });
  const when = beforeUnixMs === undefined ? '' : ` from before ${new Date(beforeUnixMs).toISOString()}`;
  const doubt =
    possibleCount === undefined ? '' : `If the cluster did not have these, set partitions to ${possibleCount}. `;
  throw new LogboomError(
    'SNAPSHOT_NOT_FOUND',
    `cluster ${clusterId} has no usable snapshot${when} of partition ${which.join(', ')}. ${doubt}With ` +
      '--allow-missing, a missing segment costs only its own records, and a partition without a snapshot is restored empty',
    { facts: { cluster: clusterId, partitions: missing.map(({ id }) => id).join(' ') } },
  );
}

function nothing({ description }: SnapshotRepository, clusterId: string): LogboomError {
  return new LogboomError('SNAPSHOT_NOT_FOUND', `${description} has no snapshot of cluster ${clusterId}`, {
    facts: { repository: description, cluster: clusterId },
  });
}
