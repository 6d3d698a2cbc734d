/** Node's option `ca` replaces the trusted CAs. This adds to them, because a proxy or a load balancer may have another CA. */
import { readFileSync } from 'node:fs';
import tls, { type SecureContext } from 'node:tls';

export interface TlsOptions {
  /** PEM certificates that are trusted besides those that Node trusts. */
  readonly extraCa?: string | undefined;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
}

/** Contexts are kept, because creating one blocks the thread for tens of milliseconds. */
const contexts = new Map<string, SecureContext>();
const contextsMax = 16;

/** Returns undefined where Node's default serves. */
export function secureContextOf({ extraCa, cert, key }: TlsOptions): SecureContext | undefined {
  if ((extraCa ?? cert ?? key) === undefined) return undefined;
  const id = JSON.stringify([extraCa, cert, key]);
  if (!contexts.has(id)) {
    if (contexts.size >= contextsMax) contexts.clear();
    contexts.set(id, tls.createSecureContext({ ca: extraCa && [...trustedByNode(), extraCa], cert, key }));
  }
  return contexts.get(id);
}

function trustedByNode(): readonly string[] {
  // Node has this function since 22.15. It also knows the CAs of --use-system-ca.
  const { getCACertificates } = tls as { getCACertificates?: () => string[] };
  const listed = getCACertificates?.() ?? [];
  const file = process.env['NODE_EXTRA_CA_CERTS'];
  try {
    // With --use-openssl-ca the list lacks the public CAs.
    return [...new Set([...tls.rootCertificates, ...listed, ...(file ? [readFileSync(file, 'utf8')] : [])])];
  } catch {
    // Node has warned of the unreadable file at its start, and goes on without it too.
    return [...tls.rootCertificates, ...listed];
  }
}
