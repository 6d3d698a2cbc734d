import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { compiledFile, compileWasm } from '../../../../scripts/generate-wasm.js';

it('has what the .wat files compile to; if not, run `npm run generate`', async () => {
  expect(readFileSync(compiledFile, 'utf8')).toBe(await compileWasm());
});
