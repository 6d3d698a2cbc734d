import type { Command } from 'commander';
import { isLogboomError, type Reason } from '../../../lib/base/errors.js';
import { shardName, topicShardsMax } from '../../../lib/base/shards.js';
import { hasAnySetting } from '../../../lib/base/topic-settings.js';
import type { LogboomClient, StreamInfo, TopicInfo } from '../../../client/index.js';
import { yesOption } from '../../common/ask.js';
import { positiveArgument, printResult, toJsonLine, type CommonOptions } from '../../common/context.js';
import { setHint } from '../../common/failure.js';
import { formatBytes, formatCount, formatFields, formatTable, plural } from '../../common/format.js';
import type { CommandIo } from '../../common/io.js';
import { suggestName } from '../../common/stream-names.js';
import { namedCommands } from '../../common/name-arguments.js';
import { withAction, type Action } from '../../common/action.js';
import { examplesOf } from '../../common/usage.js';
import { recordsIn } from '../deletion/forecast.js';
import { prepareDeletion } from '../deletion/prepare-deletion.js';
import { changeSettings } from './change-settings.js';
import { retentionNotes, retentionText } from './retention-text.js';
import { creationNotes } from './stream-tiers.js';
import { findStream, lastAppendText, noneText, sealedRows, streamTable } from './stream.js';
import { addRecover } from './topic-recover.js';
import {
  nothingToChange,
  settingFlagOf,
  settingOption,
  settingRows,
  settingsFromFlags,
  shownSettingNames,
  withSettingFlags,
} from './topic-setting-flags.js';
import { withQueryAction } from '../../common/stale.js';

interface TopicOptions extends CommonOptions {
  readonly shards?: number;
  readonly ifNotExists?: boolean;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}

type TopicAction = Action<TopicOptions, [name: string]>;

/** These hints replace the default ones, which refer to `logboom stream`. */
const hints: Partial<Record<Reason, string>> = {
  STREAM_NOT_FOUND: 'See `logboom topic list`, or create it with `logboom topic create NAME`.',
  STREAM_ALREADY_EXISTS: 'Use --if-not-exists to accept the existing topic, or `logboom topic update` to change it.',
};

const examples = examplesOf('topic');

const overview = `
A topic consists of one or more shards, each of which is a stream: web, web#1
and so on. A plain stream is a topic with one shard. If a change fails halfway,
run the same command again.

Examples:
  logboom topic create web --shards 4 --retention-age 7d
  logboom topic list
  logboom topic describe web
  logboom topic update web --shards 8
  logboom topic delete web
  logboom topic recover web --before 10m
`;

export function addTopicCommands(program: Command, io: CommandIo): void {
  const topic = program
    .command('topic')
    .description('create, list, describe, change, delete and recover topics')
    .addHelpText('after', overview);
  const finish = (command: Command, action: TopicAction, help: string): Command =>
    withAction(command, io, help, withHints(action));
  const finishQuery = (command: Command, action: TopicAction, help: string): Command =>
    withQueryAction(command, io, help, withHints(action));
  const named = namedCommands(topic, 'topic');

  const creating = topic
    .command('create')
    .description('create a topic')
    .argument('<name>', '1 to 255 letters, digits and . _ - / :')
    .option('--shards <count>', `1 to ${topicShardsMax} (default: 1)`, positiveArgument)
    .addOption(settingOption('indexDisabled'))
    .addOption(settingOption('rateLimit'))
    .option('--if-not-exists', 'succeed if the topic exists, whatever its shards and retention');
  finish(withSettingFlags(creating, shownSettingNames), create, createHelp);
  const listing = topic.command('list').alias('ls').description('list topics');
  finishQuery(listing.argument('[prefix]', 'only names that begin with this'), list, listHelp);
  finishQuery(named('describe', 'show a topic: its retention and its shards'), describe, describeHelp);
  const updating = named('update', 'add shards to a topic, or change its settings')
    .option('--shards <count>', 'increase to this many, at most 256', positiveArgument)
    .addOption(settingOption('indexDisabled', 'off deletes the search index, on builds it again'))
    .addOption(settingOption('rateLimit'))
    .option('--dry-run', 'only report what retention would delete, and what would return to the disks')
    .addOption(yesOption());
  finish(withSettingFlags(updating, shownSettingNames), update, updateHelp);
  const deleting = named('delete', 'delete a topic with all its shards and records');
  finish(deleting.addOption(yesOption()), remove, deleteHelp);
  addRecover(topic, io);
}

