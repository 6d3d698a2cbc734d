/** Sets up a new cluster, adds a node, or renews certificates. Each checks all that it can before it writes. */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { advertisedLinkAddress, isListed, nodesMax } from '../../server/config/index.js';
import type { CommandContext } from '../common/context.js';
import { UsageError } from '../common/failure.js';
import { hostsIn, issueCertificate, newAuthority, newKey, type Authority } from './authority.js';
import {
  checkBucket,
  checkHosts,
  checkIssuer,
  isBucket,
  readSecrets,
  requireUsableDirectory,
  warningsOfCredentials,
} from './checks.js';
import {
  agentConfiguration,
  clientVariables,
  joinerConfiguration,
  joinerConsoleUrls,
  joinerFiles,
  nodeConfiguration,
  serviceFiles,
  tokenFiles,
} from './contents.js';
import type { Plan } from './contents.js';
import { folderOf, SetupDirectory, type Files } from './directory.js';
import { addressOf, parseEndpoint, parseFounders, parseLoadBalancer, requireFit, requireOwnName } from './hosts.js';
import type { Machine } from './hosts.js';
import { chooseSizing, endpointsOn, nodesOn, nodesPerMachine, savedSizing, serviceNameOf } from './layout.js';
import type { ClusterOptions, RunOptions, SavedOptions } from './options.js';
import {
  admitCommand,
  asAdministrator,
  firstSteps,
  installCommand,
  registerStep,
  startStep,
  step,
  writeReport,
} from './report.js';

export async function createCluster(context: CommandContext, run: RunOptions, options: ClusterOptions): Promise<void> {
  const directory = new SetupDirectory(run.out);
  const machines = parseFounders(options.nodes, options.inPlace === true);
  const nodes = nodesOn(options, machines);
  const saved = (await directory.isEmpty()) ? undefined : await directory.savedOptions();
  const sizing = saved === undefined ? chooseSizing(options, nodes.length) : savedSizing(saved);
  const balancer = parseLoadBalancer(options.loadBalancer, machines);
  const plan: Plan = { directory, options, machines, nodes, sizing, balancer };
  const secrets = await readSecrets(options);
  const folders = foldersOf(plan, secrets);
  requireUsableDirectory(plan, run.sharedDirectory === true);
  if (saved !== undefined) requireSameOptions(run.out, saved, options);
  const missing = [...folders].filter(([name]) => !directory.has(name));
  const kept = [...folders.keys()].filter((name) => directory.has(name)).map((name) => directory.pathOf(name));

  const warnings = [...warningsOf(plan), ...warningsOfCredentials(secrets['credentials.env'])];
  if (!run.skipChecks && kept.length === 0) {
    warnings.push(...(await checkHosts([...machines, ...(balancer ? [balancer] : [])])));
    warnings.push(...(await checkIssuer(context, options.oidcIssuer)));
    warnings.push(...(await checkBucket(context, options.repository, secrets['credentials.env'])));
  }
  for (const [name, makeFiles] of missing) await directory.create(name, await makeFiles());
  const written = missing.map(([name]) => directory.pathOf(name));
  await writeReport(context, { written, kept, warnings, steps: firstSteps(plan), sizing });
}

/**
 * Validates the plan, and returns a function for each folder that makes its files. The folder `admin` is first, and
 * the others read the CA and the tokens from it, so the folders of two runs fit together.
 */
function foldersOf(plan: Plan, secrets: Files): Map<string, () => Promise<Files>> {
  const { directory, options, nodes, sizing, balancer } = plan;
  const folders = new Map<string, () => Promise<Files>>();
  const tokens = tokenFiles(options);
  folders.set('admin', async () => {
    const { key, certificate } = await newAuthority();
    const saved = `${JSON.stringify({ ...options, sizing }, null, 2)}\n`;
    return { ...tokens, 'ca.key': key, 'ca.pem': certificate, 'env.sh': clientVariables(plan), 'setup.json': saved };
  });
  for (const machine of nodes) {
    const configuration = nodeConfiguration(plan, machine);
    folders.set(folderOf(machine), async () => ({
      ...secrets,
      ...(await serviceFiles(options, machine)),
      ...(await identityFiles(await directory.authority(), machine, balancer ? [balancer.host] : [])),
      'logboom.yaml': configuration,
      'ca.pem': await directory.read('admin', 'ca.pem'),
      'tokens.yaml': await directory.read('admin', 'tokens.yaml'),
    }));
  }
  return folders.set('agent', async () => ({
    ...(await serviceFiles(options)),
    'agent.yaml': agentConfiguration(plan),
    'ca.pem': await directory.read('admin', 'ca.pem'),
    'agent.token': await directory.read('admin', 'agent.token'),
  }));
}

