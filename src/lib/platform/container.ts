/** Reads the limits that control groups (v1 or v2) put on this process, as a container or a systemd unit does. */
import { readFileSync } from 'node:fs';
import { availableParallelism, totalmem } from 'node:os';
import path from 'node:path';
import { mib } from '../base/units.js';

export interface Machine {
  /** The cores that the process may use, within its container's quota. */
  readonly cores: number;
  readonly installedBytes: number;
  /** The container's memory limit, if it has one. */
  readonly limitBytes?: number | undefined;
}

function read(...names: string[]): string {
  try {
    return readFileSync(path.join(...names), 'latin1');
  } catch {
    return '';
  }
}

/** Returns the directories of this process's group and its ancestors. A container may see its own group as the root. */
function groupsOf(controller: 'memory' | 'cpu', root: string): string[] {
  const memberships = read(root, 'proc/self/cgroup');
  const v1 = new RegExp(`^\\d+:(?:\\w+,)*${controller}(?:,\\w+)*:(.*)$`, 'm').exec(memberships)?.[1];
  const names = (v1 ?? /^0::(.*)$/m.exec(memberships)?.[1])?.split('/') ?? [];
  const mount = path.join(root, 'sys/fs/cgroup', v1 === undefined ? '' : controller);
  return names.map((_, index) => path.join(mount, ...names.slice(0, index + 1)));
}

/** A group without a limit has `max` in v2, and a huge number in v1. */
function memoryLimitOf(group: string): number {
  const bytes = parseInt(read(group, 'memory.max') || read(group, 'memory.limit_in_bytes'));
  return Number.isSafeInteger(bytes) ? bytes : Infinity;
}

/** A group without a quota has `max` in v2, and -1 in v1. */
function coresOf(group: string): number {
  const text = read(group, 'cpu.max') || `${read(group, 'cpu.cfs_quota_us')} ${read(group, 'cpu.cfs_period_us')}`;
  const [quota = 0, period = 0] = text.split(' ').map(Number);
  return quota > 0 ? Math.ceil(quota / period) : Infinity;
}

/** Returns the directory of the group with the lowest memory limit, if any has one. */
export function limitingGroup(root = '/'): string | undefined {
  return groupsOf('memory', root)
    .filter((group) => memoryLimitOf(group) < Infinity)
    .sort((a, b) => memoryLimitOf(a) - memoryLimitOf(b))[0];
}

export function thisMachine(root = '/'): Machine {
  const group = limitingGroup(root);
  return {
    cores: Math.min(availableParallelism(), ...groupsOf('cpu', root).map(coresOf)),
    installedBytes: totalmem(),
    limitBytes: group === undefined ? undefined : memoryLimitOf(group),
  };
}

/** Returns the size for a cache that has no setting: `bytes`, but at most 1/32 of the container's limit. */
export function cacheWithinLimit(bytes: number): number {
  return Math.min(bytes, Math.floor((thisMachine().limitBytes ?? Infinity) / 32));
}

/**
 * Tells a child process whether it must end to keep the group from its limit. At the limit the kernel stalls the node,
 * and under Kubernetes it then kills all processes together. The limit is read each time, because a pod can be resized.
 */
export function isNearLimit(group: string, residentBytes: number): boolean {
  // The reserve covers what threads can touch between two checks. It grows with the process, so that the largest ends first.
  const allowedBytes = memoryLimitOf(group) - 32 * mib - Math.min(residentBytes / 4, 128 * mib);
  if (!(parseInt(read(group, 'memory.current') || read(group, 'memory.usage_in_bytes')) > allowedBytes)) return false;
  // Caches fill any limit, and the kernel gives them back before it kills.
  const statistics = read(group, 'memory.stat');
  const kept = statistics.includes('total_rss')
    ? /^total_(?:rss|shmem) (\d+)$/gm
    : /^(?:anon|shmem|sock|kernel_stack|pagetables|slab_unreclaimable) (\d+)$/gm;
  return [...statistics.matchAll(kept)].reduce((sum, [, bytes]) => sum + Number(bytes), 0) > allowedBytes;
}
