/** A node in this process that seals when the test says so, with a wall clock that the test moves. */
import { expect, onTestFinished, vi } from 'vitest';
import { LogboomClient, type AppendBatchResult } from '../../../../src/client/index.js';
import type { Disk } from '../../../../src/lib/base/ports/disk.js';
import { nodeClock } from '../../../../src/lib/platform/node-clock.js';
import { nodeDisk } from '../../../../src/lib/platform/node-disk.js';
import { tinySegmentFlags } from '../../../support/sealing/sealed-run.js';
import { SealingControl } from '../../../support/sealing/sealing-control.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { startTestNode, type TestNode } from '../../../support/test-node.js';

/** Of each topic that `fill` makes. They make two segments. */
export const batchCount = 12;
export const recordCount = 3 * batchCount;

export const textsOf = (batch: number): string[] => [0, 1, 2].map((at) => `record ${3 * batch + at}`);
/** Two producers take turns. */
export const positionOf = (batch: number): { id: string; epoch: number; firstRecordNumber: number } => ({
  id: batch % 2 === 0 ? 'even' : 'odd',
  epoch: 1,
  firstRecordNumber: 3 * Math.floor(batch / 2),
});

interface MoreOfNode {
  readonly flags?: readonly string[];
  readonly disk?: Disk;
}

export class SealingNode {
  readonly control = new SealingControl();
  nowMs = Date.now();
  started!: TestNode;
  client!: LogboomClient;
  exportRoot = '';

  #more: MoreOfNode = {};

  static async start(more: MoreOfNode = {}): Promise<SealingNode> {
    const node = new SealingNode();
    node.#more = more;
    onTestFinished(() => node.control.restore());
    node.exportRoot = await temporaryDirectory();
    await node.#start();
    return node;
  }

  async restart(): Promise<void> {
    await this.started.stop();
    await this.#start(this.started.directory);
  }

  async #start(directory?: string): Promise<void> {
    const { flags = [], disk = nodeDisk } = this.#more;
    const own = ['--partitions=1', '--kafka-enabled', `--export-allowed-locations=${this.exportRoot}`];
    this.started = await startTestNode({
      flags: [...tinySegmentFlags, ...own, ...flags],
      start: { environment: { clock: { ...nodeClock, wallMs: () => this.nowMs }, disk } },
      ...(directory && { directory }),
    });
    const client = new LogboomClient({ address: this.started.node.addresses.grpc });
    onTestFinished(() => client.close());
    this.client = client;
  }

  /** Each batch has a time of its own. */
  async fill(topic: string): Promise<AppendBatchResult[]> {
    await this.client.topics.create(topic);
    const answers: AppendBatchResult[] = [];
    for (let batch = 0; batch < batchCount; batch++) {
      this.nowMs += 10;
      const options = { producer: positionOf(batch), codec: batch % 3 === 0 ? 'none' : 'zstd' } as const;
      answers.push(await this.client.append(topic, textsOf(batch), options));
    }
    return answers;
  }

  /**
   * Runs `scenario` on one new topic after another. The work that it gives to `interrupted` is held up before its first access to
   * the store, then before its second, and so on, until the whole topic is sealed and the store has let go of it.
   */
  async atEachStep(scenario: (topic: FilledTopic) => Promise<void>): Promise<void> {
    let step = 0;
    for (let isReached = true; isReached; step++) {
      const name = `topic-${step}`;
      const answers = await this.fill(name);
      const interrupted = async <Result>(work: () => Promise<Result>): Promise<Result> => {
        const end = this.#sealBeforeAccess(step);
        return work().finally(async () => (isReached = await end()));
      };
      await scenario({ name, answers, interrupted });
    }
    expect(step, 'steps').toBeGreaterThan(1);
  }

  /** The function that it answers ends that, seals in any case, and tells whether the access came. */
  #sealBeforeAccess(step: number): () => Promise<boolean> {
    const { store } = [...this.control.replicas][0]!;
    const [scanIndex, getRecords] = [store.scanIndex.bind(store), store.getRecords.bind(store)];
    let accesses = 0;
    const before = async (): Promise<void> => (accesses++ === step ? this.control.sealAll() : undefined);
    const spies = [
      vi.spyOn(store, 'scanIndex').mockImplementation((range) => before().then(() => scanIndex(range))),
      vi.spyOn(store, 'getRecords').mockImplementation((lsns) => before().then(() => getRecords(lsns))),
    ];
    return async () => {
      for (const spy of spies) spy.mockRestore();
      await this.control.sealAll();
      return accesses > step;
    };
  }
}

export interface FilledTopic {
  readonly name: string;
  /** Of its appends. */
  readonly answers: readonly AppendBatchResult[];
  readonly interrupted: <Result>(work: () => Promise<Result>) => Promise<Result>;
}
