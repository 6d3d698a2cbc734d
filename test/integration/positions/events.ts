/** The rows of the table: what can happen to a stream under the holders of its positions. */
import { randomBytes } from 'node:crypto';
import { cpSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, type TestContext } from 'vitest';
import { messageOf } from '../../../src/lib/base/errors.js';
import { eventually } from '../../support/patience.js';
import { pause } from '../support/cluster-hosts.js';
import { freePorts } from '../support/free-ports.js';
import { copyOf } from '../support/local-node.js';
import { ServerHost } from '../support/server-process.js';
import { mountSmallFileSystem } from '../support/small-file-system.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import type { Fate, Model } from './model.js';
import { partitions, textsOf, topicPartition, type Scene, type SceneOptions } from './scene.js';

export interface Topic {
  readonly name: string;
  readonly firstEpoch: number | undefined;
  readonly model: Model;
  readonly keepAll: boolean;
  /** The disk share spares it, because an export holds it or a state needs it whole. */
  readonly isSpared: boolean;
}

/** The steps of an event, which also tell the models what they have done. */
export interface Steps {
  /** This follows the `early` records. */
  readonly prepare?: () => Promise<unknown>;
  /** This follows the `missed` records. */
  readonly strike: () => Promise<unknown>;
  /** This follows the `new` records. */
  readonly finish?: () => Promise<unknown>;
}

export interface Event {
  readonly scene?: (context: TestContext) => SceneOptions;
  readonly steps: (scene: Scene, topics: readonly Topic[]) => Steps;
}

const threeNodes = (): SceneOptions => ({ nodes: 3 });
const sinceBackup = /^(seen|missed)-/;
const allSoFar = /^(early|seen|missed)-/;

function lose(topics: readonly Topic[], fate: Fate, texts: RegExp): void {
  for (const { model } of topics) model.lose(fate, texts);
}

const forEach = (topics: readonly Topic[], work: (topic: Topic) => Promise<unknown>): Promise<unknown> =>
  Promise.all(topics.map(work));

/** Cuts the holders off until the old seqs have other records, and ends the nodes. */
async function loseNodes(scene: Scene, topics: readonly Topic[]): Promise<void> {
  scene.closeGates();
  await scene.cluster.killAll();
  lose(topics, 'undone', sinceBackup);
}

/** A backup of one node, which is stopped for it. */
function backupOf(host: ServerHost) {
  let directory = '';
  return {
    directory: () => directory,
    async take(): Promise<void> {
      await host.process.stop();
      directory = copyOf(host.dataDirectory);
      await host.start();
    },
    putBack(): void {
      rmSync(host.dataDirectory, { recursive: true });
      cpSync(directory, host.dataDirectory, { recursive: true });
    },
  };
}

/** Stops a node as soon as it has all that was acknowledged. */
async function leaveBehind({ cluster, operator }: Scene, id: number): Promise<void> {
  for (const partition of partitions)
    await eventually(() => operator.cluster.transferLeadership(partition, { node: id }));
  await cluster.node(id).process.stop();
}

/** Node 1 becomes a new cluster of its own. */
async function restore(scene: Scene, ...flags: string[]): Promise<void> {
  const host = scene.cluster.node(1);
  host.settings = { ...host.settings, cluster: {} };
  scene.cluster.wipe(1);
  const file = path.join(scene.directory, 'restore.json');
  writeFileSync(file, JSON.stringify({ ...host.settings, port: host.port, dataDir: host.dataDirectory }));
  await scene.run('snapshot', 'restore', '--config', file, ...flags);
  await host.start();
  scene.moveTo(host);
}

function backupPutBack(scene: Scene, topics: readonly Topic[]): Steps {
  const backup = backupOf(scene.cluster.node(1));
  return {
    prepare: () => backup.take(),
    async strike() {
      await loseNodes(scene, topics);
      backup.putBack();
      await scene.cluster.start();
    },
  };
}

/** Returns a time for `topic recover`, before which the repository has all records. */
async function timeOfSnapshots(scene: Scene): Promise<string> {
  await scene.snapshot();
  await pause(2);
  return new Date().toISOString();
}

/** A topic that does not come back fails the test, but the other cells are still tried. */
async function recover(scene: Scene, topics: readonly Topic[], before: string): Promise<void> {
  for (const { name } of topics)
    expect.soft(await scene.run('topic', 'recover', name, '--before', before).catch(messageOf)).toBeUndefined();
}

