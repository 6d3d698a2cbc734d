/** Finds settings that are valid individually, but contradict each other. */
import path from 'node:path';
import { formatAddress, isEverywhere, isLoopback, withoutBrackets } from '../../lib/base/address.js';
import { messageOf } from '../../lib/base/errors.js';
import { dayMs, formatExactBytes } from '../../lib/base/units.js';
import { localLimitNames } from '../../lib/base/topic-settings.js';
import { metadataLimits } from '../../core/metadata/index.js';
import { parseObjectStoreLocation } from '../../core/object-store/index.js';
import { filesInTotalMin } from '../../lib/own-logs/limits.js';
import { listenerViolations, portMax, type Violation } from './listener-validation.js';
import { settings, type Configuration } from './settings.js';
import { isHttpUrl } from './named-receivers.js';

/**
 * The space that an entry of the log takes besides the batch's own bytes: command header, frame header, padding, commit
 * group.
 */
export const entryOverheadBytes = 64 * 1024;

const quantityRules: readonly {
  readonly smaller: readonly [string, (configuration: Configuration) => number];
  readonly larger: readonly [string, (configuration: Configuration) => number];
  readonly slackBytes?: number;
  /** `smaller` must fit into `larger` divided by this. */
  readonly share?: number;
  readonly because: string;
}[] = [
  {
    smaller: ['limits.recordBytes', (c) => c.limits.recordBytes],
    larger: ['limits.batchBytes', (c) => c.limits.batchBytes],
    because: 'the largest record must fit into a batch',
  },
  {
    smaller: ['limits.attributeBytesPerRecord', (c) => c.limits.attributeBytesPerRecord],
    larger: ['limits.recordBytes', (c) => c.limits.recordBytes],
    because: 'attributes are part of the record',
  },
  {
    smaller: ['limits.batchBytes', (c) => c.limits.batchBytes],
    larger: ['wal.segmentBytes', (c) => c.wal.segmentBytes],
    share: 2,
    slackBytes: entryOverheadBytes,
    because: 'the largest batch must fit into half of a segment',
  },
  {
    smaller: ['wal.segmentBytes', (c) => c.wal.segmentBytes],
    larger: ['wal.targetBytes', (c) => c.wal.targetBytes],
    because: 'the write-ahead log always has a whole segment',
  },
  {
    smaller: ['limits.batchBytes', (c) => c.limits.batchBytes],
    larger: ['append.sessionInFlightBytes', (c) => c.append.sessionInFlightBytes],
    because: 'the largest batch must be allowed in flight',
  },
  {
    smaller: ['append.sessionInFlightBytes', (c) => c.append.sessionInFlightBytes],
    larger: ['append.inFlightBytes', (c) => c.append.inFlightBytes],
    because: 'one session must not be allowed more than the node',
  },
  {
    smaller: ['append.sessionInFlightItems', (c) => c.append.sessionInFlightItems],
    larger: ['append.inFlightItems', (c) => c.append.inFlightItems],
    because: 'one session must not be allowed more than the node',
  },
  {
    smaller: ['stateStore.flushBytes', (c) => c.stateStore.flushBytes],
    larger: ['stateStore.dirtyBudgetBytes', (c) => c.stateStore.dirtyBudgetBytes],
    because: 'a single store must be able to reach its threshold within the budget',
  },
  {
    smaller: ['log.fileBytes', (c) => c.log.fileBytes],
    larger: ['log.totalBytes', (c) => c.log.totalBytes],
    share: filesInTotalMin,
    because: 'it must hold three files: the current one, its compressed copy and a rotated one',
  },
];

