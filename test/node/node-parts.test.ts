import { createServer } from 'node:net';
import type { AddressInfo } from 'node:net';
import { describe, expect, onTestFinished, test } from 'vitest';
import { asLsn, asNodeId, asPartitionId } from '../../src/lib/base/ids.js';
import { noLogger } from '../../src/lib/base/ports/logger.js';
import { noMetrics } from '../../src/lib/base/ports/metrics.js';
import { DiskError } from '../../src/lib/base/ports/disk.js';
import type { Environment } from '../../src/lib/base/ports/environment.js';
import { AppendAdmission } from '../../src/server/api/common/admission.js';
import { FreeSpaceMonitor } from '../../src/node/free-space-monitor.js';
import { ApplyProgress, Health } from '../../src/node/health.js';
import type { ObservedReplica } from '../../src/node/health.js';
import { monitoringServer } from '../../src/node/monitoring-server.js';
import { formatAddress } from '../../src/lib/platform/listen.js';
import { DiskSpace } from '../../src/core/disk-space/disk-space.js';
import { resumeMarkBytes } from '../../src/core/disk-space/rule.js';
import { ManualClock } from '../support/manual-clock.js';

const replica = (over: Partial<ObservedReplica> = {}): ObservedReplica => ({
  partitionId: asPartitionId(1),
  commitLsn: asLsn(10),
  appliedLsn: asLsn(10),
  hasLeader: true,
  catchesUp: false,
  fault: undefined,
  waitsForSpace: false,
  ...over,
});

describe('apply progress', () => {
  test('a partition is stalled when it has work and does none for long', () => {
    const progress = new ApplyProgress();
    const behind = replica({ appliedLsn: asLsn(5) });
    expect(progress.observe(0, [behind])).toEqual([]);
    expect(progress.observe(29_999, [behind])).toEqual([]);
    expect(progress.observe(30_000, [behind])).toEqual(['partition 1 is stalled: applied LSN 5 of 10 for 30 s']);
    expect(progress.observe(45_000, [replica({ appliedLsn: asLsn(6) })])).toEqual([]);
    expect(progress.observe(72_000, [replica({ appliedLsn: asLsn(6) })])).toEqual([]);
    expect(progress.observe(270_000, [replica()])).toEqual([]);
    // Idle for long, then new work: the clock starts with the work.
    expect(progress.observe(2_700_000, [replica()])).toEqual([]);
    expect(progress.observe(2_715_000, [replica({ commitLsn: asLsn(11) })])).toEqual([]);
  });
});

function makeHealth(
  replicas: () => ObservedReplica[],
  silent: readonly number[] = [],
): { health: Health; clock: ManualClock; changes: boolean[] } {
  const clock = new ManualClock();
  const changes: boolean[] = [];
  const health = new Health({
    clock,
    replicas,
    silentNodes: () => silent.map(asNodeId),
    degraded: () => undefined,
    onChange: (ready) => changes.push(ready),
  });
  return { health, clock, changes };
}

describe('health', () => {
  test('without a leader it names the nodes that do not answer; with one they are no reason', () => {
    let current = replica({ hasLeader: false });
    const { health } = makeHealth(() => [current], [1, 3]);
    health.setPhase('serving');
    expect(health.readiness.reasons).toEqual(['partition 1 has no leader', 'nodes that do not answer this one: 1, 3']);
    current = replica();
    expect(health.readiness.reasons).toEqual([]);
  });

  test('a node without replicas is not ready before another has answered: it may have been removed', () => {
    let isUnconfirmed = true;
    const health = new Health({
      clock: makeHealth(() => []).clock,
      replicas: () => [],
      silentNodes: () => [],
      isUnconfirmed: () => isUnconfirmed,
      degraded: () => undefined,
      onChange: () => {},
    });
    health.setPhase('serving');
    expect(health.readiness).toEqual({ healthy: false, reasons: ['no other node has answered yet'] });
    isUnconfirmed = false;
    expect(health.readiness).toEqual({ healthy: true, reasons: [] });
  });

  function joiningNode() {
    const { clock } = makeHealth(() => []);
    const unreached = [3];
    const health = new Health({
      clock,
      replicas: () => [],
      unreachedPartitions: () => unreached,
      silentNodes: () => [],
      degraded: () => undefined,
      onChange: () => {},
    });
    health.setPhase('serving');
    return { clock, unreached, health };
  }

  test('a new node is ready once the leaders have reached it, and later moves do not change that', () => {
    const { unreached, health } = joiningNode();
    expect(health.readiness.reasons).toEqual(['partition 3 has no leader that has reached this new node yet']);
    unreached.pop();
    health.check();
    unreached.push(4);
    expect(health.readiness.reasons).toEqual([]);
  });

  test('a new node waits for its leaders for a minute at most', async () => {
    const { clock, health } = joiningNode();
    await clock.advance(59_000);
    expect(health.readiness.healthy).toBe(false);
    await clock.advance(1000);
    expect(health.readiness.healthy).toBe(true);
  });

  test('follows phases, leaders, faults and stalls', async () => {
    let current = replica();
    const { health, clock, changes } = makeHealth(() => [current]);
    health.run();
    expect(health.readiness.reasons).toEqual(['the node is starting']);
    health.setPhase('serving');
    expect(health.readiness.healthy).toBe(true);
    current = replica({ hasLeader: false });
    await clock.advance(1000);
    expect(health.readiness.reasons).toEqual(['partition 1 has no leader']);
    current = replica({ fault: 'broken' });
    expect(health.readiness.reasons).toEqual(['partition 1 has stopped: broken']);
    expect(health.liveness.healthy).toBe(true);
    current = replica({ appliedLsn: asLsn(3) });
    for (let second = 0; second < 40; second++) await clock.advance(1000);
    expect(health.liveness.reasons[0]).toContain('is stalled');
    current = replica();
    await clock.advance(1000);
    health.setPhase('draining');
    expect(health.readiness.reasons).toEqual(['the node is draining']);
    expect(changes).toEqual([true, false, true, false, true, false]);
    await health.stop();
  });
});

