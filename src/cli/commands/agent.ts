import { Option, type Command } from 'commander';
import type { AgentInfo } from '../../client/index.js';
import { withAction, type Action } from '../common/action.js';
import type { AgentFlags } from '../agent/flags.js';
import {
  jsonOption,
  outputOption,
  repeatedArgument,
  toEscapedJsonLine,
  withCommonOptions,
  type CommandContext,
} from '../common/context.js';
import { escapeControls, formatDuration, formatTable } from '../common/format.js';
import type { CommandIo } from '../common/io.js';

const examples = `
Follows files and containers, and stores each line once, through rotations,
crashes and outages of the server. Missing topics are created. Put globs in
quotes, so that files that appear later are found too.

Pipelines come from the command line, from --config, and from the server with
--group. The file is read again when it changes, and on SIGHUP. See
docs/send/agent.md.

With --dry-run and --config, the arguments are samples (- for standard input)
that are read in the place of a pipeline's source.

Examples:
  logboom agent --topic web --state-dir /var/lib/logboom-agent '/var/log/nginx/*.log'
  logboom agent --topic app --parser json --label env=prod '/srv/app/**/*.log'
  logboom agent --topic containers --containers
  logboom agent --topic system --journald
  logboom agent --config agent.yaml
  logboom agent --group web --allow-path /var/log
  logboom agent --config agent.yaml --dry-run --pipeline web sample.log
  logboom agent status --state-dir /var/lib/logboom-agent
`;

const statusExamples = `
Shows the server connection, the pipelines, the lag of each source, losses and
problems. Fails if no agent is running with the state directory.

Examples:
  logboom agent status --state-dir /var/lib/logboom-agent
  logboom agent status --config agent.yaml --json | jq '.sources[].lag_bytes'
`;

const aboutStateDir = 'where the agent keeps its state (default: ~/.local/state/logboom-agent)';

export function addAgentCommands(program: Command, io: CommandIo): void {
  const agent = program
    .command('agent')
    .description('collect the log files and containers of this machine')
    .argument('[globs...]', 'files to collect, with --topic')
    .option('--topic <name>', 'topic for the globs, --containers and --journald')
    .option('--state-dir <dir>', aboutStateDir)
    .option('-c, --config <file>', 'settings and pipelines, in YAML or JSON')
    .option('--group <name>', 'also run the pipelines that the server has for this group')
    .option('--allow-path <glob>', 'paths that central pipelines may read; can be repeated', repeatedArgument)
    .option('--name <name>', 'name of this agent, and its label "host" (default: the host name)')
    .option('--label <key=value>', 'label for every record; can be repeated', repeatedArgument)
    .option('--exclude <glob>', 'files to leave out; can be repeated', repeatedArgument)
    .option('--encoding <name>', 'convert the files from this encoding to UTF-8')
    .option('--parser <name>', 'json, logfmt, csv, nginx, apache or syslog')
    .option(
      '--multiline <preset|regex>',
      'java, python, go, a list of them, or the pattern of a first line',
      repeatedArgument,
    )
    .option('--records-field <name>', 'JSON: make a record of each item of this list, such as Records')
    .option('--time <mode>', "read each line's own time: auto, a date order (dmy, mdy, ymd), or none")
    .option('--time-zone <zone>', "time zone for times without one (default: the topic's, or this machine's)")
    .option('--containers', 'collect the output of all containers')
    .option('--docker-socket <file>', 'socket of the Docker engine')
    .option('--journald', 'collect the systemd journal')
    .addOption(
      new Option('--journald-directory <dir>', 'collect the journal files in this directory').implies({
        journald: true,
      }),
    )
    .option('--max-open-files <n>', 'limit on open log files')
    .option('--max-cpu <percent>', 'limit on the use of one core, such as 25%')
    .option('--max-bandwidth <size>', 'limit on the bytes sent per second')
    .option('--metrics <host:port>', 'serve Prometheus metrics and health checks there')
    .option('--log-level <level>', 'debug, info, warn or error (default: info)')
    .option('--log-file <file>', "also write the agent's own log there, with rotation")
    .option('--dry-run', 'print the records and exit; uses no server and saves no state')
    .option('--pipeline <name>', 'with --dry-run: only this pipeline')
    .addOption(jsonOption())
    .addHelpText('after', examples)
    // The agent's code is loaded late: other commands do not need it.
    .action(async (globs: string[], flags: AgentFlags, command: Command) => {
      if (flags.dryRun) await (await import('../agent/dry-run.js')).printDryRun(io, globs, command);
      else await (await import('../agent/run.js')).runAgentCommand(io, globs, command);
    });
  withCommonOptions(agent, io);

  agent
    .command('status')
    .description('show the status of the agent on this machine')
    .option('--state-dir <dir>', aboutStateDir)
    .option('-c, --config <file>', 'take the state directory from this file')
    .addOption(outputOption(io))
    .addOption(jsonOption())
    .addHelpText('after', statusExamples)
    .action(async (_: unknown, command: Command) => (await import('../agent/status.js')).printStatus(io, command));
  addAgentListCommand(agent, io);
}

