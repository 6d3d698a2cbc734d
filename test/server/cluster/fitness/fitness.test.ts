import { expect, test } from 'vitest';
import { asNodeId } from '../../../../src/lib/base/ids.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import {
  compareWithPeers,
  type OwnReport,
  type PeerReport,
} from '../../../../src/server/cluster/fitness/comparison.js';
import { handicapOf, type UnfitCode } from '../../../../src/server/cluster/fitness/fitness.js';
import { Latencies } from '../../../../src/server/cluster/fitness/peer-checks.js';
import { NodeFitness } from '../../../../src/server/cluster/fitness/node-fitness.js';
import { PeerOutages } from '../../../../src/server/cluster/fitness/peer-outages.js';
import { Probation } from '../../../../src/server/cluster/fitness/probation.js';
import { ManualClock } from '../../../support/manual-clock.js';

const sound: OwnReport = {
  doubtsAddress: false,
  repositoryProblem: '',
  isRepositoryPinned: true,
  syncMs: 2,
  roundTripMs: 1,
};
const peer: PeerReport = { pingFailure: '', usesRepository: true, syncMs: 2, roundTripMs: 1 };
const refused = { ...peer, pingFailure: 'refused' };
const without = { ...peer, usesRepository: false };

test.for<[string, Partial<OwnReport>, PeerReport[], UnfitCode[]]>([
  ['both peers cannot call it', {}, [refused, refused], ['UNREACHABLE']],
  ['one of two peers cannot call it', { doubtsAddress: true }, [refused, peer], []],
  ['its only peer cannot call it', {}, [refused], []],
  ['neither its only peer nor itself can call it', { doubtsAddress: true }, [refused], ['UNREACHABLE']],
  ['a peer has the repository that it lacks', { repositoryProblem: 'gone' }, [peer, without], ['REPOSITORY']],
  ['nobody has the repository', { repositoryProblem: 'gone' }, [without, without], []],
  [
    'one peer has got the first repository',
    { repositoryProblem: 'unset', isRepositoryPinned: false },
    [peer, without],
    [],
  ],
  ['its disk is slow', { syncMs: 150 }, [peer, peer], ['SLOW_DISK']],
  ['it has the only spinning disk', { syncMs: 40 }, [peer, peer], []],
  ['another disk is about as slow', { syncMs: 300 }, [peer, peer, { syncMs: 100 }], []],
  ['its link is slow', { roundTripMs: 400 }, [peer, peer], ['SLOW_LINK']],
  ['it is on another continent', { roundTripMs: 150 }, [peer, peer], []],
  ['the only link is slow', { roundTripMs: 400 }, [{}], []],
])('the verdict on a node if %s', ([, own, peers, codes]) => {
  expect(compareWithPeers({ ...sound, ...own }, peers).map(({ code }) => code)).toEqual(codes);
});

test.for<[string, number[], number, number]>([
  ['lasting slowness counts', [300, 300, 300, 2, 300, 300, 300, 300], 1, 300],
  ['a burst does not count', [9, 9, 900, 900, 900, 900, 900, 900], 1, 9],
  ['a few samples do not count', [900, 900, 900], 1, 0],
  ['the delays of a busy event loop do not count', Array(8).fill(300), 100, 0],
])('%s', async ([, samples, loopMs, expectedMs]) => {
  const clock = new ManualClock();
  const latencies = new Latencies(clock);
  for (const latencyMs of samples)
    await Promise.all([latencies.sample(latencyMs, new Map([[asNodeId(2), latencyMs]]), 0), clock.advance(loopMs)]);
  expect(latencies.sustained).toEqual({ syncMs: expectedMs, roundTripMs: expectedMs });
});

