/** A replica's sealing, as ListPartitions reports it. */
import type { SealingStatus } from '../../../core/sealing/sealing.js';
import type * as messages from '../../../lib/proto/generated/logboom/v1/cluster.js';
import type { StreamsReplica } from '../../cluster/common/partitions.js';

const missingMax = 10;

export function sealingMessage({ missing, ...same }: SealingStatus, { machine }: StreamsReplica): messages.Sealing {
  // One that has not been asked for yet, or only once, is most likely on its way.
  const failed = missing.filter(({ failures }) => failures > 1);
  return {
    ...same,
    missingCount: failed.length,
    missing: failed.slice(0, missingMax).map(({ segment: { id, streamId, fromSeq, toSeq }, problem }) => ({
      id,
      stream: machine.streamById(streamId)?.name ?? '',
      fromSeq,
      toSeq,
      problem,
    })),
  };
}
