/** Masks and drops decide on a whole record, wherever a pause, a restart, a lost key or a limit cuts it. */
import fc from 'fast-check';
import { expect, test } from 'vitest';
import type { LineProcessor } from '../../../../src/collect/agent/common/line-processor.js';
import { isAnchored, partialPattern } from '../../../../src/server/pipelines/partial-match.js';
import { loadProcessor } from '../../../../src/collect/agent/processing/load-processor.js';
import { newStateKey, outlineIn } from '../../../../src/collect/agent/processing/state-cipher.js';
import { parsePipeline } from '../../../../src/server/pipelines/schema.js';
import { rounds } from '../../../support/rounds.js';
import { Collected, defaults, limits, linesOf, piece, processed, push } from './support.js';

/** Every secret is made of these characters, and no other text has them. */
const secret = /[Qé7]/;
const rules = {
  mask: [
    String.raw`(?i)(password|token)=(?<value>"(\\.|[^"\\])*"|\S+)`,
    String.raw`\b7{4}( 7{4}){3}\b`,
    'BEGIN(?<key>.*?)END',
    String.raw`(?<user>[Qé]+)@host`,
  ],
  // The drops are anchored, so that a pause sends the beginning of a record.
  drop: String.raw`^\S+ DEBUG |^\{\s*"level": "DEBUG"|^\d,DEBUG,`,
};
const start = { multiline: { start: String.raw`^\d{4}-` } };
const pipelineOf = (written: object) => parsePipeline({ name: 'p', topic: 't', files: '/l', ...rules, ...written });
const longMs = 300_000;

/** A source whose writer can stop at any byte. */
async function sourceOf(written: object, options: Partial<typeof defaults> = {}) {
  const pipeline = pipelineOf(written);
  const factories = [await loadProcessor(pipeline, { stateKey: newStateKey() }), await loadProcessor(pipeline)];
  return () => {
    const out = new Collected(options.limits);
    let keys = 0;
    let processor: LineProcessor = factories[0]!({ ...defaults, ...options });
    let isRest = false;
    processor.beginFile();
    const write = (text: Buffer | string): void => {
      const bytes = Buffer.from(text);
      for (let at = 0, end; at < bytes.length; at = end + 1) {
        end = bytes.includes(10, at) ? bytes.indexOf(10, at) : bytes.length;
        const isUnfinished = end === bytes.length;
        const line = { buffer: Buffer.from(bytes), start: at, end, offset: 0, oversizeBytes: 0, warning: undefined };
        processor.push(line, out, { isRest, isUnfinished });
        line.buffer.fill('?');
        isRest = isUnfinished;
      }
    };
    const restart = (losesKey = false): void => {
      const state = processor.state();
      expect(state?.toString('latin1') ?? '').not.toMatch(/QQQQ|7777/);
      processor = factories[(keys += Number(losesKey))]!({ ...defaults, ...options, state });
    };
    const pause = (silentMs = 10_000): void => processor.flush(out, false, silentMs);
    const end = (): Collected => (processor.flush(out, true), out);
    return { out, write, restart, pause, end, processor: () => processor };
  };
}

const secrets = ['password=QQQQé', 'token="QQQQ QQ"', '7777 7777 7777 7777', 'BEGIN QQQQ END', 'QQéQQ@host'];
const texts = fc.array(fc.constantFrom('ok', 'status=200', ...secrets), { minLength: 1, maxLength: 2 });
const message = texts.map((words) => words.join(' '));
const key = 'BEGIN\nQQQQ\nQQ\nEND';
const kinds: [string, object, string, fc.Arbitrary<string>][] = [
  [
    'lines',
    {},
    '',
    fc.oneof(
      message.map((text) => `2026-1 INFO ${text}`),
      fc.constant('2026-1 DEBUG QQQQ'),
    ),
  ],
  [
    'multiline',
    start,
    '',
    fc.oneof(
      fc.tuple(message, message).map(([first, second]) => `2026-1 INFO ${first}\n  ${second}`),
      fc.constantFrom(`2026-1 INFO key\n${key}\nmore`, '2026-1 DEBUG rows\n  QQQQ\n\nQQQQ', '2026-1 INFO one'),
    ),
  ],
  [
    'JSON',
    { parser: 'json' },
    '',
    fc.oneof(
      fc.constantFrom(...secrets.slice(2), 'password=QQQQé ').map((text) => JSON.stringify({ text })),
      fc
        .constantFrom({ level: 'DEBUG', rows: [{ a: 'QQQQ' }] }, { a: 'BEGIN', b: 'QQQQ', c: 'END' })
        .map((event) => JSON.stringify(event, null, 1)),
    ),
  ],
  [
    'CSV',
    { parser: 'csv' },
    'id,level,message\n',
    fc.constantFrom(`1,info,"${key}"`, '2,DEBUG,"QQQQ\nQQQQ"', '3,info,password=QQQQ', '4,info,ok'),
  ],
];
const lettersOf = ({ texts: all }: Collected): string => all.join('').replaceAll(/[\s*]/g, '');
const sentOf = ({ records, losses }: Collected): string =>
  JSON.stringify([
    records.map(({ text, fields, labels }) => [
      text,
      Object.keys(fields),
      Object.values({ ...fields, parse_error: '' }),
      labels,
    ]),
    losses.map(({ detail, cause }) => cause !== 'unparsed' && detail),
  ]);

