/** Parses and validates PEM certificates and keys before the node uses them. */
import { createPrivateKey, X509Certificate, type KeyObject } from 'node:crypto';
import { createSecureContext, type SecureContextOptions } from 'node:tls';
import { messageOf } from '../../lib/base/errors.js';
import { invalidFile, type NamedFile } from './watched-files.js';

/** A node's certificate chain (leaf first, then intermediates) and its private key. */
export interface OwnCertificate {
  readonly chain: readonly X509Certificate[];
  /** The certificate and the key are in PEM format. */
  readonly certificate: Buffer;
  readonly key: Buffer;
}

export type KeyUsage = keyof typeof usageIds;

export interface CertificateProblem {
  readonly code: 'USAGE_MISSING';
  readonly message: string;
  readonly details: Readonly<Record<string, string>>;
}

const issuersMax = 10;
const usageIds = { serverAuth: '1.3.6.1.5.5.7.3.1', clientAuth: '1.3.6.1.5.5.7.3.2' };

/** @throws LogboomError CONFIGURATION_INVALID naming the file and what to do */
export function readOwnCertificate(
  files: { readonly certificate: NamedFile; readonly key: NamedFile },
  bytes: { readonly certificate: Buffer; readonly key: Buffer },
  nowMs: number,
): OwnCertificate {
  const chain = readCertificates(files.certificate, bytes.certificate);
  const [leaf] = chain as [X509Certificate];
  requireValidity(files.certificate, leaf, nowMs);
  const key = readKey(files.key, bytes.key);
  if (!leaf.checkPrivateKey(key)) {
    throw invalidFile(
      files.key,
      `is not the key of the certificate in ${files.certificate.path} (${files.certificate.setting}): give the key that ` +
        'this certificate was made for, and put the node certificate before any CA certificates in its file',
    );
  }
  return { chain, certificate: bytes.certificate, key: bytes.key };
}

/** Reads CA certificates. Expired ones are accepted if at least one has not expired. */
export function readAuthorities(file: NamedFile, bytes: Buffer, nowMs: number): readonly X509Certificate[] {
  const authorities = readCertificates(file, bytes);
  if (!authorities.some((authority) => nowMs <= expiryOf(authority)))
    requireValidity(file, authorities[0] as X509Certificate, nowMs);
  return authorities;
}

/** @throws LogboomError CONFIGURATION_INVALID if peers that trust these CAs would refuse the certificate */
export function requireIssuedBy(
  file: NamedFile,
  own: OwnCertificate,
  authorityFile: NamedFile,
  authorities: readonly X509Certificate[],
): void {
  let current = own.chain[0] as X509Certificate;
  const issues = (issuer: X509Certificate): boolean => current.checkIssued(issuer) && current.verify(issuer.publicKey);
  for (let length = 0; length < issuersMax; length++) {
    if (authorities.some((authority) => authority.fingerprint256 === current.fingerprint256 || issues(authority)))
      return;
    const next = own.chain.slice(1).find(issues);
    if (next === undefined) break;
    current = next;
  }
  throw invalidFile(
    file,
    `is not signed by a CA in ${authorityFile.path} (${authorityFile.setting}), so the other nodes would refuse it`,
  );
}

/**
 * A certificate without an extended key usage allows everything. One with it allows only what it lists, and so does
 * each CA above it; OpenSSL does not count anyExtendedKeyUsage.
 *
 * @param candidates the node's certificate, and then its possible issuers
 * @param refusers the parties that verify the certificate, for the message
 */
export function findMissingUsage(
  { setting, path }: NamedFile,
  candidates: readonly X509Certificate[],
  needed: readonly KeyUsage[],
  refusers: string,
): CertificateProblem | undefined {
  let current = candidates[0];
  for (let depth = 0; current !== undefined && depth < issuersMax; depth++) {
    const certificate = current;
    // Despite its name, this is the extended key usage.
    const allowed = certificate.keyUsage as readonly string[] | undefined;
    const missing = needed.filter((usage) => allowed?.includes(usageIds[usage]) === false);
    if (missing.length > 0) {
      const which = depth === 0 ? path : `${path}: its CA ${certificate.subject.replaceAll('\n', ', ')}`;
      return {
        code: 'USAGE_MISSING',
        message: `${setting}: ${which} lacks the extended key usage ${missing.join(' and ')}, so ${refusers} refuse it`,
        details: { setting, file: path, missing: missing.join(',') },
      };
    }
    current = candidates.find((issuer) => issuer !== certificate && certificate.checkIssued(issuer));
  }
  return undefined;
}

/**
 * Reports a configuration that OpenSSL refuses, such as a key that is too short, now instead of at the first
 * connection.
 */
export function requireUsable(file: NamedFile, options: SecureContextOptions): void {
  try {
    createSecureContext(options);
  } catch (error) {
    throw invalidFile(file, `cannot be used: ${messageOf(error)}`, error);
  }
}

export const expiryOf = (certificate: X509Certificate): number => Date.parse(certificate.validTo);

function readCertificates(file: NamedFile, bytes: Buffer): X509Certificate[] {
  const blocks = bytes.toString('latin1').match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
  if (blocks.length === 0) {
    throw invalidFile(file, 'holds no certificate in PEM form (-----BEGIN CERTIFICATE-----)');
  }
  return blocks.map((block) => {
    try {
      return new X509Certificate(block);
    } catch (error) {
      throw invalidFile(file, `holds a damaged certificate: ${messageOf(error)}`, error);
    }
  });
}

function readKey(file: NamedFile, bytes: Buffer): KeyObject {
  try {
    return createPrivateKey(bytes);
  } catch (error) {
    const isEncrypted = /ENCRYPTED/.test(bytes.toString('latin1'));
    throw invalidFile(
      file,
      isEncrypted
        ? 'is encrypted with a passphrase, which is not supported: give an unencrypted key that only this user can read'
        : 'holds no private key in PEM form (-----BEGIN PRIVATE KEY-----)',
      error,
    );
  }
}

function requireValidity(file: NamedFile, certificate: X509Certificate, nowMs: number): void {
  const fromMs = Date.parse(certificate.validFrom);
  const toMs = expiryOf(certificate);
  const name = certificate.subject.replaceAll('\n', ', ');
  if (toMs < nowMs) {
    throw invalidFile(
      file,
      `has expired: ${name} was valid until ${new Date(toMs).toISOString()}. Put a renewed certificate in its place`,
    );
  }
  if (fromMs > nowMs) {
    throw invalidFile(
      file,
      `is not valid yet: ${name} is valid from ${new Date(fromMs).toISOString()}. Is the clock of this machine right?`,
    );
  }
}
