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
  ['a file without a header', ['1,2\n3,4'], [marked('name the columns'), marked('name the columns')]],
  [
    'rows that begin with a date',
    ['3/14/2026 6:00:00 AM,ERROR\n3/14/2026 6:00:09 AM,INFO'],
    [marked('no header'), marked('no header')],
  ],
  [
    'rows of words',
    ['left,stopped\nright,started\nleft,stopped'],
    [marked('may be a row'), { left: 'right', stopped: 'started', ...marked('a guess') }, marked('may be a row')],
  ],
  [
    'a first row that lacks its number',
    ['left,n/a\nright,5'],
    [marked('may be a row'), { left: 'right', 'n/a': '5', ...marked('a guess') }],
  ],
  ['usual names above words', ['user,action\nroot,login'], [{ user: 'root', action: 'login' }]],
  ['unusual names above values', ['Zeit;Pumpe\n06:00;links\nZeit;Pumpe'], [{ Zeit: '06:00', Pumpe: 'links' }]],
  ['names of two words', ['first name,last name\nx,y'], [{ 'first name': 'x', 'last name': 'y' }]],
  [
    'numbers for names',
    ['Zeit,200,404\n06:00,1,2', 'Zeit,200,500\n06:01,3,4'],
    [
      marked('may be a row'),
      { Zeit: '06:00', 200: '1', 404: '2' },
      marked('may be a row'),
      { Zeit: '06:01', 200: '3', 500: '4' },
    ],
  ],
  [
    'times for names',
    ['node,00:00,01:00\nweb,1,2'],
    [marked('may be a row'), { node: 'web', '00:00': '1', '01:00': '2' }],
  ],
  ['rows of a word and numbers', ['left,200,404\nright,1,2'], [marked('no header'), marked('no header')]],
  [
    'usual names with a level above a level',
    ['user,error,message\nkernel,warn,hot'],
    [marked('may be a row'), { user: 'kernel', error: 'warn', message: 'hot' }],
  ],
  [
    'a stray line of words',
    ['time,bar\n06:00,1\nlost,retrying\n06:01,2'],
    [
      { time: '06:00', bar: '1' },
      { time: 'lost', bar: 'retrying', ...marked('may have changed') },
      { time: '06:01', bar: '2', ...marked('may have changed') },
    ],
  ],
  [
    'a row of words above numbers, and the same row again',
    ['pump,offline,closed\nvalve,12,200\npump,offline,closed'],
    [marked('may be a row'), { pump: 'valve', offline: '12', closed: '200' }, marked('may be a row')],
  ],
  [
    'a usual name above a word, which proves nothing',
    ['server,down,closed\nproxy,12,200'],
    [marked('may be a row'), { server: 'proxy', down: '12', closed: '200' }],
  ],
  ['letters in place of numbers', ['web,x,y\ndb,1,2'], [marked('may be a row'), { web: 'db', x: '1', y: '2' }]],
  ['a usual name above a number', ['pump,flow,count\nleft,1,2'], [{ pump: 'left', flow: '1', count: '2' }]],
  [
    'numbered columns',
    ['0,1,2\n7,a,b', '0,1,2\n8,c,d'],
    [marked('may be a row'), { 0: '7', 1: 'a', 2: 'b' }, marked('may be a row'), { 0: '8', 1: 'c', 2: 'd' }],
  ],
  ['numbered columns and an index', [',0,1\n0,a,b'], [marked('may be a row'), { column_1: '0', 0: 'a', 1: 'b' }]],
  [
    'a series for names',
    ['400,450,500\n3,1,2'],
    [marked('may be a row'), { 400: '3', 450: '1', 500: '2', ...marked('a guess') }],
  ],
  [
    'a host among addresses',
    ['ip,state\n192.0.2.1,up\nlocalhost,down\n192.0.2.2,up'],
    [
      { ip: '192.0.2.1', state: 'up' },
      { ip: 'localhost', state: 'down' },
      { ip: '192.0.2.2', state: 'up' },
    ],
  ],
  ['a title with a comma', ['Pumps, north\nid,text\n1,x'], [{}, { id: '1', text: 'x' }]],
  ['a title with a date', ['Exported,2026-03-14\n\nid,text\n1,x'], [marked('no header'), {}, { id: '1', text: 'x' }]],
  ['comments', ['# pumps,"all\nid,text\n# paused, again\n#1,x'], [{}, {}, { id: '#1', text: 'x' }]],
  ['a stated delimiter', ['sep=;\nid;x,y,z\n1;2'], [{}, { id: '1', 'x,y,z': '2' }]],
  [
    'a header that changes',
    ['id,text\n1,x\ntext,id\ny,2\nid,text,bar\n3,z,4'],
    [
      { id: '1', text: 'x' },
      { id: '2', text: 'y' },
      { id: '3', text: 'z', bar: '4' },
    ],
  ],
  [
    'words among numbers',
    ['id,text\n1,x\nsum,none\n2,y'],
    [
      { id: '1', text: 'x' },
      { id: 'sum', text: 'none' },
      { id: '2', text: 'y' },
    ],
  ],
  [
    'rows of usual names',
    ['key,value\nhost,a\ntype,file\nsize,3'],
    [
      { key: 'host', value: 'a' },
      { key: 'type', value: 'file' },
      { key: 'size', value: '3' },
    ],
  ],
  [
    'a first row that is like the second',
    ['web-1,down,closed\nweb-2,12,200'],
    [marked('may be a row'), { 'web-1': 'web-2', down: '12', closed: '200' }],
  ],
  [
    'new names above values that have moved',
    ['id,text\n1,x\nOrt,Menge\nUlm,4'],
    [{ id: '1', text: 'x' }, marked('may be a row'), { Ort: 'Ulm', Menge: '4' }],
  ],
  [
    'words that may be new names',
    ['time,bar\n06:00,1\ntime,Grad\n06:01,2\ntime,bar\n06:02,3'],
    [
      { time: '06:00', bar: '1' },
      { time: 'time', bar: 'Grad', ...marked('may have changed') },
      { time: '06:01', bar: '2', ...marked('may have changed') },
      { time: '06:02', bar: '3' },
    ],
  ],
  [
    'new names above words after a rotation',
    ['id,text\n1,x', 'Ort,Art\nUlm,rot'],
    [{ id: '1', text: 'x' }, marked('may be a row'), { Ort: 'Ulm', Art: 'rot', ...marked('a guess') }],
  ],
  [
    'names with digits that change places',
    ['time,2xx,5xx\n06:00,1,2\ntime,5xx,2xx\n06:01,3,4'],
    [
      { time: '06:00', '2xx': '1', '5xx': '2' },
      { time: '06:01', '2xx': '4', '5xx': '3' },
    ],
  ],
  [
    'IIS',
    ['#Software: IIS, 10\n#Fields: c-ip cs(Agent) \n::1 A;B,C\n#Version: 1.0\n#Fields: s-port c-ip\n80 ::1'],
    [{}, {}, { 'c-ip': '::1', 'cs(Agent)': 'A;B,C' }, {}, {}, { 's-port': '80', 'c-ip': '::1' }],
  ],
  ['CloudFront', ['#Fields: c-ip x-edge\n::1\tA B'], [{}, { 'c-ip': '::1', 'x-edge': 'A B' }]],
  [
    'Zeek',
    ['#separator \\x09\n#set_separator\t,\n#fields\tts\turi\n#types\ttime\tstring\n1.5\t"x\n#close\t2026'],
    [{}, {}, {}, {}, { ts: '1.5', uri: '"x' }, {}],
  ],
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

