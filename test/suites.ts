/** Which vitest project each test file belongs to, and which command runs it. CONTRIBUTING.md describes both. */
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import picomatch from 'picomatch';
import { nameOfTestFile, readDurations, recordFile, slowFiles } from './support/durations.js';

/** `quick` is `npm test` and `rest` is `npm run test:all`. CI runs both. `sealed` is the soak's part of that name. */
export type Suite = 'quick' | 'rest' | 'soak' | 'sealed';

/** A file belongs to the first project that matches it. Patterns are relative to test/, without `.test.ts`. */
export const projects = {
  collector: 'integration/third-party/otel-collector',
  kafka: 'integration/third-party/kafka{-consumer-protocol,-failover,-franz-go,-tools,/connect/*}',
  engines: 'integration/third-party/kafka-engines',
  keycloak: 'console/keycloak',
  jdbc: 'integration/third-party/postgres-jdbc',
  exports: 'integration/{exports/*.long,third-party/export-spark}',
  everything: 'everything/everything',
  'third-party': '{integration/third-party,integration/third-party/*,kubernetes}/*',
  steps: 'integration/snapshots/snapshot-steps.long',
  agent: 'integration/agent/agent-faults.long',
  upgrade: 'released/**/*.long',
  long: 'integration/**/*.long',
  integration: '{integration,released}/**',
  console: 'console/*',
  unit: '{bench,lib/{async,base,parsers,patterns,proto,records},core/{disk-space,metadata,partition,raft,retention,sealing,snapshot,state-store,streams,wal},server/{config,pipelines}}/**',
  component: '**',
};

/** These do not fit into the 40 minutes of CI: most third-party clients, and slow cases of real clusters. */
export const onlyInSoak = [
  projects.collector,
  projects.kafka,
  projects.engines,
  projects.jdbc,
  projects.keycloak,
  projects.exports,
  projects.everything,
  'integration/cluster/{cluster-formation,cluster-local,divergence,rolling-restart,rolling-upgrade}.long',
  'integration/cluster/{groups,kafka-groups,kafka-records,topic-reads}.long',
  'integration/cluster/{http-search,search-command,search-index,sql}.long',
  'integration/cluster/{http-ingest,queries,topic-appends}.long',
  'integration/node/{bit-rot,loghub,refused-starts,tails}',
  '{cli/search/patterns,console/{alerts,patterns},server/api/streams/{remote-reads,sealed-reads}}',
  '{node/storage-together,server/restore/largest-cluster}',
  '{node/purge,services/erasure/{cluster,compressed}}',
  'integration/third-party/{agent,export-pyarrow,kafka-clients,logrotate,nginx-proxy}',
  'integration/third-party/{monitoring,postgres-dialect,python-client,ripgrep}',
  'integration/third-party/{shippers/*,stores/azure}',
  'services/{protocols/postgres/dialect,query/erasure/against-naive,query/in-repository,sql/{aggregation,limits,segments}}',
  'integration/{cluster/full-follower,node/full-disk-deletion}',
  'integration/cluster/old-disks.long',
  'console/{long-search,owners,pages,search-box,stale}',
  'integration/{own-logs/plan,search/index-states,snapshots/full-disk-import}.long',
];

/** `npm test` has at least one file of every kind, and follows a record from its append to a replica's bootstrap. */
export const quickExamples = ['integration/snapshots/append-to-bootstrap', 'integration/third-party/curl'];

/** CI runs `npm test` on Node.js 20, and the rest on the image's version. These files depend on the version, so both run them. */
export const inBothSuites = [
  'integration/third-party/curl',
  'lib/{async/{read-ahead,session-linger,signs-of-life},parsers/regexp-engines,platform/{outgoing/proxy,sizing-by-load},zstd/bindings}',
  'core/{state-store/leveldb/leveldb-scans,transport/sessions}',
  'services/protocols/{grpc/{flow-control,goaway,long-timeouts,private-parts},http/web-socket}',
  'services/{ingest/content-encoding,query/pipeline/regexp-{captures,dfa}}',
  '{cli/launcher,lib/own-logs/log-file}',
];

/** `npm test` leaves these to `npm run test:all`, however fast they are. */
export const notInQuick = [
  // They need real processes, or programs that `npm test` does not install.
  '{console,integration,kubernetes,released}/**',
  'cli/search/cookbook',
  // They test workarounds, which CI must do on the image's version of Node.js.
  '{lib/zstd/{client,server}-zstd,node/node-limits,server/auth/permissions,services/protocols/otlp/server}',
];

/** Of the other files, `npm test` has the fastest: as many as take this share of their recorded time. The rest are slow. */
const quickShare = 1 / 10;

