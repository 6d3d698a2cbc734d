import fc from 'fast-check';
import { expect, test } from 'vitest';
import type { Redactor } from '../../../../src/server/pipelines/redactor.js';
import { EntryWriter } from '../../../../src/collect/agent/journal/entry-writer.js';
import { MessageSource } from '../../../../src/collect/agent/listeners/message-source.js';
import { loadProcessor, redactorOf } from '../../../../src/collect/agent/processing/load-processor.js';
import { newStateKey } from '../../../../src/collect/agent/processing/state-cipher.js';
import type { JournaldSource, PipelineSpec } from '../../../../src/server/pipelines/pipeline.js';
import { parsePipeline } from '../../../../src/server/pipelines/schema.js';
import { Collected, defaults, limits, linesOf, processed, push } from './support.js';

const password = 'password=(?<value>\\S+)';
const card = '\\d{16}';
const pipelineOf = (written: object): PipelineSpec => parsePipeline({ name: 'p', topic: 't', files: '/l', ...written });
const redactorFor = (written: object): Redactor => redactorOf(pipelineOf(written))!;
const everything = ({ records, losses }: Collected): string =>
  JSON.stringify([records, losses], (_key, value: unknown) => (typeof value === 'bigint' ? '' : value));

test.each<[unknown, string, string]>([
  [password, 'a password=x b password=yy', 'a password=*** b password=***'],
  ['(password|token)=(\\S+)', 'a token=x b', 'a *** b'],
  ['(?i)user=(?<a>\\w+):(?<b>\\w+)', 'é😀 USER=me:pw é', 'é😀 USER=***:*** é'],
  [{ pattern: card, with: '$& [card]' }, 'n 1234567812345678.', 'n $& [card].'],
  [['password', password, 'd=x'], 'password=xyz!', '***'],
  [
    String.raw`(?i)(password|token)=(?<value>"(\\.|[^"\\])*"|\S+)`,
    'password="a \\" b" token=c d',
    'password=*** token=*** d',
  ],
  ['x*', 'axxb', 'a***b'],
])('the mask %j', async (mask, line, expected) => {
  // A long line goes to the other engine.
  const padding = ' '.repeat(3000);
  const { texts } = await processed(pipelineOf({ mask }), `${line}\n${line}${padding}\n`);
  expect(texts).toEqual([expected, expected + padding]);
});

test('bytes that are not UTF-8 hide no secret, and stay as they are', () => {
  const redactor = redactorFor({ mask: '<(?<secret>[^>]*)>' });
  const byte = fc.constantFrom(0, 0x61, 0x80, 0x98, 0x9f, 0xbd, 0xbf, 0xc3, 0xe2, 0xed, 0xef, 0xf0, 0xff);
  const bytes = fc.array(byte).map((list) => Buffer.from(list));
  const joined = (...parts: (string | Buffer)[]): Buffer => Buffer.concat(parts.map((part) => Buffer.from(part)));
  fc.assert(
    fc.property(bytes, bytes, bytes, (before, secret, after) => {
      const masked = redactor.mask(joined(before, '<s', secret, 's>', after));
      expect(masked.bytes).toEqual(joined(before, '<***>', after));
    }),
  );
  const wide = redactor.mask(Buffer.from('a <secret> b', 'utf16le')).bytes;
  expect(wide.toString().replaceAll('\0', '')).toBe('a <***> b');
});

test('records are dropped and masked as a whole, and counted; neither is a loss', async () => {
  const pipeline = pipelineOf({ multiline: { start: '^\\S' }, drop: 'noise', mask: 'BEGIN.*END' });
  const redactor = redactorOf(pipeline);
  const processor = (await loadProcessor(pipeline, { redactor }))(defaults);
  const out = new Collected();
  for (const line of linesOf('one\n noise\ntwo BEGIN\n key\n END.\n')) push(processor, line, out);
  processor.flush(out, true);
  expect([out.texts, out.losses, redactor?.counts]).toEqual([
    ['two ***.'],
    [],
    { droppedRecords: 1, maskedMatches: 1 },
  ]);
});

test.each<[object, string]>([
  [{ parser: 'logfmt', time: 'password' }, 'a=1 password=hunter2'],
  [{ parser: { regex: '=(?<p>.*)' } }, 'password=hunter2'],
  [{ parser: 'json' }, '{"a": "password=hunter2 "}\n{\n"a": "password=hunter2 "\n}\npassword=hunter2'],
  [{ parser: 'csv' }, 'level,message\ninfo,password=hunter2\nwarn,other'],
])('fields, marks and the ledger have no secret with %j', async (parsing, text) => {
  const out = await processed(pipelineOf({ ...parsing, mask: password }), `${text}\n`);
  expect(JSON.stringify(out.fields)).toContain('***');
  expect(everything(out)).not.toContain('hunter2');
});

