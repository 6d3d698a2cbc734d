import fc from 'fast-check';
import { expect, test } from 'vitest';
import { loadProcessor } from '../../../../src/collect/agent/processing/load-processor.js';
import type { Parsing } from '../../../../src/server/pipelines/check-parsing.js';
import { rounds } from '../../../support/rounds.js';
import { Collected, defaults, linesOf, processed, push } from './support.js';

const csv: Parsing = { parser: { type: 'csv' } };
const named: Parsing = { parser: { type: 'csv', columns: ['id', 'text'] } };
const marked = (text: string): object => ({ parse_error: expect.stringContaining(text) as string });

test('reads back what a writer of CSV wrote, with any delimiter', async () => {
  const cell = fc.string({ unit: fc.constantFrom(...'aé1 ,;\t|"\n'), maxLength: 6 });
  const rows = fc.array(fc.tuple(cell, cell), { maxLength: 5 });
  const property = fc.asyncProperty(
    rows,
    fc.constantFrom(...',;\t|'),
    fc.boolean(),
    async (cells, delimiter, isWindows) => {
      const quoted = (text: string): string =>
        /["\n]/.test(text) || text.includes(delimiter) ? `"${text.replaceAll('"', '""')}"` : text;
      const lines = cells.map((row, index) => [`${index}`, ...row].map(quoted).join(delimiter));
      const content = [['n', 'a', 'b'].join(delimiter), ...lines].join('\n');
      expect(await processed(csv, isWindows ? `\ufeff${content.replaceAll('\n', '\r\n')}` : content)).toMatchObject({
        texts: lines,
        fields: cells.map(([a, b], index) => ({ n: `${index}`, a, b })),
        losses: [],
      });
    },
  );
  await fc.assert(property, { numRuns: rounds(60, 2000) });
});

test.each([
  [
    'a new header after a rotation',
    ['a,b\n1,2', 'b;c;a\n3;4;5'],
    [
      { a: '1', b: '2' },
      { b: '3', c: '4', a: '5' },
    ],
  ],
  [
    'no header after a rotation',
    ['a,b\n1,2', '3,x\ny,z'],
    [
      { a: '1', b: '2' },
      { a: '3', b: 'x' },
      { a: 'y', b: 'z' },
    ],
  ],
  ['a header that may be a row', ['a,b', 'c,d\n1,2'], [marked('may be a row'), { c: '1', d: '2' }]],
  ['a file without a header', ['1,2\n3,4'], [marked('name the columns'), { 1: '3', 2: '4' }]],
  [
    'a repeated header',
    ['a,b\n1,2\na,b\n3,4'],
    [
      { a: '1', b: '2' },
      { a: '3', b: '4' },
    ],
  ],
  [
    'lines above the header',
    ['\nsep=;\n# by the shop\nOrders;\n;\na;b\n1;2'],
    [{}, {}, {}, {}, {}, {}, { a: '1', b: '2' }],
  ],
  ['a space behind each delimiter', ['a, b\n1, x y'], [{ a: '1', b: 'x y' }]],
  [
    'a delimiter at the end',
    ['a,b,\n1,,\n1,2,3'],
    [
      { a: '1', b: '' },
      { a: '1', b: '2', column_3: '3' },
    ],
  ],
  ['one column', ['name\nx\ny'], [{}, { name: 'x' }, { name: 'y' }]],
  ['missing and repeated names', [' a ,,a\n1,2,3,,'], [{ a: '1', column_2: '2', a_3: '3' }]],
  ['quotes inside and spaces around', ['a,b\n5" disk, "x,y" '], [{ a: '5" disk', b: 'x,y' }]],
  [
    'rows that do not fit',
    ['a,b\n1\n1,2,3\n"1"2,3\n4,5'],
    [marked('1 cell for 2'), marked('3 cells'), marked('closing quote'), { a: '4', b: '5' }],
  ],
  ['a quote that its file never closes', ['a,b\n1,"x\ny', 'a,b\n2,z'], [marked('not closed'), { a: '2', b: 'z' }]],
])('%s', async (_, files, fields) => {
  expect((await processed(csv, files)).fields).toEqual(fields);
});

test('named columns need no header, and pass over one that repeats them', async () => {
  expect((await processed(named, ['1;a,b,c\n2;b', 'ID,Text\n3,c'])).fields).toEqual([
    { id: '1', text: 'a,b,c' },
    { id: '2', text: 'b' },
    { id: '3', text: 'c' },
  ]);
  expect((await processed({ parser: { type: 'csv', delimiter: ' ' } }, 'a b,c\n"1 2" 3')).fields).toEqual([
    { a: '1 2', 'b,c': '3' },
  ]);
});

test('reading that begins in the middle of a file takes no row for the header', async () => {
  const processor = (await loadProcessor(csv))(defaults);
  const lines = linesOf('Orders\na,b\nx,y\nz,w');
  const out = new Collected();
  push(processor, lines[2]!, out);
  expect(processor.needsHeader).toBe(true);
  processor.readHeader(lines);
  push(processor, lines[3]!, out);
  expect([out.fields, processor.needsHeader]).toEqual([[marked('header was not read'), { a: 'z', b: 'w' }], false]);
});

test('a header is not read again over an open row, which would lose it', async () => {
  const processor = (await loadProcessor(csv))(defaults);
  push(processor, linesOf('1,"x')[0]!, new Collected());
  expect(processor.needsHeader).toBe(false);
});
