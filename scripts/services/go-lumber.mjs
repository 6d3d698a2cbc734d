// A small sender around go-lumber, the library with which Beats speak Lumberjack.
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { cachedProgram } from './cached-program.mjs';

export const name = 'go-lumber';
export const consequence = 'Lumberjack is tested with no real client';

const source = path.resolve(import.meta.dirname, '../../test/integration/third-party/go-lumber');
const hash = createHash('sha256');
for (const file of ['go.mod', 'main.go']) hash.update(readFileSync(path.join(source, file)));

export const { where, install } = cachedProgram(name, hash.digest('hex').slice(0, 12), (run, directory) => {
  const binary = path.join(directory, 'sender');
  run('go', 'build', '-C', source, '-buildvcs=false', '-o', binary, '.');
  return binary;
});
