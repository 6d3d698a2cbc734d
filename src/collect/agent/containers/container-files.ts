/**
 * A container's files, by their paths in the container.
 *
 * A container controls its symbolic links, so the kernel is never allowed to follow one: it would resolve it on the host. Links are
 * resolved here, with the container's root as `/`. The result is then opened one directory at a time with O_NOFOLLOW, so a link that
 * appears in between makes the call fail.
 */
import { constants, type BigIntStats } from 'node:fs';
import { lstat, open, readdir, readFile, readlink, realpath, stat, type FileHandle } from 'node:fs/promises';
import path from 'node:path';
import { BackgroundJobs } from '../../../lib/async/background-jobs.js';
import type { FileSystem } from '../../tailer/common/file-system.js';
import { isAbsence } from '../../tailer/common/paths.js';
import { isWithin } from '../files/globs.js';
import type { ContainerLayout, Mount } from './container.js';

/** A path in two parts. The container cannot modify `base`, but controls `rest`. */
interface Place {
  readonly base: string;
  readonly rest: string;
}

interface View {
  readonly layers: readonly string[];
  readonly adviceOnLayers?: string | undefined;
  /** The mounts, with the longest destination first. */
  readonly mounts: readonly (Mount & { readonly isVisible: boolean; readonly isDirect: boolean })[];
  /** The root directory of the container's process. The handle stays usable after the process exits. */
  readonly root: FileHandle | undefined;
  readonly calls: BackgroundJobs;
}

const { O_RDONLY, O_DIRECTORY, O_NOFOLLOW, O_NONBLOCK } = constants;
const linksMax = 40;
const directoriesMax = 1000;

const failure = (code: string, message: string): Error => Object.assign(new Error(message), { code });
const absent = (at: string): Error => failure('ENOENT', `there is no ${at} in the container`);
const namesOf = (at: string): string[] => at.split('/').filter((name) => name !== '' && name !== '.');
const pathOf = (handle: FileHandle): string => `/proc/self/fd/${handle.fd}`;
/** Images link their logs to /dev/stdout, which is collected as output. */
const isOfKernel = (at: string): boolean => /^\/(proc|sys|dev)\//.test(at) && !isWithin(at, '/dev/shm');

export class ContainerFiles implements FileSystem {
  /** The container has been removed, so an unreachable file counts as deleted. */
  isRemoved = false;
  readonly #hostRoot: string;
  readonly #realDirectories = new Map<string, string>();
  #view: View = { layers: [], mounts: [], root: undefined, calls: new BackgroundJobs() };

  constructor(hostRoot: string) {
    this.#hostRoot = hostRoot;
  }

