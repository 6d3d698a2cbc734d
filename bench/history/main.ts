/** What a long history costs, beside release 0.2.0: docs/overview/benchmarks.md has the method. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { today } from '../../test/released/support/build.js';
import { buildOf } from '../../test/released/support/history.js';
import { releases } from '../../test/released/support/releases.js';
import { readPieces } from '../corpus/corpus.js';
import { printTable } from '../fleet/report.js';
import { findProgram } from '../ingest/servers.js';
import { append, ingest } from './ingest.js';
import { measureReads } from './read.js';
import { measureReplicas } from './replica.js';
import { say, withNodes, type Side } from './sides.js';
import { measureSnapshots } from './snapshot.js';

const usage = `usage: npm run bench:history -- [FLAGS]
  --parts LIST        some of snapshot,replica,read (all)
  --sides LIST        some of checkout,0.2.0 (both)
  --appends LIST      the sizes at which a snapshot is measured (100000,400000,1600000)
  --lines N           the fleet's lines, for replica and read (2000000); a segment takes about 150000
  --batches LIST      what is read: some of small,bulk,appends (all)
  --rounds N          how often each read is timed (3)
  --directory DIR     where the data goes
  --profile DIR       write profiles of the checkout's threads to DIR
  --server-flag=FLAG  a further flag for the checkout's nodes
  --json FILE         also write the figures to FILE
The lines of text are made up, or taken from the real logs in LOGBOOM_BENCH_LOGS.`;

const text = { type: 'string' } as const;
const { values } = parseArgs({
  options: {
    parts: text,
    sides: text,
    appends: { ...text, default: '100000,400000,1600000' },
    lines: { ...text, default: '2000000' },
    batches: text,
    rounds: { ...text, default: '3' },
    directory: { ...text, default: tmpdir() },
    profile: text,
    'server-flag': { ...text, multiple: true, default: [] },
    json: text,
    help: { type: 'boolean' },
  },
});

function refuse(problem: string): never {
  console.error(`${problem}${usage}`);
  process.exit(2);
}

function chosen<Name extends string>(flag: 'parts' | 'sides' | 'batches', names: readonly Name[]): Set<Name> {
  const given: readonly string[] = values[flag]?.split(',') ?? names;
  if (given.some((name) => !names.includes(name as Name))) refuse(`--${flag} takes some of ${names.join()}\n`);
  return new Set(given as Name[]);
}

function countOf(flag: string, given: string): number {
  const count = Number(given);
  return Number.isInteger(count) && count > 0 ? count : refuse(`--${flag} takes whole numbers from 1\n`);
}

if (values.help) refuse('');
const release = releases.find(({ version }) => version === '0.2.0')!;
const parts = chosen('parts', ['snapshot', 'replica', 'read']);
const sideNames = chosen('sides', ['checkout', release.version]);
const shapes = parts.has('read') ? chosen('batches', ['small', 'bulk', 'appends']) : new Set();
const [lines, rounds] = [countOf('lines', values.lines), countOf('rounds', values.rounds)];
const sizes = values.appends.split(',').map((size) => countOf('appends', size));
sizes.sort((one, other) => one - other);

const kcat = findProgram('kcat');
if (parts.has('read') && kcat === undefined)
  say('Kafka fetches are left out: run `node scripts/ci-services.mjs kcat` to have them');
const { origin, pieces } = readPieces();
say(`the lines are from ${origin}`);

const sides: Side[] = [];
if (sideNames.has('checkout')) {
  const nodeFlags = values.profile === undefined ? [] : ['--cpu-prof', `--cpu-prof-dir=${values.profile}`];
  sides.push({ name: 'checkout', root: today.root, seals: true, flags: values['server-flag'], nodeFlags, figures: [] });
}
if (sideNames.has(release.version)) {
  say(`building ${release.version}, unless an earlier run has`);
  const { root } = await buildOf(release.commit);
  sides.push({ name: release.version, root, seals: false, flags: [], nodeFlags: [], figures: [] });
}

const directory = mkdtempSync(path.join(values.directory, 'logboom-bench-history-'));
process.once('exit', () => rmSync(directory, { recursive: true, force: true, maxRetries: 10 }));
process.once('SIGINT', () => process.exit(130));

/** A part that fails has no figures and fails the run, but the others still run. */
const run = (work: Parameters<typeof withNodes>[2]): Promise<void> =>
  withNodes(sides, directory, work).catch((error: unknown) => {
    console.error('FAILED:', error);
    process.exitCode = 1;
  });

if (parts.has('replica') || shapes.has('small'))
  await run(async (nodes) => {
    const sent = await ingest(nodes, pieces, { lines, linesPerRequest: 10 });
    if (shapes.has('small')) await measureReads(nodes, sent, { shape: 'small pushes', rounds, kcat });
    if (parts.has('replica')) await measureReplicas(nodes, sent);
  });
/** So many seal all that a read times. */
const linesToRead = Math.min(lines, 750_000);
if (shapes.has('bulk'))
  await run(async (nodes) => {
    const sent = await ingest(nodes, pieces, { lines: linesToRead, linesPerRequest: 1000 });
    await measureReads(nodes, sent, { shape: 'bulk pushes', rounds, kcat });
  });
if (shapes.has('appends'))
  await run(async (nodes) => {
    const sent = await append(nodes, pieces, { lines: linesToRead, linesPerRequest: 10 });
    await measureReads(nodes, sent, { shape: 'small appends', rounds, kcat });
  });
if (parts.has('snapshot')) await run((nodes) => measureSnapshots(nodes, pieces, sizes));

const figures = Object.fromEntries(sides.map((side) => [side.name, side.figures]));
printTable(['checkout', figures['checkout'] ?? []], [release.version, figures[release.version] ?? []]);
if (values.json !== undefined) writeFileSync(values.json, JSON.stringify(figures, undefined, 2));
