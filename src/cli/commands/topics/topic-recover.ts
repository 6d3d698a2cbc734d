/** `topic recover`: the way back after a deletion or a shortened retention. */
import type { Command } from 'commander';
import type { LogboomClient, RecoveryGap, RecoveryPlan, RecoveryProgress } from '../../../client/index.js';
import { isLogboomError, type LogboomError } from '../../../lib/base/errors.js';
import { shardName } from '../../../lib/base/shards.js';
import { timeArgument, toJsonLine, type CommandContext, type CommonOptions } from '../../common/context.js';
import { CommandError, setHint } from '../../common/failure.js';
import { escapeControls, formatBytes, formatTime, plural } from '../../common/format.js';
import type { CommandIo } from '../../common/io.js';
import { ProgressBar } from '../../output/progress.js';
import { withAction } from '../../common/action.js';
import { refuseLaterErasures } from '../salvage/later-erasures.js';

interface RecoverOptions extends CommonOptions {
  readonly before: number;
  readonly into?: string;
  readonly dryRun?: boolean;
  readonly despiteErasures?: boolean;
}

const help = `
Brings the topic back from the snapshot repository, as it was just before that
time. If it still exists, it gets back only the records that it lacks.

The records return to their own seqs, with the topic's producers and settings,
so groups, exports and states go on where they were. With --into, or if the name
has other records by now, they are appended as copies. If the command is
interrupted, run it again: no record comes back twice.

Examples:
  logboom topic recover web --before 10m --dry-run
  logboom topic recover web --before 2026-03-14T09:30:00Z
  logboom topic recover web --before 2h --into web-old
`;

const shownGapsMax = 20;

export function addRecover(topic: Command, io: CommandIo): void {
  const command = topic
    .command('recover')
    .description('bring back a deleted topic, or records that have expired')
    .argument('<name>', 'name of the topic')
    .requiredOption('--before <time>', 'a time just before the mistake, such as 10m', timeArgument)
    .option('--into <name>', 'append copies to this topic, which may be new')
    .option('--dry-run', 'only report what would come back')
    .option('--despite-erasures', 'also if an erasure has missed the records');
  withAction(command, io, help, (client, context, [name]: [string], options: RecoverOptions) =>
    recover(context, client, name, options).catch((error: unknown) => {
      if (io.interrupted.aborted) throw interruption(options.before);
      const hint = isLogboomError(error) ? hintOf(error) : undefined;
      if (hint !== undefined) setHint(error as Error, hint);
      throw error;
    }),
  );
}

async function recover(
  context: CommandContext,
  client: LogboomClient,
  name: string,
  { before, into, dryRun = false, despiteErasures = false }: RecoverOptions,
): Promise<void> {
  const print = async (lines: readonly string[]): Promise<void> => {
    if (context.format === 'text') await context.output.write(`${lines.map(escapeControls).join('\n')}\n`);
  };
  context.note('searching the snapshots');
  const plan = await client.recovery.plan(name, { beforeUnixMs: before, into, signal: context.signal });
  await print(planLines(plan));
  if (plan.refusal !== '') throw new CommandError('INVALID_ARGUMENT', 'nothing was recovered', plan.refusal);
  if (!despiteErasures) refuseLaterErasures(plan.laterErasures);
  // A relative time will have moved, perhaps beyond the mistake, and a killed command cannot say so any more.
  if (!dryRun && (plan.records > 0 || plan.streams?.length))
    context.note(`copying; if this is interrupted, run it again with --before ${formatTime(plan.beforeUnixMs)}`);
  const recovered = dryRun ? undefined : await copy(context, client, plan, despiteErasures);
  if (context.format === 'json') await context.output.write(toJsonLine({ plan, dryRun, recovered }));
  if (recovered === undefined) return context.note('nothing was changed: this was a dry run');
  await print(resultLines(plan, recovered));
  if ([...plan.gaps, ...recovered.gaps].some(({ damaged }) => damaged)) {
    const hint = 'If you have copies of the objects, put them back and run the command again.';
    throw new CommandError('SNAPSHOT_CORRUPT', 'some records are damaged or missing in the repository', hint);
  }
}

function copy(
  { io, signal }: CommandContext,
  client: LogboomClient,
  plan: RecoveryPlan,
  despiteErasures: boolean,
): Promise<RecoveryProgress> {
  let done = { records: 0, bytes: 0 };
  const total = Math.max(1, plan.records);
  const bar = new ProgressBar(io.stderr, () => ({ ...done, totalBytes: undefined, share: done.records / total }));
  return bar.during(() =>
    client.recovery.run(plan, { signal, despiteErasures, onProgress: (progress) => (done = progress) }),
  );
}

