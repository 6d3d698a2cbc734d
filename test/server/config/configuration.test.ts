import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { isLogboomError } from '../../../src/lib/base/errors.js';
import { formatExactBytes, formatDurationMs, parseBytes, parseDurationMs } from '../../../src/lib/base/units.js';
import { entryOverheadBytes } from '../../../src/server/config/validation.js';
import { loadConfiguration, settingEntries } from '../../../src/server/config/index.js';
import type { ConfigurationSources } from '../../../src/server/config/index.js';
import { editDistance, nearestName } from '../../../src/lib/base/suggest.js';
import { defaultLinkOptions } from '../../../src/core/transport/common/options.js';

const mib = 2 ** 20;

/** A value other than the default for every setting, as written and as loaded. A setting without one fails its test. */
const samples: Readonly<Record<string, readonly [written: string, loaded: unknown, more?: Record<string, string>]>> = {
  nodeId: ['7', 7],
  nodeName: ['alpha', 'alpha'],
  zone: ['rack-2', 'rack-2'],
  dataDir: ['/var/lib/logboom', '/var/lib/logboom'],
  host: ['::1', '::1'],
  port: ['7500', 7500],
  httpHost: ['127.0.0.2', '127.0.0.2'],
  httpPort: ['7600', 7600],
  advertisedAddresses: ['a.example:1, [::1]:2', ['a.example:1', '[::1]:2']],
  partitions: ['16', 16],
  memoryBytes: ['2GiB', 2 ** 31],
  nodesOnMachine: ['4', 4],
  'cluster.nodes': [
    '2@b.example:7402, 1@[::1]:7402',
    [
      { id: 1, linkAddress: '[::1]:7402' },
      { id: 2, linkAddress: 'b.example:7402' },
    ],
  ],
  'cluster.join': ['127.0.0.1:7402,[::1]:7412', ['127.0.0.1:7402', '[::1]:7412']],
  'cluster.strictZones': ['true', true],
  'cluster.autoJoin': ['true', true],
  'cluster.linkHost': ['127.0.0.2', '127.0.0.2'],
  'cluster.linkPort': ['7409', 7409],
  'cluster.linkCertificateFile': ['node.pem', 'node.pem'],
  'cluster.linkKeyFile': ['node.key', 'node.key'],
  'cluster.linkCaFile': ['ca.pem', 'ca.pem'],
  'cluster.linkServerName': ['nodes.example', 'nodes.example'],
  'cluster.replicationFactor': ['5', 5],
  'cluster.heartbeatMs': ['20', 20],
  'cluster.electionTimeoutMs': ['1s', 1000],
  'cluster.leaseDriftBound': ['3', 3],
  'security.tokensFile': ['tokens.yaml', 'tokens.yaml'],
  'security.cutOffMs': ['30s', 30_000],
  'security.auditReads': ['true', true],
  'oidc.issuer': ['https://id.test/staff', 'https://id.test/staff'],
  'oidc.clientId': ['logs', 'logs'],
  'oidc.clientSecretFile': ['secret', 'secret'],
  'oidc.caFile': ['ca.pem', 'ca.pem'],
  'oidc.consoleUrls': ['https://a.test,https://b.test', ['https://a.test', 'https://b.test']],
  'oidc.scopes': ['openid groups', 'openid groups'],
  'oidc.parameters': ['prompt=consent, access_type=offline', { prompt: 'consent', access_type: 'offline' }],
  'oidc.groupsClaim': ['roles', 'roles'],
  'oidc.nameClaim': ['upn', 'upn'],
  'oidc.tokenLifetimeMs': ['5m', 300_000],
  'oidc.maxAgeMs': ['1h', 3_600_000],
  'security.allowInsecureListen': ['grpc,links', ['grpc', 'links']],
  'tls.certificateFile': ['server.pem', 'server.pem'],
  'tls.keyFile': ['server.key', 'server.key'],
  'tls.clientCaFile': ['clients.pem', 'clients.pem'],
  'tls.nodeCaFile': ['nodes.pem', 'nodes.pem'],
  'api.enabled': ['yes', true],
  'api.host': ['127.0.0.2', '127.0.0.2'],
  'api.allowedHosts': ['logs.test', 'logs.test'],
  'api.keepAliveMs': ['20m', 1_200_000],
  'api.port': ['5514', 5514],
  'syslog.enabled': ['Auto', 'auto'],
  'syslog.host': ['127.0.0.2', '127.0.0.2'],
  'syslog.port': ['5514', 5514],
  'syslog.topic': ['hosts', 'hosts'],
  'syslog.tls': ['false', false],
  'syslog.udp': ['false', false],
  'syslog.timeZone': ['Europe/Berlin', 'Europe/Berlin'],
  'syslog.messageBytes': ['8KiB', 8192],
  'syslog.queueBytes': ['1MiB', 2 ** 20],
  'postgres.enabled': ['yes', true],
  'postgres.host': ['127.0.0.4', '127.0.0.4'],
  'postgres.port': ['5432', 5432],
  'postgres.connections': ['20', 20],
  'postgres.messageBytes': ['1MiB', 2 ** 20],
  'kafka.enabled': ['yes', true],
  'kafka.host': ['127.0.0.3', '127.0.0.3'],
  'kafka.port': ['9092', 9092],
  'kafka.batchRecords': ['50000', 50_000],
  'kafka.compressFetches': ['true', true],
  'kafka.advertisedAddress': ['logs.example:9092', 'logs.example:9092'],
  'lumberjack.tls': ['false', false],
  'syslog.tokenFile': ['/etc/syslog.token', '/etc/syslog.token'],
  'lumberjack.enabled': ['yes', true],
  'lumberjack.host': ['127.0.0.2', '127.0.0.2'],
  'lumberjack.port': ['5514', 5514],
  'lumberjack.topic': ['hosts', 'hosts'],
  'lumberjack.tokenFile': ['/etc/lumberjack.token', '/etc/lumberjack.token'],
  'fluent.enabled': ['yes', true],
  'fluent.host': ['127.0.0.2', '127.0.0.2'],
  'fluent.port': ['24224', 24_224],
  'fluent.topic': ['hosts', 'hosts'],
  'fluent.tls': ['false', false],
  'fluent.tokenFile': ['/etc/fluent.token', '/etc/fluent.token'],
  'fluent.sharedKeyFile': ['/etc/fluent.key', '/etc/fluent.key'],
  'elasticsearch.enabled': ['true', true],
  'elasticsearch.version': ['7.17.0', '7.17.0'],
  'hec.enabled': ['true', true],
  'otlp.grpc': ['true', true],
  'ingest.topic': ['all', 'all'],
  'newTopics.right': ['append', 'append'],
  'newTopics.shards': ['4', 4],
  'newTopics.maxShards': ['8', 8],
  'newTopics.retentionAgeMs': ['1h', 3_600_000],
  'newTopics.retentionForAll': ['true', true],
  'newTopics.deleteEmptyAfterMs': ['1h', 3_600_000],
  'newTopics.localAgeMs': ['2d', 172_800_000],
  'newTopics.localBytes': ['2GiB', 2 ** 31],
  'newTopics.retentionBytes': ['1GiB', 2 ** 30],
  'ingest.bodyBytes': ['1MiB', 2 ** 20],
  'ingest.nesting': ['8', 8],
  'ingest.inFlightBytes': ['1GiB', 2 ** 30],
  'ingest.waitMs': ['5s', 5000],
  'ingest.connections': ['10', 10],
  'ingest.receiveTimeoutMs': ['5s', 5000],
  'workers.threads': ['4', 4],
  'workers.heapBytes': ['1GiB', 2 ** 30],
  'workers.timeoutMs': ['5s', 5000],
  'export.allowedLocations': ['/srv/logs,s3://logs/web', ['/srv/logs', 's3://logs/web']],
  'export.concurrentFiles': ['4', 4],
  'alerts.receivers': [
    '{"ops": {"type": "slack", "urlFile": "/etc/slack.url"}}',
    { ops: { type: 'slack', url: '', urlFile: '/etc/slack.url', secretFile: '', headers: {} } },
  ],
  'alerts.alertmanagerUrls': ['http://a:9093,http://b:9093', ['http://a:9093', 'http://b:9093']],
  'alerts.alertmanagerSecretFile': ['/etc/alertmanager.token', '/etc/alertmanager.token'],
  'alerts.webhookUrls': ['https://chat.example.com/hook', ['https://chat.example.com/hook']],
  'alerts.webhookSecretFile': ['/etc/hook.token', '/etc/hook.token'],
  'alerts.alertmanagerHeaders': ['X-Scope-OrgID=shop', { 'x-scope-orgid': 'shop' }],
  'alerts.webhookHeaders': ['X-Key=a=, X-Team=b c', { 'x-key': 'a=', 'x-team': 'b c' }],
  'alerts.remoteWriteUrl': ['http://prometheus:9090/api/v1/write', 'http://prometheus:9090/api/v1/write'],
  'alerts.remoteWriteSecretFile': ['/etc/write.token', '/etc/write.token'],
  'alerts.remoteWriteHeaders': ['X-Scope-OrgID=shop', { 'x-scope-orgid': 'shop' }],
  'alerts.caFile': ['/etc/ca.pem', '/etc/ca.pem'],
  'alerts.sendTimeoutMs': ['3s', 3000],
  'api.traceUrl': ['https://t.example.com/{trace_id}', 'https://t.example.com/{trace_id}'],
  'alerts.externalUrl': ['https://logs.example.com', 'https://logs.example.com'],
  'alerts.externalLabels': ['cluster=eu, tier=1', { cluster: 'eu', tier: '1' }],
  'query.threads': ['4', 4],
  'query.heapBytes': ['1GiB', 2 ** 30],
  'query.timeoutMs': ['5s', 5000],
  'query.concurrent': ['3', 3],
  'query.waiting': ['7', 7],
  'query.hits': ['500', 500],
  'query.resultBytes': ['2MiB', 2 * mib],
  'query.series': ['50', 50],
  'query.sources': ['60', 60],
  'query.patternRecords': ['500', 500],
  'query.tails': ['9', 9],
  'query.contextBytes': ['3MiB', 3 * mib],
  'query.blockBytes': ['2MiB', 2 * mib],
  'query.indexIntervalMs': ['5s', 5000],
  'sql.timeoutMs': ['5s', 5000],
  'sql.memoryBytes': ['2GiB', 2 ** 31],
  'sql.threads': ['3', 3],
  'sql.concurrent': ['3', 3],
  'sql.waiting': ['7', 7],
  'limits.recordBytes': ['2MiB', 2 * mib],
  'limits.batchBytes': ['4MiB', 4 * mib],
  'limits.batchRecords': ['500', 500],
  'limits.attributesPerRecord': ['3', 3],
  'limits.attributeBytesPerRecord': ['1KiB', 1024],
  'limits.pageRecords': ['50', 50],
  'limits.streams': ['99', 99],
  'limits.producersPerStream': ['98', 98],
  'append.inFlightBytes': ['128MiB', 128 * mib],
  'append.inFlightItems': ['2000', 2000],
  'append.sessionInFlightBytes': ['9MiB', 9 * mib],
  'append.sessionInFlightItems': ['10', 10],
  'read.inFlightBytes': ['1GB', 1e9],
  'read.waitingItems': ['5', 5],
  'read.sendTimeoutMs': ['40s', 40_000],
  'read.tailBytes': ['1MiB', mib],
  'read.tails': ['6', 6],
  'read.tailKeepaliveMs': ['2s', 2000],
  'wal.segmentBytes': ['128MiB', 128 * mib],
  'wal.cacheBytes': ['8MiB', 8 * mib],
  'wal.spareSegments': ['4', 4],
  'wal.targetBytes': ['256MiB', 256 * 2 ** 20],
  'stateStore.dirtyBudgetBytes': ['200MiB', 200 * mib],
  'stateStore.flushBytes': ['16MiB', 16 * mib],
  'stateStore.flushAgeMs': ['1m', 60_000],
  'stateStore.compareEveryMs': ['5m', 300_000],
  'stateStore.blockCacheBytes': ['0', 0],
  'trim.mode': ['none', 'none'],
  'trim.marginEntries': ['5000', 5000],
  'trim.delayMs': ['10m', 600_000],
  'trim.bootstrapHoldMs': ['1h', 3_600_000],
  'snapshots.repository': ['/var/lib/snapshots', '/var/lib/snapshots'],
  'snapshots.automatic': ['false', false],
  'snapshots.throttle': ['false', false],
  'snapshots.logBytes': ['64MiB', 64 * mib],
  'snapshots.maxAgeMs': ['10m', 600_000],
  'snapshots.keep': ['5', 5],
  'snapshots.keepHourly': ['24', 24],
  'snapshots.scrubIntervalMs': ['2h', 7_200_000],
  'snapshots.concurrent': ['2', 2],
  'snapshots.bytesPerSecond': ['50MiB', 50 * mib],
  'snapshots.collectGraceMs': ['1h', 3_600_000],
  'snapshots.recoverableMs': ['36h', 129_600_000],
  'coldReads.cacheBytes': ['64MiB', 64 * mib],
  'coldReads.memoryBytes': ['32MiB', 32 * mib],
  'coldReads.requests': ['16', 16],
  'sealing.enabled': ['false', false],
  'sealing.reindex': ['false', false],
  'sealing.merge': ['false', false],
  'sealing.mergeIntervalMs': ['5m', 300_000],
  'sealing.mergeFetchesPerHour': ['0', 0],
  'sealing.segmentBytes': ['64KiB', 65_536],
  'sealing.segmentBatches': ['7', 7],
  'sealing.tailBatches': ['0', 0],
  'sealing.backlogGrowthBytes': ['1GiB', 2 ** 30],
  'sealing.intervalMs': ['5s', 5000],
  'sealing.scrubIntervalMs': ['1h', 3_600_000],
  'retention.checkIntervalMs': ['1h30m', 5_400_000],
  'retention.afterRestoreMs': ['3d', 259_200_000],
  'retention.diskPercent': ['80', 80],
  'retention.diskMinAgeMs': ['6h', 21_600_000],
  'groups.expiryMs': ['2h', 7_200_000],
  'producers.expiryMs': ['1d', 86_400_000],
  'disk.lowWaterMarkBytes': ['1GiB', 1024 * mib],
  'disk.checkIntervalMs': ['500', 500],
  'grpc.maxConcurrentStreams': ['77', 77],
  'grpc.keepaliveMs': ['45s', 45_000],
  'grpc.keepaliveTimeoutMs': ['3s', 3000],
  'shutdown.drainMs': ['0', 0],
  'log.level': ['debug', 'debug'],
  'log.format': ['text', 'text'],
  'log.file': ['/var/log/logboom/{name}.log', '/var/log/logboom/{name}.log'],
  'log.fileBytes': ['1MiB', 2 ** 20],
  'log.fileAgeMs': ['6h', 21_600_000],
  'log.totalBytes': ['1GiB', 2 ** 30],
  'log.topic': ['true', true],
  'log.tokenFile': ['/etc/log.token', '/etc/log.token'],
};

