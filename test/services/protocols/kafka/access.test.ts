/** TLS, SASL and rights on the Kafka listener, and what random requests do to a node. */
import { writeFile } from 'node:fs/promises';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect as connectTls } from 'node:tls';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { loadConfiguration } from '../../../../src/server/config/index.js';
import * as messages from '../../../../src/services/protocols/kafka/cluster/messages.js';
import {
  apiVersions,
  saslAuthenticate,
  saslHandshake,
} from '../../../../src/services/protocols/kafka/server/messages.js';
import { ErrorCode } from '../../../../src/services/protocols/kafka/wire/error-codes.js';
import { TestAuthority } from '../../../support/certificates.js';
import { rounds } from '../../../support/rounds.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { startTestNode } from '../../../support/test-node.js';
import { allApis, arbitraryRequest } from './support/arbitrary-messages.js';
import { KafkaClient } from './support/kafka-client.js';
import { startKafkaNode, startSecuredKafkaNode } from './support/kafka-node.js';

const { createPartitions, createTopics, deleteTopics, describeConfigs, metadata } = messages;

const tokens = {
  ops: { token: 'ops-secret', grants: [{ streams: '*', rights: ['admin'] }] },
  reader: { token: 'reader-secret', grants: [{ streams: 'web*', rights: ['read'] }] },
  writer: { token: 'writer-secret', grants: [{ streams: 'web*', rights: ['append'] }] },
} as const;

const codesOf = (results: readonly { errorCode: number }[]): number[] => results.map(({ errorCode }) => errorCode);

function withSize(text: string): Buffer {
  return Buffer.concat([Buffer.of(0, 0, 0, text.length), Buffer.from(text)]);
}

test('the listener is off by default, and needs TLS and tokens beyond loopback', () => {
  const load = (...flags: string[]) => loadConfiguration({ flags }).configuration;
  const exposed = ['--kafka-enabled', '--kafka-host=0.0.0.0'];
  const tls = ['--tls-certificate-file=c', '--tls-key-file=k'];
  expect(load().kafka.enabled).toBe(false);
  expect(() => load(...exposed)).toThrow('without tls.certificateFile and security.tokensFile');
  expect(() => load(...exposed, ...tls)).toThrow('without security.tokensFile');
  expect(() => load(...exposed, '--security-tokens-file=t')).toThrow('without tls.certificateFile');
  expect(() => load(...exposed, ...tls, '--security-tokens-file=t')).not.toThrow();
  expect(() => load(...exposed, '--security-allow-insecure-listen=kafka')).not.toThrow();
  expect(() => load('--kafka-enabled', '--http-port=7404')).toThrow('httpPort and kafka.port are both 7404');
  expect(() => load('--kafka-advertised-address=logs')).toThrow('not HOST:PORT');
});

test('only a valid token admits a client, with either version of the handshake, and until it is withdrawn', async () => {
  const { connect, setTokens, metrics } = await startSecuredKafkaNode(tokens);
  const anonymous = await connect();
  expect(await anonymous.call(apiVersions, {})).toMatchObject({ errorCode: 0 });
  const early = await anonymous.call(saslAuthenticate, { authBytes: Buffer.from('\0\0ops-secret') });
  expect(early.errorCode).toBe(ErrorCode.illegalSaslState);
  await expect(anonymous.call(metadata, {})).rejects.toThrow('closed');

  await expect((await connect()).call(apiVersions, { clientSoftwareName: 'x'.repeat(20_000) })).rejects.toThrow(
    'closed',
  );

  const scram = await connect();
  expect(await scram.call(saslHandshake, { mechanism: 'SCRAM-SHA-256' })).toEqual({
    errorCode: ErrorCode.unsupportedSaslMechanism,
    mechanisms: ['PLAIN'],
  });
  await scram.closed;

  for (const [password, text] of [
    ['guess', 'does not know the token'],
    ['', 'must be a token'],
  ] as const) {
    const client = await connect();
    expect(await client.authenticate(password)).toMatchObject({
      errorCode: ErrorCode.saslAuthenticationFailed,
      errorMessage: expect.stringContaining(text) as string,
    });
    await client.closed;
  }

  const sendBare = async (token: string): Promise<KafkaClient> => {
    const client = await connect();
    await client.call(saslHandshake, { mechanism: 'PLAIN' }, 0);
    client.socket.write(withSize(`\0user\0${token}`));
    return client;
  };
  await expect((await sendBare('guess')).nextFrame()).rejects.toThrow('closed');
  const old = await sendBare('reader-secret');
  expect(await old.nextFrame()).toHaveLength(0);
  expect((await old.call(metadata, {})).brokers).toHaveLength(1);

  const ops = await connect('ops-secret');
  expect((await ops.authenticate('reader-secret')).errorCode).toBe(ErrorCode.illegalSaslState);
  await setTokens({ ops: tokens.ops });
  await old.closed;
  expect((await ops.call(metadata, {})).brokers).toHaveLength(1);
  const page = await metrics();
  expect(page).toContain('logboom_kafka_errors_total{api="SaslAuthenticate",code="58"} 2');
  expect(page).toContain('logboom_kafka_request_duration_seconds_count{api="Metadata"} 2');
  expect(page).toContain('logboom_ingest_refused_requests_total{protocol="kafka",reason="REQUEST_TOO_LARGE"} 1');
});

