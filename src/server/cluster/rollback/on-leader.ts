/** A small call to the leader of a partition of streams, which may be this node. */
import { orAborted } from '../../../lib/async/abort.js';
import { asPartitionId } from '../../../lib/base/ids.js';
import { asStreamsReplica, holdsStreams, type LocalReplicas, type OwnStreamsReplica } from '../common/replicas.js';
import { serveJsonCall, type JsonMethod } from '../peers/json-call.js';
import type { Leaders } from '../leadership/leaders.js';
import type { PeerCalls } from '../peers/cluster-links.js';

/** The leader may have to search thousands of streams. */
const timeoutMs = 30_000;

export interface OnLeaderParts {
  readonly replicas: Pick<LocalReplicas, 'find'>;
  readonly links: PeerCalls;
  readonly leaders: Pick<Leaders, 'run' | 'notLeader'>;
  readonly signal: AbortSignal;
}

interface LeaderMethod<Request, Answer> extends Omit<JsonMethod<Request, Answer>, 'handle'> {
  /** The replica has applied all that was acknowledged before the call. */
  readonly handle: (replica: OwnStreamsReplica, request: Request) => Promise<Answer>;
}

export type LeaderCall<Request, Answer> = (request: Request) => Promise<Answer>;

/** Serves the method on this node, and returns the function that calls it. */
export function serveOnLeader<Request extends { readonly partitionId: number }, Answer>(
  { replicas, links, leaders, signal }: OnLeaderParts,
  method: LeaderMethod<Request, Answer>,
): LeaderCall<Request, Answer> {
  const handle = async (request: Request): Promise<Answer> => {
    const partitionId = asPartitionId(request.partitionId);
    const replica = replicas.find(partitionId);
    if (replica?.isLeader !== true || !holdsStreams(replica)) throw leaders.notLeader(partitionId);
    await replica.awaitLinearizable(signal);
    return method.handle(asStreamsReplica(replica), request);
  };
  const call = serveJsonCall(links, { ...method, timeoutMs, handle });
  return (request) =>
    leaders.run(
      asPartitionId(request.partitionId),
      { signal, isForwarded: false },
      { local: () => handle(request), remote: ({ nodeId }) => orAborted(call(nodeId, request), signal) },
    );
}