test.each(kinds)('%s: no secret is sent, whichever byte a record is cut at', async (_, parsing, header, record) => {
  const newSource = await sourceOf(parsing);
  const interruption = fc.constantFrom('pause', 'pause and restart', 'long pause', 'lost key', 'pause and lost key');
  const property = fc.property(fc.array(record, { minLength: 1, maxLength: 2 }), interruption, (records, how) => {
    const bytes = Buffer.from(`${header}${records.join('\n')}\n`);
    const uncut = newSource();
    uncut.write(bytes);
    const whole = lettersOf(uncut.end());
    for (let at = header.length + 1; at < bytes.length; at += 1) {
      const source = newSource();
      source.write(bytes.subarray(0, at));
      if (how !== 'lost key') source.pause(how === 'long pause' ? longMs : undefined);
      if (!how.endsWith('pause')) source.restart(how.endsWith('key'));
      source.write(bytes.subarray(at));
      const out = source.end();
      const context = `cut after ${JSON.stringify(bytes.toString('utf8', 0, at))}`;
      expect(sentOf(out), context).not.toMatch(secret);
      const isReported = out.losses.some(({ cause }) => cause === 'withheld' || cause === 'damaged');
      if (how.startsWith('pause') && !how.endsWith('key')) expect(isReported, context).toBe(false);
      // Only the beginning of a record that turns out to be dropped may be sent besides.
      if (!isReported && !bytes.includes('DEBUG')) expect(lettersOf(out), context).toBe(whole);
    }
  });
  fc.assert(property, { numRuns: rounds(12, 500) });
});

test.each(kinds)('%s: a writer that pauses after every byte has each sent once', async (_, parsing, header, record) => {
  const newSource = await sourceOf(parsing);
  const property = fc.property(fc.array(record, { minLength: 1, maxLength: 3 }), (records) => {
    const bytes = Buffer.from(`${records.join('\n')}\n`);
    const [uncut, source] = [newSource(), newSource()];
    for (const each of [uncut, source]) each.write(header);
    uncut.write(bytes);
    for (const byte of bytes) {
      source.write(Buffer.of(byte));
      source.pause();
      source.restart();
    }
    expect(sentOf(source.end())).not.toMatch(secret);
    if (!bytes.includes('DEBUG')) expect(lettersOf(source.out)).toBe(lettersOf(uncut.end()));
  });
  fc.assert(property, { numRuns: rounds(5, 200) });
});

test.each(['docker', 'cri'] as const)(
  '%s: the runtime may split a line at any character, also across a lost key',
  async (format) => {
    const newSource = await sourceOf(start, { format });
    const text = `2026-1 INFO ${secrets.join(' ')}`;
    for (let at = 1; at < text.length; at += 1)
      for (const losesKey of [false, true]) {
        const source = newSource();
        source.write(piece(format, 'stdout', text.slice(0, at)) + piece(format, 'stderr', '2026-1 INFO other\n'));
        source.pause(longMs);
        source.restart(losesKey);
        source.write(piece(format, 'stdout', `${text.slice(at)}\n`) + piece(format, 'stdout', '2026-1 INFO next\n'));
        const masked = losesKey ? [] : ['2026-1 INFO password=*** token=*** *** BEGIN***END ***@host'];
        expect(source.end().texts).toEqual(['2026-1 INFO other', ...masked, '2026-1 INFO next']);
        expect(source.out.losses.map(({ cause }) => cause)).toEqual(losesKey ? ['damaged', 'withheld'] : []);
      }
  },
);