function withHints(action: TopicAction): TopicAction {
  return async (client, ...given) => {
    try {
      await action(client, ...given);
    } catch (error) {
      if (!isLogboomError(error)) throw error;
      const hint = hints[error.reason];
      if ('deleting_epoch' in error.facts) setHint(error, 'See `logboom topic list`.');
      else if (hint !== undefined) setHint(error, (await suggestName(client, error, 'topic')) ?? hint);
      throw error;
    }
  };
}

const createHelp = `
--retention-bytes and --local-bytes apply to each shard. If the topic already
exists, the command succeeds only if its shards and retention are the same.

Without --retention-age and --retention-bytes, a server with
newTopics.retentionForAll applies its default, or accepts the retention of an
existing topic. Any other server sets no limit, and --retention-age 0 sets none
on either. retention.diskPercent still applies, except with --keep-all on.

History beyond --local-age or --local-bytes leaves the disks, and is read from
the snapshot repository, which then has its only copy. They default to the
server's newTopics.localAgeMs and newTopics.localBytes.

Examples:
  logboom topic create web
  logboom topic create web --shards 4 --retention-bytes 10GiB
  logboom topic create web --retention-age 365d --local-age 2d
`;

const create: TopicAction = async (client, context, [name], options) => {
  const { shards, ifNotExists } = options;
  const settings = settingsFromFlags(options, shownSettingNames);
  const info = await client.topics.create(name, { shards, ...settings, ifNotExists, signal: context.signal });
  const shardsText = plural(info.shardCount, 'shard');
  await printResult(
    context,
    info,
    info.created ? `created topic ${name} with ${shardsText}` : `topic ${name} exists, with ${shardsText}`,
  );
  for (const note of [...retentionNotes(info, settings), ...creationNotes(info)]) context.note(note);
};

const listHelp = examples('list', 'list web/ --output json');

const list: Action<TopicOptions> = async (client, context, [prefix], options) => {
  const rows: string[][] = [];
  for await (const info of client.topics.list({ prefix, signal: context.signal })) {
    if (context.format === 'json') await context.output.write(toJsonLine(info));
    else rows.push(rowOf(info, context.columns));
  }
  if (context.format === 'json') return;
  if (rows.length === 0) return context.note(noneText('topic', prefix, options));
  await context.output.write(
    formatTable(['NAME', 'SHARDS', 'RECORDS', 'STORED', 'LAST APPEND', 'RETENTION'], rows, context.columns),
  );
};

function rowOf(info: TopicInfo, columns: number | undefined): string[] {
  const { name, shardCount, shards, deleting } = info;
  const missing = shardCount - shards.length;
  const hidden = shards[0]?.recovering ? ' (recovering)' : ' (deleting)';
  const state = deleting ? hidden : missing > 0 ? ` (${missing} missing)` : '';
  const times = shards.flatMap(({ lastAppendMs }) => lastAppendMs ?? []);
  const lastAppend = lastAppendText(times.length === 0 ? undefined : Math.max(...times), columns);
  const shardsText = `${shardCount}${state}${info.protected ? ' (protected)' : ''}`;
  return [
    name,
    shardsText,
    formatCount(recordsIn(info.shards)),
    formatBytes(storedOf(info)),
    lastAppend,
    retentionText(info),
  ];
}

const storedOf = ({ shards }: TopicInfo): number => shards.reduce((sum, { storedBytes }) => sum + storedBytes, 0);

