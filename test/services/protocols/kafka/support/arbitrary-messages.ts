/** Every table of a Kafka message, and random messages made from them. */
import { readdirSync } from 'node:fs';
import path from 'node:path';
import fc from 'fast-check';
import { wireEncodingOf, int16, int32, int8 } from '../../../../../src/services/protocols/kafka/wire/schema.js';
import { requestFrame } from './kafka-client.js';
import type { AnyApi, WireEncoding, KafkaField } from '../../../../../src/services/protocols/kafka/wire/schema.js';

const folder = path.join(import.meta.dirname, '../../../../../src/services/protocols/kafka');
const files = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((name) => name.includes('messages'));
const modules = await Promise.all(
  files.map((name) => import(path.join(folder, name)) as Promise<Record<string, unknown>>),
);

export const allApis: readonly AnyApi[] = modules
  .flatMap((module) => Object.values(module))
  .filter((value): value is AnyApi => typeof value === 'object' && value !== null && 'versions' in value);

export const versionsOf = ({ versions: [min, max] }: AnyApi): number[] =>
  Array.from({ length: max - min + 1 }, (_, index) => min + index);

/** As it is decoded: fields that the version lacks have their defaults. */
export function arbitraryValue(field: KafkaField, encoding: WireEncoding): fc.Arbitrary<unknown> {
  if (!field.isIn(encoding)) return fc.constant(field.options.default);
  const value = arbitraryOfType(field, encoding);
  return encoding.version >= field.options.nullableFrom ? fc.option(value) : value;
}

function arbitraryOfType({ type }: KafkaField, encoding: WireEncoding): fc.Arbitrary<unknown> {
  if (type.element) return fc.array(arbitraryValue(type.element, encoding), { maxLength: 2 });
  if (type.table) {
    const fields = Object.entries(type.table).map(([name, field]) => [name, arbitraryValue(field, encoding)] as const);
    return fc.record(Object.fromEntries(fields), { noNullPrototype: true });
  }
  if (type.kind === 'bool') return fc.boolean();
  if (type.kind === 'bytes') return fc.uint8Array().map((bytes) => Buffer.from(bytes));
  if (type.kind === 'uuid')
    return fc.uint8Array({ minLength: 16, maxLength: 16 }).map((bytes) => Buffer.from(bytes).toString('hex'));
  // Likely names and small numbers get a request past its first checks.
  if (type.kind === 'string') return fc.oneof(fc.constantFrom('web', 'other'), fc.string({ unit: 'binary' }));
  const bits = [7, 15, 31][[int8, int16, int32].findIndex((integer) => integer.type === type)];
  const any = bits === undefined ? fc.maxSafeInteger() : fc.integer({ min: -(2 ** bits), max: 2 ** bits - 1 });
  return fc.oneof(fc.integer({ min: -2, max: 2 }), any);
}

/** A request of any API and version, in which up to `changesMax` bytes behind the size are changed. */
export function arbitraryRequest(changesMax: number): fc.Arbitrary<{ api: AnyApi; frame: Buffer }> {
  const changes = fc.array(fc.tuple(fc.nat(), fc.oneof(fc.constantFrom(0, 0x7f, 0x80, 0xff), fc.nat(255))), {
    maxLength: changesMax,
  });
  const requestsOf = (api: AnyApi, version: number) =>
    fc.tuple(arbitraryValue(api.request, wireEncodingOf(api, version)), changes).map(([request, changed]) => {
      const frame = requestFrame(api, request, { version });
      for (const [at, byte] of changed) frame[4 + (at % (frame.length - 4))] = byte;
      return { api, frame };
    });
  return fc.oneof(...allApis.flatMap((api) => versionsOf(api).map((version) => requestsOf(api, version))));
}
