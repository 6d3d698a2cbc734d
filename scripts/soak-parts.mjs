// What the soak consists of. It imports no package, so that the nightly workflow can list the parts without an install.
import { randomInt } from 'node:crypto';
import { readFileSync } from 'node:fs';

export const seed = process.env['LOGBOOM_TEST_SEED'] ?? String(randomInt(2 ** 31));

// Commands are split at spaces and run without a shell, so that a signal reaches the program itself.
const vitest = 'node node_modules/vitest/vitest.mjs run';
const fullRounds = `env LOGBOOM_TEST_SOAK=1 ${vitest} --mode soak --reporter verbose`;
const tsx = 'node --import tsx';
// The simulator has its own clock, so it can take whatever processor time the real clusters leave.
export const simulatorNiceness = 15;
export const sim = `nice -n ${simulatorNiceness} node scripts/sim.mjs`;
/** Every soak has new seeds, because a seed that has passed finds nothing more in the same code. */
const range = (profile, count, time) =>
  `${sim} run --profile ${profile} --seeds ${seed}..${Number(seed) + count - 1} --time ${time} --jobs 2`;

const servicesOfCi = readFileSync(new URL('../.ci/services', import.meta.url), 'utf8')
  .trim()
  .split('\n');

const underNode = (service, what) => ({
  about: `the tests that depend most on the runtime, under ${what}`,
  lane: 'rest',
  services: [service],
  commands: [`bash scripts/test-under-node.sh ${service}`],
});

