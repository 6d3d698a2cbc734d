/** `logboom pipeline` manages the pipelines that agents get from the server. */
import { Option, type Command } from 'commander';
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import type { PipelineChange, PipelineDefinition, PipelineInfo } from '../../client/index.js';
import { withAction, type Action } from '../common/action.js';
import { asData, jsonOption, positiveArgument, toEscapedJsonLine, type CommandContext } from '../common/context.js';
import { setHint } from '../common/failure.js';
import { readFileArgument } from '../common/file-argument.js';
import { escapeControls, formatTable, formatTime } from '../common/format.js';
import type { CommandIo } from '../common/io.js';
import { examplesOf } from '../common/usage.js';

const pipelineHelp = `
An agent that names a group (logboom agent --group web) runs the pipelines
attached to it, and gets every change within seconds.

Examples:
  logboom pipeline apply pipelines.yaml --group web
  logboom pipeline show nginx --history
  logboom pipeline rollback nginx
  logboom agent list
`;

const applyHelp = `
The file has a list under "pipelines", or one pipeline, written as in an agent's
configuration and with "groups". It applies wholly or not at all. Pipelines that
it does not name stay as they are.

  pipelines:
    - name: nginx
      groups: [web]
      topic: access
      files: /var/log/nginx/access.log
      parser: nginx

Examples:
  logboom pipeline apply pipelines.yaml
  logboom pipeline apply pipelines.yaml --group canary --dry-run
  logboom pipeline show nginx | sed s/access/web/ | logboom pipeline apply -
`;

const examples = examplesOf('pipeline');

export function addPipelineCommands(program: Command, io: CommandIo): void {
  const pipeline = program
    .command('pipeline')
    .description('apply, list, show, delete and roll back the pipelines of agents')
    .addHelpText('after', pipelineHelp);
  const finish = <Options, Args>(command: Command, action: Action<Options, Args>, help: string): Command =>
    withAction(command, io, help, action).addOption(jsonOption());
  const named = (name: string, description: string): Command =>
    pipeline.command(name).description(description).argument('<name>', 'name of the pipeline');
  const addGroups = (text: string, before: string[] = []): string[] => [...before, ...text.split(/\s*,\s*/)];

  const applying = pipeline
    .command('apply')
    .description('create or change the pipelines of a file')
    .argument('<file>', 'YAML or JSON; - for standard input')
    .option('--group <name,...>', 'attach them to these groups, in place of those in the file', addGroups)
    .option('--dry-run', 'only check them, and report what would change');
  finish(applying, apply, applyHelp);
  const listing = pipeline.command('list').alias('ls').description('list pipelines');
  finish(
    listing.option('--group <name>', 'only those of this group'),
    list,
    examples('list', 'list --group web --json'),
  );
  const showing = named('show', 'print a pipeline in the form that apply takes')
    .option('--version <number>', 'an earlier version', positiveArgument)
    .addOption(new Option('--history', 'list its versions instead').conflicts('version'));
  finish(showing, show, examples('show nginx > nginx.yaml', 'show nginx --history', 'show nginx --version 2'));
  finish(named('delete', 'delete a pipeline; rollback brings it back'), remove, examples('delete nginx'));
  const rollingBack = named('rollback', 'make an earlier version the newest again');
  rollingBack.option('--to <version>', 'this version (default: the one before the newest)', positiveArgument);
  finish(rollingBack, rollback, examples('rollback nginx', 'rollback nginx --to 2'));
}

const apply: Action<{ group?: string[]; dryRun?: boolean }, [string]> = async (
  client,
  context,
  [file],
  { group, dryRun },
) => {
  // The import is lazy, because the help does not need YAML.
  const { parseCentralFile } = await import('../../server/pipelines/central-file.js');
  const { io, signal } = context;
  try {
    const { name, bytes } = await readFileArgument(file, io);
    const warn = (message: string): void => void io.stderr.write(`warning: ${escapeControls(message)}\n`);
    const definitions = parseCentralFile(name, bytes, group, warn) as PipelineDefinition[];
    for (const change of await client.pipelines.apply(definitions, { dryRun, signal }))
      await print(context, change, changeText(change, dryRun === true));
  } catch (error) {
    if (isLogboomError(error, 'CONFIGURATION_INVALID'))
      setHint(error, 'See docs/send/agent-central.md and `logboom pipeline apply --help`.');
    throw error;
  }
};

