/** `snapshot verify` and `snapshot restore` work directly on a repository, and need no node. */
import path from 'node:path';
import { Option, type Command } from 'commander';
import {
  countArgument,
  makeContext,
  outputOption,
  repeatedArgument,
  sizeArgument,
  timeArgument,
  toJsonLine,
  type CommandContext,
  type OutputFormat,
} from '../common/context.js';
import { CommandError, setHint, UsageError } from '../common/failure.js';
import { isLogboomError } from '../../lib/base/errors.js';
import { formatBytes, formatCount, formatTime, plural } from '../common/format.js';
import { expandHome } from '../common/home-paths.js';
import type { CommandIo } from '../common/io.js';
import { ProgressBar, progressLine, type ProgressBarState } from '../output/progress.js';
import { readServerConfiguration } from '../common/server-configuration.js';
import {
  copyAdvice,
  adviceOnSkips,
  lossText,
  nextSteps,
  noticesText,
  partitionText,
  planFacts,
  planText,
} from './restore-report.js';
import type {
  ArchiveVerification,
  Configuration,
  PlannedSnapshot,
  RestoredPartition,
  RestoreNotice,
  RestorePlan,
  SnapshotProgress,
  SnapshotRepository,
  SurvivorOptions,
} from '../../node/index.js';

interface RepositoryOptions {
  readonly repository?: string;
  /** An alias of `repository`, named after the server's flag. */
  readonly snapshotsRepository?: string;
  readonly config?: string;
  readonly cluster?: string;
  readonly output: OutputFormat;
}

function withRepositoryOptions(command: Command, io: CommandIo): Command {
  return command
    .option('--config <file>', 'configuration file of a node (default: LOGBOOM_CONFIG)')
    .option('--repository <url>', 'the repository (default: snapshots.repository of the configuration)')
    .option('--snapshots-repository <url>', 'the same as --repository')
    .option('--cluster <id>', 'id of the cluster; required if the repository holds several')
    .addOption(outputOption(io));
}

const repositoryOf = (options: RepositoryOptions): string | undefined =>
  options.repository ?? options.snapshotsRepository;

const configPathOf = (io: CommandIo, { config }: RepositoryOptions): string | undefined =>
  config ?? io.env['LOGBOOM_CONFIG'];

const progressNoteMs = 10_000;

/** Runs `work`, and shows a progress line. Without a terminal, a line is added now and then. */
function withProgress<Result>(
  context: CommandContext,
  work: (report: (progress: SnapshotProgress) => void, line: ProgressBar) => Promise<Result>,
): Promise<Result> {
  const { io, format } = context;
  const startedMs = performance.now();
  let notedMs = startedMs;
  let state: ProgressBarState = { bytes: 0, totalBytes: undefined };
  const line = new ProgressBar(io.stderr, () => state);
  const report = ({ bytesDone, bytesTotal }: SnapshotProgress): void => {
    state = { bytes: bytesDone, totalBytes: bytesTotal || undefined };
    const nowMs = performance.now();
    if (format !== 'text' || io.stderr.isTTY === true || nowMs < notedMs + progressNoteMs) return;
    notedMs = nowMs;
    context.note(progressLine(state, nowMs - startedMs, 80));
  };
  return line.during(() => work(report, line), format === 'text');
}

const verifyHelp = `
Reads the manifests, the confirmations and every referenced chunk and segment
directly from the repository. No node is contacted, and the cluster can keep
running. Credentials come from the environment, as they do for a node.

Exits with code 1 if an object is corrupt or missing, or if a restore would
reject the repository, for example because a partition has no usable snapshot.
After --remove-damaged, a running cluster notices the missing object within
minutes and takes a new snapshot, with a sound copy from a replica. Segments of
topics with local limits are never deleted, because they may be the only copy.

Examples:
  logboom snapshot verify --config /etc/logboom.yaml
  logboom snapshot verify --repository s3://bucket/prefix?region=eu-west-1
  logboom snapshot verify --repository /mnt/snapshots -o json | jq .problems
`;

export function addVerifyCommand(snapshot: Command, io: CommandIo): void {
  const command = snapshot
    .command('verify')
    .description('read a whole repository and verify every checksum')
    .argument('[partition]', 'number of the partition; all if omitted', countArgument)
    .option('--remove-damaged', 'delete corrupt objects, so that no later snapshot reuses them')
    .option('--partitions <n>', 'number of partitions, if there is no snapshot of partition 0', countArgument)
    .addOption(new Option('--bytes-per-second <size>', 'limit the read rate').argParser(sizeArgument))
    .addHelpText('after', verifyHelp)
    .action((partition: number | undefined, options: VerifyOptions) => verify(io, partition, options));
  withRepositoryOptions(command, io);
}

