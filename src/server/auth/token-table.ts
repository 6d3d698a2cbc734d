/** Looks up tokens by their SHA-256 digests. */
import { hash, randomBytes, timingSafeEqual } from 'node:crypto';
import type { TokenEntry } from './tokens-file.js';

export const digestOf = (token: string): Buffer => hash('sha256', token, 'buffer');

const tokenPrefix = 'logboom_';

/** Generates a token: 256 random bits, after a prefix that secret scanners can recognize. */
export const newToken = (prefix = tokenPrefix): string => `${prefix}${randomBytes(32).toString('base64url')}`;

/** The tokens that the cluster stores begin with this, so a node can recognize one that it cannot look up now. */
export const clusterTokenPrefix = `${tokenPrefix}cluster_`;

interface Known {
  readonly entry: TokenEntry;
  readonly digest: Buffer;
}

/** The number of leading hexadecimal digits of a digest that form the lookup key. */
const keyDigits = 16;

/**
 * Finds a token's entry without revealing, through timing, how close a guess was. A prefix of the digest selects the
 * candidates, and the whole digest is compared in constant time. The timing can reveal only whether that prefix exists.
 * That is harmless: an attacker cannot choose a digest, and even a whole digest does not help to find its token, which
 * has 256 random bits.
 */
export class TokenTable {
  readonly size: number;
  readonly #known = new Map<string, Known[]>();
  readonly #byName: ReadonlyMap<string, TokenEntry>;

  constructor(entries: readonly TokenEntry[]) {
    this.size = entries.length;
    this.#byName = new Map(entries.map((entry) => [entry.name, entry]));
    for (const entry of entries) {
      const key = entry.sha256.slice(0, keyDigits);
      const known = { entry, digest: Buffer.from(entry.sha256, 'hex') };
      this.#known.set(key, [...(this.#known.get(key) ?? []), known]);
    }
  }

  get entries(): Iterable<TokenEntry> {
    return this.#byName.values();
  }

  named(name: string): TokenEntry | undefined {
    return this.#byName.get(name);
  }

  find(token: string): TokenEntry | undefined {
    return this.findDigest(digestOf(token));
  }

  findDigest(digest: Buffer): TokenEntry | undefined {
    let found: TokenEntry | undefined;
    for (const known of this.#known.get(digest.toString('hex', 0, keyDigits / 2)) ?? []) {
      if (timingSafeEqual(known.digest, digest)) found = known.entry;
    }
    return found;
  }
}