test.each([
  ['time,size,count', '06:00,1,2', 'Stempel,Druck,Menge'],
  ['time,size,count', '06:00,1,2', 'stamp,2xx,5xx'],
  ['time,size,count', '06:00,1,2', 'stamp,error,load'],
  ['id,text', '1,x', 'Nummer,Wort'],
])('below %s and %s, the line %s marks all rows up to the next header', async (header, row, words) => {
  const { fields } = await processed(csv, [header, row, words, row, row, header, row].join('\n'));
  expect(fields.map((each) => 'parse_error' in each)).toEqual([false, true, true, true, false]);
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
  await processor.readHeader([lines]);
  push(processor, lines[3]!, out);
  expect([out.fields, processor.needsHeader]).toEqual([[marked('header was not read'), { a: 'z', b: 'w' }], false]);
});

test('a header is not read again over an open row, which would lose it', async () => {
  const processor = (await loadProcessor(csv))(defaults);
  push(processor, linesOf('1,"x')[0]!, new Collected());
  expect(processor.needsHeader).toBe(false);
});

test.each([
  ['pump,bar\nleft,1\nright,2', 'Ada1wZIFAAAAAAkscHVtcCxiYXIA', { pump: 'right', bar: '2' }],
  ['#Fields: pump bar\nleft;x 1:30\nright 2', 'Ada1wZIFAAAAAAw7bGVmdDt4IDE6MzAA', { pump: 'right', bar: '2' }],
  ['6:00 AM,left\n6:01 AM,right', 'Ada1wZIFAAAAAA0sNjowMCBBTSxsZWZ0AA==', marked('no header')],
])('the state of 0.2.0 before the last line of %j', async (text, state, fields) => {
  const processor = (await loadProcessor(csv))({ ...defaults, state: Buffer.from(state, 'base64') });
  const [lines, out] = [linesOf(text), new Collected()];
  if (processor.needsHeader) await processor.readHeader([lines.slice(0, -1)]);
  push(processor, lines.at(-1)!, out);
  expect(out.fields).toEqual([fields]);
});

