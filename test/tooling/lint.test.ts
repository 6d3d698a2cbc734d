import { spawnSync } from 'node:child_process';
import path from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { makePlantedTree, projectRoot } from './planted-tree.js';
import type { PlantedTree } from './planted-tree.js';

// The determinism rules, and the type-aware ones, proved to fire: one planted file a case.

const cases: readonly { readonly file: string; readonly code: string; readonly rule: string | undefined }[] = [
  // The deterministic state machines.
  { file: 'src/core/raft/now.ts', code: 'export const a = Date.now();', rule: 'no-restricted-globals' },
  { file: 'src/core/streams/date.ts', code: 'export const a = new Date(5);', rule: 'no-restricted-globals' },
  { file: 'src/core/metadata/random.ts', code: 'export const a = Math.random();', rule: 'no-restricted-properties' },
  { file: 'src/core/raft/timer.ts', code: 'export const a = setTimeout(() => {}, 1);', rule: 'no-restricted-globals' },
  { file: 'src/core/streams/env.ts', code: "export const a = process.env['A'];", rule: 'no-restricted-globals' },
  { file: 'src/core/metadata/buffer.ts', code: 'export const a = Buffer.alloc(1);', rule: 'no-restricted-globals' },
  { file: 'src/core/raft/fs.ts', code: "export { readFile } from 'node:fs/promises';", rule: 'no-restricted-imports' },
  { file: 'src/core/raft/old-fs.ts', code: "export { readFile } from 'fs/promises';", rule: 'no-restricted-imports' },
  { file: 'src/core/raft/crc.ts', code: "export { crc32 } from 'node:zlib';", rule: 'no-restricted-imports' },
  {
    file: 'src/core/metadata/sort.ts',
    code: "export const a = 'a'.localeCompare('b');",
    rule: 'no-restricted-properties',
  },
  // What runs behind the ports.
  { file: 'src/core/wal/random.ts', code: 'export const a = Math.random();', rule: 'no-restricted-properties' },
  { file: 'src/core/partition/now.ts', code: 'export const a = Date.now();', rule: 'no-restricted-properties' },
  { file: 'src/core/snapshot/date.ts', code: 'export const a = new Date();', rule: 'no-current-date' },
  { file: 'src/core/snapshot/format.ts', code: 'export const a = new Date(5).toISOString();', rule: undefined },
  {
    file: 'src/core/transport/timer.ts',
    code: 'export const a = setInterval(() => {}, 1);',
    rule: 'no-restricted-globals',
  },
  { file: 'src/core/transport/net.ts', code: "export { connect } from 'node:net';", rule: 'no-restricted-imports' },
  { file: 'src/core/transport/http2.ts', code: "export { connect } from 'node:http2';", rule: 'no-restricted-imports' },
  { file: 'src/core/transport/http2/connect.ts', code: "export { connect } from 'node:http2';", rule: undefined },
  {
    file: 'src/core/transport/http2/tcp.ts',
    code: "export { connect } from 'node:net';",
    rule: 'no-restricted-imports',
  },
  { file: 'src/core/wal/fs.ts', code: "export { openSync } from 'node:fs';", rule: 'no-restricted-imports' },
  {
    file: 'src/core/wal/buffer.ts',
    code: "import { Buffer } from 'node:buffer';\nexport const a = Buffer.alloc(1);",
    rule: undefined,
  },
  { file: 'src/core/wal/crc.ts', code: "export { crc32 } from 'node:zlib';", rule: undefined },
  { file: 'src/core/object-store/zip.ts', code: "export { gzip } from 'node:zlib';", rule: 'no-restricted-imports' },
  { file: 'src/core/snapshot/hash.ts', code: "export { createHash } from 'node:crypto';", rule: undefined },
  { file: 'src/core/snapshot/id.ts', code: "export { randomUUID } from 'node:crypto';", rule: 'no-restricted-imports' },
  {
    file: 'src/lib/base/ports/b.ts',
    code: 'export const a = (b: Buffer): number => b.length;\nBuffer.alloc(1);',
    rule: 'no-restricted-globals',
  },
  { file: 'src/lib/base/path.ts', code: "export { join } from 'node:path';", rule: 'no-restricted-imports' },
  { file: 'cluster-sim/random.ts', code: 'export const a = Math.random();', rule: 'no-restricted-properties' },
  {
    file: 'cluster-sim/nodes/timer.ts',
    code: 'export const a = setTimeout(() => {}, 1);',
    rule: 'no-restricted-globals',
  },
  { file: 'cluster-sim/clients/date.ts', code: 'export const a = new Date();', rule: 'no-current-date' },
  { file: 'cluster-sim/faults/fs.ts', code: "export { openSync } from 'node:fs';", rule: 'no-restricted-imports' },
  {
    file: 'cluster-sim/checkers/thread.ts',
    code: "export { Worker } from 'node:worker_threads';",
    rule: 'no-restricted-imports',
  },
  { file: 'cluster-sim/cli/clock.ts', code: 'export const a = performance.now();', rule: undefined },
  { file: 'src/client/now.ts', code: 'export const a = Date.now();', rule: 'no-restricted-properties' },
  { file: 'src/core/wal/promises.ts', code: "export { open } from 'node:fs/promises';", rule: 'no-restricted-imports' },
  // Where ports meet adapters, anything goes.
  { file: 'src/client/ports.ts', code: 'export const a = Date.now();', rule: undefined },
  { file: 'src/node/clock.ts', code: 'export const a = Date.now();', rule: undefined },
  { file: 'src/node/fs.ts', code: "export { openSync } from 'node:fs';", rule: undefined },
  // Rules for all code.
  {
    file: 'src/node/floating.ts',
    code: 'const f = async (): Promise<void> => {};\nf();\nexport { f };',
    rule: 'no-floating-promises',
  },
  {
    file: 'src/node/switch.ts',
    code: "export function f(a: 'x' | 'y'): void {\n  switch (a) {\n    case 'x':\n      return;\n  }\n}",
    rule: 'switch-exhaustiveness-check',
  },
  {
    file: 'src/cli/import.ts',
    code: "import { Stats } from 'node:fs';\nexport type A = Stats;",
    rule: 'consistent-type-imports',
  },
  {
    file: 'src/client/any.ts',
    code: 'export const f = (a: any): boolean => !a;',
    rule: 'no-explicit-any',
  },
  {
    file: 'src/node/assertion.ts',
    code: 'export const f = (a: number[]): number => a[0]!;',
    rule: 'no-non-null-assertion',
  },
];

let tree: PlantedTree;
let findings: readonly { filename: string; code: string }[];

beforeAll(async () => {
  tree = await makePlantedTree(['.oxlint.config.mjs', '.config/lint-rules.mjs', 'tsconfig.json', 'package.json']);
  await tree.plant(Object.fromEntries(cases.map(({ file, code }) => [file, `${code}\n`])));
  const linter = path.join(projectRoot, 'node_modules/oxlint/bin/oxlint');
  const args = [linter, '--config', '.oxlint.config.mjs', '--format', 'json', 'src', 'cluster-sim'];
  const { stdout } = spawnSync(process.execPath, args, { cwd: tree.directory, encoding: 'utf8' });
  const report = JSON.parse(stdout) as { diagnostics: typeof findings; number_of_files: number };
  expect(report.number_of_files).toBe(cases.length);
  findings = report.diagnostics;
});

afterAll(() => tree.remove());

test.each(cases)('$file: $rule', ({ file, rule }) => {
  // A code has the form `plugin(rule)`.
  const rules = findings.filter(({ filename }) => filename === file).map(({ code }) => /\((.*)\)/.exec(code)?.[1]);
  expect(rules).toEqual(rule === undefined ? [] : [rule]);
});