test('colour codes hide no secret, wherever a pause or the runtime cuts the line', async () => {
  const text = '2026-1 \x1b[36mpassword\x1b[0m=QQ \x1b[33m7777 77\x1b[1m77 7777 7777\x1b[39m ok';
  const [file, docker, cri] = await Promise.all(
    (['plain', 'docker', 'cri'] as const).map((format) => sourceOf({}, { format })),
  );
  for (let at = 1; at < text.length; at += 1) {
    const parts = [text.slice(0, at), `${text.slice(at)}\n`];
    for (const [source, written] of [
      [file!(), parts],
      [docker!(), parts.map((part) => piece('docker', 'stdout', part))],
      [cri!(), parts.map((part) => piece('cri', 'stdout', part))],
    ] as const) {
      source.write(written[0]!);
      source.pause(longMs);
      source.write(written[1]!);
      expect(source.end().texts.join(''), `cut at ${at}`).toMatch(/^2026-1 [^Q7]*k$/);
    }
  }
});

test('a pause sends what is decided, and the rest follows as a record of its own', async () => {
  const source = (await sourceOf({}))();
  source.write('login password=QQ');
  expect(source.processor().flushAfterMs).toBe(0);
  source.pause();
  expect([source.out.texts, source.processor().flushAfterMs]).toEqual([['login password=***'], undefined]);
  source.write('QQ status=200\n');
  expect([source.out.texts, source.out.losses]).toEqual([['login password=***', '*** status=200'], []]);
});

test('a record that ends within a partial match waits, and at last is sent without that text', async () => {
  const source = (await sourceOf({}))();
  source.write('paid by 7777 77');
  source.pause();
  expect([source.out.texts, source.processor().flushAfterMs]).toEqual([[], longMs]);
  source.pause(longMs);
  expect(source.out).toMatchObject({ texts: ['paid by ***'], losses: [{ cause: 'withheld', bytes: 7 }] });
});

test('a lost key costs nothing if the open record was sent, and the next line begins another', async () => {
  const source = (await sourceOf(start))();
  source.write('2026-1 INFO one\n two\n');
  source.pause();
  source.restart(true);
  source.write('2026-1 INFO three\n');
  expect(source.end()).toMatchObject({ texts: ['2026-1 INFO one\n two', '2026-1 INFO three'], losses: [] });
});

test('a checkpoint of release 0.3.0 goes on, and without its key the rest is withheld', async () => {
  const stateKey = newStateKey();
  const first = (await loadProcessor(pipelineOf(start), { stateKey }))(defaults);
  push(first, linesOf('2026-1 INFO BEGIN\n')[0]!, new Collected());
  // That release wrote the encrypted state without an outline.
  const state = first.state()!.subarray(5 + outlineIn(first.state()!)!.length);
  const rest = 'QQQQ\nEND\n2026-1 next\n';
  const resumed = async (key: Buffer): Promise<Collected> => {
    const processor = (await loadProcessor(pipelineOf(start), { stateKey: key }))({ ...defaults, state });
    const out = new Collected();
    for (const line of linesOf(rest)) push(processor, line, out);
    processor.flush(out, true);
    return out;
  };
  expect([state[0], (await resumed(stateKey)).texts]).toEqual([3, ['2026-1 INFO BEGIN***END', '2026-1 next']]);
  const losses = [{ cause: 'damaged' }, { cause: 'withheld' }];
  expect(await resumed(newStateKey())).toMatchObject({ texts: ['2026-1 next'], losses });
});

test('reading that begins within a JSON object withholds its rest', async () => {
  const processor = (await loadProcessor(pipelineOf({ parser: 'json' })))(defaults);
  const out = new Collected();
  for (const line of linesOf(' "a": "QQQQ END"\n}\n{"b":1}\n')) push(processor, line, out);
  expect(out).toMatchObject({ texts: ['{"b":1}'], losses: [{ cause: 'withheld' }] });
});

test.each<[string, object, string, string]>([
  ['a line', {}, '', 'a QQQQ noise b\n'],
  ['joined lines', start, '', '2026-1 QQQQ\n QQQQ\n noise\n'],
  ['JSON', { parser: 'json' }, '', '{\n "a": "QQQQ",\n "b": "noise"\n}\n'],
  ['CSV', { parser: 'csv' }, 'id,message\n1,ok\n', '2,"QQQQ\nQQQQ\nnoise"\n'],
])('%s: a drop that matches after a pause takes the whole record', async (_, parsing, before, text) => {
  const newSource = await sourceOf({ ...parsing, drop: 'noise' });
  for (let at = 1; at < text.length; at += 1) {
    const source = newSource();
    source.write(before + text.slice(0, at));
    source.pause(parsing === start ? 9000 : longMs - 1);
    source.restart();
    source.write(text.slice(at));
    expect([source.end().texts, source.out.losses], `${at}`).toEqual([before ? ['1,ok'] : [], []]);
  }
});