const listHelp = `
Lists the agents that name a group, with the version of each central pipeline
that they run, why a version failed, and each agent's first problem.

Examples:
  logboom agent list
  logboom agent list --group web --json
`;

/** `logboom agent list` shows which version of each central pipeline the agents run. */
function addAgentListCommand(agent: Command, io: CommandIo): void {
  const list = agent.command('list').alias('ls').description('list the agents of all groups');
  withAction(list.option('--group <name>', 'only those of this group'), io, listHelp, listAgents).addOption(
    jsonOption(),
  );
}

const listAgents: Action<{ readonly group?: string }> = async (client, context, _, options) => {
  const agents: AgentInfo[] = [];
  for await (const info of client.agents.list({ group: options.group, signal: context.signal })) agents.push(info);
  if (agents.length === 0)
    context.note(
      'no agent has reported lately. Only those started with --group NAME do; for another, run `logboom agent status` on its machine',
    );
  else
    await context.output.write(
      context.format === 'json' ? agents.map(toEscapedJsonLine).join('') : textOf(agents, context),
    );
};

/** The text is escaped, because it comes from the agents. */
function textOf(agents: readonly AgentInfo[], { columns, palette }: CommandContext): string {
  const rows = agents.map(({ id, group, host, programVersion, lastHeartbeatUnixMs, silent, pipelines }) => {
    const heard = `${formatDuration(Math.max(0, Date.now() - lastHeartbeatUnixMs))} ago${silent ? ' (silent)' : ''}`;
    return [id, group, host, programVersion, heard, pipelines.map(pipelineText).join(', ') || '-'].map(escapeControls);
  });
  const failures = agents.flatMap(({ id, pipelines, progress }) => [
    ...pipelines
      .filter(({ failedVersion }) => failedVersion > 0)
      .map(({ name, failedVersion, error }) => `${id}: ${name} v${failedVersion} failed: ${error}`),
    ...(progress?.problem ? [`${id}: ${progress.problem}`] : []),
  ]);
  const table = formatTable(['AGENT', 'GROUP', 'HOST', 'VERSION', 'HEARTBEAT', 'PIPELINES'], rows, columns);
  const below = failures.map((line) => `${palette.red(escapeControls(line))}\n`).join('');
  return below === '' ? table : `${table}\n${below}`;
}

function pipelineText({ name, version, failedVersion, wantedVersion }: AgentInfo['pipelines'][number]): string {
  const running = version === 0 ? name : `${name} v${version}`;
  if (wantedVersion === 0) return `${running} (not in the group)`;
  if (failedVersion === wantedVersion) return `${running} (v${failedVersion} failed)`;
  return version === wantedVersion ? running : `${running} (v${wantedVersion} pending)`;
}
