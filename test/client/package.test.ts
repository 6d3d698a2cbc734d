/** The package `logboom-client`, installed from its tarball outside the checkout. */
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { build } from 'esbuild';
import { afterAll, beforeAll, expect, test } from 'vitest';
import * as library from '../../src/client/index.js';
import { ServedCommands } from '../cli/served-commands.js';

const root = path.resolve(import.meta.dirname, '../..');
const served = new ServedCommands(['--partitions=1']);
let directory: string;
let project: string;

/** What `npm run` has set would point npm at the checkout. */
const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(npm_|NODE_PATH$)/.test(name)));

async function run(cwd: string, program: string, ...args: string[]): Promise<string> {
  const { stdout } = await promisify(execFile)(program, args, { cwd, env }).catch(
    (error: Error & { stdout: string }) => {
      throw new Error(`${error.message}${error.stdout}`);
    },
  );
  return stdout.trim();
}

/** The program copies a stream, in batches large enough for the worker thread, and prints what it has seen. */
const program = `
async function main({ LogboomClient, isLogboomError, ...rest }) {
  const [address, copy] = process.argv.slice(2);
  const warnings = [];
  const logger = { ...rest.noLogger, warn: (message) => warnings.push(message) };
  const client = new LogboomClient({ address, logger });
  let threads = 0;
  process.on('worker', (worker) => worker.once('message', () => threads++));
  await client.streams.create(copy);
  const appender = await client.appender(copy, { labels: { by: 'package' } });
  const values = [];
  for await (const { value } of client.read('written')) values.push(value);
  let rounds = 0;
  // The last round begins after the thread has loaded zstd.
  for (let isLast = false; !isLast && rounds < 500; rounds++) {
    isLast = threads > 0;
    await Promise.all(values.map((value) => appender.append(value)));
    await new Promise((resolve) => setTimeout(resolve, threads > 0 ? 0 : 200));
  }
  const isKnown = await client.streams.get('missing').catch((error) => isLogboomError(error, 'STREAM_NOT_FOUND'));
  await client.close();
  console.log(JSON.stringify({ rounds, threads, warnings, isKnown }));
}`;

const written = [
  'small',
  'a line of text '.repeat(100),
  'a longer line '.repeat(30_000),
  randomBytes(9000).toString('hex'),
];

beforeAll(async () => {
  directory = mkdtempSync(path.join(tmpdir(), 'logboom-package-'));
  project = path.join(directory, 'project');
  mkdirSync(project);
  const tarball = await run(root, process.execPath, 'scripts/pack-client.mjs', directory);
  writeFileSync(path.join(project, 'package.json'), '{ "private": true }');
  await run(project, 'npm', 'install', '--offline', '--no-audit', `--cache=${path.join(directory, 'cache')}`, tarball);
  writeFileSync(path.join(project, 'esm.mjs'), `import * as logboom from 'logboom-client';${program}\nmain(logboom);`);
  writeFileSync(path.join(project, 'cjs.cjs'), `${program}\nmain(require('logboom-client'));`);
  // These are uncompressed, compressed by WebAssembly and by the native library, and with labels.
  await served.client.streams.create('written');
  for (const [index, value] of written.entries())
    await served.client.append('written', [value], index === 3 ? { labels: { host: 'a' } } : {});
});

afterAll(() => rmSync(directory, { recursive: true, force: true }));

async function expectCopy(cwd: string, file: string, copy: string): Promise<void> {
  const seen = JSON.parse(await run(cwd, process.execPath, file, served.client.address, copy)) as { rounds: number };
  expect(seen).toMatchObject({ threads: 1, warnings: [], isKnown: true });
  const texts: string[] = [];
  for await (const { text } of served.client.read(copy)) texts.push(text);
  expect(texts).toEqual(Array.from({ length: seen.rounds }, () => written).flat());
  expect((await served.client.streams.get(copy)).storedBytes).toBeLessThan(texts.join('').length / 10);
}

