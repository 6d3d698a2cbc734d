/** A node for all tests of a file, and command lines that are run against it. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll } from 'vitest';
import { noLogger } from '../../src/lib/base/ports/logger.js';
import { LogboomClient } from '../../src/client/index.js';
import { loadConfiguration, startNode } from '../../src/node/index.js';
import type { RunningNode } from '../../src/node/index.js';
import { freeDevPorts } from '../integration/support/free-ports.js';
import { sealedRunFlags, tieredRunFlags } from '../support/sealing/sealed-run.js';
import { runHere } from './command-runner.js';
import type { CommandOptions, CommandResult } from './command-runner.js';

export class ServedCommands {
  node!: RunningNode;
  client!: LogboomClient;
  #directory = '';
  #port = 0;
  readonly #flags: readonly string[];

  constructor(flags: readonly string[] = []) {
    this.#flags = flags;
    beforeAll(async () => {
      this.#directory = await mkdtemp(path.join(tmpdir(), 'logboom-cli-'));
      this.#port = await freeDevPorts();
      await this.start();
      this.client = new LogboomClient({ address: this.node.addresses.grpc });
    });
    afterAll(async () => {
      await this.client.close();
      await this.node.stop();
      await rm(this.#directory, { recursive: true, force: true });
    });
  }

  /** Starts the node, each time on the same port. */
  async start(): Promise<void> {
    const flags = [
      `--data-dir=${path.join(this.#directory, 'data')}`,
      `--port=${this.#port}`,
      '--http-port=0',
      '--disk-low-water-mark-bytes=0',
      // This is the smallest that the default limit of a batch allows.
      '--wal-segment-bytes=17MiB',
      ...sealedRunFlags,
      ...tieredRunFlags(path.join(this.#directory, 'data')),
      ...this.#flags,
    ];
    this.node = await startNode(loadConfiguration({ flags }).configuration, { logger: noLogger });
  }

  /** Where commands find the node. */
  get env(): { readonly LOGBOOM_ADDRESS: string } {
    return { LOGBOOM_ADDRESS: this.node.addresses.grpc };
  }

  readonly run = (args: string[], options: CommandOptions = {}): Promise<CommandResult> =>
    runHere(args, { ...options, env: { ...this.env, ...options.env } });

  readonly file = async (name: string, content: string | Buffer): Promise<string> => {
    const filePath = path.join(this.#directory, name);
    await writeFile(filePath, content);
    return filePath;
  };

  readonly raw = async (stream: string, ...args: string[]): Promise<Buffer> =>
    (await this.run(['read', stream, '--output', 'raw', ...args])).stdout;
}

export const lines = (count: number, word = 'line'): string =>
  Array.from({ length: count }, (_, index) => `${word} ${index}\n`).join('');