/** The parts of one lane run one after another, and lanes side by side if there are cores enough. The lane `alone` runs when the others are done. */
export const parts = {
  swarm: {
    about: 'simulator: 50 new seeds of the whole server, with all faults',
    lane: 'simulator',
    commands: [range('swarm', 50, '10m')],
  },
  profiles: {
    about: 'simulator: new seeds of each other profile, the stored seeds, and a seed that is run twice',
    lane: 'simulator',
    commands: [
      range('wired', 40, '10m'),
      range('churn', 30, '1m'),
      range('cluster', 30, '2m'),
      range('groups', 50, '1m'),
      range('exports', 50, '1m'),
      range('access', 30, '1m'),
      range('state', 50, '30s'),
      range('alerts', 30, '1m'),
      range('sealing', 50, '1m'),
      range('tiering', 50, '1m'),
      range('erasure', 50, '1m'),
      range('merging', 100, '20s'),
      range('operator', 60, '10s'),
      range('bad-node', 200, '20s'),
      range('congestion', 60, '1m'),
      range('large', 2, '30s'),
      range('bootstrap', 60, '1m'),
      range('single', 30, '1m'),
      range('lease', 30, '1m'),
      range('quiet', 30, '2m'),
      range('calm', 1, '2m'),
      `${sim} stored`,
      `${sim} replay ${seed} --time 2m`,
    ],
  },
  mutants: {
    about: 'simulator: every mutant is caught',
    lane: 'simulator',
    commands: [`${sim} mutants --tries 1 --seeds 300 --jobs 2`],
  },
  clusters: {
    about:
      'real clusters, all rounds: membership, snapshots, restore, all events with all holders, S3 away for minutes',
    lane: 'clusters',
    services: ['s3', 'confluent'],
    commands: [`${fullRounds} --project long --maxWorkers 2`],
  },
  steps: {
    about: 'a real cluster with a kill at every step of a snapshot and of an import',
    lane: 'steps',
    services: ['s3'],
    commands: [`${fullRounds} --project steps`],
  },
  rounds: {
    about: 'the tests without server processes, all rounds, with a new seed',
    lane: 'rest',
    commands: [`${fullRounds} --project unit --project component --project mocked --project isolated --maxWorkers 2`],
  },
  sealed: {
    about: 'the tests of paging, producers, retention, Kafka, groups, exports and SQL again, on tiny sealed segments',
    lane: 'rest',
    commands: [`${vitest} --mode sealed --reporter verbose --maxWorkers 2`],
  },
  tiered: {
    about: 'the tests of `sealed` again, on segments that only the repository has',
    lane: 'rest',
    commands: [`env LOGBOOM_TEST_TIERED=1 ${vitest} --mode sealed --reporter verbose --maxWorkers 2`],
  },
  processes: {
    about: 'real processes, all rounds: 25 kills under load, a start with 1 GiB of log, failovers',
    lane: 'rest',
    services: servicesOfCi,
    commands: [`${fullRounds} --project integration --maxWorkers 2`],
  },
  clients: {
    about: 'third-party clients, senders and tools of every protocol, and each supported version of Node.js',
    lane: 'rest',
    services: [
      ...servicesOfCi,
      ...['python', 'pysenders', 'rsyslog', 'syslogng', 'lumber', 'logrotate', 'nginx', 'ripgrep'],
      ...['kafkago', 'kafkajs', 'kafkapython', 'postgresql', 'psycopg', 'postgresjs', 'pyarrow', 'azurite'],
      ...['goexample', 'node22'],
    ],
    commands: [`${fullRounds} --project third-party --maxWorkers 2`],
  },
  agent: {
    about: 'the agent on 1,000 files that rotate, with kills, reloads and a lost state directory',
    lane: 'rest',
    commands: [`${fullRounds} --project agent`],
  },
  collector: {
    about: 'the OpenTelemetry Collector sends a file while the leader is killed',
    lane: 'rest',
    services: ['otelcol'],
    commands: [`${fullRounds} --project collector`],
  },
  kafka: {
    about:
      "four Kafka clients produce and consume in groups while nodes are killed; franz-go's own tests; Kafka's tools, Connect, Debezium and MirrorMaker",
    lane: 'rest',
    services: [
      'kcat',
      'confluent',
      'kafkajava',
      'franzgo',
      'franztests',
      'kafkatools',
      'kafkaconnect',
      'debezium',
      'postgresql',
    ],
    commands: [`${fullRounds} --project kafka --maxWorkers 1`],
  },
  engines: {
    about: 'the Flink and Spark examples, with a new shard, a restart and a killed leader',
    lane: 'rest',
    services: ['flink', 'pyspark', 'sparkkafka'],
    commands: [`${fullRounds} --project engines`],
  },
  keycloak: {
    about: 'signing in with Keycloak',
    lane: 'rest',
    services: ['keycloak', 'chromium'],
    commands: [`${fullRounds} --project keycloak`],
  },
  jdbc: {
    about: "PostgreSQL's JDBC driver: queries, cursors and metadata",
    lane: 'rest',
    services: ['jdbc'],
    commands: [`${fullRounds} --project jdbc`],
  },
  exports: {
    about: 'exports with a kill at every step, deposed leaders and S3 away for minutes; Spark reads the files',
    lane: 'steps',
    services: ['s3', 'pyspark', 'sparks3'],
    commands: [`${fullRounds} --project exports --maxWorkers 1`],
  },
  console: {
    about: 'the console in Chromium, with 100,000 rows and a killed node',
    lane: 'rest',
    services: ['chromium'],
    commands: [`${fullRounds} --project console --maxWorkers 1`],
  },
  upgrade: {
    about: 'a rolling upgrade from each released build, and its client against this server',
    lane: 'rest',
    commands: [`${fullRounds} --project upgrade --maxWorkers 1`],
  },
  containers: {
    about: 'the image and the compose files',
    lane: 'rest',
    services: ['containers'],
    commands: [`${tsx} test/containers/main.ts`],
  },
  kubernetes: {
    about: 'the Helm chart in a real cluster of one node: install, upgrade, scaling, a lost claim',
    lane: 'rest',
    services: ['helm', 'apiserver', 'kubenode', 'containers', 'faults', 's3'],
    commands: [`${fullRounds} --project integration real-api-server`, `${tsx} test/kubernetes/main.ts`],
  },
  faults: {
    about: 'a real cluster under faults of network, disk and process, for 90 s',
    lane: 'rest',
    services: ['faults'],
    commands: [`${tsx} test/cluster-faults/main.ts --seconds 90 --seed ${seed} --require`],
  },
  links: {
    about: 'real TCP over limited links: with TLS, with loss and delay, and with a new node that bootstraps',
    // It allows no election, which the load of other parts would cause.
    lane: 'alone',
    services: ['faults'],
    commands: [`${tsx} test/cluster-faults/links/main.ts`],
  },
  node24: underNode('node24', 'the Node version of the image'),
  node26: underNode('node26', 'the newest Node version'),
  install: {
    about: 'the package, installed from a git URL and from `npm pack` in a fresh clone',
    lane: 'rest',
    commands: ['bash scripts/test-install.sh'],
  },
  everything: {
    about:
      'three secured nodes under all workloads at once for half an hour, with kills; nothing is lost, nothing leaks',
    // Its levels compare one time with another, which the load of other parts would upset.
    lane: 'alone',
    services: ['s3', 'confluent'],
    commands: [`${fullRounds} --project everything`],
  },
};