function valueAt(configuration: object, key: string): unknown {
  return key.split('.').reduce<unknown>((node, name) => (node as Record<string, unknown>)[name], configuration);
}

function nested(key: string, value: unknown): unknown {
  return key.split('.').reduceRight<unknown>((inner, name) => ({ [name]: inner }), value);
}

function refusal(sources: ConfigurationSources): string {
  try {
    loadConfiguration(sources);
  } catch (error) {
    if (!isLogboomError(error, 'CONFIGURATION_INVALID')) throw error;
    return error.message;
  }
  throw new Error('the configuration was accepted');
}

const threeNodes = '--cluster-nodes=1@127.0.0.1:7402,2@127.0.0.1:7412,3@127.0.0.1:7422';

const file = (text: string): ConfigurationSources => ({ file: { path: 'logboom.yaml', text } });

/** Settings that are nothing without each other. */
const together = [
  ['--cluster-link-certificate-file=a', '--cluster-link-key-file=b', '--cluster-link-ca-file=c'],
  ['--tls-certificate-file=a', '--tls-key-file=b'],
];
const needed: Readonly<Record<string, readonly string[] | undefined>> = {
  'security.auditReads': ['--security-tokens-file=t'],
  'oidc.issuer': [
    '--oidc-client-id=a',
    '--oidc-console-urls=https://a.test',
    '--security-tokens-file=t',
    '--api-enabled',
  ],
  'oidc.clientId': [
    '--oidc-issuer=https://id.test',
    '--oidc-console-urls=https://a.test',
    '--security-tokens-file=t',
    '--api-enabled',
  ],
  'cluster.linkCertificateFile': together[0],
  'cluster.linkKeyFile': together[0],
  'cluster.linkCaFile': together[0],
  'cluster.linkServerName': together[0],
  'tls.certificateFile': together[1],
  'tls.keyFile': together[1],
  'tls.clientCaFile': together[1],
  'tls.nodeCaFile': together[1],
  'newTopics.localAgeMs': ['--snapshots-repository=/var/lib/snapshots'],
  'newTopics.localBytes': ['--snapshots-repository=/var/lib/snapshots'],
};

