/** Files whose names look like rotations of one another, and names that are odd. */
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { gzipSync } from 'node:zlib';
import fc from 'fast-check';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Globs } from '../../../../src/collect/agent/files/globs.js';
import { decodePath, encodePath } from '../../../../src/collect/tailer/common/file-names.js';
import { hostFiles } from '../../../../src/collect/tailer/common/file-system.js';
import { escapeGlob } from '../../../../src/server/pipelines/values.js';
import { scene } from './scene.js';
import type { PipelineParts } from './scene.js';

const to = (topic: string, ...paths: string[]): PipelineParts => ({ name: topic, topic, paths });

async function namesScene(copyMs = 20) {
  const parts = await scene({ timings: { copyMs } });
  const { registry, until, drained } = parts;
  const expected: string[] = [];
  const seen = (): string[] =>
    registry.records.map(({ topic, labels, text }) => `${topic} ${path.basename(labels['file']!)}: ${text}`).sort();
  /** Waits for these further records, each as `topic file: text`. */
  const arrive = async (...records: string[]): Promise<void> => {
    expected.push(...records);
    await until(seen).toEqual(expected.sort());
  };
  const nothingElse = async (): Promise<void> => {
    await drained();
    expect(seen()).toEqual(expected);
    expect(registry.losses).toEqual([]);
  };
  return { ...parts, arrive, nothingElse };
}

test.each([
  ['shop.2.log', 'shop.2.log'],
  ['shop.2.log', '*.log'],
  ['shop-2026-01-31.log', 'shop-*'],
  ['shop.log.old', '*.old'],
  ['shop.log.1', 'shop.log.1'],
  ['shop.log-8080', '*'],
])('%s goes whole to the pipeline of %s, although it begins like shop.log', async (name, glob) => {
  const { at, write, append, start, stop, arrive, nothingElse } = await namesScene();
  const pipelines = [to('a', 'shop.log'), to('b', glob)];
  for (const file of ['shop.log', name]) write(file, 'open\n');
  fs.utimesSync(at(name), 1000, 1000);
  await start(...pipelines);
  await arrive('a shop.log: open', `b ${name}: open`);
  append(name, 'sold\n');
  await arrive(`b ${name}: sold`);
  await stop();
  for (const file of ['shop.log', name]) append(file, 'closed\n');
  await start(...pipelines);
  await arrive('a shop.log: closed', `b ${name}: closed`);
  await nothingElse();
});

test.each(['open', 'other'])('a look-alike that appears later with the line %j, and is rotated', async (line) => {
  const { write, append, rename, start, arrive, nothingElse } = await namesScene();
  write('shop.log', 'open\n');
  await start(to('a', 'shop.log'), to('b', 'shop.2.log'));
  await arrive('a shop.log: open');
  write('shop.2.log', `${line}\n`);
  await arrive(`b shop.2.log: ${line}`);
  append('shop.2.log', 'sold\n');
  rename('shop.2.log', 'shop.2.log.1');
  write('shop.2.log', 'closed\n');
  await arrive('b shop.2.log: sold', 'b shop.2.log: closed');
  await nothingElse();
});

test('a look-alike that a checkpoint has as a rotation is handed to its pipeline', async () => {
  const { at, write, append, start, stop, arrive, nothingElse } = await namesScene();
  write('shop.log', 'one\n');
  write('shop.2.log', 'passed over\n');
  fs.utimesSync(at('shop.2.log'), 1000, 1000);
  await start(to('a', 'shop.log'));
  await arrive('a shop.log: one');
  write('shop.3.log', 'astray\n');
  await arrive('a shop.log: astray');
  await stop();
  for (const file of ['shop.2.log', 'shop.3.log']) append(file, 'new\n');
  await start(to('a', 'shop.log'), to('b', 'shop.?.log'));
  await arrive('b shop.2.log: passed over', 'b shop.2.log: new', 'b shop.3.log: new');
  await nothingElse();
});

