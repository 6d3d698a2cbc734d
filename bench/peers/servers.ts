/** The servers of one system: started as processes of their own, killed by their ids, and nothing left behind. */
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import path from 'node:path';
import { freePorts } from '../../test/integration/support/free-ports.js';
import { LaunchedProcess } from '../../test/support/processes/launcher.js';
import { nowMs } from './load/job.js';
import { nodeCount, portsPerNode } from './systems/system.js';
import type { ClusterLayout, NodeLayout, System } from './systems/system.js';

const readyMs = 60_000;
const logCharacters = 1500;

export class Servers {
  readonly #directory: string;
  readonly #layout: ClusterLayout;
  readonly #children: LaunchedProcess[] = [];

  private constructor(directory: string, layout: ClusterLayout) {
    this.#directory = directory;
    this.#layout = layout;
  }

  /** Starts three nodes on free ports of loopback, in a directory of their own under `parent`. */
  static async start(system: System, parent: string, partitions: number): Promise<Servers> {
    const directory = await mkdtemp(path.join(parent, `${system.name}-`));
    let servers: Servers | undefined;
    try {
      const first = await freePorts(nodeCount * portsPerNode);
      const ports = Array.from({ length: nodeCount * portsPerNode }, (_, index) => first + index);
      servers = new Servers(directory, await system.layOut({ directory, ports, partitions }));
      await servers.spawnAll();
      await servers.untilReady();
      return servers;
    } catch (error) {
      await servers?.kill();
      await rm(directory, { recursive: true, force: true });
      throw error;
    }
  }

  get directory(): string {
    return this.#directory;
  }

  get endpoints(): readonly string[] {
    return this.#layout.endpoints;
  }

  get metricsPorts(): readonly number[] {
    return this.#layout.metricsPorts ?? [];
  }

  get pids(): readonly number[] {
    return this.#children.map(({ pid }) => pid);
  }

  /** Starts those that do not run, and does not wait for them. @returns when the first was started, see `nowMs` */
  async spawnAll(): Promise<number> {
    const atMs = nowMs();
    for (const [index, node] of this.#layout.nodes.entries()) {
      if (this.#children[index]?.hasExited !== false) this.#children[index] = await this.#spawn(index, node);
    }
    return atMs;
  }

  /** Waits for all of them. @throws Error with the end of the log of one that exits or hangs */
  async untilReady(): Promise<void> {
    for (const [index, { readyUrl }] of this.#layout.nodes.entries())
      if (readyUrl !== undefined) await this.#children[index]?.untilReady(readyUrl, readyMs);
  }

  /** SIGKILL to one of them, or to all. @returns when the signal was sent */
  async kill(index?: number): Promise<number> {
    const children = index === undefined ? this.#children : this.#children.slice(index, index + 1);
    const atMs = nowMs();
    await Promise.all(children.map((child) => child.kill()));
    return atMs;
  }

  /** Kills what runs, and removes what it stored. */
  async stop(): Promise<void> {
    await this.kill();
    await rm(this.#directory, { recursive: true, force: true });
  }

  /** The end of what each server has written on its standard output and error. */
  logs(): string {
    return this.#children
      .map(({ log }, index) => {
        const text = log.trim().slice(-logCharacters);
        return text === '' ? '' : `--- node ${index + 1}\n${text}\n`;
      })
      .join('');
  }

  async #spawn(index: number, { program, args, env }: NodeLayout): Promise<LaunchedProcess> {
    await mkdir(path.join(this.#directory, `n${index + 1}`), { recursive: true });
    return new LaunchedProcess([program, ...args], {
      cwd: this.#directory,
      // Ctrl-C is for the benchmark, which ends them itself.
      detached: true,
      logFile: path.join(this.#directory, `n${index + 1}.log`),
      env: { ...process.env, ...env },
    });
  }
}
