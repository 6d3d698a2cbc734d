import type { Command } from 'commander';
import { addAgentCommands } from './commands/agent.js';
import { addAppendCommand } from './commands/append.js';
import { addClusterCommands } from './commands/cluster.js';
import { addCompletionCommands } from './commands/completion.js';
import { addContextCommand } from './commands/context.js';
import { addDemoCommand } from './commands/demo/demo.js';
import { addExportCommands } from './commands/exports/export.js';
import { addConsumeCommand } from './commands/groups/consume.js';
import { addGroupCommands } from './commands/groups/group.js';
import { addKubernetesCommands } from './commands/kubernetes/kubernetes.js';
import { addNodeCommands } from './commands/node.js';
import { addOperatorCommand } from './commands/operator/operator.js';
import { addPartitionCommands } from './commands/partition.js';
import { addPipelineCommands } from './commands/pipeline.js';
import { addPlanCommand } from './commands/plan/plan.js';
import { addReadCommand } from './commands/read.js';
import { addSearchCommands } from './commands/search.js';
import { addSnapshotCommands } from './commands/snapshot.js';
import { addSqlCommand } from './commands/sql/sql.js';
import { addStatusCommand } from './commands/status.js';
import { addStreamCommands } from './commands/stream.js';
import { addTailCommand } from './commands/tail.js';
import { addTokenCommands } from './commands/token.js';
import { addTopicCommands } from './commands/topic.js';
import { addTrimCommands } from './commands/trim.js';
import type { CommandIo } from './common/io.js';

/** In the order of the help text. @param chosen the first word of the command line */
export async function addAllCommands(program: Command, io: CommandIo, chosen: string | undefined): Promise<void> {
  // Loaded for the list in its help alone: client commands are to start without the server.
  const settings = chosen === 'server' ? (await import('../server/config/index.js')).settingEntries : undefined;
  addNodeCommands(program, io, settings);
  addDemoCommand(program, io);
  addStreamCommands(program, io);
  addTopicCommands(program, io);
  addAppendCommand(program, io);
  addAgentCommands(program, io);
  addReadCommand(program, io);
  addTailCommand(program, io);
  addContextCommand(program, io);
  addConsumeCommand(program, io);
  addGroupCommands(program, io);
  addSearchCommands(program, io);
  addSqlCommand(program, io);
  addExportCommands(program, io);
  addPipelineCommands(program, io);
  addOperatorCommand(program, io);
  addStatusCommand(program, io);
  addPartitionCommands(program, io);
  addSnapshotCommands(program, io);
  addTrimCommands(program, io);
  addClusterCommands(program, io);
  addKubernetesCommands(program, io);
  addPlanCommand(program, io);
  addTokenCommands(program, io);
  addCompletionCommands(program, io);
}
