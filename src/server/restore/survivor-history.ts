/** Checks that the survivors and the repository hold one history (safety rule "A prefix holds one history"). */
import { LogboomError } from '../../lib/base/errors.js';
import { asLsn } from '../../lib/base/ids.js';
import { historiesOf, MetadataMachine, repositoryOfCluster, type ClusterState } from '../../core/metadata/index.js';
import { isMachineCommand } from '../../core/partition/index.js';
import type { ManifestEntry, SnapshotRepository } from '../../core/snapshot/index.js';
import type { StoppedLog } from '../../core/wal/index.js';
import { metadataPartition } from '../cluster/index.js';
import type { PlanOptions } from './make-plan.js';
import { damageOf, type Survivor } from './survivor.js';
import { withLastState, type Workspace } from './survivor-state.js';

export interface SurvivorsHistory {
  /** The prefix that the cluster last wrote to, and those from which it had forked. */
  readonly prefix: string;
  readonly earlier: readonly string[];
  readonly hasRepository: boolean;
  /** This is false if another copy of the cluster has taken the snapshots under the prefix. */
  readonly ownsSnapshots: boolean;
}

const mismatch = ({ directory }: Survivor, problem: string): LogboomError =>
  new LogboomError('CLUSTER_MISMATCH', `${directory} ${problem}`, { facts: { survivor: directory } });

/** @throws LogboomError CLUSTER_MISMATCH, SNAPSHOT_NOT_FOUND */
export async function historyOfSurvivors(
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
