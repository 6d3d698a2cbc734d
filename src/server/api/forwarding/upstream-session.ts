import { LogboomError } from '../../../lib/base/errors.js';
import { encodeAppendSessionError } from '../wire/responses.js';
import type { ClientDuplexStream, Metadata, ServiceError } from '@grpc/grpc-js';
import type { PartitionId } from '../../../lib/base/ids.js';
import type { SessionAppendRequest } from '../common/session-appends.js';
import type { RemoteNode } from '../../cluster/index.js';
import { notReached, type RemoteCalls } from './remote-calls.js';
import { passThrough } from './unary-call.js';

const path = '/logboom.v1.StreamService/AppendSession';

interface UpstreamParts {
  readonly remote: RemoteCalls;
  readonly authorization: string | undefined;
  readonly areOwn?: boolean | undefined;
}

interface Pending {
  readonly requestId: Uint8Array;
  readonly partitionId: PartitionId;
  /** A second call does nothing. */
  readonly resolve: (answer: Buffer) => void;
}

/**
 * An AppendSession to another node, which responds in the order of the requests. The client's session bounds the
 * appends in flight. Every request gets a response: the other node's, or an error with an unknown outcome.
 */
export class UpstreamSession {
  readonly #remote: RemoteCalls;
  readonly #node: RemoteNode;
  readonly #onEnd: () => void;
  /** The requests that the other node has not responded to, in the order sent, including those that have already failed. */
  readonly #pending: Pending[] = [];
  /** Requests wait here until it is known who answers at the node's address. */
  readonly #unsent: Buffer[] = [];
  #call: ClientDuplexStream<Buffer, Buffer> | undefined;
  #hasEnded = false;

  constructor({ remote, authorization, areOwn }: UpstreamParts, node: RemoteNode, onEnd: () => void) {
    this.#remote = remote;
    this.#node = node;
    this.#onEnd = onEnd;
    void remote.confirm(node, authorization).then((noAnswer) => {
      if (noAnswer !== undefined) this.#end((partitionId) => notReached(node, partitionId, noAnswer.failure));
      else if (!this.#hasEnded) this.#open(remote.headers(node, authorization, areOwn));
    });
  }

  send(partitionId: PartitionId, { message, requestId }: SessionAppendRequest): Promise<Buffer> {
    return new Promise((resolve) => {
      this.#pending.push({ requestId, partitionId, resolve });
      if (this.#call === undefined) this.#unsent.push(message);
      else this.#call.write(message);
    });
  }

  /** Fails the pending appends of a partition that another node leads now. */
  failPending(partitionId: PartitionId): void {
    for (const pending of this.#pending) {
      if (pending.partitionId === partitionId) this.#fail(pending, this.#outcomeUnknown(partitionId));
    }
  }

  /**
   * Runs when the client's session is gone. Pending appends are still failed, because they hold a share of the node's
   * memory.
   */
  end(): void {
    this.#end();
    this.#call?.cancel();
  }

  #open(headers: Metadata): void {
    const call = this.#remote.lasting(this.#node, (client) =>
      client.makeBidiStreamRequest(path, passThrough, passThrough, headers, {}),
    );
    this.#call = call;
    call.on('data', (answer: Buffer) => this.#pending.shift()?.resolve(answer));
    call.on('error', (error: ServiceError) =>
      this.#end((partitionId) => this.#remote.failureOf(error, this.#node, { partitionId, isIdempotent: false })),
    );
    // If the call has failed, the `error` event came first.
    call.on('end', () => this.#end());
    for (const message of this.#unsent.splice(0)) call.write(message);
  }

  #end(failureOf?: (partitionId: PartitionId) => Error): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#onEnd();
    for (const pending of this.#pending.splice(0)) {
      const { partitionId } = pending;
      const failure = failureOf?.(partitionId);
      this.#fail(pending, failure instanceof LogboomError ? failure : this.#outcomeUnknown(partitionId));
    }
  }

  #fail({ requestId, resolve }: Pending, error: LogboomError): void {
    resolve(encodeAppendSessionError(requestId, error));
  }

  #outcomeUnknown(partitionId: PartitionId): LogboomError {
    const { nodeId, address } = this.#node;
    return new LogboomError(
      'LEADERSHIP_LOST',
      `node ${nodeId} (${address}), which led partition ${partitionId}, did not answer; the append may or may not have been stored`,
      { facts: { partition: partitionId }, retryAfterMs: 100 },
    );
  }
}
