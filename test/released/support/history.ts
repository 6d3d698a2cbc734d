/** Builds a release from the git history of this checkout. */
import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { Build, today } from './build.js';

const run = promisify(execFile);

/** The first call installs the release's own packages and compiles it. */
export const buildTimeoutMs = 15 * 60_000;

export async function buildOf(commit: string): Promise<Build> {
  const cache = path.join(process.env['XDG_CACHE_HOME'] ?? path.join(homedir(), '.cache'), 'logboom', 'releases');
  // Native packages are installed for one platform.
  const directory = path.join(cache, `${commit}-${process.platform}-${process.arch}`);
  if (existsSync(directory)) return new Build(directory);

  await run('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: today.root }).catch((cause: unknown) => {
    throw new Error(
      `Release ${commit} is built from the git history, and this checkout does not have that commit. ` +
        'In a shallow clone, run `git fetch --unshallow`; in GitHub Actions, check out with `fetch-depth: 0`.',
      { cause },
    );
  });
  mkdirSync(cache, { recursive: true });
  // Built under another name, so that an interrupted build is never taken for a whole one.
  const staging = mkdtempSync(`${directory}.`);
  try {
    const tarFile = path.join(staging, 'source.tar');
    await run('git', ['archive', '--output', tarFile, commit], { cwd: today.root });
    await run('tar', ['-xf', tarFile], { cwd: staging });
    rmSync(tarFile);
    // The oldest releases check their types in the build. That would take most of the time, and changes nothing in the JavaScript.
    const config = path.join(staging, 'tsconfig.build.json');
    if (existsSync(config))
      writeFileSync(config, readFileSync(config, 'utf8').replace('"noEmitOnError": true', '"noCheck": true'));
    await run(process.execPath, ['scripts/setup.mjs'], { cwd: staging });
    if (!existsSync(directory)) renameSync(staging, directory);
  } finally {
    rmSync(staging, { recursive: true, force: true });
  }
  return new Build(directory);
}
