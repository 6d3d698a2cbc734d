/** `logboom operator` runs the controller of LogPipeline resources in Kubernetes. */
import type { Command } from 'commander';
import { durationOption, jsonOption, positiveArgument, withCommonOptions } from '../../common/context.js';
import type { CommandIo } from '../../common/io.js';

const examples = `
Turns each LogPipeline resource into a topic and a central pipeline for the
agents of the group, and writes what they report into its status. The Helm chart
runs it. See docs/operate/kubernetes-pipelines.md.

Examples:
  logboom operator --group kubernetes
  logboom operator --group kubernetes --rest-topic containers
  logboom operator --group kubernetes --api-server http://127.0.0.1:8001
`;

export function addOperatorCommand(program: Command, io: CommandIo): void {
  const operator = program
    .command('operator')
    .description('apply the LogPipeline resources of a Kubernetes cluster')
    .requiredOption('--group <name>', "the group of the cluster's agents")
    .option('--rest-topic <name>', 'topic for the containers that no LogPipeline selects')
    .addOption(durationOption('--retention-age', 'default retention of new topics; 0 means no limit', '7d'))
    .option('--max-per-namespace <n>', 'limit on the LogPipelines of a namespace', positiveArgument, 25)
    .addOption(durationOption('--interval', 'interval between status updates', '10s'))
    .option('--api-server <url>', "the Kubernetes API server (default: that of the pod's cluster)")
    .option('--api-token-file <file>', 'token for --api-server')
    .option('--api-ca <file>', 'CA certificates of --api-server')
    .option('--metrics <host:port>', 'serve Prometheus metrics and health checks there')
    .addHelpText('after', examples)
    // The import is lazy, because other commands do not need the operator.
    .action(async (_: unknown, command: Command) => (await import('./run.js')).runOperatorCommand(io, command.opts()));
  withCommonOptions(operator, io).addOption(jsonOption());
}