test.each([
  ['at the top of a file', ['1,a', 'Text,ID\nb,2']],
  ['in the middle of a file', ['id,text\n1,a\ntext,id\nb,2']],
  ['below rows without one', ['1,a\ntext,id\nb,2']],
  ['and the file after it has none', ['1,a', 'text,id', 'b,2']],
])('named columns follow a header that has them in another order %s', async (_, files) => {
  expect((await processed(named, files)).fields).toEqual([
    { id: '1', text: 'a' },
    { id: '2', text: 'b' },
  ]);
});

test('named columns follow a header with a further column, and mark the rows below one that lacks some', async () => {
  expect((await processed(named, 'id,text\n1,a\nid,user,text\n2,ann,b')).fields.at(-1)).toEqual({
    id: '2',
    user: 'ann',
    text: 'b',
  });
  const three: Parsing = { parser: { type: 'csv', columns: ['id', 'user', 'text'] } };
  const { fields } = await processed(three, '1,ann,a\nid,text,note\n2,b,c\nid,user,text\n3,bob,d');
  expect(fields.map((each) => 'parse_error' in each)).toEqual([false, true, true, false]);
});

test('rows are marked up to the next header if a part of the file was not searched for one', async () => {
  const processor = (await loadProcessor(csv))(defaults);
  const [lines, out] = [linesOf('a,b\n1,2\n3,4\na,b\n5,6'), new Collected()];
  await processor.readHeader([lines.slice(0, 2)], true);
  for (const line of lines.slice(2)) push(processor, line, out);
  expect(out.fields).toEqual([
    { a: '3', b: '4', ...marked('may have changed') },
    { a: '5', b: '6' },
  ]);
});

test.each([
  ['their names', ['time,bar\n06:00,1\nStempel,Druck\n06:01,2\ntime,bar\n06:02,3'], [false, true, true, false]],
  ['their names, in the next file', ['time,bar\n06:00,1', 'Stempel,Druck\n06:01,2'], [false, true, true]],
  [
    'other names',
    ['Zeit,Grad\n06:00,1\nStempel,Druck\n06:01,2', 'Zeit,Grad\n06:02,3'],
    [false, false, true, true, false, false],
  ],
])('named columns mark the rows below a header of unknown names that follows one with %s', async (_, files, marks) => {
  const { fields } = await processed({ parser: { type: 'csv', columns: ['time', 'bar'] } }, files);
  expect(fields.map((each) => 'parse_error' in each)).toEqual(marks);
});

