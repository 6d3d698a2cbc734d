import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { UsageError } from '../../../bench/peers/options.js';
import { readResults } from '../../../bench/peers/read-results.js';
import { temporaryDirectory } from '../../integration/support/temporary-directory.js';

function fileOf(text: string): string {
  const file = path.join(temporaryDirectory(), 'results.json');
  writeFileSync(file, text);
  return file;
}

const run = (commit: string): string => JSON.stringify({ commit, rows: [{ round: 1 }], failures: [] });

test('each file counts once, also with a byte order mark', () => {
  const file = fileOf(run('a'));
  expect(readResults([file, file, fileOf(`\uFEFF${run('a')}\r\n`)]).rows).toHaveLength(2);
});

test.each([
  [/cannot read .*missing\.json/, () => ['missing.json']],
  [/cannot read .*results\.json/, () => [fileOf('{"rows":[')]],
  [/has no measurements/, () => [fileOf('{}')]],
  [/different commits/, () => [fileOf(run('a')), fileOf(run('b'))]],
])('a wrong file is a usage error: %s', (message, files) => {
  expect(() => readResults(files())).toThrow(UsageError);
  expect(() => readResults(files())).toThrow(message);
});
