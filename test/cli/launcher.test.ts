import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { temporaryDirectory } from '../support/temporary-directory.js';

const launcher = path.join(import.meta.dirname, '../../bin/logboom.cjs');

test.each([true, false])('a server warns of Alpine only there (%s)', async (isAlpine) => {
  const preload = path.join(await temporaryDirectory(), 'system.cjs');
  // It ends the process where the launcher looks for the build, since nothing behind that is of interest.
  const exists = `(file) => (file === '/etc/alpine-release' ? ${isAlpine} : process.exit())`;
  writeFileSync(preload, `require('node:fs').existsSync = ${exists};`);
  const { stderr } = await promisify(execFile)(process.execPath, ['--require', preload, launcher, 'server', '--help']);
  expect(stderr.includes('Alpine is not supported')).toBe(isAlpine);
});
