/** Nodes in this process, with the PostgreSQL listener and some records. */
import { writeFile } from 'node:fs/promises';
import path from 'node:path';
import { RecordSet } from '../../../../../src/lib/proto/generated/logboom/v1/streams.js';
import { TestAuthority } from '../../../../support/certificates.js';
import { startSecuredNode } from '../../../../support/secured-node.js';
import type { SecuredNode } from '../../../../support/secured-node.js';
import { temporaryDirectory } from '../../../../support/temporary-directory.js';

export const tokens = {
  ops: { token: 'ops-secret', grants: [{ streams: '*', rights: ['admin', 'append', 'read'] }] },
  reader: {
    token: 'reader-secret',
    grants: [
      { streams: 'web*', rights: ['read'] },
      { streams: 'audit', rights: ['append'] },
    ],
  },
} as const;

export const webLines = ['GET /a 200', 'GET /b 404', "POST /o'clock 200 é"];

export interface PostgresNode extends SecuredNode {
  readonly url: string;
  readonly createTopic: (name: string) => Promise<void>;
}

/** It has the topics `web` with `webLines`, `web-api`, `web_api` and `audit`. */
export async function startPostgresNode(flags: readonly string[] = []): Promise<PostgresNode> {
  const started = await startSecuredNode(tokens, ['--postgres-enabled', ...flags]);
  const { api, addresses } = started.node;
  const context = { authorization: `Bearer ${tokens.ops.token}` };
  const createTopic = async (name: string): Promise<void> => void (await api.call('CreateTopic', { name }, context));
  await Promise.all(['web', 'web-api', 'web_api', 'audit'].map(createTopic));
  const set = RecordSet.fromPartial({ records: webLines.map((line) => ({ value: Buffer.from(line) })) });
  await api.call('Append', { stream: 'web', batch: { records: Buffer.from(RecordSet.encode(set).finish()) } }, context);
  return { ...started, url: addresses.postgres ?? '', createTopic };
}

/** The flags that give a node a certificate for 127.0.0.1. */
export async function withCertificate(): Promise<{ flags: string[]; authority: TestAuthority; caFile: string }> {
  const directory = await temporaryDirectory();
  const authority = new TestAuthority();
  const files = { ...authority.issue('node', { hosts: ['127.0.0.1'] }), ca: authority.certificate };
  for (const [name, pem] of Object.entries(files)) await writeFile(path.join(directory, name), pem);
  const flags = ['certificate', 'key'].map((name) => `--tls-${name}-file=${path.join(directory, name)}`);
  return { flags, authority, caFile: path.join(directory, 'ca') };
}
