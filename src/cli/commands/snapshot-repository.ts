/** `snapshot verify` and `snapshot restore` work directly on a repository, and contact no node. */
import path from 'node:path';
import { Option } from 'commander';
import type { Command } from 'commander';
import { countArgument, makeContext, sizeArgument, toJsonLine } from '../common/context.js';
import type { CommandContext, OutputFormat } from '../common/context.js';
import { CommandError, setHint, UsageError } from '../common/failure.js';
import { isLogboomError } from '../../lib/base/errors.js';
import { escapeControls, formatBytes, formatCount, formatTime, plural } from '../common/format.js';
import type { CommandIo } from '../common/io.js';
import { ProgressBar, progressLine } from '../output/progress.js';
import type { ProgressBarState } from '../output/progress.js';
import { readServerConfiguration } from '../common/server-configuration.js';
import type {
  ArchiveVerification,
  LostRecords,
  RestoredPartition,
  RestoreNotice,
  RestorePlan,
  SnapshotProgress,
  SnapshotRepository,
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
  const wanted = io.env['LOGBOOM_OUTPUT'];
  const output = new Option('-o, --output <format>', 'output format; also LOGBOOM_OUTPUT')
    .choices(['text', 'json'])
    .default(wanted === 'json' ? 'json' : 'text');
  return command
    .option('--config <file>', 'configuration file of a node (default: LOGBOOM_CONFIG)')
    .option('--repository <url>', 'the repository (default: snapshots.repository of the configuration)')
    .option('--snapshots-repository <url>', 'the same as --repository')
    .option('--cluster <id>', 'id of the cluster; required if the repository holds several')
    .addOption(output);
}

const repositoryOf = (options: RepositoryOptions): string | undefined =>
  options.repository ?? options.snapshotsRepository;

const configPathOf = (io: CommandIo, { config }: RepositoryOptions): string | undefined =>
  config ?? io.env['LOGBOOM_CONFIG'];

const progressNoteMs = 10_000;

/** Runs `work`, and shows a progress line. Without a terminal, a line is added now and then. */
async function withProgress<Result>(
  context: CommandContext,
  work: (report: (progress: SnapshotProgress) => void, line: ProgressBar) => Promise<Result>,
): Promise<Result> {
  const { io, format } = context;
  const startedMs = performance.now();
  let notedMs = startedMs;
  let state: ProgressBarState = { bytes: 0, totalBytes: undefined };
  const line = new ProgressBar(io.stderr, () => state);
  if (format === 'text') line.start();
  try {
    return await work(({ bytesDone, bytesTotal }) => {
      state = { bytes: bytesDone, totalBytes: bytesTotal || undefined };
      const nowMs = performance.now();
      if (format !== 'text' || io.stderr.isTTY === true || nowMs < notedMs + progressNoteMs) return;
      notedMs = nowMs;
      context.note(progressLine(state, nowMs - startedMs, 80));
    }, line);
  } finally {
    line.stop();
  }
}

