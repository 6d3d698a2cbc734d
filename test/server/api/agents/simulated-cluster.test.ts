/** Central configuration on three simulated nodes, whose leaders are cut off and lose power. */
import { expect, test } from 'vitest';
import { clientOn } from '../../../../cluster-sim/clients/client-machine.js';
import { World } from '../../../../cluster-sim/engine/world.js';
import { makePlan } from '../../../../cluster-sim/faults/make-plan.js';
import { cutsOf } from '../../../../cluster-sim/network/topologies.js';
import { Cluster } from '../../../../cluster-sim/nodes/cluster.js';
import { Counts } from '../../../../cluster-sim/report/counts.js';
import { TimeLine } from '../../../../cluster-sim/report/time-line.js';
import { settleLater } from '../../../../cluster-sim/simulated-clock.js';
import { Router } from '../../../../src/server/api/common/routing.js';
import { SystemTable } from '../../../../src/server/api/streams/system-table.js';
import type { Environment } from '../../../../src/lib/base/ports/environment.js';
import { systemStreams } from '../../../../src/lib/base/shards.js';
import type { LogboomClient, PipelineInfo } from '../../../../src/client/index.js';
import { nodeEnvironmentParts } from '../../../../src/lib/platform/node-environment.js';
import { defaultStreamsLimits } from '../../../../src/core/streams/index.js';
import { rounds } from '../../../support/rounds.js';

interface Simulation {
  readonly world: World;
  readonly cluster: Cluster;
  readonly client: (id: number) => LogboomClient;
  /** Of the node that leads the system stream now. */
  readonly router: () => Router;
  readonly partition: number;
}

async function simulate(seed: number, work: (simulation: Simulation) => Promise<void>): Promise<void> {
  const world = new World();
  const plan = { ...makePlan(seed, 'calm', 0), tickMs: 100, electionTicks: 10 };
  const cluster = new Cluster({ world, plan, counts: new Counts(), timeLine: new TimeLine(false), mutant: undefined });
  const client = (id: number): LogboomClient => clientOn(cluster, id, cluster.random(`client ${id}`), `client ${id}`);
  const routerOf = (partition: number): Router =>
    new Router(cluster.leaderOf(partition)!.memberProgram!.member!.partitions, nodeEnvironmentParts.crc32);
  const run = async (): Promise<void> => {
    for (const node of cluster.nodes) node.start();
    const first = client(0);
    // Until the cluster has formed and reached feature level 2.
    while (!(await first.agents.heartbeat({ group: 'other', id: 'first' }).catch(() => false))) await world.sleep(200);
    const partition = routerOf(0).partitionOf(systemStreams.pipelines);
    await work({ world, cluster, client, partition, router: () => routerOf(partition) });
  };
  await settleLater(world, run, 30 * 60_000);
  expect(cluster.verdict.violation).toBeUndefined();
}

const topicOf = (info: PipelineInfo): string => String(info.definition?.['topic']);

test.each(rounds([1], [1, 2, 3]))(
  'no acknowledged version is lost or forked, and no agent goes back (seed %i)',
  (seed) =>
    simulate(seed, async ({ world, cluster, client, partition, router }) => {
      /** Whatever anybody was told of each version. */
      const told = new Map<number, string>();
      const tell = (version: number, topic: string): void => {
        expect(told.get(version) ?? topic, `version ${version}`).toBe(topic);
        told.set(version, topic);
      };
      const newest = (): number => Math.max(0, ...told.keys());
      const over = new AbortController();
      const writing = [1, 2, 3].map(async (id) => {
        const own = client(id);
        for (let count = 0; !over.signal.aborted; count++) {
          await world.sleep(rounds(1000, 200));
          const topic = `t-${id}-${count}`;
          const before = newest();
          const file = ['a', 'b'].map((name) => ({ name, groups: ['web'], topic, files: '/logs/*' }));
          const changes = await own.pipelines.apply(file).catch(() => []);
          for (const change of changes) {
            expect([change.version > before, change.version]).toEqual([true, changes[0]!.version]);
            tell(change.version, topicOf(change));
          }
        }
      });
      let running = 0;
      const agent = client(4);
      const done = new AbortController();
      const beating = (async (): Promise<void> => {
        for (let tag = ''; !done.signal.aborted;) {
          const heartbeat = { group: 'web', id: 'agent', tag, waitMs: 5000 };
          const answer = await agent.agents.heartbeat(heartbeat).catch(() => world.sleep(100));
          if (answer === undefined || answer.tag === tag) continue;
          tag = answer.tag;
          const version = answer.pipelines[0]?.version ?? 0;
          expect(version).toBeGreaterThanOrEqual(running);
          running = version;
          // Both pipelines of a file, or neither.
          expect(answer.pipelines.map((each) => each.version)).toEqual(version === 0 ? [] : [version, version]);
          for (const { definition } of answer.pipelines)
            tell(version, (JSON.parse(definition) as { topic: string }).topic);
        }
      })();
      const faults = (async (): Promise<void> => {
        for (let fault = 0; fault < rounds(3, 12); fault++) {
          for (const goal = newest() + rounds(10, 25); newest() < goal || !cluster.leaderOf(partition);)
            await world.sleep(37);
          const leader = cluster.leaderOf(partition)!;
          const others = cluster.nodes.filter((node) => node !== leader).map(({ id }) => id);
          if (fault % 3 === 0) leader.crash('power', 3000);
          else if (fault % 3 === 1) world.after(6000, cluster.network.cut(cutsOf('isolate', [leader.id, ...others])));
          else for (const node of cluster.nodes) node.crash('power', 1000);
          await world.sleep(8000);
        }
        for (const goal = newest() + 5; newest() < goal;) await world.sleep(100);
        over.abort();
      })();
      // The agent may still wait on a connection to a machine that has lost power.
      const ending = Promise.all([...writing, faults]).then(() => world.sleep(20_000));
      await Promise.all([beating, ending.then(() => done.abort())]);

      const history = await agent.pipelines.history('a');
      expect(history.map(({ version }) => version)).toEqual(Array.from({ length: 20 }, (_, at) => newest() - at));
      for (const info of history) tell(info.version, topicOf(info));
      expect(running).toBe(newest());
      const stream = router()
        .replica(partition as never)
        .machine.streamByName(systemStreams.pipelines)!;
      expect(stream.firstSeq, 'the stream was compacted').toBeGreaterThan(0);
      expect(stream.nextSeq - stream.firstSeq).toBeLessThan(250);
    }),
);

