import type { Command } from 'commander';
import { isLogboomError } from '../../../lib/base/errors.js';
import { hasAnySetting, streamSettingNames } from '../../../lib/base/topic-settings.js';
import type { LogboomClient, StreamInfo } from '../../../client/index.js';
import { yesOption, type AskOptions } from '../../common/ask.js';
import { hasSentToken, printResult, toJsonLine, type CommonOptions } from '../../common/context.js';
import {
  formatBytes,
  formatCount,
  formatDuration,
  formatFields,
  formatTable,
  formatTime,
  plural,
} from '../../common/format.js';
import type { CommandIo } from '../../common/io.js';
import { namedCommands } from '../../common/name-arguments.js';
import { withAction, type Action } from '../../common/action.js';
import { examplesOf } from '../../common/usage.js';
import { addDeleteRecords } from './stream-delete-records.js';
import { addResetTime } from './stream-reset-time.js';
import { recordsIn } from '../deletion/forecast.js';
import { prepareDeletion } from '../deletion/prepare-deletion.js';
import { changeSettings } from './change-settings.js';
import { retentionNotes } from './retention-text.js';
import { creationNotes } from './stream-tiers.js';
import {
  nothingToChange,
  settingFlagOf,
  settingRows,
  settingsFromFlags,
  withSettingFlags,
} from './topic-setting-flags.js';
import { shardIndexOf, topicOfStream } from '../../../lib/base/shards.js';
import { CommandError } from '../../common/failure.js';
import { withQueryAction, type StaleCommandOptions } from '../../common/stale.js';

interface StreamOptions extends CommonOptions {
  readonly fencingToken?: string;
}

interface UpdateOptions extends StreamOptions, AskOptions {
  readonly expectedFencingToken?: string;
  readonly dryRun?: boolean;
}

function withConfiguration(command: Command): Command {
  return withSettingFlags(command, streamSettingNames).option(
    '--fencing-token <token>',
    'accept only appends with this token; empty accepts all',
  );
}

const examples = examplesOf('stream');

export function addStreamCommands(program: Command, io: CommandIo): void {
  const stream = program
    .command('stream')
    .description('create, list, describe, change and delete streams')
    .addHelpText('after', examples('create web --retention-age 7d', 'list web/', 'describe web', 'delete web'));
  const named = namedCommands(stream, 'stream');

  const creating = stream
    .command('create')
    .description('create a stream')
    .argument('<name>', '1 to 255 letters, digits and . _ - / :')
    .option('--if-not-exists', 'succeed if the stream exists, whatever its configuration');
  withAction(withConfiguration(creating), io, createHelp, create);
  const listing = stream.command('list').alias('ls').description('list streams');
  withQueryAction(listing.argument('[prefix]', 'only names that begin with this'), io, listHelp, list);
  withQueryAction(named('describe', 'show a stream: positions, sizes, configuration'), io, describeHelp, describe);
  const updating = named('update', 'change retention, local limits or the fencing token of a stream')
    .option('--expected-fencing-token <token>', 'update only if the stream has this token now; empty means none')
    .option('--dry-run', 'only report what retention would delete, and what would return to the disks')
    .addOption(yesOption());
  withAction(withConfiguration(updating), io, updateHelp, update);
  addResetTime(stream, io);
  addDeleteRecords(stream, io);
  withAction(named('delete', 'delete a stream with all its records').addOption(yesOption()), io, deleteHelp, remove);
}

const createHelp = `
If the stream already exists with the same configuration, the command succeeds.
With a different configuration it fails with STREAM_ALREADY_EXISTS.

Examples:
  logboom stream create web
  logboom stream create web --retention-age 7d --retention-bytes 10GiB
`;

const create: Action<StreamOptions & { ifNotExists?: boolean }, [string]> = async (
  client,
  context,
  [name],
  options,
) => {
  const { fencingToken, ifNotExists } = options;
  const { signal } = context;
  const made = { ...settingsFromFlags(options, streamSettingNames), fencingToken, ifNotExists, signal };
  const info = await client.streams.create(name, made);
  await printResult(
    context,
    info,
    info.created ? `created stream ${name} in partition ${info.partition}` : `stream ${name} exists`,
  );
  for (const note of [...retentionNotes(info, made), ...creationNotes(info)]) context.note(note);
};

const listHelp = examples('list', 'list web/ --output json');

const list: Action<StaleCommandOptions> = async (client, context, [prefix], options) => {
  const infos: StreamInfo[] = [];
  for await (const info of client.streams.list({ prefix, signal: context.signal })) {
    if (options.output === 'json') await context.output.write(toJsonLine(info));
    else infos.push(info);
  }
  if (options.output === 'json') return;
  if (infos.length === 0) context.note(noneText('stream', prefix, options));
  else await context.output.write(streamTable(infos, context.columns));
};

/** Returns the note for an empty list. A token sees only the names on which it has a permission. */
export function noneText(noun: 'stream' | 'topic', prefix: string | undefined, options: StaleCommandOptions): string {
  const named = prefix === undefined ? '' : ` with names that begin with "${prefix}"`;
  if (hasSentToken(options)) return `no ${noun}s${named} that this token may see`;
  if (options.stale) return `no ${noun}s${named} on this node`;
  return named === '' ? `no ${noun}s yet; create one with \`logboom ${noun} create NAME\`` : `no ${noun}s${named}`;
}

export function lastAppendText(timeMs: number | undefined, columns: number | undefined): string {
  if (timeMs === undefined) return '-';
  // A whole timestamp leaves three of 80 columns for the name.
  if (columns === undefined || columns >= 110) return formatTime(timeMs);
  return `${formatDuration(Math.max(0, Date.now() - timeMs))} ago`;
}

