/** Batches in every encoding that a sender may choose. */
import fc from 'fast-check';
import { Codec } from '../../../../src/lib/base/ports/compressor.js';
import { batchOfBytes } from '../records/batches.js';
import { field, numberField, storedOf } from './support.js';

/** With one more byte than it needs: in its tag, or in the varint behind that. */
function padded(bytes: Buffer, where: 'tag' | 'varint'): Buffer {
  const last = where === 'tag' ? 0 : bytes.findIndex((byte, at) => at > 0 && byte < 0x80);
  if (last >= 5) return bytes;
  return Buffer.concat([bytes.subarray(0, last), Buffer.of(bytes[last]! | 0x80, 0), bytes.subarray(last + 1)]);
}

const attribute = fc
  .tuple(fc.constantFrom('app', 'level', 'k.8', ''), fc.constantFrom('web', 'db', '', 'é'))
  .map(([key, value]) => field(0x1a, Buffer.concat([field(0x0a, Buffer.from(key)), field(0x12, Buffer.from(value))])));
const nanos = fc.oneof(fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n), fc.bigInt(-2_000_000n, 2_000_000n));
const ownField = fc.oneof(
  fc.uint8Array({ maxLength: 200 }).map((value) => field(0x0a, value)),
  fc.constant(field(0x0a, Buffer.from('{"a":1} a=1'))),
  nanos.map((time) => numberField(0x10, time)),
  attribute,
  fc.constant(field(0x4a, Buffer.from('unknown'))),
);

export function contents(isOdd: boolean): fc.Arbitrary<{ content: Buffer; recordCount: number; codec: Codec }> {
  const padding = fc.constantFrom(
    ...(isOdd ? (['tag', 'varint'] as const) : []),
    ...Array<undefined>(30).fill(undefined),
  );
  const record = fc.record({
    fields: fc.array(fc.tuple(ownField, padding), { maxLength: 5 }),
    number: fc.option(fc.tuple(fc.nat(), fc.nat(), padding)),
    setsBefore: fc.array(fc.array(attribute, { maxLength: 2 }), { maxLength: 1 }),
    padding,
    isErased: fc.constantFrom(true, false, false, false),
    after: fc.constantFrom(...(isOdd ? [numberField(0x48, 1n)] : []), ...Array<Buffer>(20).fill(Buffer.alloc(0))),
  });
  const codecs = fc.constantFrom(Codec.none, Codec.zstd, Codec.zstdLabels, Codec.zstdLabels);
  return fc
    .tuple(fc.array(record, { minLength: 1, maxLength: 8 }), codecs, fc.boolean())
    .map(([records, codec, endsWithSet]) => {
      const hasSets = codec === Codec.zstdLabels;
      const maybePadded = (bytes: Buffer, where?: 'tag' | 'varint'): Buffer => (where ? padded(bytes, where) : bytes);
      const parts: Buffer[] = [];
      let sets = 0;
      for (const { fields, number, setsBefore, padding: where, isErased, after } of records) {
        const own = fields.map(([bytes, place]) => maybePadded(bytes, place));
        if (hasSets) sets += setsBefore.map((labels) => parts.push(field(0x12, Buffer.concat(labels)))).length;
        if (hasSets && number)
          own.splice(
            number[1] % (own.length + 1),
            0,
            maybePadded(numberField(0x20, BigInt(number[0] % (sets + 1))), number[2]),
          );
        parts.push(maybePadded(field(0x0a, isErased ? Buffer.of(0x28, 1) : Buffer.concat(own)), where), after);
      }
      if (hasSets && endsWithSet) parts.push(field(0x12, Buffer.alloc(0)));
      return { content: Buffer.concat(parts), recordCount: records.length, codec };
    });
}

const producer = fc.option(
  fc.record(
    { id: fc.constantFrom('', 'agent/é'), epoch: fc.maxSafeNat(), lsn: fc.nat(3), firstRecordNumber: fc.maxSafeNat() },
    { noNullPrototype: true },
  ),
  { nil: undefined },
);
export const batchLists = fc
  .array(fc.tuple(contents(true), producer, fc.nat(2 ** 31 - 1)), { minLength: 1, maxLength: 12 })
  .map((drawn) => {
    let seq = 2 ** 40;
    return drawn.map(([{ content, recordCount, codec }, own, ms]) =>
      storedOf(batchOfBytes((seq += recordCount) - recordCount, recordCount, content, codec), {
        producer: own,
        appendTimeMs: 1000 * ms,
      }),
    );
  });
