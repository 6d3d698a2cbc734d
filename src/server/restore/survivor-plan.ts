/** Plans a restore from surviving data directories and the repository, and stores what only the survivors have. */
import { historiesOf, MetadataMachine, repositoryOfCluster, type ClusterState } from '../../core/metadata/index.js';
import { isMachineCommand } from '../../core/partition/index.js';
import { LogboomError } from '../../lib/base/errors.js';
import { asLsn, asPartitionId } from '../../lib/base/ids.js';
import { replaceFile, type DiskLock } from '../../lib/base/ports/disk.js';
import type { SegmentCodec } from '../../lib/base/ports/segment-codec.js';
import type { ManifestEntry, SnapshotProgress, SnapshotRepository } from '../../core/snapshot/index.js';
import type { StoppedLog } from '../../core/wal/index.js';
import { metadataPartition } from '../cluster/index.js';
import type { Configuration } from '../config/index.js';
import { checkMissing, chooseSnapshot, newIdentity, planOf, type PlanOptions } from './make-plan.js';
import type { PlannedPartition, RestorePlan } from './plan.js';
import { damageOf, openSurvivor, stampOf, type Survivor } from './survivor.js';
import { SourceChoice } from './survivor-choice.js';
import { withLastState, type Workspace } from './survivor-state.js';

export interface SurvivorOptions {
  /** The paths are absolute. There is at least one. */
  readonly directories: readonly string[];
  /** The one whose store counts although it is disputed or has diverged. */
  readonly trusted: string | undefined;
  readonly softwareVersion: string;
  readonly codec: SegmentCodec;
  /** Keeps a node from using the directory, and writes only below `scratch`. @throws LogboomError DATA_DIRECTORY_LOCKED */
  readonly lock: (directory: string, scratch: string) => Promise<DiskLock>;
  /** A dry run works in these, in place of the data directory and the repository. */
  readonly dryRun?: { readonly scratch: string; readonly repository: SnapshotRepository };
  readonly onStep: (step: string) => void;
  readonly onProgress: (progress: SnapshotProgress) => void;
}

type Options = PlanOptions & SurvivorOptions;

export const stillRuns = (directory: string): LogboomError =>
  new LogboomError('DATA_DIRECTORY_LOCKED', `${directory} is in use: stop its node, and run the command again`, {
    facts: { survivor: directory },
  });

/** @throws LogboomError as `makePlan` does; DATA_DIRECTORY_LOCKED, DATA_DIRECTORY_MISMATCH, CLUSTER_MISMATCH, STATE_DISPUTED, DISK_FULL */
export async function planWithSurvivors(
  workspace: Workspace,
  repository: SnapshotRepository,
  configuration: Configuration,
  options: Options,
): Promise<RestorePlan> {
  const { environment, scratch } = workspace;
  const { disk } = environment;
  const locks: DiskLock[] = [];
  const survivors: Survivor[] = [];
  const stamps = new Map<string, string>();
  try {
    if (!(await disk.exists(scratch))) await disk.makeDirectory(scratch);
    for (const directory of options.directories) {
      locks.push(await options.lock(directory, `${scratch}/lock-${locks.length}`));
      stamps.set(directory, await stampOf(disk, directory));
      survivors.push(await openSurvivor(environment, directory));
    }
    const plan = await planFrom(workspace, repository, configuration, { ...options, survivors });
    // No lock can be taken through a read-only mount, behind which the node may still run on another machine.
    for (const [directory, stamp] of stamps) if ((await stampOf(disk, directory)) !== stamp) throw stillRuns(directory);
    return plan;
  } finally {
    for (const { wal } of survivors) await wal?.close();
    for (const lock of locks) await lock.release();
    // After a refusal, the data directory must be fit for a node again.
    if (!(await disk.exists(idFileOf(workspace)))) await disk.removeTree(scratch);
  }
}

