import { latencies, type Figures } from '../../support/statistics.js';
import type { PeerStream } from '../systems/system.js';
import type { LoadContext } from './context.js';
import { DiskWrites } from './disk.js';
import { readReplication, replicationCosts } from './replication.js';
import { Consumption, untilIdle } from './servers.js';

/**
 * Warms the servers up, lets them come to rest, and measures from there until they are at rest again. So the processor time that a system
 * puts off until after the load counts against its rate.
 */
export async function runAppend(context: LoadContext): Promise<Figures> {
  const { client, job } = context;
  const { workload, sizes, pids, metricsPorts } = job;
  const streams = await client.openStreams(workload);
  const warmUp = await keepInFlight(context, streams, sizes.warmUpSeconds);
  await untilIdle(pids);
  const replication = await readReplication(metricsPorts);
  const disk = new DiskWrites(job.dataDirectory);
  const consumption = new Consumption(pids);
  consumption.begin();
  const { latenciesMs, seconds: loadSeconds } = await keepInFlight(context, streams, sizes.seconds);
  const catchUpSeconds = await untilIdle(pids);
  const records = latenciesMs.length;
  const bytes = records * workload.recordBytes;
  const taken = consumption.end(bytes);
  const linkCosts = replicationCosts(replication, await readReplication(metricsPorts), bytes);
  await checkStored(context, warmUp.latenciesMs.length + records);
  const seconds = loadSeconds + catchUpSeconds;
  return {
    recordsPerSecond: records / seconds,
    mbPerSecond: bytes / 1e6 / seconds,
    acknowledgedMbPerSecond: bytes / 1e6 / loadSeconds,
    catchUpSeconds,
    ...latencies(latenciesMs),
    ...taken,
    ...linkCosts,
    ...disk.perByte(bytes),
  };
}

interface Load {
  /** One for each record. */
  readonly latenciesMs: number[];
  /** Until the last acknowledgement. */
  readonly seconds: number;
}

/** Keeps the workload's appends in flight for so long, over all streams in turn. */
async function keepInFlight(
  { job: { workload }, payloads }: LoadContext,
  streams: readonly PeerStream[],
  seconds: number,
): Promise<Load> {
  const latenciesMs: number[] = [];
  let turn = 0;
  const fromMs = performance.now();
  const untilMs = fromMs + seconds * 1000;
  const lane = async (): Promise<void> => {
    let startedMs = performance.now();
    do {
      const stream = streams[turn] as PeerStream;
      turn = (turn + 1) % streams.length;
      await stream.append(payloads.next(workload.payload, workload.recordBytes));
      const endedMs = performance.now();
      latenciesMs.push(endedMs - startedMs);
      startedMs = endedMs;
    } while (startedMs < untilMs);
  };
  await Promise.all(Array.from({ length: workload.inFlight }, lane));
  return { latenciesMs, seconds: (performance.now() - fromMs) / 1000 };
}

/** What was acknowledged must be there: a system that acknowledges more than it stores is not measured. */
export async function checkStored({ client }: LoadContext, acknowledged: number): Promise<void> {
  const stored = await client.storedRecords();
  if (stored < acknowledged) throw new Error(`${acknowledged} records were acknowledged, and ${stored} are stored`);
}