test('it is one package of under 15 MB, without native code or an install script', () => {
  const modules = path.join(project, 'node_modules');
  expect(readdirSync(modules).filter((name) => !name.startsWith('.'))).toEqual(['logboom-client']);
  const files = readdirSync(modules, { recursive: true, encoding: 'utf8' });
  expect(files.reduce((sum, file) => sum + statSync(path.join(modules, file)).size, 0)).toBeLessThan(15e6);
  expect(files.filter((file) => /\.(node|gyp)$/.test(file))).toEqual([]);
  expect(readFileSync(path.join(project, 'package-lock.json'), 'utf8')).not.toContain('hasInstallScript');
  expect(readFileSync(path.join(modules, 'logboom-client/LICENSES.txt'), 'utf8')).toMatch(/@cloudpss.*@grpc/s);
});

test.each(['index.mjs', 'index.cjs'])(
  "%s resolves no package at run time, which webpack's build would fail on",
  (file) => {
    expect(readFileSync(path.join(project, 'node_modules/logboom-client', file), 'utf8')).not.toMatch(
      /\.resolve\([`"']@/,
    );
  },
);

test("import and require give the same classes, and all that 'logboom' exports", async () => {
  const script = `import('logboom-client').then((imported) => console.log(JSON.stringify(
    Object.keys(imported).filter((name) => imported[name] === require('logboom-client')[name]))))`;
  expect(JSON.parse(await run(project, process.execPath, '-e', script))).toEqual(Object.keys(library).toSorted());
});

test("its errors are recognized by the copy in 'logboom', which a test's cluster uses", () => {
  const packed = createRequire(path.join(project, 'any.cjs'))('logboom-client') as typeof library;
  expect(packed.LogboomError).not.toBe(library.LogboomError);
  expect(library.isLogboomError(new packed.LogboomError('SEQ_MISMATCH', ''), 'SEQ_MISMATCH')).toBe(true);
  expect(packed.isClientError(new library.ClientError('CLOSED', ''), 'CLOSED')).toBe(true);
  expect(packed.isLogboomError(new library.ClientError('CLOSED', ''))).toBe(false);
});

test.each(['esm.mjs', 'cjs.cjs'])('%s reads and appends compressed batches', (file) => expectCopy(project, file, file));

test.each([
  ['esm.mjs', 'esm', 'bundle.mjs'],
  ['cjs.cjs', 'cjs', 'bundle.cjs'],
] as const)('so does a bundle of %s as %s, away from node_modules', async (entry, format, file) => {
  const { warnings } = await build({
    entryPoints: [path.join(project, entry)],
    outfile: path.join(directory, file),
    bundle: true,
    platform: 'node',
    format,
    minify: format === 'esm',
    keepNames: true,
  });
  expect(warnings).toEqual([]);
  await expectCopy(directory, file, file);
});

test('the example of its README runs', async () => {
  const readme = readFileSync(path.join(project, 'node_modules/logboom-client/README.md'), 'utf8');
  const example = /```js\n(.*?)```/s.exec(readme)![1]!;
  expect(example).toContain('127.0.0.1:7400');
  writeFileSync(path.join(project, 'example.mjs'), example.replace('127.0.0.1:7400', served.client.address));
  expect((await run(project, process.execPath, 'example.mjs')).split('\n')).toEqual([
    'level=info order 17 is paid',
    'level=error order 17 is lost',
    'found: level=error order 17 is lost',
  ]);
});

test('its declarations are complete, for both kinds of module', async () => {
  const source = `import { LogboomClient } from 'logboom-client';
    export const seq: Promise<number> = new LogboomClient().append('s', ['a']).then(({ firstSeq }) => firstSeq);
    // @ts-expect-error
    void new LogboomClient().append('s', [{ value: 17 }]);`;
  for (const file of ['typed.mts', 'typed.cts']) writeFileSync(path.join(project, file), source);
  const compiler = [
    path.join(root, 'node_modules/typescript-7/bin/tsc'),
    '--noEmit',
    '--strict',
    '--module',
    'nodenext',
  ];
  const types = ['--typeRoots', path.join(root, 'node_modules/@types')];
  expect(await run(project, process.execPath, ...compiler, ...types, 'typed.mts', 'typed.cts')).toBe('');
});
