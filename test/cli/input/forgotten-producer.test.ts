/** `append --producer` warns when the server has forgotten a producer that has appended before. */
import { appendFile, readdir, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { FakeServer } from '../../client/fake-server.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { runHere } from '../command-runner.js';

async function start() {
  const server = await new FakeServer().start();
  onTestFinished(() => server.stop());
  server.add('s');
  const directory = await temporaryDirectory();
  const append = async (args: string[], stdin = ''): Promise<string> => {
    const flags = ['--codec=none', '--output=json', `--state-dir=${path.join(directory, 'state')}`];
    const { code, errors } = await runHere(['append', 's', ...args, ...flags], {
      stdin,
      env: { LOGBOOM_ADDRESS: server.address },
    });
    expect(code, errors).toBe(0);
    return errors;
  };
  return { server, directory, append, forget: () => server.stream('s').producers.clear() };
}

test('a pipe starts at its first line again, with a warning that a new producer does not get', async () => {
  const { server, directory, append, forget } = await start();
  expect([await append(['--producer=p']), await append(['--producer=p'], 'a\n')]).toEqual(['', '']);
  forget();
  expect(await append(['--producer=q'], 'b\n')).toBe('');
  expect(await append(['--producer=p'], 'a\n')).toMatch(/^{"warning":".*forgotten producer p .*first line/);
  expect(server.values('s')).toEqual(['a', 'b', 'a']);
  expect(await readdir(path.join(directory, 'state'))).toHaveLength(1);
});

test('a file continues from the local checkpoint, with one warning', async () => {
  const { server, directory, append, forget } = await start();
  const log = path.join(directory, 'app.log');
  await writeFile(log, 'a\n');
  expect(await append([log, '--producer=p'])).toBe('');
  forget();
  expect(await append([log, '--producer=p'])).toMatch(
    /^{"warning":".*forgotten producer p .*if the last run was killed/,
  );
  await appendFile(log, 'b\n');
  expect(await append([log, '--producer=p'])).toBe('');
  expect(server.values('s')).toEqual(['a', 'b']);
});