test('a full disk asked for a restart that the node could not survive, and took it out of service', async () => {
  const { health, clock } = makeHealth(() => [replica({ appliedLsn: asLsn(3), waitsForSpace: true })]);
  health.run();
  health.setPhase('serving');
  for (let second = 0; second < 40; second++) await clock.advance(1000);
  expect(health.liveness).toEqual({ healthy: true, reasons: [] });
  expect(health.readiness).toEqual({ healthy: true, reasons: [] });
  expect(health.degraded).toEqual(['partitions waiting for disk space: 1']);
  await health.stop();
});

describe('disk watch', () => {
  function make(freeBytes: () => number | Error): {
    space: DiskSpace;
    watch: FreeSpaceMonitor;
    admission: AppendAdmission;
    clock: ManualClock;
  } {
    const clock = new ManualClock();
    const disk = {
      freeBytes: async () => {
        const value = freeBytes();
        if (value instanceof Error) throw value;
        return value;
      },
    };
    const environment = { clock, disk, logger: noLogger, metrics: noMetrics } as unknown as Environment;
    const space = new DiskSpace(environment, '/data', { appends: 1000 });
    const admission = new AppendAdmission({ inFlightBytesMax: 10, inFlightItemsMax: 10, space });
    const options = { directory: '/data', space, checkIntervalMs: 100 };
    return { space, watch: new FreeSpaceMonitor(environment, options), admission, clock };
  }

  test('refuses below the mark, and recovers by itself a quarter above it', async () => {
    expect(resumeMarkBytes(1000)).toBe(1250);
    let free: number | Error = 1000;
    const { space, watch, admission, clock } = make(() => free);
    await watch.run();
    expect(space.isFull).toBe(false);
    const steps: [number | Error, boolean][] = [
      [999, true],
      [1001, true],
      [1249, true],
      [new DiskError('EIO', '/data', 'unknown'), true],
      [1250, false],
      [1000, false],
      [0, true],
      [5000, false],
    ];
    for (const [value, full] of steps) {
      free = value;
      await clock.advance(100);
      expect([value, space.isFull]).toEqual([value, full]);
      if (full) expect(() => admission.admit(1)).toThrow('disk.lowWaterMarkBytes');
      else admission.admit(1)();
    }
    await watch.stop();
  });
});

describe('http', () => {
  async function start(replicas: () => ObservedReplica[]): Promise<{ url: string; health: Health }> {
    const { health } = makeHealth(replicas);
    const server = monitoringServer({
      host: '127.0.0.1',
      port: 0,
      health,
      logger: noLogger,
      metricsText: async () => 'a_total 1\n',
    });
    const port = await server.run();
    onTestFinished(() => server.stop());
    return { url: `http://127.0.0.1:${port}`, health };
  }

  test('metrics, liveness and readiness with reasons', async () => {
    let current = replica();
    const { url, health } = await start(() => [current]);
    const metrics = await fetch(`${url}/metrics`);
    expect(metrics.headers.get('content-type')).toContain('version=0.0.4');
    expect(await metrics.text()).toBe('a_total 1\n');
    expect((await fetch(`${url}/healthz`)).status).toBe(200);
    const starting = await fetch(`${url}/readyz`);
    expect(starting.status).toBe(503);
    expect(await starting.json()).toEqual({ ready: false, reasons: ['the node is starting'], degraded: [] });
    health.setPhase('serving');
    expect((await fetch(`${url}/readyz?verbose`)).status).toBe(200);
    current = replica({ fault: 'broken' });
    expect(await (await fetch(`${url}/readyz`)).json()).toMatchObject({
      ready: false,
      reasons: ['partition 1 has stopped: broken'],
    });
    expect((await fetch(`${url}/nothing`)).status).toBe(404);
    expect((await fetch(`${url}/metrics`, { method: 'POST', body: 'x' })).status).toBe(405);
    const head = await fetch(`${url}/healthz`, { method: 'HEAD' });
    expect([head.status, await head.text()]).toEqual([200, '']);
  });

  test('a port in use names address and setting', async () => {
    const other = createServer().listen(0, '127.0.0.1');
    onTestFinished(() => void other.close());
    await new Promise((resolve) => other.once('listening', resolve));
    const { port } = other.address() as AddressInfo;
    const { health } = makeHealth(() => []);
    const server = monitoringServer({
      host: '127.0.0.1',
      port,
      health,
      logger: noLogger,
      metricsText: async () => '',
    });
    await expect(server.run()).rejects.toMatchObject({
      reason: 'ADDRESS_IN_USE',
      facts: { address: `127.0.0.1:${port}`, setting: 'httpPort' },
    });
    await server.stop();
  });
});

test('addresses', () => {
  expect(formatAddress('127.0.0.1', 1)).toBe('127.0.0.1:1');
  expect(formatAddress('::1', 2)).toBe('[::1]:2');
  expect(formatAddress('[::1]', 2)).toBe('[::1]:2');
});
