/** Tells the user what was written, and which steps remain. */
import path from 'node:path';
import { toJsonLine, type CommandContext } from '../common/context.js';
import { plural } from '../common/format.js';
import { isBucket } from './checks.js';
import { agentGroup, consoleUrls, shellWord, type Plan } from './contents.js';
import { folderOf, type SetupDirectory } from './directory.js';
import { addressOf, portOffsets, type Machine } from './hosts.js';
import type { Sizing } from './options.js';

export interface Step {
  readonly what: string;
  readonly commands: readonly string[];
}

export interface Report {
  readonly written: readonly string[];
  readonly kept: readonly string[];
  readonly warnings: readonly string[];
  readonly steps: readonly Step[];
  readonly sizing?: Sizing;
}

export const step = (what: string, ...commands: readonly string[]): Step => ({ what, commands });

export async function writeReport(context: CommandContext, report: Report): Promise<void> {
  if (context.format === 'json') return context.output.write(toJsonLine(report));
  const { written, kept, warnings, steps, sizing } = report;
  const lines = [
    ...written.map((name) => `wrote ${name}`),
    ...kept.map((name) => `kept ${name} as it is`),
    ...(sizing === undefined ? [] : [sizingText(sizing)]),
    ...steps.flatMap(({ what, commands }, index) => [
      `\n${index + 1}. ${what}`,
      ...commands.map((command) => `     ${command}`),
    ]),
  ];
  await context.output.write(`${lines.join('\n')}\n`);
  for (const warning of warnings) context.note(`warning: ${warning}`);
}

function sizingText({ partitions, maxShards }: Sizing): string {
  const growth =
    maxShards > 1 ? ` A busy topic grows by itself, to at most ${maxShards} shards (newTopics.maxShards).` : '';
  return `\nThe cluster has ${plural(partitions, 'partition')}, a number that cannot change later, and can spread its leaders over as many nodes.${growth}`;
}

export const installCommand = (directory: SetupDirectory, folder: string, host: string): string =>
  `sh ${shellWord(directory.pathOf(folder, 'install.sh'))} --ssh ${host}`;

/** The command names the token, because the administrator's token in the shell's environment would win over the agent's file. */
function agentCommand(directory: Plan['directory']): string {
  const file = (name: string): string => shellWord(directory.pathOf('agent', name));
  return `logboom agent --config ${file('agent.yaml')} --token-file ${file('agent.token')} &`;
}

export function startStep(
  { directory, options }: Pick<Plan, 'directory' | 'options'>,
  nodes: readonly Machine[],
): Step {
  const which = nodes.length === 1 ? 'the node' : 'each node';
  if (!options.inPlace)
    return step(
      `Install Node.js and the package on ${which}, and then its folder:`,
      ...nodes.map((node) => installCommand(directory, folderOf(node), node.host)),
    );
  const files = nodes.map((node) => shellWord(directory.pathOf(folderOf(node), 'logboom.yaml')));
  return step(`Start ${which}:`, ...files.map((file) => `logboom server --config ${file} &`));
}

export const asAdministrator = (directory: SetupDirectory): string =>
  `. ${shellWord(path.resolve(directory.pathOf('admin', 'env.sh')))}`;

export const admitCommand = ({ id }: Machine): string => `logboom cluster add ${id}`;

function preparations({ options, nodes }: Plan): Step[] {
  const { repository, inPlace, credentialsFile } = options;
  if (inPlace && credentialsFile !== undefined)
    return [
      step(`Export the variables of ${credentialsFile} in this shell, because only systemd reads credentials.env.`),
    ];
  if (inPlace) return isBucket(repository) ? [step("Export the bucket's credentials in this shell.")] : [];
  const ports = (...listeners: readonly (keyof typeof portOffsets)[]): string =>
    [...new Set(nodes.flatMap(({ port }) => listeners.map((name) => port + portOffsets[name])))].join(', ');
  const firewall = step(
    `Open the ports ${ports('grpc', 'peers')} between the nodes, and ${ports('grpc', 'api', 'kafka', 'postgres')} for clients.`,
  );
  if (!isBucket(repository))
    return [firewall, step(`Create the user logboom with one uid on all nodes, and let it write to ${repository}.`)];
  if (credentialsFile !== undefined) return [firewall];
  return [
    firewall,
    step("Unless the machines have a role for the bucket, put a credentials.env into each node's folder."),
  ];
}

export const registerStep = (urls: readonly string[]): Step =>
  step(`Register at the provider as redirect URI: ${urls.map((url) => `${url}/v1/sign-in/callback`).join(' ')}`);

export function firstSteps(plan: Plan): Step[] {
  const { directory, options, machines, nodes } = plan;
  const joiners = nodes.slice(machines.length);
  const urls = consoleUrls(plan);
  const signIn = [
    registerStep(urls),
    step(
      "Give one of the provider's groups its rights:",
      "logboom role set readers --group GROUP --grant 'read:web-*'",
    ),
  ];
  return [
    ...preparations(plan),
    startStep(plan, nodes),
    step(
      'The nodes answer some seconds after the last has started. Then check the cluster and its repository:',
      asAdministrator(directory),
      'logboom cluster status',
      'logboom snapshot create --all',
    ),
    ...(joiners.length > 0 ? [step("Admit each machine's further nodes:", ...joiners.map(admitCommand))] : []),
    step(
      `Start agents, and give their group "${agentGroup}" work with \`logboom pipeline apply\`:`,
      options.inPlace ? agentCommand(directory) : installCommand(directory, 'agent', 'HOST'),
    ),
    ...(options.oidcIssuer === undefined ? [] : signIn),
    step(
      `Open the console at ${urls[0]}. Give colleagues' browsers a load balancer with its own certificate: if they trust ${directory.pathOf('admin', 'ca.pem')}, whoever has ca.key can pose as any website.`,
    ),
    step(
      `Let only Prometheus reach the metrics, which need no token: ${nodes.map((each) => addressOf(each, 'metrics')).join(', ')}.`,
    ),
    step(
      `Back up ${directory.pathOf()} as a secret. Renew the certificates within two years:`,
      `logboom cluster setup --out ${shellWord(directory.pathOf())} --renew`,
    ),
  ];
}
