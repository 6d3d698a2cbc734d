import { InvalidArgumentError, Option, type Command } from 'commander';
import type { GroupInfo, LogboomClient, ResetGroupOptions } from '../../../client/index.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import { yesOption, type AskOptions } from '../../common/ask.js';
import {
  countArgument,
  hasSentToken,
  printResult,
  sizeArgument,
  timeArgument,
  toJsonLine,
  type CommonOptions,
} from '../../common/context.js';
import { UsageError } from '../../common/failure.js';
import { escapeControls, formatBytes, plural } from '../../common/format.js';
import type { CommandIo } from '../../common/io.js';
import { namedCommands, NameOption } from '../../common/name-arguments.js';
import { groupDescription, groupTable, resetTable } from '../../output/group-view.js';
import { withAction, type Action } from '../../common/action.js';
import { prepareRelease, type HoldChange } from '../deletion/released-holds.js';
import { withGroupClient } from './hints.js';

interface GroupOptions extends CommonOptions, AskOptions {
  readonly topic?: string;
  readonly shard?: readonly number[];
  readonly to?: 'oldest' | 'newest';
  readonly toSeq?: number;
  readonly toTime?: number;
  readonly dryRun?: boolean;
  readonly bytes?: number;
}

type GroupAction = Action<GroupOptions, [group: string]>;

const overview = `
The members of a consumer group share the shards of its topics, and the group
has a checkpoint in each shard. Its first member or a reset creates it.

Examples:
  logboom group list
  logboom group describe billing
  logboom group reset billing --to-time 1h --dry-run
  logboom group hold billing --topic web --bytes 10GiB
  logboom group delete billing
`;

const topicOption = (description: string): Option => new NameOption('--topic <name>', description, 'topic');

export function addGroupCommands(program: Command, io: CommandIo): void {
  const parent = program
    .command('group')
    .description('list, describe, reset and delete consumer groups')
    .addHelpText('after', overview);
  const named = namedCommands(parent, 'group');
  const finish = (command: Command, action: GroupAction, help: string): Command =>
    withAction(command, io, help, action, (options, run) => withGroupClient(options, run, command.args[0]));

  const listing = parent.command('list').alias('ls').description('list groups with their lag');
  finish(listing.addOption(topicOption('only groups that consume this topic')), list, listHelp);
  finish(named('describe', 'show a group: members, checkpoints and lag'), describe, describeHelp);
  const resetting = named('reset', 'move the checkpoints of a group')
    .addOption(
      new Option('--to <end>', 'the start or the end of each shard')
        .choices(['oldest', 'newest'])
        .conflicts(['toSeq', 'toTime']),
    )
    .addOption(new Option('--to-seq <seq>', 'this record').argParser(countArgument).conflicts('toTime'))
    .option('--to-time <time>', 'the first record appended at or after this time', timeArgument)
    .addOption(topicOption('only this topic (default: all of the group)'))
    .option('--shard <n,...>', 'only these shards of --topic', shardsArgument)
    .option('--dry-run', 'only show where the checkpoints would go');
  finish(resetting.addOption(yesOption()), reset, resetHelp);
  const holding = named('hold', 'protect records from retention until a group has consumed them')
    .addOption(topicOption('the topic').makeOptionMandatory())
    .requiredOption('--bytes <size>', 'maximum bytes protected per shard; 0 removes the hold', sizeArgument);
  finish(holding.addOption(yesOption()), hold, holdHelp);
  finish(named('delete', 'delete a group with its checkpoints').addOption(yesOption()), remove, deleteHelp);
}

function shardsArgument(text: string, earlier: readonly number[] = []): number[] {
  if (!/^\d{1,3}(,\d{1,3})*$/.test(text)) throw new InvalidArgumentError('it is not a list of shards, such as 0,2');
  return [...new Set([...earlier, ...text.split(',').map(Number)])];
}

const listHelp = `
LAG is the number of stored records that the group has not processed, and BEHIND
is the age of the oldest of them.

Examples:
  logboom group list
  logboom group list --topic web --output json
`;

const list: Action<GroupOptions> = async (client, context, _, options) => {
  const { topic } = options;
  const groups: GroupInfo[] = [];
  for await (const group of client.groups.list({ topic, withLag: true, signal: context.signal })) groups.push(group);
  if (context.format === 'json') return context.output.write(groups.map(toJsonLine).join(''));
  if (groups.length > 0) return context.output.write(groupTable(groups, context.columns));
  const which = topic === undefined ? '' : ` of topic ${topic}`;
  const isLimited = hasSentToken(options);
  context.note(
    `no groups${which}${isLimited ? ' that this token may see' : '; `logboom consume TOPIC --group NAME` creates one'}`,
  );
};

