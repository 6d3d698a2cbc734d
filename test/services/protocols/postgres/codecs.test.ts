/** The decoders of the PostgreSQL listener, on good, damaged and random input. */
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { parseCommand } from '../../../../src/services/protocols/postgres/commands.js';
import { decodeGreeting, decodeRequest } from '../../../../src/services/protocols/postgres/wire/frontend.js';
import { decodeParameter } from '../../../../src/services/protocols/postgres/wire/parameters.js';
import { PostgresError } from '../../../../src/services/protocols/postgres/wire/sql-state.js';
import { splitAtSemicolons, textOfTokens, tokenizeSql } from '../../../../src/services/sql/catalog/tokens.js';
import { respelled } from '../../../../src/services/sql/dialect/spelling.js';
import { needsTranslation } from '../../../../src/services/sql/dialect/translate.js';
import { numericBinary, timestampText } from '../../../../src/services/sql/postgres/scalars.js';
import { postgresTypes } from '../../../../src/services/sql/postgres/types.js';
import { rounds } from '../../../support/rounds.js';
import { bind, execute, int32, parse, sized, startup } from './support/client.js';

const runs = { numRuns: rounds(1000, 10_000) };
const bytes = fc.uint8Array({ maxLength: 40 }).map((array) => Buffer.from(array));
const text = fc.string({ unit: 'grapheme' }).filter((value) => !value.includes('\0'));

/** `ok`, or the SQLSTATE. Any other exception fails the test. */
function outcomeOf(work: () => unknown): string {
  try {
    work();
    return 'ok';
  } catch (error) {
    if (error instanceof PostgresError) return error.state;
    throw error;
  }
}

const damaged = (whole: fc.Arbitrary<Buffer>) =>
  fc
    .tuple(whole, fc.nat(), fc.nat(4), fc.uint8Array({ maxLength: 4 }))
    .map(([body, at, cut, patch]) =>
      Buffer.concat([body.subarray(0, at % (body.length + 1)), patch, body.subarray((at % (body.length + 1)) + cut)]),
    );

test('Bind is decoded as it was sent, and every shorter form of it is refused', () => {
  fc.assert(
    fc.property(
      text,
      text,
      fc.array(fc.option(bytes), { maxLength: 5 }),
      fc.nat(),
      (portal, statement, values, cut) => {
        const body = bind(portal, statement, values, [1, 0]).subarray(5);
        expect(decodeRequest('B', body)).toMatchObject({ portal, statement, values, resultFormats: [true, false] });
        expect(outcomeOf(() => decodeRequest('B', body.subarray(0, cut % body.length)))).toBe('08P01');
      },
    ),
  );
});

test('damaged and random messages are decoded or refused, and never crash the decoder', () => {
  const samples = [bind('p', 's', ['1', null, int32(1)], [1]), parse('s', 'SELECT $1', [23]), execute('p', 5)];
  const bodies = fc.constantFrom(
    ...samples.map((sample) => sample.subarray(5)),
    startup({ options: '-c a=b' }).subarray(4),
  );
  fc.assert(
    fc.property(fc.constantFrom(...'QPBDCEpSHXd'), fc.oneof(bytes, damaged(bodies)), (type, body) => {
      expect(outcomeOf(() => decodeRequest(type, body))).toMatch(/^(ok|08P01|22021)$/);
      expect(outcomeOf(() => decodeGreeting(body))).toMatch(/^(ok|08P01|22021|0A000)$/);
    }),
    runs,
  );
});

test('damaged and random parameters of every type are decoded or refused', () => {
  const array = Buffer.concat([...[1, 1, 23, 2, 1].map(int32), sized(int32(5)), sized(null)]);
  const samples = fc.constantFrom(
    array,
    numericBinary('-12345.678'),
    Buffer.from('{1,"a\\"b",NULL}'),
    Buffer.alloc(8, 0x7f),
  );
  const oids = fc.constantFrom(0, 705, ...postgresTypes.map(({ oid }) => oid));
  fc.assert(
    fc.property(oids, fc.oneof(bytes, samples, damaged(samples)), fc.boolean(), (oid, value, isBinary) => {
      expect(outcomeOf(() => decodeParameter(oid, value, isBinary, 1))).toMatch(/^(ok|22...|0A000)$/);
    }),
    runs,
  );
});

