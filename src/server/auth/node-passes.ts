/**
 * A node that searches for an alert or an erasure has no caller's token with read permission. So it generates an
 * internal token, called a pass, and sends its digest to the other nodes over the peer connections, which carry all
 * records anyway. A pass is never stored, and is lost when its process exits.
 */
import { digestOf, TokenTable } from './token-table.js';
import type { TokenEntry } from './tokens-file.js';

/** How long a peer's pass is trusted. A node renews its pass while it evaluates. */
const validMs = 10 * 60_000;

const entryOf = (sha256: string, expiresUnixMs: number | undefined): TokenEntry => ({
  // No name in a tokens file can begin with `@`.
  name: '@alerts',
  sha256,
  expiresUnixMs,
  grants: [{ streams: ['*'], rights: ['read'] }],
  cluster: [],
});

export class NodePasses {
  /** The `authorization` header that carries this node's pass. */
  readonly authorization: string;
  readonly sha256: string;
  readonly #others = new Map<number, TokenEntry>();
  #table: TokenTable;

  constructor(token: string) {
    this.authorization = `Bearer ${token}`;
    this.sha256 = digestOf(token).toString('hex');
    this.#table = new TokenTable([entryOf(this.sha256, undefined)]);
  }

  trust(nodeId: number, sha256: string, nowUnixMs: number): void {
    this.#others.set(nodeId, entryOf(sha256, nowUnixMs + validMs));
    this.#table = new TokenTable([entryOf(this.sha256, undefined), ...this.#others.values()]);
  }

  findDigest(digest: Buffer): TokenEntry | undefined {
    return this.#table.findDigest(digest);
  }
}