export function addVerifyCommand(snapshot: Command, io: CommandIo): void {
  const command = snapshot
    .command('verify')
    .description('read a whole repository and verify every checksum')
    .argument('[partition]', 'number of the partition; all if omitted', countArgument)
    .option('--remove-damaged', 'delete corrupt objects, so that no later snapshot reuses them')
    .option('--partitions <n>', 'number of partitions, if there is no snapshot of partition 0', countArgument)
    .addOption(new Option('--bytes-per-second <size>', 'limit the read rate').argParser(sizeArgument))
    .addHelpText(
      'after',
      `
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
`,
    )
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

const copyAdvice = 'If the repository is a copy, check that the copy is complete.';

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

export function addRestoreCommand(snapshot: Command, io: CommandIo): void {
  const command = snapshot
    .command('restore')
    .description("restore a node's data directory from a repository, after all nodes are lost")
    .option('--join <cluster>', "restore a further node of this new cluster; the first node's restore prints the id")
    .option('--allow-missing', 'give up damaged segments, and partitions that have no snapshot')
    .option('--without <manifest...>', 'snapshots to exclude')
    .option('--dry-run', 'only show what would be restored')
    .allowUnknownOption()
    .allowExcessArguments()
    .addHelpText(
      'after',
      `
Reads the node's configuration as \`logboom server\` does, including flags and
variables, and fills its data directory, which must be absent or empty. The node
must not be running.

The result is a new cluster with a new id. Each stream is restored to the newest
confirmed snapshot of its partition. Later appends are lost, and page tokens
that point past the snapshot are rejected. The command lists the shards, groups
and exports that need your attention, and what to do about each.

For a cluster, restore one node first. Then restore each other node with --join
and the id that the first printed, and start them all. If the command is
interrupted, run it again.

With --allow-missing, a damaged or missing segment costs only its own records.
The command names their topics, seqs and times, and readers get a gap.

Examples:
  logboom snapshot restore --config /etc/logboom.yaml --dry-run
  logboom snapshot restore --config /etc/logboom.yaml
  logboom snapshot restore --config /etc/logboom.yaml --join 0a1b2c3d4e5f60
`,
    )
    .action((options: RestoreCommandOptions, command: Command) => restore(io, options, command.args));
  withRepositoryOptions(command, io);
}

interface RestoreCommandOptions extends RepositoryOptions {
  readonly join?: string;
  readonly allowMissing?: boolean;
  readonly without?: readonly string[];
  readonly dryRun?: boolean;
}

async function restore(io: CommandIo, options: RestoreCommandOptions, flags: readonly string[]): Promise<void> {
  const context = makeContext(io, options.output);
  const { signal, output, format } = context;
  if (options.join !== undefined && (options.without ?? []).length > 0)
    throw new UsageError('--without is for the first node, which chooses the snapshots for all');
  const given = repositoryOf(options);
  const chosen = given === undefined ? flags : [...flags, `--snapshots-repository=${given}`];
  const configuration = await readServerConfiguration(io, configPathOf(io, options), chosen);
  const url = configuration.snapshots.repository;
  if (url === '')
    throw new UsageError('no repository: give --repository, or a configuration with snapshots.repository');
  const target = { nodeId: configuration.nodeId, dataDirectory: path.resolve(configuration.dataDir) };
  const { foreseeLosses, lostRecordsText, planRestore, restoreNode, reviewRestore, withRepository } =
    await import('../../node/index.js');
  const work = withRepository(url, { signal, writes: options.dryRun !== true }, (repository, environment) =>
    withProgress(context, async (report, line) => {
      const show = async (text: string, json: object): Promise<void> => {
        let written: Promise<void> = Promise.resolve();
        line.interrupt(() => void (written = output.write(format === 'json' ? toJsonLine(json) : text)));
        await written;
      };
      let notices: RestoreNotice[] = [];
      const onPlan = async (plan: RestorePlan, isResumed: boolean): Promise<void> => {
        notices = await reviewRestore(repository, plan, configuration, signal);
        const facts = { ...planFacts(plan, target, options.dryRun === true), notices };
        await show(planText(plan, target, url, isResumed) + lossText(plan), facts);
      };
      // In text, the notices come last, so that the partitions' lines do not scroll them away.
      const showNotices = async (): Promise<void> => {
        if (format === 'text' && notices.length > 0) await show(noticesText(notices), {});
      };
      const onRestored = (partition: RestoredPartition): Promise<void> =>
        show(partitionText(partition, lostRecordsText), partition);
      const request = {
        sourceClusterId: options.cluster,
        joinPlan: options.join,
        without: options.without ?? [],
        allowMissing: options.allowMissing === true,
        signal,
        onPlan,
        onRestored,
        onProgress: report,
      };
      if (options.dryRun === true) {
        const plan = await planRestore(environment, repository, configuration, request);
        // The restore itself draws another id, so this one would only mislead into a --join that fails.
        await onPlan(options.join === undefined ? { ...plan, clusterId: '' } : plan, false);
        for (const partition of plan.partitions) {
          const lost = await foreseeLosses(repository, plan, partition, signal);
          await onRestored({ ...partition, streams: undefined, ...(lost.length > 0 && { lost }) });
        }
        await showNotices();
        for (const advice of adviceOnSkips(plan)) context.note(advice);
        context.note('nothing was written: this was a dry run');
        return;
      }
      const plan = await restoreNode(environment, repository, configuration, request);
      await showNotices();
      context.note(nextSteps(plan, target, options));
      for (const advice of adviceOnSkips(plan)) context.note(advice);
    }),
  );
  await work.catch((error: unknown) => {
    // The default hints assume a running cluster.
    const isOfSnapshots = isLogboomError(error) && error.reason.startsWith('SNAPSHOT_') && !isOfIdentity(error);
    const hint = `${copyAdvice} See "All nodes are lost" in docs/operate/recovery.md.`;
    if (isOfSnapshots) throw new CommandError(error.reason, error.message, hint);
    const isUnwritable =
      isLogboomError(error, 'REPOSITORY_REFUSED') && ['DENIED', 'FULL'].includes(`${error.facts['code']}`);
    if (isUnwritable && options.dryRun !== true) setHint(error, writeAdvice);
    if (isLogboomError(error, 'INVALID_ARGUMENT') && 'clusters' in error.facts)
      setHint(error, 'Compare times and sizes with --cluster ID --dry-run: the newest cluster may be an empty one.');
    if (isLogboomError(error, 'DATA_DIRECTORY_MISMATCH'))
      setHint(error, 'Check that this is the node that you mean to restore, and move its directory aside.');
    rethrowWithoutNodeAdvice(error);
  });
}

interface RestoreTarget {
  readonly nodeId: number;
  readonly dataDirectory: string;
}

function planFacts({ partitions: _, ...plan }: RestorePlan, target: RestoreTarget, dryRun: boolean): object {
  return { ...target, ...plan, dryRun };
}

function planText(
  plan: RestorePlan,
  { nodeId, dataDirectory }: RestoreTarget,
  url: string,
  isResumed: boolean,
): string {
  const { clusterId, sourceClusterId, nodes } = plan;
  const node = nodes.length === 1 ? 'a single node' : `node ${nodeId} of ${nodes.map(({ id }) => id).join(', ')}`;
  const cluster = clusterId === '' ? 'a new cluster' : `cluster ${clusterId}`;
  return `${isResumed ? 'resuming the restore of ' : ''}${cluster} (${node}), from snapshots of cluster ${sourceClusterId} in ${url}, into the data directory ${dataDirectory}\n`;
}

function lossText({ partitions }: RestorePlan): string {
  const times = partitions.flatMap(({ snapshot }) => snapshot?.createdUnixMs ?? []);
  const oldest = formatTime(Math.min(...times));
  const newest = formatTime(Math.max(...times));
  const taken = oldest === newest ? `at ${oldest}` : `from ${oldest} to ${newest}`;
  const lines = [`Everything written after these snapshots is lost. They were taken ${taken}.`];
  const empty = partitions.filter(({ snapshot }) => snapshot === undefined).map(({ id }) => id);
  if (empty.length > 0) lines.push(`All streams of partition ${empty.join(', ')} are lost: there is no snapshot.`);
  return `${lines.join('\n')}\n`;
}

function partitionText(
  { id, snapshot, skipped, streams, lost = [] }: RestoredPartition,
  recordsText: (lost: LostRecords) => string,
): string {
  const lines: string[] = [];
  if (snapshot === undefined) lines.push(`partition ${id}: no snapshot, starts empty`);
  else {
    const { lsn, createdUnixMs, bytes } = snapshot;
    const held = streams === undefined ? '' : `, ${plural(streams, 'stream')}`;
    lines.push(
      `partition ${id}: as of LSN ${formatCount(lsn)}, ${formatTime(createdUnixMs)}${held}, ${formatBytes(bytes)}`,
    );
  }
  for (const { lsn, problem } of skipped) lines.push(`  skipped LSN ${formatCount(lsn)}: ${problem}`);
  if (lost.length > 0) lines.push(`  restored without ${plural(lost.length, 'segment')} that the repository has lost:`);
  for (const records of lost) lines.push(`    ${recordsText(records)} (${records.object})`);
  if (lost.some(({ isGivenUp }) => !isGivenUp))
    lines.push(
      '  Reads of these records fail until they are put back or given up: see "A damaged segment" in docs/operate/recovery.md',
    );
  return `${lines.join('\n')}\n`;
}

function adviceOnSkips({ partitions }: RestorePlan): string[] {
  const skipsFor = (cause: RegExp): boolean =>
    partitions.some(({ skipped }) => skipped.some(({ problem }) => cause.test(problem)));
  return [
    ...(skipsFor(/of the snapshot repository/) ? [incompleteCopyAdvice] : []),
    ...(skipsFor(/\/segments\//) ? [spareSegmentAdvice] : []),
  ];
}

const incompleteCopyAdvice = `${copyAdvice} A restore from the whole one, into an empty directory, may bring back the skipped snapshots.`;

const writeAdvice =
  'A restore also writes to the repository. Give this user the space and the permissions of docs/operate/object-storage.md. ' +
  'If the repository must stay read-only, copy it to a writable place, and restore from there.';

/** All snapshots since a segment was sealed share it, so one object can cost hours that one file would bring back. */
const spareSegmentAdvice =
  'Newer snapshots were skipped because a segment is missing or cut short. An old node or a backup may have its file, which ' +
  'brings their records back. With --allow-missing, only the records of that segment are lost. Before you start any node, see "If a restore fails" in docs/operate/recovery.md.';

const noticesShownMax = 10;

/** Notices that follow each other with the same action share it. */
function noticesText(notices: readonly RestoreNotice[]): string {
  const kinds = [...new Set(notices.map(({ code }) => code))].map((code) => {
    const all = notices.filter((notice) => notice.code === code);
    const shown = all.slice(0, noticesShownMax);
    const lines = shown.flatMap(({ what, action }, at) =>
      action === shown[at + 1]?.action ? [`  ${what}`] : [`  ${what}`, `    ${action}`],
    );
    const more = all.length - shown.length;
    if (more > 0) lines.push(`  and ${formatCount(more)} more, which --dry-run --output json lists`);
    return `\n${[code, ...lines].map(escapeControls).join('\n')}\n`;
  });
  return `${kinds.join('')}\n`;
}

function nextSteps(
  { clusterId, nodes }: RestorePlan,
  { nodeId, dataDirectory }: RestoreTarget,
  options: RestoreCommandOptions,
): string {
  const restored = `is restored in ${dataDirectory}.`;
  const start = 'Start it with the same configuration.';
  if (nodes.length === 1) return `The node ${restored} ${start}`;
  const others = nodes.filter(({ id }) => id !== nodeId).map(({ id }) => id);
  if (options.join !== undefined || others.length === 0) return `Node ${nodeId} ${restored} ${start}`;
  const which = `${others.length === 1 ? 'node' : 'nodes'} ${others.join(', ')}`;
  return `Node ${nodeId} ${restored} Run the restore on ${which} with --join ${clusterId}; then start them all.`;
}
