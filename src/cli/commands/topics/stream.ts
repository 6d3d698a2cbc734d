import type { Command } from 'commander';
import { hasAnySetting, streamSettingNames } from '../../../lib/base/topic-settings.js';
import type { LogboomClient, StreamInfo } from '../../../client/index.js';
import { asksBeforeDeleting, confirmDeletion } from '../../common/ask.js';
import { hasSentToken, makeContext, toJsonLine, withClient, withCommonOptions } from '../../common/context.js';
import type { CommandContext, CommonOptions } from '../../common/context.js';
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
import { NameArgument } from '../../common/name-arguments.js';
import { addResetTime } from './stream-reset-time.js';
import { changesRetention, forecastRetention, orUnknown } from './stream-retention.js';
import { changeNotes, changesLocalLimits, creationNotes } from './stream-tiers.js';
import {
  nothingToChange,
  settingFlagOf,
  settingRows,
  settingsFromFlags,
  withSettingFlags,
} from './topic-setting-flags.js';

interface StreamOptions extends CommonOptions {
  readonly fencingToken?: string;
}

interface UpdateOptions extends StreamOptions {
  readonly expectedFencingToken?: string;
  readonly dryRun?: boolean;
}

function withConfiguration(command: Command): Command {
  return withSettingFlags(command, streamSettingNames).option(
    '--fencing-token <token>',
    'accept only appends with this token; empty accepts all',
  );
}

export function addStreamCommands(program: Command, io: CommandIo): void {
  const stream = program
    .command('stream')
    .description('create, list, describe, change and delete streams')
    .addHelpText(
      'after',
      `
Examples:
  logboom stream create web --retention-age 7d
  logboom stream list web/
  logboom stream describe web
  logboom stream delete web
`,
    );
  addCreate(stream, io);
  addList(stream, io);
  addDescribe(stream, io);
  addUpdate(stream, io);
  addResetTime(stream, io);
  addDelete(stream, io);
}

function addCreate(stream: Command, io: CommandIo): void {
  const command = stream
    .command('create')
    .description('create a stream')
    .argument('<name>', '1 to 255 letters, digits and . _ - / :')
    .option('--if-not-exists', 'succeed if the stream exists, whatever its configuration')
    .addHelpText(
      'after',
      `
If the stream already exists with the same configuration, the command succeeds.
With a different configuration it fails with STREAM_ALREADY_EXISTS.

Examples:
  logboom stream create web
  logboom stream create web --retention-age 7d --retention-bytes 10GiB
`,
    )
    .action((name: string, options: StreamOptions & { ifNotExists?: boolean }) =>
      withClient(options, async (client) => {
        const context = makeContext(io, options.output);
        const { fencingToken, ifNotExists } = options;
        const { signal } = context;
        const made = { ...settingsFromFlags(options, streamSettingNames), fencingToken, ifNotExists, signal };
        const info = await client.streams.create(name, made);
        await printResult(
          context,
          info,
          info.created ? `created stream ${name} in partition ${info.partition}` : `stream ${name} exists`,
        );
        for (const note of creationNotes(info)) context.note(note);
      }),
    );
  withCommonOptions(withConfiguration(command), io, ['text', 'json']);
}

function addList(stream: Command, io: CommandIo): void {
  const command = stream
    .command('list')
    .alias('ls')
    .description('list streams')
    .argument('[prefix]', 'only names that begin with this')
    .addHelpText(
      'after',
      `
Examples:
  logboom stream list
  logboom stream list web/ --output json
`,
    )
    .action((prefix: string | undefined, options: CommonOptions) =>
      withClient(options, async (client) => {
        const context = makeContext(io, options.output);
        const infos: StreamInfo[] = [];
        for await (const info of client.streams.list({ prefix, signal: context.signal })) {
          if (options.output === 'json') await context.output.write(toJsonLine(info));
          else infos.push(info);
        }
        if (options.output === 'json') return;
        if (infos.length === 0) context.note(noneText('stream', prefix, options));
        else await context.output.write(streamTable(infos, context.columns));
      }),
    );
  withCommonOptions(command, io, ['text', 'json']);
}

