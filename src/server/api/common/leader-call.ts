/**
 * A JSON call to the leader of a partition. It uses the peer connections, so it needs no token. An undefined message is
 * an empty body.
 */
import type { PartitionId } from '../../../lib/base/ids.js';
import { serveJsonCall, type JsonMethod, type Leaders, type PeerCalls } from '../../cluster/index.js';

export interface LeaderCallParts {
  readonly leaders: Leaders;
  readonly peers: PeerCalls;
}

export interface LeaderMethod<Request, Answer> extends Omit<JsonMethod<Request, Answer>, 'handle'> {
  /** Runs on the leader. @throws LogboomError NOT_LEADER */
  readonly handle: (request: Request, signal: AbortSignal) => Promise<Answer>;
}

export type LeaderCall<Request, Answer> = (
  partitionId: PartitionId,
  request: Request,
  signal: AbortSignal,
) => Promise<Answer>;

const requestBytesMax = 2 * 1024 * 1024;

/** Serves the method on this node, and returns the function that calls it. */
export function serveLeaderCall<Request, Answer>(
  { leaders, peers }: LeaderCallParts,
  { handle, ...method }: LeaderMethod<Request, Answer>,
): LeaderCall<Request, Answer> {
  const call = serveJsonCall(peers, {
    ...method,
    requestBytesMax,
    handle: (request, _from, signal) => handle(request, signal),
  });
  return (partitionId, message, signal) =>
    leaders.run(
      partitionId,
      { signal, isForwarded: false },
      { local: () => handle(message, signal), remote: ({ nodeId }) => call(nodeId, message) },
    );
}
