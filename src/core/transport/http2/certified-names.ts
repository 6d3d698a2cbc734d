import type { X509Certificate } from 'node:crypto';
import { LogboomError } from '../../../lib/base/errors.js';
import type { Hello } from '../common/identity.js';
import type { LinkTls } from '../common/types.js';

/**
 * Whether a certificate is valid for a host name or IP address (RFC 6125: alternative names only, never the subject).
 */
export function isCertifiedFor(certificate: X509Certificate, host: string): boolean {
  const bare = host.replace(/^\[(.*)\]$/, '$1');
  try {
    const isIp = /^\d+(\.\d+){3}$/.test(bare) || bare.includes(':');
    return (isIp ? certificate.checkIP(bare) : certificate.checkHost(bare, { subject: 'never' })) !== undefined;
  } catch {
    // `host` is neither an IP address nor a host name, so no certificate can match it.
    return false;
  }
}

/**
 * Returns an error unless the certificate is valid for the node that the peer claims to be. The CA's signature was
 * checked earlier, and is not enough: a CA also signs certificates of clients and other services.
 */
export function certificateRefusal(
  { namesOf }: LinkTls,
  certificate: X509Certificate | undefined,
  { nodeId }: Hello,
): LogboomError | undefined {
  const names = namesOf(nodeId);
  if (certificate !== undefined && names.some((name) => isCertifiedFor(certificate, name))) return undefined;
  const shown = certificate?.subjectAltName ?? 'without a name';
  const who = nodeId === undefined ? 'any node' : `node ${nodeId}`;
  return new LogboomError(
    'NODE_CERTIFICATE_MISMATCH',
    `the certificate (${shown}) is not valid for ${who}: it must be for ` +
      `${names.join(' or ') || 'a node that is known here'}`,
    { facts: { node: nodeId ?? '', names: names.join(','), certified: shown } },
  );
}