interface VerifyOptions extends RepositoryOptions {
  readonly removeDamaged?: boolean;
  readonly bytesPerSecond?: number;
  readonly partitions?: number;
}

async function verify(io: CommandIo, only: number | undefined, options: VerifyOptions): Promise<void> {
  const context = makeContext(io, options.output);
  const url = repositoryOf(options) ?? (await configuredRepository(io, options));
  const { withRepository } = await import('../../node/index.js');
  await withRepository(url, { signal: context.signal, writes: false }, async (repository) => {
    const { signal } = context;
    let verified = 0;
    const bad: string[] = [];
    const refusals: CommandError[] = [];
    const clusters = options.cluster === undefined ? await repository.clusters({ signal }) : [options.cluster];
    for (const cluster of clusters) {
      const partitions = await repository.partitions(cluster, { signal });
      for (const partition of partitions.filter((id) => only === undefined || id === only)) {
        verified += 1;
        const isWell = await verifyOne(context, repository, cluster, partition, options);
        if (!isWell) bad.push(`${partition} of cluster ${cluster}`);
      }
      if (only !== undefined || partitions.length === 0) continue;
      const refusal = await restoreRefusal(context, repository, cluster, options);
      if (refusal !== undefined) refusals.push(refusal);
    }
    if (verified === 0) {
      const hint = 'Check the location, the partition and --cluster. `logboom snapshot create --all` takes snapshots.';
      throw new CommandError('SNAPSHOT_NOT_FOUND', `there is no such snapshot in ${url}`, hint);
    }
    const refused = refusals.map(({ message }) => message);
    if (bad.length > 0) {
      throw new CommandError(
        'SNAPSHOT_CORRUPT',
        [`verification failed for partition ${bad.join(', ')}`, ...refused].join('; '),
        `${copyAdvice} Otherwise see "A snapshot is damaged" in docs/operate/recovery.md.`,
      );
    }
    const [first] = refusals;
    if (first !== undefined) throw new CommandError(first.reason, refused.join('; '), first.hint);
  }).catch(rethrowWithoutNodeAdvice);
}

/** Whether the error is about the location or its `repository.json`, and not about a snapshot in it. */
const isOfIdentity = (error: unknown): boolean => isLogboomError(error) && error.facts['object'] === 'repository.json';

/** These commands open the repository themselves: no node tries again, and no node's log says more. */
function rethrowWithoutNodeAdvice(error: unknown): never {
  if (isLogboomError(error) && (error.reason === 'REPOSITORY_UNAVAILABLE' || isOfIdentity(error)))
    setHint(
      error,
      'Check the path or URL of the repository, and run the command again. See docs/operate/object-storage.md.',
    );
  throw error;
}

async function restoreRefusal(
  { io, signal }: CommandContext,
  repository: SnapshotRepository,
  cluster: string,
  options: VerifyOptions,
): Promise<CommandError | undefined> {
  const { findRestoreRefusal } = await import('../../node/index.js');
  const configuredPartitions = async (): Promise<number> =>
    options.partitions ?? (await readServerConfiguration(io, configPathOf(io, options), [])).partitions;
  const refusal = await findRestoreRefusal(repository, cluster, configuredPartitions, signal);
  if (refusal === undefined) return undefined;
  const { error, assumedPartitions } = refusal;
  const assumed =
    assumedPartitions === undefined
      ? ''
      : ` No snapshot of partition 0 records the number of partitions; if it is not ${assumedPartitions}, give --partitions.`;
  const hint = `Take the missing snapshots with \`logboom snapshot create --all\`.${assumed}`;
  const isMissing = error.reason === 'SNAPSHOT_NOT_FOUND';
  return new CommandError(error.reason, `a restore would fail: ${error.message}`, isMissing ? hint : undefined);
}

async function configuredRepository(io: CommandIo, options: RepositoryOptions): Promise<string> {
  const configuration = await readServerConfiguration(io, configPathOf(io, options), []);
  const { repository } = configuration.snapshots;
  if (repository !== '') return repository;
  throw new UsageError('no repository: give --repository, or --config of a node that has snapshots.repository');
}

