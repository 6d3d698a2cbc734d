import type { Command } from 'commander';
import type { CommandIo } from './common/io.js';

/** @param chosen the first word of the command line */
type AddCommands = (program: Command, io: CommandIo, chosen: string) => void | Promise<void>;

/** The modules of the commands, in the order of the help text. */
export const commandModules: readonly (readonly [names: readonly string[], load: () => Promise<AddCommands>])[] = [
  [['dev', 'server'], async () => (await import('./commands/node.js')).addNodeCommands],
  [['demo'], async () => (await import('./commands/demo/demo.js')).addDemoCommand],
  [['stream'], async () => (await import('./commands/topics/stream.js')).addStreamCommands],
  [['topic'], async () => (await import('./commands/topics/topic.js')).addTopicCommands],
  [['append'], async () => (await import('./commands/append.js')).addAppendCommand],
  [['agent'], async () => (await import('./commands/agent.js')).addAgentCommands],
  [['read'], async () => (await import('./commands/read.js')).addReadCommand],
  [['tail'], async () => (await import('./commands/tail.js')).addTailCommand],
  [['context'], async () => (await import('./commands/context.js')).addContextCommand],
  [['consume'], async () => (await import('./commands/groups/consume.js')).addConsumeCommand],
  [['group'], async () => (await import('./commands/groups/group.js')).addGroupCommands],
  [['search', 'query', 'patterns'], async () => (await import('./commands/search.js')).addSearchCommands],
  [['sql'], async () => (await import('./commands/sql/sql.js')).addSqlCommand],
  [['export'], async () => (await import('./commands/exports/export.js')).addExportCommands],
  [['alert'], async () => (await import('./alerts/commands.js')).addAlertCommands],
  [['erase'], async () => (await import('./erase/commands.js')).addEraseCommands],
  [['pipeline'], async () => (await import('./commands/pipeline.js')).addPipelineCommands],
  [['operator'], async () => (await import('./commands/operator/operator.js')).addOperatorCommand],
  [['status'], async () => (await import('./commands/status.js')).addStatusCommand],
  [['partition'], async () => (await import('./commands/partition.js')).addPartitionCommands],
  [['snapshot'], async () => (await import('./commands/snapshot.js')).addSnapshotCommands],
  [['trim'], async () => (await import('./commands/trim.js')).addTrimCommands],
  [['reindex'], async () => (await import('./commands/reindex.js')).addReindexCommand],
  [['cluster'], async () => (await import('./commands/cluster/cluster.js')).addClusterCommands],
  [['kubernetes'], async () => (await import('./commands/kubernetes/kubernetes.js')).addKubernetesCommands],
  [['plan'], async () => (await import('./commands/plan/plan.js')).addPlanCommand],
  [['token'], async () => (await import('./commands/token.js')).addTokenCommands],
  [['completion'], async () => (await import('./commands/completion.js')).addCompletionCommands],
];

/**
 * Loads only the chosen command, so that it starts quickly and an agent does not hold the others in memory. Any other first
 * word loads all commands, because the help, shell completion and the suggestions for a typo need them.
 */
export async function addCommands(program: Command, io: CommandIo, chosen: string): Promise<void> {
  const named = commandModules.filter(([names]) => names.includes(chosen));
  const needed = named.length > 0 ? named : commandModules;
  for (const add of await Promise.all(needed.map(([, load]) => load()))) await add(program, io, chosen);
}