test('any node serves, and a change ends the wait of a heartbeat that it forwarded', () =>
  simulate(1, async ({ world, cluster, partition }) => {
    const [follower] = cluster.nodes.filter((node) => node !== cluster.leaderOf(partition));
    const { api } = follower!.memberProgram!.server!;
    const { tag } = await api.call('Heartbeat', { group: 'web', id: 'a' }, {});
    const waiting = api.call('Heartbeat', { group: 'web', id: 'a', tag, waitMs: 30_000 }, {});
    await world.sleep(5000);
    const definition = JSON.stringify({ name: 'a', topic: 'a', files: '/logs/*' });
    await api.call('ApplyPipelines', { pipelines: [{ groups: ['web'], definition }] }, {});
    const appliedMs = world.nowMs;
    expect((await waiting).pipelines).toMatchObject([{ name: 'a', version: 1, definition }]);
    expect(world.nowMs - appliedMs).toBeLessThan(1000);
    expect((await api.call('ListAgents', { group: 'web' }, {})).agents).toMatchObject([{ id: 'a' }]);
  }));

test('a node that leads again does not list the heartbeats of its earlier term', () =>
  simulate(1, async ({ world, cluster, partition }) => {
    const first = cluster.leaderOf(partition)!;
    const { api } = first.memberProgram!.server!;
    const lead = async (node: typeof first): Promise<void> => {
      while (cluster.leaderOf(partition) !== node) {
        await api.call('TransferLeadership', { partition, node: node.id }, {}).catch(() => world.sleep(200));
      }
    };
    await api.call('Heartbeat', { group: 'web', id: 'a', programVersion: 'old' }, {});
    expect((await api.call('ListAgents', { group: 'web' }, {})).agents).toHaveLength(1);
    await lead(cluster.nodes.find((node) => node !== first)!);
    await api.call('Heartbeat', { group: 'web', id: 'a', programVersion: 'new' }, {});
    await lead(first);
    expect((await api.call('ListAgents', { group: 'web' }, {})).agents).toEqual([]);
  }));

test('two writers that each believe they are alone lose no change, also while they compact', () =>
  simulate(1, async ({ world, router }) => {
    const clock = { wallMs: () => world.nowMs };
    const newTable = (): SystemTable<number> =>
      new SystemTable(
        systemStreams.pipelines,
        {
          environment: { ...nodeEnvironmentParts, clock } as Environment,
          router: router(),
          limits: defaultStreamsLimits,
          featureLevel: () => 2,
        },
        { newEntries: () => new Map<string, number>(), waitingMax: 100 },
      );
    const { signal } = new AbortController();
    const seen: number[] = [];
    const writing = ['one', 'other'].map(async (writer) => {
      const table = newTable();
      await table.change(signal, () => ({ edits: new Map([[writer, 7]]), result: undefined }));
      for (let turn = 0; turn < 70; turn++) {
        const count = await table.change(signal, ({ entries }) => {
          const result = (entries.get('count') ?? 0) + 1;
          return { edits: new Map([['count', result]]), result };
        });
        seen.push(count);
      }
    });
    await Promise.all(writing);
    expect(new Set(seen).size).toBe(140);
    expect(Object.fromEntries((await newTable().read()).entries)).toEqual({ one: 7, other: 7, count: 140 });
  }));