  /** Calls must not overlap. */
  async update({ layers, adviceOnLayers, process, mounts }: ContainerLayout): Promise<void> {
    const former = this.#view;
    const root = (process && (await openRoot(this.#hostRoot, process))) ?? former.root;
    const bare: View = { layers, adviceOnLayers, mounts: [], root, calls: new BackgroundJobs() };
    const hostRoot = await realpath(this.#hostRoot);
    // The runtime follows the links in a destination, and makes the directories that are missing.
    const mountPointOf = (at: string): Promise<string> =>
      this.#resolve(bare, at).catch(async () => path.join(await mountPointOf(path.dirname(at)), path.basename(at)));
    const placed = await Promise.all(
      mounts.map(async (mount) => {
        // A container that can write above a mount's source can put a link there.
        const source = mount.source === undefined ? undefined : path.resolve(hostRoot, `./${mount.source}`);
        const real = source && (await realpath(source).catch(() => undefined));
        const isVisible = real !== undefined;
        const destination = await mountPointOf(path.resolve('/', mount.destination));
        return { ...mount, destination, isVisible, isDirect: isVisible && real === source };
      }),
    );
    placed.sort((a, b) => b.destination.length - a.destination.length);
    this.#view = { ...bare, mounts: placed, calls: root === former.root ? former.calls : bare.calls };
    if (root !== former.root) await closeRoot(former);
  }

  async close(): Promise<void> {
    const former = this.#view;
    this.#view = { layers: [], mounts: [], root: undefined, calls: new BackgroundJobs() };
    await closeRoot(former);
  }

  /** Returns the host path of a file in a mount, if the agent can see the mount. */
  hostPathOf(at: string): string | undefined {
    const mount = mountOf(this.#view, at);
    if (mount?.source === undefined || !mount.isVisible) return undefined;
    return path.join(mount.source, path.relative(mount.destination, at));
  }

  /** Returns the paths that a pipeline must be allowed to read in order to read this file. */
  permissionsFor(real: string): string[] {
    const mount = mountOf(this.#view, real);
    if (!mount?.isOfHost) return [`container:${real}`];
    const hostPath = this.hostPathOf(real) ?? '/';
    // If the mount's source is behind a link or unknown, the file may be any file of the host.
    return mount.isDirect ? [hostPath] : [hostPath, '/'];
  }

  /** Resolves the links in the path's directory, using the results cached by `realpath`. */
  inRealDirectory(at: string): string {
    return path.join(this.#realDirectories.get(path.dirname(at)) ?? path.dirname(at), path.basename(at));
  }

  realpath(at: string): Promise<string> {
    return this.#call(async (view) => {
      const real = await this.#resolve(view, at);
      const directory = path.dirname(at);
      if (this.#realDirectories.size >= directoriesMax) this.#realDirectories.clear();
      if (real === at) this.#realDirectories.delete(directory);
      else this.#realDirectories.set(directory, await this.#resolve(view, directory));
      return real;
    });
  }

  readlink(at: string): Promise<string> {
    return this.#call(async (view) => {
      const link = path.join(await this.#resolve(view, path.dirname(at)), path.basename(at));
      return readlink((await this.#find(view, link)).at);
    });
  }

  stat(at: string): Promise<BigIntStats> {
    return this.#call(async (view) => (await this.#find(view, await this.#resolve(view, at))).stats);
  }

  readdir(at: string): Promise<string[]> {
    return this.#call(async (view) => {
      const real = await this.#resolve(view, at);
      const mountPoints = view.mounts.filter(({ destination }) => path.dirname(destination) === real);
      const names = new Set(mountPoints.map(({ destination }) => path.basename(destination)));
      for (const place of this.#placesOf(view, real))
        try {
          const directory = await openBeneath(place, O_DIRECTORY);
          for (const name of await readdir(pathOf(directory)).finally(() => directory.close())) names.add(name);
        } catch (error) {
          if (!isAbsence(error)) throw error;
        }
      return [...names];
    });
  }

  open(at: string): Promise<FileHandle> {
    return this.#call(async (view) => {
      const { place, stats } = await this.#find(view, await this.#resolve(view, at));
      if (!stats.isFile()) throw new Error('it is not a regular file');
      return openBeneath(place, O_NONBLOCK);
    });
  }

  watchPath(directory: string): Promise<string | undefined> {
    return this.#call(async (view) => {
      const [place] = this.#placesOf(view, await this.#resolve(view, directory));
      // The number of a descriptor is reused, so it cannot name a watch.
      return place?.base === (view.root && pathOf(view.root)) ? undefined : place && path.join(place.base, place.rest);
    });
  }

  #call<Result>(work: (view: View) => Promise<Result>): Promise<Result> {
    return this.#view.calls.track(work(this.#view));
  }

  async #resolve(view: View, given: string): Promise<string> {
    const names = namesOf(given);
    let real = '/';
    let links = 0;
    for (let name = names.shift(); name !== undefined; name = names.shift()) {
      const next = path.join(real, name);
      // Every ancestor of a mount point is a directory, even while the container's root is not visible.
      const isKnown = name === '..' || view.mounts.some(({ destination }) => isWithin(destination, next));
      const found = isKnown ? undefined : await this.#find(view, next);
      if (!found?.stats.isSymbolicLink()) {
        real = next;
        continue;
      }
      if (++links > linksMax) throw failure('ELOOP', `${given} leads through too many symbolic links`);
      const target = await readlink(found.at);
      if (path.isAbsolute(target)) real = '/';
      names.unshift(...namesOf(target));
    }
    return real;
  }

