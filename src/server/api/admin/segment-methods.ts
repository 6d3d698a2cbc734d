/** GiveUpSegments and ReindexSegment, on the partition's leader. */
import type { Sealing } from '../../../core/sealing/sealing.js';
import { LogboomError } from '../../../lib/base/errors.js';
import { asPartitionId } from '../../../lib/base/ids.js';
import type * as messages from '../../../lib/proto/generated/logboom/v1/cluster.js';
import type { Partitions } from '../../cluster/index.js';
import type { CallContext } from '../common/context.js';
import { declaredLostSegmentsOf, segmentMessage } from './sealing-message.js';
import type { OutdatedSegment } from '../../../core/sealing/reindexer.js';

interface SegmentParts {
  readonly partitions: Pick<Partitions, 'replicaOf'>;
  readonly sealing: Pick<Sealing, 'declareLost' | 'reindex'>;
}

export class SegmentMethods {
  readonly #parts: SegmentParts;

  constructor(parts: SegmentParts) {
    this.#parts = parts;
  }

  async declareLost(
    { partition, segments: segmentIds, dryRun, force }: messages.GiveUpSegmentsRequest,
    { signal }: CallContext,
  ): Promise<messages.GiveUpSegmentsResponse> {
    const replica = this.#parts.partitions.replicaOf(asPartitionId(partition));
    if (replica === undefined) {
      throw new LogboomError('PARTITION_NOT_FOUND', `there is no partition ${partition} with segments`, {
        facts: { partition },
      });
    }
    await replica.awaitLinearizable(signal);
    // The answer to an earlier call may have been lost, and the status names only the first few segments.
    const givenUpBefore = declaredLostSegmentsOf(replica.machine).map((each) => segmentMessage(each, replica.machine));
    const examined = await this.#parts.sealing.declareLost(partition, { segmentIds, dryRun, force }, signal);
    const having = (outcome: (typeof examined)[number]['outcome']): messages.MissingSegment[] =>
      examined.filter((each) => each.outcome === outcome).map((each) => segmentMessage(each, replica.machine));
    return {
      givenUp: having('declared-lost'),
      recovered: having('recovered'),
      inDoubt: having('in-doubt'),
      givenUpBefore,
    };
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
