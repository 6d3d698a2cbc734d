// The packages of a package-lock.json, kept in the cache.
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs';
import path from 'node:path';
import { cache } from './cache.mjs';

/** `where` and `install` of a service, from the folder of its package.json. */
export function npmPackages(name, source) {
  function modules() {
    const hash = createHash('sha256').update(readFileSync(path.join(source, 'package-lock.json')));
    return path.join(
      cache,
      `npm-${hash.digest('hex').slice(0, 12)}-${process.platform}-${process.arch}`,
      'node_modules',
    );
  }

  /** The folder for NODE_PATH; undefined when it is not installed. */
  const where = () => (existsSync(modules()) ? modules() : undefined);

  /** Answers why not, or undefined when it is there. */
  function install() {
    if (where() === undefined) {
      mkdirSync(cache, { recursive: true });
      // In a directory of its own until it is whole.
      const staging = mkdtempSync(path.join(cache, '.staging-'));
      try {
        for (const file of ['package.json', 'package-lock.json'])
          copyFileSync(path.join(source, file), path.join(staging, file));
        const options = { cwd: staging, encoding: 'utf8', timeout: 10 * 60_000 };
        const { status, error, stderr } = spawnSync(
          'npm',
          ['ci', '--ignore-scripts', '--no-audit', '--no-fund'],
          options,
        );
        if (status !== 0) return `npm ci failed: ${error?.message ?? stderr.trim().split('\n').slice(-3).join('; ')}`;
        renameSync(staging, path.dirname(modules()));
      } finally {
        rmSync(staging, { recursive: true, force: true });
      }
    }
    console.log(`${name}: the packages are there: ${where()}`);
    return undefined;
  }

  return { where, install };
}
