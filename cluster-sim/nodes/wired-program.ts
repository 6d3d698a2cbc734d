/**
 * Replicas that the simulator itself wires together: each node has one of every partition, under one id, and messages go
 * where that id is. No links, no metadata: what they could get wrong is left out.
 */
import { InvariantViolation } from '../../src/lib/base/assert.js';
import { isLogboomError } from '../../src/lib/base/errors.js';
import { asNodeId, asPartitionId, asReplicaId } from '../../src/lib/base/ids.js';
import { DiskSpace } from '../../src/core/disk-space/disk-space.js';
import {
  defaultReplicaOptions,
  PartitionManager,
  type AskOptions,
  type ReplicaPlacement,
  type ReplicaStart,
} from '../../src/core/partition/index.js';
import { decodeMessage, encodeMessage } from '../../src/core/raft/index.js';
import type { ConfState, WireMessage } from '../../src/core/raft/types.js';
import type { StreamsResult } from '../../src/core/streams/index.js';
import type { PartitionLog } from '../../src/core/wal/types.js';
import type { ObservedMachine } from '../clients/observed-machine.js';
import { acceptHalfImports } from './import-mutants.js';
import { mutatedObserver } from './mutant-adapters.js';
import { runMaintenance } from './maintenance.js';
import { sizesOf, wiredClusterId } from './node-repository.js';
import { NodeStores } from './node-stores.js';
import { askPeer } from './peer-calls.js';
import { watchQuiet } from './quiet-groups.js';
import { dataDirectory, type ProcessStart, type ServerProgram } from './server-program.js';
import { sizedOptions, sizedReplicaOptions } from './sized-options.js';
import type { Machine, Manager, Surroundings } from './surroundings.js';
import { checkWord } from './words.js';

/** Of a frame with a sign of life. */
const presenceBytes = 24;

export class WiredProgram implements ServerProgram {
  readonly #cluster: Surroundings;
  readonly #node: Machine;

  constructor(cluster: Surroundings, node: Machine) {
    this.#cluster = cluster;
    this.#node = node;
  }

