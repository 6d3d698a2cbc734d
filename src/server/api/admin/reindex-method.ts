/** ReindexSegment, on the partition's leader. */
import type { OutdatedSegment } from '../../../core/sealing/reindexer.js';
import type { Sealing } from '../../../core/sealing/sealing.js';
import { asPartitionId } from '../../../lib/base/ids.js';
import type * as messages from '../../../lib/proto/generated/logboom/v1/cluster.js';
import type { Partitions } from '../../cluster/common/partitions.js';
import type { CallContext } from '../common/context.js';

interface ReindexParts {
  readonly partitions: Pick<Partitions, 'replicaOf'>;
  readonly sealing: Pick<Sealing, 'reindex'>;
}

export class ReindexMethod {
  readonly #parts: ReindexParts;

  constructor(parts: ReindexParts) {
    this.#parts = parts;
  }

  async reindex(
    { partition, ...request }: messages.ReindexSegmentRequest,
    { signal }: CallContext,
  ): Promise<messages.ReindexSegmentResponse> {
    await this.#parts.partitions.replicaOf(asPartitionId(partition))?.awaitLinearizable(signal);
    const { outdated, tried, problem } = await this.#parts.sealing.reindex(partition, request, signal);
    return { outdated: totalsByTopic(outdated), segment: tried?.id ?? 0, fileBytes: tried?.fileBytes ?? 0, problem };
  }
}

function totalsByTopic(outdated: readonly OutdatedSegment[]): messages.OutdatedSegments[] {
  const totals = new Map<string, messages.OutdatedSegments>();
  for (const { segment, topic, isRemote } of outdated) {
    const { segments = 0, fileBytes = 0, remoteBytes = 0 } = totals.get(topic) ?? {};
    totals.set(topic, {
      topic,
      segments: segments + 1,
      fileBytes: fileBytes + segment.fileBytes,
      remoteBytes: remoteBytes + (isRemote ? segment.fileBytes : 0),
    });
  }
  return [...totals.values()];
}
