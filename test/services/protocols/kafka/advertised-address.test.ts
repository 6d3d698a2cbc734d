/** A node stops advertising an address that leads to another cluster, and keeps every other one. */
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { createServer, type AddressInfo } from 'node:net';
import path from 'node:path';
import { connect as connectTls } from 'node:tls';
import { expect, onTestFinished, test } from 'vitest';
import { noLogger, type Logger } from '../../../../src/lib/base/ports/logger.js';
import { AddressCheck } from '../../../../src/services/protocols/kafka/cluster/address-check.js';
import {
  digestOf,
  probeCluster,
  refusesCertificate,
} from '../../../../src/services/protocols/kafka/cluster/address-probe.js';
import { metadata } from '../../../../src/services/protocols/kafka/cluster/messages.js';
import { apiVersions } from '../../../../src/services/protocols/kafka/server/messages.js';
import { readRequestFrame, responseFrame } from '../../../../src/services/protocols/kafka/wire/frames.js';
import { TcpProxy } from '../../../integration/support/tcp-proxy.js';
import { TestAuthority } from '../../../support/certificates.js';
import { ManualClock } from '../../../support/manual-clock.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { KafkaClient } from './support/kafka-client.js';
import { startKafkaNode, startSecuredKafkaNode } from './support/kafka-node.js';

const portOf = (address: string | undefined): number => Number(address?.split(':')[1]);

function errorLog(): { logger: Logger; causes: unknown[] } {
  const causes: unknown[] = [];
  const logger: Logger = {
    ...noLogger,
    error: (_, fields) => void causes.push(fields?.['cause']),
    child: () => logger,
  };
  return { logger, causes };
}

test('an address of another cluster is given to no client, until it leads to this one', async () => {
  const other = await startSecuredKafkaNode({ ops: { token: 'ops-secret' } });
  const proxy = await TcpProxy.start(portOf(other.node.addresses.kafka));
  const { logger, causes } = errorLog();
  const { node, connect } = await startKafkaNode([`--kafka-advertised-address=${proxy.address}`], undefined, {
    logger,
  });
  const brokers = async (): Promise<unknown> => (await (await connect()).call(metadata, { topics: [] })).brokers;
  await expect.poll(() => causes).toEqual([expect.stringContaining(`${proxy.address} leads to another cluster`)]);
  await expect(brokers()).rejects.toThrow('closed');
  expect(await (await connect()).call(apiVersions, { clientSoftwareName: 'kcat' })).toMatchObject({
    clusterDigest: '',
  });

  proxy.target = portOf(node.addresses.kafka);
  await expect.poll(brokers).toMatchObject([{ port: portOf(proxy.address) }]);
  expect(causes).toHaveLength(1);
});

test('an address that the node cannot reach is advertised', async () => {
  const server = createServer((socket) => socket.destroy());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  const { connect } = await startKafkaNode([`--kafka-advertised-address=127.0.0.1:${port}`]);
  expect((await (await connect()).call(metadata, { topics: [] })).brokers).toMatchObject([{ port }]);
});

test('a listener with TLS names its cluster, whatever its CA, and also if it demands a certificate', async () => {
  const directory = await temporaryDirectory();
  const authority = new TestAuthority();
  const { certificate: cert, key } = authority.issue('node', { hosts: ['127.0.0.1'] });
  const files = Object.entries({ certificate: cert, key, 'client-ca': authority.certificate });
  for (const [name, content] of files) await writeFile(path.join(directory, name), content);
  const { node } = await startKafkaNode(files.map(([name]) => `--tls-${name}-file=${path.join(directory, name)}`));
  const broker = { id: 1, host: '127.0.0.1', port: portOf(node.addresses.kafka) };
  const client = new KafkaClient(
    connectTls({ host: broker.host, port: broker.port, cert, key, ca: authority.certificate }),
  );
  const { clusterId } = await client.call(metadata, { topics: [] });
  const { signal } = new AbortController();
  expect(await probeCluster(broker, { cert, key }, signal)).toBe(digestOf(clusterId ?? ''));
  expect(await probeCluster(broker, undefined, signal)).toBeUndefined();
  const stranger = new TestAuthority().issue('node', { hosts: ['127.0.0.1'] });
  const refused = { cert: stranger.certificate, key: stranger.key, requestCert: true };
  expect(await probeCluster(broker, refused, signal)).toBe(refusesCertificate);
});

test('Kafka and earlier releases name their cluster in Metadata', async () => {
  const server = createServer((socket) =>
    socket
      .on('error', () => {})
      .on('data', (bytes: Buffer) => {
        const frame = readRequestFrame(bytes.subarray(4));
        const response =
          frame.key === metadata.key
            ? responseFrame(metadata, frame, { clusterId: 'kafka' })
            : responseFrame(apiVersions, frame, {});
        for (const piece of response) socket.write(piece);
      }),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const broker = { id: 1, host: '127.0.0.1', port: (server.address() as AddressInfo).port };
  expect(await probeCluster(broker, undefined, new AbortController().signal)).toBe(digestOf('kafka'));
});

test('silence changes no verdict, and clients wait only once for an address that is slow or drops packets', async () => {
  const clock = new ManualClock();
  const verdicts: boolean[] = [];
  let answer = Promise.resolve<string | undefined>(undefined);
  const check = new AddressCheck({
    clock,
    clusterId: () => 'own',
    probe: () => answer,
    onVerdict: (isForeign) => verdicts.push(isForeign),
  });
  onTestFinished(() => check.stop());
  for (const cluster of [undefined, '', 'other', undefined, '', 'own']) {
    answer = Promise.resolve(cluster === undefined ? undefined : digestOf(cluster));
    await check.refresh();
    await clock.advance(1000);
  }
  expect(verdicts.splice(0)).toEqual([false, false, true, true, true, false]);

  answer = new Promise((resolve) => clock.setTimer(2000, () => resolve(undefined)));
  await Promise.all([check.refresh(), clock.advance(3000)]);
  answer = new Promise(() => {});
  await clock.advance(1000);
  await check.refresh();
  await clock.advance(4000);
  await check.refresh();
  expect(verdicts).toEqual([false, false]);
});

test("a listener that refuses the node's certificate is probed once, and its address is advertised", async () => {
  const clock = new ManualClock();
  const verdicts: boolean[] = [];
  const check = new AddressCheck({
    clock,
    clusterId: () => 'own',
    probe: () => Promise.resolve(refusesCertificate),
    onVerdict: (isForeign) => verdicts.push(isForeign),
  });
  check.run();
  await clock.advance(60_000);
  await check.refresh();
  expect(verdicts).toEqual([false]);
});
