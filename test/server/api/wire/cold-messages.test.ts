import path from 'node:path';
import { Client, credentials } from '@grpc/grpc-js';
import { loadSync, type ServiceDefinition } from '@grpc/proto-loader';
import { expect, onTestFinished, test } from 'vitest';
import { startTestNode } from '../../../support/test-node.js';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { allMethods } from '../../../../src/lib/proto/methods.js';
import { encodeStatus } from '../../../../src/lib/proto/status.js';
import { loadMethod, type MessageDescriptor } from '../../../../src/server/api/wire/descriptors.js';

test('a client that does not fill in defaults gets zeros, false and empty text, as from the first release', async () => {
  const includeDirs = [path.resolve(import.meta.dirname, '../../../../proto')];
  const definition = loadSync(['logboom/v1/streams.proto', 'logboom/v1/cluster.proto'], { includeDirs, longs: Number });
  const { node } = await startTestNode();
  const client = new Client(node.addresses.grpc, credentials.createInsecure());
  onTestFinished(() => client.close());
  const call = (service: string, name: string, request: object): Promise<unknown> => {
    const method = (definition[`logboom.v1.${service}`] as ServiceDefinition)[name]!;
    return new Promise((resolve, reject) => {
      client.makeUnaryRequest(
        method.path,
        method.requestSerialize,
        method.responseDeserialize,
        request,
        (error, answer) => (error ? reject(error) : resolve(answer)),
      );
    });
  };

  expect(await call('ClusterService', 'DescribeCluster', {})).toMatchObject({ nodes: [{ streamCount: 0 }] });
  expect(await call('StreamService', 'ListStreams', {})).toEqual({ nextPageToken: '' });
  expect(await call('StreamService', 'CreateStream', { name: 's' })).toMatchObject({
    stream: { firstSeq: 0, nextSeq: 0, fencingToken: '', config: { retentionBytes: 0 } },
  });
  expect(await call('StreamService', 'GetProducer', { stream: 's', producerId: 'p' })).toMatchObject({
    nextRecordNumber: 0,
    known: false,
  });
});

test('a retry delay below a second has its zero seconds', () => {
  const status = encodeStatus(new LogboomError('NOT_LEADER', 'elsewhere', { retryAfterMs: 100 }));
  // RetryInfo { retry_delay: { seconds: 0, nanos: 100_000_000 } }
  expect(status.toString('hex')).toMatch(/0a0708001080c2d72f$/);
});

test('every method is loaded with all the messages that its request can hold', () => {
  for (const method of allMethods) {
    const { definition, request, messageOf } = loadMethod(method);
    expect(definition.path).toBe(method.path);
    const messages = new Set<MessageDescriptor>([request]);
    for (const message of messages) {
      for (const field of message.field.filter(({ type }) => type === 'TYPE_MESSAGE')) {
        const inner = messageOf(message, field);
        expect(field.typeName.split('.').at(-1)).toBe(inner.name);
        messages.add(inner);
      }
    }
  }
});
