import { Option } from 'commander';
import type { Command } from 'commander';
import { withCommonOptions } from '../common/context.js';
import type { CommandIo } from '../common/io.js';
import type { AgentFlags } from '../agent/flags.js';
import { addAgentListCommand } from './agent-list.js';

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
const repeated = (value: string, earlier: readonly string[] = []): string[] => [...earlier, value];
const jsonOption = (): Option => new Option('--json', 'the same as --output json').implies({ output: 'json' });

export function addAgentCommands(program: Command, io: CommandIo): void {
  const agent = program
    .command('agent')
    .description('collect the log files and containers of this machine')
    .argument('[globs...]', 'files to collect, with --topic')
    .option('--topic <name>', 'topic for the globs, --containers and --journald')
    .option('--state-dir <dir>', aboutStateDir)
    .option('-c, --config <file>', 'settings and pipelines, in YAML or JSON')
    .option('--group <name>', 'also run the pipelines that the server has for this group')
    .option('--allow-path <glob>', 'paths that central pipelines may read; can be repeated', repeated)
    .option('--name <name>', 'name of this agent, and its label "host" (default: the host name)')
    .option('--label <key=value>', 'label for every record; can be repeated', repeated)
    .option('--exclude <glob>', 'files to leave out; can be repeated', repeated)
    .option('--encoding <name>', 'convert the files from this encoding to UTF-8')
    .option('--parser <name>', 'json, logfmt, csv, nginx, apache or syslog')
    .option('--multiline <preset|regex>', 'java, python, go, a list of them, or the pattern of a first line', repeated)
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
  withCommonOptions(agent, io, ['text', 'json']);

  agent
    .command('status')
    .description('show the status of the agent on this machine')
    .option('--state-dir <dir>', aboutStateDir)
    .option('-c, --config <file>', 'take the state directory from this file')
    .addOption(
      new Option('-o, --output <format>', 'output format; also LOGBOOM_OUTPUT')
        .choices(['text', 'json'])
        .default(io.env['LOGBOOM_OUTPUT'] === 'json' ? 'json' : 'text'),
    )
    .addOption(jsonOption())
    .addHelpText('after', statusExamples)
    .action(async (_: unknown, command: Command) => (await import('../agent/status.js')).printStatus(io, command));
  addAgentListCommand(agent, io);
}
