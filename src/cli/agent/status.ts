import type { Command } from 'commander';
import { askStatus } from '../../collect/agent/status/status-socket.js';
import { problemsOf, type StatusReport } from '../../collect/agent/status/status.js';
import { asData, makeContext, toEscapedJsonLine, type CommandContext } from '../common/context.js';
import { CommandError } from '../common/failure.js';
import { escapeControls, formatBytes, formatCount, formatDuration, formatTable } from '../common/format.js';
import type { CommandIo } from '../common/io.js';
import { configurationOf, withAgentHint, type AgentFlags } from './flags.js';

const sourcesShown = 50;
const problemsShown = 20;

export async function printStatus(io: CommandIo, command: Command): Promise<void> {
  // `logboom agent --state-dir DIR status` means the same.
  for (const name of ['stateDir', 'config'])
    command.setOptionValue(name, command.getOptionValue(name) ?? command.parent?.getOptionValue(name));
  const context = makeContext(io, command.opts<AgentFlags>().output);
  const directory = await withAgentHint(() => configurationOf(io, command, []).stateDirectory());
  const report = await askStatus(directory).catch((error: NodeJS.ErrnoException) => {
    const hint = error.code === 'EACCES' ? 'Run this as the user of the agent.' : 'See the log of the agent.';
    throw new CommandError('AGENT_UNREACHABLE', `${directory}: ${error.message}`, hint);
  });
  if (!report)
    throw new CommandError(
      'AGENT_NOT_RUNNING',
      `the agent is not running with the state directory ${directory}`,
      'Start it with `logboom agent`, or give the --state-dir or --config of the running one.',
    );
  if (context.format !== 'json') return context.output.write(statusText(context, report));
  for (const { labels } of report.sources) asData(labels);
  const server = { ...report.server, connected: report.server.problem === undefined };
  await context.output.write(toEscapedJsonLine({ ...report, server, problems: problemsOf(report) }));
}

function statusText({ palette, columns }: CommandContext, report: StatusReport): string {
  const { name, pid, group, server, pipelines, sources, ledger } = report;
  const table = (header: string[], rows: string[][]): string[] =>
    rows.length === 0
      ? []
      : [
          formatTable(
            header,
            rows.map((row) => row.map(escapeControls)),
            columns,
          ),
        ];
  const more = (count: number): string => (count > 0 ? `and ${formatCount(count)} more; --json has all\n` : '');
  const ago = (timeMs: number | undefined): string =>
    timeMs ? `${formatDuration(Math.max(0, Date.now() - timeMs))} ago` : '-';
  const connection =
    server.problem === undefined
      ? palette.green('connected')
      : palette.red(`not connected: ${escapeControls(server.problem)}`);
  const head =
    `agent ${escapeControls(name)}${group === undefined ? '' : ` of group ${group}`}, pid ${pid}, started ${ago(report.startedMs)}\n` +
    `server ${escapeControls(server.address)}: ${connection}\n`;

  const pipelineRows = pipelines.map((pipeline) => {
    const own = pipeline.problem === undefined ? sources.filter((source) => source.pipeline === pipeline.name) : [];
    const lag = formatBytes(own.reduce((sum, { lagBytes }) => sum + lagBytes, 0));
    const state = pipeline.problem === undefined ? 'runs' : 'failed';
    return [pipeline.name, pipeline.origin, pipeline.type, pipeline.topic, state, formatCount(own.length), lag];
  });
  const sourceRows = sources
    .toSorted((left, right) => right.lagBytes - left.lagBytes || left.id.localeCompare(right.id))
    .slice(0, sourcesShown)
    .map(({ id, labels: { container, file }, ...source }) => [
      [container, file].filter(Boolean).join(':') || id,
      source.pipeline,
      formatBytes(source.lagBytes),
      formatCount(source.storedRecords),
      formatCount(Object.values(source.losses).reduce((sum, { count }) => sum + count, 0)),
      ago(source.lastAcknowledgedMs),
    ]);
  const lossRows = Object.entries(ledger.losses).map(([cause, { count, bytes }]) => [
    cause,
    formatCount(count),
    formatBytes(bytes),
  ]);
  const problems = problemsOf(report);
  const problemLines = problems
    .slice(0, problemsShown)
    .map((problem) => `${palette.red('problem:')} ${escapeControls(problem)}\n`);
  return [
    head,
    ...table(['PIPELINE', 'ORIGIN', 'TYPE', 'TOPIC', 'STATE', 'SOURCES', 'LAG'], pipelineRows),
    ...table(['SOURCE', 'PIPELINE', 'LAG', 'RECORDS', 'LOSSES', 'LAST STORED'], sourceRows).map(
      (text) => text + more(sources.length - sourcesShown),
    ),
    ...table(['LOSS', 'COUNT', 'SIZE'], lossRows).map(
      (text) => `${text}The ledger has each one: logboom read logboom.losses --last 20\n`,
    ),
    ...(problems.length > 0 ? [problemLines.join('') + more(problems.length - problemsShown)] : []),
  ].join('\n');
}
