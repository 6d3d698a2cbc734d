// Part of `npm run generate`: writes the pages of docs/ that are made from the code, the tables that are made from
// bench/peers/results.json, the README's summary of the benchmarks, and the copies of the version.
// Tests in test/tooling fail while they are out of date.
import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { format, resolveConfig } from 'prettier';
import { withTables } from '../bench/peers/report/published.js';
import type { Results } from '../bench/peers/report/results.js';
import { configurationPage } from './configuration-page.js';
import { errorsPage } from './errors-page.js';
import { metricsPage } from './metrics-page.js';
import { comparisonsIn, speedPicture, withSpeedTable } from './speed-summary.js';
import { topicSettingsPage } from './topic-settings-page.js';
import { versionedFiles } from './versioned-files.js';

const root = path.resolve(import.meta.dirname, '..');

/** Path, from the root of the checkout, to content. */
export async function generatedPages(): Promise<ReadonlyMap<string, string>> {
  const pages = new Map([
    ['docs/reference/configuration.md', configurationPage()],
    ['docs/reference/errors.md', errorsPage()],
    ['docs/reference/metrics.md', await metricsPage(path.join(root, 'src'))],
    ['docs/reference/topic-settings.md', topicSettingsPage()],
  ]);
  const read = (file: string): Promise<string> => readFile(path.join(root, file), 'utf8');
  const results = JSON.parse(await read('bench/peers/results.json')) as Results;
  const rerunFile = 'bench/peers/rerun.json';
  const rerun = existsSync(path.join(root, rerunFile)) ? (JSON.parse(await read(rerunFile)) as Results) : undefined;
  const benchmarksFile = 'docs/overview/benchmarks.md';
  const benchmarks = withTables(await read(benchmarksFile), results, rerun);
  const comparisons = comparisonsIn(benchmarks);
  pages.set(benchmarksFile, benchmarks).set('README.md', withSpeedTable(await read('README.md'), comparisons));
  for (const [file, text] of pages) {
    const options = await resolveConfig(path.join(root, file));
    pages.set(file, await format(text, { ...options, filepath: file }));
  }
  return pages.set('docs/images/speed.svg', speedPicture(comparisons));
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  for (const [file, text] of [...(await generatedPages()), ...versionedFiles(root)]) {
    await writeFile(path.join(root, file), text);
    console.log(`wrote ${file}`);
  }
}