test.for<[string, number, number]>([
  ['round trips that grow with a bulk load do not count', 20_000, 0],
  ['round trips that grow under a steady load count', 2_000_000, 400],
])('%s', async ([, bytesBefore, expectedMs]) => {
  const clock = new ManualClock();
  const latencies = new Latencies(clock);
  let total = 0;
  const rounds = async (count: number, roundTripMs: number, bytes: number): Promise<void> => {
    for (let round = 0; round < count; round++) {
      const sampled = latencies.sample(undefined, new Map([[asNodeId(2), roundTripMs]]), (total += bytes));
      await Promise.all([sampled, clock.advance(1)]);
      await clock.advance(1999);
    }
  };
  await rounds(200, 1, bytesBefore);
  await rounds(200, 400, 2_000_000);
  expect(latencies.sustained.roundTripMs).toBe(expectedMs);
});

test('slowness that flickers does not lengthen the wait, and a node that waits is no fitter than a slow one', () => {
  const probation = new Probation();
  const slow = [{ code: 'SLOW_DISK', message: '' } as const];
  for (const nowMs of [0, 20_000, 40_000]) {
    probation.apply(slow, nowMs);
    expect(handicapOf(probation.apply([], nowMs + 10_000))).toBe(handicapOf(slow));
  }
  expect(probation.apply([], 170_000)).toEqual([]);
});

test.for<[UnfitCode, number[]]>([
  ['SLOW_DISK', [2, 10, 60, 360, 360]],
  ['UNREACHABLE', [0, 0.5, 2, 10, 10]],
])('each return of %s costs a longer wait, until it is forgotten', ([code, minutes]) => {
  const probation = new Probation();
  let nowMs = 0;
  const minutesAfterRelapse = (): number => {
    const startMs = nowMs;
    probation.apply([{ code, message: '' }], nowMs);
    while (probation.apply([], nowMs).length > 0) nowMs += 30_000;
    return (nowMs - startMs) / 60_000;
  };
  expect(minutes.map(minutesAfterRelapse)).toEqual(minutes);
  nowMs += 7_200_000;
  probation.apply([], nowMs);
  expect(minutesAfterRelapse()).toBe(minutes[0]);
});

test.for<[string, number[], number[], UnfitCode[]]>([
  ['outside the leader zones', [2, 3], [2, 3], ['OTHER_ZONE']],
  ['alone in the leader zones', [1], [2, 3], []],
  ['the only running one in the leader zones', [1, 2], [3], []],
  ['one of two in the leader zones', [1, 2], [2, 3], ['SLOW_LINK']],
])('the causes of a distant node that becomes %s', ([, inZones, connected, expected]) => {
  let leading: number[] = [];
  const fitness = new NodeFitness({
    environment: { clock: new ManualClock(), logger: noLogger },
    nodeId: asNodeId(1),
    replicas: { all: [], isShortOfSpace: false },
    complaints: () => [],
    isConnected: (id) => connected.includes(id),
    leaderZoneNodes: () => new Set(leading.map(asNodeId)),
    onChange: () => {},
  });
  fitness.notePeerChecks([{ code: 'SLOW_LINK', message: 'it is far' }]);
  leading = inZones;
  fitness.review();
  expect(fitness.causes.map(({ code }) => code)).toEqual(expected);
});

test.for<[string, string, number]>([
  ['a stall of this node is no outage of the peer that is heard first', '2@0 3@90 2@790 3@790', 0],
  ['a stall of this node is no outage of the peer that is heard last', '2@0 3@90 3@790 2@790', 0],
  ['a silence is an outage while another peer is heard', '2@0 3@0 3@300 3@600 2@790', 1],
])('%s', ([, heartbeats, expected]) => {
  let nowMs = 0;
  let count = 0;
  const outages = new PeerOutages({
    clock: { monotonicMs: () => nowMs },
    electionTimeoutMs: 500,
    memberCount: () => 3,
    onOutage: () => void (count += 1),
  });
  for (const heartbeat of `3@-10 ${heartbeats}`.split(' ')) {
    const [id, atMs] = heartbeat.split('@').map(Number) as [number, number];
    nowMs = atMs;
    outages.hear(asNodeId(id), 1);
  }
  expect(count).toBe(expected);
});