/** Formats the positions and sizes of streams, for `stream list` and `status`. */
export function streamTable(streams: readonly StreamInfo[], columns: number | undefined): string {
  const rows = streams.map((info) => [
    info.name,
    info.partition,
    formatCount(info.nextSeq - info.firstSeq),
    formatCount(info.firstSeq),
    formatCount(info.nextSeq),
    formatBytes(info.storedBytes),
    lastAppendText(info.lastAppendMs, columns),
  ]);
  return formatTable(['NAME', 'PARTITION', 'RECORDS', 'FIRST SEQ', 'NEXT SEQ', 'STORED', 'LAST APPEND'], rows, columns);
}

const describeHelp = examples('describe web', 'describe web --output json | jq .next_seq');

const describe: Action<StaleCommandOptions, [string]> = async (client, context, [name], options) => {
  const { signal } = context;
  const info = await (options.stale ? staleShard(client, name, signal) : client.streams.get(name, { signal }));
  await printResult(context, info, description(info));
};

/** GetStream with a bound reports no age, and waits for a leader if the stream is not there. */
async function staleShard(client: LogboomClient, name: string, signal: AbortSignal): Promise<StreamInfo> {
  const { shards } = await client.topics.get(topicOfStream(name), { signal });
  const shard = shards.find((each) => each.name === name);
  if (shard !== undefined) return shard;
  throw new CommandError('STREAM_NOT_FOUND', `this node has no stream ${name}`, 'See `logboom stream list --stale`.');
}

/** Returns no rows while nothing is sealed. */
export function sealedRows(shards: readonly StreamInfo[]): [string, string][] {
  const records = shards.reduce((sum, { sealedRecords = 0 }) => sum + sealedRecords, 0);
  if (records === 0) return [];
  const bytes = shards.reduce((sum, { diskBytes = 0 }) => sum + diskBytes, 0);
  return [['sealed records', formatCount(records)], ['on disk', formatBytes(bytes)], ...remoteRows(shards)];
}

function remoteRows(shards: readonly StreamInfo[]): [string, string][] {
  const bytes = shards.reduce((sum, { remoteBytes = 0 }) => sum + remoteBytes, 0);
  return bytes === 0 ? [] : [['repository only', formatBytes(bytes)]];
}

function description(info: StreamInfo): string {
  return formatFields([
    ['name', info.name],
    ['epoch', String(info.epoch)],
    ['partition', String(info.partition)],
    ['records', formatCount(info.nextSeq - info.firstSeq)],
    ['first seq', formatCount(info.firstSeq)],
    ['next seq', formatCount(info.nextSeq)],
    ['stored', formatBytes(info.storedBytes)],
    ...sealedRows([info]),
    ['created', formatTime(info.createdMs)],
    ['last append', info.lastAppendMs === undefined ? '-' : formatTime(info.lastAppendMs)],
    ['producers', formatCount(info.producerCount)],
    ...settingRows(info, [...streamSettingNames, 'protected', 'keepAll']),
    ['fencing token', info.fencingToken === '' ? 'none' : info.fencingToken],
  ]).join('\n');
}

const updateHelp = `
A shorter retention deletes records within seconds. The command counts them,
asks in a terminal, and takes a snapshot for \`logboom topic recover\` if it can.

Examples:
  logboom stream update web --retention-age 30d --dry-run
  logboom stream update web --retention-age 30d
  logboom stream update web --fencing-token b --expected-fencing-token a
`;

const update: Action<UpdateOptions, [string]> = async (client, context, [name], options) => {
  const { fencingToken, expectedFencingToken } = options;
  const settings = settingsFromFlags(options, streamSettingNames);
  if (!hasAnySetting(settings) && fencingToken === undefined)
    throw nothingToChange([...streamSettingNames.map(settingFlagOf), '--fencing-token']);
  const { signal } = context;
  await changeSettings(client, context, options, {
    settings,
    get: () => client.streams.get(name, { signal }),
    update: () => client.streams.update(name, { ...settings, fencingToken, expectedFencingToken, signal }),
    describe: description,
  });
};

const deleteHelp = `
The command first takes a snapshot if it can, and says until when
\`logboom topic recover\` brings the records back. Without a snapshot repository
they are lost. Disk space is freed in the background.

Examples:
  logboom stream delete web
`;

const remove: Action<AskOptions, [string]> = async (client, context, [name], options) => {
  const { signal } = context;
  const info = await findStream(client, name, signal);
  // A further shard that a restore has left without its topic can be deleted, even if that topic was protected.
  const isOrphan =
    info?.shardCount === 0 &&
    shardIndexOf(name) >= ((await findStream(client, topicOfStream(name), signal))?.shardCount ?? 0);
  const isDeletable = info !== undefined && (isOrphan || (info.shardCount === 1 && !info.protected));
  const shards = isDeletable ? [info] : [];
  const deletion = { question: `Delete stream ${name} with ${plural(recordsIn(shards), 'record')}?`, shards };
  const notes = isDeletable ? await prepareDeletion(client, context, options, deletion) : [];
  const { firstSeq, nextSeq } = await client.streams.delete(name, { signal });
  const text = `deleted stream ${name} with ${plural(nextSeq - firstSeq, 'record')}`;
  await printResult(context, { name, firstSeq, nextSeq }, text);
  for (const note of notes) context.note(note);
};

export function findStream(client: LogboomClient, name: string, signal: AbortSignal): Promise<StreamInfo | undefined> {
  return client.streams.get(name, { signal }).catch((error: unknown) => {
    if (isLogboomError(error, 'STREAM_NOT_FOUND')) return undefined;
    throw error;
  });
}
