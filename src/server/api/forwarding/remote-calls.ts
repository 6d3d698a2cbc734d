/**
 * Makes encoded calls to other nodes. Deadlines and cancellation propagate, and responses and errors return unchanged,
 * with their details.
 */
import type { EventEmitter } from 'node:events';
import { Metadata, status, type Client, type ServiceError } from '@grpc/grpc-js';
import { grpcDeadline } from '../../../lib/async/deadlines.js';
import { LogboomError } from '../../../lib/base/errors.js';
import { neverSent } from '../../../client/common/never-sent.js';
import { decodeErrorInfo, statusTrailer } from '../../../lib/proto/status.js';
import { orAborted } from '../../../lib/async/abort.js';
import { isMisdirected, nameReceiver, type Receiver } from '../../../lib/proto/receiver-headers.js';
import { noAnswerOf, ReceiverCheck, silenceAt, type NoAnswer } from './receiver-check.js';
import { passThrough, unaryCall, type WithClient } from './unary-call.js';
import { ForwardedError } from '../common/error-reporter.js';
import { lateResponseMs, type Leaders, type RemoteNode } from '../../cluster/index.js';
import { limitReadAhead } from '../../../lib/async/read-ahead.js';
import type { NodeId, PartitionId } from '../../../lib/base/ids.js';
import { toSystemMs, type Clock } from '../../../lib/base/ports/clock.js';
import type { Channels } from '../../../client/common/channels.js';
import type { MessageSink } from '../common/context.js';

/** Says that another node sent the call, and which one. */
export const forwardedHeader = 'logboom-forwarded-by';
/** Has the id and the secret of a node that audits reads. See node-proofs.ts. */
export const auditProofHeader = 'logboom-audited-by';
/** Has the same, on the appends that a node has made itself. Those that it forwards for a client lack it. */
export const ownAppendHeader = 'logboom-made-by';

/** How long a request waits to learn who answers at an address. The time includes connecting. */
const confirmWithinMs = 5000;

export interface ForwardedCall {
  readonly path: string;
  readonly partitionId: PartitionId;
  readonly isIdempotent: boolean;
  /** Whether to keep waiting for the response after another node has become leader. */
  readonly outlivesLeadership: boolean;
  /** Marks a unary call that waits long. Many such calls must not fill the connection that all calls share. */
  readonly isLasting?: boolean;
  readonly signal: AbortSignal;
  /** The deadline is Infinity if there is none. */
  readonly deadlineUnixMs: number;
  readonly authorization: string | undefined;
  readonly isOwnAppend?: boolean;
  /** How long a stream that begins at once may take to its first message. An attempt to connect has no time limit of its own. */
  readonly beginsWithinMs?: number;
}

export interface RemoteCallsParts {
  readonly nodeId: number;
  readonly channels: Channels;
  /** The channels that `stream` uses. */
  readonly streamChannels: Channels;
  readonly leaders: Leaders;
  readonly clock: Clock;
  /** Returns the names that calls to a node carry. */
  readonly receiverOf: (nodeId: NodeId) => Receiver;
}

export class RemoteCalls {
  readonly #parts: RemoteCallsParts;
  readonly #check: ReceiverCheck;
  #proof: string | undefined;
  #auditsReads = false;

  constructor(parts: RemoteCallsParts) {
    this.#parts = parts;
    this.#check = new ReceiverCheck({ ...parts, headers: (node, authorization) => this.headers(node, authorization) });
  }

  proveWith(secret: string, auditsReads: boolean): void {
    this.#proof = `${this.#parts.nodeId} ${secret}`;
    this.#auditsReads = auditsReads;
  }