async function identityFiles(authority: Authority, { id, host }: Machine, shared: readonly string[]): Promise<Files> {
  const key = newKey();
  return { 'node.key': key, 'node.pem': await issueCertificate(authority, id, key, [host, ...shared]) };
}

function requireSameOptions(out: string, { sizing: _sizing, ...saved }: SavedOptions, given: ClusterOptions): void {
  const flags = (Object.keys({ ...saved, ...given }) as (keyof ClusterOptions)[])
    .filter((key) => !isDeepStrictEqual(saved[key], given[key]))
    .map((key) => `--${key.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`);
  if (flags.length > 0)
    throw new UsageError(
      `${out} has a cluster that was set up with another ${flags.join(', ')}; nothing was changed`,
      "To change that cluster, edit each node's logboom.yaml, or use --add-node. For a new one, give another --out.",
    );
}

function warningsOf({ machines: { length }, options }: Plan): string[] {
  const warnings: string[] = [];
  if (length === 1)
    warnings.push('a single node has no failover, and a lost disk loses what is newer than its snapshots');
  if (!options.alertmanager && !options.webhook)
    warnings.push(
      'alerts show in the console and notify nobody, unless you give --alertmanager or --webhook, or set alerts.receivers',
    );
  return warnings;
}

const lastIdOf = (options: ClusterOptions, nodes: readonly Machine[]): number =>
  Math.max(options.nodes.split(',').length * nodesPerMachine(options), ...nodes.map(({ id }) => id));

export async function addNode(context: CommandContext, run: RunOptions, address: string): Promise<void> {
  if (address.includes(',')) throw new UsageError('--add-node takes one node: run the command once for each');
  const endpoint = parseEndpoint('--add-node', address);
  const directory = new SetupDirectory(run.out);
  const options = await directory.savedOptions();
  const nodes = await directory.nodes();
  const [model] = nodes;
  const added: Machine[] = [];
  const own = endpointsOn(options, endpoint).map((each): Machine => {
    const existing = nodes.find((node) => addressOf(node) === addressOf(each));
    if (existing === undefined) added.push({ id: lastIdOf(options, nodes) + added.length + 1, ...each });
    return existing ?? (added.at(-1) as Machine);
  });
  const pathOf = (node: Machine): string => directory.pathOf(folderOf(node));
  const kept = own.filter((node) => !added.includes(node));
  const urls = own.flatMap((node) => joinerConsoleUrls(model, node));
  const admission = own.length === 1 ? 'Admit it, once it runs:' : 'Admit them, once they run:';
  const steps = [
    startStep({ directory, options }, own),
    step(admission, asAdministrator(directory), ...own.map(admitCommand)),
    ...(urls.length > 0 ? [registerStep(urls)] : []),
  ];
  if (added.length === 0) {
    const warnings = kept.map(
      (node) =>
        `${addressOf(node)} is node ${node.id} already. If it has lost its disk, admit it with \`logboom cluster replace ${node.id}\` instead`,
    );
    return writeReport(context, { written: [], kept: kept.map(pathOf), warnings, steps });
  }

  if (nodes.length + added.length > nodesMax)
    throw new UsageError(`${run.out} has ${nodes.length} nodes, and a cluster's maximum is ${nodesMax}`);
  const others = nodes.filter((node) => !kept.includes(node));
  for (const node of added) requireFit(node, others, options.inPlace === true);
  const authority = await directory.authority();
  const identity = await readIdentity(directory, model, authority);
  if (identity === undefined)
    throw new UsageError(foreignCertificate(directory, model), 'Set the new node up by hand.');
  const shared = identity.hosts.filter((host) => host !== model.host);
  for (const name of shared) requireOwnName(name, added);
  const peers = others.map(({ configuration }) => advertisedLinkAddress(configuration));
  const warnings = run.skipChecks ? [] : await checkHosts([endpoint]);
  const { repository } = model.configuration.snapshots;
  if (!isBucket(repository) && !options.inPlace)
    warnings.push(`the repository ${repository} is a directory: all nodes must mount one file system there`);
  if (!isListed(model.configuration))
    warnings.push(
      'the first node was set up alone: see "Grow a single node into a cluster" in docs/operate/cluster.md',
    );
  for (const node of added) {
    await directory.create(folderOf(node), {
      ...joinerFiles(await directory.filesOf(folderOf(model)), model, node),
      ...(await identityFiles(authority, node, shared)),
      'logboom.yaml': joinerConfiguration(model, node, peers),
    });
  }
  const written = added.map(pathOf);
  const compare = step(
    `${written.length === 1 ? written[0] : 'Each new folder'} is a copy of ${folderOf(model)}. Add what you changed only on the machines, such as tokens.yaml.`,
  );
  await writeReport(context, {
    written,
    kept: kept.map(pathOf),
    warnings,
    steps: options.inPlace ? steps : [compare, ...steps],
  });
}

