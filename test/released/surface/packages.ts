/** The packages `logboom` and `logboom-client`: what their manifests offer, and what their other entries export. */
import { existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import path from 'node:path';
import { temporaryDirectory } from '../../integration/support/temporary-directory.js';
import type { Build } from '../support/build.js';
import { clientFacts, valueFacts } from './client.js';

interface Manifest {
  readonly name: string;
  readonly bin?: Readonly<Record<string, string>>;
  readonly dependencies?: object;
  readonly exports: Readonly<Record<string, string | Readonly<Record<string, string>>>>;
}

const manifestIn = (folder: string): Manifest =>
  JSON.parse(readFileSync(path.join(folder, 'package.json'), 'utf8')) as Manifest;

function entryOf(folder: string, subpath: string, condition: string): string {
  return path.join(folder, (manifestIn(folder).exports[subpath] as Record<string, string>)[condition]!);
}

export async function packageFacts(build: Build): Promise<string[]> {
  const folder = path.join(temporaryDirectory(), 'logboom-client');
  await build.packClient(folder);
  const declarations = {
    client: entryOf(build.root, '.', 'types'),
    testing: entryOf(build.root, './testing', 'types'),
    clientAlone: entryOf(folder, '.', 'types'),
  };
  return [
    ...manifestFacts(build.root),
    ...manifestFacts(folder),
    ...(await clientFacts(build, declarations)),
    ...valueFacts('testing', await build.import(entryOf(build.root, './testing', 'default'))),
    ...valueFacts('logboom-client module', await build.import(entryOf(folder, '.', 'module'))),
    ...valueFacts('logboom-client default', createRequire(import.meta.url)(entryOf(folder, '.', 'default')) as object),
  ];
}

/** The files behind the names may move, so only their presence is a fact. */
function manifestFacts(folder: string): string[] {
  const { name, bin = {}, dependencies = {}, exports } = manifestIn(folder);
  const targets = [
    ...Object.entries(bin).map(([command, file]) => [`has the command ${command}`, file] as const),
    ...Object.entries(exports).flatMap(([subpath, target]) =>
      Object.entries(typeof target === 'string' ? { default: target } : target).map(
        ([condition, file]) => [`exports ${subpath} for ${condition}`, file] as const,
      ),
    ),
  ];
  return [
    ...targets.filter(([, file]) => existsSync(path.join(folder, file))).map(([offer]) => `package ${name} ${offer}`),
    ...(Object.keys(dependencies).length === 0 ? [`package ${name} has no dependencies`] : []),
  ];
}