test('the last record waits 10 seconds for a drop, and the ledger tells of one that matches later', async () => {
  const source = (await sourceOf({ ...start, drop: 'noise' }))();
  source.write('2026-1 a\n');
  source.pause(1000);
  expect([source.out.texts, source.processor().flushAfterMs]).toEqual([[], 10_000]);
  source.pause();
  source.write(' noise\n');
  source.pause();
  source.write(' more\n2026-1 b\n');
  expect(source.end()).toMatchObject({
    texts: ['2026-1 a', '2026-1 b'],
    losses: [6, 5].map((bytes) => ({ cause: 'withheld', bytes })),
  });
});

test.each(['noise', 'begin.*noise'])(
  'the drop %s matches beyond the size limit, and the ledger says so',
  async (drop) => {
    const source = (await sourceOf({ ...start, drop }, { limits: { ...limits, recordBytes: 600 } }))();
    source.write(`2026-1 ${'a'.repeat(280)} begin\n${'Q'.repeat(100)}\n`);
    source.restart();
    source.write('noise\n2026-1 next\n');
    expect(source.end().texts).toEqual([expect.stringMatching(/begin$/), '2026-1 next']);
    expect(source.out.losses).toMatchObject([{ cause: 'withheld', bytes: 106 }]);
  },
);

const java = { multiline: 'java' };

test.each<[string, object, string, string, string[]]>([
  ['begin a dropped record', start, '2026-1 INFO a b\n2', '026-1 DEBUG QQQQ\n', ['2026-1 INFO a b']],
  [
    'begin a record that a mask matches',
    { multiline: { start: ' login$' }, mask: String.raw`^\S+ (?<user>\S+) login`, drop: undefined },
    'a b login\nc QQQQ',
    ' login\n',
    ['a *** login', 'c *** login'],
  ],
  ['join a dropped record', java, '2026-1 DEBUG a\njava.lang.Error: b\n\tat Q(Q)\nCaused b', 'y: QQQQ\n', []],
  ['be joined to a dropped record', java, '2026-1 DEBUG a\njava.lang.Error: b\nQQQQ a b\n', '\tat Q(Q)\n', []],
  [
    'be joined to a secret',
    java,
    'java.lang.Error: BEGIN\nQQQQ a b\n',
    'END\n\tat a(b)\n',
    ['java.lang.Error: BEGIN***END\n\tat a(b)'],
  ],
])('a line that may still %s waits, and is not sent silently', async (_, parsing, before, after, expected) => {
  const newSource = await sourceOf(parsing);
  const afterPause = (silentMs: number): Collected => {
    const source = newSource();
    source.write(before);
    source.pause(silentMs);
    source.restart();
    source.write(after);
    return source.end();
  };
  const [short, long] = [afterPause(longMs - 1), afterPause(longMs)];
  expect([lettersOf(short), short.losses]).toEqual([expected.join('').replaceAll(/[\s*]/g, ''), []]);
  if (before.includes('DEBUG') || after.includes('DEBUG'))
    expect(long.losses).toMatchObject([{ cause: 'withheld', detail: expect.stringContaining('was sent') as string }]);
  else expect([secret.test(sentOf(long)), long.losses[0]?.cause]).toEqual([false, 'withheld']);
});

test.each<[string, object, string, string]>([
  ['a line', {}, '', 'a QQQQ noise b\n'],
  ['joined lines', start, '2026-1 a\n', '2026-1 QQQQ\n QQQQ\n noise\n'],
  ['a stack trace', java, '', 'a\njava.lang.Error: a\nQQQQ\n\tat noise(a)\n'],
  ['JSON', { parser: 'json' }, '', '{\n "a": "QQQQ",\n "b": "noise"\n}\n'],
  ['CSV', { parser: 'csv' }, 'id,message\n1,ok\n', '2,"QQQQ\nQQQQ\nnoise"\n'],
])('%s: the ledger tells whenever a part of a dropped record was sent', async (_, parsing, before, text) => {
  const newSource = await sourceOf({ ...parsing, drop: 'noise' });
  for (let at = 1; at < text.length; at += 1) {
    const source = newSource();
    source.write(before + text.slice(0, at));
    source.pause(longMs);
    source.restart();
    source.write(text.slice(at));
    const { texts: sent, losses } = source.end();
    if (secret.test(sent.join())) expect(losses.map(({ detail }) => detail).join(), `${at}`).toContain('was sent');
  }
});

