import { setTimeout as delay } from 'node:timers/promises';
import { anonymousBytesOf, cpuSecondsOf, watchCpu, type CpuTime } from '../../support/proc.js';
import { nowMs } from './job.js';

const sampleMs = 250;
/** Background work may begin on a timer of a second, so a shorter lull is not yet its end. */
const idle = { coresMax: 0.5, forMs: 1500, timeoutMs: 180_000 };

/**
 * Waits for what the servers have put off: indexing, sealing, snapshots, compactions. Answers for how many seconds they were busy.
 *
 * @throws Error if they do not come to rest
 */
export async function untilIdle(pids: readonly number[]): Promise<number> {
  const cpuMs = (): number => 1000 * pids.reduce((total, pid) => total + cpuSecondsOf(pid), 0);
  const fromMs = performance.now();
  let busyUntilMs = fromMs;
  while (performance.now() - busyUntilMs < idle.forMs) {
    if (busyUntilMs - fromMs > idle.timeoutMs)
      throw new Error(`the servers are still busy ${idle.timeoutMs / 1000} s after the load`);
    const beforeMs = cpuMs();
    await delay(sampleMs);
    if (cpuMs() - beforeMs > idle.coresMax * sampleMs) busyUntilMs = performance.now();
  }
  return (busyUntilMs - fromMs) / 1000;
}

/** What the three servers and this process take, from `begin` to `end`. */
export class Consumption {
  readonly #pids: readonly number[];
  #serverCpu: readonly (() => CpuTime)[] = [];
  #clientCpu = process.cpuUsage();
  #memoryBytesMax = 0;
  #fromUnixMs = 0;
  #sampler: NodeJS.Timeout | undefined;

  constructor(pids: readonly number[]) {
    this.#pids = pids;
  }

  begin(): void {
    this.#fromUnixMs = nowMs();
    this.#serverCpu = this.#pids.map(watchCpu);
    this.#clientCpu = process.cpuUsage();
    this.#sampler = setInterval(() => this.#sample(), sampleMs);
  }

  /** @param bytes of the records in between */
  end(bytes: number): Readonly<Record<string, number>> {
    clearInterval(this.#sampler);
    this.#sample();
    const mb = bytes / 1e6;
    const { user, system } = process.cpuUsage(this.#clientCpu);
    const taken = this.#serverCpu.map((since) => since());
    const busiest = taken.reduce((one, other) => (other.mainThreadSeconds > one.mainThreadSeconds ? other : one));
    return {
      serverCpuMsPerMb: (taken.reduce((total, { seconds }) => total + seconds, 0) * 1000) / mb,
      mainThreadCpuMsPerMb: (busiest.mainThreadSeconds * 1000) / mb,
      mainThreadShare: busiest.seconds === 0 ? 0 : busiest.mainThreadSeconds / busiest.seconds,
      clientCpuMsPerMb: (user + system) / 1000 / mb,
      serverMemoryMb: this.#memoryBytesMax / 1e6,
      fromUnixMs: this.#fromUnixMs,
      untilUnixMs: nowMs(),
    };
  }

  #sample(): void {
    const bytes = this.#pids.reduce((total, pid) => total + anonymousBytesOf(pid), 0);
    this.#memoryBytesMax = Math.max(this.#memoryBytesMax, bytes);
  }
}
