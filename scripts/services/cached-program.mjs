// A program of one file, taken out of a package and kept in the cache.
import { spawnSync } from 'node:child_process';
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import path from 'node:path';
import { cache } from './cache.mjs';

/**
 * `where` and `install` of a service. `unpack` is given a function that runs a command in an empty directory and throws when
 * it fails, and that directory; it answers the path of the program in there.
 */
export function cachedProgram(name, version, unpack, { timeoutMs = 600_000 } = {}) {
  const binary = path.join(cache, `${name}-${version}-${process.platform}-${process.arch}`, name);
  const where = () => (existsSync(binary) ? binary : undefined);

  /** Answers why not, or undefined when it is there. */
  function install() {
    if (where() !== undefined) {
      console.log(`${name}: ${version} is there: ${binary}`);
      return undefined;
    }
    const startedMs = performance.now();
    mkdirSync(path.dirname(binary), { recursive: true });
    // In a directory of its own until it is whole, so that two that install at a time do not meet.
    const staging = mkdtempSync(path.join(cache, '.staging-'));
    const run = (command, ...args) => {
      const { status, error, stderr } = spawnSync(command, args, {
        cwd: staging,
        encoding: 'utf8',
        timeout: timeoutMs,
      });
      if (error?.code === 'ENOENT') throw new Error(`there is no ${command} here to fetch it with`);
      if (status === 0) return;
      throw new Error(`${command} failed: ${error?.message ?? stderr.trim().split('\n').slice(-3).join('; ')}`);
    };
    try {
      // A copy, because the unpacked file may be a link into a package manager's cache.
      const copy = path.join(staging, name);
      copyFileSync(unpack(run, staging), copy);
      renameSync(copy, binary);
    } catch (error) {
      return error.message;
    } finally {
      rmSync(staging, { recursive: true, force: true });
    }
    console.log(`${name}: installed in ${Math.round((performance.now() - startedMs) / 1000)} s as ${binary}`);
    return undefined;
  }

  return { where, install };
}
