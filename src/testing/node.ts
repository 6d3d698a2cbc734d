import path from 'node:path';
import { packageFile } from '../lib/platform/package-files.js';
import { WatchedProcess, logboomCommand } from './launcher.js';

/** The ports are those of gRPC, health checks, peer connections and the HTTP API. */
export const portsPerNode = 4;

/** The write-ahead log is preallocated, and the largest batch must fit into half of a segment. */
const smallFlags = [
  '--partitions=2',
  '--wal-segment-bytes=4MiB',
  '--wal-spare-segments=0',
  '--limits-batch-bytes=1536KiB',
  '--disk-low-water-mark-bytes=0',
];

const nameOfFlag = (flag: string): string => flag.replace(/=.*/s, '');

/** One node of a test's cluster. It keeps its ports and its data from one run to the next. */
export class TestNode {
  /** Nodes are numbered from 1. */
  readonly id: number;
  /** The `HOST:PORT` of gRPC. */
  readonly address: string;
  /** The URL of the HTTP API, which also takes OTLP and Loki's push. */
  readonly apiUrl: string;
  readonly #readyUrl: string;
  readonly #flags: readonly string[];
  #process: WatchedProcess | undefined;

  constructor(id: number, port: number, directory: string, flags: readonly string[]) {
    this.id = id;
    this.address = `127.0.0.1:${port}`;
    this.apiUrl = `http://127.0.0.1:${port + 3}`;
    this.#readyUrl = `http://127.0.0.1:${port + 1}/readyz`;
    const own = [`--node-id=${id}`, `--port=${port}`, `--data-dir=${path.join(directory, `node-${id}`)}`];
    const given = new Set(flags.map(nameOfFlag));
    const defaults = [...smallFlags, '--api-enabled=true', '--log-format=text'];
    this.#flags = [...defaults.filter((flag) => !given.has(nameOfFlag(flag))), ...flags, ...own];
  }

  /** The end of the log of the latest run. */
  get log(): string {
    return this.#process?.log ?? '';
  }

  get isRunning(): boolean {
    return this.#process?.hasExited === false;
  }

  /** Starts the node unless it runs. Resolves when it serves, which takes a majority, and otherwise rejects with its log. */
  async start(): Promise<void> {
    if (!this.#process || this.#process.hasExited) {
      // The developer's variables are meant for a real cluster, and could name its repository.
      const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('LOGBOOM_'));
      const nodeFlags = [`--import=${packageFile('dist/testing/end-with-parent.js').href}`];
      this.#process = new WatchedProcess(logboomCommand(['server', ...this.#flags], nodeFlags), {
        // The import starts the thread pool before bin/logboom.cjs can size it.
        env: { UV_THREADPOOL_SIZE: '16', ...Object.fromEntries(inherited), LOGBOOM_TEST_PARENT: `${process.pid}` },
      });
    }
    await this.#process.untilReady(this.#readyUrl);
  }

  /** Sends SIGKILL, and resolves when the process has exited. */
  async kill(): Promise<void> {
    await this.#process?.kill();
  }
}
