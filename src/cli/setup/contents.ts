/** The text of the configurations, the tokens file and the other files. */
import { readFile } from 'node:fs/promises';
import path from 'node:path';
import { parseDocument } from 'yaml';
import { isLoopback } from '../../lib/base/address.js';
import { agentLogTopic, ledgerTopic } from '../../lib/base/shards.js';
import { formatDurationMs } from '../../lib/base/units.js';
import { packageFile } from '../../lib/platform/package-files.js';
import { clusterPermissions, streamPermissions } from '../../server/auth/permissions.js';
import { digestOf, newToken } from '../../server/auth/token-table.js';
import { entryProblems, withTokenEntry, type TokenEntry } from '../../server/auth/tokens-file.js';
import { loadConfiguration, settings } from '../../server/config/index.js';
import { UsageError } from '../common/failure.js';
import { folderOf, type Files, type SetupDirectory, type WrittenNode } from './directory.js';
import { addressOf, type Endpoint, type Machine } from './hosts.js';
import { nodesPerMachine, serviceNameOf } from './layout.js';
import type { ClusterOptions, Sizing } from './options.js';

export interface Plan {
  readonly directory: SetupDirectory;
  readonly options: ClusterOptions;
  /** The first node of each machine. These form the cluster. */
  readonly machines: readonly Machine[];
  /** All nodes, including those that join. */
  readonly nodes: readonly Machine[];
  readonly sizing: Sizing;
  readonly balancer: Endpoint | undefined;
}

export const agentGroup = 'default';

/** JSON is valid YAML, and keeps a value such as "no" or "::1" a string. */
const quote = (value: unknown): string => JSON.stringify(value);