test('the ledger tells that a drop has not seen the end of a cut line', async () => {
  const options = { limits: { ...limits, recordBytes: 600 } };
  const { losses } = await processed(pipelineOf({ drop: 'noise' }), `${'a'.repeat(900)} noise\n`, options);
  expect(losses).toMatchObject([{ cause: 'cut', detail: expect.stringContaining('a drop may') as string }]);
});

test('a drop is anchored if each of its alternatives is', () => {
  expect(['^a', '(?i)^a|\\Ab', 'a', '^a|b', '(?m)^a'].map(isAnchored)).toEqual([true, true, false, false, false]);
});

test.each([
  ['the start', false],
  ['lost lines', true],
])('a JSON object may have %s at any of its lines', async (_, isGap) => {
  const factory = await loadProcessor(pipelineOf({ parser: 'json' }));
  const event = { a: 'BEGIN', b: [{ c: 'QQQQ' }, [{ d: 'QQQQ' }], { e: { f: 'QQQQ' } }], g: 'END' };
  const lines = linesOf(`${JSON.stringify(event, null, 1)}\n[\n {"h":1}\n]\n`);
  for (let at = 1; at < lines.length - 4; at += 1) {
    const [processor, out] = [factory(defaults), new Collected()];
    if (isGap) processor.beginFile();
    if (isGap) processor.skip(out, true);
    for (const line of lines.slice(at)) push(processor, line, out);
    processor.flush(out, true);
    expect([out.texts, out.losses[0]?.cause], `${at}`).toEqual([['{"h":1}'], 'withheld']);
  }
});

test('lines may be lost within an item of a JSON list', async () => {
  const source = (await sourceOf({ parser: 'json' }))();
  source.write('[\n{"a":1},\n');
  source.processor().skip(source.out, false);
  source.write('  {"b": "QQQQ"}\n ,"c": "QQQQ END"\n},\n{"a":2}\n');
  expect(source.end()).toMatchObject({ texts: ['{"a":1}', '{"a":2}'], losses: [{ cause: 'withheld' }] });
});

test('a restart between indented JSON objects withholds nothing', async () => {
  const source = (await sourceOf({ parser: 'json' }))();
  for (const line of [' {"a":1}\n', ' {"a":2}\n']) {
    source.write(line);
    source.restart();
    source.restart();
  }
  expect(source.end()).toMatchObject({ fields: [{ a: '1' }, { a: '2' }], losses: [] });
});

test.each<[object | string, boolean]>([
  ['csv', false],
  [{ csv: { columns: ['id', 'message'] } }, false],
  ['csv', true],
])('reading that begins within a quoted cell withholds its rest: %j, with a gap: %s', async (parser, hasGap) => {
  const factory = await loadProcessor(pipelineOf({ parser }));
  const lines = linesOf(`id,message\n1,ok\n2,"BEGIN\n${hasGap ? 'QQQQ' : 'QQ,QQ'}\nQQ,END"\n3,next\n`);
  for (const at of [3, 4, 5]) {
    const [first, out] = [factory(defaults), new Collected()];
    expect(first.needsHeader).toBe(true);
    await first.readHeader([lines.slice(0, hasGap ? 2 : at)], hasGap);
    const processor = factory({ ...defaults, state: first.state() });
    for (const line of lines.slice(at)) push(processor, line, out);
    expect([out.texts, out.losses.some(({ cause }) => cause === 'withheld')]).toEqual([['3,next'], at < 5]);
  }
});

test("reading that begins within a container's record withholds its rest", async () => {
  const processor = (await loadProcessor(pipelineOf(start)))({ ...defaults, format: 'cri' });
  const out = new Collected();
  const text = ['QQQQ\n', 'END\n', '2026-1 next\n'].map((line) => piece('cri', 'stdout', line)).join('');
  for (const line of linesOf(text)) push(processor, line, out);
  processor.flush(out, true);
  expect(out).toMatchObject({ texts: ['2026-1 next'], losses: [{ cause: 'withheld' }] });
});

