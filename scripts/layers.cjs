'use strict';

const basics = ['base', 'async'];
const storage = [
  'raft',
  'streams',
  'metadata',
  'wal',
  'state-store',
  'object-store',
  'snapshot',
  'partition',
  'retention',
  'sealing',
];
/** Nodes forward requests to one another over the same connections as clients. */
const nodeChannels = ['client/common/channels.ts', 'client/common/never-sent.ts', 'client/common/pings.ts'];

/**
 * The folders of src/ with their layers, both from the bottom up, and what each layer may import: imports go down only. An
 * entry is a layer, or a sub-folder or a file of one. The rules of .dependency-cruiser.cjs are generated from this table,
 * and test/tooling/tidy.test.ts fails on a folder that it does not name.
 *
 * @type {Readonly<Record<string, Readonly<Record<string, readonly string[]>>>>}
 */
const areas = {
  lib: {
    base: [],
    async: ['base'],
    records: ['base'],
    zstd: [...basics, 'records'],
    content: [...basics, 'zstd'],
    platform: basics,
    proto: basics,
    parsers: basics,
    patterns: [],
    'own-logs': [...basics, 'platform'],
    kubernetes: [...basics, 'content', 'platform'],
  },
  client: {
    client: [...basics, 'records', 'zstd/client-zstd.ts', 'zstd/frame.ts', 'proto'],
  },
  core: {
    raft: ['base'],
    streams: [...basics, 'records', 'zstd/frame.ts'],
    metadata: ['base'],
    wal: [...basics, 'raft/types.ts'],
    'state-store': basics,
    'object-store': basics,
    snapshot: [...basics, 'raft/types.ts', 'object-store', 'state-store'],
    partition: [...basics, 'raft', 'wal', 'state-store', 'object-store', 'snapshot'],
    retention: [...basics, 'streams', 'state-store', 'partition'],
    sealing: [...basics, 'raft', 'streams', 'partition'],
    transport: [...basics, 'raft'],
  },
  server: {
    config: [
      ...basics,
      'streams',
      'metadata',
      'wal',
      'state-store',
      'object-store',
      'partition',
      'parsers/time/time-zone.ts',
      'own-logs/limits.ts',
    ],
    pipelines: [...basics, 'content', 'parsers'],
    auth: [...basics, 'client/common/tls-credentials.ts', 'transport', 'config'],
    cluster: [...basics, ...storage, 'transport', 'config', 'platform', 'auth'],
    api: [
      ...basics,
      ...nodeChannels,
      ...storage,
      'records',
      'proto',
      'config',
      'auth',
      'cluster',
      'parsers',
      'pipelines/central.ts',
    ],
    restore: [...basics, ...storage, 'zstd', 'config', 'platform', 'cluster'],
  },
  services: {
    ingest: [...basics, 'records', 'parsers', 'zstd', 'streams', 'platform', 'auth', 'api'],
    groups: [...basics, 'streams', 'proto', 'config', 'auth', 'cluster', 'api'],
    query: [
      ...basics,
      'records',
      'zstd',
      'streams',
      'sealing/seal-choice.ts',
      'sealing/tail-sizes.ts',
      'sealing/types.ts',
      'parsers',
      'patterns',
      'proto',
      'config',
      'platform',
      'auth',
      'cluster',
      'api',
    ],
    export: [
      ...basics,
      'records',
      'zstd',
      'streams',
      'object-store',
      'proto',
      'config',
      'platform',
      'auth',
      'cluster',
      'api',
      'groups',
      'query',
    ],
    alerts: [
      ...basics,
      'records',
      'streams',
      'parsers',
      'proto',
      'config',
      'platform',
      'auth',
      'cluster',
      'api',
      'query',
      'pipelines/field.ts',
      'pipelines/yaml-file.ts',
    ],
    sql: [
      ...basics,
      'streams',
      'proto',
      'config',
      'platform',
      'auth',
      'cluster',
      'api',
      'query',
      'export/archive/types.ts',
    ],
    protocols: [
      ...basics,
      'records',
      'content',
      'zstd',
      'proto',
      'client/common/pings.ts',
      'client/wire/records.ts',
      'config',
      'platform',
      'auth',
      'api',
      'ingest',
      'groups/external-groups.ts',
      'groups/table/limits.ts',
      'query',
      'alerts/rules',
      'sql',
      'parsers',
    ],
  },
  collect: {
    sending: [...basics, 'records', 'client'],
    tailer: [...basics, 'records', 'parsers', 'sending', 'content', 'zstd', 'client'],
    agent: [
      ...basics,
      'records',
      'content',
      'kubernetes',
      'proto',
      'client',
      'sending',
      'tailer',
      'parsers',
      'pipelines',
      'platform',
      'own-logs',
      // For syslog and Lumberjack.
      'protocols/common',
      'protocols/syslog',
      'protocols/lumberjack',
      'ingest/format.ts',
      'ingest/label-sets.ts',
      'auth/certificates.ts',
      'auth/watched-files.ts',
    ],
    operator: [...basics, 'kubernetes', 'client', 'platform', 'pipelines'],
  },
  node: {
    node: [
      ...basics,
      ...nodeChannels,
      ...storage,
      'zstd',
      'transport',
      'config',
      'platform',
      'auth',
      'cluster',
      'api',
      'ingest',
      'groups',
      'query',
      'sql',
      'export',
      'alerts',
      'protocols',
      'pipelines/central.ts',
      'agent/processing/preview.ts',
      'restore',
      'own-logs',
    ],
  },
  cli: {
    cli: [
      ...basics,
      'content',
      'kubernetes',
      'zstd',
      'agent',
      'operator',
      'parsers',
      'patterns',
      'platform',
      'own-logs',
      'pipelines',
      'client',
      'tailer',
      'api/diagnosis',
      'alerts/rules',
      'query/common/records.ts',
      'query/common/searched-text.ts',
      'query/common/segments.ts',
      'query/common/syntax.ts',
      'config',
      'auth',
      'node',
    ],
  },
};