test.each([
  'alerts: { webhookUrls: "chat.example.com/s3cret" }',
  'alerts: { webhookUrls: [{ url: "https://chat.example.com/s3cret" }] }',
  'alerts: { alertmanagerUrls: "http://ann:s3cret@a:9093", alertmanagerSecretFile: /etc/password }',
])('the refusal of a receiver does not quote its URL: %s', (text) => {
  expect(refusal(file(text))).toMatch(/alerts\.\w+Urls/);
  expect(refusal(file(text))).not.toContain('s3cret');
});

describe('each setting', () => {
  test.each(settingEntries.map((entry) => [entry.key, entry] as const))('%s', (key, entry) => {
    const sample = samples[key];
    expect(sample, `test/server/config/configuration.test.ts has no sample of ${key}`).toBeDefined();
    const [written, loaded] = sample!;
    const flags = (needed[key] ?? []).filter((flag) => !flag.startsWith(`${entry.flag}=`));
    const byFlag = loadConfiguration({ flags: [entry.flag, written, ...flags] });
    expect(valueAt(byFlag.configuration, key)).toEqual(loaded);
    expect(byFlag.origins.get(key)).toBe(entry.flag);
    const oneWord = loadConfiguration({ flags: [`${entry.flag}=${written}`, ...flags] });
    expect(valueAt(oneWord.configuration, key)).toEqual(loaded);
    const byVariable = loadConfiguration({ environment: { [entry.variable]: written }, flags });
    expect(valueAt(byVariable.configuration, key)).toEqual(loaded);
    for (const value of [
      written,
      ...(typeof loaded === 'number' ? [loaded] : []),
      ...(Array.isArray(loaded) && loaded.every((item) => typeof item === 'string') ? [loaded] : []),
    ]) {
      const byFile = loadConfiguration({ ...file(JSON.stringify(nested(key, value))), flags });
      expect(valueAt(byFile.configuration, key)).toEqual(loaded);
      expect(byFile.origins.get(key)).toBe('logboom.yaml');
    }
    expect(valueAt(loadConfiguration().configuration, key)).toEqual(entry.setting.default);
  });

  test('names in all sources come from the key', () => {
    const names = settingEntries.map(({ key, flag, variable }) => [key, flag, variable]);
    expect(names).toContainEqual(['wal.segmentBytes', '--wal-segment-bytes', 'LOGBOOM_WAL_SEGMENT_BYTES']);
    expect(names).toContainEqual(['dataDir', '--data-dir', 'LOGBOOM_DATA_DIR']);
    expect(new Set(names.flat()).size).toBe(names.length * 3);
  });

  test('the defaults hold together, and every default is a value of its own setting', () => {
    expect(loadConfiguration().origins.size).toBe(0);
    for (const { key, setting } of settingEntries) {
      if (setting.default === undefined || setting.default === '') continue;
      expect(setting.schema.safeParse(setting.default).data, key).toEqual(setting.default);
    }
  });
});

