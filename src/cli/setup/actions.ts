/** Sets up a new cluster, adds a node, or renews certificates. Each checks all that it can before it writes. */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { advertisedLinkAddress, isListed, nodesMax } from '../../server/config/index.js';
import type { CommandContext } from '../common/context.js';
import { UsageError } from '../common/failure.js';
import { hostsIn, issueCertificate, newAuthority, newKey } from './authority.js';
import type { Authority } from './authority.js';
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
  founderConfiguration,
  joinerConfiguration,
  joinerConsoleUrls,
  serviceFiles,
  tokenFiles,
} from './contents.js';
import type { Plan } from './contents.js';
import { folderOf, SetupDirectory } from './directory.js';
import type { Files } from './directory.js';
import { addressOf, parseEndpoint, parseFounders, parseLoadBalancer, requireFit, requireOwnName } from './hosts.js';
import type { Machine } from './hosts.js';
import type { ClusterOptions, RunOptions } from './options.js';
import { asAdministrator, firstSteps, installCommand, registerStep, startStep, step, writeReport } from './report.js';

export async function createCluster(context: CommandContext, run: RunOptions, options: ClusterOptions): Promise<void> {
  const directory = new SetupDirectory(run.out);
  const machines = parseFounders(options.nodes, options.inPlace === true);
  const plan: Plan = { directory, options, machines, balancer: parseLoadBalancer(options.loadBalancer, machines) };
  const secrets = await readSecrets(options);
  const folders = foldersOf(plan, secrets);
  requireUsableDirectory(plan, run.sharedDirectory === true);
  if (!(await directory.isEmpty())) requireSameOptions(run.out, await directory.savedOptions(), options);
  const missing = [...folders].filter(([name]) => !directory.has(name));
  const kept = [...folders.keys()].filter((name) => directory.has(name)).map((name) => directory.pathOf(name));

  const warnings = [...warningsOf(plan), ...warningsOfCredentials(secrets['credentials.env'])];
  if (!run.skipChecks && kept.length === 0) {
    warnings.push(...(await checkHosts([...machines, ...(plan.balancer ? [plan.balancer] : [])])));
    warnings.push(...(await checkIssuer(context, options.oidcIssuer)));
    warnings.push(...(await checkBucket(context, options.repository, secrets['credentials.env'])));
  }
  for (const [name, makeFiles] of missing) await directory.create(name, await makeFiles());
  const written = missing.map(([name]) => directory.pathOf(name));
  await writeReport(context, { written, kept, warnings, steps: firstSteps(plan) });
}

/**
 * Validates the plan, and returns a function for each folder that makes its files. The folder `admin` is first, and
 * the others read the CA and the tokens from it, so the folders of two runs fit together.
 */
function foldersOf(plan: Plan, secrets: Files): Map<string, () => Promise<Files>> {
  const { directory, options, machines, balancer } = plan;
  const folders = new Map<string, () => Promise<Files>>();
  const tokens = tokenFiles(options);
  folders.set('admin', async () => {
    const { key, certificate } = await newAuthority();
    const saved = `${JSON.stringify(options, null, 2)}\n`;
    return { ...tokens, 'ca.key': key, 'ca.pem': certificate, 'env.sh': clientVariables(plan), 'setup.json': saved };
  });
  for (const machine of machines) {
    const configuration = founderConfiguration(plan, machine);
    folders.set(folderOf(machine), async () => ({
      ...secrets,
      ...(await serviceFiles(options, 'logboom.service')),
      ...(await identityFiles(await directory.authority(), machine, balancer ? [balancer.host] : [])),
      'logboom.yaml': configuration,
      'ca.pem': await directory.read('admin', 'ca.pem'),
      'tokens.yaml': await directory.read('admin', 'tokens.yaml'),
    }));
  }
  return folders.set('agent', async () => ({
    ...(await serviceFiles(options, 'logboom-agent.service')),
    'agent.yaml': agentConfiguration(plan),
    'ca.pem': await directory.read('admin', 'ca.pem'),
    'agent.token': await directory.read('admin', 'agent.token'),
  }));
}

async function identityFiles(authority: Authority, { id, host }: Machine, shared: readonly string[]): Promise<Files> {
  const key = newKey();
  return { 'node.key': key, 'node.pem': await issueCertificate(authority, id, key, [host, ...shared]) };
}

function requireSameOptions(out: string, saved: ClusterOptions, given: ClusterOptions): void {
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
    warnings.push('without --alertmanager or --webhook, alerts show in the console and notify nobody');
  return warnings;
}

const lastIdOf = (options: ClusterOptions, nodes: readonly Machine[]): number =>
  Math.max(options.nodes.split(',').length, ...nodes.map(({ id }) => id));

export async function addNode(context: CommandContext, run: RunOptions, address: string): Promise<void> {
  if (address.includes(',')) throw new UsageError('--add-node takes one node: run the command once for each');
  const endpoint = parseEndpoint('--add-node', address);
  const directory = new SetupDirectory(run.out);
  const options = await directory.savedOptions();
  const nodes = await directory.nodes();
  const [model] = nodes;
  const existing = nodes.find((node) => addressOf(node) === addressOf(endpoint));
  const machine = existing ?? { id: lastIdOf(options, nodes) + 1, ...endpoint };
  const folder = directory.pathOf(folderOf(machine));
  const urls = joinerConsoleUrls(model, machine);
  const steps = [
    startStep({ directory, options }, [machine]),
    step('Admit it, once it runs:', asAdministrator(directory), `logboom cluster add ${machine.id}`),
    ...(urls.length > 0 ? [registerStep(urls)] : []),
  ];
  if (existing) {
    const warnings = [
      `${addressOf(existing)} is node ${existing.id} already. If it has lost its disk, admit it with \`logboom cluster replace ${existing.id}\` instead`,
    ];
    return writeReport(context, { written: [], kept: [folder], warnings, steps });
  }

  if (nodes.length >= nodesMax) throw new UsageError(`${run.out} has ${nodesMax} nodes, which is a cluster's maximum`);
  requireFit(machine, nodes, options.inPlace === true);
  const authority = await directory.authority();
  const identity = await readIdentity(directory, model, authority);
  if (identity === undefined)
    throw new UsageError(foreignCertificate(directory, model), 'Set the new node up by hand.');
  const shared = identity.hosts.filter((host) => host !== model.host);
  for (const name of shared) requireOwnName(name, [machine]);
  const peers = nodes.map(({ configuration }) => advertisedLinkAddress(configuration));
  const warnings = run.skipChecks ? [] : await checkHosts([machine]);
  const { repository } = model.configuration.snapshots;
  if (!isBucket(repository) && !options.inPlace)
    warnings.push(`the repository ${repository} is a directory: all nodes must mount one file system there`);
  if (!isListed(model.configuration))
    warnings.push(
      'the first node was set up alone: see "Grow a single node into a cluster" in docs/operate/cluster.md',
    );
  await directory.create(folderOf(machine), {
    ...(await directory.filesOf(folderOf(model))),
    ...(await identityFiles(authority, machine, shared)),
    'logboom.yaml': joinerConfiguration(model, machine, peers),
  });
  const compare = step(
    `${folder} is a copy of ${folderOf(model)}. Add what you changed only on the machines, such as tokens.yaml.`,
  );
  await writeReport(context, {
    written: [folder],
    kept: [],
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
    throw new UsageError(
      `node.pem or node.key in ${directory.pathOf(folder)} is damaged`,
      `Put both back from your backup, or from /etc/logboom on ${node.host}.`,
    );
  }
}
