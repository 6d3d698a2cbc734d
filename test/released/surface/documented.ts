/** Settings and metrics, from the pages of docs/ that are generated from the code and kept up to date by a test. */
import { existsSync, readFileSync } from 'node:fs';
import type { Build } from '../support/build.js';

/** The cells of every table row that begins with a name in backquotes, that name without them. */
function rowsOf(build: Build, page: string): string[][] {
  // Releases up to 0.2.0 keep their pages directly in docs/.
  const folder = existsSync(build.path('docs/reference')) ? 'docs/reference' : 'docs';
  return readFileSync(build.path(`${folder}/${page}`), 'utf8')
    .split('\n')
    .filter((line) => line.startsWith('| `'))
    .map((line) => line.split(/(?<!\\)\|/).slice(1, -1))
    .map(([name = '', ...cells]) => [name.replaceAll('`', ''), ...cells].map((cell) => cell.trim()));
}

export function settingFacts(build: Build): string[] {
  return rowsOf(build, 'configuration.md').flatMap(([name, form = '', byDefault = '', , spellings = '']) => [
    ...(spellings.match(/[^` ]+/g) ?? []).map((spelling) => `setting ${name}: ${spelling}`),
    ...(/^\w+(, \w+)+$/.test(form) ? form.split(', ').map((choice) => `setting ${name} may be ${choice}`) : []),
    // A default of several words is a description, which may be reworded.
    ...(byDefault.includes(' ') ? [] : [`setting ${name} is by default ${byDefault}`]),
  ]);
}

export function metricFacts(build: Build): string[] {
  return rowsOf(build, 'metrics.md').map(([name, kind]) => `metric ${name}: ${kind}`);
}
