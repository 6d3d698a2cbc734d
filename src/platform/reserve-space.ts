/** Disk space for a file without writing it. Node has no fallocate(2), so the program of util-linux or BusyBox makes the call. */
import { spawn } from 'node:child_process';
import * as fs from 'node:fs';
import { promisify } from 'node:util';

/**
 * By the numbers of statfs(2): ext4, XFS and tmpfs. They let a write into reserved space succeed on a full disk. Others may accept
 * the call and promise less.
 */
const trustedFileSystems: readonly number[] = [0xef53, 0x5846_5342, 0x0102_1994];
const statBlockBytes = 512;

/**
 * Answers whether the file now has `sizeBytes`, and blocks for all of them. Why not is of no interest: the caller then writes the
 * bytes, and that write reports a full or broken disk.
 */
export async function reserveSpace(descriptor: number, sizeBytes: number): Promise<boolean> {
  try {
    const { type } = await fs.promises.statfs(`/proc/self/fd/${descriptor}`);
    if (!trustedFileSystems.includes(type) || !(await runFallocate(descriptor, sizeBytes))) return false;
    const { size, blocks } = await promisify(fs.fstat)(descriptor);
    return size >= sizeBytes && blocks * statBlockBytes >= sizeBytes;
  } catch {
    return false;
  }
}

/** The program gets the descriptor, not the path: it may outlive a killed node, and the path belong to another file by then. */
function runFallocate(descriptor: number, sizeBytes: number): Promise<boolean> {
  return new Promise((resolve, reject) => {
    spawn('fallocate', ['-l', String(sizeBytes), '/proc/self/fd/3'], {
      stdio: ['ignore', 'ignore', 'ignore', descriptor],
      env: { PATH: process.env['PATH'] },
    })
      .on('error', reject)
      .on('exit', (code) => resolve(code === 0));
  });
}