const layers = Object.assign({}, ...Object.values(areas));

/** `raft/types.ts` is at `src/core/raft/types.ts`. A layer with the name of its area is that whole folder. */
function pathOf(entry) {
  const [layer] = entry.split('/');
  const area = Object.keys(areas).find((name) => layer in areas[name]);
  return area === layer ? `src/${entry}` : `src/${area}/${entry}`;
}

/**
 * The sub-folders of a layer, from the bottom up. Each may import those before it. The files beside them are on top.
 *
 * @type {Readonly<Record<string, readonly string[]>>}
 */
const rooms = {
  base: ['reasons', 'ports'],
  parsers: ['common', 'time', 'event-time', 'syslog'],
  streams: ['common', 'format', 'state', 'commands', 'read', 'retention'],
  metadata: ['common', 'commands', 'placement'],
  'state-store': ['common', 'leveldb', 'records', 'flush'],
  snapshot: ['common', 'format', 'read', 'write', 'restore', 'gc'],
  transport: ['common', 'http2'],
  proto: ['generated'],
  client: ['common', 'wire', 'routing', 'read', 'search', 'sql', 'admin', 'append', 'consume'],
  partition: ['common', 'segments', 'checkpoint', 'apply', 'consensus', 'archive', 'install', 'replica', 'manager'],
  cluster: ['common', 'formation', 'peers', 'membership', 'leadership', 'placement'],
  api: ['wire', 'common', 'diagnosis', 'forwarding', 'streams', 'topics', 'topic-reads', 'agents', 'admin'],
  groups: ['table', 'shards', 'members'],
  query: [
    'common',
    'logql',
    'records',
    'filter',
    'pipeline',
    'metrics',
    'segment',
    'sealed',
    'columns',
    'index',
    'scan',
    'shard',
    'fan-out',
    'patterns',
    'follow',
  ],
  export: ['files', 'archive', 'common', 'places', 'shard', 'control'],
  alerts: ['common', 'rules', 'delivery', 'search', 'state', 'evaluation', 'methods'],
  sql: ['common', 'postgres', 'catalog', 'syntax', 'dialect', 'encoding', 'child', 'feed'],
  protocols: ['common', 'grpc', 'http', 'otlp', 'loki', 'syslog', 'lumberjack', 'kafka', 'postgres'],
  agent: [
    'common',
    'config',
    'processing',
    'ledger',
    'delivery',
    'files',
    'containers',
    'journal',
    'listeners',
    'central',
    'status',
  ],
  cli: ['common', 'input', 'output', 'search', 'patterns', 'sql', 'agent', 'demo', 'local-cluster', 'commands'],
};

/**
 * Packages that only some files of src/ may import, as regular expressions: a native module or a network library that
 * spreads cannot be swapped for the simulator's any more.
 *
 * @type {ReadonlyArray<{ name: string, package: string, importers: string }>}
 */
const confinedPackages = [
  { name: 'leveldb', package: 'classic-level', importers: '^src/(core/state-store/leveldb|lib/platform/node-disk)' },
  { name: 's3', package: '@aws-sdk/[^/]+', importers: '^src/core/object-store/s3' },
  { name: 'zstd', package: '@cloudpss/zstd', importers: '^src/lib/zstd/bindings[.]ts$' },
  {
    name: 'grpc',
    package: '(@grpc/[^/]+|grpc-health-check)',
    importers:
      '^src/(server/api/forwarding/|server/api/wire/(descriptors|cold-)|server/auth/|services/protocols/(grpc/|otlp/grpc-)|client/)',
  },
  {
    name: 'duckdb',
    package: '@duckdb/[^/]+',
    importers: '^src/services/sql/(child/|encoding/|postgres/|common/row-encoder)',
  },
  { name: 'logging', package: 'pino', importers: '^src/lib/platform/' },
  { name: 'metrics', package: 'prom-client', importers: '^src/lib/platform/' },
  { name: 'command-line', package: 'commander', importers: '^src/cli/' },
];

module.exports = { areas, layers, pathOf, rooms, confinedPackages };