test.each([
  [1009, '{a b,"c,\\"d", NULL ,"NULL",""}', '["a b","c,\\"d",NULL,"NULL",""]', 'VARCHAR[]'],
  [1007, '{}', '[]', 'INTEGER[]'],
  [1700, '-0.12345', '-0.12345', 'DECIMAL(38,5)'],
  [1700, '1e300', '1e300', 'DOUBLE'],
  [17, '\\x00ff', '\\x00\\xff', 'BLOB'],
  [1082, '2026-01-02 +02', '2026-01-02', 'DATE'],
  [1184, '2026-01-02 +02', '2026-01-02 00:00:00+02', 'TIMESTAMP WITH TIME ZONE'],
  [1082, '2026-01-02', '2026-01-02', 'DATE'],
  [1184, '0044-03-15 12:00:00+01 BC', '0044-03-15 (BC) 12:00:00+01', 'TIMESTAMP WITH TIME ZONE'],
])('the parameter of type %d with the text %s', (oid, given, value, type) => {
  expect(decodeParameter(oid, Buffer.from(given), false, 1)).toEqual({ value, type });
});

test('numerics come back from their binary form, and times are those of Date', () => {
  const decimal = fc.stringMatching(/^-?[1-9]\d{0,18}(\.\d{1,18})?$|^0(\.\d{1,30})?$/);
  fc.assert(
    fc.property(
      decimal,
      fc.date({ min: new Date('0001-01-01'), max: new Date('9999-12-31'), noInvalidDate: true }),
      (number, date) => {
        expect(decodeParameter(1700, numericBinary(number), true, 1).value).toBe(number);
        expect(timestampText(BigInt(date.getTime()) * 1000n, '')).toBe(
          date
            .toISOString()
            .replace('T', ' ')
            .replace(/\.?0{0,3}Z/, ''),
        );
      },
    ),
  );
});

test('a semicolon ends a statement only outside strings, names and comments', () => {
  const statements = [
    "SELECT 'a'';' \"b;\" E'\\';' $x$;$$;$x$ a$1",
    'SELECT /* ; /* ; */ ; */ 1 -- ;\n+ 2',
    "SELECT 'open; end",
  ];
  expect(splitAtSemicolons(tokenizeSql(statements.join(' ;; '))).map(textOfTokens)).toEqual(statements);
});

test('a query of too many tokens is refused', () => {
  expect(tokenizeSql('1,'.repeat(10_000))).toHaveLength(20_000);
  expect(() => tokenizeSql('1,'.repeat(10_001))).toThrow('more than 20000 words and symbols');
});

test('in the dialect of DuckDB, a query that does not use the catalog stays as it is', () => {
  const sql = `SELECT t.version, 'pg_class', x::text AS current_user FROM public.pg_class t -- version()\nWHERE line LIKE 'a\\_' COLLATE nocase`;
  expect(needsTranslation(tokenizeSql(sql), 'duckdb')).toBe(false);
  expect(respelled(tokenizeSql(sql))).toBe(sql);
});

test('any text is cut into tokens without loss, and is rewritten and parsed or refused', () => {
  const words =
    "select with set fetch declare to pg_catalog . pg_class format_type operator collate like ~ :: regclass ( ) , ; $1 $$ ' \" /* */ E' \\ 1";
  const sql = fc.array(fc.oneof({ weight: 9, arbitrary: fc.constantFrom(' ', ' ', ...words.split(' ')) }, text), {
    maxLength: 40,
    size: 'max',
  });
  fc.assert(
    fc.property(sql, fc.constantFrom('', ' '), (parts, separator) => {
      const whole = `${parts.join(separator)}\nx`;
      const tokens = tokenizeSql(whole);
      expect(tokens.map(({ lead, text }) => lead + text).join('')).toBe(whole);
      expect(respelled(tokens)).toMatch(/\S/);
      expect(outcomeOf(() => parseCommand(tokens))).toMatch(/^(ok|42601|0A000)$/);
    }),
    runs,
  );
});
