/**
 * Finds out who answers at a node's address, before a connection carries its first request. Every call names its
 * receiver, but a stranger of 0.4.0 or earlier ignores that, and would store an append. See safety rule "Calls name
 * their receiver".
 */
import { connectivityState, status, type Client, type Metadata, type ServiceError } from '@grpc/grpc-js';
import { methods } from '../../../lib/proto/methods.js';
import { isMisdirected, receiverMismatch, type Receiver } from '../../../lib/proto/receiver-headers.js';
import { decodeErrorInfo, statusTrailer } from '../../../lib/proto/status.js';
import { isCertificateFailure } from '../common/certificate-failure.js';
import { unaryCall } from './unary-call.js';
import type { Channels } from '../../../client/common/channels.js';
import type { NodeId } from '../../../lib/base/ids.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { RemoteNode } from '../../cluster/index.js';

/** This call has empty messages and needs no token. It succeeds if it has reached the receiver that it names. */
export const pingPath = '/logboom.link.v1.Node/Ping';

export interface NoAnswer {
  /** The failure in words for an operator. */
  readonly failure: string;
  /** CERTIFICATE, CLUSTER_MISMATCH or NODE_MISMATCH, if the cause is one of them. */
  readonly code?: string;
}

export interface ReceiverCheckParts {
  readonly channels: Channels;
  readonly clock: Clock;
  readonly receiverOf: (nodeId: NodeId) => Receiver;
  readonly headers: (node: RemoteNode, authorization: string | undefined) => Metadata;
}

export class ReceiverCheck {
  readonly #parts: ReceiverCheckParts;
  /** The node that has answered on each channel, since the channel was last found without a connection. */
  readonly #confirmed = new WeakMap<Client, NodeId>();

  constructor(parts: ReceiverCheckParts) {
    this.#parts = parts;
  }

  isConfirmed({ nodeId, address }: RemoteNode): boolean {
    const client = this.#parts.channels.to(address);
    // The next connection may lead to another process.
    if (client.getChannel().getConnectivityState(false) !== connectivityState.READY) this.#confirmed.delete(client);
    return this.#confirmed.get(client) === nodeId;
  }

  /** Returns undefined if the node has answered. A release without the ping counts as a stranger. */
  async ping(node: RemoteNode, timeoutMs: number): Promise<NoAnswer | undefined> {
    const error = await this.#ping(node, timeoutMs);
    if (error?.code === status.UNIMPLEMENTED) return { failure: `another server answers at ${node.address}` };
    return error && noAnswerOf(error, node, timeoutMs);
  }

  /** Returns undefined if a request with this token may be sent to the node, whatever its release. */
  async confirm(node: RemoteNode, authorization: string | undefined, timeoutMs: number): Promise<NoAnswer | undefined> {
    const error = await this.#ping(node, timeoutMs);
    if (error?.code === status.UNIMPLEMENTED) return this.#confirmOlder(node, authorization, timeoutMs);
    return error && noAnswerOf(error, node, timeoutMs);
  }

  /** A connection from before a machine's reboot breaks at its first use, so the ping is then repeated on a new one. */
  async #ping(node: RemoteNode, timeoutMs: number): Promise<ServiceError | undefined> {
    const { clock } = this.#parts;
    const endMs = clock.monotonicMs() + timeoutMs;
    const wasConfirmed = this.isConfirmed(node);
    const error = await this.#pingOnce(node, timeoutMs);
    const isBroken = wasConfirmed && error?.code === status.UNAVAILABLE;
    return isBroken ? this.#pingOnce(node, Math.max(0, endMs - clock.monotonicMs())) : error;
  }

  async #pingOnce(node: RemoteNode, timeoutMs: number): Promise<ServiceError | undefined> {
    const { channels, headers } = this.#parts;
    const client = channels.to(node.address);
    const hasAdvanced = channels.watchProgress(node.address);
    try {
      await this.#within(timeoutMs, (signal) =>
        unaryCall(client, pingPath, Buffer.alloc(0), headers(node, undefined), { signal }),
      );
      this.#confirmed.set(client, node.nodeId);
      return undefined;
    } catch (error) {
      // The ping may only be waiting behind the data of a busy connection.
      const isLate = (error as ServiceError).code === status.DEADLINE_EXCEEDED;
      if (isLate && hasAdvanced() && this.isConfirmed(node)) return undefined;
      if (this.#confirmed.get(client) === node.nodeId) this.#confirmed.delete(client);
      return error as ServiceError;
    }
  }

  /** A timer, unlike a deadline of gRPC, does not depend on the wall clock. */
  async #within(timeoutMs: number, call: (signal: AbortSignal) => Promise<Buffer>): Promise<Buffer> {
    const timeout = new AbortController();
    const timer = this.#parts.clock.setTimer(timeoutMs, () => timeout.abort());
    try {
      return await call(timeout.signal);
    } catch (error) {
      throw timeout.signal.aborted ? Object.assign(error as Error, { code: status.DEADLINE_EXCEEDED }) : error;
    } finally {
      timer.cancel();
    }
  }

  async #confirmOlder(
    node: RemoteNode,
    authorization: string | undefined,
    timeoutMs: number,
  ): Promise<NoAnswer | undefined> {
    const { channels, headers, receiverOf } = this.#parts;
    const { path, request, response } = methods.DescribeCluster;
    const client = channels.to(node.address);
    try {
      const question = request.encode({ ownView: true });
      const answer = await this.#within(timeoutMs, (signal) =>
        unaryCall(client, path, question, headers(node, authorization), { signal }),
      );
      const { clusterId, answeredBy } = response.decode(answer);
      const mismatch = receiverMismatch(receiverOf(node.nodeId), { clusterId, nodeId: answeredBy });
      if (mismatch !== undefined) return { failure: `${mismatch.message} at ${node.address}`, code: mismatch.reason };
      this.#confirmed.set(client, node.nodeId);
      return undefined;
    } catch (error) {
      // Whoever refuses the token here refuses the request too, and the caller must get that error.
      if ((error as ServiceError).code === status.UNAUTHENTICATED) return undefined;
      return noAnswerOf(error as ServiceError, node, timeoutMs);
    }
  }
}

export const silenceAt = ({ address }: RemoteNode): string => `it does not answer at ${address}`;

export function noAnswerOf(error: Error & Partial<ServiceError>, node: RemoteNode, timeoutMs: number): NoAnswer {
  const { code, details = String(error), metadata } = error;
  const info = decodeErrorInfo(metadata?.get(statusTrailer)[0]);
  if (info !== undefined && isMisdirected(info)) return { failure: `${details} at ${node.address}`, code: info.reason };
  const silence = silenceAt(node);
  if (code === status.DEADLINE_EXCEEDED) return { failure: `${silence} within ${timeoutMs} ms` };
  if (code !== status.UNAVAILABLE) return { failure: details };
  const cause = causeIn(details);
  return { failure: `${silence}: ${cause}`, ...(isCertificateFailure(cause) && { code: 'CERTIFICATE' }) };
}

/** Extracts the operating system's error from the message of grpc-js about a call that never got a connection. */
function causeIn(details: string): string {
  return /Last error: (?:Error: )?(.*?)\.?(?: Resolution note:.*)?$/s.exec(details)?.[1] ?? details;
}