describe('precedence', () => {
  test('flag over variable over file over default', () => {
    const text = 'port: 1001\nhttpPort: 2001\nlog:\n  level: warn';
    const environment = { LOGBOOM_PORT: '1002', LOGBOOM_HTTP_PORT: '2002', PATH: '/bin' };
    const { configuration } = loadConfiguration({ ...file(text), environment, flags: ['--port', '1003'] });
    expect([configuration.port, configuration.httpPort, configuration.log.level]).toEqual([1003, 2002, 'warn']);
    expect(configuration.log.format).toBe('json');
  });

  test('a file may be empty, JSON, nested or with dotted keys; a switch needs no value', () => {
    expect(loadConfiguration(file('')).origins.size).toBe(0);
    expect(loadConfiguration(file('wal: \n')).origins.size).toBe(0);
    expect(loadConfiguration(file('{"wal":{"spareSegments":5}}')).configuration.wal.spareSegments).toBe(5);
    expect(loadConfiguration(file('wal.spareSegments: 6')).configuration.wal.spareSegments).toBe(6);
    const flags = ['--security-allow-insecure-listen', '--host', '0.0.0.0'];
    expect(loadConfiguration({ flags }).configuration.security.allowInsecureListen).toEqual([
      'grpc',
      'http',
      'links',
      'api',
      'kafka',
      'postgres',
      'syslog',
      'lumberjack',
      'fluent',
    ]);
    const off = ['--security-allow-insecure-listen', 'false', '--port', '1'];
    expect(loadConfiguration({ flags: off }).configuration.security.allowInsecureListen).toEqual([]);
  });

  test('variables of the client and of the tests are not settings', () => {
    const environment = { LOGBOOM_ADDRESS: '127.0.0.1:1', LOGBOOM_CI_NODE24: 'off', LOGBOOM_TEST_SEED: '1' };
    const caches = { LOGBOOM_CACHE: '/cache', LOGBOOM_PEERS_CACHE: '/cache/peers' };
    expect(loadConfiguration({ environment: { ...environment, ...caches } }).origins.size).toBe(0);
  });
});

