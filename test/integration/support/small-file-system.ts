/** A small file system of its own, where this machine lets us mount one. */
import { spawnSync } from 'node:child_process';
import { closeSync, mkdirSync, openSync, writeSync } from 'node:fs';
import { onTestFinished } from 'vitest';

const mib = 2 ** 20;

/** Mounts a file system of that size; tells why not when it cannot. That takes root, and is a failure where CI says that it can. */
export function mountSmallFileSystem(directory: string, bytes: number): string | undefined {
  mkdirSync(directory);
  const { status, stderr, error } = spawnSync('mount', ['-t', 'tmpfs', '-o', `size=${bytes}`, 'tmpfs', directory], {
    encoding: 'utf8',
  });
  if (status !== 0) {
    const refusal = error?.message ?? stderr.trim();
    if (process.env['LOGBOOM_CI_MOUNT'] === 'required') throw new Error(`no file system can be mounted: ${refusal}`);
    return `needs Linux and root, to mount a file system: ${refusal}`;
  }
  onTestFinished(() => void spawnSync('umount', ['-l', directory]));
  return undefined;
}

/** Takes all the space that is left. */
export function fillUp(file: string): void {
  const descriptor = openSync(file, 'a');
  for (let size = mib; size >= 512;) {
    try {
      if (writeSync(descriptor, Buffer.alloc(size)) < size) size /= 2;
    } catch {
      size /= 2;
    }
  }
  closeSync(descriptor);
}