test.each([
  { how: 'rename', isRunning: true },
  { how: 'rename', isRunning: false },
  { how: 'copy', isRunning: true },
  { how: 'copy', isRunning: false },
])(
  'rotation by $how to names of another pipeline repeats nothing (running: $isRunning)',
  async ({ how, isRunning }) => {
    const { at, write, append, rename, remove, start, stop, arrive, nothingElse } = await namesScene(3_600_000);
    const pipelines = [to('a', 'app.log'), to('rest', 'app.log.1', '*.gz')];
    write('app.log', 'begins 0\n');
    await start(...pipelines);
    await arrive('a app.log: begins 0');
    for (let round = 1; round <= 3; round += 1) {
      if (!isRunning) await stop();
      append('app.log', `ends ${round}\n`);
      if (round > 2) rename('app.log.2.gz', 'app.log.3.gz');
      if (round > 1) {
        write('app.log.2.gz', gzipSync(fs.readFileSync(at('app.log.1'))));
        remove('app.log.1');
      }
      (how === 'copy' ? fs.copyFileSync : fs.renameSync)(at('app.log'), at('app.log.1'));
      write('app.log', `begins ${round}\n`);
      if (!isRunning) await start(...pipelines);
      await arrive(`a app.log: ends ${round}`, `a app.log: begins ${round}`);
    }
    await nothingElse();
  },
);

test('a generation that came and went while the agent was down stays out of a pipeline for all other files', async () => {
  const { write, rename, start, stop, arrive, nothingElse } = await namesScene();
  const pipelines = [to('a', 'app.log'), to('rest', '*')];
  write('app.log', 'one\n');
  await start(...pipelines);
  await arrive('a app.log: one');
  await stop();
  rename('app.log', 'app.2.log');
  write('app.1.log', 'two\n');
  write('app.log', 'three\n');
  await start(...pipelines);
  await arrive('a app.log: two', 'a app.log: three');
  await nothingElse();
});

test('within one pipeline a look-alike is a log of its own if it is spelled out, has rotations, or grows', async () => {
  const { write, append, start, stop, arrive, nothingElse } = await namesScene();
  const pipeline = to('a', '*.log*', 'shop.2.log');
  for (const name of ['shop.log', 'shop.2.log', 'shop.3.log.1', 'shop.3.log', 'shop.4.log']) write(name, `${name}\n`);
  await start(pipeline);
  await arrive(
    ...['a shop.log: shop.log', 'a shop.2.log: shop.2.log', 'a shop.log: shop.4.log'],
    ...['a shop.3.log: shop.3.log.1', 'a shop.3.log: shop.3.log'],
  );
  append('shop.4.log', 'grows\n');
  await arrive('a shop.4.log: grows');
  await stop();
  append('shop.4.log', 'again\n');
  await start(pipeline);
  await arrive('a shop.4.log: again');
  await nothingElse();
});

test('a file is read although a directory or a link has the name that it seems to be rotated from', async () => {
  const { at, write, start, arrive, nothingElse } = await namesScene();
  fs.mkdirSync(at('web'));
  fs.symlinkSync('web-1', at('db'));
  for (const name of ['web-1', 'db-1']) write(name, 'up\n');
  await start(to('a', '*'));
  await arrive('a web-1: up', 'a db-1: up');
  await nothingElse();
});

test('an archive beside a file of its name is read unless it is made of that file', async () => {
  const { write, start, drained } = await scene();
  write('app.log.2', 'kept\n');
  write('app.log.2.gz', gzipSync('kept\n'));
  write('app.log.1', 'plain\n');
  write('app.log.1.gz', gzipSync('packed\n'));
  write('app.log', 'live\n');
  await start({ paths: ['*'] });
  expect((await drained()).sort()).toEqual(['kept', 'live', 'packed', 'plain']);
});

test.each([
  'a\nb',
  '\na',
  'a\r',
  '[a]',
  '{a,b}',
  '*',
  'a?',
  'a\\b',
  '"a"',
  '!a',
  '+(a)',
  'a|b',
  '$a^',
  ' a ',
  '-a',
  'a..b',
  '日志',
])('globs find a file and a directory named %j', (name) => {
  const literal = escapeGlob(name);
  for (const glob of ['/l/**', '/l/**/*.log', '/l/*/*', `/l/${literal}/*.log`, `/l/${literal}/${literal}.log`]) {
    const globs = new Globs([glob]);
    expect(globs.leadsTo(`/l/${name}`) && globs.matches(`/l/${name}/${name}.log`), glob).toBe(true);
  }
});

