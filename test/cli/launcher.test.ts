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

/** Returns a variable as the launcher leaves it for the command, which does not run. */
async function variableFor(line: string, name: string, given?: string): Promise<string> {
  const preload = path.join(await temporaryDirectory(), 'print.cjs');
  writeFileSync(
    preload,
    `require('node:fs').existsSync = () => { console.log(process.env.${name} ?? ''); process.exit(); };`,
  );
  const args = ['--require', preload, launcher, ...line.split(' ')];
  const { stdout } = await promisify(execFile)(process.execPath, args, { env: { ...process.env, [name]: given } });
  return stdout.trim();
}

test.each(['server', 'dev --port 1', '-- server', 'cluster local run-node', 'snapshot restore'])(
  'logboom %s gets a large thread pool',
  async (line) => {
    expect(await variableFor(line, 'UV_THREADPOOL_SIZE')).toBe('16');
  },
);

test.each(['query server', 'search web run-node', 'agent', 'demo', 'cluster local', 'snapshot verify', '-h server'])(
  'logboom %s keeps the default thread pool',
  async (line) => {
    expect(await variableFor(line, 'UV_THREADPOOL_SIZE')).toBe('');
  },
);

test("the operator's size of the thread pool wins", async () => {
  expect(await variableFor('server', 'UV_THREADPOOL_SIZE', '7')).toBe('7');
});

test.each([
  ['OFF', true],
  ['false', true],
  ['0', true],
  [' no', true],
  ['on', false],
  ['1', false],
  ['', false],
])('LOGBOOM_RUNTIME_TUNING=%j turns the tuning off: %s', async (value, isOff) => {
  expect((await variableFor('query', 'LOGBOOM_RUNTIME_TUNING', value)) === 'off').toBe(isOff);
});

test('any other value of LOGBOOM_RUNTIME_TUNING is a usage error', async () => {
  await expect(variableFor('query', 'LOGBOOM_RUNTIME_TUNING', 'of')).rejects.toMatchObject({
    code: 2,
    stderr: 'logboom: LOGBOOM_RUNTIME_TUNING: "of" is not valid: it must be on or off\n',
  });
});
