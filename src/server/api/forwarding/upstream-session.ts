import { LogboomError } from '../../../lib/base/errors.js';
import { encodeAppendSessionError } from '../wire/responses.js';
import type { ClientDuplexStream, ServiceError } from '@grpc/grpc-js';
import type { PartitionId } from '../../../lib/base/ids.js';
import type { SessionAppendRequest } from '../common/session-appends.js';
import type { RemoteNode } from '../../cluster/leadership/leaders.js';
import type { RemoteCalls } from './remote-calls.js';

const path = '/logboom.v1.StreamService/AppendSession';
const passThrough = (bytes: Buffer): Buffer => bytes;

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
  readonly #call: ClientDuplexStream<Buffer, Buffer>;
  readonly #onEnd: () => void;
  /** The requests that the other node has not responded to, in the order sent, including those that were given up. */
  readonly #pending: Pending[] = [];
  #hasEnded = false;

  constructor(
    { remote, authorization }: { readonly remote: RemoteCalls; readonly authorization: string | undefined },
    node: RemoteNode,
    onEnd: () => void,
  ) {
    this.#remote = remote;
    this.#node = node;
    this.#onEnd = onEnd;
    const headers = remote.headers(authorization);
    this.#call = remote.lasting(node, (client) =>
      client.makeBidiStreamRequest(path, passThrough, passThrough, headers, {}),
    );
    this.#call.on('data', (answer: Buffer) => this.#pending.shift()?.resolve(answer));
    this.#call.on('error', (error: ServiceError) => this.#end(error));
    // If the call has failed, the `error` event came first.
    this.#call.on('end', () => this.#end(undefined));
  }

  send(partitionId: PartitionId, { message, requestId }: SessionAppendRequest): Promise<Buffer> {
    return new Promise((resolve) => {
      this.#pending.push({ requestId, partitionId, resolve });
      this.#call.write(message);
    });
  }

  /** Fails the pending appends of a partition that another node leads now. */
  giveUp(partitionId: PartitionId): void {
    for (const pending of this.#pending) {
      if (pending.partitionId === partitionId) this.#fail(pending, this.#outcomeUnknown(partitionId));
    }
  }

  /**
   * Runs when the client's session is gone. Pending appends are still failed, because they hold a share of the node's
   * memory.
   */
  end(): void {
    this.#end(undefined);
    this.#call.cancel();
  }

  #end(error: ServiceError | undefined): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#onEnd();
    for (const pending of this.#pending.splice(0)) {
      const { partitionId } = pending;
      const failure = error && this.#remote.failureOf(error, this.#node, { partitionId, isIdempotent: false });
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
