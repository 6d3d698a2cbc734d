import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { createTopics, metadata } from '../../../../src/services/protocols/kafka/cluster/messages.js';
import { apiVersions } from '../../../../src/services/protocols/kafka/server/messages.js';
import { KafkaReader, KafkaWriter } from '../../../../src/services/protocols/kafka/wire/bytes.js';
import { errorCodeOf } from '../../../../src/services/protocols/kafka/wire/error-codes.js';
import {
  readRequestFrame,
  requestLimits,
  responseFrame,
} from '../../../../src/services/protocols/kafka/wire/frames.js';
import {
  array,
  wireEncodingOf,
  int32,
  int64,
  records,
  string,
  struct,
} from '../../../../src/services/protocols/kafka/wire/schema.js';
import { rounds } from '../../../support/rounds.js';
import { allApis, arbitraryRequest, arbitraryValue, versionsOf } from './support/arbitrary-messages.js';
import { readResponse, requestFrame } from './support/kafka-client.js';
import type { WireEncoding, KafkaField } from '../../../../src/services/protocols/kafka/wire/schema.js';

const plain = { version: 0, isFlexible: false };
const flexible = { version: 0, isFlexible: true };

const hex = (text: string): Buffer => Buffer.from(text.replaceAll(/\s/g, ''), 'hex');
const decode = (field: KafkaField, bytes: Buffer, encoding: WireEncoding): unknown =>
  field.read(new KafkaReader(bytes, requestLimits), encoding);

function encode(field: KafkaField, value: unknown, encoding: WireEncoding): Uint8Array[] {
  const writer = new KafkaWriter();
  field.write(writer, value, encoding);
  return writer.finish();
}

test.each(allApis)('$name is decoded as it was encoded, in every version', (api) => {
  for (const version of versionsOf(api)) {
    const encoding = wireEncodingOf(api, version);
    const messages = [arbitraryValue(api.request, encoding), arbitraryValue(api.response, encoding)] as const;
    const property = fc.property(...messages, (request, response) => {
      expect(readRequestFrame(requestFrame(api, request, { version }).subarray(4)).body(api)).toEqual(request);
      const frame = Buffer.concat(responseFrame(api, { version, correlationId: 1 }, response));
      expect(frame.readInt32BE()).toBe(frame.length - 4);
      expect(readResponse(api, version, frame.subarray(4))).toEqual(response);
    });
    fc.assert(property, { numRuns: rounds(8, 80) });
  }
});

describe("bytes written by hand from the protocol's specification", () => {
  test('a flexible request has a plain client id, and its unknown tags are skipped', () => {
    const frame = readRequestFrame(hex('0012 0003 00000007 0002 6964  01 05 02 abcd  04 6c6962  02 31  01 09 00'));
    expect(frame).toMatchObject({ key: 18, version: 3, correlationId: 7, clientId: 'id' });
    expect(frame.body(apiVersions)).toEqual({ clientSoftwareName: 'lib', clientSoftwareVersion: '1' });
  });

  test('the answer to ApiVersions has no tags in its header, although it is flexible', () => {
    const response = { apiKeys: [{ apiKey: 3, minVersion: 0, maxVersion: 9 }] };
    expect(Buffer.concat(responseFrame(apiVersions, { version: 3, correlationId: 7 }, response))).toEqual(
      hex('00000013 00000007  0000  02 0003 0000 0009 00  00000000 00'),
    );
  });

  test.each([
    [
      0,
      '00000001 00000001 0001 68 00001cec  00000001 0000 0001 74  00000001 0000 00000000 00000001 00000001 00000001 00000000',
    ],
    [
      9,
      `00  00000000  02 00000001 02 68 00001cec 00 00  02 63  00000001
       02 0000 02 74 00  02 0000 00000000 00000001 ffffffff 02 00000001 01 01 00  80000000 00  80000000 00`,
    ],
  ])('the answer to Metadata %i', (version, expected) => {
    const response = {
      brokers: [{ nodeId: 1, host: 'h', port: 7404 }],
      clusterId: 'c',
      controllerId: 1,
      topics: [{ name: 't', partitions: [{ leaderId: 1, replicaNodes: [1] }] }],
    };
    expect(Buffer.concat(responseFrame(metadata, { version, correlationId: 7 }, response)).subarray(8)).toEqual(
      hex(expected),
    );
  });

  test('a request of CreateTopics 4', () => {
    const bytes = hex(
      '0013 0004 00000001 ffff  00000001 0001 74 00000003 ffff 00000000 00000001 0001 6b ffff  00007530 01',
    );
    expect(readRequestFrame(bytes).body(createTopics)).toEqual({
      topics: [
        { name: 't', numPartitions: 3, replicationFactor: -1, assignments: [], configs: [{ name: 'k', value: null }] },
      ],
      timeoutMs: 30_000,
      validateOnly: true,
    });
  });

  test('tagged fields are written in order, unless they have their defaults', () => {
    const table = struct({ late: int32.tag(2), early: string.tag(0), usual: int32.tag(1) });
    const value = { late: 1, early: 'a', usual: 0 };
    expect(Buffer.concat(encode(table, value, flexible))).toEqual(hex('02  00 02 0261  02 04 00000001'));
    expect(encode(table, value, plain)).toEqual([]);
  });

  test.each([
    ['ffffffffffffffff', -1],
    ['0000000180000000', 2 ** 32 + 2 ** 31],
    ['001fffffffffffff', Number.MAX_SAFE_INTEGER],
    ['7fffffffffffffff', Number.MAX_SAFE_INTEGER],
    ['8000000000000000', Number.MIN_SAFE_INTEGER],
  ])('the int64 %s is read as %d', (bytes, value) => {
    expect(decode(int64, hex(bytes), plain)).toBe(value);
  });
});

