'use strict';

const core = [
  'base',
  'raft',
  'streams',
  'metadata',
  'wal',
  'state-store',
  'object-store',
  'snapshot',
  'partition',
  'retention',
];
/** Nodes forward requests to one another over the same connections as clients. */
const nodeChannels = ['client/common/channels.ts', 'client/common/never-sent.ts', 'client/common/pings.ts'];

/**
 * The layers of src/, from the bottom up, and what each may import: imports go down only. The rules of
 * .dependency-cruiser.cjs are generated from this table, and test/tooling/tidy.test.ts fails on a folder of src/ that it
 * does not name. An entry is a folder of src/, or one file of it.
 *
 * @type {Readonly<Record<string, readonly string[]>>}
 */
const layers = {
  base: [],
  zstd: ['base'],
  raft: ['base'],
  streams: ['base', 'zstd/frame.ts'],
  metadata: ['base'],
  parsers: ['base'],
  wal: ['base', 'raft/types.ts'],
  'state-store': ['base'],
  'object-store': ['base'],
  snapshot: ['base', 'raft/types.ts', 'object-store', 'state-store'],
  partition: ['base', 'raft', 'wal', 'state-store', 'object-store', 'snapshot'],
  retention: ['base', 'streams', 'state-store', 'partition'],
  transport: ['base', 'raft'],
  proto: ['base'],
  client: ['base', 'zstd/client-zstd.ts', 'zstd/frame.ts', 'proto'],
  tailer: ['base', 'zstd', 'client'],
  platform: ['base'],
  'own-logs': ['base', 'platform'],
  config: [
    'base',
    'streams',
    'metadata',
    'wal',
    'state-store',
    'object-store',
    'partition',
    'parsers/time-zone.ts',
    'own-logs/limits.ts',
  ],
  pipelines: ['base', 'parsers', 'tailer/content', 'config/suggest.ts', 'streams/common/stream-name.ts'],
  auth: ['base', 'transport', 'config'],
  cluster: [...core, 'transport', 'config', 'platform', 'auth'],
  api: [...core, 'proto', ...nodeChannels, 'config', 'auth', 'cluster', 'pipelines/central.ts'],
  ingest: ['base', 'zstd', 'streams', 'transport/common/log-rate.ts', 'platform', 'auth', 'api'],
  groups: ['base', 'streams', 'proto', 'config', 'auth', 'cluster', 'api'],
  query: [
    'base',
    'zstd',
    'streams',
    'transport/common/log-rate.ts',
    'parsers',
    'proto',
    'config',
    'platform',
    'auth',
    'cluster',
    'api',
  ],
  export: [
    'base',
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
  sql: ['base', 'streams', 'proto', 'config', 'platform', 'auth', 'cluster', 'api', 'query', 'export/archive/types.ts'],
  protocols: [
    'base',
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
    'sql',
    'parsers',
    'tailer/content',
  ],
  restore: [...core, 'zstd', 'config', 'platform', 'cluster'],
  agent: [
    'base',
    'proto',
    'client',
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
    'transport/common/log-rate.ts',
  ],
  node: [
    ...core,
    'zstd',
    ...nodeChannels,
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
    'protocols',
    'pipelines/central.ts',
    'agent/processing/preview.ts',
    'restore',
    'own-logs',
  ],
  operator: [
    'base',
    'client',
    'platform',
    'pipelines',
    'agent/common/problem.ts',
    'agent/containers/api-server.ts',
    'agent/containers/json-api.ts',
  ],
  cli: [
    'base',
    'zstd',
    'agent',
    'operator',
    'parsers',
    'platform',
    'own-logs',
    'pipelines',
    'client',
    'tailer',
    'api/diagnosis',
    'query/common/records.ts',
    'config',
    'auth',
    'node',
  ],
};

/**
 * The sub-folders of a layer, from the bottom up. Each may import those before it. The files beside them are on top.
 *
 * @type {Readonly<Record<string, readonly string[]>>}
 */
const rooms = {
  base: ['reasons', 'ports', 'records'],
  streams: ['common', 'format', 'state', 'commands', 'read', 'retention'],
  metadata: ['common', 'commands', 'placement'],
  'state-store': ['common', 'leveldb', 'records', 'flush'],
  snapshot: ['common', 'format', 'read', 'write', 'restore', 'gc'],
  transport: ['common', 'http2'],
  proto: ['generated'],
  client: ['common', 'wire', 'routing', 'read', 'search', 'sql', 'admin', 'append', 'consume'],
  tailer: ['content'],
  partition: ['common', 'checkpoint', 'apply', 'consensus', 'archive', 'install', 'replica', 'manager'],
  cluster: ['common', 'formation', 'peers', 'membership', 'leadership', 'placement'],
  api: ['wire', 'common', 'diagnosis', 'forwarding', 'streams', 'topics', 'topic-reads', 'agents', 'admin'],
  groups: ['table', 'shards', 'members'],
  query: ['common', 'logql', 'records', 'pipeline', 'metrics', 'index', 'scan', 'shard', 'fan-out', 'follow'],
  export: ['files', 'archive', 'common', 'places', 'shard', 'control'],
  sql: ['common', 'postgres', 'catalog', 'syntax', 'encoding', 'child', 'feed'],
  protocols: ['common', 'grpc', 'http', 'otlp', 'loki', 'syslog', 'lumberjack', 'kafka', 'postgres'],
  agent: [
    'common',
    'config',
    'processing',
    'ledger',
    'delivery',
    'files',
    'containers',
    'listeners',
    'central',
    'status',
  ],
  cli: ['common', 'input', 'output', 'search', 'sql', 'agent', 'demo', 'local-cluster', 'commands'],
};

/**
 * The files beside a sub-folder that it may import all the same.
 *
 * @type {Readonly<Record<string, readonly string[]>>}
 */
const filesBelowRooms = { 'base/records': ['byte-buffer.ts', 'errors.ts', 'protobuf.ts', 'varint.ts'] };

/**
 * Packages that only some files of src/ may import, as regular expressions: a native module or a network library that
 * spreads cannot be swapped for the simulator's any more.
 *
 * @type {ReadonlyArray<{ name: string, package: string, importers: string }>}
 */
const confinedPackages = [
  { name: 'leveldb', package: 'classic-level', importers: '^src/(state-store/leveldb|platform/node-disk)' },
  { name: 's3', package: '@aws-sdk/[^/]+', importers: '^src/object-store/s3' },
  { name: 'zstd', package: '@cloudpss/zstd', importers: '^src/zstd/bindings[.]ts$' },
  {
    name: 'grpc',
    package: '(@grpc/[^/]+|grpc-health-check)',
    importers: '^src/(api/forwarding/|api/wire/(descriptors|cold-)|auth/|protocols/(grpc/|otlp/grpc-)|client/)',
  },
  { name: 'duckdb', package: '@duckdb/[^/]+', importers: '^src/sql/(child/|encoding/|postgres/|common/row-encoder)' },
  { name: 'logging', package: 'pino', importers: '^src/platform/' },
  { name: 'metrics', package: 'prom-client', importers: '^src/platform/' },
  { name: 'command-line', package: 'commander', importers: '^src/cli/' },
];

module.exports = { layers, rooms, filesBelowRooms, confinedPackages };
