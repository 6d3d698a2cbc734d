/** Serves ListStreams by merging the pages of partitions by name: those of this node, and those of the whole cluster. */
import { LogboomError } from '../../../lib/base/errors.js';
import { isUnlisted, systemStreams, unlistedTopics } from '../../../lib/base/shards.js';
import { listStreams, readLimits, type StreamView } from '../../../core/streams/index.js';
import type { PartitionId } from '../../../lib/base/ids.js';
import type { Crc32 } from '../../../lib/base/ports/environment.js';
import type { Leaders, RemoteNode, StreamsReplica } from '../../cluster/index.js';
import type { ListStreamsRequest, ListStreamsResponse } from '../../../lib/proto/generated/logboom/v1/streams.js';
import { methods } from '../../../lib/proto/methods.js';
import type { CallContext, UnaryMethod } from '../common/context.js';
import type { RemoteCalls } from '../forwarding/remote-calls.js';
import { forwardedCall } from '../forwarding/forwarding.js';

export interface ListedStreams {
  readonly streams: readonly { readonly replica: StreamsReplica; readonly stream: StreamView }[];
  /** The token is empty on the last page. */
  readonly nextPageToken: string;
}

export const isPartitionRequested = (partitionId: number, { partition = partitionId }: ListStreamsRequest): boolean =>
  partition === partitionId;

/** Counts the streams, except system streams and unlisted topics. */
export const userStreamCount = (machine: StreamsReplica['machine']): number =>
  machine.streamCount -
  Object.values(systemStreams).filter((name) => machine.streamByName(name)).length -
  unlistedTopics.filter((name) => isUnlisted(machine.streamByName(name))).length;

/** @throws LogboomError INVALID_ARGUMENT, PAGE_TOKEN_INVALID */
export function listAllStreams(
  replicas: readonly StreamsReplica[],
  { prefix, limit = readLimits.listDefault, pageToken }: ListStreamsRequest,
  crc32: Crc32,
  isVisible: (stream: string) => boolean,
): ListedStreams {
  requireListLimit(limit);
  const after = pageToken === '' ? '' : nameOfToken(pageToken, crc32);
  const pages = replicas.map((replica) => ({
    replica,
    ...listVisible(replica.machine, { prefix, after, limit }, isVisible),
  }));
  const merged = pages
    .flatMap(({ replica, streams }) => streams.map((stream) => ({ replica, stream })))
    .toSorted((left, right) => (left.stream.name < right.stream.name ? -1 : 1));
  const streams = merged.slice(0, limit);
  const last = streams.at(-1);
  const more = merged.length > limit || pages.some((page) => page.more);
  return { streams, nextPageToken: more && last ? streamsPageToken(last.stream.name, crc32) : '' };
}

/** @throws LogboomError INVALID_ARGUMENT */
export function requireListLimit(limit: number): void {
  if (limit >= 1 && limit <= readLimits.listMax) return;
  throw new LogboomError('INVALID_ARGUMENT', `limit is ${limit}; it must be 1 to ${readLimits.listMax}.`, {
    facts: { field: 'limit', value: limit, min: 1, max: readLimits.listMax },
  });
}

/**
 * Lists the visible streams of one partition. The scan continues until the page is full, because a page token names the
 * last stream, which must be a visible one.
 */
function listVisible(
  machine: StreamsReplica['machine'],
  request: { readonly prefix: string; readonly after: string; readonly limit: number },
  isVisible: (stream: string) => boolean,
): { readonly streams: readonly StreamView[]; readonly more: boolean } {
  const streams: StreamView[] = [];
  let { after } = request;
  for (;;) {
    const page = listStreams(machine, { ...request, after });
    const visible = page.streams.filter(({ name }) => isVisible(name));
    const capacity = request.limit - streams.length;
    streams.push(...visible.slice(0, capacity));
    if (visible.length > capacity) return { streams, more: true };
    const last = page.streams.at(-1);
    if (!page.more || last === undefined) return { streams, more: false };
    after = last.name;
  }
}

/** A token is the base64url of the version (1 byte), the CRC-32 of the name (4 bytes, big-endian) and the name. */
const version = 1;

export function streamsPageToken(name: string, crc32: Crc32): string {
  const bytes = Buffer.from(name);
  const header = Buffer.alloc(5);
  header[0] = version;
  header.writeUInt32BE(crc32(bytes), 1);
  return Buffer.concat([header, bytes]).toString('base64url');
}

function nameOfToken(token: string, crc32: Crc32): string {
  const bytes = Buffer.from(token, 'base64url');
  const name = bytes.subarray(5);
  if (bytes.length < 6 || bytes[0] !== version || bytes.readUInt32BE(1) !== crc32(name)) {
    throw new LogboomError('PAGE_TOKEN_INVALID', 'The page token did not come from ListStreams, or it was altered.');
  }
  return name.toString();
}

export type ListStreams = UnaryMethod<ListStreamsRequest, ListStreamsResponse>;

interface AllStreamsParts {
  readonly crc32: Crc32;
  readonly leaders: Leaders;
  readonly remote: RemoteCalls;
  /** The partitions of streams that have no replica here. */
  readonly elsewhere: () => readonly PartitionId[];
  /** Lists the streams of the replicas on this node. */
  readonly local: ListStreams;
}

/**
 * Serves ListStreams for the whole cluster. Partitions without a replica here are listed by the nodes that lead them.
 *
 * @throws LogboomError INVALID_ARGUMENT, PAGE_TOKEN_INVALID, NOT_LEADER
 */
export function allStreams(parts: AllStreamsParts): ListStreams {
  return async (request, context) => {
    const own = await parts.local(request, context);
    if (context.staleView) return own;
    const elsewhere = context.isForwarded ? [] : parts.elsewhere().filter((id) => isPartitionRequested(id, request));
    if (elsewhere.length === 0) return own;
    const others = await Promise.all(elsewhere.map(leaderAsker(parts, request, context)));
    return merged([own, ...others], request, parts.crc32);
  };
}

/** Returns a function that asks a partition's leader. Each node is asked once, because it lists all its partitions. */
function leaderAsker(
  { leaders, remote, local }: AllStreamsParts,
  request: ListStreamsRequest,
  context: CallContext,
): (id: PartitionId) => Promise<ListStreamsResponse> {
  const { name, request: requestCodec, response } = methods.ListStreams;
  const asked = new Map<number, Promise<ListStreamsResponse>>();
  const askNode = async (node: RemoteNode, id: PartitionId): Promise<ListStreamsResponse> => {
    // The node responds for all of its partitions, whoever leads this one meanwhile.
    const call = forwardedCall({ name, isIdempotent: true, outlivesLeadership: true }, id, context);
    return response.decode(await remote.unary(node, call, requestCodec.encode(request)));
  };
  return (id) =>
    leaders.run(
      id,
      { signal: context.signal, isForwarded: false },
      {
        local: () => local(request, context),
        remote: (node) => {
          const answer = asked.get(node.nodeId) ?? askNode(node, id);
          asked.set(node.nodeId, answer);
          // A failed request is forgotten, so that a retry sends a new one.
          answer.catch(() => asked.delete(node.nodeId));
          return answer;
        },
      },
    );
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
