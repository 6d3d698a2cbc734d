/** Three real nodes under appends, searches and snapshots, of which one is to be spoiled. */
import { expect, onTestFinished } from 'vitest';
import { isClientError, isLogboomError, type Finding, type LogboomClient } from '../../../src/client/index.js';
import { leaderNodeOf } from '../../../src/server/api/diagnosis/reports.js';
import { runHere } from '../../cli/command-runner.js';
import { eventually } from '../../support/patience.js';
import { rounds } from '../../support/rounds.js';
import { pause } from '../support/cluster-hosts.js';
import { testSeed } from '../support/random.js';
import type { ServerHost, Settings } from '../support/server-process.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { patient, settingsWith, until, WrittenCluster } from '../support/written-cluster.js';

/** The cluster prefers this node as the leader of partition 1, and so gives it every chance to do harm. */
export const oddNode = 1;
export const soundNodes = [2, 3];
/** This topic has a shard in each partition, and keeps its records for less time than the wrong clocks are off. */
export const searchedTopic = 'searched';
const shards = [searchedTopic, `${searchedTopic}#1`];
const retentionAgeMs = 6 * 3_600_000;
const partitionIds = [1, 2];

export class Scene {
  readonly written: WrittenCluster;
  readonly repository: string;
  readonly odd: ServerHost;
  /** This client asks a sound node first. */
  readonly admin: LogboomClient;
  readonly #startedMs = Date.now();
  readonly #acknowledged: string[] = [];
  readonly #stopping = new AbortController();
  #background: Promise<unknown> = Promise.resolve();

  private constructor(written: WrittenCluster, repository: string) {
    this.written = written;
    this.repository = repository;
    this.odd = written.cluster.node(oddNode);
    this.admin = written.cluster.client(patient, 3);
    onTestFinished(() => this.#stopping.abort());
  }

  static async start(more: Settings = {}): Promise<Scene> {
    const repository = temporaryDirectory();
    const settings = {
      ...settingsWith(repository, { automatic: false, throttle: false }),
      retention: { checkIntervalMs: 200 },
      ...more,
    };
    const scene = new Scene(await WrittenCluster.start(settings, testSeed(), { pauseTimes: 60 }), repository);
    const { admin } = scene;
    await eventually(() => admin.cluster.setSetting('leader-return-delay-ms', '1000'));
    await admin.topics.create(searchedTopic, { shards: shards.length, retentionAgeMs, ifNotExists: true });
    await scene.append();
    scene.#background = Promise.all([
      scene.#repeat(() => scene.#search(admin)),
      scene.#repeat(() => scene.#snapshot(admin)),
    ]);
    // `expectWhole` reports a failure.
    scene.#background.catch(() => {});
    return scene;
  }

  /** Restarts the odd node. Without arguments, it gets its own settings and program back. */
  async restart(settings: Settings = {}, program?: readonly string[]): Promise<void> {
    await this.odd.process.stop();
    await this.odd.spawn(settings, program).started();
  }

  /** Returns the first line of `logboom cluster status` at a node, and the findings of its JSON. */
  async statusAt(node: number): Promise<{ headline: string; findings: Finding[] }> {
    const command = ['cluster', 'status', '--address', this.written.cluster.node(node).address];
    const [shown, json] = await Promise.all([runHere(command), runHere([...command, '--output', 'json'])]);
    if (json.text === '') return { headline: json.errors, findings: [] };
    return {
      headline: shown.text.split('\n')[0]!,
      findings: (JSON.parse(json.text) as { findings: Finding[] }).findings,
    };
  }

  async expectStatus(nodes: readonly number[], expected: object): Promise<void> {
    for (const node of nodes) {
      const status = () => this.statusAt(node).then((found) => ({ ...found, first: found.findings[0] }));
      const wait = async () =>
        expect.poll(status, { interval: 500, message: `at node ${node}` }).toMatchObject(expected);
      await this.written.during(wait());
    }
  }

  /** Leaderships return much sooner here than by default, so the odd node may get one before it knows that it is unfit. */
  async expectLedByOthers(): Promise<void> {
    const causes = async () =>
      (await this.admin.cluster.describe()).nodes.find(({ id }) => id === oddNode)!.unfitCauses;
    await expect.poll(causes, { interval: 500 }).not.toEqual([]);
    await until(this.admin, 'sound nodes lead', (partition) => soundNodes.includes(leaderNodeOf(partition) ?? 0));
  }

  /** Each sound node takes appends, finds them and takes snapshots. */
  async expectServing(): Promise<void> {
    const clients = soundNodes.map((node) => this.written.cluster.node(node).client(patient));
    for (let round = 0; round < rounds(1, 2); round++) {
      for (const client of clients) await this.written.during(this.append(client));
      await Promise.all(clients.flatMap((client) => [this.#search(client), this.#snapshot(client)]));
      await Promise.all([this.written.progress(20), pause(500)]);
    }
  }

  /** Ends the load. Every acknowledged record is there once, with the majority's time, and all replicas are equal. */
  async expectWhole(): Promise<void> {
    this.#stopping.abort();
    await this.#background;
    await this.written.check();
    await this.#search(this.odd.client(patient));
    const acknowledged = this.written.writers.flatMap((writer) => [...writer.acknowledged.values()]);
    expect(
      acknowledged.find(({ appendTimeMs }) => Math.abs(appendTimeMs - this.#startedMs) > retentionAgeMs),
    ).toBeUndefined();
  }

  /** Appends one line to each shard of the searched topic. */
  async append(client = this.admin): Promise<void> {
    for (const shard of shards) {
      const line = `line-${this.#acknowledged.length}`;
      await client.append(shard, [line], { producer: { id: line, firstRecordNumber: 0 } });
      this.#acknowledged.push(line);
    }
  }

  async #search(client: LogboomClient): Promise<void> {
    const expected = [...this.#acknowledged];
    const { hits } = await client.search.page(`{topic="${searchedTopic}"} |= "line-"`, { limit: 1000 });
    const found = hits.map(({ text }) => text).filter((text) => expected.includes(text));
    expect(found.toSorted()).toEqual(expected.toSorted());
  }

  async #snapshot(client: LogboomClient): Promise<void> {
    await Promise.all(partitionIds.map((id) => client.cluster.createSnapshot(id)));
  }

  /** While a node is being spoiled or mended, a call may fail. It must never give a wrong answer. */
  async #repeat(call: () => Promise<void>): Promise<void> {
    while (!this.#stopping.signal.aborted) {
      await call().catch((error: unknown) => {
        if (!isLogboomError(error) && !isClientError(error)) throw error;
      });
      await pause(2000);
    }
  }
}
