// Part of `npm run generate`: writes proto/descriptors.binpb, which server reflection serves, and proto/declarations.json, from
// which a node loads its service definitions. test/lib/proto/generated.test.ts fails while either is out of date.
import { execFileSync } from 'node:child_process';
import { readdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import protobuf from 'protobufjs';

const root = path.resolve(import.meta.dirname, '..');
const directories = ['proto', 'node_modules/grpc-health-check/proto'];

/** Encoded sets that follow each other are one set. Comments are left out: every start of a node would decode them. */
export function buildDescriptors(): Buffer {
  const buf = path.join(root, 'node_modules/.bin/buf');
  const flags = ['--as-file-descriptor-set', '--exclude-source-info', '--output', '-'];
  return Buffer.concat(directories.map((each) => execFileSync(buf, ['build', each, ...flags], { cwd: root })));
}

/**
 * Returns the package logboom.v1 in the JSON form that proto-loader takes, with one declaration on each line. The loader
 * cannot use the descriptor set: it would keep the fields' names in snake case, and take maps for lists.
 */
export function buildDeclarations(): string {
  const directory = path.join(root, 'proto');
  const files = readdirSync(path.join(directory, 'logboom/v1')).filter((name) => /^\w+\.proto$/.test(name));
  const parsed = new protobuf.Root();
  parsed.resolvePath = (_importer, file) => path.join(directory, file);
  parsed.loadSync(files.toSorted().map((name) => `logboom/v1/${name}`));
  const lines = (parsed.lookup('logboom.v1') as protobuf.Namespace).nestedArray.map((declaration) => {
    if (declaration instanceof protobuf.Type && declaration.nestedArray.length > 0)
      throw new Error(`${declaration.name} has a nested type, which src/server/api/wire/descriptors.ts cannot look up`);
    return `"${declaration.name}":${JSON.stringify(declaration.toJSON())}`;
  });
  return `{\n${lines.join(',\n')}\n}\n`;
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  writeFileSync(path.join(root, 'proto/descriptors.binpb'), buildDescriptors());
  writeFileSync(path.join(root, 'proto/declarations.json'), buildDeclarations());
  console.log('wrote proto/descriptors.binpb and proto/declarations.json');
}
