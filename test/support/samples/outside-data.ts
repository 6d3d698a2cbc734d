/** Other projects' files, which add test cases where LOGBOOM_TEST_DATA names their folder. See CONTRIBUTING.md. */
import { existsSync, readdirSync } from 'node:fs';
import path from 'node:path';

const outside = process.env['LOGBOOM_TEST_DATA'];

/** A wrong path is an error, because skipped cases would hide it. */
function filesBelow(subfolder: string, extension: string): string[] {
  if (!outside) return [];
  const folder = path.resolve(outside, subfolder);
  const names = existsSync(folder) ? readdirSync(folder, { recursive: true, encoding: 'utf8' }) : [];
  const files = names.filter((name) => name.endsWith(extension)).map((name) => path.join(folder, name));
  if (files.length === 0) throw new Error(`${folder} has no ${extension} files. Correct or unset LOGBOOM_TEST_DATA.`);
  return files.sort();
}

/** Returns the paths of the samples of https://github.com/logpai/loghub, or none without the variable. */
export const loghubFiles = (): string[] => filesBelow('data/loghub', '.log');

/** Returns the paths of the scenarios of https://github.com/etcd-io/raft, or none without the variable. */
export const etcdScenarioFiles = (): string[] => filesBelow('scenarios/raft', '.txt');