const describeHelp = `
CHECKPOINT is the first record that the group has not processed. LAG counts the
stored records from there on, and BEHIND is the age of the oldest of them. LOST
counts records that retention deleted before the group got them.

Examples:
  logboom group describe billing
  logboom group describe billing --output json | jq .lag_records
`;

const describe: GroupAction = async (client, context, [group]) => {
  const description = await client.groups.describe(group, { signal: context.signal });
  await printResult(context, description, groupDescription(description, Date.now(), context.columns));
};

const resetHelp = `
Running members continue from the new checkpoints; Kafka consumers must be stopped
first. With --topic, a missing group is created. TIME is as for read --since.

Examples:
  logboom group reset billing --to oldest
  logboom group reset billing --to-time 2026-01-31T12:00Z --dry-run
  logboom group reset billing --topic web --shard 2 --to-seq 1500
  logboom group reset alerts --topic web --to newest
`;

function targetOf({ to, toSeq, toTime }: GroupOptions): ResetGroupOptions['to'] {
  if (toSeq !== undefined) return { seq: toSeq };
  if (toTime !== undefined) return { timeMs: toTime };
  if (to !== undefined) return to;
  throw new UsageError('no target position: give --to oldest, --to newest, --to-seq or --to-time');
}

const reset: GroupAction = async (client, context, [group], options) => {
  const { topic, shard: shards, dryRun = false } = options;
  if (shards !== undefined && topic === undefined) throw new UsageError('--shard needs --topic');
  const request = { to: targetOf(options), topic, shards, dryRun, signal: context.signal };
  const notes = await prepareRelease(client, context, options, await movedHolds(client, group, request));
  const resets = await client.groups.reset(group, request);
  const what = `${plural(resets.length, 'checkpoint')} of group ${escapeControls(group)}`;
  const outcome = dryRun ? `nothing was changed; this would reset ${what}` : `reset ${what}`;
  await printResult(context, { name: group, dryRun, resets }, `${resetTable(resets, context.columns)}${outcome}`);
  for (const note of notes) context.note(note);
};

/** A hold begins at the checkpoints, so a reset that skips records releases them. */
async function movedHolds(
  client: LogboomClient,
  group: string,
  request: ResetGroupOptions & { readonly signal: AbortSignal },
): Promise<HoldChange[]> {
  const holds = request.dryRun ? [] : await holdsOf(client, group, request.signal);
  if (holds.length === 0) return [];
  const resets = await client.groups.reset(group, { ...request, dryRun: true });
  const moves = resets.map(({ topic, shard, newNextSeq }) => ({ topic, shard, nextSeq: newNextSeq }));
  return holds
    .map((held) => ({ ...held, to: moves.filter(({ topic }) => topic === held.topic) }))
    .filter(({ to }) => to.length > 0);
}

const holdHelp = `
Retention does not delete what the group has not processed, as long as that is
at most --bytes of a shard, as stored.

Examples:
  logboom group hold billing --topic web --bytes 10GiB
  logboom group hold billing --topic web --bytes 0
`;

const hold: GroupAction = async (client, context, [group], options) => {
  const { topic = '', bytes = 0 } = options;
  const lowered = (await holdsOf(client, group, context.signal))
    .filter((held) => held.topic === topic && held.bytes > bytes)
    .map((held) => ({ ...held, bytes }));
  const notes = await prepareRelease(client, context, options, lowered);
  const holds = await client.groups.hold(group, { topic, bytes }, { signal: context.signal });
  const what = bytes === 0 ? 'nothing' : `up to ${formatBytes(bytes)} of each shard`;
  await printResult(context, { name: group, holds }, `group ${escapeControls(group)} holds ${what} of topic ${topic}`);
  for (const note of notes) context.note(note);
};

const deleteHelp = `
The group must have no members. Its holds end, so retention may delete records.

Examples:
  logboom group delete billing
`;

const remove: GroupAction = async (client, context, [group], options) => {
  const ended = (await holdsOf(client, group, context.signal)).map((held) => ({ ...held, bytes: 0 }));
  const notes = await prepareRelease(client, context, options, ended);
  await client.groups.delete(group, { signal: context.signal });
  await printResult(context, { name: group }, `deleted group ${escapeControls(group)}`);
  for (const note of notes) context.note(note);
};

/** Returns the group's holds as they are now. The change itself reports a group that is missing or not the token's. */
async function holdsOf(client: LogboomClient, group: string, signal: AbortSignal): Promise<HoldChange[]> {
  try {
    const { holds, shards } = await client.groups.describe(group, { signal });
    const checkpoints = shards.flatMap(({ checkpoint }) => checkpoint ?? []);
    return holds.map((held) => ({ ...held, from: checkpoints.filter(({ topic }) => topic === held.topic) }));
  } catch (error) {
    if (isLogboomError(error, 'GROUP_NOT_FOUND') || isLogboomError(error, 'PERMISSION_DENIED')) return [];
    throw error;
  }
}
