import { Option, type Command } from 'commander';
import { isLogboomError } from '../../lib/base/errors.js';
import type { CreateExportOptions } from '../../client/index.js';
import { withAction, type Action } from '../common/action.js';
import { yesOption, type AskOptions } from '../common/ask.js';
import {
  describeDefaultDeadline,
  durationArgument,
  hasSentToken,
  printResult,
  sizeArgument,
  toJsonLine,
} from '../common/context.js';
import { CommandError } from '../common/failure.js';
import { escapeControls, formatBytes, plural } from '../common/format.js';
import type { CommandIo } from '../common/io.js';
import { namedCommands, NameOption } from '../common/name-arguments.js';
import { exportDescription, exportTable } from '../output/export-view.js';
import { prepareRelease } from './deletion/released-holds.js';

type Defined = 'topic' | 'format' | 'compression' | 'filter' | 'rawCsv' | 'partitionBy' | 'start' | 'adopt';

interface CreateOptions extends Pick<CreateExportOptions, Defined> {
  readonly to: string;
  readonly column?: readonly string[];
  readonly fileSize?: number;
  readonly fileAge?: number;
  readonly hold?: number;
}

type ExportAction<Options = object> = Action<Options, [name: string]>;

const overview = `
An export copies the records of a topic into files in a directory or bucket. Each
record is in exactly one file. \`logboom read --archive NAME\` reads them back.

Examples:
  logboom export create lake --topic web --to s3://logs/web
  logboom export list
  logboom export flush lake
  logboom export describe lake
`;

export function addExportCommands(program: Command, io: CommandIo): void {
  const parent = program
    .command('export')
    .description('copy topics into Parquet, CSV or JSON files')
    .addHelpText('after', overview);
  const named = namedCommands(parent, 'export');

  const creating = parent.command('create').description('create an export').argument('<name>', 'name of the export');
  withAction(withDefinitionOptions(creating), io, createHelp, create);
  const listing = parent.command('list').alias('ls').description('list exports with their lag');
  withAction(
    listing.addOption(new NameOption('--topic <name>', 'only the exports of this topic', 'topic')),
    io,
    listHelp,
    list,
  );
  withAction(named('describe', 'show an export: positions, lag, gaps and failures'), io, describeHelp, describe);
  withAction(named('pause', 'pause an export: start no new files'), io, pauseHelp, pause);
  withAction(named('resume', 'resume a paused export'), io, '\nExamples:\n  logboom export resume lake\n', resume);
  const flushing = named('flush', 'export all pending records now, and wait until they are written');
  describeDefaultDeadline(withAction(flushing, io, flushHelp, flush), 'none');
  withAction(named('delete', 'delete an export, but not its files').addOption(yesOption()), io, deleteHelp, remove);
}

function withDefinitionOptions(command: Command): Command {
  const names = (text: string, earlier: readonly string[] = []): string[] => [...earlier, ...text.split(',')];
  const choice = (flags: string, description: string, ...choices: string[]): Option =>
    new Option(flags, description).choices(choices);
  return command
    .addOption(new NameOption('--topic <name>', 'the topic', 'topic').makeOptionMandatory())
    .requiredOption(
      '--to <location>',
      'an absolute path on the servers, s3://BUCKET/PREFIX, gs://BUCKET/PREFIX or azure://ACCOUNT/CONTAINER/PREFIX',
    )
    .addOption(choice('--format <format>', 'file format', 'parquet', 'csv', 'json').default('parquet'))
    .addOption(
      choice('--compression <codec>', 'compression (default: depends on the format)', 'none', 'gzip', 'snappy', 'zstd'),
    )
    .option('--filter <logql>', 'only records that pass this log query')
    .option('--column <name,...>', 'attributes, or fields that the filter extracts, as columns; repeatable', names)
    .option('--raw-csv', 'in CSV, do not guard cells that a spreadsheet would run as formulas')
    .option('--file-size <size>', 'close a file at about this size (default: 64MiB)', sizeArgument)
    .option('--file-age <duration>', 'write a file when its oldest record is this old (default: 5m)', durationArgument)
    .addOption(
      choice('--partition-by <unit>', 'time span of each folder, by append time', 'hour', 'day').default('hour'),
    )
    .option(
      '--hold <size>',
      'unexported bytes per shard that retention may not delete; 0 for none (default: 1GiB)',
      sizeArgument,
    )
    .addOption(choice('--start <end>', 'where in the topic the export starts', 'oldest', 'newest').default('oldest'))
    .option('--adopt', 'continue after the files of an export that no longer exists');
}

