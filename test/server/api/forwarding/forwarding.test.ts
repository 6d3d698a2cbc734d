/** Requests that are passed on, and come back because their leader has gone. */
import { credentials } from '@grpc/grpc-js';
import { expect, test } from 'vitest';
import { RandomStream } from '../../../../cluster-sim/engine/random.js';
import { World } from '../../../../cluster-sim/engine/world.js';
import { grpcClientsOf } from '../../../../cluster-sim/network/grpc.js';
import { fairWeather, Network } from '../../../../cluster-sim/network/network.js';
import { Sockets } from '../../../../cluster-sim/network/sockets.js';
import { NodeClock } from '../../../../cluster-sim/nodes/node-clock.js';
import { settleLater } from '../../../../cluster-sim/simulated-clock.js';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { asNodeId, asPartitionId } from '../../../../src/lib/base/ids.js';
import { ProtobufWriter } from '../../../../src/lib/base/protobuf.js';
import { Forwarding } from '../../../../src/server/api/forwarding/forwarding.js';
import { makeNodeChannels } from '../../../../src/server/api/forwarding/node-channels.js';
import { RemoteCalls } from '../../../../src/server/api/forwarding/remote-calls.js';
import { Semaphore, waitingReads } from '../../../../src/lib/async/semaphore.js';
import type { RouteExecutors, Leaders } from '../../../../src/server/cluster/leadership/leaders.js';
import type { ForwardedMethod, ForwardingParts } from '../../../../src/server/api/forwarding/forwarding.js';
import type { CallContext } from '../../../../src/server/api/common/context.js';
import { ManualClock } from '../../../support/manual-clock.js';
import { patienceMs } from '../../../support/patience.js';
import { streamCodecs } from '../../../support/proto-codecs.js';

type HoldPage = NonNullable<ForwardedMethod['holdPage']>;

test('an append that was passed on counted as in flight until its client took the answer', async () => {
  const held = new Set<string>();
  const forwarding = new Forwarding({
    leaders: {
      run: (_partition: unknown, _call: unknown, { remote }: RouteExecutors<Buffer>) =>
        remote({ nodeId: asNodeId(2), address: 'n2:7400' }),
    },
    remote: { unary: async () => Buffer.from('there') },
    partitionOf: () => asPartitionId(1),
    hasReplica: () => false,
  } as unknown as ForwardingParts);
  // Its client takes nothing.
  const context = { isForwarded: false, onFinished: () => {} } as unknown as CallContext;
  const request = Buffer.from(new ProtobufWriter().string(1, 's').finish());
  const call = async (name: 'Append' | 'Read', answersPages: boolean): Promise<void> => {
    const reserve = (): (() => void) => (held.add(name), () => void held.delete(name));
    const holdPage: HoldPage = (_request, { signal, onFinished }, send) => (onFinished(reserve()), send(signal));
    const share = answersPages ? { holdPage } : { reserve };
    const method = forwarding.bytes({ name, isIdempotent: false, ...share }, async () => request);
    expect(String(await method(request, context))).toBe('there');
  };
  await call('Append', false);
  await call('Read', true);
  expect([...held]).toEqual(['Read']);
});

test('a read that comes back to this node, which has come to lead, does not wait for its own share of the memory', async () => {
  const node = { nodeId: asNodeId(2), address: 'n2:7400' };
  const budget = new Semaphore(100, waitingReads(10));
  const forwarding = new Forwarding({
    leaders: {
      run: (_partition: unknown, _call: unknown, { remote, local }: RouteExecutors<Buffer>) =>
        remote(node).catch(local),
    },
    remote: { unary: () => Promise.reject(new LogboomError('NOT_LEADER', 'gone')) },
    partitionOf: () => asPartitionId(1),
    hasReplica: () => false,
  } as unknown as ForwardingParts);
  const releases: (() => void)[] = [];
  const context = {
    signal: AbortSignal.timeout(patienceMs),
    isForwarded: false,
    deadlineUnixMs: Infinity,
    onFinished: (release: () => void) => releases.push(release),
  } as unknown as CallContext;
  const reserve = (_request: Buffer, { signal }: CallContext): Promise<() => void> => budget.acquire(80, signal);
  const read = forwarding.bytes({ name: 'Read', isIdempotent: true, reserve }, async (bytes, its) => {
    its.onFinished(await reserve(bytes, its));
    return Buffer.from('here');
  });
  const request = Buffer.from(new ProtobufWriter().string(1, 's').finish());
  expect((await read(request, context)).toString()).toBe('here');
  for (const release of releases) release();
  await expect(budget.acquire(100, context.signal)).resolves.toBeTypeOf('function');
});