test.each([
  ['host,Aktion', 'Aktion,host'],
  ['user,action,host,state,region,owner', 'action,user,Ort,Art,Land,Amt'],
  ['user,action', 'user,service'],
])('in a table of words below %s, the names in %s mark the rows', async (header, words) => {
  const row = ['ann', 'left', 'web', 'up', 'north', 'bob'].slice(0, header.split(',').length).join();
  const { fields } = await processed(csv, [header, row, words, row, header, row].join('\n'));
  const marks = fields.map((each) => each['parse_error']).filter((mark) => !mark?.includes('may be a row'));
  expect(marks.map((mark) => mark?.includes('may have changed'))).toEqual([undefined, true, true, undefined]);
});

test.each([
  ['unusual names', 'user,action ann,login ann,logout !Ort,Art !Ulm,rot !Kiel,rot user,action bob,login'],
  ['names after a blank line', 'name,city ann,ulm bob,ulm  !animal,sound !dog,bark !cat,purr'],
  ['names after a byte order mark', 'name,city ann,ulm !\ufeffanimal,sound !dog,bark'],
  ['usual names', 'name,city Ann,Ulm Bob,Kiel !Host,State !Web,Up'],
  ['names above capitals', 'name,city Ann,Ulm Bob,Kiel Eve,Bonn !fruit,colour !Apple,Red'],
  ['names above the same keys', 'user,action ann,login !Person,Place !ann,ulm'],
  ['names above numbers', 'user,action ann,login !Ort,Menge !Ulm,4'],
  ['names at the end', 'user,action ann,login !Ort,Art'],
  ['a new row before a known one', 'user,action ann,login Bob,Logout eve,login ann,logout'],
  ['new rows, until a known one', 'user,action ann,login !Bob,Logout !eve,pay dan,login ann,pay'],
  ['new words in every row', 'name,city ann,ulm bob,kiel eve,bonn dan,jena'],
  ['names of people', 'Name,City Ann,Ulm Mary_Jane,New_York van_Dijk,Delft JP,NYC Émile,Évry 李,北京'],
  ['empty cells', 'name,city,note Ann,Ulm, Bob,Kiel,late ,,none Eve,Bonn,'],
  ['settings', 'key,value colour,red type,file shape,round'],
  ['a blank line after every line', 'name,city  ann,ulm  bob,kiel  eve,bonn'],
  ['a blank line before the same header', 'name,city ann,ulm  name,city bob,kiel eve,bonn'],
  ['numbered hosts', 'host,state web-1,up web-2,down web-3,slow'],
  ['sentences', 'user,message ann,has_come_in_late bob,has_left_the_house'],
])('in a table of words with %s, the lines with ! are marked, also across restarts', async (_, text) => {
  const lines = text.split(' ').map((line) => line.replaceAll('_', ' '));
  const expected = lines.filter((line) => line !== lines[0]).map((line) => line.replace('\ufeff', ''));
  const factory = await loadProcessor(csv);
  for (const restarts of [false, true]) {
    const out = new Collected();
    let processor = factory(defaults);
    processor.beginFile();
    for (const line of linesOf(lines.join('\n').replaceAll('!', ''))) {
      push(processor, line, out);
      if (restarts) processor = factory({ ...defaults, state: processor.state() });
    }
    processor.flush(out, true);
    const isDoubted = (fields: Record<string, string>): boolean => /may have changed/.test(fields['parse_error'] ?? '');
    expect(out.records.map(({ text: line, fields }) => (isDoubted(fields) ? `!${line}` : line))).toEqual(expected);
    expect(out.losses).toHaveLength(text.split('!').length - 1);
  }
});

test('named columns take new words for a row', async () => {
  expect((await processed(named, 'ann,login\nbob,logout\neve,pay')).losses).toEqual([]);
});