function planLines(plan: RecoveryPlan): string[] {
  const { topic, into, records, copiedRecords, shardCount, targetShardCount, suggestedUnixMs } = plan;
  const found = `${plural(records, 'record')} (${formatBytes(plan.bytes)}) to recover`;
  const lines = [`${topic} before ${formatTime(plan.beforeUnixMs)}: ${found}`];
  if (copiedRecords > 0) lines.push(`  an earlier run has copied ${plural(copiedRecords, 'record')} to ${into}`);
  if (plan.streams?.length)
    lines.push(`  ${topic} comes back itself, with its seqs and producers, and is hidden until that is finished`);
  else if (plan.ranges.some(({ inPlace }) => inPlace)) lines.push('  the records return to their own seqs');
  if (records > 0 && into !== topic)
    lines.push(`  ${into} gets copies with new seqs, and none of the producers, groups, exports or states of ${topic}`);
  if (records > 0 && targetShardCount < shardCount)
    lines.push(
      `  ${into} will ${targetShardCount === 0 ? 'be created with' : 'grow to'} ${plural(shardCount, 'shard')}`,
    );
  lines.push(...gapLines(topic, plan.gaps), ...plan.warnings.map((warning) => `  warning: ${warning}`));
  if (suggestedUnixMs !== undefined)
    lines.push(`  other records were already deleted by then: --before ${formatTime(suggestedUnixMs)} finds those`);
  return lines;
}

function resultLines({ topic, into, laterErasures, streams = [] }: RecoveryPlan, result: RecoveryProgress): string[] {
  const { records, erasedRecords, untimedRecords, gaps } = result;
  const lines = [`recovered ${plural(records, 'record')} into ${into}`, ...gapLines(topic, gaps)];
  if (streams.length > 0) lines.push(`  ${topic} can be read and written again`);
  if (erasedRecords > 0) lines.push(`  left out ${plural(erasedRecords, 'erased record')}`);
  if (untimedRecords > 0)
    lines.push(`  searches find ${plural(untimedRecords, 'record')} of the maximum size at the present time`);
  if (laterErasures.length > 0) lines.push(`  now repeat erasure ${laterErasures.join(', ')} on ${into}`);
  return lines;
}

function gapLines(topic: string, gaps: readonly RecoveryGap[]): string[] {
  const damagedFirst = gaps.toSorted((a, b) => Number(b.damaged) - Number(a.damaged));
  const lines = damagedFirst.slice(0, shownGapsMax).map(({ shard, fromSeq, toSeq, message, damaged }) => {
    const stream = shardName(topic, shard);
    if (fromSeq === toSeq && !damaged) return `  ${stream}: ${message}`;
    return fromSeq === toSeq
      ? `  not found: records of ${stream}, if ${message}`
      : `  not found: ${plural(toSeq - fromSeq, 'record')} of ${stream} from seq ${fromSeq}, because ${message}`;
  });
  const more = gaps.length - shownGapsMax;
  return more > 0 ? [...lines, `  and ${plural(more, 'more gap')}, which -o json lists`] : lines;
}

function interruption(beforeUnixMs: number): CommandError {
  const hint = `What was copied stays. The same command resumes, with --before ${formatTime(beforeUnixMs)}.`;
  return new CommandError('INTERRUPTED', 'interrupted: the recovery is not finished', hint);
}

function hintOf({ reason, facts, retryable }: LogboomError): string | undefined {
  const suggested = facts['suggested_unix_ms'];
  if (suggested !== undefined)
    return `Run the command with --before ${formatTime(Number(suggested))}, when the topic had records.`;
  if (reason === 'SNAPSHOT_NOT_FOUND' && facts['erasure'] !== undefined)
    return 'Records of any topic that only those snapshots had are gone. `logboom erase list` shows the erasure.';
  if (reason === 'SNAPSHOT_NOT_FOUND' && facts['manifest'] === undefined)
    return '`logboom read logboom.audit` shows when topics were changed, and `logboom snapshot list` how far the snapshots go back.';
  if (reason === 'SNAPSHOT_NOT_FOUND')
    return 'What was copied stays. Run the command again for what other snapshots still have.';
  if (reason === 'ERASURE_PENDING')
    return 'Run the command again when `logboom erase list` shows it as done. If records were copied already, repeat the erasure on them.';
  if (reason === 'HISTORY_DIVERGED')
    return 'Snapshots from before a fork are reached only by `logboom snapshot restore --before`, into another cluster.';
  if (retryable) return 'What came back stays. Run the command again, with the time that it has printed.';
  if (reason === 'REPOSITORY_NOT_CONFIGURED')
    return 'Only a repository keeps deleted records, so these cannot be recovered.';
  return undefined;
}
