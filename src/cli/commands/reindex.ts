/** `reindex`: gives old segments the newest search index, also those that only the repository has. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Option, type Command } from 'commander';
import type { LogboomClient, OutdatedSegments } from '../../client/index.js';
import { isLogboomError } from '../../lib/base/errors.js';
import { withAction, type Action } from '../common/action.js';
import { ask, canAsk } from '../common/ask.js';
import { toJsonLine, type CommandContext, type CommonOptions } from '../common/context.js';
import { CommandError, setHint } from '../common/failure.js';
import { escapeControls, formatBytes, formatTable, plural } from '../common/format.js';
import type { CommandIo } from '../common/io.js';
import { suggestName } from '../common/stream-names.js';
import { ProgressBar } from '../output/progress.js';

interface ReindexOptions extends CommonOptions {
  readonly yes?: boolean;
  readonly dryRun?: boolean;
}

interface Plan {
  readonly topics: readonly string[];
  /** The partitions that have outdated segments. */
  readonly partitions: readonly number[];
  readonly outdated: readonly OutdatedSegments[];
}

interface Outcome {
  reindexed: number;
  readonly failed: { readonly partition: number; readonly segment: number; readonly problem: string }[];
}

const help = `
Segments of an earlier release give the same answers, but a search for a word or
a field's value reads all of them. Nodes reindex those on their disks in the
background. This command also takes those that only the repository has.

It says first what it will fetch and store, and asks. Each segment is written
anew with the same records. If you interrupt it, run it again to continue.

Examples:
  logboom reindex --dry-run
  logboom reindex web 'app-*'
  logboom reindex --yes
`;

const snapshotPollMs = 500;
/** Without a terminal, progress is printed as lines at this interval. */
const noteEveryMs = 10_000;

export function addReindexCommand(program: Command, io: CommandIo): void {
  const command = program
    .command('reindex')
    .description('give the history of an earlier release the newest search index')
    .argument('[topics...]', 'only these topics: names or globs')
    .option('-y, --yes', 'do not ask')
    .addOption(new Option('--dry-run', 'only show what it would fetch and store').conflicts('yes'));
  withAction(command, io, help, reindex);
}

const reindex: Action<ReindexOptions> = async (client, context, topics, { yes = false, dryRun = false }) => {
  const { io, output } = context;
  const plan = await planOf(context, client, await topicsOf(context, client, topics));
  const { outdated } = plan;
  const isJson = context.format === 'json';
  if (!isJson) await output.write(planText(outdated, context.columns));
  if (dryRun || outdated.length === 0)
    return isJson ? output.write(toJsonLine({ dryRun, outdated, reindexed: 0, failed: [] })) : undefined;
  if (!yes && !(canAsk(io) && (await ask(context, `${isJson ? planText(outdated) : ''}Reindex them?`)))) {
    const hint = canAsk(io) ? undefined : 'There is no terminal to ask on: give --yes.';
    throw new CommandError('NOT_CONFIRMED', 'nothing was reindexed', hint);
  }
  const { reindexed, failed } = await carryOut(context, client, plan);
  await output.write(
    isJson ? toJsonLine({ dryRun, outdated, reindexed, failed }) : `reindexed ${plural(reindexed, 'segment')}\n`,
  );
  if (failed.length === 0) return;
  throw new CommandError(
    'SEGMENT_UNAVAILABLE',
    `${plural(failed.length, 'segment')} could not be reindexed`,
    'They stay as they were. Mend what `logboom status` reports, and run the command again.',
  );
};

/** A mistyped name, or a glob without a match, must not pass for a topic that has nothing to do. */
async function topicsOf(context: CommandContext, client: LogboomClient, given: readonly string[]): Promise<string[]> {
  // The imports are lazy, because the help does not need them.
  const { topicNames } = await import('../search/logql.js');
  const { expandGlobs } = await import('../search/run-search.js');
  try {
    return await expandGlobs({ client, context, options: {} }, given.flatMap(topicNames));
  } catch (error) {
    if (isLogboomError(error, 'STREAM_NOT_FOUND'))
      setHint(error, (await suggestName(client, error, 'topic')) ?? 'See `logboom topic list`.');
    throw error;
  }
}