test('a client sees and changes only the topics that its token allows', async () => {
  const { connect } = await startSecuredKafkaNode(tokens);
  const ops = await connect('ops-secret');
  expect(codesOf((await ops.call(createTopics, { topics: [{ name: 'web' }, { name: 'payroll' }] })).topics)).toEqual([
    0, 0,
  ]);
  for (const token of ['reader-secret', 'writer-secret']) {
    const client = await connect(token);
    expect((await client.call(metadata, { topics: null })).topics).toMatchObject([{ name: 'web' }]);
    const names = ['web', 'web-new', 'payroll', 'missing'];
    const topics = names.map((name) => ({ name, count: 2 }));
    expect(codesOf((await client.call(metadata, { topics })).topics)).toEqual([0, 3, 29, 29]);
    const resources = names.map((resourceName) => ({ resourceType: 2, resourceName }));
    expect(codesOf((await client.call(describeConfigs, { resources })).results)).toEqual([0, 3, 29, 29]);
    const denied = [29, 29, 29, 29];
    for (const validateOnly of [true, false]) {
      expect(codesOf((await client.call(createTopics, { topics, validateOnly })).topics)).toEqual(denied);
      expect(codesOf((await client.call(createPartitions, { topics, validateOnly })).results)).toEqual(denied);
    }
    expect(codesOf((await client.call(deleteTopics, { topicNames: names }, 5)).responses)).toEqual(denied);
  }
  expect((await ops.call(metadata, { topics: null })).topics).toMatchObject([{ name: 'payroll' }, { name: 'web' }]);
});

test('with a certificate the listener speaks TLS only; without tokens any password will do', async () => {
  const directory = await temporaryDirectory();
  const authority = new TestAuthority();
  const { certificate, key } = authority.issue('node', { hosts: ['127.0.0.1'] });
  await writeFile(path.join(directory, 'certificate'), certificate);
  await writeFile(path.join(directory, 'key'), key);
  const { node, connect } = await startKafkaNode(
    ['certificate', 'key'].map((name) => `--tls-${name}-file=${path.join(directory, name)}`),
  );
  const port = Number(node.addresses.kafka?.split(':')[1]);
  const client = new KafkaClient(connectTls({ host: '127.0.0.1', port, ca: authority.certificate }));
  expect((await client.authenticate('anything')).errorCode).toBe(0);
  expect((await client.call(metadata, {})).brokers).toMatchObject([{ port }]);
  await expect((await connect()).call(apiVersions, {})).rejects.toThrow('closed');
});

test('random and damaged requests of every API meet no unexpected failure', async () => {
  const unexpected: unknown[] = [];
  const note = (message: string, fields: Record<string, unknown> = {}): void => {
    if ('error' in fields || fields['reason'] === 'INTERNAL') unexpected.push({ message, ...fields });
  };
  const logger = { ...noLogger, warn: note, error: note, child: () => logger };
  const { node, metrics } = await startTestNode({ flags: ['--kafka-enabled'], start: { logger } });
  await node.api.call('CreateTopic', { name: 'web', shards: 2 }, {});
  const bystander = await KafkaClient.connect(node.addresses.kafka);
  const { apiKeys } = await bystander.call(apiVersions, {});
  expect(allApis.map(({ key }) => key)).toEqual(expect.arrayContaining(apiKeys.map(({ apiKey }) => apiKey)));

  const send = async ({ frame }: { frame: Buffer }): Promise<void> => {
    const client = await KafkaClient.connect(node.addresses.kafka);
    client.socket.write(frame);
    // A long poll or a join may not be answered for weeks, so the client gives up.
    await Promise.race([client.nextFrame().catch(() => {}), sleep(100)]);
    client.socket.end();
    await client.closed;
  };
  const property = fc.asyncProperty(fc.array(arbitraryRequest(1), { minLength: 20, maxLength: 20 }), async (batch) => {
    await Promise.all(batch.map(send));
    expect(unexpected).toEqual([]);
  });
  await fc.assert(property, { numRuns: rounds(15, 150), endOnFailure: true });
  expect((await bystander.call(metadata, {})).brokers).toHaveLength(1);
  await expect.poll(metrics).toMatch(/^logboom_kafka_connections 1$/m);
});
