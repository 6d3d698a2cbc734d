/** Finds the files of the installed package. Other modules cannot use their own location, because bundling moves them. */
import { readFileSync } from 'node:fs';

/** This module is three folders deep wherever it runs: in src/, in dist/, and in a bundle (dist/bundles/PROGRAM/). */
const root = new URL('../../../', import.meta.url);

/** The programs that run in threads and child processes. scripts/build/bundles.mjs makes a bundle of each. */
export type Program =
  | 'ingest-worker'
  | 'query-worker'
  | 'index-worker'
  | 'sealed-worker'
  | 'verify-worker'
  | 'sql-engine'
  | 'log-writer'
  | 'watchdog';

/** @param path relative to the folder of package.json */
export function packageFile(path: string): URL {
  return new URL(path, root);
}

/** Returns the built program also when the caller runs from src/, because a worker cannot load TypeScript. */
export function programFile(program: Program): URL {
  return packageFile(`dist/bundles/${program}/main.js`);
}

export function packageVersion(): string {
  return (JSON.parse(readFileSync(packageFile('package.json'), 'utf8')) as { version: string }).version;
}
