/**
 * Schedules the replicas of a node: ticks those that are awake, sends the node heartbeats that replace the Raft
 * heartbeats of quiesced groups, and wakes those groups when another node misses its heartbeats.
 */
import type { NodeId, PartitionId } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { StateMachine } from '../../../lib/base/state-machine.js';
import { managerMetrics, type ManagerMetrics } from '../common/metrics.js';
import type { ReplicaNodeHeartbeats } from '../common/replica-host.js';
import type { NodeHeartbeatTransport } from '../common/types.js';
import type { Replica } from '../replica/replica.js';
import type { ReplicaOptions } from '../replica/replica-options.js';
import { ActiveReplicas } from './active-replicas.js';
import { NodeHeartbeats } from './node-heartbeats.js';
import { Ticker } from './ticker.js';
import type { WalHealth } from './wal-health.js';

/** How often awake replicas update their metrics and check whether a snapshot or trim is due. */
const sampleEveryMs = 1000;

export interface ReplicaSchedulerParts<Result, Machine extends StateMachine<Result>> {
  readonly environment: Pick<Environment, 'clock' | 'random' | 'metrics'>;
  readonly tickMs: number;
  readonly options: Pick<ReplicaOptions, 'electionTicks' | 'heartbeatTicks'>;
  /** Live view of the node's replicas. */
  readonly replicas: ReadonlyMap<PartitionId, Replica<Result, Machine>>;
  readonly walHealth: WalHealth;
  /** Undefined disables quiescence. */
  readonly transport: NodeHeartbeatTransport | undefined;
  readonly timingsAgree: () => boolean;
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
    // Wake just before an election could be due. The election timer then counts from the last node heartbeat.
    const silentAfterTicks = Math.max(1, options.electionTicks - 2);
    this.#active = new ActiveReplicas(replicas);
    this.#metrics = managerMetrics(environment.metrics);
    this.#heartbeatTicksAtRest = heartbeatTicksAtRest(options.heartbeatTicks, silentAfterTicks);
    this.#ticker = new Ticker({
      clock: environment.clock,
      tickMs,
      // An idle node wakes once per heartbeat, to send its own and to detect missed ones within that interval.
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

  /** The next sample includes this replica, even if it has quiesced. */
  sampleSoon(partitionId: PartitionId): void {
    this.#active.sampleSoon(partitionId);
  }

  /** One replica's view of the node heartbeats; undefined if quiescence is disabled. */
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
    // Replicas get one tick even if `count` is larger: none was awake before the last tick, and one that a missed
    // heartbeat woke just gets its next tick later. After a disk fault all replicas tick, because each must report it
    // to its core.
    for (const replica of walHealth.isSound ? this.#active.awake : replicas.values()) replica.tick();
    if (isSampleDue) this.#sample();
  }

  /** Whether no replica needs ticks. A node with a shorter election timeout would take the slower heartbeats for silence. */
  get #isAtRest(): boolean {
    const { walHealth, replicas, timingsAgree } = this.#parts;
    return walHealth.isSound && this.#active.quietCount === replicas.size && timingsAgree();
  }

  /** Runs before the replicas' ticks, so an epoch change that they cause takes effect from the next tick. */
  #tickHeartbeats(): void {
    const { options, transport } = this.#parts;
    this.heartbeats.tick();
    const everyTicks = this.#isAtRest ? this.#heartbeatTicksAtRest : options.heartbeatTicks;
    if (this.#ticks % everyTicks === 0) transport?.send(this.heartbeats.epoch);
  }

  #onSilence(nodeId: NodeId, ticks: number): void {
    const quiet = [...this.#parts.replicas.values()].filter(({ group }) => group.isQuiet);
    for (const replica of quiet) replica.group.nodeSilent(nodeId, ticks);
    this.#metrics.wokenBySilence(quiet.filter(({ group }) => !group.isQuiet).length);
  }

  #sample(): void {
    this.#metrics.quietReplicas(this.#active.quietCount);
    for (const { replica, isQuiet } of this.#active.next()) {
      replica.sampleMetrics({ all: isQuiet });
      replica.tickBackground();
    }
    this.#parts.onSample();
  }
}

/** An idle node sends heartbeats half as often, if two still arrive before other nodes consider it silent. */
const heartbeatTicksAtRest = (heartbeatTicks: number, silentAfterTicks: number): number =>
  4 * heartbeatTicks <= silentAfterTicks ? 2 * heartbeatTicks : heartbeatTicks;
