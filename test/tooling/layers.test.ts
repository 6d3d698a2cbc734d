import { execFile } from 'node:child_process';
import path from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { makePlantedTree, projectRoot } from './planted-tree.js';
import type { PlantedTree } from './planted-tree.js';

// Rules are worth something only while they fire. The real command with the real configuration runs over a tree of
// planted imports, and must report the forbidden ones and no other.

const allowed: Readonly<Record<string, string>> = {
  'src/lib/base/ids.ts': 'export interface Lsn { readonly lsn: number }\n',
  'src/core/raft/types.ts': "import type { Lsn } from '../../lib/base/ids.js';\nexport type Entry = Lsn;\n",
  'src/core/raft/raft.ts': "import type { Entry } from './types.js';\nexport const raft: Entry = { lsn: 1 };\n",
  'src/core/wal/wal.ts': "import type { Entry } from '../raft/types.js';\nexport const wal: Entry = { lsn: 1 };\n",
  'src/core/state-store/leveldb/leveldb-store.ts':
    "import { ClassicLevel } from 'classic-level';\nexport { ClassicLevel };\n",
  'src/core/raft/index.ts': "export { raft } from './raft.js';\n",
  'src/core/wal/index.ts': "export { wal } from './wal.js';\n",
  'src/node/index.ts': "export { node } from './node.js';\n",
  'src/node/node.ts': "import { raft } from '../core/raft/index.js';\nexport const node = raft;\n",
  'src/core/partition/top.ts': "import './replica/replica.js';\n",
  'src/core/partition/index.ts': "import './replica/replica.js';\n",
  'src/core/partition/replica/replica.ts': "import '../common/types.js';\n",
  'src/core/partition/common/types.ts': 'export type Role = string;\n',
  // The other halves of cycles: one report a cycle.
  'src/core/streams/b.ts': "import { a } from './a.js';\nexport const b = (): unknown => a;\n",
  'src/core/metadata/d.ts': "import type { C } from './c.js';\nexport interface D { c?: C }\n",
  'src/cli/main.ts': "import { node } from '../node/index.js';\nconsole.log(node);\n",
  'cluster-sim/main.ts': "import { node } from '../src/node/node.js';\nconsole.log(node);\n",
  // A layer has several entries, and only src/ is held to them.
  'src/server/api/common/context.ts': 'export interface CallContext { readonly id: number }\n',
  'src/server/api/index.ts': "export type { CallContext } from './common/context.js';\n",
  'src/server/api/for-node.ts': "import './common/context.js';\n",
  'src/server/api/admin/index.ts': 'export const admin = 1;\n',
  'src/server/cluster/peers/json-call.ts': 'export const call = 1;\n',
  'src/services/query/scan/tasks.ts': 'export const tasks = [];\n',
  'src/node/server.ts': "import '../server/api/index.js';\nimport '../server/api/for-node.js';\n",
  'test/inside.test.ts': "import '../src/server/api/common/context.js';\n",
  'bench/inside.ts': "import '../src/services/query/scan/tasks.js';\n",
  'cluster-sim/inside.ts': "import '../src/server/cluster/peers/json-call.js';\n",
};