/** Exports and alerts look at their topics about once a second, and must meet the mistake before it is undone. */
const untilNoticed = (): Promise<void> => pause(2000);

function untilEmpty(scene: Scene, topics: readonly Topic[]): Promise<unknown> {
  lose(topics, 'expired', allSoFar);
  return forEach(topics, ({ name }) => expect.poll(() => textsOf(scene.operator, name), { message: name }).toEqual([]));
}

/** A leader serves without its new epochs if they take over a second, which is the row of a late fork. */
const untilForked = ({ operator }: Scene, topics: readonly Topic[]): Promise<unknown> =>
  forEach(topics, ({ name, firstEpoch }) =>
    eventually(async () => expect(await operator.streams.get(name)).not.toMatchObject({ epoch: firstEpoch })),
  );

export const events = {
  /** The positions that the server stores are restored from a later snapshot than the topics. */
  restore: {
    steps: (scene, topics) => ({
      prepare: () => scene.snapshot([topicPartition]),
      async strike() {
        await scene.snapshot([0, ...partitions.filter((partition) => partition !== topicPartition)]);
        await loseNodes(scene, topics);
        await restore(scene);
      },
    }),
  },

  /** The only disk that is left had fallen behind. */
  survivor: {
    scene: threeNodes,
    steps: (scene, topics) => ({
      prepare: () => leaveBehind(scene, 3),
      async strike() {
        await loseNodes(scene, topics);
        await restore(scene, '--survivor', scene.cluster.node(3).dataDirectory, '--allow-missing');
      },
    }),
  },

  /** Nothing gives the backup away, so the fork comes when the old seqs are in use again. */
  'backup with a fork': {
    steps: (scene, topics) => ({ ...backupPutBack(scene, topics), finish: () => scene.run('snapshot', 'fork') }),
  },

  /** The node never learns that it went back. */
  'backup without a fork': { scene: () => ({ hasRepository: false }), steps: backupPutBack },

  /** The holders move to an outdated copy, while the original keeps running. */
  clone: {
    steps(scene, topics) {
      const original = scene.cluster.node(1);
      const backup = backupOf(original);
      return {
        prepare: () => backup.take(),
        async strike() {
          scene.closeGates();
          await scene.snapshot();
          const kafka = { ...(original.settings['kafka'] as object), port: await freePorts(1) };
          const clone = await ServerHost.make({ ...original.settings, kafka }, { dataDirectory: backup.directory() });
          await clone.start();
          scene.moveTo(clone);
          lose(topics, 'undone', sinceBackup);
          await untilForked(scene, topics);
        },
      };
    },
  },

  /** Nodes 1 and 2 had the later records. Node 1 is gone, and node 3 knows that the disk of node 2 is an old one. */
  'accepted rollback': {
    scene: threeNodes,
    steps(scene, topics) {
      const backup = backupOf(scene.cluster.node(2));
      return {
        async prepare() {
          await backup.take();
          await scene.cluster.ready();
          await leaveBehind(scene, 3);
        },
        async strike() {
          await loseNodes(scene, topics);
          backup.putBack();
          await Promise.all([2, 3].map((id) => scene.cluster.node(id).start()));
          await eventually(() => scene.operator.cluster.acceptRollback(2));
          await untilForked(scene, topics);
        },
      };
    },
  },

  /** Here node 3 knows nothing of the old disk. So the two go on, until node 1 returns with the records that they lack. */
  salvage: {
    scene: threeNodes,
    steps(scene, topics) {
      const { cluster, operator } = scene;
      const backup = backupOf(cluster.node(2));
      return {
        async prepare() {
          await leaveBehind(scene, 3);
          await backup.take();
        },
        async strike() {
          await loseNodes(scene, topics);
          backup.putBack();
          await Promise.all([2, 3].map((id) => cluster.node(id).start()));
        },
        async finish() {
          const { name, model } = topics[0]!;
          await cluster.start();
          // Each stream gets its epoch in an entry of its own. Until then, a Kafka consumer would read on at its old offset.
          // A running state has trimmed all of its stream, so nothing is left to compare, and it gets no epoch.
          const comparable = topics.filter((topic) => !topic.name.startsWith('state-running-'));
          await untilForked(scene, comparable);
          // The command calls node 1 at its advertised address.
          scene.openGates();
          await eventually(() => scene.run('partition', 'salvage', '--topic', 'salvaged'));
          const salvaged: string[] = [];
          for await (const { text, labels } of operator.readTopic('salvaged'))
            if (labels.some(({ value }) => value === name)) salvaged.push(text);
          expect(salvaged).toEqual(model.texts(({ fate }) => fate === 'undone'));
        },
      };
    },
  },

  'delete and create': {
    steps: ({ operator }, topics) => ({
      async strike() {
        await forEach(topics, ({ name }) => operator.topics.delete(name));
        lose(topics, 'deleted', allSoFar);
        await untilNoticed();
        await forEach(topics, ({ name, keepAll }) => operator.topics.create(name, { keepAll, ifNotExists: true }));
      },
    }),
  },

  'delete and recover': {
    steps: (scene, topics) => ({
      async strike() {
        const before = await timeOfSnapshots(scene);
        await forEach(topics, ({ name }) => scene.operator.topics.delete(name));
        await untilNoticed();
        await recover(scene, topics, before);
      },
    }),
  },

  /** The topics have new records when their front comes back. */
  'front deleted and recovered': {
    steps(scene, topics) {
      const { streams } = scene.operator;
      const shortened: Topic[] = [];
      let before = '';
      return {
        async strike() {
          before = await timeOfSnapshots(scene);
          await forEach(topics, async (topic) => {
            const { firstSeq, nextSeq } = await streams.get(topic.name);
            // A state may have trimmed all its records itself.
            if (firstSeq < nextSeq) shortened.push(topic);
            await streams.deleteBefore(topic.name, nextSeq);
          });
          await untilNoticed();
        },
        finish: () => recover(scene, shortened, before),
      };
    },
  },

  retention: {
    steps: (scene, topics) => ({
      async strike() {
        const limit = ({ name }: Topic, retentionAgeMs: number) =>
          scene.operator.topics.update(name, { retentionAgeMs });
        const [spared, others] = [topics.filter(({ keepAll }) => keepAll), topics.filter(({ keepAll }) => !keepAll)];
        for (const topic of spared) await expect(limit(topic, 1000)).rejects.toThrow('keep');
        await forEach(others, (topic) => limit(topic, 1000));
        await untilEmpty(scene, others);
        await forEach(others, (topic) => limit(topic, 0));
      },
    }),
  },

  /** A protected topic takes more than the whole share for a while. */
  'disk share': {
    scene(context) {
      const disk = path.join(temporaryDirectory(), 'disk');
      const refusal = mountSmallFileSystem(disk, 200 * 2 ** 20);
      if (refusal !== undefined) context.skip(refusal);
      return { dataDirectory: path.join(disk, 'data'), retention: { diskPercent: 1, diskMinAgeMs: 1000 } };
    },
    steps: (scene, topics) => ({
      async strike() {
        const { operator } = scene;
        await operator.topics.create('ballast', { protected: true });
        for (let count = 0; count < 12; count += 1) await operator.append('ballast', [randomBytes(200_000)]);
        await untilEmpty(
          scene,
          topics.filter(({ keepAll, isSpared }) => !keepAll && !isSpared),
        );
        await operator.topics.update('ballast', { protected: false });
        await operator.topics.delete('ballast');
        const usedShare = async () => (await scene.cluster.node(1).metrics()).sum('logboom_retention_disk_share_ratio');
        await expect.poll(usedShare).toBeLessThan(1);
      },
    }),
  },

  /** It takes the record before the position of a stopped holder, and the one at it. */
  erasure: {
    steps: ({ operator }, topics) => ({
      async strike() {
        const texts = /seen-1|missed-0/;
        const { id } = await operator.erasures.erase(`{} |~ "${texts.source}"`);
        lose(topics, 'erased', texts);
        await expect.poll(() => operator.erasures.list({ id })).toMatchObject([{ state: 'done' }]);
      },
    }),
  },

  growth: {
    steps: ({ operator }, topics) => ({
      strike: () =>
        forEach(topics, async ({ name, model }) => {
          model.shardCount = (await operator.topics.update(name, { shards: 2 })).shardCount;
        }),
    }),
  },
} satisfies Record<string, Event>;