describe('what is refused, by name', () => {
  test('a variable that shares only its beginning with others is likened to none', () => {
    expect(() => loadConfiguration({ environment: { LOGBOOM_FOO: '1' } })).toThrow(/variable LOGBOOM_FOO is unknown$/);
  });

  test.each<[string, ConfigurationSources, string[]]>([
    [
      'a slip in the file',
      file('wal:\n  segmentByte: 1'),
      ['wal.segmentByte', 'did you mean wal.segmentBytes?', 'logboom.yaml'],
    ],
    ['an unknown section', file('wall:\n  segmentBytes: 1'), ['wall']],
    ['a section left out', file('segmentBytes: 64MiB'), ['segmentBytes', 'did you mean wal.segmentBytes?']],
    [
      'a slip in a flag',
      { flags: ['--wal-segment-byte', '64MiB'] },
      ['--wal-segment-byte', 'did you mean --wal-segment-bytes?'],
    ],
    ['a slip in a variable', { environment: { LOGBOOM_PROT: '1' } }, ['LOGBOOM_PROT', 'did you mean LOGBOOM_PORT?']],
    ['a name like nothing', { flags: ['--zzzzzzzz=1'] }, ['--zzzzzzzz is unknown']],
    ['an argument', { flags: ['7400'] }, ['"7400" is not a flag']],
    ['a flag twice', { flags: ['--port', '1', '--port', '2'] }, ['--port is given twice']],
    ['one setting by both its flags', { flags: ['--cluster-join', 'a:1', '--join', 'b:1'] }, ['--join is given twice']],
    ['a flag without value', { flags: ['--port'] }, ['--port needs a value (number)']],
    [
      'a wrong size',
      { flags: ['--wal-segment-bytes', '64 parsecs'] },
      ['wal.segmentBytes', '64 parsecs', 'size such as 64MiB', '--wal-segment-bytes'],
    ],
    [
      'a size that is no multiple',
      { flags: ['--wal-segment-bytes', '64000001'] },
      ['wal.segmentBytes', 'not a multiple of 4KiB'],
    ],
    ['too little', { flags: ['--wal-segment-bytes', '4KiB'] }, ['wal.segmentBytes', 'below the minimum of 1MiB']],
    [
      'too much',
      { environment: { LOGBOOM_PORT: '70000' } },
      ['port', '70000', 'above the maximum of 65535', 'LOGBOOM_PORT'],
    ],
    ['not one of', { flags: ['--log-level', 'loud'] }, ['log.level', 'debug, info, warn, error']],
    ['a wrong address', { flags: ['--advertised-addresses', 'a:1,b'] }, ['advertisedAddresses', '"b"', 'HOST:PORT']],
    ['a list for a number', file('port: [1, 2]'), ['port', '[1,2]', 'number']],
    ['a section for a number', file('port:\n  a: 1'), ['port', 'number']],
    ['a number for a section', file('wal: 12'), ['wal', 'section']],
    ['a key twice', file('port: 1\nport: 2'), ['logboom.yaml', 'unique']],
    ['a key in two forms', file('wal.spareSegments: 1\nwal:\n  spareSegments: 2'), ['wal.spareSegments is set twice']],
    ['a list of settings', file('- port'), ['logboom.yaml', 'a list']],
    ['broken YAML', file('port: [1'), ['logboom.yaml is neither YAML nor JSON']],
    ['a control character', { flags: ['--zone', 'a\u0000b'] }, ['zone', 'control characters']],
    ['several at once', { flags: ['--a=1', '--port=x'] }, ['2 errors', '--a', 'port']],
  ])('%s', (_name, sources, parts) => {
    const message = refusal(sources);
    for (const part of parts) expect(message).toContain(part);
  });
});

