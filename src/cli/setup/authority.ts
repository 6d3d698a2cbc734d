/** The cluster's own certificate authority. Keys and certificates are PEM text. */
// @peculiar/x509 needs this polyfill before it is loaded.
import 'reflect-metadata';
import { createPrivateKey, createPublicKey, generateKeyPairSync, randomBytes, subtle } from 'node:crypto';
import { isIP } from 'node:net';
import * as x509 from '@peculiar/x509';
import { dayMs } from '../../lib/base/units.js';

export interface Authority {
  readonly key: string;
  readonly certificate: string;
}

const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
const authorityLifeMs = 20 * 365 * dayMs;
/** Apple's systems refuse a server certificate that lasts longer than 825 days. */
const nodeLifeMs = 2 * 365 * dayMs;
/** A machine whose clock is behind must accept a new certificate too. */
const backdateMs = dayMs;

export const newKey = (): string =>
  generateKeyPairSync('ec', { namedCurve: algorithm.namedCurve })
    .privateKey.export({ type: 'pkcs8', format: 'pem' })
    .toString();

export async function newAuthority(): Promise<Authority> {
  const key = newKey();
  // Browsers confuse CAs of one name, as those of two clusters would be.
  const name = `CN=Logboom CA ${randomBytes(4).toString('hex')}`;
  const certificate = await sign(key, key, {
    subject: name,
    issuer: name,
    notAfter: new Date(Date.now() + authorityLifeMs),
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign, true),
    ],
  });
  return { key, certificate };
}

/** The certificate serves both clients and peers. */
export function issueCertificate(
  authority: Authority,
  nodeId: number,
  key: string,
  hosts: readonly string[],
): Promise<string> {
  const { subject: issuer, notAfter } = new x509.X509Certificate(authority.certificate);
  return sign(key, authority.key, {
    subject: `CN=Logboom node ${nodeId}`,
    issuer,
    notAfter: new Date(Math.min(Date.now() + nodeLifeMs, notAfter.getTime())),
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth, x509.ExtendedKeyUsage.clientAuth]),
      new x509.SubjectAlternativeNameExtension(
        [...new Set(hosts)].map((value) => ({ type: isIP(value) === 0 ? 'dns' : 'ip', value })),
      ),
    ],
  });
}

export function hostsIn(certificate: string): string[] {
  const extension = new x509.X509Certificate(certificate).getExtension(x509.SubjectAlternativeNameExtension);
  return extension?.names.items.map(({ value }) => value) ?? [];
}

interface Content {
  readonly subject: string;
  readonly issuer: string;
  readonly notAfter: Date;
  readonly extensions: readonly x509.Extension[];
}

const publicKeyOf = (key: string): x509.PublicKey =>
  new x509.PublicKey(createPublicKey(key).export({ type: 'spki', format: 'pem' }).toString());

async function sign(subjectKey: string, issuerKey: string, content: Content): Promise<string> {
  const publicKey = publicKeyOf(subjectKey);
  const secret = createPrivateKey(issuerKey).export({ type: 'pkcs8', format: 'der' });
  const certificate = await x509.X509CertificateGenerator.create({
    ...content,
    notBefore: new Date(Date.now() - backdateMs),
    publicKey,
    signingKey: await subtle.importKey('pkcs8', secret, algorithm, false, ['sign']),
    signingAlgorithm: algorithm,
    // Strict verifiers, such as Python's, require the key identifiers.
    extensions: [
      ...content.extensions,
      await x509.SubjectKeyIdentifierExtension.create(publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(publicKeyOf(issuerKey)),
    ],
  });
  return `${certificate.toString('pem')}\n`;
}
