import { readFileSync } from 'node:fs';
import { transform } from 'esbuild';
import { expect, test } from 'vitest';
import { applyPatches } from '../../cluster-sim/cli/bundle.js';
import { mutantOptions } from '../../cluster-sim/cli/run-seed.js';
import { sourceMutants } from '../../cluster-sim/mutants/source-mutants.js';

test.each(Object.entries(sourceMutants))('the patches of %s apply and compile', async (mutant, { patches }) => {
  const texts = applyPatches(mutant, patches);
  expect(texts.size).toBeGreaterThan(0);
  const compile = async (text: string): Promise<string> => (await transform(text, { loader: 'ts' })).code;
  for (const [file, text] of texts) expect(await compile(text)).not.toBe(await compile(readFileSync(file, 'utf8')));
});

test.each([
  [
    'src/core/raft/leader.ts',
    'no such text',
    /stale no longer applies: src\/core\/raft\/leader.ts contains `no such text` 0 times/,
  ],
  ['src/core/raft/leader.ts', 'return', /contains `return` \d\d+ times instead of once/],
  ['src/core/raft/gone.ts', 'return', /src\/core\/raft\/gone.ts does not exist/],
])('a patch of %s that looks for "%s" is refused', (file, find, message) => {
  expect(() => applyPatches('stale', [{ file, find, replace: '' }])).toThrow(message);
});

test('unpatched code refuses to run as a source mutant', () => {
  expect(() => mutantOptions('vote-before-durable')).toThrow(/needs a bundle with vote-before-durable/);
});