  #client(node: RemoteNode): Client {
    return this.#parts.channels.to(node.address);
  }

  #deadline(unixMs: number): number {
    const { clock } = this.#parts;
    return toSystemMs(clock, grpcDeadline(unixMs, clock.wallMs()));
  }

  /** Makes a call that lasts until somebody ends it. Call `confirm` first. */
  lasting<Call extends EventEmitter>(node: RemoteNode, make: (client: Client) => Call): Call {
    return this.#parts.channels.lasting(node.address, make);
  }

  /** @param authorization the original caller's token, which the other node checks again */
  headers(node: RemoteNode, authorization: string | undefined, isOwnAppend = false): Metadata {
    const metadata = new Metadata();
    nameReceiver(metadata, this.#parts.receiverOf(node.nodeId));
    metadata.set(forwardedHeader, String(this.#parts.nodeId));
    if (authorization !== undefined) metadata.set('authorization', authorization);
    if (this.#proof !== undefined && this.#auditsReads) metadata.set(auditProofHeader, this.#proof);
    if (this.#proof !== undefined && isOwnAppend) metadata.set(ownAppendHeader, this.#proof);
    return metadata;
  }

  /** @throws LogboomError NOT_LEADER when it was certainly not carried out, or may be done twice; LEADERSHIP_LOST */
  async unary(node: RemoteNode, call: ForwardedCall, request: Buffer): Promise<Buffer> {
    if (!this.#check.isConfirmed(node)) await this.#requireConfirmed(node, call);
    const ending = this.#ending(node, call);
    try {
      const client: Client | WithClient = call.isLasting ? (make) => this.lasting(node, make) : this.#client(node);
      return await unaryCall(client, call.path, request, this.headers(node, call.authorization, call.isOwnAppend), {
        deadline: this.#deadline(call.deadlineUnixMs),
        signal: ending.signal,
      });
    } catch (error) {
      if (call.signal.aborted) throw call.signal.reason;
      throw this.failureOf(error as ServiceError, node, call);
    } finally {
      ending.end();
    }
  }

  /** Asks a node about itself, with an empty request. A failure is put in words for an operator. */
  async probe(
    node: RemoteNode,
    { path, authorization, timeoutMs }: Pick<ForwardedCall, 'path' | 'authorization'> & { readonly timeoutMs: number },
  ): Promise<{ readonly answer: Buffer } | NoAnswer> {
    const noAnswer = await this.confirm(node, authorization, timeoutMs);
    if (noAnswer !== undefined) return noAnswer;
    const options = { deadline: this.#deadline(this.#parts.clock.wallMs() + timeoutMs) };
    try {
      const headers = this.headers(node, authorization);
      return { answer: await unaryCall(this.#client(node), path, Buffer.alloc(0), headers, options) };
    } catch (error) {
      return noAnswerOf(error as ServiceError, node, timeoutMs);
    }
  }

  /** Returns undefined if this very node answers at its address, or else the failure in words. 0.4.0 has no ping. */
  async ping(node: RemoteNode, timeoutMs: number): Promise<string | undefined> {
    return (await this.noAnswerFrom(node, timeoutMs))?.failure;
  }

  /** Works like `ping`, and also returns the failure's code. */
  noAnswerFrom(node: RemoteNode, timeoutMs: number): Promise<NoAnswer | undefined> {
    return this.#check.ping(node, timeoutMs);
  }

  /** Resolves with undefined when requests may be sent to the node's address. */
  async confirm(
    node: RemoteNode,
    authorization: string | undefined,
    timeoutMs = confirmWithinMs,
  ): Promise<NoAnswer | undefined> {
    return this.#check.isConfirmed(node) ? undefined : this.#check.confirm(node, authorization, timeoutMs);
  }

  /** @throws LogboomError NOT_LEADER; the reason of the call's signal */
  async #requireConfirmed(node: RemoteNode, call: ForwardedCall): Promise<void> {
    const ending = this.#ending(node, call);
    const confirmed = orAborted(this.confirm(node, call.authorization), ending.signal);
    const noAnswer = await confirmed.catch(() => ({ failure: silenceAt(node) })).finally(ending.end);
    call.signal.throwIfAborted();
    if (noAnswer !== undefined) throw notReached(node, call.partitionId, noAnswer.failure);
  }

  /** Passes messages on, one at a time: the other node is not read from while this node's caller does not read. */
  async stream(node: RemoteNode, call: ForwardedCall, request: Buffer, sink: MessageSink<Buffer>): Promise<void> {
    if (!this.#check.isConfirmed(node)) await this.#requireConfirmed(node, call);
    const ending = this.#ending(node, call);
    const options = { deadline: this.#deadline(call.deadlineUnixMs) };
    const headers = this.headers(node, call.authorization);
    const stream = this.#parts.streamChannels.lasting(node.address, (client) =>
      client.makeServerStreamRequest(call.path, passThrough, passThrough, request, headers, options),
    );
    limitReadAhead(stream);
    const cancel = (): void => stream.cancel();
    ending.signal.addEventListener('abort', cancel, { once: true });
    const { beginsWithinMs } = call;
    const beginning = beginsWithinMs === undefined ? undefined : this.#parts.clock.setTimer(beginsWithinMs, cancel);
    try {
      for await (const message of stream) {
        beginning?.cancel();
        await sink.write(message as Buffer);
      }
    } catch (error) {
      if (call.signal.aborted) throw call.signal.reason;
      throw this.failureOf(error as ServiceError, node, call);
    } finally {
      beginning?.cancel();
      // The status may come after the loop was left: it must not become an unhandled error.
      stream.on('error', () => {});
      stream.cancel();
      ending.end();
    }
  }

  /** Returns the error for the caller: the other node's own error, or one that says that the node is unreachable. */
  failureOf(error: ServiceError, node: RemoteNode, call: Pick<ForwardedCall, 'partitionId' | 'isIdempotent'>): Error {
    if (typeof error.code !== 'number') return error;
    const [trailer] = error.metadata?.get(statusTrailer) ?? [];
    const remoteStatus = { code: error.code, message: error.details, details: trailer as Buffer | undefined };
    const info = decodeErrorInfo(trailer);
    if (info !== undefined && isMisdirected(info)) {
      return notReached(node, call.partitionId, `${error.details} at ${node.address}`, error);
    }
    if (info !== undefined) return new ForwardedError(remoteStatus, info);
    if (error.code === status.DEADLINE_EXCEEDED) {
      return new LogboomError('DEADLINE_EXCEEDED', 'the deadline of the call has passed');
    }
    const isConnectionLost = [status.UNAVAILABLE, status.CANCELLED, status.INTERNAL].includes(error.code);
    if (!isConnectionLost) return new ForwardedError(remoteStatus, undefined);
    const facts = { partition: call.partitionId };
    if (neverSent.test(error.details) || call.isIdempotent)
      return notReached(node, call.partitionId, silenceAt(node), error);
    return new LogboomError(
      'LEADERSHIP_LOST',
      `the connection to node ${node.nodeId} (${node.address}), which led partition ${call.partitionId}, was lost while ` +
        'the request was in flight; it may or may not have been applied',
      { facts, retryAfterMs: 100, cause: error },
    );
  }

  /**
   * The signal aborts with the caller's, and some time after a change of leader, because the old leader may never
   * respond.
   */
  #ending(
    node: RemoteNode,
    { partitionId, signal, outlivesLeadership }: ForwardedCall,
  ): { signal: AbortSignal; end: () => void } {
    const { leaders, clock } = this.#parts;
    const controller = new AbortController();
    const abort = (): void => controller.abort();
    const timers: { cancel(): void }[] = [];
    const unwatch = leaders.watch(partitionId, () => {
      const route = leaders.routeOf(partitionId);
      const hasMoved = route !== undefined && (route.type === 'local' || route.nodeId !== node.nodeId);
      if (hasMoved && !outlivesLeadership && timers.length === 0) timers.push(clock.setTimer(lateResponseMs, abort));
    });
    signal.addEventListener('abort', abort, { once: true });
    if (signal.aborted) abort();
    const end = (): void => {
      signal.removeEventListener('abort', abort);
      unwatch();
      for (const timer of timers) timer.cancel();
    };
    return { signal: controller.signal, end };
  }
}

/** Returns the error for a request that may be sent again, here or to another node. */
export function notReached(
  { nodeId }: RemoteNode,
  partition: PartitionId,
  failure: string,
  cause?: unknown,
): LogboomError {
  const message = `node ${nodeId} led partition ${partition}, and ${failure}`;
  return new LogboomError('NOT_LEADER', message, { facts: { partition }, retryAfterMs: 100, cause });
}
