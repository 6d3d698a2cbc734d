import type { Command } from 'commander';
import type { CommandIo } from './common/io.js';

/** @param chosen the first word of the command line */
type AddCommands = (program: Command, io: CommandIo, chosen: string) => void | Promise<void>;

type CommandModule = readonly [names: readonly string[], load: () => Promise<AddCommands>];

/** The modules of the commands by their purpose, in the order of the help text. */
const groups: Readonly<Record<string, readonly CommandModule[]>> = {
  'get started': [
    [['dev', 'server'], async () => (await import('./commands/node.js')).addNodeCommands],
    [['demo'], async () => (await import('./demo/command.js')).addDemoCommand],
    [['login', 'logout', 'whoami'], async () => (await import('./sign-in/commands.js')).addSignInCommands],
    [['status'], async () => (await import('./commands/status.js')).addStatusCommand],
  ],
  'send logs': [
    [['append'], async () => (await import('./commands/append.js')).addAppendCommand],
    [['agent'], async () => (await import('./commands/agent.js')).addAgentCommands],
    [['pipeline'], async () => (await import('./commands/pipeline.js')).addPipelineCommands],
    [['ingest-rules'], async () => (await import('./ingest-rules/commands.js')).addIngestRuleCommands],
  ],
  'search and read': [
    [['search', 'query', 'patterns'], async () => (await import('./commands/search.js')).addSearchCommands],
    [['sql'], async () => (await import('./sql/command.js')).addSqlCommand],
    [['read'], async () => (await import('./commands/read.js')).addReadCommand],
    [['tail'], async () => (await import('./commands/tail.js')).addTailCommand],
    [['context'], async () => (await import('./commands/context.js')).addContextCommand],
    [['consume'], async () => (await import('./commands/groups/consume.js')).addConsumeCommand],
    [['mcp'], async () => (await import('./mcp/command.js')).addMcpCommand],
  ],
  'manage logs': [
    [['topic'], async () => (await import('./commands/topics/topic.js')).addTopicCommands],
    [['stream'], async () => (await import('./commands/topics/stream.js')).addStreamCommands],
    [['group'], async () => (await import('./commands/groups/group.js')).addGroupCommands],
    [['export'], async () => (await import('./commands/export.js')).addExportCommands],
    [['alert'], async () => (await import('./alerts/commands.js')).addAlertCommands],
    [['dashboard'], async () => (await import('./dashboards/commands.js')).addDashboardCommands],
    [['owner'], async () => (await import('./commands/owner.js')).addOwnerCommands],
    [['erase'], async () => (await import('./erase/commands.js')).addEraseCommands],
  ],
  'run a cluster': [
    [['cluster'], async () => (await import('./commands/cluster/cluster.js')).addClusterCommands],
    [['token'], async () => (await import('./access/token.js')).addTokenCommands],
    [['role'], async () => (await import('./access/roles.js')).addRoleCommands],
    [['user'], async () => (await import('./access/users.js')).addUserCommands],
    [['snapshot'], async () => (await import('./commands/snapshot.js')).addSnapshotCommands],
    [['partition'], async () => (await import('./commands/partition.js')).addPartitionCommands],
    [['trim'], async () => (await import('./commands/trim.js')).addTrimCommands],
    [['reindex'], async () => (await import('./commands/reindex.js')).addReindexCommand],
    [['plan'], async () => (await import('./commands/plan/plan.js')).addPlanCommand],
    [['operator'], async () => (await import('./commands/operator/operator.js')).addOperatorCommand],
    [['kubernetes'], async () => (await import('./commands/kubernetes/kubernetes.js')).addKubernetesCommands],
  ],
  'get help': [[['completion'], async () => (await import('./commands/completion.js')).addCompletionCommands]],
};

export const commandModules: readonly CommandModule[] = Object.values(groups).flat();

/**
 * Loads only the chosen command, so that it starts quickly and an agent does not hold the others in memory. Any other first
 * word loads all commands, because the help, shell completion and the suggestions for a typo need them.
 */
export async function addCommands(program: Command, io: CommandIo, chosen: string): Promise<void> {
  const [, loadChosen] = commandModules.find(([names]) => names.includes(chosen)) ?? [];
  if (loadChosen !== undefined) return (await loadChosen())(program, io, chosen);
  for (const [purpose, modules] of Object.entries(groups)) {
    program.commandsGroup(`Commands to ${purpose}:`);
    for (const add of await Promise.all(modules.map(([, load]) => load()))) await add(program, io, chosen);
  }
  // This puts `help` into the last group.
  program.helpCommand(true);
}