/** Returns the note for an empty list. A token sees only the names on which it has a permission. */
export function noneText(noun: 'stream' | 'topic', prefix: string | undefined, options: CommonOptions): string {
  const named = prefix === undefined ? '' : ` with names that begin with "${prefix}"`;
  if (hasSentToken(options)) return `no ${noun}s${named} that this token may see`;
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

function addDescribe(stream: Command, io: CommandIo): void {
  const command = stream
    .command('describe')
    .description('show a stream: positions, sizes, configuration')
    .addArgument(new NameArgument('<name>', 'name of the stream', 'stream'))
    .addHelpText(
      'after',
      `
Examples:
  logboom stream describe web
  logboom stream describe web --output json | jq .next_seq
`,
    )
    .action((name: string, options: CommonOptions) =>
      withClient(options, async (client) => {
        const context = makeContext(io, options.output);
        const info = await client.streams.get(name, { signal: context.signal });
        await printResult(context, info, description(info));
      }),
    );
  withCommonOptions(command, io, ['text', 'json']);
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
    ...settingRows(info, [...streamSettingNames, 'protected']),
    ['fencing token', info.fencingToken === '' ? 'none' : info.fencingToken],
  ]).join('\n');
}

function addUpdate(stream: Command, io: CommandIo): void {
  const command = stream
    .command('update')
    .description('change retention, local limits or the fencing token of a stream')
    .addArgument(new NameArgument('<name>', 'name of the stream', 'stream'))
    .option('--expected-fencing-token <token>', 'update only if the stream has this token now; empty means none')
    .option('--dry-run', 'only report what retention would delete, and what would return to the disks')
    .addHelpText(
      'after',
      `
When you change retention, the command reports how many records it deletes. They
are deleted permanently within seconds, so try --dry-run first.

Examples:
  logboom stream update web --retention-age 30d --dry-run
  logboom stream update web --retention-age 30d
  logboom stream update web --fencing-token b --expected-fencing-token a
`,
    )
    .action((name: string, options: UpdateOptions) =>
      withClient(options, (client) => update(client, makeContext(io, options.output), name, options)),
    );
  withCommonOptions(withConfiguration(command), io, ['text', 'json']);
}

async function update(
  client: LogboomClient,
  context: CommandContext,
  name: string,
  options: UpdateOptions,
): Promise<void> {
  const { fencingToken, expectedFencingToken } = options;
  const settings = settingsFromFlags(options, streamSettingNames);
  if (!hasAnySetting(settings) && fencingToken === undefined)
    throw nothingToChange([...streamSettingNames.map(settingFlagOf), '--fencing-token']);
  const { signal } = context;
  const change = { ...settings, fencingToken, expectedFencingToken, signal };
  const before = changesLocalLimits(change) ? await client.streams.get(name, { signal }) : undefined;
  const notes = before === undefined ? [] : changeNotes(before, [before], change);
  if (options.dryRun) {
    const { stream, deletes, text } = await forecastRetention(client, name, change, signal);
    const value = { ...stream, dryRun: true, retentionDeletes: deletes };
    await printResult(context, value, `nothing was changed; retention would delete ${text}`);
    for (const note of notes) context.note(`with this change, ${note}`);
    return;
  }
  const forecast = changesRetention(change)
    ? await orUnknown(forecastRetention(client, name, change, signal))
    : undefined;
  const info = await client.streams.update(name, change);
  await printResult(context, { ...info, retentionDeletes: forecast?.deletes }, description(info));
  if (forecast) context.note(`retention will delete ${forecast.text}`);
  for (const note of notes) context.note(note);
}

function addDelete(stream: Command, io: CommandIo): void {
  const command = stream
    .command('delete')
    .description('delete a stream with all its records')
    .option('-y, --yes', 'do not ask in a terminal')
    .addArgument(new NameArgument('<name>', 'name of the stream', 'stream'))
    .addHelpText(
      'after',
      `
This cannot be undone. Disk space is freed in the background.

Examples:
  logboom stream delete web
`,
    )
    .action((name: string, options: CommonOptions & { readonly yes?: boolean }) =>
      withClient(options, async (client) => {
        const context = makeContext(io, options.output);
        if (asksBeforeDeleting(context, options)) await confirmDeletion(context, `stream ${name} with all its records`);
        const { firstSeq, nextSeq } = await client.streams.delete(name, { signal: context.signal });
        const text = `deleted stream ${name} with ${plural(nextSeq - firstSeq, 'record')}`;
        await printResult(context, { name, firstSeq, nextSeq }, text);
      }),
    );
  withCommonOptions(command, io, ['text', 'json']);
}

export async function printResult(context: CommandContext, value: object, text: string): Promise<void> {
  await context.output.write(context.format === 'json' ? toJsonLine(value) : `${text}\n`);
}