async function verifyOne(
  context: CommandContext,
  repository: SnapshotRepository,
  cluster: string,
  partition: number,
  { removeDamaged = false, bytesPerSecond }: VerifyOptions,
): Promise<boolean> {
  const { removeDamaged: remove, verifyArchive } = await import('../../node/index.js');
  const archive = repository.partition(cluster, partition as Parameters<typeof repository.partition>[1]);
  const { signal, format, output } = context;
  const found = await withProgress(context, (onProgress) =>
    verifyArchive(archive, {
      signal,
      onProgress,
      ...(bytesPerSecond === undefined ? {} : { bytesPerSecondMax: bytesPerSecond }),
    }),
  );
  const removed = removeDamaged ? await remove(archive, found.damaged, { signal }) : [];
  const isUsable = found.snapshots.some(({ isConfirmed, problems }) => isConfirmed && problems.length === 0);
  const isWell =
    isUsable && found.damaged.length === 0 && found.snapshots.every(({ problems }) => problems.length === 0);
  if (format === 'json') {
    await output.write(toJsonLine({ cluster, partition, isWell, isUsable, ...found, removed }));
  } else {
    await output.write(verificationText(context, { cluster, partition, isWell, isUsable, removed }, found));
  }
  return isWell;
}

interface Verdict {
  readonly cluster: string;
  readonly partition: number;
  readonly isWell: boolean;
  readonly isUsable: boolean;
  readonly removed: readonly string[];
}

function verificationText(
  { palette }: CommandContext,
  { cluster, partition, isWell, isUsable, removed }: Verdict,
  found: ArchiveVerification,
): string {
  const { snapshots, chunks, segments, storedBytes, damaged } = found;
  const verdict = isWell ? palette.green('ok') : palette.red(isUsable ? 'DAMAGED' : 'NOTHING TO RESTORE FROM');
  const sealed = segments === 0 ? '' : `, ${plural(segments, 'segment')}`;
  const read = `${plural(chunks, 'chunk')}${sealed}, ${formatBytes(storedBytes)} read`;
  const lines = [
    `cluster ${cluster}, partition ${partition}: ${verdict}, ${plural(snapshots.length, 'snapshot')}, ${read}`,
  ];
  for (const { lsn, createdUnixMs, isConfirmed, problems, name } of snapshots) {
    if (problems.length === 0 && isConfirmed) continue;
    const taken = createdUnixMs === undefined ? '' : ` of ${formatTime(createdUnixMs)}`;
    lines.push(`  LSN ${formatCount(lsn)}${taken}, ${name}`);
    if (!isConfirmed) lines.push('    not confirmed by a majority, so it is never used');
    for (const problem of problems) lines.push(`    ${problem}`);
  }
  for (const { object, mayBeOnlyCopy } of damaged) {
    const note = mayBeOnlyCopy ? ' (perhaps the only copy: see "An object is lost" in docs/operate/tiering.md)' : '';
    lines.push(`  ${removed.includes(object) ? 'removed' : 'damaged'}: ${object}${note}`);
  }
  return `${lines.join('\n')}\n`;
}

const restoreHelp = `
Reads the node's configuration as \`logboom server\` does, including flags and
variables, and fills its data directory, which must be absent or empty. The node
must not be running.

The result is a new cluster with a new id. Each stream is restored to the newest
confirmed snapshot of its partition. Later appends are lost, and page tokens
that point past the snapshot are rejected. The command lists the shards, groups
and exports that need your attention, and what to do about each.

With --survivor, each partition comes from the newest of those directories and
the repository. If most nodes still run, see \`logboom cluster replace\` instead.

For a cluster, restore one node first. Then restore each other node with --join
and the id that the first printed, and start them all. If the command is
interrupted, run it again.

With --allow-missing, a damaged or missing segment costs only its own records.
The command names their topics, seqs and times, and readers get a gap.

Examples:
  logboom snapshot restore --config /etc/logboom.yaml --dry-run
  logboom snapshot restore --config /etc/logboom.yaml
  logboom snapshot restore --config /etc/logboom.yaml --survivor /mnt/node-3
  logboom snapshot restore --config /etc/logboom.yaml --before 2h
  logboom snapshot restore --config /etc/logboom.yaml --join 0a1b2c3d4e5f60
`;

