// How the tests run. test/suites.ts says which ones: `--mode SUITE` chooses a suite, and without it any file can be named.
import { availableParallelism } from 'node:os';
import path from 'node:path';
import { defineConfig, type Plugin } from 'vitest/config';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { shortRunFlags } from './scripts/short-run-flags.js';
import { durations, testFiles } from './test/suites.js';
import { DurationReporter, longestFirst } from './test/support/durations.js';
import { patienceMs } from './test/support/patience.js';
import { isSoak } from './test/support/rounds.js';

// Workers inherit it, as a real node gets it from bin/logboom.cjs.
process.env['UV_THREADPOOL_SIZE'] ??= '16';
// The machine's proxy must not get the tests' requests. Its other variables stay, for the package managers that tests run.
for (const name of ['LOGBOOM_USE_PROXY', 'NODE_USE_ENV_PROXY']) delete process.env[name];

/** More than what a test waits for one thing, so that it is that wait which tells what did not come. */
const testTimeout = 5 * patienceMs;

const [src, dist] = [path.join(import.meta.dirname, 'src/'), path.join(import.meta.dirname, 'dist/')];

/**
 * Tests import src/, and get its build, which Node loads by itself. Vitest would compile the source once for each project, and
 * reach every import through a getter.
 */
const builtSource: Plugin = {
  name: 'built-source',
  enforce: 'pre',
  resolveId(name, importer) {
    const file = name.startsWith('.') && importer !== undefined ? path.join(path.dirname(importer), name) : '';
    return file.startsWith(src) ? dist + file.slice(src.length) : undefined;
  },
};

class LongestFirst extends BaseSequencer {
  override sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    return Promise.resolve(longestFirst(files, durations));
  }
}

/** A plugin adds the reporter to those that Vitest chooses, which the option `reporters` would replace. */
const reportDurations: Plugin = {
  name: 'report-durations',
  configureVitest({ vitest: { config } }) {
    // This is called for each project.
    if (!config.reporters.some((one) => one instanceof DurationReporter)) config.reporters.push(new DurationReporter());
  },
};

// Not inherited from the root, whose number of workers would then win over `--maxWorkers`.
const common = {
  // Processes, not threads: native modules, and process-wide state such as signal handlers, stay apart.
  pool: 'forks',
  server: { deps: { external: [/\/dist\//] } },
  setupFiles: ['test/support/choose-disk.ts', 'test/support/seed-fast-check.ts', 'test/support/state-home.ts'],
  // Node.js 20 parses all certificate authorities at its start if this is set, which triples the start of every child process.
  env: { NODE_EXTRA_CA_CERTS: '' },
  testTimeout,
  hookTimeout: testTimeout,
  expect: { poll: { timeout: patienceMs } },
};

/**
 * Files share their process and its modules: importing the sources takes longer than most files' tests. So a test must undo what it
 * changes in the process.
 */
const shared = { isolate: false, restoreMocks: true, unstubEnvs: true, unstubGlobals: true, execArgv: shortRunFlags };

/** For the tests of real processes. */
const withProcesses = {
  // In the soak their files take minutes, beside which the import does not count.
  ...(isSoak ? {} : shared),
  // Their waits take seconds, and each poll is a call that costs both sides.
  expect: { poll: { timeout: patienceMs, interval: 150 } },
};

const options: Readonly<Record<string, object>> = {
  unit: shared,
  component: shared,
  integration: withProcesses,
  long: withProcesses,
  'third-party': withProcesses,
  sealed: {
    ...shared,
    env: { ...common.env, LOGBOOM_TEST_SEALED: '1' },
    setupFiles: [...common.setupFiles, 'test/support/sealing/seal-before-reads.ts'],
  },
  upgrade: { ...withProcesses, globalSetup: ['test/released/support/build-releases.ts'] },
};

export default defineConfig(({ mode }) => {
  const chosen = testFiles.filter(({ project, suites }) =>
    mode === 'test' ? project !== 'sealed' : suites.some((suite) => suite === mode),
  );
  // Only the suites are timed, because a file that runs alone is much faster.
  const timing = ['quick', 'rest'].includes(mode) ? [reportDurations] : [];
  return {
    test: {
      globalSetup: ['test/tooling/build-first.ts', 'test/support/memory-disk.ts'],
      sequence: { sequencer: LongestFirst },
      // More than there are cores: many tests wait for a timer or an election, and the slow ones most of the time.
      maxWorkers: availableParallelism() + (mode === 'rest' ? 2 : 1),
      projects: [...new Set(testFiles.map(({ project }) => project))].map((name) => ({
        // Only modules that Vitest has compiled can be mocked.
        plugins: name === 'mocked' ? timing : [builtSource, ...timing],
        test: {
          ...common,
          ...options[name],
          name,
          include: chosen.filter(({ project }) => project === name).map(({ file }) => file),
        },
      })),
    },
  };
});
