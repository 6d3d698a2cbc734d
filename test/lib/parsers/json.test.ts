import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { JsonFields } from '../../../src/lib/parsers/json-fields.js';
import { JsonError, JsonScanner } from '../../../src/lib/parsers/common/json-scanner.js';
import { rounds } from '../../support/rounds.js';

function build(scanner: JsonScanner): unknown {
  const kind = scanner.peek();
  if (kind === 'array') {
    const items: unknown[] = [];
    for (scanner.enterArray(); scanner.nextItem();) items.push(build(scanner));
    return items;
  }
  if (kind === 'object') {
    const entries: [string, unknown][] = [];
    for (scanner.enterObject(); scanner.nextKey();) entries.push([scanner.text(), build(scanner)]);
    return Object.fromEntries(entries);
  }
  scanner.readValue();
  return kind === 'string' ? scanner.text() : JSON.parse(scanner.text());
}

/** Between bytes that would complete many a broken text, if the scanner looked beyond its range. */
function scan(text: string, nestingMax = 100): unknown {
  const bytes = Buffer.from(`"{${text}1"]}`);
  const scanner = new JsonScanner(nestingMax);
  scanner.reset(bytes, 2, bytes.length - 4);
  const value = build(scanner);
  scanner.finish();
  return value;
}

function fieldsOf(text: string): [string, string][] {
  const fields = new JsonFields(100);
  fields.scanner.reset(Buffer.from(text));
  fields.read();
  return Array.from({ length: fields.count }, (_, index) => [fields.keyText(index), fields.valueText(index)]);
}

const values = fc.jsonValue({ stringUnit: 'binary', maxDepth: 4 });
const escapeAll = (text: string): string =>
  text.replaceAll(/[^\0-~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);

describe('JsonScanner', () => {
  it('reads what JSON.parse reads', () => {
    const property = fc.property(values, fc.constantFrom('', '\t', '\r\n '), fc.boolean(), (value, indent, escaped) => {
      const plain = JSON.stringify(value, null, indent);
      const text = escaped ? escapeAll(plain) : plain;
      expect(JSON.stringify(scan(text))).toBe(JSON.stringify(JSON.parse(text)));
    });
    fc.assert(property, { numRuns: rounds(300, 3000) });
  });

  it('refuses what JSON.parse refuses', () => {
    const pieces = fc.constantFrom('', ...'{}[]",:\\-+.0e1 \n\0\x1f\x7fé'.split(''), '\\u', 'null', 'tru');
    const property = fc.property(fc.json({ maxDepth: 3 }), fc.nat(), fc.nat(2), pieces, (json, where, cut, piece) => {
      const at = where % (json.length + 1);
      const text = json.slice(0, at) + piece + json.slice(at + cut);
      try {
        JSON.parse(text);
      } catch {
        expect(() => scan(text)).toThrow(JsonError);
        return;
      }
      expect(() => scan(text)).not.toThrow();
    });
    fc.assert(property, { numRuns: rounds(1000, 10_000) });
  });

  it('replaces half a surrogate pair and keeps what follows it', () => {
    expect(scan(String.raw`"\ud83dx\ude00\ud83d\u0041\ud83d\ude00\/"`)).toBe('\ufffdx\ufffd\ufffdA😀/');
  });

  it('names the limit of nesting', () => {
    expect(scan('[[[]],[[]]]', 3)).toEqual([[[]], [[]]]);
    expect(() => scan('['.repeat(100_000), 3)).toThrow('limit of 3 levels');
  });
});

describe('JsonFields', () => {
  it('keeps numbers, arrays and repeated keys as they were written', () => {
    expect(fieldsOf('{"n":1.50,"n":"00123","big":12345678901234567890,"a":{"b":[1, "\\n"],"c":{ }}}')).toEqual([
      ['n', '1.50'],
      ['n', '00123'],
      ['big', '12345678901234567890'],
      ['a.b', '[1, "\\n"]'],
      ['a.c', '{ }'],
    ]);
  });

  it('flattens as a walk over the result of JSON.parse does', () => {
    const flatten = (object: object, prefix: string): [string, string][] =>
      Object.entries(object).flatMap(([key, value]: [string, unknown]): [string, string][] =>
        typeof value === 'object' && value !== null && !Array.isArray(value) && Object.keys(value).length > 0
          ? flatten(value, `${prefix}${key}.`)
          : [[prefix + key, typeof value === 'string' ? value : JSON.stringify(value)]],
      );
    const long = fc.string({ unit: 'binary', minLength: 1500, maxLength: 1600 });
    const objects = fc.dictionary(
      fc.string({ unit: 'binary' }),
      fc.oneof({ arbitrary: values, weight: 30 }, { arbitrary: long.map((text) => `\n${text}`), weight: 1 }),
    );
    const property = fc.property(objects, (object) => {
      expect(fieldsOf(JSON.stringify(object))).toEqual(flatten(object, ''));
    });
    fc.assert(property, { numRuns: rounds(100, 1000) });
  });

  it('bounds the fields and the flattened keys of one object', () => {
    expect(fieldsOf(`{${'"a":1,'.repeat(9_999)}"a":1}`)).toHaveLength(10_000);
    expect(() => fieldsOf(`{${'"a":1,'.repeat(10_000)}"a":1}`)).toThrow('limit of 10000');
    expect(() => fieldsOf(`{"${'k'.repeat(100_000)}":{${'"a":1,'.repeat(20)}"a":1}}`)).toThrow('flattened keys');
  });
});
