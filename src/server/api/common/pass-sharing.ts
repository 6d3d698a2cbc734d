/** Makes the other nodes accept this node's pass (node-passes.ts). */
import { ifInTime } from '../../../lib/async/if-in-time.js';
import { LogboomError } from '../../../lib/base/errors.js';
import type { NodeId } from '../../../lib/base/ids.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { Authenticator } from '../../auth/authenticator.js';
import type { PeerCalls } from '../../cluster/index.js';

export interface PassSharingParts {
  readonly clock: Clock;
  readonly authenticator: Authenticator;
  readonly peers: PeerCalls;
  readonly nodeId: NodeId;
  readonly nodes: { readonly replicas: readonly { readonly nodeId: NodeId }[] };
}

const method = 'node-pass';
/** A node that is slower gets the pass all the same, and queries that need it fail until then. */
const timeoutMs = 1000;

export class PassSharing {
  readonly #parts: PassSharingParts;
  readonly #sharing = new Map<NodeId, Promise<unknown>>();

  constructor(parts: PassSharingParts) {
    this.#parts = parts;
    const { peers, authenticator, clock } = parts;
    peers.handle(method, {
      kind: 'unary',
      access: 'members',
      requestBytesMax: 256,
      handle: (bytes) => {
        const [, nodeId, sha256] = /^(\d+) ([0-9a-f]{64})$/.exec(new TextDecoder().decode(bytes)) ?? [];
        if (sha256 === undefined)
          return Promise.reject(
            new LogboomError('INVALID_ARGUMENT', `the request of the call ${method} cannot be decoded`),
          );
        authenticator.passes?.trust(Number(nodeId), sha256, clock.wallMs());
        return Promise.resolve(new Uint8Array());
      },
    });
  }

  /** The pass is undefined while tokens are off. */
  get authorization(): string | undefined {
    return this.#parts.authenticator.passes?.authorization;
  }

  /**
   * Sends the hash of this node's pass to the other nodes. Callers repeat this, because a node forgets the hash when it
   * restarts.
   */
  async share(signal: AbortSignal): Promise<void> {
    const { authenticator, peers, nodeId: self, nodes, clock } = this.#parts;
    if (authenticator.passes === undefined) return;
    const request = Buffer.from(`${self} ${authenticator.passes.sha256}`);
    const others = new Set(
      nodes.replicas.map(({ nodeId }) => nodeId).filter((id) => id !== self && !this.#sharing.has(id)),
    );
    for (const id of others) {
      const onEnd = (): boolean => this.#sharing.delete(id);
      this.#sharing.set(id, peers.call(id, method, request).then(onEnd, onEnd));
    }
    await ifInTime(clock, { ms: timeoutMs, signal }, () => Promise.all(this.#sharing.values()));
  }
}
