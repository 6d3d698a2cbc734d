/** The release that is being pinned, which is the built checkout that RELEASE_CHECKOUT names, and its files in testdata/. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect } from 'vitest';
import { entriesOf, writeArchive } from '../support/archive.js';
import type { Entry } from '../support/archive.js';
import { Build } from '../support/build.js';
import { fixedDirectory } from '../support/fixed-directory.js';
import { pinnedFile, releases } from '../support/releases.js';

const checkout = process.env['RELEASE_CHECKOUT'];
if (!checkout) throw new Error('Set RELEASE_CHECKOUT to a built git checkout of the release to pin.');

export const release = new Build(path.resolve(checkout));

const head = execFileSync('git', ['rev-parse', 'HEAD'], { cwd: release.root, encoding: 'utf8' }).trim();
const listed = releases.find(({ commit }) => head.startsWith(commit));
if (!listed) throw new Error(`Commit ${head} is not a release. Add it to test/released/support/releases.ts.`);
mkdirSync(pinnedFile(listed, ''), { recursive: true });

export const outputFile = (name: string): string => pinnedFile(listed, name);

/** Stores what the release answered, for the comparison with later builds. */
export function writeRecorded(name: string, recorded: object): void {
  writeFileSync(outputFile(`${name}.json`), `${JSON.stringify(recorded, null, 1)}\n`);
}

/** Leaves out what names the machine: LevelDB's text logs, and the host and the lock in holder.json. */
export function archive(directory: string, name: string, isWanted: (file: string) => boolean = () => true): void {
  const entries = entriesOf(directory)
    .filter(([file]) => isWanted(file) && !/\/LOG(\.old)?$/.test(file))
    .map(([file, content]): Entry => {
      if (path.basename(file) !== 'holder.json') return [file, content];
      return [
        file,
        Buffer.from(
          JSON.stringify({
            ...(JSON.parse(String(content)) as object),
            hostname: 'pinned',
            lockCreatedUnixMs: undefined,
          }),
        ),
      ];
    });
  const telling = entries.filter(([, content]) =>
    [tmpdir(), release.root].some((place) =>
      content?.toString('latin1').replaceAll(fixedDirectory, '').includes(`${place}/`),
    ),
  );
  expect(telling.map(([file]) => file)).toEqual([]);
  writeArchive(outputFile(`${name}.bin`), entries);
}
