import { readFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { versionedFiles } from '../../scripts/versioned-files.js';
import { releases } from '../released/support/releases.js';
import { packageVersion } from '../support/package-version.js';
import { projectRoot } from './planted-tree.js';

const read = (file: string): string => readFileSync(path.join(projectRoot, file), 'utf8');

test('the chart, the image and the lock file have the version of package.json (npm run generate)', () => {
  for (const [file, text] of versionedFiles(projectRoot)) expect(read(file), file).toBe(text);
  expect(parse(read('deploy/helm/logboom/Chart.yaml'))).toMatchObject({
    version: packageVersion,
    appVersion: packageVersion,
  });
});

test('the changelog dates every release, and each release before this build is pinned', () => {
  const dated = read('CHANGELOG.md').match(/(?<=^## )\S+(?= - \d{4}-\d\d-\d\d$)/gm) ?? [];
  // A release can be pinned only after its own commit.
  const own = packageVersion.endsWith('-dev') ? [] : [packageVersion];
  expect(dated.toReversed()).toEqual([...releases.map(({ version }) => version), ...own]);
});
