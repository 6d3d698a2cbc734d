/** The release that is being pinned: the built checkout that RELEASE_CHECKOUT names. */
import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import path from 'node:path';
import { Build } from '../support/build.js';
import { pinnedFile } from '../support/releases.js';

const checkout = process.env['RELEASE_CHECKOUT'];
if (!checkout) throw new Error('Set RELEASE_CHECKOUT to a built git checkout of the release to pin.');

export const release = new Build(path.resolve(checkout));

const commit = execFileSync('git', ['rev-parse', '--short=7', 'HEAD'], { cwd: release.root, encoding: 'utf8' }).trim();
mkdirSync(pinnedFile(commit, ''), { recursive: true });

export const outputFile = (name: string): string => pinnedFile(commit, name);