/** Returns all contradictions, which are none for a consistent configuration. */
export function findViolations(configuration: Configuration): Violation[] {
  const found: Violation[] = [];
  for (const { smaller, larger, slackBytes = 0, share = 1, because } of quantityRules) {
    const [smallerKey, smallerOf] = smaller;
    const [largerKey, largerOf] = larger;
    const least = smallerOf(configuration) + slackBytes;
    const given = largerOf(configuration);
    if (least <= given / share) continue;
    const format = largerKey.endsWith('Bytes') ? formatExactBytes : String;
    const slack = slackBytes === 0 ? '' : ` plus ${formatExactBytes(slackBytes)} of overhead`;
    found.push({
      keys: [smallerKey, largerKey],
      message: `${largerKey} (${format(given)}) is too small for ${smallerKey} (${format(smallerOf(configuration))})${slack}: ${because}`,
    });
  }
  return [
    ...found,
    ...listenViolations(configuration),
    ...incompleteFiles(configuration),
    // A listener that other machines can reach must be secured, unless the configuration says that it need not be.
    ...grpcViolations(configuration),
    ...httpViolations(configuration),
    ...linkViolations(configuration),
    ...diskViolations(configuration),
    ...sealingViolations(configuration),
    ...snapshotViolations(configuration),
    ...tieringViolations(configuration),
    ...exportViolations(configuration),
    ...alertViolations(configuration),
    ...consoleViolations(configuration),
    ...logViolations(configuration),
    ...listViolations(configuration),
    ...portViolations(configuration),
    ...timeViolations(configuration),
    ...listenerViolations(configuration, takenPorts(configuration)),
  ];
}

/** A receiver's URL may hold a secret, so it is named by its place in the list. */
function alertViolations({ alerts }: Configuration): Violation[] {
  const found: Violation[] = [];
  const parse = (text: string): URL | undefined => (isHttpUrl(text) ? new URL(text) : undefined);
  for (const kind of ['alertmanager', 'webhook', 'remoteWrite'] as const) {
    const isOne = kind === 'remoteWrite';
    const key = isOne ? 'alerts.remoteWriteUrl' : `alerts.${kind}Urls`;
    const urls = isOne ? [alerts.remoteWriteUrl].filter(Boolean) : alerts[`${kind}Urls`];
    for (const [index, url] of urls.map(parse).entries()) {
      const refuse = (problem: string): number =>
        found.push({ keys: [key], message: `${isOne ? '' : `URL ${index + 1} of `}${key} ${problem}` });
      if (url === undefined) refuse('is not of the form http://HOST:PORT/PATH or https://HOST:PORT/PATH');
      else if (url.password !== '' && alerts[`${kind}SecretFile`] !== '')
        refuse(`has a password, and alerts.${kind}SecretFile is set too: keep one of them`);
      else if (
        'authorization' in alerts[`${kind}Headers`] &&
        url.username + url.password + alerts[`${kind}SecretFile`] !== ''
      )
        refuse(`has credentials, and alerts.${kind}Headers sets Authorization too: keep one of them`);
    }
  }
  const external = parse(alerts.externalUrl);
  if (
    alerts.externalUrl !== '' &&
    (external === undefined || external.password + external.search + external.hash !== '')
  )
    found.push({
      keys: ['alerts.externalUrl'],
      message: 'alerts.externalUrl must be like https://logs.example.com, without a password, ? or #',
    });
  return found;
}