test('a batch of the largest size allowed did not fit into a frame between nodes: its partition never committed again', () => {
  const largest = 63 * mib;
  expect(refusal({ flags: [`--limits-batch-bytes=${largest + 1}`] })).toContain('above the maximum of 63MiB');
  expect(largest + entryOverheadBytes).toBeLessThan(defaultLinkOptions.frameBytesMax);
});

describe('contradictions name both settings and where they come from', () => {
  test.each<[readonly string[], string[]]>([
    [['--api-trace-url=javascript:{trace_id}'], ['api.traceUrl']],
    [['--api-trace-url=https://{trace_id}/'], ['api.traceUrl']],
    [
      ['--limits-record-bytes=16MiB'],
      ['limits.recordBytes', 'limits.batchBytes', 'by --limits-record-bytes', 'is the default'],
    ],
    [
      ['--limits-attribute-bytes-per-record=1MiB', '--limits-record-bytes=64KiB'],
      ['limits.attributeBytesPerRecord', 'limits.recordBytes'],
    ],
    [['--wal-target-bytes=32MiB'], ['wal.segmentBytes (64MiB)', 'wal.targetBytes (32MiB)', 'a whole segment']],
    [['--wal-segment-bytes=16MiB'], ['wal.segmentBytes (16MiB)', 'limits.batchBytes (8MiB)', 'half of a segment']],
    [['--append-session-in-flight-bytes=1MiB'], ['append.sessionInFlightBytes', 'limits.batchBytes']],
    [['--append-in-flight-bytes=8MiB'], ['append.inFlightBytes', 'append.sessionInFlightBytes']],
    [['--append-in-flight-items=10'], ['append.inFlightItems (10)', 'append.sessionInFlightItems (1024)']],
    [['--state-store-dirty-budget-bytes=4MiB'], ['stateStore.dirtyBudgetBytes', 'stateStore.flushBytes']],
    [['--disk-low-water-mark-bytes=1MiB'], ['disk.lowWaterMarkBytes', 'stateStore.dirtyBudgetBytes']],
    [['--port=9000', '--http-port=9000'], ['port and httpPort are both 9000']],
    [['--port=65535'], ['httpPort', '65536']],
    [
      ['--host=0.0.0.0'],
      ['gRPC would listen on 0.0.0.0', 'tls.certificateFile and security.tokensFile', 'security.allowInsecureListen'],
    ],
    [['--host=10.0.0.1'], ['gRPC would listen on 10.0.0.1', 'no encryption and no authentication']],
    [['--host=10.0.0.1', '--security-allow-insecure-listen=http,links'], ['gRPC would listen on 10.0.0.1']],
    [
      ['--host=10.0.0.1', '--security-tokens-file=t'],
      ['without tls.certificateFile', 'anyone on the network path can read the tokens'],
    ],
    [
      ['--host=10.0.0.1', '--tls-certificate-file=c', '--tls-key-file=k'],
      ['without security.tokensFile or tls.clientCaFile'],
    ],
    [['--http-host=10.0.0.1'], ['HTTP would listen on 10.0.0.1', 'never encrypted', 'security.allowInsecureListen']],
    [['--http-host=10.0.0.1', '--security-allow-insecure-listen=grpc'], ['HTTP would listen on 10.0.0.1']],
    [['--tls-certificate-file=c'], ['tls.certificateFile needs tls.keyFile']],
    [['--tls-key-file=k'], ['tls.keyFile needs tls.certificateFile']],
    [['--tls-client-ca-file=k'], ['tls.clientCaFile needs tls.certificateFile']],
    [['--tls-node-ca-file=k'], ['tls.nodeCaFile needs tls.certificateFile']],
    [['--cluster-link-key-file=k'], ['cluster.linkKeyFile needs cluster.linkCertificateFile and cluster.linkCaFile']],
    [['--cluster-link-server-name=n'], ['cluster.linkServerName needs cluster.linkCertificateFile']],
    [['--cluster-nodes=1@a:1'], ['cluster.nodes has one node']],
    [['--cluster-nodes=1@a:1,1@b:1'], ['cluster.nodes has node 1 twice']],
    [['--cluster-nodes=1@a:1,2@a:1'], ['cluster.nodes has address a:1 twice']],
    [['--cluster-nodes=2@a:1,3@b:1'], ['nodeId is 1', 'cluster.nodes has only 2, 3']],
    [
      [`--cluster-nodes=${Array.from({ length: 65 }, (_, at) => `${at + 1}@a:${at + 1}`).join(',')}`],
      ['the maximum is 64'],
    ],
    [
      [threeNodes, '--cluster-replication-factor=4'],
      ['cluster.replicationFactor is 4', 'cluster.nodes has 3 nodes'],
    ],
    [[threeNodes, '--port=0'], ['port is 0 and cluster.nodes is set']],
    [[threeNodes, '--cluster-link-port=7401'], ['httpPort and the peer port are both 7401']],
    [[threeNodes, '--cluster-link-port=7400'], ['port and the peer port are both 7400']],
    [[threeNodes, '--port=65534'], ['cluster.linkPort would default to 65536']],
    [
      [threeNodes, '--cluster-link-host=10.0.0.1'],
      ['the peer port would listen on 10.0.0.1', 'without cluster.linkCertificateFile', 'security.allowInsecureListen'],
    ],
    [
      [threeNodes, '--cluster-link-host=10.0.0.1', '--security-allow-insecure-listen=grpc,http'],
      ['the peer port would listen on 10.0.0.1'],
    ],
    [
      [threeNodes, '--host=10.0.0.1', '--security-tokens-file=t', '--tls-certificate-file=c', '--tls-key-file=k'],
      ['the peer port would listen on 10.0.0.1'],
    ],
    [
      [threeNodes, '--cluster-heartbeat-ms=300'],
      ['cluster.electionTimeoutMs (500 ms)', 'cluster.heartbeatMs (300 ms)'],
    ],
  ])('%j', (flags, parts) => {
    const message = refusal({ flags });
    for (const part of parts) expect(message).toContain(part);
  });

  test.each([
    [['--host=0.0.0.0', '--security-allow-insecure-listen']],
    [['--host=0.0.0.0', '--security-allow-insecure-listen=grpc']],
    [['--http-host=0.0.0.0', '--security-allow-insecure-listen=http']],
    [['--host=0.0.0.0', '--security-tokens-file=t', '--tls-certificate-file=c', '--tls-key-file=k']],
    [['--host=0.0.0.0', '--tls-client-ca-file=a', '--tls-certificate-file=c', '--tls-key-file=k']],
    [
      [
        threeNodes,
        '--cluster-link-host=10.0.0.1',
        '--cluster-link-certificate-file=c',
        '--cluster-link-key-file=k',
        '--cluster-link-ca-file=a',
      ],
    ],
    [[threeNodes, '--cluster-link-host=10.0.0.1', '--security-allow-insecure-listen', 'links']],
    [['--host=localhost']],
    [['--host=127.8.8.8']],
    [['--host=[::1]']],
    [['--port=0', '--http-port=0']],
    [['--disk-low-water-mark-bytes=0']],
    [[threeNodes]],
    [[threeNodes, '--node-id=3', '--cluster-replication-factor=3', '--cluster-link-port=9999']],
    [[threeNodes, '--cluster-link-host=10.0.0.1', '--security-allow-insecure-listen']],
    [['--wal-segment-bytes=1MiB', '--limits-batch-bytes=256KiB', '--limits-record-bytes=64KiB']],
  ])('%j is none', (flags) => {
    expect(() => loadConfiguration({ flags })).not.toThrow();
  });
});

