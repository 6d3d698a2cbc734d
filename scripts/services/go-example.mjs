// The client in examples/go, on code that is generated from proto/.
import { createHash } from 'node:crypto';
import { cpSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { cachedProgram } from './cached-program.mjs';

export const name = 'go-example';
export const consequence = 'the example client in Go is not tested';

const root = path.resolve(import.meta.dirname, '../..');
const sources = [
  ...['buf.gen.yaml', 'go.mod', 'go.sum', 'main.go'].map((file) => `examples/go/${file}`),
  ...['streams', 'topics'].map((file) => `proto/logboom/v1/${file}.proto`),
];
const hash = createHash('sha256');
for (const file of sources) hash.update(readFileSync(path.join(root, file)));

export const { where, install } = cachedProgram(name, hash.digest('hex').slice(0, 12), (run, directory) => {
  // A copy keeps the generated code out of the checkout.
  for (const file of sources) cpSync(path.join(root, file), path.join(directory, file));
  const buf = path.join(root, 'node_modules/.bin/buf');
  run('sh', '-c', 'cd examples/go && "$0" generate && go build -buildvcs=false -o ../../client .', buf);
  return path.join(directory, 'client');
});
