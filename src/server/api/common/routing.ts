/** Maps a stream's name to the replica that serves it. */
import { LogboomError } from '../../../lib/base/errors.js';
import { isSystemStream } from '../../../lib/base/shards.js';
import { streamNameBytesMax } from '../../../lib/base/stream-name.js';
import { slotOf } from '../../../core/streams/index.js';
import type { PartitionId } from '../../../lib/base/ids.js';
import type { Crc32 } from '../../../lib/base/ports/environment.js';
import type { Partitions, StreamsReplica } from '../../cluster/index.js';

const cachedSlotsMax = 16_384;

export class Router {
  readonly #partitions: Partitions;
  readonly #crc32: Crc32;
  /** An append asks for its stream's partition several times. The number of slots never changes. */
  readonly #slots = new Map<string, number>();

  constructor(partitions: Partitions, crc32: Crc32) {
    this.#partitions = partitions;
    this.#crc32 = crc32;
  }

  partitionOf(stream: string): PartitionId {
    const { slotPartitions } = this.#partitions;
    const partitionId = slotPartitions[this.#slots.get(stream) ?? this.#slotOf(stream, slotPartitions.length)];
    if (partitionId === undefined) throw new LogboomError('INTERNAL', 'the table of hash slots is empty');
    return partitionId;
  }

  #slotOf(stream: string, slotCount: number): number {
    const slot = slotOf(stream, slotCount, this.#crc32);
    if (this.#slots.size >= cachedSlotsMax) this.#slots.clear();
    if (slotCount > 0 && stream.length <= streamNameBytesMax) this.#slots.set(stream, slot);
    return slot;
  }

  /**
   * Returns the replica that holds a stream, whether the stream exists or not. Every call on a stream comes through
   * here, whatever its protocol and token, so this is where system streams are hidden.
   *
   * @throws LogboomError PARTITION_STOPPED, NOT_LEADER; STREAM_NOT_FOUND for the name of a system stream
   */
  replicaOfStream(stream: string): StreamsReplica {
    if (isSystemStream(stream)) {
      const message = `There is no stream ${JSON.stringify(stream.slice(0, 255))}; names that begin with @ are reserved.`;
      throw new LogboomError('STREAM_NOT_FOUND', message, { facts: { stream: stream.slice(0, 255) } });
    }
    return this.replica(this.partitionOf(stream));
  }

  /**
   * A replica may move to another node while a call waits, so its absence is NOT_LEADER, which makes the node forward
   * the call.
   *
   * @throws LogboomError PARTITION_STOPPED, NOT_LEADER
   */
  replica(partitionId: PartitionId): StreamsReplica {
    const replica = this.#partitions.replicaOf(partitionId);
    if (!replica) {
      throw new LogboomError('NOT_LEADER', `this node has no replica of partition ${partitionId}`, {
        facts: { partition: partitionId },
      });
    }
    return replica;
  }

  /** Yields this node's replicas of all stream partitions. */
  *replicas(): Iterable<StreamsReplica> {
    for (const partitionId of this.#partitions.partitionIds) {
      const replica = this.#partitions.replicaOf(partitionId);
      if (replica) yield replica;
    }
  }
}
