/** Looks at all replicas once a simulated second: for the time line, and for limits that nothing else would notice. */
import { MemoryLimits } from '../checkers/memory-limits.js';
import { QuietFollowers } from '../checkers/quiet-followers.js';
import type { Cluster } from '../nodes/cluster.js';
import type { TimeLine } from './time-line.js';

const everyMs = 1000;
/** Events scheduled at once, of a cluster that is not leaking. */
const pendingEventsMax = 200_000;

export class Sampler {
  readonly #cluster: Cluster;
  readonly #timeLine: TimeLine;
  readonly #quietFollowers: QuietFollowers;
  readonly #memoryLimits: MemoryLimits;

  constructor(cluster: Cluster, timeLine: TimeLine) {
    this.#cluster = cluster;
    this.#timeLine = timeLine;
    this.#quietFollowers = new QuietFollowers(cluster);
    this.#memoryLimits = new MemoryLimits(cluster.verdict, cluster.plan, () =>
      cluster.count('replicas with as many waiting reads as they take'),
    );
    if (timeLine.isKept) timeLine.onNodeEvent = (nodeId) => this.#draw(nodeId);
  }

  /** What the replicas are like at the end. */
  end(): void {
    if (this.#timeLine.isKept) this.#draw();
  }

  run(): void {
    this.#cluster.world.after(everyMs, () => {
      this.#sample();
      this.run();
    });
  }

  #sample(): void {
    const { fabric, nodes, verdict, world } = this.#cluster;
    if (this.#timeLine.isKept) this.#draw();
    this.#cluster.clocks.sample();
    this.#cluster.failovers.look();
    verdict.require(
      world.pendingEvents <= pendingEventsMax,
      'memory-is-bounded',
      () => `${world.pendingEvents} events are scheduled at once`,
    );
    const running = nodes.filter((node) => node.isUp && !node.clock.isPaused);
    const settings = nodes.map((node) => node.settings);
    for (const { id, manager, settings: own, swept } of running) {
      if (manager === undefined) continue;
      const queuedBytes = fabric.at(id)?.queuedBytes ?? 0;
      this.#memoryLimits.look({ id, manager, settings: own, queuedBytes, swept }, settings);
    }
    for (const node of running) this.#cluster.segments?.look(node);
    this.#quietFollowers.look(
      world.nowMs,
      running.flatMap(({ manager }) => manager?.replicas.filter(({ stopped }) => stopped === undefined) ?? []),
      (nodeId) => running.some(({ id }) => id === nodeId),
    );
  }

  /** Of one node, or of all. */
  #draw(nodeId?: number): void {
    for (const record of this.#cluster.checker.records) {
      if (nodeId !== undefined && record.nodeId !== nodeId) continue;
      this.#timeLine.sample({
        atMs: this.#cluster.world.nowMs,
        nodeId: record.nodeId,
        partitionId: record.partitionId,
        role: record.running ? (record.isLeader ? 'leader' : 'follower') : 'down',
        term: record.term,
        last: record.lastLsn,
        lastTerm: record.terms.at(-1) ?? 0,
        durable: record.durableLsn,
        commit: record.commit,
        applied: record.applied,
        persisted: record.persisted,
      });
    }
  }
}
