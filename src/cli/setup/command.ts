/** `cluster setup` writes the files of a secured cluster. It contacts no node. */
import { Option, type Command } from 'commander';
import { durationOption, makeContext, outputOption, positiveArgument, repeatedArgument } from '../common/context.js';
import { UsageError } from '../common/failure.js';
import type { CommandIo } from '../common/io.js';
import { helpHint } from '../common/usage.js';
import type { ClusterOptions, RunOptions } from './options.js';

const help = `
Writes a folder for each node and one for all agents, with certificates, a
configuration, a systemd unit and install.sh, and prints the remaining steps.
The folder admin has the CA's key and the administrator's token: keep it off
those machines. See docs/operate/production.md.

A node is a host name or an IP address, by which clients and the other nodes
reach it. With HOST:PORT or [IPV6]:PORT, its ports begin there and not at 7400.

With --nodes-per-machine, the nodes of a machine share its cores and memory, and
their ports are ten apart. No machine gets the majority of a partition.

A folder that exists is never written again, so you can edit its files, and
repeat an interrupted run. --add-node copies the first node's files with your
edits. --renew replaces only the nodes' certificates.

Examples:
  logboom cluster setup --nodes logs-1,logs-2,logs-3 --out prod \\
    --repository 's3://bucket/logboom?region=eu-west-1'
  logboom cluster setup --out prod --add-node logs-4
  logboom cluster setup --out prod --renew
  logboom cluster setup --nodes localhost:7400,localhost:7410,localhost:7420 \\
    --in-place --repository /tmp/snapshots --out trial
`;

type Flags = RunOptions &
  Omit<ClusterOptions, 'nodes' | 'repository'> & {
    readonly nodes?: string;
    readonly repository?: string;
    readonly addNode?: string;
    readonly renew?: boolean;
  };

const joined = (text: string, before: string | undefined): string => (before ? `${before},${text}` : text);

export function addSetupCommand(cluster: Command, io: CommandIo): void {
  const command = cluster
    .command('setup')
    .description('write certificates, configurations and units for a secured cluster')
    .option('--nodes <hosts>', 'the machines: one, or three to seven', joined)
    .option('--repository <url>', 'bucket or directory for snapshots')
    .option('--credentials-file <file>', "NAME=VALUE lines with the bucket's credentials, for the nodes")
    .option('--shared-directory', 'confirm that every node mounts the directory of --repository')
    .addOption(durationOption('--retention', 'of new topics that name none; 0 is no limit', '30d'))
    .option('--partitions <n>', 'cannot change later; by default enough for ten times the nodes', positiveArgument)
    .option('--nodes-per-machine <n>', 'for large machines: one node for every four to eight cores', positiveArgument)
    .option('--alertmanager <url>', 'Alertmanager that gets all alerts; can be repeated', repeatedArgument)
    .option('--webhook <url>', 'webhook that gets all alerts; can be repeated', repeatedArgument)
    .option('--agent-topics <topics>', "topics that the agents' token may create and append to", '*')
    .option('--oidc-issuer <url>', 'OpenID Connect provider at which people sign in')
    .option('--oidc-client-id <id>', 'client id at that provider')
    .option('--oidc-client-secret-file <file>', "file with the client's secret")
    .option('--oidc-scopes <scopes>', 'scopes to request; docs/operate/sign-in.md has those of each provider')
    .option('--oidc-parameters <name=value,...>', 'further parameters for the provider, such as prompt=consent')
    .option('--oidc-groups-claim <claim>', "claim with a person's groups, if it is not groups")
    .option('--in-place', 'for a trial on this machine: run from the folders, without systemd');
  const ofNewCluster = command.options.map((option) => option.attributeName());
  command
    .option('--load-balancer <host>', 'HOST or HOST:PORT of the console; it is added to the certificates')
    .requiredOption('--out <dir>', 'directory for the folders')
    .option('--skip-checks', 'try neither the hosts, the bucket nor the provider')
    .addOption(
      new Option('--add-node <host>', 'write the folders of one more machine')
        .argParser(joined)
        .conflicts([...ofNewCluster, 'loadBalancer', 'renew']),
    )
    .addOption(new Option('--renew', "renew the nodes' certificates").conflicts(ofNewCluster))
    .addOption(outputOption(io))
    .addHelpText('after', help)
    .action((flags: Flags) => run(io, flags, command));
}

async function run(io: CommandIo, flags: Flags, command: Command): Promise<void> {
  const {
    out,
    output,
    sharedDirectory: _shared,
    skipChecks: _skip,
    addNode,
    renew,
    nodes,
    repository,
    ...rest
  } = flags;
  if (out === '') throw new UsageError('--out is empty: name a directory');
  const context = makeContext(io, output);
  const actions = await import('./actions.js');
  if (addNode !== undefined) return actions.addNode(context, flags, addNode);
  if (renew) return actions.renewCertificates(context, out, flags.loadBalancer);
  if (nodes === undefined || repository === undefined)
    throw new UsageError('a new cluster needs --nodes and --repository', helpHint(command));
  return actions.createCluster(context, flags, { ...rest, nodes, repository });
}
