/**
 * Gives time to the replicas of a node: ticks those that are awake, sends the node heartbeats that stand in for the heartbeats of quiet
 * groups, and wakes those groups when another node falls silent.
 */
import type { NodeId, PartitionId } from '../../base/ids.js';
import type { Environment } from '../../base/ports/environment.js';
import type { StateMachine } from '../../base/state-machine.js';
import { managerMetrics, type ManagerMetrics } from '../common/metrics.js';
import type { ReplicaNodeHeartbeats } from '../common/replica-host.js';
import type { NodeHeartbeatTransport } from '../common/types.js';
import type { Replica } from '../replica/replica.js';
import type { ReplicaOptions } from '../replica/replica-options.js';
import { ActiveReplicas } from './active-replicas.js';
import { NodeHeartbeats } from './node-heartbeats.js';
import { Ticker } from './ticker.js';
import type { WalHealth } from './wal-health.js';

/** What dashboards show, and what decides about snapshots and trimming, is no older than this where something happens. */
const sampleEveryMs = 1000;

export interface ReplicaSchedulerParts<Result, Machine extends StateMachine<Result>> {
  readonly environment: Pick<Environment, 'clock' | 'random' | 'metrics'>;
  readonly tickMs: number;
  readonly options: Pick<ReplicaOptions, 'electionTicks' | 'heartbeatTicks'>;
  /** Those of the node, as they come and go. */
  readonly replicas: ReadonlyMap<PartitionId, Replica<Result, Machine>>;
  readonly walHealth: WalHealth;
  /** Undefined: groups do not fall quiet. */
  readonly transport: NodeHeartbeatTransport | undefined;
  /** Called about once a second, after the replicas were sampled. */
  readonly onSample: () => void;
}

export class ReplicaScheduler<Result, Machine extends StateMachine<Result>> {
  readonly heartbeats: NodeHeartbeats;
  readonly #parts: ReplicaSchedulerParts<Result, Machine>;
  readonly #active: ActiveReplicas<Replica<Result, Machine>>;
  readonly #ticker: Ticker;
  readonly #metrics: ManagerMetrics;
  readonly #heartbeatTicksAtRest: number;
  #ticks = 0;

  constructor(parts: ReplicaSchedulerParts<Result, Machine>) {
    this.#parts = parts;
    const { environment, tickMs, options, replicas } = parts;
    // Just before an election can be due; the timer goes on from the last node heartbeat.
    const silentAfterTicks = Math.max(1, options.electionTicks - 2);
    this.#active = new ActiveReplicas(replicas);
    this.#metrics = managerMetrics(environment.metrics);
    this.#heartbeatTicksAtRest = heartbeatTicksAtRest(options.heartbeatTicks, silentAfterTicks);
    this.#ticker = new Ticker({
      clock: environment.clock,
      tickMs,
      // The node goes on sending heartbeats, and misses those of others no later than that.
      ticksAtRest: this.#heartbeatTicksAtRest,
      isAtRest: () => this.#isAtRest,
      onTicks: (count) => this.#onTicks(count),
    });
    this.heartbeats = new NodeHeartbeats({
      random: environment.random,
      silentAfterTicks,
      onSilence: (nodeId, ticks) => this.#onSilence(nodeId, ticks),
    });
  }

  run(): void {
    this.#ticker.run();
  }

  stop(): void {
    this.#ticker.stop();
  }

  /** A replica starts awake. */
  added(replica: Replica<Result, Machine>): void {
    this.#active.added(replica.partitionId, replica);
    this.#ticker.wake();
  }

  removed(partitionId: PartitionId): void {
    this.#active.removed(partitionId);
  }

  onQuiet(partitionId: PartitionId, isQuiet: boolean): void {
    if (isQuiet) return this.#active.fellQuiet(partitionId);
    this.#active.woke(partitionId);
    this.#ticker.wake();
  }

  /** The next sample includes this replica, even if it is quiet. */
  sampleSoon(partitionId: PartitionId): void {
    this.#active.sampleSoon(partitionId);
  }

  /** The node heartbeats as one replica sees them; undefined where groups do not fall quiet. */
  heartbeatsFor(partitionId: PartitionId): ReplicaNodeHeartbeats | undefined {
    const { transport } = this.#parts;
    const { heartbeats } = this;
    if (transport === undefined) return undefined;
    return {
      get epoch() {
        return heartbeats.epoch;
      },
      withdraw: () => heartbeats.withdraw(),
      nodeOf: (replicaId) => transport.nodeOf(partitionId, replicaId),
      epochOf: (nodeId) => heartbeats.epochOf(nodeId),
    };
  }

  #onTicks(count: number): void {
    const { walHealth, replicas, tickMs } = this.#parts;
    walHealth.tick();
    const ticksPerSample = Math.max(1, Math.round(sampleEveryMs / tickMs));
    let isSampleDue = false;
    for (let tick = 0; tick < count; tick++) {
      this.#tickHeartbeats();
      this.#ticks += 1;
      isSampleDue ||= this.#ticks % ticksPerSample === 0;
    }
    // Of several ticks no replica was awake for more than the last; whoever is woken by silence has its next one the later.
    // What is wrong with the disk, each has to tell its core.
    for (const replica of walHealth.isSound ? this.#active.awake : replicas.values()) replica.tick();
    if (isSampleDue) this.#sample();
  }

  /** No replica waits for a tick. */
  get #isAtRest(): boolean {
    return this.#parts.walHealth.isSound && this.#active.quietCount === this.#parts.replicas.size;
  }

  /** Before the replicas' own ticks: what they withdraw counts from the next one on. */
  #tickHeartbeats(): void {
    const { options, transport } = this.#parts;
    this.heartbeats.tick();
    const everyTicks = this.#isAtRest ? this.#heartbeatTicksAtRest : options.heartbeatTicks;
    if (this.#ticks % everyTicks === 0) transport?.send(this.heartbeats.epoch);
  }

  #onSilence(nodeId: NodeId, ticks: number): void {
    const quiet = [...this.#parts.replicas.values()].filter(({ isQuiet }) => isQuiet);
    for (const replica of quiet) replica.nodeSilent(nodeId, ticks);
    this.#metrics.wokenBySilence(quiet.filter(({ isQuiet }) => !isQuiet).length);
  }

  #sample(): void {
    this.#metrics.quietReplicas(this.#active.quietCount);
    for (const { replica, isQuiet } of this.#active.next()) {
      replica.sampleMetrics({ all: isQuiet });
      replica.sampleSnapshots();
    }
    this.#parts.onSample();
  }
}

/** At rest half as many node heartbeats will do, if two of them still come before the others take the node for silent. */
const heartbeatTicksAtRest = (heartbeatTicks: number, silentAfterTicks: number): number =>
  4 * heartbeatTicks <= silentAfterTicks ? 2 * heartbeatTicks : heartbeatTicks;
