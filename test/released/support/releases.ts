/** The pinned releases: a folder of testdata/ for each, named after its commit. */
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';

const testdata = path.resolve(import.meta.dirname, '../testdata');

export const releases: readonly string[] = readdirSync(testdata);

export const pinnedFile = (release: string, name: string): string => path.join(testdata, release, name);

export const pinnedFacts = (release: string, list: 'declared' | 'session'): string[] =>
  readFileSync(pinnedFile(release, `surface-${list}.txt`), 'utf8')
    .trimEnd()
    .split('\n');
