import { expect, test } from 'vitest';
import { ProtobufError } from '../../../src/lib/base/protobuf.js';
import { methods } from '../../../src/lib/proto/methods.js';

test.each([
  ['DeleteStream', { name: 's', expectedEpoch: null }, 'request.expectedEpoch cannot be null'],
  ['UpdateStream', { name: 's', expectedFencingToken: null }, 'request.expectedFencingToken cannot be null'],
  ['UpdateStream', { name: 's', retentionBytes: '' }, 'request.retentionBytes cannot be of type string'],
  ['CreateStream', { name: 's', config: { retentionAgeMs: null } }, 'request.config.retentionAgeMs cannot be null'],
  ['SetClusterSetting', { name: 'moves-max', value: null }, 'request.value cannot be null'],
  ['Trim', { partition: null }, 'request.partition cannot be null'],
] as const)('%s of %j is refused, and not sent without the field', (name, request, message) => {
  expect(() => methods[name].request.encode(request as never)).toThrow(new ProtobufError(message));
});

test.each([-1, 0.5, Number.NaN, Infinity, 2 ** 53, 2 ** 64])('%d is refused as a uint64', (expectedEpoch) => {
  expect(() => methods.DeleteStream.request.encode({ expectedEpoch })).toThrow(ProtobufError);
});

test('a null flag is off, and fields that are left out or unknown are not sent', () => {
  const { request } = methods.Trim;
  expect(request.encode({ partition: 1, dryRun: null, other: null } as never)).toEqual(Buffer.of(8, 1));
  expect(request.encode({ partition: undefined })).toHaveLength(0);
});
