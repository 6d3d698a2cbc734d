import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';

test.each([
  ['win32', 1, /does not run on Windows.*WSL 2/],
  ['darwin', 0, /^$/],
  ['linux', 0, /^$/],
])('on %s, the check before `npm start` exits with %i', (platform, code, message) => {
  const script = `Object.defineProperty(process, 'platform', { value: '${platform}' }); require('./scripts/prestart.cjs');`;
  const { status, stderr } = spawnSync(process.execPath, ['-e', script], { encoding: 'utf8' });
  expect(status).toBe(code);
  expect(stderr).toMatch(message);
});