test('records are copied neither when they are written nor when they are read', () => {
  const batch = Buffer.alloc(10_000, 1);
  const pieces = encode(struct({ records, after: int32 }), { records: [batch, Buffer.of(2)], after: 3 }, flexible);
  expect(pieces).toContain(batch);
  const bytes = Buffer.concat(pieces);
  const read = decode(records, bytes, flexible) as Buffer;
  expect([read.buffer === bytes.buffer, read.length, read.at(-1)]).toEqual([true, 10_001, 2]);
});

const repeated = (count: number, bytes: Buffer): Buffer =>
  Buffer.concat([...encode(int32, count, plain), ...Array.from({ length: count }, () => bytes)]);

test.each<[string, KafkaField, Buffer, WireEncoding]>([
  ['is cut short', array(int32), hex('7fffffff 00'), plain],
  ['is -2', string, hex('fffe'), plain],
  ['is null', string, hex('ffff'), plain],
  ['more than five bytes', string, hex('ffffffffff01'), flexible],
  ['does not have its stated 5 bytes', struct({ one: int32.tag(0) }), hex('01 00 05 0000000000'), flexible],
  ['more than 32768 array elements', array(array(int32)), repeated(200, repeated(200, Buffer.alloc(4))), plain],
  ['more than 1048576 bytes of strings', array(string), repeated(70, Buffer.alloc(2 + 0x4040, 0x40)), plain],
])('the decoder refuses with "%s"', (message, field, bytes, encoding) => {
  expect(() => decode(field, bytes, encoding)).toThrow(message);
});

test('a damaged or truncated request is decoded, or refused with a reason', () => {
  const property = fc.property(arbitraryRequest(4), fc.nat(8), ({ api, frame }, cut) => {
    try {
      readRequestFrame(frame.subarray(4, frame.length - cut)).body(api);
    } catch (error) {
      expect(error).toMatchObject({ reason: 'INVALID_ARGUMENT' });
    }
  });
  fc.assert(property, { numRuns: rounds(2000, 20_000) });
});

test.each([
  ['NOT_LEADER', [6, 16, 7]],
  ['LEADERSHIP_LOST', [6, 15, 7]],
  ['QUEUE_FULL', [6, 15, 7]],
  ['SHUTTING_DOWN', [6, 15, 7]],
  ['INTERNAL', [6, 15, 7]],
  ['WORKER_FAILED', [6, 15, 7]],
  ['INVALID_ARGUMENT', [6, 42, 42]],
  ['PERMISSION_DENIED', [29, 30, 29]],
  ['STREAM_NOT_FOUND', [3, 3, 3]],
  ['DATA_CORRUPT', [-1, -1, -1]],
] as const)('%s has the codes %j for a partition, a group and a topic', (reason, codes) => {
  const error = new LogboomError(reason, '');
  expect((['partition', 'group', 'topic'] as const).map((scope) => errorCodeOf(error, scope))).toEqual(codes);
});
