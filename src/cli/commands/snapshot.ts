import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from 'commander';
import { isLogboomError } from '../../lib/base/errors.js';
import type { LogboomClient } from '../../client/index.js';
import { withAction, type Action } from '../common/action.js';
import { countArgument, printResult, toJsonLine, type CommandContext } from '../common/context.js';
import { CommandError, describeFailure, failureJson, UsageError } from '../common/failure.js';
import { formatCount, formatDuration, formatTable, formatTime, plural } from '../common/format.js';
import type { CommandIo } from '../common/io.js';
import { examplesOf } from '../common/usage.js';
import { withSnapshotProgress } from '../output/snapshot-progress.js';
import { addRestoreCommand, addVerifyCommand } from './snapshot-repository.js';

/** The other nodes learn of a fork a moment after the metadata leader. */
const forkSpreadMs = 500;

const examples = examplesOf('snapshot');

export function addSnapshotCommands(program: Command, io: CommandIo): void {
  const snapshot = program
    .command('snapshot')
    .description('create, list, verify and restore snapshots')
    .addHelpText('after', examples('create --all', 'list', 'verify --config /etc/logboom.yaml'));
  addCreate(snapshot, io);
  addList(snapshot, io);
  addAdopt(snapshot, io);
  addFork(snapshot, io);
  addVerifyCommand(snapshot, io);
  addRestoreCommand(snapshot, io);
}

type SelectAction = Action<{ readonly all?: boolean }, [partition?: number]>;

const createHelp = `
Returns when the snapshot is complete in the repository, confirmed by a quorum
of replicas, and committed. It has every record that was acknowledged before the
command began. Only new data is uploaded. Appends and reads continue and have
priority, so a snapshot takes longer under load. If all nodes see a copy of the
cluster's repository, as after a move, the cluster adopts that copy.

With --all, a failed partition does not stop the others; the exit code is then
1. With --output json, each snapshot is one line.

Examples:
  logboom snapshot create 3
  logboom snapshot create --all
  logboom snapshot create --all --output json | jq .archived_lsn
`;

function addCreate(snapshot: Command, io: CommandIo): void {
  const command = snapshot
    .command('create')
    .description('take a snapshot of a partition')
    .argument('[partition]', 'number of the partition; 0 is the metadata of a cluster', countArgument)
    .option('--all', 'every partition, one after another');
  withAction(command, io, createHelp, create);
}

const create: SelectAction = async (client, context, [id], options) => {
  if ((id === undefined) === (options.all !== true)) throw new UsageError('give the number of a partition, or --all');
  await (id === undefined ? createAll(context, client) : createOne(context, client, id));
};

async function createAll(context: CommandContext, client: LogboomClient): Promise<void> {
  const { io } = context;
  const ids = await allPartitions(context, client);
  const failed: { readonly partition: number; readonly reason: string }[] = [];
  for (const partition of ids) {
    try {
      await createOne(context, client, partition);
    } catch (error) {
      if (affectsAllPartitions(error, !ids.includes(metadata))) throw error;
      const { reason, message } = describeFailure(error);
      failed.push({ partition, reason });
      if (context.format === 'json') io.stderr.write(failureJson(error));
      else io.stderr.write(`partition ${partition}: ${message} (${reason})\n`);
    }
  }
  const [first] = failed;
  if (first === undefined) return;
  const which = failed.map(({ partition }) => partition).join(', ');
  throw new CommandError(first.reason, `no snapshot of ${plural(failed.length, 'partition')}: ${which}`);
}

/** The id of the metadata partition. */
const metadata = 0;

/** These errors concern the caller's token, so every partition would return them. */
const authReasons: ReadonlySet<string> = new Set([
  'TOKEN_MISSING',
  'TOKEN_INVALID',
  'TOKEN_EXPIRED',
  'PERMISSION_DENIED',
]);

/** Returns whether all other partitions would fail in the same way, as with an unreachable server or an interrupt. */
function affectsAllPartitions(error: unknown, isAlone: boolean): boolean {
  if (!isLogboomError(error) || authReasons.has(error.reason)) return true;
  // In a cluster, only this partition's leader is known to lack a repository.
  return isAlone && error.reason === 'REPOSITORY_NOT_CONFIGURED';
}

/** In a cluster, the result begins with the metadata partition, which the server's list leaves out. */
async function allPartitions({ signal }: CommandContext, client: LogboomClient): Promise<number[]> {
  const [{ nodes }, partitions] = await Promise.all([
    client.cluster.describe({ signal }),
    client.cluster.partitions({ signal }),
  ]);
  const ids = partitions.map((partition) => partition.id);
  return nodes.length > 1 && !ids.includes(metadata) ? [metadata, ...ids] : ids;
}

async function createOne(context: CommandContext, client: LogboomClient, partition: number): Promise<void> {
  const startedMs = performance.now();
  const { archivedLsn, manifest } = await withSnapshotProgress(client, context, [partition], () =>
    client.cluster.createSnapshot(partition, { signal: context.signal }),
  );
  const tookMs = Math.round(performance.now() - startedMs);
  const what = `archived up to LSN ${formatCount(archivedLsn)} in ${formatDuration(tookMs)}`;
  const text = `partition ${partition}: ${context.palette.green('ok')}, ${what}, ${manifest}`;
  await printResult(context, { partition, archivedLsn, manifest, tookMs }, text);
}

