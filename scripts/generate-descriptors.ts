// Part of `npm run generate`: writes proto/descriptors.binpb, which server reflection serves. test/lib/proto/generated.test.ts
// fails while it is out of date.
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

const root = path.resolve(import.meta.dirname, '..');
const directories = ['proto', 'node_modules/grpc-health-check/proto'];

/** Encoded sets that follow each other are one set. Comments are left out: every start of a node would decode them. */
export function buildDescriptors(): Buffer {
  const buf = path.join(root, 'node_modules/.bin/buf');
  const flags = ['--as-file-descriptor-set', '--exclude-source-info', '--output', '-'];
  return Buffer.concat(directories.map((each) => execFileSync(buf, ['build', each, ...flags], { cwd: root })));
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  writeFileSync(path.join(root, 'proto/descriptors.binpb'), buildDescriptors());
  console.log('wrote proto/descriptors.binpb');
}
