// The jars that a pom.xml depends on, kept in the cache.
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs';
import path from 'node:path';
import { cache } from './cache.mjs';

/** `where` and `install` of a service, from the path of its pom.xml. Its place is a directory of jars. */
export function mavenLibraries(name, pom) {
  const directory = path.join(
    cache,
    `jars-${createHash('sha256').update(readFileSync(pom)).digest('hex').slice(0, 12)}`,
  );
  const where = () => (existsSync(directory) ? directory : undefined);

  /** Answers why not, or undefined when it is there. */
  function install() {
    if (where() !== undefined) {
      console.log(`${name}: its jars are there: ${directory}`);
      return undefined;
    }
    const startedMs = performance.now();
    mkdirSync(cache, { recursive: true });
    // In a directory of its own until it is whole.
    const staging = mkdtempSync(path.join(cache, '.staging-'));
    try {
      const args = ['--batch-mode', '--quiet', '--file', pom, 'dependency:copy-dependencies'];
      const { status, error, stdout } = spawnSync('mvn', [...args, `-DoutputDirectory=${staging}`], {
        cwd: staging,
        encoding: 'utf8',
        timeout: 20 * 60_000,
      });
      if (error?.code === 'ENOENT') return 'there is no mvn here to fetch it with';
      if (status !== 0) return `mvn failed: ${error?.message ?? stdout.trim().split('\n')[0]}`;
      renameSync(staging, directory);
    } finally {
      rmSync(staging, { recursive: true, force: true });
    }
    console.log(`${name}: jars fetched in ${Math.round((performance.now() - startedMs) / 1000)} s: ${directory}`);
    return undefined;
  }

  return { where, install };
}
