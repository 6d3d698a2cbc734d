/** The call by which a replica asks another one of its group for a snapshot of its state. See docs/formats/links.md. */
import { readUint32, writeUint32 } from '../../../lib/base/bytes.js';
import { LogboomError } from '../../../lib/base/errors.js';
import { asPartitionId, type PartitionId } from '../../../lib/base/ids.js';
import type { CallMethod } from '../../../core/transport/index.js';
import type { NodeManager } from '../common/replicas.js';

export const peerSnapshotMethod = 'peer-snapshot';

const headerBytes = 4;
const requestBytesMax = 4096;

/** The layout is `u32 partition`, big-endian, followed by the request for its replica. */
export function encodePeerCall(partitionId: PartitionId, request: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(headerBytes + request.length);
  writeUint32(bytes, 0, partitionId);
  bytes.set(request, headerBytes);
  return bytes;
}

/** @param manager returns this node's partition manager, or undefined while the node is starting */
export function peerSnapshotHandler(manager: () => NodeManager | undefined): CallMethod {
  return {
    kind: 'unary',
    access: 'members',
    requestBytesMax,
    handle: async (bytes, { hello, signal }) => {
      if (bytes.length < headerBytes) throw new LogboomError('LINK_CORRUPT', 'the snapshot request is malformed');
      if (hello.nodeId === undefined) throw new LogboomError('INVALID_ARGUMENT', 'only a node can request a snapshot');
      const partitionId = asPartitionId(readUint32(bytes, 0));
      const answered = await manager()?.answer(partitionId, hello.nodeId, bytes.subarray(headerBytes), signal);
      if (answered !== undefined) return answered;
      throw new LogboomError('PARTITION_NOT_FOUND', `partition ${partitionId} is not here yet: the node is starting`, {
        facts: { partition: partitionId },
        retryAfterMs: 1000,
      });
    },
  };
}