export function addRestoreCommand(snapshot: Command, io: CommandIo): void {
  const command = snapshot
    .command('restore')
    .description('make a new cluster from the repository and surviving data directories')
    .option('--join <cluster>', "restore a further node of this new cluster; the first node's restore prints the id")
    .option('--survivor <dir>', 'data directory of a stopped node, which is only read; repeatable', repeatedArgument)
    .option('--trust <dir>', 'the survivor whose state counts where it is disputed or has diverged')
    .option('--before <time>', 'take the newest snapshots from before this time, or this long ago', timeArgument)
    .option('--allow-missing', 'declare damaged segments and partitions without a snapshot lost')
    .option('--without <manifest...>', 'snapshots to exclude')
    .option('--dry-run', 'only show what would be restored')
    .allowUnknownOption()
    .allowExcessArguments()
    .addHelpText('after', restoreHelp)
    .action((options: RestoreCommandOptions, command: Command) => restore(io, options, command.args));
  withRepositoryOptions(command, io);
}

interface RestoreCommandOptions extends RepositoryOptions {
  readonly join?: string;
  readonly survivor?: readonly string[];
  readonly trust?: string;
  readonly before?: number;
  readonly allowMissing?: boolean;
  readonly without?: readonly string[];
  readonly dryRun?: boolean;
}

async function restore(io: CommandIo, options: RestoreCommandOptions, flags: readonly string[]): Promise<void> {
  const context = makeContext(io, options.output);
  checkRestoreOptions(options);
  const given = repositoryOf(options);
  const chosen = given === undefined ? flags : [...flags, `--snapshots-repository=${given}`];
  const configuration = await readServerConfiguration(io, configPathOf(io, options), chosen);
  if (configuration.snapshots.repository === '') {
    const carrier = '. If the cluster had none, create a directory for it, which carries the data to the new nodes';
    throw new UsageError(
      `no repository: give --repository, or a configuration with snapshots.repository${options.survivor ? carrier : ''}`,
    );
  }
  const { withOwnSegmentCodec, withSurvivorAccess } = await import('../../node/index.js');
  await withProgress(context, (onProgress, line) => {
    const note = (text: string): void => line.interrupt(() => context.note(text));
    const run = { context, options, configuration, line, note, onProgress };
    if (options.survivor === undefined) return runRestore(run, undefined);
    const request = {
      directories: options.survivor.map((directory) => expandHome(directory, io.env)),
      trusted: options.trust && expandHome(options.trust, io.env),
      dataDirectory: configuration.dataDir,
      repositoryUrl: configuration.snapshots.repository,
      isDryRun: options.dryRun === true,
      signal: context.signal,
      onStep: note,
      onProgress,
    };
    return withOwnSegmentCodec((codec) =>
      withSurvivorAccess({ ...request, codec }, (survivors) => runRestore(run, survivors)),
    );
  }).catch((error: unknown) => rethrowWithRestoreAdvice(error, options));
}

function checkRestoreOptions({ join, without, survivor, before, trust }: RestoreCommandOptions): void {
  for (const [name, value] of Object.entries({ without, survivor, before })) {
    if (join !== undefined && value !== undefined)
      throw new UsageError(`--${name} is for the first node, which chooses the snapshots for all`);
  }
  if (survivor !== undefined && before !== undefined)
    throw new UsageError('--before goes back to snapshots, and --survivor takes the newest state: give only one');
  if (trust !== undefined && survivor?.some((directory) => path.resolve(directory) === path.resolve(trust)) !== true)
    throw new UsageError('--trust must name a directory that is also given with --survivor');
}

interface RestoreRun {
  readonly context: CommandContext;
  readonly options: RestoreCommandOptions;
  readonly configuration: Configuration;
  readonly line: ProgressBar;
  readonly note: (text: string) => void;
  readonly onProgress: (progress: SnapshotProgress) => void;
}

