/**
 * Makes encoded calls to other nodes. Deadlines and cancellation propagate, and responses and errors return unchanged,
 * with their details.
 */
import type { EventEmitter } from 'node:events';
import { Metadata, status } from '@grpc/grpc-js';
import { grpcDeadline } from '../../../lib/async/deadlines.js';
import { LogboomError } from '../../../lib/base/errors.js';
import { neverSent } from '../../../client/common/never-sent.js';
import { decodeErrorInfo, statusTrailer } from '../../../lib/proto/status.js';
import { isCertificateFailure } from '../common/certificate-failure.js';
import { ForwardedError } from '../common/forwarded-error.js';
import { lateResponseMs } from '../../cluster/leadership/leaders.js';
import { limitReadAhead } from '../../../lib/async/read-ahead.js';
import type { CallOptions, Client, ClientUnaryCall, ServiceError } from '@grpc/grpc-js';
import type { PartitionId } from '../../../lib/base/ids.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { Leaders, RemoteNode } from '../../cluster/leadership/leaders.js';
import type { Channels } from '../../../client/common/channels.js';
import type { MessageSink } from '../common/context.js';

/** Says that another node sent the call, and which one. */
export const forwardedHeader = 'logboom-forwarded-by';
/** Has the id and the secret of a node that audits reads. See audit-proofs.ts. */
export const auditProofHeader = 'logboom-audited-by';

const passThrough = (bytes: Buffer): Buffer => bytes;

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
}

export class RemoteCalls {
  readonly #parts: RemoteCallsParts;
  #auditProof: string | undefined;

  constructor(parts: RemoteCallsParts) {
    this.#parts = parts;
  }

  proveAuditWith(secret: string): void {
    this.#auditProof = `${this.#parts.nodeId} ${secret}`;
  }

  #client(node: RemoteNode): Client {
    return this.#parts.channels.to(node.address);
  }

  /** Makes a call that lasts until somebody ends it. */
  lasting<Call extends EventEmitter>(node: RemoteNode, make: (client: Client) => Call): Call {
    return this.#parts.channels.lasting(node.address, make);
  }

  /** @param authorization the original caller's token, which the other node checks again */
  headers(authorization: string | undefined): Metadata {
    const metadata = new Metadata();
    metadata.set(forwardedHeader, String(this.#parts.nodeId));
    if (authorization !== undefined) metadata.set('authorization', authorization);
    if (this.#auditProof !== undefined) metadata.set(auditProofHeader, this.#auditProof);
    return metadata;
  }

  /** @throws LogboomError NOT_LEADER when it was certainly not carried out, or may be done twice; LEADERSHIP_LOST */
  async unary(node: RemoteNode, call: ForwardedCall, request: Buffer): Promise<Buffer> {
    const ending = this.#ending(node, call);
    try {
      const client: Client | WithClient = call.isLasting ? (make) => this.lasting(node, make) : this.#client(node);
      return await unaryCall(client, call.path, request, this.headers(call.authorization), {
        deadline: grpcDeadline(call.deadlineUnixMs, this.#parts.clock.wallMs()),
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
  ): Promise<{ readonly answer: Buffer } | { readonly failure: string; readonly isCertificate?: boolean }> {
    const options = { deadline: this.#parts.clock.wallMs() + timeoutMs };
    try {
      const headers = this.headers(authorization);
      return { answer: await unaryCall(this.#client(node), path, Buffer.alloc(0), headers, options) };
    } catch (error) {
      const { code, details } = error as Partial<ServiceError>;
      const silence = `it does not answer at ${node.address}`;
      if (code === status.UNAVAILABLE) {
        const cause = causeIn(details ?? '');
        return { failure: `${silence}: ${cause}`, isCertificate: isCertificateFailure(cause) };
      }
      if (code === status.DEADLINE_EXCEEDED) return { failure: `${silence} within ${timeoutMs} ms` };
      return { failure: details ?? String(error) };
    }
  }

  /** Passes messages on, one at a time: the other node is not read from while this node's caller does not read. */
  async stream(node: RemoteNode, call: ForwardedCall, request: Buffer, sink: MessageSink<Buffer>): Promise<void> {
    const ending = this.#ending(node, call);
    const options = { deadline: grpcDeadline(call.deadlineUnixMs, this.#parts.clock.wallMs()) };
    const headers = this.headers(call.authorization);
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
    if (info !== undefined) return new ForwardedError(remoteStatus, info);
    if (error.code === status.DEADLINE_EXCEEDED) {
      return new LogboomError('DEADLINE_EXCEEDED', 'the deadline of the call has passed');
    }
    const isConnectionLost = [status.UNAVAILABLE, status.CANCELLED, status.INTERNAL].includes(error.code);
    if (!isConnectionLost) return new ForwardedError(remoteStatus, undefined);
    const facts = { partition: call.partitionId };
    if (neverSent.test(error.details) || call.isIdempotent) {
      const message = `node ${node.nodeId} (${node.address}) led partition ${call.partitionId} and does not answer`;
      return new LogboomError('NOT_LEADER', message, { facts, retryAfterMs: 100, cause: error });
    }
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

type WithClient = (make: (client: Client) => ClientUnaryCall) => ClientUnaryCall;

/** @throws ServiceError */
export function unaryCall(
  client: Client | WithClient,
  path: string,
  request: Buffer,
  headers: Metadata,
  { signal, ...options }: CallOptions & { readonly signal?: AbortSignal },
): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const cancel = (): void => call.cancel();
    const make = (chosen: Client): ClientUnaryCall =>
      chosen.makeUnaryRequest(path, passThrough, passThrough, request, headers, options, (error, response) => {
        signal?.removeEventListener('abort', cancel);
        if (error) reject(error);
        else resolve(response as Buffer);
      });
    const call = typeof client === 'function' ? client(make) : make(client);
    signal?.addEventListener('abort', cancel, { once: true });
    if (signal?.aborted) cancel();
  });
}

/** Extracts the operating system's error from the message of grpc-js about a call that never got a connection. */
function causeIn(details: string): string {
  return /Last error: (?:Error: )?(.*?)\.?(?: Resolution note:.*)?$/s.exec(details)?.[1] ?? details;
}
