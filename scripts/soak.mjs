// `npm run soak [PART...]`: the tests that take too long for every change. CONTRIBUTING.md says which to run when.
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdirSync, openSync, readFileSync, writeFileSync, writeSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import path from 'node:path';
import { setInterval } from 'node:timers';
import { stripVTControlCharacters } from 'node:util';
import { Argument, program } from 'commander';
import { parts, seed, sim, simulatorNiceness } from './soak-parts.mjs';

const root = path.dirname(import.meta.dirname);
const logDirectory = path.join(root, 'artifacts', 'soak');
const progressIntervalMs = 60_000;
/** With fewer cores, real nodes miss heartbeats, and hold elections that their tests do not expect. */
const coresPerLane = 2;

/** A test that lacks one of its part's services fails, instead of being skipped. */
function environmentOf({ services = [] }) {
  const required = [...services, 'mount'].map((name) => [`LOGBOOM_CI_${name.toUpperCase()}`, 'required']);
  return { ...process.env, LOGBOOM_TEST_SEED: seed, ...Object.fromEntries(required) };
}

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
  const env = environmentOf(parts[name]);
  const failures = [];
  say(`${name}: started`);
  for (const command of parts[name].commands) {
    if (isInterrupted) return;
    writeSync(log, `$ ${command}\n`);
    const [file, ...args] = command.split(' ');
    // In a process group of its own, so that an interruption also reaches the workers and the servers that it has started.
    const child = spawn(file, args, { cwd: root, env, stdio: ['ignore', log, log], detached: true });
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

async function runRealLanes(names) {
  const waiting = [...new Set(names.map((name) => parts[name].lane))].filter(
    (lane) => lane !== 'alone' && lane !== 'simulator',
  );
  const width = Math.max(1, Math.floor(availableParallelism() / coresPerLane));
  const work = async () => {
    while (waiting.length > 0) await runLane(waiting.shift(), names);
  };
  await Promise.all(Array.from({ length: width }, work));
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
await Promise.all([runLane('simulator', names), runRealLanes(names)]);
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