async function planFrom(
  workspace: Workspace,
  repository: SnapshotRepository,
  configuration: Configuration,
  options: Options & { readonly survivors: readonly Survivor[] },
): Promise<RestorePlan> {
  const { survivors, dryRun } = options;
  const { prefix, earlier, hasRepository, ownsSnapshots } = await historyOfSurvivors(
    workspace,
    repository,
    survivors,
    options,
  );
  for (const survivor of survivors) checkPartitionCount(survivor, configuration);
  await options.checkSource?.(prefix);
  const clusterId = await keptClusterId(workspace);
  const histories = (await repository.clusters(options)).length === 0 ? [] : [prefix, ...earlier];
  const choices: SourceChoice[] = [];
  const sourceless: PlannedPartition[] = [];
  for (let number = 1; number <= configuration.partitions; number++) {
    const partitionId = asPartitionId(number);
    const choice = new SourceChoice({
      ...options,
      ...workspace,
      partitionId,
      hasRepository,
      isDryRun: dryRun !== undefined,
      archives: histories.map((history) => repository.partition(history, partitionId)),
      archived: ownsSnapshots
        ? await chooseSnapshot(repository.partition(prefix, partitionId), options)
        : { chosen: undefined, skipped: [] },
      target: (dryRun?.repository ?? repository).partition(clusterId, partitionId),
    });
    choices.push(choice);
    const empty = await choice.gather();
    if (empty !== undefined) sourceless.push(empty);
  }
  if (!options.allowMissing) checkMissing(prefix, sourceless, options);
  if (dryRun === undefined) {
    await replaceFile(workspace.environment.disk, idFileOf(workspace), new TextEncoder().encode(clusterId));
    options.onStep(
      `the survivors' records go to ${clusterId}/ in the repository; that folder is yours to delete if you abandon this restore`,
    );
  }
  const partitions: PlannedPartition[] = [];
  for (const choice of choices) partitions.push(await choice.run());
  checkMissing(prefix, partitions, options);
  return planOf(workspace.environment, configuration, {
    clusterId,
    sourceClusterId: prefix,
    repositoryId: hasRepository ? repository.id : '',
    partitions,
    allowMissing: options.allowMissing,
    survivors: [...options.directories],
    ...(options.trusted !== undefined && { trusted: options.trusted }),
  });
}

function checkPartitionCount({ directory, identity }: Survivor, { partitions }: Configuration): void {
  const { partitionCount } = identity;
  if (partitionCount === partitions) return;
  throw new LogboomError(
    'CONFIGURATION_INVALID',
    `partitions is ${partitions}, and ${directory} has ${partitionCount}: set partitions to ${partitionCount}`,
    { facts: { partitions, cluster_partitions: partitionCount } },
  );
}

const idFileOf = ({ scratch }: Workspace): string => `${scratch}/cluster-id`;

/** The id outlives an interruption, so that the next attempt finds the uploads of this one. */
async function keptClusterId(workspace: Workspace): Promise<string> {
  const { disk, random } = workspace.environment;
  const file = idFileOf(workspace);
  if (!(await disk.exists(file))) return newIdentity(random);
  return new TextDecoder().decode(await disk.readFile(file));
}

interface SurvivorsHistory {
  /** The prefix that the cluster last wrote to, and those from which it had forked. */
  readonly prefix: string;
  readonly earlier: readonly string[];
  readonly hasRepository: boolean;
  /** This is false if another copy of the cluster has taken the snapshots under the prefix. */
  readonly ownsSnapshots: boolean;
}

const mismatch = ({ directory }: Survivor, problem: string): LogboomError =>
  new LogboomError('CLUSTER_MISMATCH', `${directory} ${problem}`, { facts: { survivor: directory } });

/**
 * Checks that the survivors and the repository hold one history (safety rule "A prefix holds one history").
 *
 * @throws LogboomError CLUSTER_MISMATCH, SNAPSHOT_NOT_FOUND
 */
