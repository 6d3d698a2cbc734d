/** The files and settings of nodes with TLS, mutual TLS on links, and tokens. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import type { TestAuthority } from '../../support/certificates.js';
import { tokensFileOf, type TestTokens } from '../../support/secured-node.js';
import type { ClusterHosts } from '../support/cluster-hosts.js';
import type { Settings } from '../support/server-process.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

export interface Security {
  readonly caFile: string;
  readonly settings: { readonly tls: Settings; readonly security: Settings };
  /** Of the section `cluster`. */
  readonly links: Settings;
  /** Puts another file beside these, and answers its path. */
  readonly write: (name: string, content: string) => string;
}

/** All nodes share one certificate, for loopback and these names. */
export function securityOf(authority: TestAuthority, tokens: TestTokens, names: readonly string[] = []): Security {
  const directory = temporaryDirectory();
  const write = (name: string, content: string): string => {
    const file = path.join(directory, name);
    writeFileSync(file, content);
    return file;
  };
  const issued = authority.issue('node', { hosts: ['127.0.0.1', 'localhost', ...names] });
  const [certificateFile, keyFile] = [write('node.pem', issued.certificate), write('node.key', issued.key)];
  const caFile = write('ca.pem', authority.certificate);
  return {
    caFile,
    settings: {
      tls: { certificateFile, keyFile, nodeCaFile: caFile },
      security: { tokensFile: write('tokens.json', tokensFileOf(tokens)) },
    },
    links: { linkCertificateFile: certificateFile, linkKeyFile: keyFile, linkCaFile: caFile },
    write,
  };
}

export function secureLinks({ hosts }: ClusterHosts, links: Settings): void {
  for (const host of hosts)
    host.settings = { ...host.settings, cluster: { ...(host.settings['cluster'] as object), ...links } };
}
