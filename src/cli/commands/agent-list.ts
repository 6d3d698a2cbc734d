/** `logboom agent list` shows which version of each central pipeline the agents run. */
import type { Command } from 'commander';
import type { AgentInfo } from '../../client/index.js';
import { makeContext, toJsonLine, withClient } from '../common/context.js';
import type { CommandContext, CommonOptions } from '../common/context.js';
import { escapeControls, escapeQuotedControls, formatDuration, formatTable } from '../common/format.js';
import type { CommandIo } from '../common/io.js';
import { withJsonOption } from './pipeline.js';

const help = `
Lists the agents that name a group, with the version of each central pipeline
that they run, why a version failed, and each agent's first problem.

Examples:
  logboom agent list
  logboom agent list --group web --json
`;

export function addAgentListCommand(agent: Command, io: CommandIo): void {
  const list = agent.command('list').alias('ls').description('list the agents of all groups');
  withJsonOption(list.option('--group <name>', 'only those of this group'), io)
    .addHelpText('after', help)
    .action((options: CommonOptions & { readonly group?: string }) =>
      withClient(options, async (client) => {
        const context = makeContext(io, options.output);
        const agents: AgentInfo[] = [];
        for await (const info of client.agents.list({ group: options.group, signal: context.signal }))
          agents.push(info);
        if (agents.length === 0)
          context.note(
            'no agent has reported lately. Only those started with --group NAME do; for another, run `logboom agent status` on its machine',
          );
        else
          await context.output.write(context.format === 'json' ? agents.map(jsonOf).join('') : textOf(agents, context));
      }),
    );
}

const jsonOf = (agent: AgentInfo): string => `${escapeQuotedControls(toJsonLine(agent).trimEnd())}\n`;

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