  /** Finds the topmost layer that has this name. */
  async #find(view: View, real: string): Promise<{ place: Place; at: string; stats: BigIntStats }> {
    for (const [depth, place] of this.#placesOf(view, real).entries()) {
      const at = path.join(place.base, place.rest);
      const stats = await lstat(at, { bigint: true }).catch((error: Error) => {
        if (!isAbsence(error)) throw error;
      });
      if (!stats) continue;
      // An overlay marks a deleted name with a character device. A file that is only in the image is not this container's log.
      if (stats.isCharacterDevice() || (depth > 0 && stats.isFile())) break;
      return { place, at, stats };
    }
    throw absent(real);
  }

  #placesOf(view: View, real: string): Place[] {
    const mount = mountOf(view, real);
    if (mount?.isDirect && mount.source !== undefined)
      return [{ base: this.#hostRoot, rest: path.join(mount.source, path.relative(mount.destination, real)) }];
    if (isOfKernel(real)) throw absent(real);
    if (!mount && view.layers.length > 0)
      return view.layers.map((layer) => ({ base: path.join(this.#hostRoot, layer), rest: real }));
    if (view.root) return [{ base: pathOf(view.root), rest: real }];
    if (this.isRemoved) throw absent(real);
    const cause = "it is reached only through the container's process, and the agent sees none";
    throw failure('ESRCH', mount || view.adviceOnLayers === undefined ? cause : `${cause}; ${view.adviceOnLayers}`);
  }
}

const mountOf = ({ mounts }: View, at: string): View['mounts'][number] | undefined =>
  mounts.find(({ destination }) => isWithin(at, destination));

async function openBeneath({ base, rest }: Place, flags: number): Promise<FileHandle> {
  const names = namesOf(rest);
  let handle = await open(base, O_RDONLY | O_DIRECTORY);
  for (const [index, name] of names.entries()) {
    const parent = handle;
    const kind = index === names.length - 1 ? flags : O_DIRECTORY;
    handle = await open(`${pathOf(parent)}/${name}`, O_RDONLY | O_NOFOLLOW | kind).finally(() => parent.close());
  }
  return handle;
}

/** Waits for the calls in progress first, because they refer to the root by its descriptor number. */
async function closeRoot({ root, calls }: View): Promise<void> {
  await calls.settled();
  await root?.close();
}

/**
 * Opens the root of the container's first process. Every runtime has the container's id in the name of its control
 * group.
 */
async function openRoot(
  hostRoot: string,
  { containerId, pid }: NonNullable<ContainerLayout['process']>,
): Promise<FileHandle | undefined> {
  const processes = path.join(hostRoot, 'proc');
  const isOfContainer = async (candidate: number): Promise<boolean> =>
    (await readFile(`${processes}/${candidate}/cgroup`, 'utf8').catch(() => '')).includes(containerId);
  const pids = pid ? [pid] : (await readdir(processes).catch(() => [])).map(Number).filter(Number.isInteger);
  const host = await stat(hostRoot, { bigint: true });
  for (const candidate of pids.sort((a, b) => a - b)) {
    if (!(await isOfContainer(candidate))) continue;
    const root = await open(`${processes}/${candidate}/root`, O_RDONLY | O_DIRECTORY).catch(() => undefined);
    if (!root) continue;
    // A runtime's helper is in that group too, with the host's root. And the pid may have been reused by now.
    const { dev, ino } = await root.stat({ bigint: true });
    if ((dev !== host.dev || ino !== host.ino) && (await isOfContainer(candidate))) return root;
    await root.close();
  }
  return undefined;
}
