/** Plans a restore from surviving data directories and the repository, and stores what only the survivors have. */
import { LogboomError } from '../../lib/base/errors.js';
import { asPartitionId } from '../../lib/base/ids.js';
import { replaceFile, type DiskLock } from '../../lib/base/ports/disk.js';
import type { SegmentCodec } from '../../lib/base/ports/segment-codec.js';
import type { SnapshotProgress, SnapshotRepository } from '../../core/snapshot/index.js';
import type { Configuration } from '../config/index.js';
import { checkMissing, chooseSnapshot, newIdentity, planOf, type PlanOptions } from './make-plan.js';
import type { PlannedPartition, RestorePlan } from './plan.js';
import { openSurvivor, stampOf, type Survivor } from './survivor.js';
import { SourceChoice } from './survivor-choice.js';
import { historyOfSurvivors } from './survivor-history.js';
import type { Workspace } from './survivor-state.js';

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