async function historyOfSurvivors(
  workspace: Workspace,
  repository: SnapshotRepository,
  survivors: readonly Survivor[],
  options: PlanOptions,
): Promise<SurvivorsHistory> {
  const { sourceClusterId, allowMissing, signal } = options;
  const first = survivors[0] as Survivor;
  const tables = new Map<Survivor, ClusterState>();
  for (const survivor of survivors) {
    const table = await tableOf(workspace, survivor);
    if (table !== undefined) tables.set(survivor, table);
  }
  const [own = first.clusterId, ...earlier] = [...tables.values()].map(historiesOf)[0] ?? [];
  const prefix = sourceClusterId ?? own;
  for (const survivor of survivors) {
    const table = tables.get(survivor);
    const [history = survivor.clusterId] = table === undefined ? [] : historiesOf(table);
    if (table === undefined ? !prefix.startsWith(history) : history !== prefix)
      throw mismatch(
        survivor,
        `belongs to cluster ${history}, and not to ${prefix}: give only survivors of the one that you restore`,
      );
  }
  const stored = (await repository.clusters({ signal })).filter((id) => id.startsWith(first.clusterId));
  const fork = stored.find((id) => id !== prefix && !earlier.includes(id));
  if (fork !== undefined && sourceClusterId === undefined)
    throw mismatch(
      first,
      `does not know the fork ${fork} in the repository: choose a history with --cluster ${prefix} or --cluster ${fork}`,
    );
  const pins = [...tables.values()].map(repositoryOfCluster).filter((id) => id !== '');
  const mayBeAnother = tables.size === 0 || (pins.length > 0 && !pins.includes(repository.id));
  if (stored.length === 0 && mayBeAnother && !allowMissing) {
    throw new LogboomError(
      'SNAPSHOT_NOT_FOUND',
      `${repository.description} is not the repository of cluster ${prefix}: mount or name the right one. If that is lost, or there was none, ` +
        'add --allow-missing to restore from the survivors alone',
      { facts: { survivor: first.directory, repository: repository.description } },
    );
  }
  const records = [...tables.values()].flatMap(({ nodes }) => [...nodes.values()]);
  const hasMetRival = records.some(({ repositoryId }) => repositoryId.endsWith(` ${prefix}`));
  return {
    prefix,
    earlier,
    hasRepository: pins.length > 0 || stored.length > 0,
    ownsSnapshots: await ownsSnapshots(repository, { prefix, survivors, hasMetRival }, options),
  };
}

/** Returns undefined if the survivor's metadata is damaged. */
async function tableOf(workspace: Workspace, survivor: Survivor): Promise<ClusterState | undefined> {
  const log = survivor.wal?.logs.get(metadataPartition);
  const source = { survivor, partitionId: metadataPartition, log, base: 'store' } as const;
  return withLastState(workspace, source, new MetadataMachine(), ({ machine }) => Promise.resolve(machine.state)).catch(
    unlessDamaged,
  );
}

function unlessDamaged(error: unknown): undefined {
  damageOf(error);
  return undefined;
}

/** As between two histories in the repository, excluding the newest snapshot of one chooses the other. */
async function ownsSnapshots(
  repository: SnapshotRepository,
  {
    prefix,
    survivors,
    hasMetRival,
  }: { readonly prefix: string; readonly survivors: readonly Survivor[]; readonly hasMetRival: boolean },
  { without, signal }: PlanOptions,
): Promise<boolean> {
  for (const id of await repository.partitions(prefix, { signal })) {
    const [newest] = await repository.partition(prefix, id).candidates(asLsn(0), { signal });
    if (newest === undefined) continue;
    for (const survivor of survivors.filter(({ fenced }) => fenced.reasonOf(id) !== 'STATE_DIVERGED')) {
      const log = survivor.wal?.logs.get(id);
      const isForeign = hasMetRival || (log !== undefined && (await contradicts(log, newest)));
      if (!isForeign) continue;
      if (without.includes(newest.name)) return false;
      throw mismatch(
        survivor,
        `has another history than the snapshots of partition ${id}, as a clone or a backup that was started has. For the ` +
          `repository's history, leave this survivor out; for the survivor's, add --without ${newest.name}`,
      );
    }
  }
  return true;
}

/** A snapshot is taken at a committed checkpoint, which every later leader's log has. */
async function contradicts(log: StoppedLog, { lsn, term }: ManifestEntry): Promise<boolean> {
  if (lsn > log.lastLsn) return log.lastTerm > term;
  const mayBeOverwritten = log.lastTerm < term && log.hardState.commit < lsn;
  if (lsn < log.oldestLsn || mayBeOverwritten) return false;
  const [entry] = (await log.read(lsn, asLsn(lsn + 1), 1).catch(unlessDamaged)) ?? [];
  return entry !== undefined && (entry.term !== term || isMachineCommand(entry));
}
