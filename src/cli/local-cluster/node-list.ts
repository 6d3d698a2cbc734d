/** `nodes.json` lists the nodes of a local cluster, for people and for the commands that act on the nodes. */
import { mkdir, open, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { CommandError } from '../common/failure.js';

/**
 * - `starting`: the process runs, and does not serve yet
 * - `running`: the node was serving at the last check
 * - `paused`: the process is frozen (SIGSTOP), with its connections open
 * - `cut`: the node runs, and its peer connections are blocked
 * - `stopped`: the node stopped gracefully, with everything on disk
 * - `killed`: the node was killed by `cluster local kill`
 * - `exited`: the node exited unexpectedly, and its log says why
 */
export type LocalNodeState = 'starting' | 'running' | 'paused' | 'cut' | 'stopped' | 'killed' | 'exited';

/** Identifies a process. The start time is needed because pids are reused. */
export interface ProcessEntry {
  readonly pid: number;
  readonly start: string;
}

/** The fields are named as in the file. */
export interface NodeEntry {
  readonly name: string;
  readonly node_id: number;
  readonly state: LocalNodeState;
  readonly pid: number | null;
  /** When the process began, in the system's own units. */
  readonly process_start: string | null;
  readonly grpc: string;
  readonly http: string;
  readonly links: string;
  readonly data_directory: string;
  readonly log: string;
}

export interface NodeList {
  readonly version: 1;
  /** The gRPC port of the first node. */
  readonly port: number;
  /** The command that runs the cluster; null when none does. */
  readonly supervisor: ProcessEntry | null;
  /** Flags that every node is started with, besides its own. */
  readonly flags: readonly string[];
  readonly nodes: readonly NodeEntry[];
}

const lockWaitMs = 5000;
/** A lock of this age is stale, because no change takes so long. */
const staleLockMs = 3000;

/** The supervisor and the commands that act on its nodes share this file. Each change is atomic and made under a lock. */
export class NodeListFile {
  readonly directory: string;
  readonly #path: string;

  constructor(directory: string) {
    this.directory = path.resolve(directory);
    this.#path = path.join(this.directory, 'nodes.json');
  }

  /** Returns undefined if the file does not exist. @throws CommandError if this version cannot read it */
  async read(): Promise<NodeList | undefined> {
    let text: string;
    try {
      text = await readFile(this.#path, 'utf8');
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
      throw error;
    }
    const list = parse(text);
    if (list) return list;
    throw new CommandError(
      'NODES_FILE_INVALID',
      `${this.#path} is not a node list that this version can read`,
      'Choose another directory with --data-dir, or remove this one.',
    );
  }

  async write(list: NodeList): Promise<void> {
    await mkdir(this.directory, { recursive: true });
    await this.#locked(() => this.#replace(list));
  }

  /** Changes the entry of one node. `change` gets the current entry, which is read under the lock. */
  async update(name: string, change: (entry: NodeEntry) => Partial<NodeEntry>): Promise<NodeEntry> {
    return this.#locked(async () => {
      const list = await this.read();
      const index = list?.nodes.findIndex((node) => node.name === name) ?? -1;
      const entry = list?.nodes[index];
      if (!list || !entry) throw new CommandError('NODE_NOT_FOUND', `there is no node ${name} in ${this.#path}`);
      const changed = { ...entry, ...change(entry) };
      await this.#replace({ ...list, nodes: list.nodes.with(index, changed) });
      return changed;
    });
  }

  /** Records that the cluster has no supervisor. */
  async release(): Promise<void> {
    await this.#locked(async () => {
      const list = await this.read();
      if (list) await this.#replace({ ...list, supervisor: null });
    });
  }

  async #replace(list: NodeList): Promise<void> {
    const temporary = `${this.#path}.new`;
    await writeFile(temporary, `${JSON.stringify(list, null, 2)}\n`);
    await rename(temporary, this.#path);
  }

  async #locked<Result>(action: () => Promise<Result>): Promise<Result> {
    const lock = `${this.#path}.lock`;
    const untilMs = Date.now() + lockWaitMs;
    while (!(await tryLock(lock))) {
      // A stale lock was left behind by a process that was killed in the middle of a change.
      if (await isOlder(lock, staleLockMs)) await rm(lock, { force: true });
      else if (Date.now() >= untilMs) throw new CommandError('NODES_FILE_BUSY', `${lock} is held by another process`);
      else await sleep(20);
    }
    try {
      return await action();
    } finally {
      await rm(lock, { force: true });
    }
  }
}

function parse(text: string): NodeList | undefined {
  try {
    const { version, nodes } = JSON.parse(text) as Partial<NodeList>;
    const isList = Array.isArray(nodes) && nodes.every((node: NodeEntry) => typeof node.name === 'string');
    return version === 1 && isList ? (JSON.parse(text) as NodeList) : undefined;
  } catch {
    return undefined;
  }
}

async function tryLock(lock: string): Promise<boolean> {
  try {
    await (await open(lock, 'wx')).close();
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false;
    throw error;
  }
}

async function isOlder(file: string, ageMs: number): Promise<boolean> {
  try {
    return Date.now() - (await stat(file)).mtimeMs > ageMs;
  } catch {
    return false;
  }
}
