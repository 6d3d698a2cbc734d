/**
 * A JSON call to the leader of a partition. It uses the peer connections, so it needs no token. An undefined message is
 * an empty body.
 */
import type { z } from 'zod';
import type { PartitionId } from '../../../lib/base/ids.js';
import { decodeMessage, encodeMessage, type Leaders, type PeerCalls } from '../../cluster/index.js';

export interface LeaderCallParts {
  readonly leaders: Leaders;
  readonly peers: PeerCalls;
}

export interface LeaderMethod<Request, Answer> {
  readonly name: string;
  readonly request: z.ZodType<Request>;
  readonly answer: z.ZodType<Answer>;
  readonly timeoutMs?: number;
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
  { name, request, answer, timeoutMs, handle }: LeaderMethod<Request, Answer>,
): LeaderCall<Request, Answer> {
  peers.handle(name, {
    kind: 'unary',
    access: 'members',
    requestBytesMax,
    handle: async (bytes, { signal }) => encodeMessage(await handle(decodeMessage(name, request, bytes), signal)),
  });
  return (partitionId, message, signal) =>
    leaders.run(
      partitionId,
      { signal, isForwarded: false },
      {
        local: () => handle(message, signal),
        remote: async ({ nodeId }) =>
          decodeMessage(name, answer, await peers.call(nodeId, name, encodeMessage(message), timeoutMs)),
      },
    );
}
