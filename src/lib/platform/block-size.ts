/**
 * Finds the unit in which statfs counts blocks. On Linux that is `f_frsize`, which Node does not report; its `bsize` is
 * the preferred size of a transfer. The two are mostly the same, but the mounts of Docker Desktop have 1 MiB and 4 KiB,
 * where NFS has 1 MiB for both. So the unit is derived from the size that `df` reports, once for each file system.
 */
import { execFile } from 'node:child_process';
import type { StatsFs } from 'node:fs';
import { stat } from 'node:fs/promises';
import { promisify } from 'node:util';

/** The usual local file systems, whose `bsize` is their unit, have no more than this. */
const plainBlockBytesMax = 4096;
const dfTimeoutMs = 5000;
/** The attempts are limited, so that a system without `df` does not spawn a process for every free-space check. */
const failuresMax = 3;

type Statistics = Pick<StatsFs, 'type' | 'bsize' | 'blocks'>;

export class BlockSizes {
  readonly #df: (path: string) => Promise<string>;
  readonly #fileSystems = new Map<string, { bytes: Promise<number> | undefined; failures: number }>();

  /** @param df returns the output of `df -Pk` for a path */
  constructor(df = runDf) {
    this.#df = df;
  }

  /** Falls back to `bsize` if `df` fails, because a smaller guess would refuse appends on a disk with free space. */
  async of(path: string, { type, bsize, blocks }: Statistics): Promise<number> {
    if (bsize <= plainBlockBytesMax || blocks === 0) return bsize;
    try {
      const key = `${(await stat(path)).dev} ${type} ${bsize}`;
      const known = this.#fileSystems.get(key) ?? { bytes: undefined, failures: 0 };
      this.#fileSystems.set(key, known);
      known.bytes ??= this.#measure(path, blocks).catch((error: unknown) => {
        if (++known.failures < failuresMax) known.bytes = undefined;
        throw error;
      });
      return await known.bytes;
    } catch {
      return bsize;
    }
  }

  async #measure(path: string, blocks: number): Promise<number> {
    // The names of the device and of the mount point may contain spaces and digits.
    const totalKib = Number(/ (\d+) +-?\d+ +-?\d+ +(?:\d+%|-) +\//.exec(await this.#df(path))?.[1]);
    if (!(totalKib > 0)) throw new Error(`df gives no size for ${path}`);
    // Rounding to a power of two tolerates a small change of size between statfs and `df`, as on a ZFS dataset.
    return 2 ** Math.round(Math.log2((totalKib * 1024) / blocks));
  }
}

async function runDf(path: string): Promise<string> {
  const env = { PATH: process.env['PATH'] ?? '/usr/bin:/bin', LC_ALL: 'C' };
  const { stdout } = await promisify(execFile)('df', ['-Pk', '--', path], { env, timeout: dfTimeoutMs });
  return stdout;
}
