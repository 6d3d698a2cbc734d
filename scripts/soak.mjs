// `npm run soak [PART...]`: the tests that take too long for every change. CONTRIBUTING.md says which to run when.
import { spawn, spawnSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { closeSync, mkdirSync, openSync, readFileSync, writeFileSync, writeSync } from 'node:fs';
import path from 'node:path';
import { setInterval } from 'node:timers';
import { stripVTControlCharacters } from 'node:util';
import { Argument, program } from 'commander';

const root = path.dirname(import.meta.dirname);
const logDirectory = path.join(root, 'artifacts', 'soak');
const progressIntervalMs = 60_000;
const seed = process.env['LOGBOOM_TEST_SEED'] ?? String(randomInt(2 ** 31));

// Commands are split at spaces and run without a shell, so that a signal reaches the program itself.
const vitest = 'node node_modules/vitest/vitest.mjs run';
const fullRounds = `env LOGBOOM_TEST_SOAK=1 ${vitest} --reporter verbose`;
const tsx = 'node --import tsx';
// The simulator has its own clock, so it can take whatever processor time the real clusters leave.
const simulatorNiceness = 15;
const sim = `nice -n ${simulatorNiceness} node scripts/sim.mjs`;
const range = (profile, seeds, time) => `${sim} run --profile ${profile} --seeds ${seeds} --time ${time} --jobs 2`;

/** The parts of one lane run one after another, and the lanes side by side. The lane `alone` runs when the others are done. */
const parts = {
  swarm: {
    about: 'simulator: 200 seeds of the whole server, with all faults',
    lane: 'simulator',
    commands: [range('swarm', '1..200', '10m')],
  },
  profiles: {
    about: 'simulator: a range of each other profile, the stored seeds, and seeds that are run twice',
    lane: 'simulator',
    commands: [
      range('wired', '1..80', '10m'),
      range('churn', '1..30', '1m'),
      range('cluster', '1..30', '2m'),
      range('groups', '1..100', '2m'),
      range('exports', '1..100', '2m'),
      range('bootstrap', '1..60', '1m'),
      range('single', '1..30', '1m'),
      range('lease', '1..30', '1m'),
      range('quiet', '1..30', '2m'),
      range('calm', '1..3', '10m'),
      `${sim} stored`,
      ...[3, 5, 8].map((replayed) => `${sim} replay ${replayed} --time 2m`),
    ],
  },
  mutants: {
    about: 'simulator: every mutant is caught',
    lane: 'simulator',
    commands: [`${sim} mutants --tries 1 --seeds 300 --jobs 2`],
  },
  clusters: {
    about: 'real clusters, all rounds: membership, snapshots, restore, S3 away for minutes',
    lane: 'clusters',
    services: ['s3'],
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
    commands: [`${fullRounds} --project unit --project component --project mocked --maxWorkers 2`],
  },
  processes: {
    about: 'real processes, all rounds: 100 kills under load, a start with 1 GiB of log, failovers',
    lane: 'rest',
    services: [
      's3',
      'python',
      'jssenders',
      'pysenders',
      'logrotate',
      'grpcurl',
      'promtool',
      'rsyslog',
      'syslogng',
      'lumber',
      'nginx',
    ],
    commands: [`${fullRounds} --project integration --project third-party --maxWorkers 2`],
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
    about: "four Kafka clients produce and consume in groups while nodes are killed; franz-go's own tests",
    lane: 'rest',
    services: ['kcat', 'confluent', 'kafkajava', 'franzgo', 'franztests'],
    commands: [`${fullRounds} --project kafka --maxWorkers 1`],
  },
  engines: {
    about: 'the Flink and Spark examples, with a new shard, a restart and a killed leader',
    lane: 'rest',
    services: ['flink', 'pyspark', 'sparkkafka'],
    commands: [`${fullRounds} --project engines`],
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
    about: 'a rolling upgrade from the released build, and its client against this server',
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
  node24: {
    about: 'the tests that depend most on the runtime, under the Node version of the image',
    lane: 'rest',
    commands: ['bash scripts/test-under-node24.sh'],
  },
  install: {
    about: 'the package, installed from a git URL and from `npm pack` in a fresh clone',
    lane: 'rest',
    commands: ['bash scripts/test-install.sh'],
  },
  bench: {
    about: 'benchmarks, as ratios to what the machine can do; reported only',
    lane: 'alone',
    commands: [`${tsx} bench/main.ts --check`],
  },
};

const environment = {
  ...process.env,
  LOGBOOM_TEST_SEED: seed,
  // A test that lacks its service fails here, instead of being skipped.
  LOGBOOM_CI_S3: 'required',
  LOGBOOM_CI_CONTAINERS: 'required',
  LOGBOOM_CI_MOUNT: 'required',
  LOGBOOM_CI_OTELCOL: 'required',
  ...Object.fromEntries(
    [...parts.kafka.services, ...parts.engines.services, ...parts.jdbc.services, ...parts.exports.services].map(
      (name) => [`LOGBOOM_CI_${name.toUpperCase()}`, 'required'],
    ),
  ),
};

/** The process of each part that is running, by the part's name. */
const running = new Map();
const results = new Map();
let isInterrupted = false;

const logOf = (name) => path.join(logDirectory, `${name}.log`);
const linesOf = (name) =>
  stripVTControlCharacters(readFileSync(logOf(name), 'utf8'))
    .split('\n')
    .filter((line) => line.trim() !== '');

function since(startedMs) {
  const seconds = Math.round((performance.now() - startedMs) / 1000);
  return `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, '0')}`;
}

const say = (text) => console.log(`[${since(0)}] ${text}`);

/** With autogrouping, Linux gives each session an equal share, and `nice` counts only within one. A detached child is a session. */
function lowerSessionPriority(pid) {
  try {
    writeFileSync(`/proc/${pid}/autogroup`, String(simulatorNiceness));
  } catch {
    // Without autogrouping, `nice` is enough.
  }
}

/** Runs all commands of a part, also after one has failed. */
async function runPart(name) {
  const startedMs = performance.now();
  const log = openSync(logOf(name), 'w');
  const failures = [];
  say(`${name}: started`);
  for (const command of parts[name].commands) {
    if (isInterrupted) return;
    writeSync(log, `$ ${command}\n`);
    const [file, ...args] = command.split(' ');
    // In a process group of its own, so that an interruption also reaches the workers and the servers that it has started.
    const child = spawn(file, args, { cwd: root, env: environment, stdio: ['ignore', log, log], detached: true });
    if (command.startsWith(sim)) lowerSessionPriority(child.pid);
    running.set(name, child);
    const [code, signal] = await once(child, 'exit').catch((error) => [error.message]);
    running.delete(name);
    if (isInterrupted) return;
    if (code === 0) continue;
    const lastLines = linesOf(name).slice(-30);
    failures.push([`--- ${name}: \`${command}\` ended with ${code ?? signal}`, ...lastLines].join('\n'));
  }
  closeSync(log);
  const summary = `${failures.length === 0 ? 'passed' : 'FAILED'} in ${since(startedMs)}`;
  results.set(name, { summary, failures });
  say(`${name}: ${summary}`);
}

async function runLane(lane, names) {
  for (const name of names) if (parts[name].lane === lane && !isInterrupted) await runPart(name);
}

const list = Object.entries(parts).map(([name, { about }]) => `  ${name.padEnd(12)}${about}`);
program
  .name('npm run soak --')
  .description('Runs the tests that take too long for every change. Goes on after a failed part.')
  .addArgument(new Argument('[part...]', 'the parts to run; all when none is named').choices(Object.keys(parts)))
  .addHelpText('after', `\nParts:\n${list.join('\n')}\n\nLOGBOOM_TEST_SEED=N repeats the seed of an earlier run.`)
  .parse();
const names = Object.keys(parts).filter((name) => program.args.length === 0 || program.args.includes(name));

// What cannot be installed fails the parts that need it, and no others.
const services = new Set(names.flatMap((name) => parts[name].services ?? []));
if (services.size > 0)
  spawnSync(process.execPath, ['scripts/ci-services.mjs', ...services], { cwd: root, stdio: 'inherit' });

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
  process.on(signal, () => {
    isInterrupted = true;
    for (const child of running.values()) process.kill(-child.pid, signal);
  });
}
setInterval(() => {
  for (const name of running.keys()) say(`${name}: ... ${linesOf(name).at(-1).trim().slice(0, 140)}`);
}, progressIntervalMs).unref();

mkdirSync(logDirectory, { recursive: true });
say(`seed ${seed}; the output of each part is in ${path.relative(root, logDirectory)}/PART.log`);
const lanes = new Set(names.map((name) => parts[name].lane).filter((lane) => lane !== 'alone'));
await Promise.all([...lanes].map((lane) => runLane(lane, names)));
await runLane('alone', names);

for (const { failures } of results.values()) for (const failure of failures) console.log(`\n${failure}`);
console.log();
for (const name of names) console.log(`${name.padEnd(12)}${results.get(name)?.summary ?? 'interrupted'}`);
const failed = names.filter((name) => results.get(name)?.failures.length !== 0);
if (failed.length === 0) {
  console.log(`\nThe soak passed in ${since(0)}, with seed ${seed}.`);
} else {
  console.log(`\nThe soak failed. To repeat: LOGBOOM_TEST_SEED=${seed} npm run soak -- ${failed.join(' ')}`);
  process.exitCode = 1;
}
