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
import { entryProblems, withTokenEntry } from '../../server/auth/tokens-file.js';
import type { TokenEntry } from '../../server/auth/tokens-file.js';
import { loadConfiguration } from '../../server/config/index.js';
import { settings } from '../../server/config/settings.js';
import { UsageError } from '../common/failure.js';
import { folderOf } from './directory.js';
import type { Files, SetupDirectory, WrittenNode } from './directory.js';
import { addressOf } from './hosts.js';
import type { Endpoint, Machine } from './hosts.js';
import type { ClusterOptions } from './options.js';

export interface Plan {
  readonly directory: SetupDirectory;
  readonly options: ClusterOptions;
  readonly machines: readonly Machine[];
  readonly balancer: Endpoint | undefined;
}

export const agentGroup = 'default';

/** JSON is valid YAML, and keeps a value such as "no" or "::1" a string. */
const quote = (value: unknown): string => JSON.stringify(value);

export const shellWord = (text: string): string =>
  /^[\w./:,@=-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`;

const listenHostOf = ({ host }: Endpoint): string => (isLoopback(host) ? host : '::');

const consoleUrlOf = (machine: Machine): string => new URL(`https://${addressOf(machine, 'api')}`).origin;

export const consoleUrls = ({ machines, balancer }: Plan): string[] =>
  balancer ? [new URL(`https://${addressOf(balancer)}`).origin] : machines.map(consoleUrlOf);

/** People sign in at a new node's own address if they do so at the model's, and not only at a load balancer. */
export function joinerConsoleUrls(model: WrittenNode, machine: Machine): string[] {
  const isDirect = model.configuration.oidc.consoleUrls.some((url) => new URL(url).origin === consoleUrlOf(model));
  return isDirect ? [consoleUrlOf(machine)] : [];
}

/** @throws LogboomError CONFIGURATION_INVALID if the node would refuse it */
export function founderConfiguration(plan: Plan, machine: Machine): string {
  const { directory, options, machines } = plan;
  const home = options.inPlace ? path.resolve(directory.pathOf(folderOf(machine))) : '/etc/logboom';
  const file = (name: string): string => quote(`${home}/${name}`);
  const founders = machines.length === 1 ? [] : machines.map((each) => `${each.id}@${addressOf(each, 'peers')}`);
  const signIn = `oidc:
  issuer: ${quote(options.oidcIssuer)}
  clientId: ${quote(options.oidcClientId)}
  scopes: ${quote(options.oidcScopes ?? settings.oidc.scopes.default)}
  groupsClaim: ${quote(options.oidcGroupsClaim ?? settings.oidc.groupsClaim.default)}
  consoleUrls: ${quote(consoleUrls(plan))}
${options.oidcClientSecretFile === undefined ? '' : `  clientSecretFile: ${file('oidc.secret')}\n`}`;
  return validated(`# \`logboom server --help\` and docs/reference/configuration.md describe all settings.
nodeId: ${machine.id}
advertisedAddresses: ${quote([addressOf(machine)])}
host: ${quote(listenHostOf(machine))}
port: ${machine.port}
dataDir: ${options.inPlace ? file('data') : '/var/lib/logboom/data'}
# This cannot change after the first start.
partitions: ${options.partitions ?? settings.partitions.default}
cluster:
  nodes: ${quote(founders)}
  linkCertificateFile: ${file('node.pem')}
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
alerts:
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
  const document = parseDocument(model.text.replaceAll(home, () => newHome));
  for (const key of ['nodeName', 'zone', 'cluster.nodes', 'cluster.linkHost', 'kafka.advertisedAddress'])
    for (const keys of [[key], key.split('.')]) if (document.hasIn(keys)) document.deleteIn(keys);
  document.set('nodeId', machine.id);
  document.set('advertisedAddresses', [addressOf(machine)]);
  document.set('port', machine.port);
  for (const key of ['host', 'httpHost'] as const)
    if (model.configuration[key] === model.host) document.set(key, machine.host);
  document.setIn(['cluster', 'join'], peers);
  const urls = joinerConsoleUrls(model, machine);
  if (urls.length > 0) document.setIn(['oidc', 'consoleUrls'], [...model.configuration.oidc.consoleUrls, ...urls]);
  return validated(document.toString({ lineWidth: 0 }));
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

export async function serviceFiles({ inPlace }: ClusterOptions, unit: string): Promise<Files> {
  const read = (name: string): Promise<Buffer> => readFile(packageFile(`deploy/systemd/${name}`));
  return inPlace ? {} : { [unit]: await read(unit), 'install.sh': await read('install.sh') };
}
