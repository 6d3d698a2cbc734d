/** `logboom kubernetes` has the steps that the Helm chart runs in its pods. */
import type { Command } from 'commander';
import { durationOption, positiveArgument, withCommonOptions } from '../../common/context.js';
import type { CommandIo } from '../../common/io.js';

const examples = `
The Helm chart runs these in its pods. See docs/operate/kubernetes.md.

Examples:
  logboom kubernetes zone --node worker-1 --from shared.yaml --to own.yaml
  logboom kubernetes scale-down --namespace logs --stateful-set logboom --replicas 3
`;

const zoneExamples = `
Copies a server's configuration file, and sets its zone to a label of the
Kubernetes node. A node without that label leaves the zone as it is.

Examples:
  logboom kubernetes zone --node worker-1 --from shared.yaml --to own.yaml
`;

const scaleDownExamples = `
Prepares a StatefulSet for fewer replicas: drains the nodes with higher ids,
takes their pods out of the Service, removes them, and deletes their data
claims. It does not scale the StatefulSet, and does nothing unless that has more
replicas now. It is safe to repeat.

Examples:
  logboom kubernetes scale-down --namespace logs --stateful-set logboom --replicas 3
`;

export function addKubernetesCommands(program: Command, io: CommandIo): void {
  const kubernetes = program
    .command('kubernetes')
    .description('steps that the Helm chart runs in its pods')
    .addHelpText('after', examples);
  const step = (name: string, description: string, help: string): Command =>
    kubernetes
      .command(name)
      .description(description)
      .option('--api-server <url>', "API server or kubectl proxy (default: that of the pod's cluster)")
      .addHelpText('after', help);

  // The steps are loaded late: other commands do not need them.
  step('zone', "write a configuration file with the zone of the pod's node", zoneExamples)
    .requiredOption('--node <name>', 'name of the Kubernetes node')
    .option('--label <key>', "the node's label with its zone", 'topology.kubernetes.io/zone')
    .requiredOption('--from <file>', 'configuration file to read')
    .requiredOption('--to <file>', 'configuration file to write')
    .action(async (_: unknown, command: Command) => (await import('./zone.js')).writeZone(io, command.opts()));
  const scaleDown = step('scale-down', 'drain and remove the nodes that a StatefulSet will lose', scaleDownExamples)
    .requiredOption('--namespace <name>', 'namespace of the StatefulSet')
    .requiredOption('--stateful-set <name>', 'name of the StatefulSet')
    .requiredOption('--replicas <n>', 'the number of nodes that stay', positiveArgument)
    .addOption(
      durationOption('--service-delay', 'wait between taking a pod out of the Service and removing its node', '5s'),
    )
    .action(async (_: unknown, command: Command) => (await import('./scale-down.js')).scaleDown(io, command.opts()));
  withCommonOptions(scaleDown, io, ['text']);
}