describe('units', () => {
  const refused = { problem: expect.any(String) as unknown };

  test.each([
    ['64MiB', 64 * mib],
    ['1.5 KiB', 1536],
    ['3gb', 3e9],
    ['17', 17],
    ['0B', 0],
    ['1.5B', undefined],
    ['MiB', undefined],
    ['-1', undefined],
    ['1e3', undefined],
    ['9999999TiB', undefined],
  ])('%s', (text, bytes) => expect(parseBytes(text)).toEqual(bytes ?? refused));

  test.each([
    ['10s', 10_000],
    ['1h30m', 5_400_000],
    ['1.5s', 1500],
    ['250', 250],
    ['7d', 604_800_000],
    ['s', undefined],
    ['10 parsecs', undefined],
    ['1.0001s', 1000],
    ['1w', 604_800_000],
    ['10S', 10_000],
    ['2.5', undefined],
  ])('%s', (text, durationMs) => expect(parseDurationMs(text, 'ms')).toEqual(durationMs ?? refused));

  test.each([
    ['--disk-low-water-mark-bytes=0.1', 'a size such as 64MiB'],
    ['--snapshots-bytes-per-second=0.4', 'a size such as 64MiB'],
    ['--producers-expiry-ms=6M', 'M may be minutes or months'],
    ['--snapshots-collect-grace-ms=1M', 'M may be minutes or months'],
  ])('%s is refused, and not taken for 0 or for minutes', (flag, expected) => {
    expect(() => loadConfiguration({ flags: [flag] })).toThrow(expected);
  });

  test('what is written is read', () => {
    fc.assert(
      fc.property(fc.maxSafeNat(), (value) => {
        expect(parseBytes(formatExactBytes(value))).toBe(value);
        expect(parseDurationMs(formatDurationMs(value))).toBe(value);
      }),
    );
  });
});