/** The keys stay, so a running node changes over by reading one file. */
export async function renewCertificates(context: CommandContext, out: string, loadBalancer?: string): Promise<void> {
  const directory = new SetupDirectory(out);
  const options = await directory.savedOptions();
  const authority = await directory.authority();
  const nodes = await directory.nodes();
  const balancer = parseLoadBalancer(loadBalancer, nodes);
  const renewed = new Map<Machine, string>();
  for (const node of nodes) {
    const identity = await readIdentity(directory, node, authority);
    if (identity === undefined) continue;
    const hosts = [node.host, ...identity.hosts, ...(balancer ? [balancer.host] : [])];
    renewed.set(node, await issueCertificate(authority, node.id, identity.key, hosts));
  }
  for (const [node, certificate] of renewed) await directory.replace(folderOf(node), 'node.pem', certificate);

  const done = [...renewed.keys()];
  const foreign = nodes.filter((node) => !renewed.has(node));
  const fileOf = (node: Machine): string => directory.pathOf(folderOf(node), 'node.pem');
  const folders = Array.from({ length: lastIdOf(options, nodes) }, (_, index) => folderOf({ id: index + 1 }));
  const missing = folders.filter((folder) => !directory.has(folder));
  const commands = options.inPlace ? [] : done.map((node) => installCommand(directory, folderOf(node), node.host));
  await writeReport(context, {
    written: done.map(fileOf),
    kept: foreign.map(fileOf),
    warnings: [
      ...foreign.map((node) => foreignCertificate(directory, node)),
      ...missing.map((folder) => `${directory.pathOf(folder)} is missing, so its certificate is not renewed`),
    ],
    steps: [
      ...(commands.length > 0 ? [step('Install the certificates. No node restarts:', ...commands)] : []),
      ...(balancer ? [step('Name the load balancer in alerts.externalUrl, and for sign-in in oidc.consoleUrls.')] : []),
    ],
  });
}

const foreignCertificate = (directory: SetupDirectory, node: Machine): string =>
  `${directory.pathOf(folderOf(node), 'node.pem')} is from another CA than ${directory.pathOf('admin', 'ca.pem')}`;

/** Returns undefined if the operator has put in a certificate of another CA. An expired one is fine. */
async function readIdentity(
  directory: SetupDirectory,
  node: Machine,
  authority: Authority,
): Promise<{ readonly key: string; readonly hosts: readonly string[] } | undefined> {
  const folder = folderOf(node);
  const certificate = await directory.read(folder, 'node.pem');
  const key = await directory.read(folder, 'node.key');
  try {
    createPrivateKey(key);
    const isOwn = new X509Certificate(certificate).verify(new X509Certificate(authority.certificate).publicKey);
    return isOwn ? { key, hosts: hostsIn(certificate) } : undefined;
  } catch {
    const service = serviceNameOf(await directory.savedOptions(), node);
    throw new UsageError(
      `node.pem or node.key in ${directory.pathOf(folder)} is damaged`,
      `Put both back from your backup, or from /etc/${service} on ${node.host}.`,
    );
  }
}