test('a field is masked where escapes hide the secret in the line', async () => {
  const { fields } = await processed(pipelineOf({ parser: 'json', mask: '\\w+@\\w+' }), '{"to":"me\\u0040here"}\n');
  expect(fields).toEqual([{ to: '***' }]);
});

test('a cut leaves no first part of a secret, and the missing bytes are told', async () => {
  const small = { ...limits, recordBytes: 200 };
  for (let at = 60; at < 230; at++) {
    const line = `${'x'.repeat(at)}7777777777777777${'x'.repeat(300)}`;
    const out = await processed(pipelineOf({ mask: card }), `${line}\n`, { limits: small });
    expect(out.texts[0]).toMatch(/^x+(\*\*\*x*)?$/);
    if (at > 100) expect(out.losses).toMatchObject([{ cause: 'cut', bytes: line.length - out.texts[0]!.length }]);
  }
});

test('a checkpoint does not show an unfinished record, which goes on after a restart', async () => {
  const [pipeline, stateKey] = [pipelineOf({ mask: card }), newStateKey()];
  const options = { ...defaults, format: 'cri' } as const;
  const piece = (tag: string): ReturnType<typeof linesOf>[number] =>
    linesOf(`2026-01-01T00:00:00Z stdout ${tag} 77777777\n`)[0]!;
  const first = (await loadProcessor(pipeline, { stateKey }))(options);
  push(first, piece('P'), new Collected());
  const state = first.state()!;
  expect(state.includes('7777')).toBe(false);

  const resumed = async (given: PipelineSpec, key: Buffer): Promise<Collected> => {
    const processor = (await loadProcessor(given, { stateKey: key }))({ ...options, state });
    const out = new Collected();
    push(processor, piece('F'), out);
    return out;
  };
  expect((await resumed(pipeline, stateKey)).texts).toEqual(['***']);
  expect((await resumed(pipelineOf({}), stateKey)).texts).toEqual(['7'.repeat(16)]);
  const detail = expect.stringContaining('checkpoint.key') as string;
  const losses = [
    { cause: 'damaged', detail },
    { cause: 'withheld', bytes: 8 },
  ];
  expect(await resumed(pipeline, newStateKey())).toMatchObject({ texts: [], losses });
});

test.each<[object, string, string]>([
  [{ time: 'auto' }, '2026-01-31T12:00:00Z failed', '  at main'],
  [{ parser: 'csv' }, 'level,count\ninfo,1\nwarn,2', 'error,3'],
])('without an unfinished record, a lost key costs nothing with %j', async (parsing, before, after) => {
  const pipeline = pipelineOf({ ...parsing, mask: password });
  const out = new Collected();
  let state: Buffer | undefined;
  // Each run has a new key, and one of them reads nothing.
  for (const lines of [linesOf(`${before}\n`), [], linesOf(`${after}\n`)]) {
    const processor = (await loadProcessor(pipeline))({ ...defaults, state });
    if (state === undefined) processor.beginFile();
    for (const line of lines) push(processor, line, out);
    state = processor.state();
    expect(state).toBeDefined();
  }
  const unbroken = await processed(pipeline, `${before}\n${after}\n`);
  expect([out.texts, out.fields, out.losses]).toEqual([unbroken.texts, unbroken.fields, []]);
});

test('a checkpoint does not show a CSV header that a mask matches', async () => {
  const processor = (await loadProcessor(pipelineOf({ parser: 'csv', mask: '^hunter' })))(defaults);
  const out = new Collected();
  processor.beginFile();
  for (const line of linesOf('hunter,count\ninfo,1\nwarn,2\n')) push(processor, line, out);
  expect([out.fields.at(-1)?.['count'], processor.state()?.includes('hunter')]).toEqual(['2', false]);
});

test("a journal entry's fields and labels are masked, and a dropped one leaves nothing", async () => {
  const written = { files: undefined, journald: 'all', drop: '^noise$', mask: `(?i)${password}` };
  const pipeline = pipelineOf(written) as PipelineSpec & { source: JournaldSource };
  const redactor = redactorOf(pipeline);
  const processor = await loadProcessor(pipeline, { redactor });
  const writer = new EntryWriter({ ...pipeline, redactor, processor, mayRead: () => true }, {}, limits);
  const out = new Collected();
  for (const MESSAGE of ['noise', 'noise\r', 'password=x']) {
    const fields = { MESSAGE, PASSWORD: 'x', RAW: '\xff password=x', SYSLOG_IDENTIFIER: 'password=x' };
    const entry = Object.entries(fields).map(([name, text]) => ({
      name,
      value: Buffer.from(text, 'latin1'),
      cutBytes: 0,
    }));
    writer.write(entry, 1, out);
  }
  const raw = Buffer.from('\xff password=***', 'latin1').toString('base64');
  expect(out.records).toMatchObject([
    { text: 'password=***', labels: { app: 'password=***' }, fields: { PASSWORD: '***', 'RAW.base64': raw } },
  ]);
  expect(redactor?.counts.droppedRecords).toBe(2);
});