export const shellWord = (text: string): string =>
  /^[\w./:,@=-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`;

const listenHostOf = ({ host }: Endpoint): string => (isLoopback(host) ? host : '::');

const consoleUrlOf = (machine: Machine): string => new URL(`https://${addressOf(machine, 'api')}`).origin;

export const consoleUrls = ({ nodes, balancer }: Plan): string[] =>
  balancer ? [new URL(`https://${addressOf(balancer)}`).origin] : nodes.map(consoleUrlOf);

/** People sign in at a new node's own address if they do so at the model's, and not only at a load balancer. */
export function joinerConsoleUrls(model: WrittenNode, machine: Machine): string[] {
  const isDirect = model.configuration.oidc.consoleUrls.some((url) => new URL(url).origin === consoleUrlOf(model));
  return isDirect ? [consoleUrlOf(machine)] : [];
}

/** @throws LogboomError CONFIGURATION_INVALID if the node would refuse it */
export function nodeConfiguration(plan: Plan, machine: Machine): string {
  const { directory, options, machines, sizing } = plan;
  const service = serviceNameOf(options, machine);
  const home = options.inPlace ? path.resolve(directory.pathOf(folderOf(machine))) : `/etc/${service}`;
  const file = (name: string): string => quote(`${home}/${name}`);
  const founders = machines.length === 1 ? [] : machines.map((each) => `${each.id}@${addressOf(each, 'peers')}`);
  const members = machines.some(({ id }) => id === machine.id)
    ? `nodes: ${quote(founders)}`
    : `join: ${quote(machines.map((each) => addressOf(each, 'peers')))}`;
  const isShared = machine.zone !== undefined;
  const sharing = `zone: ${quote(machine.zone)}\nnodesOnMachine: ${nodesPerMachine(options)}\n`;
  const growth = `  # A busy topic grows by itself, up to this many shards.\n  maxShards: ${sizing.maxShards}\n`;
  const signIn = `oidc:
  issuer: ${quote(options.oidcIssuer)}
  clientId: ${quote(options.oidcClientId)}
  scopes: ${quote(options.oidcScopes ?? settings.oidc.scopes.default)}
${options.oidcParameters === undefined ? '' : `  parameters: ${quote(options.oidcParameters)}\n`}  groupsClaim: ${quote(options.oidcGroupsClaim ?? settings.oidc.groupsClaim.default)}
  consoleUrls: ${quote(consoleUrls(plan))}
${options.oidcClientSecretFile === undefined ? '' : `  clientSecretFile: ${file('oidc.secret')}\n`}`;
  return validated(`# \`logboom server --help\` and docs/reference/configuration.md describe all settings.
nodeId: ${machine.id}
advertisedAddresses: ${quote([addressOf(machine)])}
host: ${quote(listenHostOf(machine))}
port: ${machine.port}
dataDir: ${options.inPlace ? file('data') : `/var/lib/${service}/data`}
${isShared ? sharing : ''}# This cannot change after the first start.
partitions: ${sizing.partitions}
cluster:
  ${members}
${isShared ? '  strictZones: true\n' : ''}  linkCertificateFile: ${file('node.pem')}
  linkKeyFile: ${file('node.key')}
  linkCaFile: ${file('ca.pem')}
tls:
  certificateFile: ${file('node.pem')}
  keyFile: ${file('node.key')}
  nodeCaFile: ${file('ca.pem')}
security:
  tokensFile: ${file('tokens.yaml')}
  # Metrics and health, on httpHost, have neither TLS nor tokens.
  allowInsecureListen: [http]
httpHost: ${quote(listenHostOf(machine))}
# This serves the console, the HTTP API and senders over HTTP.
api: { enabled: true }
elasticsearch: { enabled: true }
hec: { enabled: true }
otlp: { grpc: true }
kafka: { enabled: true }
postgres: { enabled: true }
snapshots:
  repository: ${quote(options.repository)}
newTopics:
  # Agents and other senders create the topics that they may append to.
  right: append
  retentionAgeMs: ${formatDurationMs(options.retention)}
  # Topics that are created by hand get it too, unless their creator names a retention.
  retentionForAll: true
${sizing.maxShards > 0 ? growth : ''}alerts:
  alertmanagerUrls: ${quote(options.alertmanager ?? [])}
  webhookUrls: ${quote(options.webhook ?? [])}
  externalUrl: ${quote(consoleUrls(plan)[0])}
${options.oidcIssuer === undefined ? '' : signIn}`);
}

/** A new node gets the model's configuration with the operator's edits, except what belongs to one machine. */
export function joinerConfiguration(model: WrittenNode, machine: Machine, peers: readonly string[]): string {
  const home = path.dirname(model.configuration.cluster.linkKeyFile);
  const isInPlace = path.basename(home) === folderOf(model);
  const newHome = isInPlace ? path.join(home, '..', folderOf(machine)) : home;
  const document = parseDocument(renamed(model.text, model, machine).replaceAll(home, () => newHome));
  for (const key of ['nodeName', 'zone', 'cluster.nodes', 'cluster.linkHost', 'kafka.advertisedAddress'])
    for (const keys of [[key], key.split('.')]) if (document.hasIn(keys)) document.deleteIn(keys);
  document.set('nodeId', machine.id);
  if (machine.zone !== undefined) document.set('zone', machine.zone);
  document.set('advertisedAddresses', [addressOf(machine)]);
  document.set('port', machine.port);
  for (const key of ['host', 'httpHost'] as const)
    if (model.configuration[key] === model.host) document.set(key, machine.host);
  document.setIn(['cluster', 'join'], peers);
  const urls = joinerConsoleUrls(model, machine);
  if (urls.length > 0) document.setIn(['oidc', 'consoleUrls'], [...model.configuration.oidc.consoleUrls, ...urls]);
  return validated(document.toString({ lineWidth: 0 }));
}

/** Turns the model's unit and directories into the new node's. They have a number only where nodes share a machine. */
function renamed(text: string, model: Machine, machine: Machine): string {
  if (machine.zone === undefined) return text;
  const name = new RegExp(`(^|/etc/|/var/lib/|StateDirectory=)logboom-${model.id}\\b`, 'g');
  return text.replaceAll(name, `$1logboom-${machine.id}`);
}

/** Returns the files of the model's folder, with its unit made over for the new node. */
export function joinerFiles(files: Files, model: Machine, machine: Machine): Files {
  return Object.fromEntries(
    Object.entries(files).map(([name, content]) =>
      name.endsWith('.service')
        ? [renamed(name, model, machine), renamed(content.toString(), model, machine)]
        : [name, content],
    ),
  );
}

function validated(text: string): string {
  loadConfiguration({ file: { path: 'cluster setup', text } });
  return text;
}

export function agentConfiguration({ options, machines }: Plan): string {
  return `# docs/send/agent.md describes all settings.
address: ${quote(machines.map((machine) => addressOf(machine)))}
tls: { caFile: ca.pem }
tokenFile: agent.token
stateDir: ${options.inPlace ? 'state' : '/var/lib/logboom-agent'}
# The agent runs the pipelines that \`logboom pipeline apply\` gives this group, if they read only the allowed paths.
group: ${agentGroup}
allowedPaths: [/var/log, /run/log/journal]
# These pipelines run on this machine alone.
pipelines: []
`;
}

export function tokenFiles({ agentTopics }: ClusterOptions): Files {
  const adminToken = newToken();
  const agentToken = newToken();
  const admin: TokenEntry = {
    name: 'admin',
    sha256: digestOf(adminToken).toString('hex'),
    expiresUnixMs: undefined,
    grants: [{ streams: ['*'], rights: streamPermissions }],
    cluster: clusterPermissions,
  };
  const topics = agentTopics.split(',').map((topic) => topic.trim());
  const agent: TokenEntry = {
    name: 'agent',
    sha256: digestOf(agentToken).toString('hex'),
    expiresUnixMs: undefined,
    grants: [{ streams: [...topics, ledgerTopic, agentLogTopic], rights: ['append'] }],
    cluster: [],
    agentGroups: ['*'],
  };
  const problems = entryProblems(agent);
  if (problems.length > 0) throw new UsageError(`--agent-topics: ${problems.join('; ')}`);
  return {
    'admin.token': `${adminToken}\n`,
    'agent.token': `${agentToken}\n`,
    'tokens.yaml': [admin, agent].reduce((text, entry) => withTokenEntry('tokens.yaml', text, entry), ''),
  };
}

export function clientVariables({ directory, machines }: Plan): string {
  const file = (name: string): string => shellWord(path.resolve(directory.pathOf('admin', name)));
  return `# A shell that has read this file with \`.\` runs logboom as the administrator.
export LOGBOOM_ADDRESS=${shellWord(machines.map((machine) => addressOf(machine)).join(','))}
export LOGBOOM_TLS_CA=${file('ca.pem')}
export LOGBOOM_TOKEN_FILE=${file('admin.token')}
unset LOGBOOM_TOKEN
`;
}

const readSystemdFile = (name: string): Promise<string> => readFile(packageFile(`deploy/systemd/${name}`), 'utf8');

/** Returns the unit and the installer of a node, or without one, of an agent. */
export async function serviceFiles(options: ClusterOptions, node?: Machine): Promise<Files> {
  if (options.inPlace) return {};
  const installer = { 'install.sh': await readSystemdFile('install.sh') };
  if (node === undefined)
    return { ...installer, 'logboom-agent.service': await readSystemdFile('logboom-agent.service') };
  const name = serviceNameOf(options, node);
  const limit = node.zone === undefined ? '' : `MemoryMax=${Math.floor(100 / nodesPerMachine(options))}%\n`;
  const unit = (await readSystemdFile('logboom.service'))
    .replaceAll('/etc/logboom/', `/etc/${name}/`)
    .replace('StateDirectory=logboom\n', `${limit}StateDirectory=${name}\n`);
  return { ...installer, [`${name}.service`]: unit };
}