test('suggestions are near or not made', () => {
  expect(editDistance('kitten', 'sitting')).toBe(3);
  expect(nearestName('prot', ['port', 'host'])).toBe('port');
  expect(nearestName('completely-different', ['port', 'host'])).toBeUndefined();
});

test('no text and no arguments end in anything but a configuration or CONFIGURATION_INVALID', () => {
  const piece = fc.oneof(
    fc.string(),
    fc.constantFrom(
      'port: 1',
      'wal:',
      '  segmentBytes: 64MiB',
      '{',
      '- a',
      '&a [*a]',
      '__proto__: 1',
      'wal: {constructor: 2}',
      '? a',
      '!!binary x',
    ),
  );
  const argument = fc.oneof(fc.string(), fc.constantFrom('--port', '--port=', '--wal-segment-bytes', '=', '--'));
  fc.assert(
    fc.property(fc.array(piece), fc.array(argument), (lines, flags) => {
      try {
        loadConfiguration({ ...file(lines.join('\n')), flags });
      } catch (error) {
        if (!isLogboomError(error, 'CONFIGURATION_INVALID')) throw error;
      }
    }),
    { numRuns: 500 },
  );
});

test('a node joins with --join, as with --cluster-join', () => {
  for (const flag of ['--join', '--cluster-join']) {
    const { configuration } = loadConfiguration({ flags: [flag, 'host:7402'] });
    expect(configuration.cluster.join).toEqual(['host:7402']);
  }
});
