/** What history costs that only the repository has: docs/overview/benchmarks.md has the method. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { readPieces } from '../corpus/corpus.js';
import { verdictOf, type Bounds, type Figure } from '../fleet/report.js';
import { findProgram } from '../ingest/servers.js';
import { startBucket } from './bucket.js';
import { ingest } from './ingest.js';
import { leaveDisk, measureQuestion, newNodeSeconds, readRate, restarted, tierQuestionsOf } from './measure.js';
import { say, startNode, stopNode, type Node } from './nodes.js';

const usage = `usage: npm run bench -- tiers [FLAGS]
  --parts LIST           some of search,read,node (all)
  --lines N              the fleet's lines (20000000); a segment takes about 150000
  --lines-per-request N  of each push (10)
  --delay-ms N           what the proxy adds to each request (30)
  --directory DIR        where the data goes
  --server-flag=FLAG     a further flag for the nodes
  --json FILE            also write the figures to FILE
It needs the S3 server of \`node scripts/ci-services.mjs s3\`.
The lines of text are made up, or taken from the real logs in LOGBOOM_BENCH_LOGS.`;

const text = { type: 'string' } as const;
const { values } = parseArgs({
  options: {
    parts: { ...text, default: 'search,read,node' },
    lines: { ...text, default: '20000000' },
    'lines-per-request': { ...text, default: '10' },
    'delay-ms': { ...text, default: '30' },
    directory: { ...text, default: tmpdir() },
    'server-flag': { ...text, multiple: true, default: [] },
    json: text,
    help: { type: 'boolean' },
  },
});
const parts = values.parts.split(',');
const [lines, linesPerRequest] = [Number(values.lines), Number(values['lines-per-request'])];
const delayMs = Number(values['delay-ms']);
const program = findProgram('s3');
const isValid =
  parts.every((part) => ['search', 'read', 'node'].includes(part)) &&
  [lines, linesPerRequest, delayMs + 1].every((count) => Number.isInteger(count) && count > 0);
if (values.help || !isValid || program === undefined) {
  console.error(usage);
  process.exit(2);
}

/** The newest lines are not sealed. */
const recordsToRead = Math.min(5_000_000, Math.floor(0.75 * lines));

const directory = mkdtempSync(path.join(values.directory, 'logboom-bench-tiers-'));
const bucket = await startBucket(program, path.join(directory, 'bucket'), delayMs);
process.once('exit', () => rmSync(directory, { recursive: true, force: true, maxRetries: 10 }));
process.once('SIGINT', () => process.exit(130));
const { origin, pieces } = readPieces();
say(`the lines are from ${origin}`);
const start = (name: string): Promise<Node> =>
  startNode(path.join(directory, name), [`--snapshots-repository=${bucket.urlOf(name)}`, ...values['server-flag']]);
const figures: Figure[] = [];
const note = (name: string, value: number, bounds?: Bounds): void => void figures.push({ name, value, bounds });

let node = await start('tenth');
try {
  let tenthSeconds = Number.NaN;
  if (parts.includes('node')) {
    await ingest(node, pieces, { lines: Math.ceil(lines / 10), linesPerRequest });
    await leaveDisk(node);
    note('a new node with a tenth of the history: ready, s', (tenthSeconds = await newNodeSeconds(node)));
  }
  await stopNode(node);

  node = await start('whole');
  const sent = await ingest(node, pieces, { lines, linesPerRequest });
  const localRate = parts.includes('read') ? await readRate((node = await restarted(node)), recordsToRead) : Number.NaN;
  const storedBytes = await leaveDisk(node);
  if (storedBytes === 0) throw new Error('no segment was sealed: give more --lines');
  note('in the repository alone, MB', storedBytes / 1e6);
  for (const question of parts.includes('search') ? tierQuestionsOf(sent.scope) : [])
    figures.push(...(await measureQuestion((node = await restarted(node)), question, { bucket, sent, storedBytes })));
  if (parts.includes('read')) {
    const rate = await readRate((node = await restarted(node)), recordsToRead);
    note('catch-up read: from the disk, records/s', localRate);
    note('catch-up read: from the repository, records/s', rate);
    note('catch-up read: to the local rate', rate / localRate, [0.5, 0.9]);
  }
  if (parts.includes('node')) {
    const seconds = await newNodeSeconds(node);
    note('a new node: ready, s', seconds);
    note('a new node: to the time with a tenth of the history', seconds / tenthSeconds, [2, 1]);
  }
} finally {
  await stopNode(node);
}

const width = Math.max(...figures.map(({ name }) => name.length));
for (const { name, value, bounds } of figures) {
  const judged = bounds === undefined ? '' : `floor ${bounds[0]}, goal ${bounds[1]}: ${verdictOf(value, bounds)}`;
  console.log(`${name.padEnd(width)}  ${String(Number(value.toPrecision(3))).padStart(8)}  ${judged}`);
}
if (values.json !== undefined) writeFileSync(values.json, JSON.stringify(figures, undefined, 2));
// The S3 server and the proxy end with this process.
process.exit();
