import { describe, expect, test } from 'vitest';
import * as tables from '../../../src/lib/proto/hot-messages.js';
import type { SchemaField } from '../../../src/lib/proto/schema.js';
import { definition } from '../../client/fake-server.js';
import { decodeColdRequest } from '../../../src/server/api/wire/cold-messages.js';
import { ProtobufError } from '../../../src/lib/base/protobuf.js';
import { allMethods, methods } from '../../../src/lib/proto/methods.js';

interface ProtoField {
  readonly name: string;
  readonly number: number;
  readonly label: string;
  readonly type: string;
  readonly proto3Optional?: boolean;
  readonly typeName?: string;
}

const types = new Map<
  string,
  { readonly field: readonly ProtoField[]; readonly nestedType: readonly { name: string }[] }
>();
for (const [name, entry] of Object.entries(definition))
  if ('type' in entry && 'field' in entry.type) types.set(name.replace('logboom.v1.', ''), entry.type as never);

const typeNameOf = (table: string): string => `${table[0]?.toUpperCase()}${table.slice(1)}`;
const camel = (name: string): string => name.replace(/_([a-z])/g, (_, letter: string) => letter.toUpperCase());

describe('tables of messages', () => {
  const names = Object.keys(tables);

  test.each(names)('%s is as proto/ has it', (name) => {
    const proto = types.get(typeNameOf(name));
    expect(proto, `message ${typeNameOf(name)}`).toBeDefined();
    const fields = (tables as unknown as Record<string, { fields: Record<string, SchemaField<unknown>> }>)[name]!
      .fields;
    const described = Object.entries(fields).map(([field, { number, kind, label }]) => ({
      field,
      number,
      kind,
      label,
    }));
    const expected = proto!.field.map((field) => {
      const kind = field.type.replace('TYPE_', '').toLowerCase();
      const isMap =
        field.typeName !== undefined && proto!.nestedType.some((nested) => field.typeName!.endsWith(nested.name));
      const label = isMap ? 'map' : field.label === 'LABEL_REPEATED' ? 'repeated' : 'plain';
      return { field: camel(field.name), number: field.number, kind, label };
    });
    const byNumber = (a: { number: number }, b: { number: number }): number => a.number - b.number;
    const comparable = described.sort(byNumber).map((row) => ({
      ...row,
      label: row.label === 'optional' ? 'plain' : row.label,
      // Records stay bytes: the same on the wire.
      kind: name === 'recordBatch' && row.field === 'records' ? 'message' : row.kind,
    }));
    expect(comparable).toEqual(expected.sort(byNumber));
  });

  test('every method of the API has codecs', () => {
    const services = Object.values(definition).filter((entry) => !('format' in entry));
    const paths = services.flatMap((service) => Object.values(service).map(({ path }: { path: string }) => path));
    expect(allMethods.map(({ path }) => path).sort()).toEqual(paths.sort());
  });

  test('fields whose presence matters track it', () => {
    const { fields } = tables.readRequest;
    expect(fields.fromSeq.label).toBe('optional');
    expect(tables.readRequest.decode(tables.readRequest.encode({ fromSeq: 0 })).fromSeq).toBe(0);
    expect(tables.readRequest.decode(tables.readRequest.encode({})).fromSeq).toBeUndefined();
  });

  test('numbers beyond 2^53 are refused, never rounded', () => {
    const beyond = Buffer.from('08ffffffffffffffffff01', 'hex');
    expect(() => tables.appendResponse.decode(beyond)).toThrow(/beyond 2\^53/);
    expect(() => tables.appendResponse.encode({ firstSeq: 2 ** 53 })).toThrow(ProtobufError);
    expect(() => methods.GetProducer.response.decode(beyond)).toThrow(ProtobufError);
    expect(() => methods.DeleteStream.request.encode({ expectedEpoch: 2 ** 53 })).toThrow(ProtobufError);
    const request = Buffer.from('108080808080808010', 'hex');
    expect(() => decodeColdRequest(methods.DeleteStream, request)).toThrow('expected_epoch is 9007199254740992');
  });
});