  async start({ environment, disk, isAlive, onFatal }: ProcessStart): Promise<Manager> {
    const { plan, mutant } = this.#cluster;
    const logs = new Map<number, PartitionLog>();
    for (const path of [dataDirectory, `${dataDirectory}/wal`, `${dataDirectory}/partitions`]) {
      if (!(await disk.exists(path))) await disk.makeDirectory(path);
      // Also one that was there: see src/server/cluster/common/data-directory.ts.
      await disk.syncDirectory(path.slice(0, path.lastIndexOf('/')) || '/');
    }
    const { snapshots } = plan;
    const { settings } = this.#node;
    const sized = sizedOptions(plan, settings);
    const storeProvider = new NodeStores({ provider: this.#node.stores, disk, mutant });
    if (mutant === 'half-import-accepted') {
      const { objects } = this.#cluster;
      const directories = this.#placements().map(({ partitionId }) => `${dataDirectory}/partitions/${partitionId}`);
      const { crc32 } = environment;
      await acceptHalfImports({ disk, provider: storeProvider, crc32, sizes: sized.storeSizes, objects, directories });
    }
    const repository = this.#node.repository?.connect(environment, this.#node.clock, wiredClusterId);
    const options = {
      nodeId: asNodeId(this.#node.id),
      replicas: this.#placements(),
      transport: {
        send: (partitionId: number, messages: readonly WireMessage[]) => this.#send(isAlive, partitionId, messages),
        ask: (partitionId: number, to: number, request: Uint8Array, askOptions: AskOptions) =>
          askPeer(this.#cluster, this.#node, { partitionId, to, request, ...askOptions }),
      },
      clusterId: wiredClusterId,
      space: new DiskSpace(environment, dataDirectory, { wal: settings.segmentBytes }),
      recordedRepository: (partitionId: number, replicaId: number) =>
        this.#cluster.nodeOfReplica(partitionId, replicaId)?.repository?.recordedId ?? '',
      ...(snapshots === undefined ? {} : { snapshotSizes: sizesOf(snapshots) }),
      nodeHeartbeats: {
        nodeOf: (partitionId: number, replicaId: number) => {
          const node = this.#cluster.nodeOfReplica(partitionId, replicaId);
          return node && asNodeId(node.id);
        },
        send: (epoch: number) => this.#sendNodeHeartbeat(isAlive, epoch),
      },
      nodesKnown: () => plan.nodes,
      storeProvider,
      createMachine: (partitionId: number) => this.#cluster.createMachine(this.#node.id, partitionId),
      ...sized,
      replica: {
        ...defaultReplicaOptions,
        ...sizedReplicaOptions(plan, settings),
        // Soon: clients leave groups alone for moments only.
        quietAfterTicks: 2,
        reads: { readMode: plan.readMode },
        ...(snapshots === undefined ? {} : { trimMode: 'archived' as const }),
      },
      tickMs: plan.tickMs,
      observe: (start: ReplicaStart) =>
        mutatedObserver(this.#cluster.observe(this.#node.id, start), start, { mutant, logs }),
      ...(repository === undefined ? {} : { repository }),
    };
    const manager = await PartitionManager.open<StreamsResult, ObservedMachine>(environment, options, dataDirectory);
    if (isAlive()) {
      void manager.failed.then(onFatal);
      runMaintenance(this.#node.clock, manager, this.#cluster, isAlive);
    }
    return manager;
  }

  async stop(manager: Manager): Promise<void> {
    await manager.drain(1000);
    await manager.stop();
    await this.#node.repository?.stop();
  }

  ended(): void {}

  wiped(): void {}

  replicaIdIn(): number {
    return this.#node.replicaId;
  }

  #placements(): ReplicaPlacement[] {
    const { plan } = this.#cluster;
    const confState: ConfState = {
      voters: plan.initialVoters.map(asReplicaId),
      votersOutgoing: [],
      learners: [],
      learnersNext: [],
      autoLeave: false,
    };
    return Array.from({ length: plan.partitions }, (_, index) => ({
      partitionId: asPartitionId(index + 1),
      replicaId: asReplicaId(this.#node.replicaId),
      confState,
    }));
  }

  #send(isAlive: () => boolean, partitionId: number, messages: readonly WireMessage[]): void {
    // The process died in the middle of what it is doing: none of the rest leaves the machine.
    if (!isAlive()) return;
    const { network, staleMessages, unheard } = this.#cluster;
    const { id } = this.#node;
    for (const message of messages) {
      this.#cluster.checkSent(partitionId, message);
      checkWord(this.#cluster, this.#node, partitionId, message);
      const target = this.#cluster.nodeOfReplica(partitionId, message.to);
      const onLost = lossTeller(this.#cluster, id, partitionId, message);
      if (unheard?.nodeId === id && unheard.partitionId === partitionId) {
        onLost?.('this replica is not to be heard');
        continue;
      }
      if (target === undefined) continue;
      const bytes = encodeMessage(message);
      const deliver = (): void => receive(this.#cluster, target, partitionId, bytes);
      if (message.type === 'append' && message.entries.length > 0)
        staleMessages?.keep(id, target.id, partitionId, deliver);
      network.send(id, target.id, bytes.length, deliver, onLost);
    }
  }

  #sendNodeHeartbeat(isAlive: () => boolean, epoch: number): void {
    if (!isAlive()) return;
    const { id } = this.#node;
    for (const target of this.#cluster.nodes) {
      if (target.id === id) continue;
      this.#cluster.network.send(id, target.id, presenceBytes, () => receivePresence(target, id, epoch));
    }
  }
}

/** Heartbeats are too many to tell of each. */
function lossTeller(
  cluster: Surroundings,
  nodeId: number,
  partitionId: number,
  { type, to }: WireMessage,
): ((why: string) => void) | undefined {
  if (!cluster.isWatched || type === 'heartbeat' || type === 'heartbeat-response') return undefined;
  return (why) => cluster.tell(nodeId, partitionId, `${type} to ${to} is lost: ${why}`);
}

/** A sign of life of another node. */
function receivePresence(node: Machine, from: number, epoch: number): void {
  if (node.state !== 'up' && node.state !== 'stopping') return;
  node.clock.inProcess(() => node.manager?.hear(asNodeId(from), epoch));
}

/** A message from the network. */
function receive(cluster: Surroundings, node: Machine, partitionId: number, bytes: Uint8Array): void {
  if (node.state !== 'up' && node.state !== 'stopping') return;
  node.clock.inProcess(() => {
    const { manager } = node;
    if (manager === undefined) return;
    const message = decodeMessage(bytes);
    if (message.to !== node.replicaId) return;
    cluster.trace(node.id, partitionId, message);
    try {
      watchQuiet(cluster, { nodeId: node.id, manager, partitionId }, () =>
        manager.deliver(asPartitionId(partitionId), message),
      );
    } catch (error) {
      // The replica has stopped on it already, and told its observer.
      if (!(error instanceof InvariantViolation) && !isLogboomError(error)) throw error;
    }
  });
}
