import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { freePorts } from '../../../integration/support/free-ports.js';
import { TestAuthority } from '../../../support/certificates.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { startTestNode } from '../../../support/test-node.js';

test('a node without tls.nodeCaFile blames the certificates, and does not call the cluster blocked', async () => {
  const directory = await temporaryDirectory();
  const fileFlag = (name: string, content: string): string => {
    writeFileSync(path.join(directory, name), content);
    return `--tls-${name}-file=${path.join(directory, name)}`;
  };
  const authority = new TestAuthority('cluster');
  const { certificate, key } = authority.issue('node', { hosts: ['127.0.0.1', 'localhost'] });
  const first = await freePorts(9);
  const ports = [first, first + 3, first + 6];
  const listed = ports.map((port, index) => `${index + 1}@127.0.0.1:${port + 2}`);
  const shared = [`--cluster-nodes=${listed.join(',')}`, fileFlag('certificate', certificate), fileFlag('key', key)];
  const trust = fileFlag('node-ca', authority.certificate);
  const [untrusting] = await Promise.all(
    ports.map((port, index) =>
      startTestNode({
        flags: [...shared, `--node-id=${index + 1}`, `--port=${port}`, ...(index === 0 ? [] : [trust])],
      }),
    ),
  );
  const problems = async (): Promise<unknown[]> => {
    const { findings } = await untrusting!.node.api.call('Diagnose', {}, {});
    // The membership is known only if this node happens to lead the metadata.
    return findings.filter(({ severity, code }) => severity !== 'note' && code !== 'MEMBERSHIP_UNKNOWN');
  };
  await expect.poll(problems).toMatchObject(
    [2, 3].map((id) => ({
      code: 'NODE_UNREACHABLE',
      severity: 'degraded',
      nodes: [id],
      details: { failure: 'CERTIFICATE', linked: 'true' },
      action: expect.stringContaining('tls.nodeCaFile') as string,
    })),
  );
});