/** These keep their files on the real disk, because they are about syncs, reserved space, uncached writes, and inode numbers that come again. */
export const onRealDisk = [
  'contracts/**',
  'lib/{own-logs,platform}/**',
  'core/{object-store/file,state-store/leveldb/**,wal/**}',
  'collect/{agent/files,tailer}/**',
  'integration/agent/**',
  'integration/node/{failed-fsync,kill-under-load}',
  'integration/snapshots/append-to-bootstrap',
];

/** These run a second time in the project `sealed`, where every read finds its records in segment files. CI runs the core. */
export const againSealed = {
  core: [
    'node/node',
    'cli/{read-topics,stream-reset-time}',
    'services/groups/lag-metrics',
    'services/protocols/http/reading',
    'services/sql/tables',
    'services/protocols/kafka/{administration,records/produce}',
  ],
  others: [
    'cli/{append-and-read,append-topics,export,groups,search/commands,sql/sql}',
    'client/consume/consumer',
    'node/node-limits',
    'server/api/{streams/checkpoints,topic-reads/large-records,topics/topics}',
    'server/restore/after-restore',
    'services/export/{archive/earlier-records,archive/pagination,archive/trimmed,exporter,methods}',
    'services/groups/node',
    'services/protocols/{http/search,kafka/leader-epochs,kafka/records/fetch,postgres/queries}',
    'services/query/{against-naive,follow/filtered-tail,follow/source-context}',
    'services/sql/{against-duckdb,archive}',
  ],
};

/** Their only tests that read records choose what their snapshots hold, and the soak's part `tiered` takes more snapshots. */
const notAgainTiered = ['server/restore/after-restore', 'services/groups/node'];

/** Such files need a process of their own, and the source compiled by Vitest, which takes seconds. */
const mocksModules = /\bvi\.(mock|doMock|resetModules)\(/;
/**
 * Such files need a process of their own, because they look at state of the process that earlier files change. Fake timers are
 * such state: they also catch the timers of whatever an earlier file has left running.
 */
const needsOwnProcess = /\bvi\.useFakeTimers\((\)|.*'set)|'node:v8'|process\.(memoryUsage|getActiveResourcesInfo)\(/;
/** A file without rounds, a seed or a program of the soak would do in the soak just what it does in CI. */
const variesInSoak = /\/rounds\.js'|'fast-check'|\b(testSeed|soakProgram|restoresAll)\(/;

const matchers = Object.entries(projects).map(([project, pattern]) => ({ project, matches: picomatch(pattern) }));
const isOnlyInSoak = picomatch(onlyInSoak);
const isQuickExample = picomatch(quickExamples);
const isInBothSuites = picomatch(inBothSuites);
const isNotInQuick = picomatch(notInQuick);
const isAgainSealed = picomatch(Object.values(againSealed).flat(), {
  ignore: process.env['LOGBOOM_TEST_TIERED'] === '1' ? notAgainTiered : [],
});
const isOnRealDisk = picomatch(onRealDisk);
const isSealedCore = picomatch(againSealed.core);

const names = readdirSync(import.meta.dirname, { recursive: true, encoding: 'utf8' })
  .filter((file) => file.endsWith('.test.ts'))
  .map((file) => nameOfTestFile(path.join(import.meta.dirname, file)));

export const durations = readDurations(recordFile);
const undecided = names.filter((name) => !isOnlyInSoak(name) && !isInBothSuites(name) && !isNotInQuick(name));
const slow = slowFiles(undecided, durations, quickShare);
const isQuick = (name: string): boolean => isQuickExample(name) || !(isNotInQuick(name) || slow.has(name));

function classify(name: string) {
  const text = readFileSync(path.join(import.meta.dirname, `${name}.test.ts`), 'utf8');
  let { project } = matchers.find(({ matches }) => matches(name))!;
  if (['unit', 'component'].includes(project)) {
    if (mocksModules.test(text)) project = 'mocked';
    else if (needsOwnProcess.test(text)) project = 'isolated';
  }
  const suites: Suite[] = [];
  if (isInBothSuites(name)) suites.push('quick', 'rest');
  else if (!isOnlyInSoak(name)) suites.push(isQuick(name) ? 'quick' : 'rest');
  if (isOnlyInSoak(name) || variesInSoak.test(text) || project === 'upgrade') suites.push('soak');
  const run = { name, file: `test/${name}.test.ts`, project, suites, isOnRealDisk: isOnRealDisk(name) };
  if (!isAgainSealed(name)) return [run];
  const sealedSuites: Suite[] = isSealedCore(name) ? ['rest', 'sealed'] : ['sealed'];
  return [run, { ...run, project: 'sealed', suites: sealedSuites }];
}

export const testFiles = names.flatMap(classify);
