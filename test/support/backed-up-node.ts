/** A single node that a test takes back to an earlier state, at the same address, while its clients keep running. */
import { cp, rename, rm } from 'node:fs/promises';
import { expect, onTestFinished } from 'vitest';
import { LogboomClient } from '../../src/client/index.js';
import { runHere } from '../cli/command-runner.js';
import { freePorts } from '../integration/support/free-ports.js';
import { temporaryDirectory } from './temporary-directory.js';
import { startTestNode, type TestNode } from './test-node.js';

export class BackedUpNode {
  readonly address: string;
  readonly client: LogboomClient;
  readonly #directory: string;
  readonly #flags: readonly string[];
  #node: TestNode | undefined;

  private constructor(directory: string, port: number, flags: readonly string[]) {
    this.#directory = directory;
    this.address = `127.0.0.1:${port}`;
    this.#flags = [`--port=${port}`, '--partitions=1', '--shutdown-drain-ms=100', ...flags];
    this.client = new LogboomClient({ address: this.address });
  }

  /** Without a repository, the node cannot know that a backup was put back. */
  static async start({ hasRepository = false } = {}): Promise<BackedUpNode> {
    const directory = await temporaryDirectory();
    const port = await freePorts(3);
    const flags = [`--snapshots-repository=${directory}/repository`, '--snapshots-automatic=false'];
    const node = new BackedUpNode(directory, port, hasRepository ? flags : []);
    onTestFinished(async () => {
      await node.client.close();
      await node.#node?.stop();
    });
    await node.#whileStopped(() => Promise.resolve());
    return node;
  }

  backUp(): Promise<void> {
    return this.#whileStopped((data) => cp(data, `${data}.backup`, { recursive: true }));
  }

  /** @param meanwhile writes to the node at another address, before the running clients can reach it */
  putBack(meanwhile: (client: LogboomClient) => Promise<unknown>): Promise<void> {
    return this.#whileStopped(async (directory) => {
      await rm(directory, { recursive: true });
      await rename(`${directory}.backup`, directory);
      const { node, stop } = await startTestNode({ directory, flags: this.#flags.slice(1), isShared: true });
      const client = new LogboomClient({ address: node.addresses.grpc });
      try {
        await meanwhile(client);
      } finally {
        await client.close();
        await stop();
      }
    });
  }

  /** Takes a snapshot and restores it, so every stream has a new epoch that begins at its end. */
  async restore(): Promise<void> {
    const env = { LOGBOOM_ADDRESS: this.address };
    expect(await runHere(['snapshot', 'create', '--all'], { env })).toMatchObject({ code: 0 });
    await this.#whileStopped(async (data) => {
      await rm(data, { recursive: true });
      const flags = [`--repository=${this.#directory}/repository`, `--data-dir=${data}`, '--partitions=1'];
      expect(await runHere(['snapshot', 'restore', ...flags])).toMatchObject({ code: 0 });
    });
  }

  async #whileStopped(work: (data: string) => Promise<void>): Promise<void> {
    const directory = `${this.#directory}/data`;
    await this.#node?.stop();
    this.#node = undefined;
    await work(directory);
    this.#node = await startTestNode({ directory, flags: this.#flags, isShared: true });
  }
}
