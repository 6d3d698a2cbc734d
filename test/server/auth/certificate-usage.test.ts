/** A node says when the extended key usage of its certificate forbids what it uses it for, and starts all the same. */
import { writeFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { NodeSecurity } from '../../../src/server/auth/node-security.js';
import { noLogger, type Logger } from '../../../src/lib/base/ports/logger.js';
import { noMetrics } from '../../../src/lib/base/ports/metrics.js';
import { loadConfiguration } from '../../../src/server/config/index.js';
import { nodeEnvironmentParts } from '../../../src/lib/platform/node-environment.js';
import { TestAuthority, type CertificateOptions } from '../../support/certificates.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { startTestNode } from '../../support/test-node.js';

type Usages = CertificateOptions['usages'];

const ours = new TestAuthority('ours');
const links = (directory: string): string[] => [
  `--cluster-link-certificate-file=${directory}/node.pem`,
  `--cluster-link-key-file=${directory}/node.key`,
  `--cluster-link-ca-file=${directory}/ca.pem`,
];
const grpc = (directory: string): string[] => [
  `--tls-certificate-file=${directory}/node.pem`,
  `--tls-key-file=${directory}/node.key`,
];
const mutual = (directory: string): string[] => [...grpc(directory), `--tls-client-ca-file=${directory}/ca.pem`];
const listed = (flags: typeof grpc) => (directory: string) => [...flags(directory), '--cluster-join=127.0.0.1:1'];

function issue(directory: string, usages: Usages, authority = ours): void {
  const { certificate, key } = authority.issue('node', { hosts: ['127.0.0.1'], ...(usages && { usages }) });
  writeFileSync(`${directory}/node.pem`, certificate);
  writeFileSync(`${directory}/node.key`, key);
  writeFileSync(`${directory}/ca.pem`, authority.certificate);
}

async function problemsOf(flags: string[]): Promise<NodeSecurity['certificateProblems']> {
  const environment = { ...nodeEnvironmentParts, logger: noLogger, metrics: noMetrics };
  const security = await NodeSecurity.open(environment, loadConfiguration({ flags }).configuration);
  onTestFinished(() => security.stop());
  return security.certificateProblems;
}

test.each<[string, Usages, string[], typeof grpc]>([
  ['peers', undefined, [], links],
  ['peers', ['serverAuth', 'clientAuth'], [], links],
  ['peers', ['serverAuth'], ['clientAuth'], links],
  ['peers', ['clientAuth'], ['serverAuth'], links],
  ['peers', ['any'], ['serverAuth,clientAuth'], links],
  ['gRPC', ['clientAuth'], ['serverAuth'], grpc],
  ['gRPC in a cluster', ['serverAuth'], [], listed(grpc)],
  ['mutual TLS on a single node', ['serverAuth'], [], mutual],
  ['mutual TLS in a cluster', ['serverAuth'], ['clientAuth'], listed(mutual)],
])('for %s, a certificate with %j lacks %j', async (_use, usages, missing, flags) => {
  const directory = await temporaryDirectory();
  issue(directory, usages);
  expect((await problemsOf(flags(directory))).map(({ details }) => details['missing'])).toEqual(missing);
});

test('a CA that lacks the usage is named, because it restricts what it has signed', async () => {
  const directory = await temporaryDirectory();
  issue(directory, undefined, new TestAuthority('for servers', { usages: ['serverAuth'] }));
  const [problem] = await problemsOf(links(directory));
  expect(problem?.message).toMatch(/its CA CN=for servers lacks the extended key usage clientAuth/);
});

test('log and status tell of it at the start and after a renewal, until it is mended', async () => {
  const directory = await temporaryDirectory();
  issue(directory, ['serverAuth']);
  const warnings: unknown[] = [];
  const logger: Logger = {
    ...noLogger,
    warn: (message, fields) => void (message.includes('key usage') && warnings.push(fields?.['detail'])),
    child: () => logger,
  };
  const { node } = await startTestNode({ flags: links(directory), start: { logger } });
  const findings = async (): Promise<unknown[]> =>
    (await node.api.call('Diagnose', {}, {})).findings.filter(({ code }) => code === 'CERTIFICATE_USAGE_MISSING');
  const details = { setting: 'cluster.linkCertificateFile', file: `${directory}/node.pem`, missing: 'clientAuth' };
  expect(await findings()).toMatchObject([{ severity: 'note', nodes: [1], details }]);

  issue(directory, ['serverAuth', 'clientAuth']);
  await expect.poll(findings).toEqual([]);
  issue(directory, ['clientAuth']);
  await expect.poll(findings).toMatchObject([{ details: { missing: 'serverAuth' } }]);
  expect(warnings).toEqual([
    expect.stringMatching(/node\.pem lacks the extended key usage clientAuth, so other nodes/),
    expect.stringMatching(/node\.pem lacks the extended key usage serverAuth, so other nodes/),
  ]);
});