const forbidden: readonly { readonly rule: string; readonly file: string; readonly text: string }[] = [
  { rule: 'layer-raft', file: 'src/core/raft/up.ts', text: "export { wal } from '../wal/index.js';\n" },
  {
    rule: 'layer-base',
    file: 'src/lib/base/up.ts',
    text: "import type { Entry } from '../../core/raft/types.js';\nexport type E = Entry;\n",
  },
  { rule: 'layer-wal', file: 'src/core/wal/core.ts', text: "export { raft } from '../raft/index.js';\n" },
  { rule: 'layer-client', file: 'src/client/up.ts', text: "export { node } from '../node/index.js';\n" },
  {
    rule: 'layer-streams',
    file: 'src/core/streams/up.ts',
    text: "export const late = () => import('../../node/index.js');\n",
  },
  { rule: 'room-partition/common', file: 'src/core/partition/common/up.ts', text: "import '../replica/replica.js';\n" },
  { rule: 'room-partition/apply', file: 'src/core/partition/apply/up.ts', text: "import '../top.js';\n" },
  {
    rule: 'entry-api',
    file: 'src/services/groups/inside.ts',
    text: "import type { CallContext } from '../../server/api/common/context.js';\nexport type C = CallContext;\n",
  },
  { rule: 'entry-api', file: 'src/node/undeclared.ts', text: "import '../server/api/admin/index.js';\n" },
  {
    rule: 'entry-cluster',
    file: 'src/server/api/inside.ts',
    text: "export { call } from '../cluster/peers/json-call.js';\n",
  },
  {
    rule: 'entry-query',
    file: 'src/node/late.ts',
    text: "export const late = () => import('../services/query/scan/tasks.js');\n",
  },
  { rule: 'entry-raft', file: 'src/node/inside.ts', text: "import '../core/raft/raft.js';\n" },
  { rule: 'own-entry-api', file: 'src/server/api/own.ts', text: "import './for-node.js';\n" },
  { rule: 'layer-unnamed', file: 'src/elsewhere/a.ts', text: "export type { Lsn } from '../lib/base/ids.js';\n" },
  {
    rule: 'base-imports-nothing',
    file: 'src/lib/base/disk.ts',
    text: "export { readFile } from 'node:fs/promises';\n",
  },
  {
    rule: 'package-leveldb',
    file: 'src/core/partition/store.ts',
    text: "export { ClassicLevel } from 'classic-level';\n",
  },
  { rule: 'package-grpc', file: 'src/core/transport/grpc.ts', text: "export { Server } from '@grpc/grpc-js';\n" },
  { rule: 'src-stands-alone', file: 'src/node/sim.ts', text: "import '../../cluster-sim/main.js';\n" },
  { rule: 'simulator-without-cli', file: 'cluster-sim/cli.ts', text: "import '../src/cli/main.js';\n" },
  { rule: 'no-dev-package', file: 'src/node/property.ts', text: "export { property } from 'fast-check';\n" },
  { rule: 'no-unresolvable', file: 'src/core/raft/missing.ts', text: "export { gone } from './gone.js';\n" },
  {
    rule: 'no-cycle',
    file: 'src/core/streams/a.ts',
    text: "import { b } from './b.js';\nexport const a = (): unknown => b;\n",
  },
  {
    rule: 'no-cycle',
    file: 'src/core/metadata/c.ts',
    text: "import type { D } from './d.js';\nexport interface C { d?: D }\n",
  },
];

interface CruiseResult {
  readonly summary: {
    readonly violations: readonly { readonly from: string; readonly rule: { readonly name: string } }[];
  };
}

let tree: PlantedTree;
let reported: readonly string[];

beforeAll(async () => {
  tree = await makePlantedTree([
    '.config/dependency-cruiser.cjs',
    'scripts/layers.cjs',
    'tsconfig.json',
    'package.json',
  ]);
  await tree.plant(allowed);
  await tree.plant(Object.fromEntries(forbidden.map(({ file, text }) => [file, text])));
  const { summary } = await cruise(tree.directory);
  reported = summary.violations.map(({ rule, from }) => `${rule.name} ${from}`);
});

afterAll(() => tree.remove());

test.each(forbidden)('$rule is reported for $file', ({ rule, file }) => {
  expect(reported).toContain(`${rule} ${file}`);
});

test('nothing else is reported', () => {
  expect([...new Set(reported)].sort()).toEqual(forbidden.map(({ rule, file }) => `${rule} ${file}`).sort());
});

function cruise(directory: string): Promise<CruiseResult> {
  const command = path.join(projectRoot, 'node_modules/dependency-cruiser/bin/dependency-cruise.mjs');
  const args = [command, '--config', '.config/dependency-cruiser.cjs', '--output-type', 'json', '.'];
  return new Promise((resolve, reject) => {
    execFile(process.execPath, args, { cwd: directory, maxBuffer: 64 << 20 }, (error, stdout, stderr) => {
      // With this output type the exit code is the number of errors.
      if (stdout === '') reject(new Error(`dependency-cruiser printed nothing: ${stderr}`, { cause: error }));
      else resolve(JSON.parse(stdout) as CruiseResult);
    });
  });
}
