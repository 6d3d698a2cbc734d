/**
 * The memory of a container whose processes the kernel kills all together, as Kubernetes arranges on cgroup v2. There a child
 * process cannot be sacrificed for the node, so it has to end before the kernel acts.
 */
import { readFileSync } from 'node:fs';
import path from 'node:path';

/** What several threads can touch between two looks of the watchdog. */
const reserveBytes = 64 * 2 ** 20;

function read(...names: string[]): string {
  try {
    return readFileSync(path.join(...names), 'latin1');
  } catch {
    return '';
  }
}

/** The directory of this process's control group, if it is such a one. */
export function groupKilledTogether(root = '/'): string | undefined {
  const own = /^0::(.*)$/m.exec(read(root, 'proc/self/cgroup'))?.[1];
  const directory = own && path.join(root, 'sys/fs/cgroup', own);
  return directory && read(directory, 'memory.oom.group').trim() === '1' ? directory : undefined;
}

/** The limit is read each time, because a pod can be resized. `max` is no number, and so never near. */
export function isNearLimit(directory: string): boolean {
  const allowedBytes = parseInt(read(directory, 'memory.max')) - reserveBytes;
  if (!(parseInt(read(directory, 'memory.current')) > allowedBytes)) return false;
  // Caches fill any limit, and the kernel gives them back before it kills.
  const kept = read(directory, 'memory.stat').matchAll(
    /^(?:anon|shmem|sock|kernel_stack|pagetables|slab_unreclaimable) (\d+)$/gm,
  );
  return [...kept].reduce((sum, [, bytes]) => sum + Number(bytes), 0) > allowedBytes;
}