/** The id comes from a record, so it must not decide the link's scheme or host. */
function* consoleViolations({ api: { traceUrl } }: Configuration): Generator<Violation> {
  if (traceUrl === '' || (/^https?:\/\/[^/{@]+\/.*\{trace_id\}/i.test(traceUrl) && URL.canParse(traceUrl))) return;
  const message =
    'api.traceUrl must be like https://jaeger.example.com/trace/{trace_id}, with {trace_id} after the host and without a password';
  yield { keys: ['api.traceUrl'], message };
}

function* logViolations({ log, security, dataDir }: Configuration): Generator<Violation> {
  if (security.auditReads && security.tokensFile === '') {
    yield {
      keys: ['security.auditReads', 'security.tokensFile'],
      message: 'security.auditReads is set, but readers have no names without tokens: set security.tokensFile',
    };
  }
  if (log.topic && security.tokensFile !== '' && log.tokenFile === '') {
    yield {
      keys: ['log.topic', 'log.tokenFile'],
      message:
        'log.topic and security.tokensFile are set: put a token that may append to logboom.server into a file and set log.tokenFile',
    };
  }
  // A new data directory must be empty, and the log file would be created first.
  if (log.file !== '' && path.resolve(log.file).startsWith(path.join(path.resolve(dataDir), path.sep))) {
    yield {
      keys: ['log.file', 'dataDir'],
      message: `log.file is inside dataDir (${dataDir}), which must hold only the node's data: put the log in another directory`,
    };
  }
}

function takenPorts(configuration: Configuration): Map<number, string> {
  const { port, httpPort } = configuration;
  return new Map([
    [linkListenAddress(configuration)?.port ?? 0, 'cluster.linkPort'],
    [httpPort ?? (port === 0 ? 0 : port + 1), 'httpPort'],
    [port, 'port'],
  ]);
}

function* listenViolations({ port, httpPort }: Configuration): Generator<Violation> {
  if (httpPort !== undefined && port !== 0 && httpPort === port) {
    yield {
      keys: ['port', 'httpPort'],
      message: `port and httpPort are both ${port}: gRPC and HTTP need different ports`,
    };
  }
  if (httpPort === undefined && port === 65_535) {
    yield {
      keys: ['port', 'httpPort'],
      message: 'port is 65535, so httpPort would default to 65536, which is not a valid port: set httpPort',
    };
  }
}

function* sealingViolations({ sealing: { backlogGrowthBytes, segmentBytes } }: Configuration): Generator<Violation> {
  if (backlogGrowthBytes === 0 || backlogGrowthBytes >= 2 * segmentBytes) return;
  yield {
    keys: ['sealing.backlogGrowthBytes', 'sealing.segmentBytes'],
    message:
      `sealing.backlogGrowthBytes (${formatExactBytes(backlogGrowthBytes)}) is less than twice sealing.segmentBytes ` +
      `(${formatExactBytes(segmentBytes)}): appends would wait although sealing keeps up. 0 turns the bound off`,
  };
}

function* diskViolations({ disk, stateStore }: Configuration): Generator<Violation> {
  const least = stateStore.dirtyBudgetBytes;
  if (disk.lowWaterMarkBytes === 0 || disk.lowWaterMarkBytes >= least) return;
  yield {
    keys: ['disk.lowWaterMarkBytes', 'stateStore.dirtyBudgetBytes'],
    message:
      `disk.lowWaterMarkBytes (${formatExactBytes(disk.lowWaterMarkBytes)}) is smaller than stateStore.dirtyBudgetBytes ` +
      `(${formatExactBytes(least)}): a full disk must leave room to flush everything. 0 turns the mark off`,
  };
}

/**
 * Returns the value of `snapshots.keepHourly`. By default `snapshots.keep` spans as many hours as it did when snapshots
 * were hourly. A user who sets their frequency has chosen the span too.
 */
export function hoursKeptOf({ snapshots }: Pick<Configuration, 'snapshots'>): number {
  return snapshots.keepHourly ?? (snapshots.maxAgeMs === settings.snapshots.maxAgeMs.default ? snapshots.keep : 0);
}

/** Returns the value of `snapshots.recoverableMs`. Whoever has shortened the grace period wants the space back soon. */
export function recoverableMsOf({ snapshots }: Pick<Configuration, 'snapshots'>): number {
  return snapshots.recoverableMs ?? Math.min(dayMs, 4 * snapshots.collectGraceMs);
}

/** Returns `trim.mode`, with `auto` resolved. */
export function trimModeOf({ trim, cluster, snapshots }: Configuration): 'archived' | 'persisted' | 'none' {
  if (trim.mode !== 'auto') return trim.mode;
  return isListed({ cluster }) || snapshots.repository !== '' ? 'archived' : 'persisted';
}

function* tieringViolations({ newTopics, snapshots }: Configuration): Generator<Violation> {
  const limit = localLimitNames.find((name) => newTopics[name] > 0);
  if (limit === undefined || snapshots.repository !== '') return;
  const message = `newTopics.${limit} is set, and snapshots.repository is not: history would have nowhere to go. Set it, or leave the limit out`;
  yield { keys: [`newTopics.${limit}`, 'snapshots.repository'], message };
}

function* snapshotViolations({ trim, cluster, snapshots }: Configuration): Generator<Violation> {
  if (trim.mode === 'persisted' && isListed({ cluster })) {
    yield {
      keys: ['trim.mode', cluster.nodes.length > 0 ? 'cluster.nodes' : 'cluster.join'],
      message:
        'trim.mode is persisted, but the node belongs to a cluster. A cluster trims the Raft log only up to a snapshot in the ' +
        'snapshot repository, because another node may need the entries. Leave trim.mode out, and set snapshots.repository',
    };
  }
  if (trim.mode === 'archived' && !isListed({ cluster }) && snapshots.repository === '') {
    yield {
      keys: ['trim.mode', 'snapshots.repository'],
      message: 'trim.mode is archived, and snapshots.repository is not set: the log would never be trimmed. Set it',
    };
  }
  if (snapshots.repository === '') return;
  try {
    parseObjectStoreLocation('snapshots.repository', snapshots.repository, '/');
  } catch (error) {
    yield { keys: ['snapshots.repository'], message: messageOf(error) };
  }
}

function* exportViolations(configuration: Configuration): Generator<Violation> {
  const key = 'export.allowedLocations';
  for (const text of configuration.export.allowedLocations) {
    try {
      if (parseObjectStoreLocation(key, text, '/').kind === 'file' && !/^(\/|file:\/\/)/.test(text))
        yield { keys: [key], message: `${key}: ${JSON.stringify(text)} is a relative path. Give an absolute one` };
    } catch (error) {
      yield { keys: [key], message: messageOf(error) };
    }
  }
}

/** Returns whether peer connections use mutual TLS. */
export const hasLinkTls = ({ cluster }: Configuration): boolean => cluster.linkCertificateFile !== '';

function* incompleteFiles({ tls, cluster }: Configuration): Generator<Violation> {
  const groups: readonly (readonly (readonly [key: string, path: string])[])[] = [
    [
      ['tls.certificateFile', tls.certificateFile],
      ['tls.keyFile', tls.keyFile],
    ],
    [
      ['cluster.linkCertificateFile', cluster.linkCertificateFile],
      ['cluster.linkKeyFile', cluster.linkKeyFile],
      ['cluster.linkCaFile', cluster.linkCaFile],
    ],
  ];
  for (const group of groups) {
    const set = group.filter(([, file]) => file !== '').map(([key]) => key);
    const missing = group.filter(([, file]) => file === '').map(([key]) => key);
    if (set.length > 0 && missing.length > 0)
      yield { keys: [...set, ...missing], message: `${set.join(' and ')} needs ${missing.join(' and ')}` };
  }
  const dependent: readonly (readonly [key: string, value: string, needed: string, neededValue: string])[] = [
    ['tls.clientCaFile', tls.clientCaFile, 'tls.certificateFile', tls.certificateFile],
    ['tls.nodeCaFile', tls.nodeCaFile, 'tls.certificateFile', tls.certificateFile],
    ['cluster.linkServerName', cluster.linkServerName, 'cluster.linkCertificateFile', cluster.linkCertificateFile],
  ];
  for (const [key, value, needed, neededValue] of dependent) {
    if (value !== '' && neededValue === '') yield { keys: [key, needed], message: `${key} needs ${needed}` };
  }
}

function* grpcViolations({ host, security, tls }: Configuration): Generator<Violation> {
  if (isLoopback(host) || security.allowInsecureListen.includes('grpc')) return;
  const isEncrypted = tls.certificateFile !== '';
  const knowsCallers = security.tokensFile !== '' || (isEncrypted && tls.clientCaFile !== '');
  if (isEncrypted && knowsCallers) return;
  const [missing, consequence] = isEncrypted
    ? ['security.tokensFile or tls.clientCaFile', 'anyone who reaches the port can read, write and delete everything']
    : knowsCallers
      ? ['tls.certificateFile', 'anyone on the network path can read the tokens and the data']
      : [
          'tls.certificateFile and security.tokensFile',
          'there is no encryption and no authentication: anyone who reaches the port can read, write and delete everything',
        ];
  yield {
    keys: ['host', 'security.allowInsecureListen'],
    message:
      `gRPC would listen on ${host}, which other machines can reach, without ${missing}: ${consequence}. Set ${missing}, ` +
      'listen on 127.0.0.1, or add grpc to security.allowInsecureListen if the network is trusted',
  };
}

function* httpViolations({ httpHost, security }: Configuration): Generator<Violation> {
  if (isLoopback(httpHost) || security.allowInsecureListen.includes('http')) return;
  yield {
    keys: ['httpHost', 'security.allowInsecureListen'],
    message:
      `HTTP would listen on ${httpHost}, which other machines can reach, and is never encrypted: anyone who reaches the port ` +
      'can read metrics and health checks. Listen on 127.0.0.1, or add http to security.allowInsecureListen',
  };
}

function* linkViolations(configuration: Configuration): Generator<Violation> {
  if (hasLinkTls(configuration)) return;
  const host = linkListenAddress(configuration)?.host;
  if (host === undefined || isLoopback(host) || configuration.security.allowInsecureListen.includes('links')) return;
  yield {
    keys: ['cluster.linkHost', 'security.allowInsecureListen'],
    message:
      `the peer port would listen on ${host}, which other machines can reach, without cluster.linkCertificateFile: peer connections are neither ` +
      'encrypted nor authenticated, and anyone who reaches the port can read and replace the data. Set ' +
      'cluster.linkCertificateFile, cluster.linkKeyFile and cluster.linkCaFile, listen on 127.0.0.1, or add links to ' +
      'security.allowInsecureListen if the network is trusted',
  };
}

/** A restore needs the list to hold every node that a cluster may have. */
export const nodesMax: number = metadataLimits.nodesMax;
/** With fewer heartbeats per election timeout, one late heartbeat would start an election. */
const heartbeatsPerElectionMin = 3;

/** Three replicas survive the loss of any one, and each further replica costs every append another copy. */
const replicationFactorDefault = 3;

const linkPortOffset = 2;

/** Returns whether the node is configured to form or join a cluster of several nodes. */
export const isListed = ({ cluster }: Pick<Configuration, 'cluster'>): boolean =>
  cluster.nodes.length > 0 || cluster.join.length > 0;

/**
 * Returns the listen address for peer connections, or undefined if there is none, in which case no other node can join.
 * A single node listens by default only where that exposes no more than its gRPC port does. Port 0 means any free port.
 */
export function linkListenAddress(
  configuration: Configuration,
): { readonly host: string; readonly port: number } | undefined {
  const { cluster, host, port, security, tls } = configuration;
  const address = {
    host: withoutBrackets(cluster.linkHost === '' ? host : cluster.linkHost),
    port: cluster.linkPort ?? (port === 0 ? 0 : port + linkPortOffset),
  };
  const isAskedFor = isListed({ cluster }) || cluster.linkHost !== '' || cluster.linkPort !== undefined;
  const isSecured = cluster.linkCertificateFile !== '' || security.allowInsecureListen.includes('links');
  const isOpenAnyway =
    isLoopback(host) && security.tokensFile === '' && tls.certificateFile === '' && address.port <= portMax;
  return isAskedFor || isSecured || isOpenAnyway ? address : undefined;
}

/**
 * Returns the address at which other nodes reach this node's peer port: its entry in `cluster.nodes`, or else one
 * derived from its own settings. The result is empty if the address is not known before the node listens.
 */
export function advertisedLinkAddress(configuration: Configuration, advertised: readonly string[] = []): string {
  const { cluster, nodeId } = configuration;
  const listed = cluster.nodes.find(({ id }) => id === nodeId);
  if (listed !== undefined) return listed.linkAddress;
  const listens = linkListenAddress(configuration);
  if (listens === undefined || listens.port === 0) return '';
  const { host, port } = listens;
  const [first = ''] = [...configuration.advertisedAddresses, ...advertised];
  return formatAddress(isEverywhere(host) && first !== '' ? first.slice(0, first.lastIndexOf(':')) : host, port);
}

/**
 * Returns the replication factor with which a cluster is formed, or which a single node will have when others have
 * joined it.
 */
export function replicationFactorOf({ cluster }: Configuration): number {
  const { nodes, replicationFactor } = cluster;
  return replicationFactor ?? Math.min(replicationFactorDefault, nodes.length === 0 ? Infinity : nodes.length);
}

function listViolations({ cluster, nodeId }: Configuration): Violation[] {
  const { nodes, replicationFactor } = cluster;
  if (nodes.length === 0) return [];
  const found: Violation[] = [];
  const complain = (message: string, ...more: string[]): void => {
    found.push({ keys: ['cluster.nodes', ...more], message });
  };
  for (const property of ['id', 'linkAddress'] as const) {
    const values = nodes.map((node) => node[property]);
    const twice = values.find((value, index) => values.indexOf(value) !== index);
    if (twice !== undefined) complain(`cluster.nodes has ${property === 'id' ? 'node' : 'address'} ${twice} twice`);
  }
  // This node forms no cluster, so the list only names the nodes to join through.
  if (cluster.autoJoin && !nodes.some(({ id }) => id === nodeId)) return found;
  if (nodes.length === 1) complain('cluster.nodes has one node: leave it out for a single node, or list three or more');
  if (nodes.length > nodesMax) complain(`cluster.nodes has ${nodes.length} nodes; the maximum is ${nodesMax}`);
  if (!nodes.some(({ id }) => id === nodeId)) {
    complain(`nodeId is ${nodeId}, and cluster.nodes has only ${nodes.map(({ id }) => id).join(', ')}`, 'nodeId');
  }
  if (replicationFactor !== undefined && replicationFactor > nodes.length) {
    complain(
      `cluster.replicationFactor is ${replicationFactor}, and cluster.nodes has ${nodes.length} nodes: two replicas of a partition on one node would be lost together`,
      'cluster.replicationFactor',
    );
  }
  return found;
}

function* portViolations(configuration: Configuration): Generator<Violation> {
  const { port, httpPort, cluster } = configuration;
  if (port === 0) {
    if (!isListed(configuration)) return;
    yield {
      keys: ['port', cluster.nodes.length > 0 ? 'cluster.nodes' : 'cluster.join'],
      message:
        `port is 0 and ${cluster.nodes.length > 0 ? 'cluster.nodes' : 'cluster.join'} is set: other nodes forward requests to ` +
        'this port, so it must be a fixed one',
    };
    return;
  }
  const link = linkListenAddress(configuration);
  if (link === undefined) return;
  const taken = [
    ['port', port],
    ['httpPort', httpPort ?? port + 1],
  ] as const;
  for (const [key, value] of taken) {
    if (value === link.port)
      yield { keys: [key, 'cluster.linkPort'], message: `${key} and the peer port are both ${value}` };
  }
  if (link.port > portMax) {
    yield {
      keys: ['port', 'cluster.linkPort'],
      message: `cluster.linkPort would default to ${link.port}, which is not a valid port: set it`,
    };
  }
}

function* timeViolations({ cluster }: Configuration): Generator<Violation> {
  const { heartbeatMs, electionTimeoutMs } = cluster;
  if (electionTimeoutMs >= heartbeatsPerElectionMin * heartbeatMs) return;
  yield {
    keys: ['cluster.electionTimeoutMs', 'cluster.heartbeatMs'],
    message: `cluster.electionTimeoutMs (${electionTimeoutMs} ms) is less than ${heartbeatsPerElectionMin} times cluster.heartbeatMs (${heartbeatMs} ms): one late heartbeat would start an election`,
  };
}