const adoptHelp = `
A cluster writes only to the repository that it has pinned. Run this when all
nodes have the new location, and then take snapshots. Do not run it if the old
repository is merely not mounted: mount it, and the nodes resume by themselves.

Examples:
  logboom snapshot adopt-repository && logboom snapshot create --all
  logboom snapshot adopt-repository --allow-empty
`;

function addAdopt(snapshot: Command, io: CommandIo): void {
  const command = snapshot
    .command('adopt-repository')
    .description('use the repository that the nodes see now, after a move or a loss')
    .option('--allow-empty', 'even if it has no snapshot of this cluster');
  withAction(command, io, adoptHelp, adopt);
}

const adopt: Action<{ readonly allowEmpty?: boolean }> = async (client, context, _, { allowEmpty }) => {
  const adopted = await client.cluster.adoptRepository({ signal: context.signal, allowEmpty });
  const { repositoryId, previousRepositoryId } = adopted;
  const when = repositoryId === previousRepositoryId ? 'already' : 'now; run `logboom snapshot create --all`';
  const text = `the cluster uses repository ${repositoryId} ${when}`;
  await printResult(context, { repositoryId, previousRepositoryId }, text);
};

const forkHelp = `
Moves this copy of the cluster to a new prefix in the repository, and takes a
snapshot of every partition there. That copies the history which has left the
disks, so it may take long. Appends and reads continue, and the old prefix is
not changed. Records that the other copy has erased there stay erased. If the
command is interrupted, run it again.

A fork gives the streams a new epoch, even on a healthy cluster. Groups and
exports then repeat all records since the nodes started, which may be weeks of
them, and readers get STREAM_EPOCH_MISMATCH. So fork only a copy, and do it soon
after its start.

Examples:
  logboom snapshot fork
`;

function addFork(snapshot: Command, io: CommandIo): void {
  const command = snapshot
    .command('fork')
    .description('give a backup that was put back, or a clone, a history of its own');
  withAction(command, io, forkHelp, fork);
}

const fork: Action = async (client, context) => {
  const { signal } = context;
  const { history, previousHistory } = await client.cluster.forkHistory({ signal });
  const text = `forked from ${previousHistory}; restore this history with --cluster ${history}`;
  await printResult(context, { history, previousHistory }, text);
  context.note(
    'groups and exports may now repeat all records since the nodes started; see "New epochs" in docs/operate/restore.md',
  );
  await sleep(forkSpreadMs, undefined, { signal });
  await createAll(context, client);
  await recoverLost(context, client);
};

/** The leaders take over the segments that the other copy has rewritten by themselves. Asking for that waits until they are done. */
async function recoverLost(context: CommandContext, client: LogboomClient): Promise<void> {
  const { signal } = context;
  for (const { id, replicas } of await client.cluster.partitions({ signal })) {
    if (!replicas.some(({ sealing }) => (sealing?.lostCount ?? 0) > 0)) continue;
    context.note(`partition ${id}: looking for the segments that the other copy has deleted`);
    const { givenUp, inDoubt } = await client.cluster.giveUpSegments(id, { dryRun: true, signal });
    const left = givenUp.length + inDoubt.length;
    if (left > 0) context.note(`${plural(left, 'segment')} not found: see \`logboom partition give-up ${id}\``);
  }
}

const listHelp = `
Lists the newest first. "archived" marks the snapshot that the partition relies
on: it was read back and confirmed by a quorum. Newer ones may have been left
unconfirmed by a failed leader. Older ones are kept for a day, so that a
deletion can be undone. With --output json, each snapshot is one line.

Examples:
  logboom snapshot list
  logboom snapshot list 3
  logboom snapshot list --output json | jq 'select(.archived)'
`;

function addList(snapshot: Command, io: CommandIo): void {
  const command = snapshot
    .command('list')
    .alias('ls')
    .description('list the snapshots in the repository')
    .argument('[partition]', 'number of the partition; all if omitted', countArgument)
    .option('--all', 'every partition, which is the default');
  withAction(command, io, listHelp, list);
}

const list: SelectAction = async (client, context, [id], options) => {
  if (id !== undefined && options.all === true) throw new UsageError('give the number of a partition, or --all');
  const { signal, palette } = context;
  const ids = id === undefined ? await allPartitions(context, client) : [id];
  const rows: (string | number)[][] = [];
  const without: number[] = [];
  let repository = '';
  for (const partition of ids) {
    const { snapshots, repositoryId } = await client.cluster.listSnapshots(partition, { signal, withTimes: true });
    repository = repositoryId;
    if (snapshots.length === 0) without.push(partition);
    for (const { manifest, lsn, term, archived, createdUnixMs } of snapshots) {
      if (context.format === 'json')
        await context.output.write(
          toJsonLine({ partition, lsn, term, archived, manifest, repositoryId, createdUnixMs }),
        );
      rows.push([
        partition,
        lsn,
        term,
        archived ? 'yes' : '-',
        manifest,
        createdUnixMs === 0 ? '-' : formatTime(createdUnixMs),
      ]);
    }
  }
  if (context.format === 'json') return;
  await context.output.write(`${palette.bold('repository')} ${repository}\n`);
  if (rows.length > 0)
    await context.output.write(
      formatTable(['PARTITION', 'LSN', 'TERM', 'ARCHIVED', 'MANIFEST', 'TAKEN'], rows, context.columns, 2),
    );
  if (without.length > 0)
    await context.output.write(`no snapshot of partition ${without.join(', ')}: see \`logboom snapshot create\`\n`);
};
