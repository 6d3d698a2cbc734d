/** Serves ListStreams for the whole cluster. Partitions without a replica here are listed by the nodes that lead them. */
import { readLimits } from '../../../core/streams/index.js';
import { isPartitionRequested, streamsPageToken } from './list-streams.js';
import type { PartitionId } from '../../../lib/base/ids.js';
import type { Crc32 } from '../../../lib/base/ports/environment.js';
import type { Leaders, RemoteNode } from '../../cluster/index.js';
import type { RemoteCalls } from '../forwarding/remote-calls.js';
import type { CallContext, UnaryMethod } from '../common/context.js';
import type { ListStreamsRequest, ListStreamsResponse } from '../../../lib/proto/generated/logboom/v1/streams.js';
import { methods } from '../../../lib/proto/methods.js';

export type ListStreams = UnaryMethod<ListStreamsRequest, ListStreamsResponse>;

export interface AllStreamsParts {
  readonly crc32: Crc32;
  readonly leaders: Leaders;
  readonly remote: RemoteCalls;
  /** The partitions of streams that have no replica here. */
  readonly elsewhere: () => readonly PartitionId[];
  /** Lists the streams of the replicas on this node. */
  readonly local: ListStreams;
}

/** @throws LogboomError INVALID_ARGUMENT, PAGE_TOKEN_INVALID, NOT_LEADER */
export function allStreams(parts: AllStreamsParts): ListStreams {
  return async (request, context) => {
    const own = await parts.local(request, context);
    if (context.staleView) return own;
    const elsewhere = context.isForwarded ? [] : parts.elsewhere().filter((id) => isPartitionRequested(id, request));
    if (elsewhere.length === 0) return own;
    const asked = new Map<number, Promise<ListStreamsResponse>>();
    const others = await Promise.all(elsewhere.map((id) => askLeader(parts, { id, request, context, asked })));
    return merged([own, ...others], request, parts.crc32);
  };
}

interface Question {
  readonly id: PartitionId;
  readonly request: ListStreamsRequest;
  readonly context: CallContext;
  /** The request to each node, keyed by node id. One response covers all of that node's partitions. */
  readonly asked: Map<number, Promise<ListStreamsResponse>>;
}

function askLeader(parts: AllStreamsParts, { id, request, context, asked }: Question): Promise<ListStreamsResponse> {
  const { leaders, local } = parts;
  const { signal } = context;
  return leaders.run(
    id,
    { signal, isForwarded: false },
    {
      local: () => local(request, context),
      remote: (node) => {
        const answer = asked.get(node.nodeId) ?? askNode(parts, node, id, { request, context });
        asked.set(node.nodeId, answer);
        // A failed request is forgotten, so that a retry sends a new one.
        answer.catch(() => asked.delete(node.nodeId));
        return answer;
      },
    },
  );
}

async function askNode(
  { remote }: AllStreamsParts,
  node: RemoteNode,
  partitionId: PartitionId,
  { request, context }: Pick<Question, 'request' | 'context'>,
): Promise<ListStreamsResponse> {
  const { path, request: requestCodec, response } = methods.ListStreams;
  const { signal, deadlineUnixMs, authorization } = context;
  // The node responds for all of its partitions, whoever leads this one meanwhile.
  const call = {
    path,
    partitionId,
    isIdempotent: true,
    outlivesLeadership: true,
    signal,
    deadlineUnixMs,
    authorization,
  };
  return response.decode(await remote.unary(node, call, requestCodec.encode(request)));
}

/** Each page holds the first names of its node, so the first of all of them are the first of the cluster. */
function merged(
  pages: readonly ListStreamsResponse[],
  { limit }: ListStreamsRequest,
  crc32: Crc32,
): ListStreamsResponse {
  const byName = new Map(pages.flatMap(({ streams }) => streams.map((stream) => [stream.name, stream] as const)));
  const all = [...byName.values()].toSorted((left, right) => (left.name < right.name ? -1 : 1));
  const streams = all.slice(0, limit ?? readLimits.listDefault);
  const last = streams.at(-1);
  const more = all.length > streams.length || pages.some(({ nextPageToken }) => nextPageToken !== '');
  return { streams, nextPageToken: more && last ? streamsPageToken(last.name, crc32) : '' };
}
