import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { buildDeclarations, buildDescriptors } from '../../../scripts/generate-descriptors.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const root = path.resolve(import.meta.dirname, '../../..');

function filesIn(base: string): Record<string, string> {
  const directory = path.join(base, 'src/lib/proto/generated');
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.ts'));
  return Object.fromEntries(names.map((name) => [name, readFileSync(path.join(directory, name), 'utf8')]));
}

test('src/lib/proto/generated is up to date (npm run generate)', async () => {
  const output = await temporaryDirectory();
  const PATH = `${path.join(root, 'node_modules/.bin')}${path.delimiter}${process.env['PATH']}`;
  execFileSync('buf', ['generate', '--template', '.config/buf.gen.yaml', '--output', output], {
    cwd: root,
    env: { ...process.env, PATH },
  });
  const generated = filesIn(output);
  expect(Object.keys(generated)).toContain('logboom/v1/streams.ts');
  expect(filesIn(root)).toEqual(generated);
});

test('proto/descriptors.binpb is up to date (npm run generate)', () => {
  expect(readFileSync(path.join(root, 'proto/descriptors.binpb')).equals(buildDescriptors())).toBe(true);
});

test('proto/declarations.json is up to date (npm run generate)', () => {
  expect(readFileSync(path.join(root, 'proto/declarations.json'), 'utf8')).toBe(buildDeclarations());
});
