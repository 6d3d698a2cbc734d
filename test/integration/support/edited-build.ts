/** This build with a few lines of its compiled code changed: the release after it, or one with a defect. */
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import ts from 'typescript';
import { temporaryDirectory } from './temporary-directory.js';

const root = path.resolve(import.meta.dirname, '../../..');
const copied = ['bin', 'src', 'scripts', 'proto', 'package.json', 'package-lock.json', 'tsconfig.json'];
const compilerOptions = { target: ts.ScriptTarget.ES2023, verbatimModuleSyntax: true, removeComments: true };

export interface Edit {
  /** The module's path below `src`, ending in `.js`. */
  readonly file: string;
  /** This text must occur once in the module as tsc compiles it, so that a change of types or comments breaks no test. */
  readonly from: string;
  readonly to: string;
}

/** What to spawn it with, beside the configuration. @throws Error when the code is not any more what the edits expect */
export function editedBuild(edits: readonly Edit[]): readonly string[] {
  const directory = path.join(temporaryDirectory(), 'build');
  mkdirSync(directory);
  for (const name of copied) {
    cpSync(path.join(root, name), path.join(directory, name), { recursive: true });
  }
  symlinkSync(path.join(root, 'node_modules'), path.join(directory, 'node_modules'));
  const edited = new Map<string, string>();
  for (const { file, from, to } of edits) {
    const place = path.join(directory, 'src', file.replace(/\.js$/, '.ts'));
    const code = edited.get(place) ?? ts.transpileModule(readFileSync(place, 'utf8'), { compilerOptions }).outputText;
    const parts = code.split(from);
    if (parts.length !== 2) throw new Error(`${file} has ${parts.length - 1} times: ${from}`);
    edited.set(place, parts.join(to));
  }
  for (const [place, code] of edited) writeFileSync(place, code);
  execFileSync(process.execPath, ['scripts/build.mjs', 'bundles'], { cwd: directory, stdio: 'pipe' });
  return [path.join(directory, 'bin/logboom.cjs'), 'server'];
}

/** Collected is what was without use for this long: no setting allows less than a minute. */
export const collectingAfter = (graceMs: number): readonly Edit[] => [
  { file: 'node/snapshots.js', from: 'const graceMs = snapshots.collectGraceMs;', to: `const graceMs = ${graceMs};` },
  {
    file: 'server/cluster/common/partition-options.js',
    from: 'graceMs: snapshots.collectGraceMs,',
    to: `graceMs: ${graceMs},`,
  },
  { file: 'server/cluster/common/partition-options.js', from: 'snapshots.collectGraceMs / 4', to: `${graceMs / 4}` },
  { file: 'server/cluster/common/partition-options.js', from: 'recoverableMsOf({ snapshots })', to: `${graceMs}` },
];
