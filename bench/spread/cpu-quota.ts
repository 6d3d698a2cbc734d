/** Holds a process and its later children to a share of the CPU, with a control group of version 1 or 2. This needs root. */
import { mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';

/** A short period keeps a throttled node's pauses far below the election timeout. */
const periodMicroseconds = 20_000;

/** Returns the function that removes the group, once its processes have ended. */
export function limitCpu(pid: number, cores: number): () => void {
  // The group lies below the benchmark's own, so that the limits of that one still hold.
  const memberships = readFileSync('/proc/self/cgroup', 'utf8');
  const [, controller = '', own = ''] =
    /^\d+:(cpu|cpu,cpuacct):(.*)$/m.exec(memberships) ?? /^0:():(.*)$/m.exec(memberships) ?? [];
  const isVersion2 = controller === '';
  const group = path.join('/sys/fs/cgroup', controller, own, `logboom-bench-${pid}`);
  const set = (file: string, value: number | string): void => writeFileSync(path.join(group, file), String(value));
  const quotaMicroseconds = Math.round(cores * periodMicroseconds);
  try {
    mkdirSync(group);
    if (isVersion2) {
      set('cpu.max', `${quotaMicroseconds} ${periodMicroseconds}`);
    } else {
      set('cpu.cfs_period_us', periodMicroseconds);
      set('cpu.cfs_quota_us', quotaMicroseconds);
    }
    set('cgroup.procs', pid);
  } catch (cause) {
    throw new Error('--quota needs Linux with the CPU controller of cgroups, and root', { cause });
  }
  return () => rmdirSync(group);
}
