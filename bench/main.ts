/** `npm run bench -- NAME [FLAGS]` runs one benchmark. Each reads its own flags. */

type Benchmark = readonly [name: string, load: () => Promise<unknown>, summary: string];

const benchmarks: readonly Benchmark[] = [
  ['day', () => import('./day/main.js'), 'a steady load and one open dashboard, beside VictoriaLogs'],
  ['fleet', () => import('./fleet/main.js'), 'small requests of 400 pods, then a dashboard, beside VictoriaLogs'],
  ['questions', () => import('./questions/main.js'), 'everyday queries on two data sets, beside VictoriaLogs'],
  ['month', () => import('./month/main.js'), 'searches, counts and SQL over 10 GB, beside VictoriaLogs'],
  ['search', () => import('./search/main.js'), 'look-ups and counts in plain text, beside VictoriaLogs'],
  ['ingest', () => import('./ingest/main.js'), 'large requests of each protocol, beside VictoriaLogs'],
  ['spread', () => import('./spread/main.js'), 'how evenly six nodes share ingest and scans, and what shards cost'],
  ['peers', () => import('./peers/main.js'), 'appends, reads and failover, beside Kafka, JetStream and etcd'],
  ['links', () => import('./links/main.js'), 'bulk loads and catching up on full links, and a distant appender'],
  ['kafka', () => import('./kafka/main.js'), "Produce and Fetch with Kafka's Java client, beside Kafka"],
  ['agent', () => import('./agent/main.js'), 'tailing files, beside the OpenTelemetry Collector'],
  ['ingest-rules', () => import('./ingest/rules.js'), 'the CPU time that ten ingest rules add'],
  ['sql', () => import('./sql/main.js'), "SQL, beside search and DuckDB's appender"],
  ['tiers', () => import('./tiers/main.js'), 'queries and reads of history that is only in an object store'],
  [
    'bucket',
    () => import('./bucket/main.js'),
    'the month in an object store: new nodes, and searches with empty caches',
  ],
  ['recovery-point', () => import('./recovery-point.js'), 'what a restore would lose, and the cost of less'],
  ['alerts', () => import('./alerts/main.js'), 'the delay of notifications, and the cost of many rules'],
  ['patterns', () => import('./patterns/main.js'), 'the accuracy and speed of the pattern miner'],
  ['start', () => import('./start.js'), 'the start-up time of commands and of an empty node'],
  ['idle', () => import('./idle.js'), 'the CPU time of an idle cluster'],
];

const usage = `Usage: npm run bench -- NAME [FLAGS]

${benchmarks.map(([name, , summary]) => `  ${name.padEnd(16)}${summary}`).join('\n')}

NAME --help lists a benchmark's flags. docs/overview/benchmarks.md has the methods and the figures.`;

const [chosen = '--help'] = process.argv.splice(2, 1);
const [, load] = benchmarks.find(([name]) => name === chosen) ?? [];
if (load !== undefined) {
  await load();
} else if (chosen === '--help' || chosen === '-h') {
  console.log(usage);
} else {
  console.error(`error: there is no benchmark "${chosen}"\n\n${usage}`);
  process.exitCode = 2;
}