test('the text of any path leads back to its bytes', () => {
  const piece = fc.oneof(
    fc.uint8Array({ maxLength: 3 }),
    fc.constantFrom('/', 'é', '\uefe9', '🪵').map((text) => Buffer.from(text)),
  );
  fc.assert(
    fc.property(fc.array(piece), (pieces) => {
      const bytes = Buffer.concat(pieces);
      expect(Buffer.from(encodePath(decodePath(bytes.toString('latin1'))))).toEqual(bytes);
    }),
  );
});

test.runIf(process.platform === 'linux')(
  'names that are not UTF-8 are followed through rotation and restart',
  async () => {
    const { at, start, stop, arrive, nothingElse } = await namesScene();
    const latin1 = (name: string): Buffer => Buffer.concat([Buffer.from(at('/')), Buffer.from(name, 'latin1')]);
    fs.mkdirSync(latin1('büro'));
    fs.writeFileSync(latin1('büro/café.log'), 'one\n');
    await start(to('a', '*/caf?.log'));
    fs.writeFileSync(latin1('büro/cafè.log'), 'other\n');
    await arrive('a caf\\xE9.log: one', 'a caf\\xE8.log: other');
    fs.renameSync(latin1('büro/café.log'), latin1('büro/café.log.1'));
    fs.writeFileSync(latin1('büro/café.log'), 'two\n');
    await arrive('a caf\\xE9.log: two');
    await stop();
    await start(to('a', '*/caf?.log'));
    await nothingElse();
  },
);

test('what matches and cannot be read is named in the status, and once in the ledger', async () => {
  const { at, write, start, stored, registry, until } = await scene({ timings: { searchMs: 1 } });
  for (const name of ['app.log', 'secret.log', 'closed/app.log']) write(name, `${name}\n`);
  execFileSync('mkfifo', [at('pipe.log'), at('app.log.1')]);
  fs.symlinkSync('loop.log', at('loop.log'));
  // Modes do not hold for root.
  const real = { ...hostFiles };
  const denied = (): Promise<never> => Promise.reject(new Error('EACCES: permission denied'));
  vi.spyOn(hostFiles, 'open').mockImplementation((file) => (file === at('secret.log') ? denied() : real.open(file)));
  let searches = 0;
  vi.spyOn(hostFiles, 'readdir').mockImplementation((name) =>
    name === at('closed') && ++searches ? denied() : real.readdir(name),
  );
  onTestFinished(() => void vi.restoreAllMocks());
  const collector = await start({ paths: ['**/*.log*'] });
  await stored('app.log');
  await until(() => searches).toBeGreaterThan(2);
  const unread = ['app.log.1', 'closed', 'loop.log', 'pipe.log', 'secret.log'].map(at);
  const status = (): string =>
    [...collector.problems(), ...registry.sources.map((source) => source.status().problem)].join();
  for (const file of unread) await until(status).toContain(`${file}: `);
  expect(registry.losses.map(({ cause, file }) => `${cause} ${file}`).sort()).toEqual(
    unread.map((file) => `unreadable ${file}`),
  );
});

test('the log warns once of a file that only its name makes a rotation', async () => {
  const { write, rename, start, stop, arrive, nothingElse, warnings } = await namesScene();
  const pipeline = to('a', '*.log*');
  for (const name of ['shop.log', 'shop.2.log', 'shop.log.1']) write(name, `${name}\n`);
  await start(pipeline);
  await arrive('a shop.log: shop.log', 'a shop.log: shop.2.log', 'a shop.log: shop.log.1');
  await stop();
  rename('shop.log', 'shop.1.log');
  write('shop.log', 'next\n');
  await start(pipeline);
  await arrive('a shop.log: next');
  await nothingElse();
  expect(warnings).toEqual([expect.stringMatching(/taken for a rotation.*shop\.2\.log/)]);
});
