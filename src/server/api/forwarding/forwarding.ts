/**
 * Forwards calls to the leader of their partition. Any replica may serve a read with a bound, so this node serves it if
 * it can.
 */
import { ArrivedAppends, RoutedAppends } from './routed-appends.js';
import { streamNameOf } from '../wire/stream-name.js';
import { withTimeout } from '../common/timeout.js';
import { readBoundOf } from '../wire/read-bound.js';
import { isLogboomError, type LogboomError } from '../../../lib/base/errors.js';
import type { PartitionId } from '../../../lib/base/ids.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { AppendAdmission } from '../common/admission.js';
import type { SessionAppends } from '../common/session-appends.js';
import type { Leaders, RemoteNode } from '../../cluster/index.js';
import type { ForwardedCall, RemoteCalls } from './remote-calls.js';
import type { CallContext, StreamMethod, UnaryMethod } from '../common/context.js';
import { methods, type MethodName } from '../../../lib/proto/methods.js';
import { withAnySignal } from '../../../lib/async/abort.js';

export interface ForwardingParts {
  readonly leaders: Leaders;
  readonly remote: RemoteCalls;
  readonly clock: Clock;
  readonly admission: AppendAdmission;
  readonly partitionOf: (stream: string) => PartitionId;
  /** Whether this node has a replica of the partition, of any role. */
  readonly hasReplica: (partitionId: PartitionId) => boolean;
  readonly publicError: (error: unknown) => LogboomError;
  /** Aborts when the node drains. */
  readonly drain: AbortSignal;
}

export interface ForwardedMethod {
  readonly name: MethodName;
  readonly isIdempotent: boolean;
  /** Whether the method's requests may have a ReadBound. */
  readonly takesBound?: boolean;
  /**
   * Whether the old leader still responds after another node has taken over, because the method changes the leadership
   * itself, or waits after its commit.
   */
  readonly outlivesLeadership?: boolean;
  /** Whether the call waits at the leader for long, as a tail does. */
  readonly isLasting?: boolean;
  /** Reserves a share of the node's memory budget until the response has arrived. */
  readonly reserve?: (request: Buffer, context: CallContext) => Promise<() => void> | (() => void);
  /**
   * Replaces `reserve` for pages. It runs `send` within a share that lasts until the response has left this node.
   *
   * @param isRemote the leader may wait for the repository, as this node has
   */
  readonly holdPage?: (request: Buffer, context: CallContext, send: SendForPage, isRemote?: boolean) => Promise<Buffer>;
}

type SendForPage = (signal: AbortSignal) => Promise<Buffer>;

/** A tail's first message says where the tail begins, and waits for no append. */
const tailBeginsWithinMs = 10_000;

/** These errors concern only one replica, so another may still serve the read. */
const replicaIsUnfit = (error: unknown): boolean =>
  isLogboomError(error, 'REPLICA_LAGGING') ||
  isLogboomError(error, 'SEGMENT_UNAVAILABLE') ||
  isLogboomError(error, 'REPOSITORY_UNAVAILABLE') ||
  isLogboomError(error, 'STATE_STORE_FAILED') ||
  isLogboomError(error, 'PARTITION_STOPPED');

const ofRemoteRecords = ({ holdPage, ...method }: ForwardedMethod): ForwardedMethod => ({
  ...method,
  ...(holdPage && { holdPage: (bytes, context, send) => holdPage(bytes, context, send, true) }),
});

/**
 * Each method wraps `local`, which executes a request on this node, in a function that routes the request to the right
 * node.
 */
export class Forwarding {
  readonly #parts: ForwardingParts;

  constructor(parts: ForwardingParts) {
    this.#parts = parts;
  }

  /** Routes by the stream that the request names. */
  bytes(method: ForwardedMethod, local: UnaryMethod<Buffer, Buffer>): UnaryMethod<Buffer, Buffer> {
    return (bytes, context) => this.#unary(method, streamNameOf(bytes), bytes, context, () => local(bytes, context));
  }

  /** Routes to the leader of the given partition. */
  ofPartition(
    method: ForwardedMethod,
    partitionId: PartitionId,
    local: UnaryMethod<Buffer, Buffer>,
  ): UnaryMethod<Buffer, Buffer> {
    return (bytes, context) => this.#toLeader(method, partitionId, bytes, context, () => local(bytes, context));
  }

