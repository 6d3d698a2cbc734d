/** The disks that are left of a lost cluster, and what a restore from them must bring back. */
import { replicaOn } from '../checkers/segment-checker.js';
import { databaseNameFile, originalPrefix } from '../nodes/node-stores.js';
import type { SimulatedNode } from '../nodes/simulated-node.js';
import { keptStreams } from './draw-operator.js';
import type { LaterCluster } from './later-cluster.js';
import type { Operator } from './operator.js';

const directoryOf = ({ id }: SimulatedNode): string => `/survivor-${id}`;

export class Survivors {
  readonly directories: readonly string[];
  readonly #nodes: readonly SimulatedNode[];
  /** By partition: the survivors have all acknowledged records up to this LSN. */
  readonly #heldLsns = new Map<number, number>();

  /** Stops the nodes. */
  constructor(cluster: LaterCluster, nodes: readonly SimulatedNode[]) {
    this.#nodes = nodes;
    this.directories = nodes.map(directoryOf);
    // Every acknowledged record is in the log of one node of any majority, whether or not that knows it to be committed.
    const areMajority = 2 * nodes.length > cluster.nodes.length;
    for (const id of cluster.partitionIds) {
      const known = nodes.map((node) => replicaOn(node, id)?.lsns.applied ?? 0);
      this.#heldLsns.set(id, areMajority ? Infinity : Math.max(...known));
    }
    cluster.stop(nodes);
  }

  /** Puts their directories on the disk of a new node, and judges what that does to them. */
  attachTo({ disk, stores }: SimulatedNode, { verdict }: LaterCluster): void {
    for (const node of this.#nodes) {
      const prefix = `${originalPrefix}${node.id}`;
      stores.addFrom(node.stores, prefix);
      for (const path of node.disk.paths()) {
        const head = path.endsWith(`/${databaseNameFile}`) ? prefix : '';
        disk.putFile(
          path.replace('/data', directoryOf(node)),
          Buffer.concat([Buffer.from(head), node.disk.contents(path)]),
        );
      }
    }
    const { intercept } = disk;
    disk.intercept = (operation) => {
      verdict.require(
        !operation.path.startsWith('/survivor-') || !/write|truncate|remove|rename|make|sync/i.test(operation.kind),
        'nothing-else-is-destroyed',
        () => `a restore changes a survivor: ${operation.kind} of ${operation.path}`,
      );
      return intercept?.(operation);
    };
  }

  /** Requires that the new cluster has all that they had, and drops from its book what only the lost nodes had. */
  async account(operator: Operator): Promise<void> {
    const { cluster, book, client } = operator;
    for (const { name, partition } of keptStreams(cluster.plan)) {
      const booked = book.of(name);
      const held = booked.records.filter(({ lsn }) => lsn <= (this.#heldLsns.get(partition) ?? 0)).length;
      const { nextSeq } = await operator.insist(`the end of ${name}`, () => client.streams.get(name));
      cluster.verdict.require(
        nextSeq >= held,
        'nothing-acknowledged-is-lost',
        () => `${cluster.name}: ${name} has ${nextSeq} records, and the survivors had ${held}`,
      );
      if (nextSeq >= booked.records.length) continue;
      booked.records.length = nextSeq;
      booked.unanswered = [];
    }
  }
}
