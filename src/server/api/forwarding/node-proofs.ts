/**
 * Any client can claim that its call comes from a node. So a node adds a secret to the reads that it has audited and to the appends
 * that it has made itself, and the receiver asks it for the secret's digest over the peer connections.
 */
import { ifInTime } from '../../../lib/async/if-in-time.js';
import type { NodeId } from '../../../lib/base/ids.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import { digestOf, newToken } from '../../auth/token-table.js';
import type { PeerCalls } from '../../cluster/index.js';
import type { RemoteCalls } from './remote-calls.js';

export interface NodeProofParts {
  readonly clock: Clock;
  readonly peers: PeerCalls;
  readonly remote: RemoteCalls;
  readonly nodes: { readonly known: readonly { readonly id: NodeId }[] };
}

/** Release 0.4.0 knows the method by this name. */
const method = 'audit-proof';
const timeoutMs = 2000;

export class NodeProofs {
  readonly #parts: NodeProofParts;
  readonly #digests = new Map<NodeId, Uint8Array>();
  readonly #fetching = new Map<NodeId, Promise<unknown>>();

  constructor(parts: NodeProofParts, auditsReads: boolean, secret: string = newToken()) {
    this.#parts = parts;
    parts.remote.proveWith(secret, auditsReads);
    const handle = (): Promise<Uint8Array> => Promise.resolve(digestOf(secret));
    parts.peers.handle(method, { kind: 'unary', access: 'members', requestBytesMax: 16, handle });
  }

  async isValid(proof: string): Promise<boolean> {
    const [sender, secret = ''] = proof.split(' ');
    const id = this.#parts.nodes.known.find((node) => String(node.id) === sender)?.id;
    if (id === undefined) return false;
    const digest = digestOf(secret);
    const matches = (): boolean => digest.equals(this.#digests.get(id) ?? new Uint8Array());
    // A node has a new secret after each start.
    if (!matches()) await (this.#fetching.get(id) ?? this.#fetch(id));
    return matches();
  }

  #fetch(id: NodeId): Promise<unknown> {
    const { clock, peers } = this.#parts;
    const fetching = ifInTime(clock, { ms: timeoutMs, signal: new AbortController().signal }, async () =>
      this.#digests.set(id, Uint8Array.from(await peers.call(id, method, new Uint8Array()))),
    ).finally(() => this.#fetching.delete(id));
    this.#fetching.set(id, fetching);
    return fetching;
  }
}