  tail(local: StreamMethod<Buffer, Buffer>): StreamMethod<Buffer, Buffer> {
    return async (bytes, sink, context) => {
      const { leaders, remote, partitionOf } = this.#parts;
      const stream = streamNameOf(bytes);
      if (stream === undefined) return local(bytes, sink, context);
      const partitionId = partitionOf(stream);
      let hasWritten = false;
      const counting = {
        write: (message: Buffer): Promise<void> => {
          hasWritten = true;
          return sink.write(message);
        },
      };
      await withAnySignal([context.signal, this.#parts.drain], async (signal) => {
        const method = { name: 'Tail', isIdempotent: true } as const;
        const forwarded = {
          ...forwardedCall(method, partitionId, context, signal),
          beginsWithinMs: tailBeginsWithinMs,
        };
        // A tail that has sent a message is not retried here. The caller resumes after that message.
        const once = async <Answer>(carry: () => Promise<Answer>): Promise<Answer> => {
          if (hasWritten) throw leaders.notLeader(partitionId);
          return carry();
        };
        const here = (): Promise<void> => once(() => local(bytes, counting, context));
        const call = { signal, isForwarded: context.isForwarded };
        const there = (node: RemoteNode): Promise<void> => once(() => remote.stream(node, forwarded, bytes, counting));
        // The outer `once` avoids waiting for a leader when no retry is possible.
        const atLeader = (): Promise<void> =>
          once(() => leaders.run(partitionId, call, { local: here, remote: there }));
        await (this.#isForAnyReplica(bytes, partitionId)
          ? // Without the signal: a tail at the leader lasts.
            this.#nearest(partitionId, context, here, () => atLeader())
          : atLeader());
      });
    };
  }

  session(local: SessionAppends, context: CallContext): SessionAppends {
    if (context.isForwarded) return new ArrivedAppends(this.#parts, local);
    const { leaders, remote, admission, clock, partitionOf, publicError } = this.#parts;
    const { authorization, isLocal: areOwn } = context;
    // The fields are listed one by one, because every append reads them, and V8 is slower on an object that a spread
    // has made.
    return new RoutedAppends({
      local,
      leaders,
      remote,
      admission,
      clock,
      partitionOf,
      publicError,
      authorization,
      areOwn,
    });
  }

  #unary(
    method: ForwardedMethod,
    stream: string | undefined,
    bytes: Buffer,
    context: CallContext,
    local: () => Promise<Buffer>,
  ): Promise<Buffer> {
    if (stream === undefined) return local();
    const partitionId = this.#parts.partitionOf(stream);
    const atLeader = (signal = context.signal, failureHere?: unknown): Promise<Buffer> => {
      const passed = isLogboomError(failureHere, 'REPOSITORY_UNAVAILABLE') ? ofRemoteRecords(method) : method;
      return this.#toLeader(passed, partitionId, bytes, { ...context, signal }, local);
    };
    return method.takesBound === true && this.#isForAnyReplica(bytes, partitionId)
      ? this.#nearest(partitionId, context, local, atLeader)
      : atLeader();
  }

  #isForAnyReplica(bytes: Buffer, partitionId: PartitionId): boolean {
    return readBoundOf(bytes) !== undefined && this.#parts.hasReplica(partitionId);
  }

  /**
   * Reads from the local replica, and falls back to the leader. If no leader is known, or it does not respond in time,
   * the caller gets the local replica's error.
   */
  async #nearest<Answer>(
    partitionId: PartitionId,
    context: CallContext,
    here: () => Promise<Answer>,
    atLeader: (signal?: AbortSignal, failureHere?: unknown) => Promise<Answer>,
  ): Promise<Answer> {
    const { leaders, clock } = this.#parts;
    try {
      return await here();
    } catch (error) {
      const isLast = context.isForwarded || leaders.routeOf(partitionId)?.type !== 'remote';
      if (isLast || !replicaIsUnfit(error)) throw error;
      try {
        return await withTimeout(
          clock,
          context,
          () => error,
          (signal) => atLeader(signal, error),
        );
      } catch (refusal) {
        throw isLogboomError(refusal, 'NOT_LEADER') ? error : refusal;
      }
    }
  }

  #toLeader(
    method: ForwardedMethod,
    partitionId: PartitionId,
    bytes: Buffer,
    context: CallContext,
    local: () => Promise<Buffer>,
  ): Promise<Buffer> {
    const { leaders, remote } = this.#parts;
    const { signal } = context;
    return leaders.run(
      partitionId,
      { signal, isForwarded: context.isForwarded },
      {
        local,
        remote: async (node) => {
          const send: SendForPage = (stop) =>
            remote.unary(node, forwardedCall(method, partitionId, context, stop), bytes);
          if (method.holdPage !== undefined) return method.holdPage(bytes, context, send);
          const release = await method.reserve?.(bytes, context);
          try {
            return await send(signal);
          } finally {
            // The share is released after a failure too, because the retry may run on this node, which reserves its
            // own.
            release?.();
          }
        },
      },
    );
  }
}

export function forwardedCall(
  { name, isIdempotent, outlivesLeadership = false, isLasting = false }: ForwardedMethod,
  partitionId: PartitionId,
  context: CallContext,
  signal = context.signal,
): ForwardedCall {
  const { deadlineUnixMs, authorization } = context;
  return {
    path: methods[name].path,
    partitionId,
    isIdempotent,
    outlivesLeadership,
    isLasting,
    signal,
    deadlineUnixMs,
    authorization,
    isOwnAppend: name === 'Append' && context.isLocal === true,
  };
}