async function runRestore(run: RestoreRun, survivors: SurvivorOptions | undefined): Promise<void> {
  const { context, options, configuration, line, note, onProgress } = run;
  const { signal, output, format } = context;
  const url = configuration.snapshots.repository;
  const isDryRun = options.dryRun === true;
  const target = { nodeId: configuration.nodeId, dataDirectory: path.resolve(configuration.dataDir) };
  const { checkLiveCluster, foreseeLosses, lostRecordsText, planRestore, restoreNode, reviewRestore, withRepository } =
    await import('../../node/index.js');
  const show = async (text: string, json: object): Promise<void> => {
    let written: Promise<void> = Promise.resolve();
    line.interrupt(() => void (written = output.write(format === 'json' ? toJsonLine(json) : text)));
    await written;
  };
  const onRestored = (partition: RestoredPartition): Promise<void> =>
    show(partitionText(partition, lostRecordsText), partition);
  const opening = { signal, writes: !isDryRun, isForSurvivors: survivors !== undefined };
  await withRepository(url, opening, async (repository, environment) => {
    const holderOf = (snapshot?: PlannedSnapshot): SnapshotRepository =>
      (snapshot?.survivor && survivors?.dryRun?.repository) ?? repository;
    let notices: RestoreNotice[] = [];
    let warning: string | undefined;
    const onPlan = async (plan: RestorePlan, isResumed: boolean): Promise<void> => {
      notices = await reviewRestore(holderOf, plan, configuration, signal);
      // The restore itself draws another id, so that of a dry run would only mislead into a --join that fails.
      const shown = isDryRun && options.join === undefined ? { ...plan, clusterId: '' } : plan;
      await show(planText(shown, target, url, isResumed) + lossText(plan), {
        ...planFacts(shown, target, isDryRun),
        notices,
        warning,
      });
    };
    const request = {
      sourceClusterId: options.cluster,
      joinPlan: options.join,
      without: options.without ?? [],
      allowMissing: options.allowMissing === true,
      beforeUnixMs: options.before,
      survivors,
      checkSource: async (source: string): Promise<void> => {
        warning = await checkLiveCluster(configuration, source, isDryRun);
        if (warning !== undefined) note(warning);
      },
      signal,
      onPlan,
      onRestored,
      onProgress,
    };
    const plan = await (isDryRun ? planRestore : restoreNode)(environment, repository, configuration, request);
    if (isDryRun) {
      await onPlan(plan, false);
      for (const partition of plan.partitions) {
        const lost = await foreseeLosses(holderOf(partition.snapshot), plan, partition, signal);
        await onRestored({ ...partition, streams: undefined, ...(lost.length > 0 && { lost }) });
      }
    }
    // In text, the notices come last, so that the partitions' lines do not scroll them away.
    if (format === 'text' && notices.length > 0) await show(noticesText(notices), {});
    if (!isDryRun) note(nextSteps(plan, target, options));
    if (!isDryRun && plan.repositoryId === '')
      note(
        `Keep ${url} until all nodes run. If they do not use it as their repository, delete it then: it has a copy of the records.`,
      );
    for (const advice of adviceOnSkips(plan)) note(advice);
    if (isDryRun) note('nothing was written: this was a dry run');
  });
}

/** The default hints assume a running cluster. */
function rethrowWithRestoreAdvice(error: unknown, { dryRun }: RestoreCommandOptions): never {
  if (!isLogboomError(error)) throw error;
  const { reason, message, facts } = error;
  const see = (section: string, page = 'restore'): string => `See "${section}" in docs/operate/${page}.md.`;
  if ('survivor' in facts) setHint(error, see('A majority is lost'));
  else if ('running' in facts) setHint(error, see('A node is lost', 'recovery'));
  else if ('oldest_unix_ms' in facts) setHint(error, see('An earlier time'));
  else if (reason.startsWith('SNAPSHOT_') && !isOfIdentity(error))
    throw new CommandError(reason, message, `${copyAdvice} ${see('All nodes are lost')}`);
  else if (reason === 'REPOSITORY_REFUSED' && ['DENIED', 'FULL'].includes(`${facts['code']}`) && dryRun !== true)
    setHint(error, writeAdvice);
  else if (reason === 'DISK_FULL' && dryRun === true) setHint(error, 'Set TMPDIR to a directory with more room.');
  else if (reason === 'INVALID_ARGUMENT' && 'clusters' in facts)
    setHint(error, 'Compare times and sizes with --cluster ID --dry-run: the newest cluster may be an empty one.');
  else if (reason === 'DATA_DIRECTORY_MISMATCH')
    setHint(
      error,
      'Check that this is the node that you mean to restore, and move its directory aside. If it was a member, --survivor takes in its records from there.',
    );
  rethrowWithoutNodeAdvice(error);
}

const writeAdvice =
  'A restore also writes to the repository. Give this user the space and the permissions of docs/operate/object-storage.md. ' +
  'If the repository must stay read-only, copy it to a writable place, and restore from there.';
