/** Calls SearchShard on another node: for the shards that it leads, or for a share of a search on this node. */
import { linkAbort } from '../../../lib/async/abort.js';
import { LogboomError } from '../../../lib/base/errors.js';
import type { PartitionId } from '../../../lib/base/ids.js';
import type { Init } from '../../../lib/proto/codec.js';
import type { SearchShardRequest } from '../../../lib/proto/generated/logboom/v1/query.js';
import { methods } from '../../../lib/proto/methods.js';
import type { CallContext } from '../../../server/api/index.js';
import type { RemoteNode } from '../../../server/cluster/index.js';
import type { QueryParts } from '../common/parts.js';
import type { Peers } from '../common/peers.js';
import type { SeqRange } from '../common/records.js';
import type { SearchSharing, ShardResult, ShardSearchOptions } from '../common/shard-search.js';
import type { QueryPermit } from './admission.js';
import { budgetMessageOf, shardRequestOf, ShardResponses } from './shard-messages.js';
import { pinnedShareOf } from './shards.js';

interface RemoteSearch
  extends Pick<CallContext, 'authorization' | 'deadlineUnixMs' | 'signal'>, Pick<ShardSearchOptions, 'onProgress'> {
  readonly partitionId: PartitionId;
  readonly permit: Pick<QueryPermit, 'hold' | 'onRemote'>;
}

type Parts = Pick<QueryParts, 'environment' | 'cluster'>;

/** A node that searches sends a message several times a second. */
const silenceMsMax = 5000;

/** @throws LogboomError NODE_UNREACHABLE; as `RemoteCalls.stream` */
export async function searchAt(
  { environment, cluster }: Parts,
  node: RemoteNode,
  message: Init<SearchShardRequest>,
  call: RemoteSearch,
): Promise<ShardResult> {
  const { path, request, response } = methods.SearchShard;
  const { partitionId, authorization, deadlineUnixMs } = call;
  const controller = new AbortController();
  const unlink = linkAbort(controller, call.signal);
  const lost = (): LogboomError =>
    new LogboomError('NODE_UNREACHABLE', `node ${node.nodeId} (${node.address}) has stopped answering`);
  const watch = (): { cancel(): void } => environment.clock.setTimer(silenceMsMax, () => controller.abort(lost()));
  let silence = watch();
  const responses = new ShardResponses();
  const write = (bytes: Buffer): Promise<void> => {
    silence.cancel();
    silence = watch();
    call.permit.hold(bytes.length);
    const decoded = response.decode(bytes);
    if (decoded.readsRepository) call.permit.onRemote();
    responses.add(decoded);
    call.onProgress(responses.work);
    return Promise.resolve();
  };
  // The replica has the range whoever leads, so a change of leaders ends no search.
  const how = { path, partitionId, isIdempotent: true, outlivesLeadership: true, authorization, deadlineUnixMs };
  try {
    await cluster.remote.stream(node, { ...how, signal: controller.signal }, request.encode(message), { write });
  } finally {
    silence.cancel();
    unlink();
  }
  if (responses.result === undefined) throw lost();
  return responses.result;
}

/** A share carries the caller's token, which the other replica checks again. */
export function sharingOf(
  parts: Parts,
  peers: Peers,
  { authorization, deadlineUnixMs, permit }: Pick<RemoteSearch, 'authorization' | 'deadlineUnixMs' | 'permit'>,
): SearchSharing {
  return {
    peers,
    search(node, { member, ranges, search }, signal) {
      const bounds = { fromSeq: (ranges[0] as SeqRange).fromSeq, toSeq: (ranges.at(-1) as SeqRange).toSeq };
      const budget = budgetMessageOf({ endMs: Infinity, backlog: { unsearched: ranges, held: [] } }, 0);
      const message = { ...shardRequestOf([pinnedShareOf(member.stream, bounds)], search), budget, isShare: true };
      const partitionId = member.partition as PartitionId;
      const call = { partitionId, authorization, deadlineUnixMs, permit, signal, onProgress(): void {} };
      return searchAt(parts, node, message, call);
    },
  };
}