const describeHelp = examples('describe web', "describe web --output json | jq '.shards[].next_seq'");

const describe: TopicAction = async (client, context, [name]) => {
  const info = await client.topics.get(name, { signal: context.signal });
  await printResult(context, info, description(info, context.columns));
};

function description(info: TopicInfo, columns: number | undefined): string {
  const fields = formatFields([
    ['name', info.name],
    ['shards', String(info.shardCount)],
    ['records', formatCount(recordsIn(info.shards))],
    ['stored', formatBytes(storedOf(info))],
    ...sealedRows(info.shards),
    ...settingRows(info, shownSettingNames, ' per shard'),
  ]).join('\n');
  return `${fields}\n\n${streamTable(info.shards, columns).trimEnd()}`;
}

const updateHelp = `
The number of shards can only grow. Adding shards maps most keys to a different
shard. --retention-bytes and --local-bytes apply to each shard.

A shorter retention deletes records within seconds. The command counts them,
asks in a terminal, and takes a snapshot for \`logboom topic recover\` if it can.

History beyond --local-age or --local-bytes leaves the disks, and the snapshot
repository has its only copy. Setting both to 0 brings it back.

Examples:
  logboom topic update web --shards 8
  logboom topic update web --retention-age 30d --dry-run
  logboom topic update web --local-age 2d --local-bytes 50GiB
  logboom topic update web --rate-limit 5MB/s
  logboom topic update web --index off
  logboom topic update web --protected on
  logboom topic update web --time auto --time-zone Europe/Berlin
`;

const update: TopicAction = async (client, context, [name], options) => {
  const { shards } = options;
  const settings = settingsFromFlags(options, shownSettingNames);
  if (shards === undefined && !hasAnySetting(settings))
    throw nothingToChange(['--shards', ...shownSettingNames.map(settingFlagOf)]);
  const { signal } = context;
  await changeSettings(client, context, options, {
    settings,
    get: () => client.topics.get(name, { signal }),
    update: () => client.topics.update(name, { ...settings, shards, signal }),
    describe: (info) => description(info, context.columns),
  });
};

const deleteHelp = `
The command first takes a snapshot if it can, and says until when
\`logboom topic recover\` brings the records back. Without a snapshot repository
they are lost. Disk space is freed in the background.

Examples:
  logboom topic delete web
`;

const remove: TopicAction = async (client, context, [name], options) => {
  const { signal } = context;
  let info: TopicInfo | undefined;
  let shards: readonly StreamInfo[] = [];
  try {
    info = await client.topics.get(name, { signal });
    ({ shards } = info);
  } catch (error) {
    // A topic that is half deleted, or lacks a shard, cannot be described, but can be deleted.
    if (isLogboomError(error, 'TOPIC_SHARD_MISSING')) shards = await remainingShards(client, name, signal);
    else if (!isLogboomError(error, 'STREAM_NOT_FOUND')) throw error;
  }
  const records = recordsIn(shards);
  const contents = ` with ${plural(shards.length, 'shard')} and ${plural(records, 'record')}`;
  const isDeletable = shards.length > 0 && !shards[0]?.protected;
  const deletion = { question: `Delete topic ${name}${contents}?`, shards };
  const notes = isDeletable ? await prepareDeletion(client, context, options, deletion) : [];
  await client.topics.delete(name, { signal });
  const result = { name, shardCount: info?.shardCount, records: info && records };
  await printResult(context, result, `deleted topic ${name}${info ? contents : ''}`);
  for (const note of notes) context.note(note);
};

async function remainingShards(client: LogboomClient, name: string, signal: AbortSignal): Promise<StreamInfo[]> {
  const first = await client.streams.get(name, { signal });
  const shards = [first];
  for (let index = 1; index < first.shardCount; index++) {
    const shard = await findStream(client, shardName(name, index), signal);
    if (shard !== undefined) shards.push(shard);
  }
  return shards;
}
