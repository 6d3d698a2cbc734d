import { crc32 } from 'node:zlib';
import { slotOf } from '../../lib/base/hash-slot.js';
import type { DescribeClusterResponse as ClusterDescription } from '../../lib/proto/generated/logboom/v1/cluster.js';

interface Leader {
  readonly address: string;
  readonly term: number;
}

/**
 * The client's cache of each stream's partition and each partition's leader address. It may be stale at any time, which
 * only costs a request one more hop, because every node accepts every request and forwards it to the leader.
 *
 * The map has no addresses for a single-node cluster. There is nothing to choose then, and the advertised address may
 * be no better than the configured one.
 */
export class ClusterMap {
  #clusterId = '';
  /** The version of the table that addresses and slots come from. */
  #tableVersion = 0;
  #addresses = new Map<number, string>();
  #slotPartitions: readonly number[] = [];
  readonly #leaders = new Map<number, Leader>();

  /** The id is empty before the first description. */
  get clusterId(): string {
    return this.#clusterId;
  }

  /** One address of each node, by node id. */
  get addresses(): readonly string[] {
    return [...this.#addresses.values()];
  }

  /** Returns undefined as long as the table of slots is not known. */
  partitionOf(stream: string): number | undefined {
    if (this.#slotPartitions.length === 0) return undefined;
    return this.#slotPartitions[slotOf(stream, this.#slotPartitions.length, crc32)];
  }

  leaderOf(partition: number | undefined): string | undefined {
    return partition === undefined ? undefined : this.#leaders.get(partition)?.address;
  }

  /**
   * Adopts the parts of a node's description that are not older than the cached ones. An isolated node has an old
   * table.
   */
  learn(description: ClusterDescription): void {
    const { clusterId, leaders, tableVersion } = description;
    if (clusterId !== this.#clusterId) {
      // Another cluster at the same addresses counts its terms and tables from the start.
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

  /** Records the leader that a node named in its refusal. */
  hint(partition: number, address: string): void {
    this.#leaders.set(partition, { address, term: this.#leaders.get(partition)?.term ?? 0 });
  }

  /** Forgets a presumed leader that has denied leading, so that another node's report with the same term counts again. */
  forget(partition: number, address: string): void {
    if (this.#leaders.get(partition)?.address === address) this.#leaders.delete(partition);
  }
}
