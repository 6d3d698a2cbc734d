/** Which vitest project each test file belongs to, and which command runs it. CONTRIBUTING.md describes both. */
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import picomatch from 'picomatch';

/** `quick` is `npm test` and `rest` is `npm run test:all`. CI runs both. `sealed` is the soak's part of that name. */
export type Suite = 'quick' | 'rest' | 'soak' | 'sealed';

/** A file belongs to the first project that matches it. Patterns are relative to test/, without `.test.ts`. */
export const projects = {
  collector: 'integration/third-party/otel-collector',
  kafka: 'integration/third-party/kafka{-failover,-franz-go,-tools,/connect/*}',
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

/** These do not fit into the 45 minutes of CI: most third-party clients, and slow cases of real clusters. */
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
  'node/storage-together',
  '{node/purge,services/erasure/{cluster,compressed}}',
  'integration/third-party/{agent,export-pyarrow,kafka-clients,logrotate,nginx-proxy}',
  'integration/third-party/{monitoring,postgres-dialect,python-client,ripgrep}',
  'integration/third-party/{shippers/*,stores/azure}',
  'services/{protocols/postgres/dialect,query/erasure/against-naive,query/in-repository,sql/limits,sql/segments}',
  'integration/node/full-disk-deletion',
  'integration/cluster/old-disks.long',
  'console/{long-search,owners,pages,search-box}',
  'integration/{own-logs/plan,search/index-states,snapshots/full-disk-import}.long',
];

/** `npm test` has at least one file of every kind, and follows a record from its append to a replica's bootstrap. */
export const quickExamples = ['integration/snapshots/append-to-bootstrap', 'integration/third-party/curl'];

/** CI runs `npm test` on Node.js 20, and the rest on the image's version. These files depend on the version, so both run them. */
export const inBothSuites = [
  'integration/third-party/curl',
  'lib/{async/{read-ahead,session-linger},parsers/regexp-engines,platform/{outgoing/proxy,sizing-by-load},zstd/bindings}',
  'core/{state-store/leveldb/leveldb-scans,transport/sessions}',
  'services/protocols/{grpc/{flow-control,goaway,long-timeouts,private-parts},http/web-socket}',
  'services/{ingest/content-encoding,query/pipeline/regexp-{captures,dfa}}',
  '{cli/launcher,lib/own-logs/log-file}',
];

