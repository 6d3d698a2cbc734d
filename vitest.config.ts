// The projects of the test suite. CONTRIBUTING.md says what each holds, and which command runs it.
import { readdirSync, readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import path from 'node:path';
import { defineConfig } from 'vitest/config';
import { patienceMs } from './test/support/patience.js';
import { isSoak } from './test/support/rounds.js';

// Workers inherit it, as a real node gets it from bin/logboom.cjs.
process.env['UV_THREADPOOL_SIZE'] ??= '16';

/** More than what a test waits for one thing, so that it is that wait which tells what did not come. */
const testTimeout = 5 * patienceMs;

/** The test files that contain a pattern. */
function filesWith(pattern: RegExp): string[] {
  return readdirSync(path.join(import.meta.dirname, 'test'), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.test.ts'))
    .map((name) => path.posix.join('test', name))
    .filter((file) => pattern.test(readFileSync(path.join(import.meta.dirname, file), 'utf8')));
}

const unit = [
  'test/{base,bench,config,metadata,parsers,partition,pipelines,proto,raft,retention,snapshot,state-store,streams,wal}/**/*.test.ts',
];
/**
 * These need a process of their own: they replace modules, or look at state of the process that earlier files change.
 * Fake timers are such state, because they also catch the timers of whatever an earlier file has left running.
 */
const mocked = filesWith(
  /\bvi\.(mock|doMock|resetModules)\(|\bvi\.useFakeTimers\((\)|.*'set)|'node:v8'|process\.(memoryUsage|getActiveResourcesInfo)\(/,
);
const integration = ['test/{integration,released}/**/*.test.ts'];
const long = ['test/integration/**/*.long.test.ts'];
/** Apart from the other long tests, because in the soak it alone takes as long as they do. */
const steps = ['test/integration/snapshots/snapshot-steps.long.test.ts'];
/** Also a part of the soak of its own. */
const agent = ['test/integration/agent/agent-faults.long.test.ts'];
const thirdParty = ['test/integration/third-party/*.test.ts'];
/** Only in the soak: the program takes minutes to build. */
const collector = ['test/integration/third-party/otel-collector.test.ts'];
/** Only in the soak, too: JVMs and three nodes for each client. */
const kafka = ['test/integration/third-party/kafka-{failover,franz-go}.test.ts'];
const engines = ['test/integration/third-party/kafka-engines.test.ts'];
const jdbc = ['test/integration/third-party/postgres-jdbc.test.ts'];
const spark = ['test/integration/third-party/export-spark.test.ts'];
const exportFaults = ['test/integration/exports/*.long.test.ts'];
/** They need Chromium, so `npm test` leaves them out. */
const browser = ['test/console/*.test.ts'];
const upgrade = ['test/released/**/*.long.test.ts'];

/** The slowest tests of real clusters, for which the 30 minutes of CI have no room. */
const onlyInSoak = [
  'test/integration/cluster/cluster-formation.long.test.ts',
  'test/integration/cluster/cluster-local.long.test.ts',
  'test/integration/cluster/divergence.long.test.ts',
  'test/integration/cluster/groups.long.test.ts',
  'test/integration/cluster/http-search.long.test.ts',
  'test/integration/cluster/kafka-groups.long.test.ts',
  'test/integration/cluster/kafka-records.long.test.ts',
  'test/integration/cluster/membership.long.test.ts',
  'test/integration/cluster/rolling-restart.long.test.ts',
  'test/integration/cluster/rolling-upgrade.long.test.ts',
  'test/integration/cluster/search-command.long.test.ts',
  'test/integration/cluster/search-index.long.test.ts',
  'test/integration/cluster/sql.long.test.ts',
  'test/integration/cluster/topic-reads.long.test.ts',
  'test/integration/own-logs/plan.long.test.ts',
  'test/integration/search/index-states.long.test.ts',
  'test/integration/snapshots/damaged-snapshots.long.test.ts',
  'test/integration/snapshots/full-disk-import.long.test.ts',
  'test/integration/snapshots/peer-snapshots.long.test.ts',
  'test/integration/snapshots/restore.long.test.ts',
  'test/integration/snapshots/snapshots-s3.long.test.ts',
];

/** The soak leaves out the files that have neither rounds nor a seed: they would do just what they do in CI. */
const varying = new Set(isSoak ? [...onlyInSoak, ...filesWith(/\/rounds\.js'|'fast-check'|\btestSeed\(/)] : []);
const sameAsInCi = isSoak ? filesWith(/^/).filter((file) => !varying.has(file)) : [];

/**
 * Files share their process and its modules: importing the sources takes longer than most files' tests. So a test must undo what it
 * changes in the process.
 */
const shared = { isolate: false, restoreMocks: true, unstubEnvs: true, unstubGlobals: true };
const bundled = { globalSetup: ['test/support/bundle-server.ts'] };

// Not inherited from the root, whose number of workers would then win over `--maxWorkers`.
const common = {
  // Processes, not threads: native modules, and process-wide state such as signal handlers, stay apart.
  pool: 'forks',
  setupFiles: ['test/support/seed-fast-check.ts', 'test/support/state-home.ts'],
  testTimeout,
  hookTimeout: testTimeout,
  expect: { poll: { timeout: patienceMs } },
};

const project = (name: string, include: string[], exclude: string[], options = {}) => ({
  test: { ...common, name, include, exclude, ...options },
});

export default defineConfig({
  test: {
    // More than there are cores: many tests wait for a disk, a timer or an election.
    maxWorkers: availableParallelism() + 1,
    projects: [
      project('unit', unit, [...mocked, ...sameAsInCi], shared),
      project(
        'component',
        ['test/**/*.test.ts'],
        [...unit, ...integration, ...browser, ...mocked, ...sameAsInCi],
        shared,
      ),
      project('mocked', mocked, sameAsInCi),
      project('integration', integration, [...long, ...thirdParty, ...upgrade, ...mocked, ...sameAsInCi], bundled),
      project('long', long, [...steps, ...agent, ...exportFaults, ...(isSoak ? sameAsInCi : onlyInSoak)], bundled),
      project('console', browser, [], bundled),
      project('steps', steps, [], bundled),
      project('agent', agent, [], bundled),
      project(
        'third-party',
        thirdParty,
        [...collector, ...kafka, ...engines, ...jdbc, ...spark, ...sameAsInCi],
        bundled,
      ),
      project('collector', collector, [], bundled),
      project('kafka', kafka, [], bundled),
      project('engines', engines, [], bundled),
      project('jdbc', jdbc, [], bundled),
      project('exports', [...exportFaults, ...spark], [], bundled),
      project('upgrade', upgrade, [], { globalSetup: ['test/released/support/build-releases.ts'] }),
    ],
  },
});