const createHelp = `
The location must be empty, and at or below one of the servers' setting
export.allowedLocations. In a cluster, a directory must be shared by all nodes.

Examples:
  logboom export create lake --topic web --to s3://logs/web
  logboom export create daily --topic web --to /srv/logs/daily \\
    --format json --compression gzip --partition-by day --file-age 1h
  logboom export create errors --topic web --to s3://logs/errors --format csv \\
    --filter '{topic="web"} | json | status >= 500' --column status,path
`;

const create: ExportAction<CreateOptions> = async (client, context, [name], options) => {
  const { topic, format, compression, filter, rawCsv, partitionBy, start, adopt } = options;
  const created = await client.exports.create(name, {
    ...{ topic, format, compression, filter, rawCsv, partitionBy, start, adopt },
    location: options.to,
    columns: options.column,
    fileBytes: options.fileSize,
    fileAgeMs: options.fileAge,
    holdBytes: options.hold,
    signal: context.signal,
  });
  const where = `${created.format} files in ${escapeControls(created.location)}`;
  await printResult(context, created, `created export ${name}: topic ${topic} goes to ${where}`);
};

const listHelp = `
LAG is the number of stored records that are not exported, and BEHIND is the age
of the oldest of them.

Examples:
  logboom export list
  logboom export list --topic web --output json
`;

const list: Action<{ readonly topic?: string }> = async (client, context, _, options) => {
  const { topic } = options;
  const exports = await client.exports.list({ topic, signal: context.signal });
  if (context.format === 'json') return context.output.write(exports.map(toJsonLine).join(''));
  if (exports.length > 0) return context.output.write(exportTable(exports, context.columns));
  const which = topic === undefined ? '' : ` of topic ${topic}`;
  const isLimited = hasSentToken(options);
  context.note(`no exports${which}${isLimited ? ' that this token may see' : '; `logboom export create` creates one'}`);
};

const describeHelp = `
NEXT is the first record of a shard that is not exported. LOST counts records
that were deleted before the export got them.

Examples:
  logboom export describe lake
  logboom export describe lake --output json | jq .lag_records
`;

const describe: ExportAction = async (client, context, [name]) => {
  const description = await client.exports.describe(name, { signal: context.signal });
  await printResult(context, description, exportDescription(description, context.columns));
};

const pauseHelp = `
A file that is being uploaded may still appear. Retention still waits for
the export, up to its --hold.

Examples:
  logboom export pause lake
`;

const pause: ExportAction = async (client, context, [name]) => {
  await printResult(context, await client.exports.pause(name, { signal: context.signal }), `paused export ${name}`);
};

const resume: ExportAction = async (client, context, [name]) => {
  await printResult(context, await client.exports.resume(name, { signal: context.signal }), `resumed export ${name}`);
};

const flushHelp = `
Waits until every record that was acknowledged before is in a file, filtered
out, or reported as lost. It fails as soon as an attempt to write does.

Examples:
  logboom export flush lake
  logboom export flush lake --deadline 5m
`;

const flush: ExportAction = async (client, context, [name], { givenDeadlineMs: deadlineMs }) => {
  const flushed = await client.exports.flush(name, { signal: context.signal, deadlineMs }).catch((error: unknown) => {
    if (isLogboomError(error) || !context.io.interrupted.aborted) throw error;
    throw new CommandError('INTERRUPTED', 'interrupted: some records may not be exported yet');
  });
  const { objects, objectBytes, lostRecords, undoneRecords } = flushed;
  await printResult(
    context,
    flushed,
    `flushed export ${name}: it has ${plural(objects, 'file')}, ${formatBytes(objectBytes)}`,
  );
  if (lostRecords > 0)
    context.note(`it lacks ${plural(lostRecords, 'deleted record')}: see \`logboom export describe ${name}\``);
  if (undoneRecords > 0)
    context.note(
      `it has ${plural(undoneRecords, 'record')} that a restore undid: see \`logboom export describe ${name}\``,
    );
};

const deleteHelp = `
Retention stops waiting for the export, and its archive cannot be read through
Logboom. \`logboom export create --adopt\` reuses the files.

Examples:
  logboom export delete lake
`;

const remove: ExportAction<AskOptions> = async (client, context, [name], options) => {
  const { topic, holdBytes, shards } = await client.exports.describe(name, { signal: context.signal });
  const ended = holdBytes === 0 ? [] : [{ topic, from: shards, bytes: 0 }];
  const notes = await prepareRelease(client, context, options, ended);
  await client.exports.delete(name, { signal: context.signal });
  await printResult(context, { name }, `deleted export ${name}; its files are kept`);
  for (const note of notes) context.note(note);
};
