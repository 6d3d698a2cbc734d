/** The files of `--report`. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { UsageError } from './options.js';
import { merge } from './report/results.js';
import type { Results } from './report/results.js';

/** A file that is named twice counts once. @throws UsageError */
export function readResults(files: readonly string[]): Results {
  const all = [...new Set(files.map((file) => path.resolve(file)))].map(readOne);
  try {
    return merge(all);
  } catch (error) {
    throw new UsageError(`--report: ${(error as Error).message}`);
  }
}

function readOne(file: string): Results {
  let results: Results | null;
  try {
    results = JSON.parse(readFileSync(file, 'utf8').trim()) as Results | null;
  } catch (error) {
    throw new UsageError(`--report cannot read ${file}: ${(error as Error).message}`);
  }
  if (results === null || !Array.isArray(results.rows) || !Array.isArray(results.failures))
    throw new UsageError(`--report takes the results.json that --out writes; ${file} has no measurements`);
  return results;
}