/** `npm test` leaves these to `npm run test:all`, to stay short. Add a file that takes over three seconds. */
export const slow = [
  'cli/{agent,alerts/alert,append-and-read,commands-and-processes,demo,erase/erase,export,groups,search/commands,search/patterns,sql/sql}',
  'cli/{append-topics,input/append-content}',
  'client/{consume/consumer,package,routing/routing,state/replicated-state}',
  'testing/*',
  'cluster-sim/{exit-status,report,shrink,simulation}',
  'collect/agent/{central/central-pipelines,delivery/real-server,delivery/restore}',
  'collect/{agent/files,tailer}/model',
  'contracts/{disks,object-stores}',
  'core/object-store/{file,gcs}',
  'core/partition/{archive/{recovery-point,snapshot-failures,snapshots},repository/{history-guard,purge}}',
  'core/partition/{consensus/storage-faults,install/fetched-snapshots,install/import-permits,install/peer-snapshots}',
  'core/partition/{apply/store-failures,install/segments,replica/crashes}',
  'core/snapshot/{faults,tiering/descriptor-memory}',
  'core/state-store/{leveldb/leveldb-power-loss,store-purge}',
  'core/transport/{faults,tls}',
  'core/wal/{damage,purge}',
  'kernels/{twins,without-simd}',
  '{server/api/topics/read-audit,server/auth/route-permissions,services/owners/owners}',
  'lib/platform/worker-pool',
  'lib/zstd/{client,server}-zstd',
  'node/{corrupt-tail,evicted-history,lost-files,many-partitions,merging,node-lifecycle,node-limits,repository-findings}',
  'server/api/{admin/diagnose-without-node-ca,admin/growth,agents/simulated-cluster}',
  'server/api/streams/{rate-limits,remote-reads,sealed-appends,sealed-reads}',
  'server/api/{local-api,streams/checkpoints,topics/{audit,default-retention,local-limits,topics},wire/wire}',
  'server/auth/{certificate-usage,permissions,tls,withdrawal}',
  'server/restore/{after-restore,histories,lost-segments,sealed-history,tiered-history,verify-and-restore}',
  'server/restore/{copied-repository,largest-cluster,survivors}',
  'services/access/{cluster,node}',
  'services/alerts/{access,cluster,erased,node}',
  'services/dashboards/{cluster,node}',
  '{cli/search/{cookbook,language,mcp},server/api/topics/empty-topics,services/sql/logql-functions}',
  'services/erasure/{access,invariants,node}',
  'services/ingest-rules/{all-writers,cluster,node}',
  'services/recovery/node',
  'services/export/{archive/earlier-records,archive/formats,archive/pagination,archive/trimmed,exporter,methods}',
  'services/groups/{expiry,lag-metrics,members,node,table}',
  'services/ingest/{groups,rate-limits,sink}',
  'services/protocols/kafka/{access,administration,groups/membership,groups/offsets,leader-epochs}',
  'services/{ingest/repeats,protocols/shippers/{docker-parts,ways-in}}',
  'services/protocols/kafka/records/{client-settings,fetch,produce}',
  'services/protocols/postgres/{connections,dialect,queries}',
  'services/protocols/{http/stalled-reader,http/streamed-append,loki/grafana,loki/from-loki,loki/ruler,otlp/server}',
  'services/query/{fan-out/fan-out,fan-out/large-queries,fan-out/stale,shard/searcher}',
  'services/query/{follow/filtered-tail,follow/source-context,index/in-a-node,index/indexer,index/sealed}',
  'services/query/{erasure/readers,in-repository,index/remote,many-topics}',
  'services/query/{columns/against-rows,scan/anywhere,segment/round-trip,segment/segment-file}',
  'services/query/{columns/all-stages,columns/line-filters,columns/many-values,filter/index,filter/index-mutants}',
  'services/sql/{against-duckdb,aggregation,archive,container-memory,garbage-collection,guard,limits,segments,tables}',
  'services/access/sign-in/*',
  'tooling/{build,layers,lint}',
  '{console,integration,kubernetes,released}/**',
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

/**
 * Such files need a process of their own: they replace modules, or look at state of the process that earlier files change.
 * Fake timers are such state, because they also catch the timers of whatever an earlier file has left running.
 */
const needsOwnProcess =
  /\bvi\.(mock|doMock|resetModules)\(|\bvi\.useFakeTimers\((\)|.*'set)|'node:v8'|process\.(memoryUsage|getActiveResourcesInfo)\(/;
/** A file without rounds, a seed or a program of the soak would do in the soak just what it does in CI. */
const variesInSoak = /\/rounds\.js'|'fast-check'|\b(testSeed|soakProgram)\(/;

const matchers = Object.entries(projects).map(([project, pattern]) => ({ project, matches: picomatch(pattern) }));
const isOnlyInSoak = picomatch(onlyInSoak);
const isQuickExample = picomatch(quickExamples);
const isInBothSuites = picomatch(inBothSuites);
const isSlow = picomatch(slow);
const isAgainSealed = picomatch(Object.values(againSealed).flat(), {
  ignore: process.env['LOGBOOM_TEST_TIERED'] === '1' ? notAgainTiered : [],
});
const isSealedCore = picomatch(againSealed.core);

function classify(name: string) {
  const text = readFileSync(path.join(import.meta.dirname, `${name}.test.ts`), 'utf8');
  let { project } = matchers.find(({ matches }) => matches(name))!;
  if (['unit', 'component'].includes(project) && needsOwnProcess.test(text)) project = 'mocked';
  const suites: Suite[] = [];
  if (isInBothSuites(name)) suites.push('quick', 'rest');
  else if (!isOnlyInSoak(name)) suites.push(isSlow(name) && !isQuickExample(name) ? 'rest' : 'quick');
  if (isOnlyInSoak(name) || variesInSoak.test(text) || project === 'upgrade') suites.push('soak');
  const run = { name, file: `test/${name}.test.ts`, project, suites };
  if (!isAgainSealed(name)) return [run];
  const sealedSuites: Suite[] = isSealedCore(name) ? ['rest', 'sealed'] : ['sealed'];
  return [run, { ...run, project: 'sealed', suites: sealedSuites }];
}

export const testFiles = readdirSync(import.meta.dirname, { recursive: true, encoding: 'utf8' })
  .filter((file) => file.endsWith('.test.ts'))
  .flatMap((file) => classify(file.slice(0, -'.test.ts'.length).replaceAll(path.sep, '/')));