async function planOf({ signal }: CommandContext, client: LogboomClient, topics: readonly string[]): Promise<Plan> {
  const partitions: number[] = [];
  const all: OutdatedSegments[] = [];
  for (const { id } of await client.cluster.partitions({ signal })) {
    const { outdated } = await client.cluster.reindexSegment(id, { topics, dryRun: true, signal });
    if (outdated.length > 0) partitions.push(id);
    for (const each of outdated) all.push(each);
  }
  const byTopic = new Map<string, OutdatedSegments>();
  for (const each of all.sort((a, b) => a.topic.localeCompare(b.topic)))
    byTopic.set(each.topic, { topic: each.topic, ...totalOf([byTopic.get(each.topic) ?? [], each].flat()) });
  return { topics, partitions, outdated: [...byTopic.values()] };
}

function totalOf(outdated: readonly OutdatedSegments[]): Omit<OutdatedSegments, 'topic'> {
  const sum = (field: 'segments' | 'fileBytes' | 'remoteBytes'): number =>
    outdated.reduce((total, each) => total + each[field], 0);
  return { segments: sum('segments'), fileBytes: sum('fileBytes'), remoteBytes: sum('remoteBytes') };
}

function planText(outdated: readonly OutdatedSegments[], columns?: number): string {
  if (outdated.length === 0) return 'no segment has an outdated index\n';
  const rows = outdated.map(({ topic, segments, fileBytes, remoteBytes }) => [
    escapeControls(topic),
    segments,
    formatBytes(fileBytes),
    formatBytes(remoteBytes),
  ]);
  const { fileBytes, remoteBytes } = totalOf(outdated);
  return `${formatTable(['TOPIC', 'SEGMENTS', 'SIZE', 'ONLY IN THE REPOSITORY'], rows, columns).trimEnd()}

This fetches ${formatBytes(remoteBytes)} from the repository, and stores about ${formatBytes(fileBytes)} anew.
A repository keeps the old files too, while a snapshot names them. Each new file
is read back after its upload, and by each replica before it leaves the disk.
A long run takes snapshots, which displace older ones (snapshots.keep).
`;
}

async function carryOut(context: CommandContext, client: LogboomClient, plan: Plan): Promise<Outcome> {
  const { io, signal } = context;
  const totalBytes = totalOf(plan.outdated).fileBytes;
  const outcome: Outcome = { reindexed: 0, failed: [] };
  let bytes = 0;
  let notedMs = performance.now();
  const bar = new ProgressBar(io.stderr, () => ({ bytes, totalBytes }));
  const note = (text: string): void => bar.interrupt(() => context.note(text));
  if (context.format === 'text') bar.start();
  try {
    for (const partition of plan.partitions) {
      for (let belowId = 0, waitsSinceMs = Infinity; ;) {
        const step = await client.cluster.reindexSegment(partition, { topics: plan.topics, belowId, signal });
        const { segment, problem } = step;
        if (step.outdated.length === 0) break;
        const nowMs = performance.now();
        waitsSinceMs = segment === 0 ? Math.min(waitsSinceMs, nowMs) : Infinity;
        if (segment === 0) await sleep(snapshotPollMs, undefined, { signal });
        else if (problem === '') outcome.reindexed += 1;
        else {
          outcome.failed.push({ partition, segment, problem });
          note(`partition ${partition}, segment ${segment}: ${escapeControls(problem)}`);
        }
        belowId = segment || belowId;
        bytes += step.fileBytes;
        if (nowMs - notedMs < noteEveryMs) continue;
        notedMs = nowMs;
        if (nowMs - waitsSinceMs >= noteEveryMs)
          note(`partition ${partition} waits for a snapshot; \`logboom status\` says if that fails`);
        else if (io.stderr.isTTY !== true) note(`${formatBytes(bytes)} of ${formatBytes(totalBytes)} done`);
      }
    }
  } finally {
    bar.stop();
  }
  return outcome;
}