const list: Action<{ group?: string }> = async (client, context, _, { group }) => {
  const pipelines = await client.pipelines.list({ group, signal: context.signal });
  if (pipelines.length === 0) context.note('no pipelines; see `logboom pipeline apply --help`');
  await printTable(context, pipelines, ['NAME', 'VERSION', 'GROUPS', 'TOPIC', 'CHANGED'], (info) => [
    info.name,
    info.version,
    info.groups.join(','),
    String(info.definition?.['topic']),
    formatTime(info.timeMs),
  ]);
};

const show: Action<{ history?: boolean; version?: number }, [string]> = async (
  client,
  context,
  [name],
  { history, version },
) => {
  const versions = await client.pipelines.history(name, { signal: context.signal });
  if (history) {
    return printTable(context, versions, ['VERSION', 'TIME', 'BY', 'GROUPS', 'CHANGE'], (info) => [
      info.version,
      formatTime(info.timeMs),
      info.author || '-',
      info.groups.join(','),
      info.deleted ? 'deleted' : info.copyOf === undefined ? 'applied' : `rolled back to ${info.copyOf}`,
    ]);
  }
  const info = versions.find((each) => version === undefined || each.version === version);
  if (info?.definition === undefined) {
    const problem = info === undefined ? `has no version ${version}` : `was deleted in version ${info.version}`;
    throw new LogboomError('PIPELINE_NOT_FOUND', `pipeline ${name} ${problem}`, { facts: { pipeline: name } });
  }
  // JSON too is the definition alone, so that apply takes it.
  const { stringify } = await import('../output/yaml.js');
  const text =
    context.format === 'json'
      ? JSON.stringify(info.definition)
      : `# version ${info.version}\n${stringify(info.definition, { lineWidth: 0 }).trimEnd()}`;
  await context.output.write(`${text}\n`);
};

const remove: Action<object, [string]> = async (client, context, [name]) => {
  const deletion = await client.pipelines.delete(name, { signal: context.signal });
  await print(context, deletion, `deleted pipeline ${name}; \`logboom pipeline rollback ${name}\` brings it back`);
};

const rollback: Action<{ to?: number }, [string]> = async (client, context, [name], { to }) => {
  const change = await client.pipelines.rollback(name, { version: to, signal: context.signal });
  await print(context, change, changeText(change, false));
};

function changeText({ name, version, groups, changed, copyOf }: PipelineChange, isDryRun: boolean): string {
  if (!changed) return `${name}: unchanged, version ${version}`;
  const copy = copyOf === undefined ? '' : ` (as version ${copyOf})`;
  return `${name}: ${isDryRun ? 'would be ' : ''}version ${version}${copy}, for ${groups.join(', ')}`;
}

function print(context: CommandContext, info: PipelineInfo, text: string): Promise<void> {
  if (context.format !== 'json') return context.output.write(`${escapeControls(text)}\n`);
  return context.output.write(toEscapedJsonLine({ ...info, definition: info.definition && deepData(info.definition) }));
}

/** The keys of a definition are as the user wrote them, at any depth. */
function deepData<Value>(value: Value): Value {
  if (typeof value === 'object' && value !== null) Object.values(asData(value)).forEach(deepData);
  return value;
}

async function printTable(
  context: CommandContext,
  pipelines: readonly PipelineInfo[],
  header: readonly string[],
  rowOf: (info: PipelineInfo) => (string | number)[],
): Promise<void> {
  if (context.format === 'json') for (const info of pipelines) await print(context, info, '');
  else if (pipelines.length > 0) await context.output.write(formatTable(header, pipelines.map(rowOf), context.columns));
}
