import { crc32 } from 'node:zlib';
import { slotOf } from '../../lib/base/hash-slot.js';
import type { DescribeClusterResponse as ClusterDescription } from '../../lib/proto/generated/logboom/v1/cluster.js';

interface Leader {
  readonly address: string;
  readonly term: number;
}

/**
 * What a client knows of the cluster: which partition a stream belongs to, and at which address the leader of that
 * partition is. It may be out of date at any time, which costs a request one more hop and nothing else: every node takes
 * every request, and passes it on to the leader that it knows.
 *
 * Without addresses for a node alone: there is nothing to choose, and the one that it advertises may be no better than the one
 * that the client was given.
 */
export class ClusterMap {
  #clusterId = '';
  /** The version of the table that addresses and slots come from. */
  #tableVersion = 0;
  #addresses = new Map<number, string>();
  #slotPartitions: readonly number[] = [];
  readonly #leaders = new Map<number, Leader>();

  /** One address of each node, by node id. */
  get addresses(): readonly string[] {
    return [...this.#addresses.values()];
  }

  /** Undefined as long as the table of slots is not known. */
  partitionOf(stream: string): number | undefined {
    if (this.#slotPartitions.length === 0) return undefined;
    return this.#slotPartitions[slotOf(stream, this.#slotPartitions.length, crc32)];
  }

  leaderOf(partition: number | undefined): string | undefined {
    return partition === undefined ? undefined : this.#leaders.get(partition)?.address;
  }

  /** Takes over what a node says and what is not older than what is known: a node that is cut off has an old table. */
  learn(description: ClusterDescription): void {
    const { clusterId, leaders, tableVersion } = description;
    if (clusterId !== this.#clusterId) {
      // Another cluster at the same addresses counts its terms and tables anew.
      this.#leaders.clear();
      this.#tableVersion = 0;
      this.#clusterId = clusterId;
    }
    if (tableVersion >= this.#tableVersion) this.#learnTable(description);
    for (const { partition, node, term } of leaders) {
      const address = this.#addresses.get(node);
      if (address === undefined || term < (this.#leaders.get(partition)?.term ?? 0)) continue;
      this.#leaders.set(partition, { address, term });
    }
  }

  #learnTable({ nodes, slotPartitions, tableVersion }: ClusterDescription): void {
    const isAlone = nodes.length <= 1;
    this.#tableVersion = tableVersion;
    this.#addresses = new Map(
      nodes.flatMap(({ id, advertisedAddresses: [address] }) =>
        address === undefined || isAlone ? [] : [[id, address] as const],
      ),
    );
    this.#slotPartitions = slotPartitions;
  }

  /** A node has refused and named the one that leads. */
  hint(partition: number, address: string): void {
    this.#leaders.set(partition, { address, term: this.#leaders.get(partition)?.term ?? 0 });
  }

  /** A node that was taken for the leader says that it is not. What another node says with the same term counts again. */
  forget(partition: number, address: string): void {
    if (this.#leaders.get(partition)?.address === address) this.#leaders.delete(partition);
  }
}
