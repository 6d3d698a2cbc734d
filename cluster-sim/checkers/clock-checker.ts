/** Holds the nodes to the world's time, for as long as most of their clocks have always shown it. */
import { decodeCommand } from '../../src/core/streams/commands/codec.js';
import type { StreamsResult } from '../../src/core/streams/index.js';
import type { MajorityClock } from '../../src/server/cluster/clocks/majority-clock.js';
import type { ClusterMember } from '../../src/server/cluster/cluster-member.js';
import type { World } from '../engine/world.js';
import { epochMs, type NodeClock } from '../nodes/node-clock.js';
import type { Plan } from '../plan.js';
import type { Verdict } from './verdict.js';

const soundMsMax = 5000;
/** The server tolerates 30 s, and a clock can move on between two comparisons. */
const errorMsMax = 45_000;

interface WatchedNode {
  readonly id: number;
  readonly clock: NodeClock;
  readonly memberProgram:
    { readonly clock: MajorityClock | undefined; readonly member: ClusterMember | undefined } | undefined;
}

interface WatchedCluster {
  readonly plan: Plan;
  readonly world: World;
  readonly verdict: Verdict;
  readonly nodes: readonly WatchedNode[];
  count(what: string): void;
}

export class ClockChecker {
  readonly #cluster: WatchedCluster;
  /** The nodes whose clock has ever been wrong. */
  readonly #unsound = new Set<number>();
  /** The retention of the streams that are limited by age alone, by partition and stream id. */
  readonly #agesMs = new Map<string, number>();
  #membersMin: number;
  /** Whether a wrong and a sound node have run side by side, and neither had heard of a majority since its start. */
  #wasTimeUnknown = false;
  #hasBackdatedRecords = false;

  constructor(cluster: WatchedCluster) {
    this.#cluster = cluster;
    this.#membersMin = cluster.plan.initialVoters.length;
  }

  sample(): void {
    const cluster = this.#cluster;
    this.#noteClocks();
    for (const { id, memberProgram } of cluster.nodes) {
      if (memberProgram?.clock?.verdict.isOutvoted !== true) continue;
      cluster.count('seconds with an outvoted clock');
      cluster.verdict.require(
        this.#unsound.has(id) || 2 * this.#unsound.size >= this.#membersMin,
        'sound-clocks-are-not-outvoted',
        () => `node ${id} takes its clock for wrong`,
      );
    }
  }

  /** Call it once for each entry. Only the profile `bad-node` is sure to have a majority of sound clocks. */
  applied(partitionId: number, entry: Uint8Array, result: StreamsResult): void {
    const { plan, verdict, world } = this.#cluster;
    if (plan.badNode === undefined) return;
    this.#noteClocks();
    const { command, timeMs } = decodeCommand(entry);
    if (result.type === 'stream-created') {
      const planned = plan.streams.find(({ name }) => name === result.stream.name);
      if (planned?.retentionBytes === 0) this.#agesMs.set(`${partitionId}/${result.stream.id}`, planned.retentionAgeMs);
    } else if (command.type === 'append') {
      // An entry may be applied long after it was dated, so only the start of the run bounds its time from below.
      const isEarly = timeMs < epochMs - errorMsMax;
      const isLate = timeMs > epochMs + world.nowMs + errorMsMax;
      this.#hasBackdatedRecords ||= isEarly;
      verdict.require(
        !(isEarly || isLate) || this.#wasTimeUnknown,
        'time-is-the-majoritys',
        () => `partition ${partitionId}: an append is dated ${timeMs - epochMs} ms after the start of the run`,
      );
    } else if (command.type === 'set-first-seq') {
      const ageMs = this.#agesMs.get(`${partitionId}/${command.streamId}`) ?? 0;
      verdict.require(
        ageMs <= world.nowMs + 2 * errorMsMax || this.#hasBackdatedRecords,
        'time-is-the-majoritys',
        () => `partition ${partitionId}: records of stream ${command.streamId} expire, although it keeps ${ageMs} ms`,
      );
    }
  }

  #noteClocks(): void {
    const { nodes, world } = this.#cluster;
    const unaware: number[] = [];
    for (const { id, clock, memberProgram } of nodes) {
      if (Math.abs(clock.wallMs() - epochMs - world.nowMs) > soundMsMax) this.#unsound.add(id);
      this.#membersMin = Math.min(this.#membersMin, memberProgram?.member?.view.presentNodes?.length ?? Infinity);
      if (memberProgram?.clock && memberProgram.clock.verdict.majorityOffsetMs === undefined) unaware.push(id);
    }
    this.#wasTimeUnknown ||= unaware.length > 1 && unaware.some((id) => this.#unsound.has(id));
  }
}
