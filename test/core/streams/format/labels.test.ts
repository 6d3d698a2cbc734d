/** What the server takes as a batch with labels. */
import { describe, expect, test } from 'vitest';
import { ProtobufWriter } from '../../../../src/lib/base/protobuf.js';
import { LabelledRecords } from '../../../../src/lib/records/windows.js';
import { appendCommand, encodeCommand, parseRecordBatch, verifyBatch } from '../../../../src/core/streams/index.js';
import { encodeLabelled, pairFields, verifyLabelled } from '../support/labelled.js';
import type { Pairs } from '../support/labelled.js';
import { TestPartition } from '../support/partition.js';
import { tools } from '../support/records.js';

const fields = (): ProtobufWriter => new ProtobufWriter();
const host = pairFields([['host', 'a']]);
const using = (set: number): ProtobufWriter => fields().string(1, 'x').uint64(4, set);
const many = (count: number): Pairs => Array.from({ length: count }, (_, index) => [`k${index}`, 'v']);
const one = (labels: Pairs, attributes: Pairs = []): Uint8Array => encodeLabelled([{ text: 'x', labels, attributes }]);

describe('a batch with labels', () => {
  test.each<[string, ProtobufWriter, RegExp]>([
    ['a number beyond the sets', fields().message(2, host).message(1, using(2)), /label_set is 2, and 1 label sets/],
    ['a set after its record', fields().message(1, using(1)).message(2, host), /0 label sets come before/],
    ['two numbers', fields().message(2, host).message(1, using(1).uint64(4, 1)), /occurs twice/],
    [
      'a number of 33 bits',
      fields()
        .message(2, host)
        .message(1, using(2 ** 32 + 1)),
      /not a 32-bit varint/,
    ],
    ['a number that is text', fields().message(1, fields().string(4, 'a')), /wire type/],
    ['a set that is a number', fields().uint64(2, 1).message(1, using(0)), /wire type/],
    ['a value in a set', fields().message(2, fields().string(1, 'v')).message(1, using(1)), /Label set 1.*not a label/],
    ['another field', fields().string(3, 'v').message(1, using(0)), /neither a record nor a label set/],
    [
      'a label that is not UTF-8',
      fields()
        .message(2, fields().message(3, fields().bytes(2, Uint8Array.of(0xff))))
        .message(1, using(1)),
      /Label set 1.*UTF-8/,
    ],
  ])('is malformed with %s', async (_name, recordSet, message) => {
    const verifying = verifyLabelled(recordSet.finish(), 1);
    await expect(verifying).rejects.toMatchObject({ reason: 'BATCH_MALFORMED' });
    await expect(verifying).rejects.toThrow(message);
  });

  test('takes what OpenTelemetry senders bring, up to its own limits', async () => {
    const stackTrace: Pairs = [['exception.stacktrace', 'x'.repeat(900_000)]];
    for (const recordSet of [one(many(1024), many(1024)), one([['k', 'v'.repeat(65_535)]], stackTrace)]) {
      await expect(verifyLabelled(recordSet, 1)).resolves.toMatchObject({ codec: 2, recordCount: 1 });
    }
  });

  const padded = fields().message(3, fields().bytes(9, new Uint8Array(70_000)));
  test.each<[string, Uint8Array, string, object]>([
    ['labels', one(many(1025)), 'ATTRIBUTES_TOO_LARGE', { label_set: 1, attributes: 1025, attributes_max: 1024 }],
    ['bytes of labels', one([['k', 'v'.repeat(65_536)]]), 'ATTRIBUTES_TOO_LARGE', { bytes: 65_537, bytes_max: 65_536 }],
    ['unknown fields in labels', fields().message(2, padded).message(1, using(1)).finish(), 'ATTRIBUTES_TOO_LARGE', {}],
    ['attributes', one([], many(1025)), 'ATTRIBUTES_TOO_LARGE', { record: 0, attributes_max: 1024 }],
    ['bytes of a record', one([], [['k', 'v'.repeat(1 << 20)]]), 'RECORD_TOO_LARGE', { record: 0 }],
    ['label sets', Buffer.concat([Buffer.from('1200'.repeat(10_001), 'hex'), one([])]), 'BATCH_TOO_LARGE', {}],
  ])('is refused beyond the limit of %s', async (_name, recordSet, reason, facts) => {
    await expect(verifyLabelled(recordSet, 1)).rejects.toMatchObject({ reason, facts });
  });

  test('is not written below feature level 2', async () => {
    const partition = new TestPartition();
    const batch = await verifyLabelled(one([['host', 'a']]), 1);
    const command = appendCommand(partition.create('s'), batch, {}, partition.limits);
    expect(() => encodeCommand(command, { timeMs: 1, featureLevel: 1 })).toThrow(
      expect.objectContaining({ reason: 'FEATURE_LEVEL_UNSUPPORTED' }),
    );
    expect(partition.run(command)).toMatchObject({ type: 'appended' });
  });

  test('with any byte changed, is refused or can be cut into batches that are valid', async () => {
    const labels: Pairs = [['host', 'ä']];
    const original = encodeLabelled([
      { text: 'a', labels, attributes: [['k', 'v']] },
      { text: 'b', labels: many(2), attributes: [] },
      { text: 'c', labels, attributes: [] },
    ]);
    const reasons = new Set<unknown>();
    for (const at of original.keys()) {
      for (const byte of [0, 1, 2, 3, 0x0a, 0x12, 0x1a, 0x20, 0x80, 0xff]) {
        const changed = original.with(at, byte);
        const reason = await verifyLabelled(changed, 3).then(
          () => 'taken',
          (error: { reason?: string }) => error.reason,
        );
        reasons.add(reason);
        if (reason !== 'taken') continue;
        const records = new LabelledRecords(changed, 3);
        await verifyLabelled(records.labelled(1, 3), 2);
        await verifyLabelled(records.expanded(0, 3), 3);
      }
    }
    expect(reasons).toEqual(new Set(['taken', 'BATCH_MALFORMED']));
  });
});

test('in the other codecs, fields 2 and 4 are unknown fields and come back as they are', async () => {
  const recordSet = fields().uint64(2, 7).message(1, using(9).string(4, 'free'));
  const partition = new TestPartition();
  const batch = await verifyBatch(parseRecordBatch(fields().message(4, recordSet).finish()), tools);
  partition.run(appendCommand(partition.create('s'), batch, {}, partition.limits));
  const request = { start: { type: 'edge' }, direction: 'forward', acceptCodecs: [1, 2] } as const;
  const { slices } = await partition.pages.readPage(partition.store, 's', request);
  expect(slices).toMatchObject([{ codec: 0, payload: recordSet.finish() }]);
});
