/** Samples what must level off, and gives the verdicts. */
import { readdirSync } from 'node:fs';
import path from 'node:path';
import { diskBytesOf } from '../../bench/support/usage.js';
import { anonymousBytesOf, usageOfTree } from '../../bench/support/proc.js';
import type { ServerProcess } from '../integration/support/server-process.js';
import { DiskFloor, listingOf } from './disks.js';
import { bounds, Level, type Bound } from './levels.js';
import type { Run, Workload } from './run.js';
import { nodeIds, survivor, type Site } from './site.js';

const mebibyte = 2 ** 20;
const sampleEveryMs = 5000;
const counters = {
  snapshots: 'logboom_snapshot_seconds_count',
  snapshotSeconds: 'logboom_snapshot_seconds_sum',
  'segments sealed': 'logboom_sealing_segments_total',
  merges: 'logboom_sealing_merges_total',
  'files left to the repository': 'logboom_sealing_given_up_total',
  'reads of the repository': 'logboom_cold_requests_total',
  bootstraps: 'logboom_bootstraps_total',
} as const;

const cpuNow = (): { seconds: number; atMs: number } => ({
  seconds: usageOfTree(process.pid).cpuSeconds,
  atMs: Date.now(),
});

export class Gauges implements Workload {
  readonly name = 'levels';
  readonly #run: Run;
  readonly #site: Site;
  readonly #levels = new Map<string, Level>();
  readonly #probes: (() => void)[] = [];
  readonly #snapshotTime: Level;
  /** The counters of each process at the last look. */
  readonly #counted = new Map<ServerProcess, Map<string, number>>();
  #cpu = cpuNow();

  constructor(run: Run, site: Site) {
    this.#run = run;
    this.#site = site;
    const { pid } = site.cluster.node(survivor).process;
    this.watchProcess(`node ${survivor}`, pid);
    this.#watch(`heap of node ${survivor}`, bounds.memory, () => site.heaps.mainBytes / mebibyte);
    this.#watch(`heaps of node ${survivor}'s threads`, bounds.childMemory, () => site.heaps.workerBytes / mebibyte);
    this.#watch(
      `memory of node ${survivor}'s children`,
      bounds.childMemory,
      () => (usageOfTree(pid).anonymousBytes - anonymousBytesOf(pid)) / mebibyte,
    );
    for (const node of nodeIds) {
      const { dataDirectory } = site.cluster.node(node);
      const floor = new DiskFloor(run.plan.lengthMs);
      // The survivor compacts at a regular pace, so the median of its whole disk is steady.
      if (node === survivor)
        this.#watch(`disk of node ${node}`, bounds.disk, () => diskBytesOf(dataDirectory) / mebibyte);
      else
        this.#watch(
          `disk floor of node ${node}`,
          bounds.disk,
          () => floor.measure(run.elapsedMs, listingOf(dataDirectory)) / mebibyte,
        );
      this.#watch(`WAL of node ${node}`, bounds.wal, () => diskBytesOf(path.join(dataDirectory, 'wal')) / mebibyte);
    }
    this.#watch('repository', bounds.repository, () => diskBytesOf(site.repositoryDirectory) / mebibyte);
    this.#snapshotTime = this.#level('snapshot time', bounds.snapshotTime);
  }

  /** It must live for the whole run. */
  watchProcess(name: string, pid: number): void {
    this.#watch(`memory of ${name}`, bounds.memory, () => anonymousBytesOf(pid) / mebibyte);
    this.#watch(`files of ${name}`, bounds.files, () => readdirSync(`/proc/${pid}/fd`).length);
  }

  /** With the cores that the test and all its processes have taken since the last call. */
  progress(): string {
    const before = this.#cpu;
    this.#cpu = cpuNow();
    const cores = (1000 * (this.#cpu.seconds - before.seconds)) / (this.#cpu.atMs - before.atMs);
    const shown = [...this.#levels].filter(([name]) => name.endsWith(`node ${survivor}`) || name === 'snapshot time');
    return [
      `${cores.toFixed(2)} cores`,
      ...shown.map(([name, level]) => `${name.replace(/ of .*/, '')} ${level.latest}`),
    ].join(', ');
  }

  get table(): string[] {
    return [...this.#levels].map(([name, { series, verdict }]) => `${name.padEnd(29)}${series}   ${verdict.text}`);
  }

  async work(): Promise<void> {
    this.#cpu = cpuNow();
    while (await this.#run.pause(sampleEveryMs)) {
      for (const probe of this.#probes) probe();
      await this.#readCounters();
    }
  }

  async check(): Promise<string> {
    const run = this.#run;
    for (const name of [
      'snapshots',
      'segments sealed',
      'merges',
      'files left to the repository',
      'reads of the repository',
    ])
      run.requireLately(name);
    if (!run.plan.judgesLevels) return 'not judged, because the run is too short';
    const rising = [...this.#levels].filter(([, { verdict }]) => !verdict.isLevel);
    for (const [name, { verdict }] of rising) run.found(`${name} does not level off`, verdict.text);
    return `${this.#levels.size - rising.length} of ${this.#levels.size} level off`;
  }

  async #readCounters(): Promise<void> {
    const added = new Map<string, number>();
    for (const host of this.#site.cluster.hosts) {
      const { process } = host;
      const page = await host.metrics().catch(() => undefined);
      if (page === undefined || process !== host.process) continue;
      const now = new Map(Object.entries(counters).map(([name, metric]) => [name, page.sum(metric)]));
      // A replica that is closed takes its counters with it.
      for (const [name, value] of now)
        added.set(name, (added.get(name) ?? 0) + Math.max(0, value - (this.#counted.get(process)?.get(name) ?? 0)));
      this.#counted.set(process, now);
    }
    const [snapshots = 0, seconds = 0] = [added.get('snapshots'), added.get('snapshotSeconds')];
    if (snapshots > 0) this.#snapshotTime.add(this.#run.elapsedMs, (1000 * seconds) / snapshots);
    for (const [name, count] of added) if (name !== 'snapshotSeconds') this.#run.count(name, count);
  }

  #level(name: string, bound: Bound): Level {
    const level = new Level(bound, this.#run.plan.lengthMs);
    this.#levels.set(name, level);
    return level;
  }

  #watch(name: string, bound: Bound, measure: () => number): void {
    const level = this.#level(name, bound);
    this.#probes.push(() => {
      try {
        level.add(this.#run.elapsedMs, measure());
      } catch (error) {
        // A directory may vanish while it is walked. A series with too few samples fails.
        if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
      }
    });
  }
}