test("a listener's messages are masked, and its position passes those that are dropped", async () => {
  const redactor = redactorFor({ drop: 'noise', mask: 'password="(?<value>[^"]*)"' });
  const source = new MessageSource({ id: 'syslog:x', pipeline: 'p', labels: {}, bodyBytes: 1000, redactor });
  await source.restore(new Map(), limits);
  const add = (text: string): Promise<void> =>
    source.add(1, (message) => {
      message.begin();
      message.value(Buffer.from(text));
      message.attribute('auth.password', 'hunter2');
      message.onUnparsed?.(text);
      message.end(message.labels([['app', text]]));
    });
  const stored = Promise.all([add('password="hunter2"'), add('noise')]);
  const out = new Collected();
  await source.read(out);
  source.stored(source.checkpoint());
  await stored;
  expect(out.records).toMatchObject([{ text: 'password="***"', fields: { 'auth.password': '***' } }]);
  expect(everything(out)).not.toContain('hunter2');
});

test.each<[object, RegExp]>([
  [{ drop: 'DEBUG|' }, /drop\[0\].*matches every line/],
  [{ mask: ['a', '(?<=a)b'] }, /mask\[1\].*regular expression/],
  [{ mask: [] }, /needs 1 to 100 patterns/],
  [{ mask: null }, /has no value/],
  [{ mask: 123 }, /single quotes/],
  [{ mask: 'secret\n' }, /line break/],
  [{ mask: { pattern: 'a', replace: 'b' } }, /did you mean with/],
])('%j is refused', (written, problem) => {
  expect(() => pipelineOf(written)).toThrow(problem);
});

const latin1 = (text: string): Buffer => Buffer.from(text, 'latin1');
const named = (name: string): object => ({ mask: `${name}=(?<v>\\S+)` });

test.each<[object, Buffer, boolean]>([
  [named('contraseña'), latin1('contrase\xf1a=hunter2'), true],
  [named('contrase\\x{f1}a'), latin1('contrase\xf1a=hunter2'), true],
  [named('contraseña'), Buffer.from('contrase\ufffda=hunter2'), true],
  [named('contraseña'), latin1('caf\xe9=1'), false],
  [named('contraseña'), latin1('contrase\xc3\xb1a=hunter2 \xff'), false],
  [named('密码'), latin1('\xc3\xdc\xc2\xeb=hunter2'), true],
  [named('密码'), Buffer.from('妹苈\ufffd=hunter2'), true],
  [named('密码'), latin1('user=jos\xe9'), false],
  [named('密码'), Buffer.from('密码=hunter2', 'utf16le'), true],
  [named('密码'), Buffer.from('user=ada', 'utf16le'), false],
  [named('пароль'), Buffer.from('пароль=hunter2', 'utf16le'), true],
  [named('пароль'), latin1('\xaf\xa0\xe0\xae\xab\xec=hunter2'), true],
  [named('パスワード'), latin1('\x83p\x83X\x83\x8f\x81[\x83h=hunter2'), true],
  [named('password'), latin1('password=\xf1'), false],
  [{ drop: 'café' }, latin1('a caf\xe9'), true],
])('%j on garbled text %#', async (rules, buffer, isWithheld) => {
  const out = new Collected();
  const processor = (await loadProcessor(pipelineOf(rules)))({ labels: {}, format: 'plain', limits, state: undefined });
  processor.beginFile();
  processor.push({ buffer, start: 0, end: buffer.length, offset: 0, oversizeBytes: 0, warning: undefined }, out);
  const withheld = out.losses.filter(({ cause, detail }) => cause === 'withheld' && detail?.includes('encoding'));
  expect([out.records.length, withheld.length]).toEqual(isWithheld ? [0, 1] : [1, 0]);
  expect(everything(out)).not.toContain('hunter2');
});

test('a garbled field that may hide a match is masked whole', () => {
  const redactor = redactorFor(named('contraseña'));
  expect(redactor.maskField('CMD', latin1('a contrase\xf1a=hunter2')).bytes.toString()).toBe('***');
});
