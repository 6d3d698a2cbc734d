/** Members that a test drives call by call, and a simulated cluster for them. */
import { expect } from 'vitest';
import { World } from '../../../cluster-sim/engine/world.js';
import { makePlan } from '../../../cluster-sim/faults/make-plan.js';
import { Cluster } from '../../../cluster-sim/nodes/cluster.js';
import type { Plan } from '../../../cluster-sim/plan.js';
import { Counts } from '../../../cluster-sim/report/counts.js';
import { TimeLine } from '../../../cluster-sim/report/time-line.js';
import { settleLater } from '../../../cluster-sim/simulated-clock.js';
import type { Api, RequestContext } from '../../../src/server/api/api.js';
import { Router } from '../../../src/server/api/common/routing.js';
import { ProtobufWriter } from '../../../src/lib/base/protobuf.js';
import { systemStreams } from '../../../src/lib/base/shards.js';
import type { NodeServer } from '../../../src/node/node-server.js';
import { nodeEnvironmentParts } from '../../../src/lib/platform/node-environment.js';
import type { AssignedShard } from '../../../src/lib/proto/generated/logboom/v1/groups.js';
import type { RequestInit, ResponseOf, UnaryMethodName } from '../../../src/lib/proto/methods.js';

export type Call = <Name extends UnaryMethodName>(name: Name, request: RequestInit<Name>) => Promise<ResponseOf<Name>>;

export const callsOf =
  (api: () => Api, context: RequestContext = {}): Call =>
  (name, request) =>
    api().call(name, request, context);

/** One batch for each record, of about 100 bytes. */
export async function append(call: Call, stream: string, count: number, fields: object = {}): Promise<void> {
  const records = new ProtobufWriter().message(1, new ProtobufWriter().string(1, 'x'.repeat(96))).finish();
  for (let done = 0; done < count; done++) await call('Append', { stream, batch: { records }, ...fields });
}

/** By shard. */
export async function checkpointsOf(call: Call, group = 'g'): Promise<number[]> {
  return (await call('GetCheckpoints', { group })).checkpoints.map(({ nextSeq }) => nextSeq);
}

/** Without a member. Answers the reason of a refusal, or `''`. */
export async function commitAlone(call: Call, group: string, checkpoint: object): Promise<string | undefined> {
  const commits = [{ checkpoint: { topic: 't', ...checkpoint } }];
  return (await call('CommitCheckpoints', { group, commits })).results[0]?.reason;
}

export class TestMember {
  shards: readonly AssignedShard[] = [];
  readonly #call: Call;
  readonly #request: RequestInit<'GroupHeartbeat'>;

  constructor(call: Call, memberId: string, request: RequestInit<'GroupHeartbeat'> = {}) {
    this.#call = call;
    this.#request = { group: 'g', topics: ['t'], memberId, ...request };
  }

  /** Answers the streams that it is to own. By default it has given up all that the last answer did not have. */
  async beat({ waitMs = 0, owned = this.shards } = {}): Promise<string[]> {
    const request = { ...this.#request, waitMs, owned: owned.map(({ lease }) => lease) };
    this.shards = (await this.#call('GroupHeartbeat', request)).shards;
    return this.shards.map(({ stream }) => stream);
  }

  /** Answers the reason of a refusal, or `''`. */
  async commit(shard: AssignedShard | undefined, nextSeq: number): Promise<string | undefined> {
    const { group, memberId } = this.#request;
    const { topic, shard: index, generation } = shard!.lease!;
    const commits = [{ generation, checkpoint: { topic, shard: index, nextSeq, streamEpoch: shard!.streamEpoch } }];
    return (await this.#call('CommitCheckpoints', { group, memberId, commits })).results[0]?.reason;
  }

  async leave(): Promise<void> {
    await this.#call('LeaveGroup', { group: this.#request.group, memberId: this.#request.memberId });
  }
}

export interface Simulation {
  readonly world: World;
  readonly cluster: Cluster;
  /** Of `@groups`. */
  readonly partition: number;
  /** To a node that does not coordinate. */
  readonly call: Call;
  readonly coordinator: () => NodeServer;
  readonly router: () => Router;
  /** The coordinator loses power for three seconds. Resolves when there is another. */
  readonly failOver: () => Promise<void>;
}

/** Three nodes, with the topic `t` of two shards. */
export async function simulate(
  work: (simulation: Simulation) => Promise<void>,
  more: Partial<Plan> = {},
): Promise<void> {
  const world = new World();
  const plan = { ...makePlan(1, 'calm', 0), tickMs: 100, electionTicks: 10, maintenanceMs: 1000, ...more };
  const cluster = new Cluster({ world, plan, counts: new Counts(), timeLine: new TimeLine(false), mutant: undefined });
  const routerOf = (partition: number): Router =>
    new Router(cluster.leaderOf(partition)!.memberProgram!.member!.partitions, nodeEnvironmentParts.crc32);
  const isServing = (node: Cluster['nodes'][number]): boolean =>
    node.memberProgram?.server?.health.readiness.healthy === true &&
    (node.memberProgram.member?.view.featureLevel ?? 0) >= 2;
  const run = async (): Promise<void> => {
    for (const node of cluster.nodes) node.start();
    while (!cluster.nodes.every(isServing)) await world.sleep(200);
    const partition = routerOf(0).partitionOf(systemStreams.groups);
    const call = callsOf(() => {
      const others = cluster.nodes.filter((node) => node !== cluster.leaderOf(partition));
      return (others.find(isServing) ?? others[0])!.memberProgram!.server!.api;
    });
    await call('CreateTopic', { name: 't', shards: 2 });
    await work({
      world,
      cluster,
      partition,
      call,
      coordinator: () => cluster.leaderOf(partition)!.memberProgram!.server!,
      router: () => routerOf(partition),
      failOver: async () => {
        cluster.leaderOf(partition)!.crash('power', 3000);
        do await world.sleep(100);
        while (!cluster.nodes.every(isServing) || !cluster.leaderOf(partition));
      },
    });
  };
  await settleLater(world, run, 30 * 60_000);
  expect(cluster.verdict.violation).toBeUndefined();
}