test.each([
  ['REPOSITORY_UNAVAILABLE', true],
  ['SEGMENT_UNAVAILABLE', false],
] as const)(
  'a read that fails here with %s goes to the leader, within the budget of its kind',
  async (reason, isRemote) => {
    const node = { nodeId: asNodeId(2), address: 'n2:7400' };
    const forwarding = new Forwarding({
      leaders: {
        routeOf: () => ({ type: 'remote', ...node }),
        run: (_partition: unknown, _call: unknown, { remote }: RouteExecutors<Buffer>) => remote(node),
      },
      remote: { unary: async () => Buffer.from('there') },
      clock: new ManualClock(),
      partitionOf: () => asPartitionId(1),
      hasReplica: () => true,
    } as unknown as ForwardingParts);
    const { signal } = new AbortController();
    const context = { signal, isForwarded: false, deadlineUnixMs: Infinity } as unknown as CallContext;
    const reserved: boolean[] = [];
    const holdPage: HoldPage = (_request, _context, send, ofRemote = false) => (reserved.push(ofRemote), send(signal));
    const read = forwarding.bytes({ name: 'Read', isIdempotent: true, takesBound: true, holdPage }, () =>
      Promise.reject(new LogboomError(reason, 'not here')),
    );
    const request = streamCodecs('Read').encodeRequest({ stream: 's', bound: { atLeastLsn: 1 } });
    expect([String(await read(request, context)), reserved]).toEqual(['there', [isRemote]]);
  },
);

test('a tail that was passed on to a leader that does not answer was waited for without end', async () => {
  const world = new World();
  const clock = new NodeClock(world, 0, 0);
  const network = new Network(world, new RandomStream(1, 'network'), fairWeather);
  const sockets = new Sockets({ world, network, hasPower: () => false });
  const makeGrpcClient = grpcClientsOf({ sockets, clock, endpoint: { machine: 1, inProcess: clock.inProcess } });
  const channels = makeNodeChannels(() => credentials.createInsecure(), { clock, makeGrpcClient });
  const node = { nodeId: asNodeId(2), address: 'node-2:7400' };
  const leaders = {
    watch: () => () => {},
    routeOf: () => ({ type: 'remote', ...node }),
    run: (_partition: unknown, _call: unknown, { remote }: RouteExecutors<void>) => remote(node),
  } as unknown as Leaders;
  const forwarding = new Forwarding({
    leaders,
    remote: new RemoteCalls({
      nodeId: 1,
      channels,
      streamChannels: channels,
      leaders,
      clock,
      receiverOf: () => ({ clusterId: 'c1' }),
    }),
    clock,
    partitionOf: () => asPartitionId(1),
    hasReplica: () => false,
    drain: new AbortController().signal,
  } as unknown as ForwardingParts);
  const tail = forwarding.tail(() => Promise.reject(new Error('not here')));
  const request = Buffer.from(new ProtobufWriter().string(1, 's').finish());
  const context = {
    signal: new AbortController().signal,
    isForwarded: false,
    deadlineUnixMs: Infinity,
  } as unknown as CallContext;
  const sink = { write: () => Promise.resolve() };
  await expect(settleLater(world, () => tail(request, sink, context), 60_000)).rejects.toMatchObject({
    reason: 'NOT_LEADER',
  });
});
