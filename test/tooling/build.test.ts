import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, rmSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { temporaryDirectory } from '../support/temporary-directory.js';

const root = path.resolve(import.meta.dirname, '../..');

test('the build compiles only after a source or an output has changed', async () => {
  const directory = await temporaryDirectory();
  const at = (name: string): string => path.join(directory, name);
  for (const name of ['scripts', 'package-lock.json', 'tsconfig.json'])
    cpSync(path.join(root, name), at(name), { recursive: true });
  symlinkSync(path.join(root, 'node_modules'), at('node_modules'));
  mkdirSync(at('src'));
  const write = (name: string, text: string): void => {
    writeFileSync(at(name), text);
    utimesSync(at(name), 1, 1);
  };
  const build = () => spawnSync(process.execPath, [at('scripts/build.mjs'), 'modules'], { encoding: 'utf8' });
  const compiled = { status: 0, stderr: 'building the modules\n' };

  write('src/a.ts', 'export const a = 1;');
  write('src/b.ts', 'export const b = 1;');
  expect(build()).toMatchObject(compiled);
  expect(build()).toMatchObject({ status: 0, stderr: '' });

  write('src/a.ts', 'export const a = ;;');
  expect(build()).toMatchObject({ status: 1, stderr: expect.stringContaining('src/a.ts:1') as string });
  write('src/a.ts', 'export const a = 1;');
  expect(build()).toMatchObject(compiled);

  rmSync(at('dist/a.js'));
  expect(build()).toMatchObject(compiled);

  rmSync(at('src/b.ts'));
  expect(build()).toMatchObject(compiled);
  expect([existsSync(at('dist/a.js')), existsSync(at('dist/b.js'))]).toEqual([true, false]);
});

test.each([
  [[], /at (async )?runCommandLine \(.*dist\/bundles\/cli\//],
  [['--enable-source-maps'], /at (async )?runCommandLine \(.*src\/cli\/program\.ts:\d+/],
])('a stack trace of the bundle names its functions (%j)', async (flags, frame) => {
  const preload = path.join(await temporaryDirectory(), 'trace.cjs');
  writeFileSync(
    preload,
    'Error.stackTraceLimit = 50; process.stdout.write = () => { console.trace(); process.exit(); };',
  );
  const args = [...flags, '--require', preload, path.join(root, 'bin/logboom.cjs'), '--version'];
  expect(spawnSync(process.execPath, args, { encoding: 'utf8' }).stderr).toMatch(frame);
});
