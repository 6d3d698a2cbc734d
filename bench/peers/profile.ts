/** Where all cores of the machine were during a measurement, by `perf`. */
import { execFileSync, spawn } from 'node:child_process';
import path from 'node:path';
import { endOf, watchOver } from '../../test/support/processes/launcher.js';
import type { Figures } from '../support/statistics.js';
import { UsageError } from './options.js';
import { sharesOf } from './report/shares.js';

// The software clock also ticks on idle cores and in virtual machines; its times are those of the load.
const record = ['record', '-a', '-g', '-e', 'cpu-clock', '-F', '397', '-k', 'CLOCK_REALTIME', '--no-buildid'];

/** @throws UsageError where `perf` is missing, or may not look at all cores */
export function requirePerf(): void {
  try {
    execFileSync('perf', [...record, '-o', '-', 'true'], { stdio: 'ignore' });
  } catch {
    throw new UsageError('--profile needs perf (Debian: linux-perf), and root or kernel.perf_event_paranoid=0');
  }
}

/** The figures of `measure`, with the shares of its measured part. @param directory takes the samples */
export async function profiled(directory: string, measure: () => Promise<Figures>): Promise<Figures> {
  const file = path.join(directory, 'perf.data');
  const perf = watchOver(spawn('perf', [...record, '-o', file], { stdio: 'ignore', detached: true }));
  const figures = await measure().finally(() => {
    perf.kill('SIGINT');
    return endOf(perf);
  });
  const { fromUnixMs, untilUnixMs } = figures;
  if (fromUnixMs === undefined || untilUnixMs === undefined) return figures;
  const time = [fromUnixMs, untilUnixMs].map((ms) => (ms / 1000).toFixed(3)).join();
  const script = ['script', '-i', file, '--time', time, '--no-inline', '-F', 'comm,ip,sym,dso'];
  const stacks = execFileSync('perf', script, { encoding: 'utf8', stdio: 'pipe', maxBuffer: 1 << 29 });
  return { ...figures, ...sharesOf(stacks) };
}
