/** A node of the cluster under test: a process, its disk, its place in the network. */
import { closeSync, mkdirSync, openSync, rmSync, writeFileSync, writeSync } from 'node:fs';
import path from 'node:path';
import { until } from '../integration/support/placement.js';
import { LaunchedProcess, logboomCommand } from '../support/processes/launcher.js';
import { run } from './capabilities.js';
import type { Capabilities } from './capabilities.js';
import type { WriteLimits } from './write-limits.js';

const mebibyte = 2 ** 20;
/** Ends what hangs. What takes long on a busy machine takes far less. */
export const hangMs = 300_000;

export interface FaultNodeParts {
  readonly id: number;
  readonly directory: string;
  readonly host: string;
  readonly port: number;
  readonly namespace: string | undefined;
  readonly disk: Capabilities['smallDisks'];
  readonly diskMib: number;
  /** How its disk is made slow, where that can be done. */
  readonly writeLimits: WriteLimits | undefined;
  readonly settings: Readonly<Record<string, unknown>>;
  /** The command that runs the node, if it is not a plain `logboom server` of this checkout. */
  readonly program?: readonly string[];
}

export class FaultNode {
  readonly id: number;
  readonly host: string;
  readonly port: number;
  isPaused = false;
  /** Ends that nobody asked for. */
  readonly unexpected: string[] = [];
  readonly #parts: FaultNodeParts;
  readonly #mountPoint: string;
  #process: LaunchedProcess | undefined;
  #isEnding = false;
  #isMounted = false;

  constructor(parts: FaultNodeParts) {
    this.#parts = parts;
    this.id = parts.id;
    this.host = parts.host;
    this.port = parts.port;
    this.#mountPoint = path.join(parts.directory, `n${parts.id}`);
  }

  get address(): string {
    return `${this.host}:${this.port}`;
  }

  get isRunning(): boolean {
    return this.#process?.hasExited === false;
  }

  get linkAddress(): string {
    return `${this.host}:${this.port + 2}`;
  }

  /** An empty disk, in the place of the one that was there. It does not run. */
  renewDisk(): void {
    const { disk, diskMib, directory } = this.#parts;
    this.unmount();
    rmSync(this.#mountPoint, { recursive: true, force: true });
    mkdirSync(this.#mountPoint, { recursive: true });
    if (disk === 'tmpfs') run('mount', '-t', 'tmpfs', '-o', `size=${diskMib}m`, 'tmpfs', this.#mountPoint);
    if (disk === 'ext4') {
      const image = path.join(directory, `n${this.id}.img`);
      // A file of its own: the kernel may still hold the former one.
      rmSync(image, { force: true });
      run('truncate', '-s', `${diskMib}M`, image);
      run('mkfs.ext4', '-q', '-m', '0', image);
      run('mount', '-o', 'loop', image, this.#mountPoint);
    }
    this.#isMounted = disk !== undefined;
  }

  /** @param cluster how it finds the others: `nodes` of a formation, or `join` */
  configure(cluster: Readonly<Record<string, unknown>>): void {
    const { settings, port } = this.#parts;
    const own = { nodeId: this.id, nodeName: `n${this.id}`, host: this.host, httpHost: this.host, port, cluster };
    const configuration = { ...own, dataDir: path.join(this.#mountPoint, 'data'), ...settings };
    writeFileSync(this.#configurationFile, JSON.stringify(configuration, undefined, 2));
  }

  start(): void {
    const { namespace, directory, program = logboomCommand(['server']) } = this.#parts;
    const node = [...program, '--config', this.#configurationFile];
    // `ip netns exec` becomes the node: signals go to the right process.
    const command = namespace === undefined ? node : ['ip', 'netns', 'exec', namespace, ...node];
    this.#isEnding = false;
    this.isPaused = false;
    this.#process = new LaunchedProcess(command, { logFile: path.join(directory, `n${this.id}.log`) });
    void this.#process.exited.then(({ code, signal }) => {
      if (!this.#isEnding) this.unexpected.push(`node ${this.id} ended by itself: code ${code}, signal ${signal}`);
    });
  }

  /** Resolves when the process is gone; SIGTERM stops it gently. */
  async end(signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
    if (this.#process === undefined || !this.isRunning) return;
    this.#isEnding = true;
    if (this.isPaused && signal === 'SIGTERM') this.resume();
    const { code } = await this.#process.stop(signal);
    if (signal === 'SIGTERM' && code !== 0) this.unexpected.push(`node ${this.id}, told to stop, ended with ${code}`);
  }

  /** Resolves when it has ended by itself, as it is meant to: it was removed from the cluster. */
  async ended(): Promise<void> {
    this.#isEnding = true;
    await until(`node ${this.id} ends`, async () => (this.isRunning ? undefined : true), hangMs);
  }

  pause(): void {
    if (!this.isRunning) return;
    this.isPaused = true;
    this.#process?.signal('SIGSTOP');
  }

  resume(): void {
    if (this.isPaused) this.#process?.signal('SIGCONT');
    this.isPaused = false;
  }

  /** Takes all the space that is left on its disk. */
  fillDisk(): void {
    const descriptor = openSync(this.#ballast, 'a');
    for (let size = mebibyte; size >= 512;) {
      try {
        if (writeSync(descriptor, Buffer.alloc(size, 1)) < size) size /= 2;
      } catch {
        size /= 2;
      }
    }
    closeSync(descriptor);
  }

  freeDisk(): void {
    rmSync(this.#ballast, { force: true });
  }

  /** Of what it syncs, so many writes a second reach its disk; undefined: as many as there are. */
  limitWrites(writesPerSecond: number | undefined): void {
    this.#parts.writeLimits?.set(this.#mountPoint, writesPerSecond);
  }

  /** Undefined when it is ready; otherwise why it is not. */
  async unready(): Promise<string | undefined> {
    return this.#process === undefined ? 'it was never started' : this.#process.whyNotReady(this.#readyUrl);
  }

  /** @throws Error when it ends, or hangs */
  async ready(): Promise<void> {
    if (this.#process === undefined) throw new Error(`node ${this.id} was never started`);
    await this.#process.untilReady(this.#readyUrl, hangMs);
  }

  /** Newest lines of its log. */
  logTail(characters: number): string {
    return this.#process?.log.slice(-characters) ?? '';
  }

  /** The process is gone by now. */
  unmount(): void {
    if (this.#isMounted) run('umount', '-l', this.#mountPoint);
    this.#isMounted = false;
  }

  /** At the end of this process, whatever became of the run. */
  killNow(): void {
    this.#isEnding = true;
    this.#process?.signal('SIGKILL');
  }

  get #configurationFile(): string {
    return path.join(this.#parts.directory, `n${this.id}.json`);
  }

  get #readyUrl(): string {
    return `http://${this.host}:${this.port + 1}/readyz`;
  }

  get #ballast(): string {
    return path.join(this.#mountPoint, 'ballast');
  }
}