test('text that was sent early is not sent again after the masks are removed', async () => {
  const stateKey = newStateKey();
  const first = (await loadProcessor(pipelineOf(start), { stateKey }))(defaults);
  const out = new Collected();
  push(first, linesOf('2026-1 INFO one\n')[0]!, out);
  first.flush(out, false);
  const unmasked = pipelineOf({ ...start, mask: undefined, drop: undefined });
  const second = (await loadProcessor(unmasked, { stateKey }))({ ...defaults, state: first.state() });
  push(second, linesOf(' two\n')[0]!, out);
  second.flush(out, false);
  expect([out.texts, second.state()]).toEqual([['2026-1 INFO one', ' two'], undefined]);
});

test.each<[string, object, (lines: string) => string]>([
  ['multiline', start, (lines) => `2026-1 INFO a\n${lines}\n2026-1 INFO next\n`],
  ['JSON', { parser: 'json' }, (lines) => `{\n${lines.replaceAll(/.+/g, ' "$&": 1,')}\n "z": 1\n}\n{"a":"next"}\n`],
  ['CSV', { parser: 'csv' }, (lines) => `id,message\n1,"${lines}"\n2,next\n`],
])('%s: the size limit may fall on any line of a secret', async (_, parsing, textOf) => {
  const small = { ...limits, recordBytes: 600 };
  for (let before = 0; before < 45; before += 1) {
    const lines = `${'padding\n'.repeat(before)}BEGIN\n${'QQQQQQQQ\n'.repeat(10)}END\nafter`;
    const out = await processed(pipelineOf(parsing), textOf(lines), { limits: small });
    expect(sentOf(out)).not.toMatch(secret);
    expect(out.texts.join()).toMatch(/after.*next/s);
  }
});

test('a dropped record is dropped beyond the size limit, and what follows a cut line is withheld', async () => {
  const options = { limits: { ...limits, recordBytes: 600 } };
  const dropped = await processed(pipelineOf(start), `2026-1 DEBUG a\n${'QQQQ\n'.repeat(500)}2026-1 next\n`, options);
  expect(dropped).toMatchObject({ texts: ['2026-1 next'], losses: [] });
  const cut = await processed(pipelineOf(start), `2026-1 a BEGIN${'Q'.repeat(900)}\nQQ\nEND\n2026-1 next\n`, options);
  expect(cut).toMatchObject({
    texts: ['2026-1 a BEGIN', '2026-1 next'],
    losses: [{ cause: 'cut' }, { cause: 'withheld' }],
  });
});

test.each([
  ['a password=QQ', 'QQ b', ['a password=*** b']],
  ['a 7777 77', '77 7777 7777', ['a ***']],
  ['a status=200', 'b', ['a status=200', 'b']],
])('a file that ends with %j before one that begins with %j', async (last, first, expected) => {
  const processor = (await loadProcessor(pipelineOf({})))(defaults);
  const out = new Collected();
  processor.push(linesOf(last)[0]!, out, { isRest: false, isUnfinished: true });
  processor.beginFile();
  processor.push(linesOf(first)[0]!, out);
  expect(out.texts).toEqual(expected);
});

test("a checkpoint does not show the values of a wrapper, nor a field's name a masked cell", async () => {
  const source = (await sourceOf({ parser: { json: { recordsField: 'Records' } } }))();
  source.write('{"meta":{"a":"password=QQQQ"},"Records":[\n{"a":1},\n');
  source.restart();
  const csv = await processed(pipelineOf({ parser: 'csv', mask: 'user,(?<name>\\w+)' }), 'user,QQQQ\nx,1\ny,2\n');
  expect([source.out.texts, csv.fields.at(-1)?.['***']]).toEqual([['{"a":1}'], '2']);
});

test.each([
  [String.raw`\d{4}-\pL\x41\x{42}`, '1234-éAB'],
  [String.raw`[]a[:digit:]\]]{2,3}(?i)k|z(?P<a>[^|]\|)`, ']1K'],
  [String.raw`(?s:a\Q(|*\E)+?\b\{x{$`, 'a(|*'],
  [String.raw`^(a|bc)*😀d`, 'bca😀d'],
])('every beginning of a match of %s is a partial match', (source, text) => {
  const pattern = partialPattern(source, 'start');
  const characters = Array.from(text);
  for (let count = 1; count <= characters.length; count += 1) {
    const beginning = characters.slice(0, count).join('');
    expect(pattern.spans(beginning)[0]?.[0]).toEqual([0, beginning.length]);
  }
  expect(pattern.spans('#')[0]?.[0]?.[0] ?? 1).toBe(1);
});
