/**
 * A kubelet takes over the machine that it sees: mounts, cgroups, firewall rules, kernel settings. So the cluster gets namespaces of
 * its own, without a route to anywhere. When their first process ends, the kernel ends all others and drops mounts and network.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { run, until } from '../../containers/commands.js';

const cgroupRoot = '/sys/fs/cgroup';
const isCgroupV2 = existsSync(path.join(cgroupRoot, 'cgroup.controllers'));

/** What a kubelet would write into the kernel, for the whole machine, unless it reads these values. */
const kernelSettings = {
  'vm/overcommit_memory': 1,
  'vm/panic_on_oom': 0,
  'kernel/panic': 10,
  'kernel/panic_on_oops': 1,
  'kernel/keys/root_maxkeys': 1_000_000,
  'kernel/keys/root_maxbytes': 25_000_000,
};

/** The hierarchies of cgroup v1, with this process's place in each. */
function hierarchies(): { readonly options: string; readonly mount: string; readonly own: string }[] {
  return [...readFileSync('/proc/self/cgroup', 'utf8').matchAll(/^\d+:([^:]+):(.*)$/gm)].map(
    ([, options = '', own = '']) => ({ options, mount: path.join(cgroupRoot, options.replace('name=', '')), own }),
  );
}

/** Answers the exit code. The command must call {@link furnishNamespaces} first. */
export async function runIsolated(command: readonly string[]): Promise<number> {
  // With v1, below this process's own, so that its limits hold for the pods. With v2, a cgroup with processes cannot pass on controllers.
  const parents = isCgroupV2 ? [cgroupRoot] : hierarchies().map(({ mount, own }) => path.join(mount, own));
  const cgroups = parents.map((parent) => path.join(parent, `logboom-kubernetes-${process.pid}`));
  try {
    for (const cgroup of cgroups) {
      mkdirSync(cgroup);
      for (const name of ['cpuset.cpus', 'cpuset.mems'].filter((one) => !isCgroupV2 && existsSync(`${cgroup}/${one}`)))
        writeFileSync(path.join(cgroup, name), readFileSync(path.join(cgroup, '..', name)));
    }
    const enter = `${cgroups.map((cgroup) => `echo $$ >'${cgroup}/cgroup.procs'`).join(' && ')} && exec "$@"`;
    const unshare = 'unshare --net --mount --uts --ipc --cgroup --pid --mount-proc --kill-child'.split(' ');
    // The first process must reap orphans, which a shell does and Node does not.
    const first = ['bash', '-c', '"$@" & wait $!', 'bash'];
    const child = spawn('bash', ['-c', enter, 'bash', ...unshare, ...first, ...command], { stdio: 'inherit' });
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => child.kill('SIGKILL'));
    const [code] = (await once(child, 'exit')) as [number | null];
    return code ?? 1;
  } finally {
    for (const cgroup of cgroups) await until(`${cgroup} to be empty`, async () => removeCgroup(cgroup), Boolean);
  }
}

/** False while it has processes. */
function removeCgroup(cgroup: string): boolean {
  if (!existsSync(cgroup)) return true;
  for (const entry of readdirSync(cgroup, { withFileTypes: true }))
    if (entry.isDirectory() && !removeCgroup(path.join(cgroup, entry.name))) return false;
  try {
    rmdirSync(cgroup);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EBUSY') return false;
    throw error;
  }
}

/** Inside the namespaces: puts the test's own directories in the place of those that a node writes to. */
export async function furnishNamespaces(directory: string): Promise<void> {
  if (process.ppid !== 1) throw new Error('this would change the machine: run test/kubernetes/main.ts instead');
  const mount = (...args: string[]): Promise<Buffer> => run(['mount', '--no-mtab', ...args]);
  for (const target of ['/var/lib', '/var/log', '/run']) {
    mkdirSync(path.join(directory, target), { recursive: true });
    await mount('--bind', path.join(directory, target), target);
  }
  for (const [name, value] of Object.entries(kernelSettings)) {
    const file = path.join(directory, name.replaceAll('/', '.'));
    writeFileSync(file, `${value}\n`);
    await mount('--bind', file, `/proc/sys/${name}`);
  }
  // Mounted anew, /sys shows this namespace's network and cgroups. The old mounts would confuse those who read the mount table.
  await run(['umount', '--no-mtab', '--recursive', cgroupRoot]);
  await mount('-t', 'sysfs', 'sysfs', '/sys');
  await mount('-t', isCgroupV2 ? 'cgroup2' : 'tmpfs', 'cgroups', cgroupRoot);
  if (isCgroupV2) {
    mkdirSync(`${cgroupRoot}/node`);
    for (const pid of readdirSync('/proc').filter((name) => /^\d+$/.test(name)))
      writeFileSync(`${cgroupRoot}/node/cgroup.procs`, pid);
    return;
  }
  for (const { options, mount: target } of hierarchies()) {
    mkdirSync(target);
    await mount('-t', 'cgroup', '-o', options.startsWith('name=') ? `none,${options}` : options, 'cgroup', target);
  }
}
