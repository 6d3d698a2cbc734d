/**
 * Checks the memory of a container whose processes the kernel kills all together, as Kubernetes arranges on cgroup v2.
 * There a child process cannot be sacrificed for the node, so it has to end before the kernel acts.
 */
import { readFileSync } from 'node:fs';
import path from 'node:path';

/** The memory that several threads can touch between two checks of the watchdog. */
const reserveBytes = 64 * 2 ** 20;

function read(...names: string[]): string {
  try {
    return readFileSync(path.join(...names), 'latin1');
  } catch {
    return '';
  }
}

/** Returns the directory of this process's cgroup, if the kernel kills all of its processes together. */
export function groupKilledTogether(root = '/'): string | undefined {
  const own = /^0::(.*)$/m.exec(read(root, 'proc/self/cgroup'))?.[1];
  const directory = own && path.join(root, 'sys/fs/cgroup', own);
  return directory && read(directory, 'memory.oom.group').trim() === '1' ? directory : undefined;
}

/** The limit is read each time, because a pod can be resized. `max` parses as NaN, so the result is then false. */
export function isNearLimit(directory: string): boolean {
  const allowedBytes = parseInt(read(directory, 'memory.max')) - reserveBytes;
  if (!(parseInt(read(directory, 'memory.current')) > allowedBytes)) return false;
  // Caches fill any limit, and the kernel gives them back before it kills.
  const kept = read(directory, 'memory.stat').matchAll(
    /^(?:anon|shmem|sock|kernel_stack|pagetables|slab_unreclaimable) (\d+)$/gm,
  );
  return [...kept].reduce((sum, [, bytes]) => sum + Number(bytes), 0) > allowedBytes;
}
