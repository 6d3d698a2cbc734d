/** Masks over real files, whose writers pause, and whose lines are lost or skipped. */
import { expect, test } from 'vitest';
import { loadProcessor } from '../../../../src/collect/agent/processing/load-processor.js';
import { newStateKey } from '../../../../src/collect/agent/processing/state-cipher.js';
import { scene } from './scene.js';

const mask = ['password=(?<value>\\S+)', 'BEGIN.*?(END|$)'].map((pattern) => ({ pattern, replacement: '***' }));
const multiline = { start: '^\\d', timeoutMs: 5 };
const timings = { lastLineMs: 10 };
const masking = async (parsing: Parameters<typeof loadProcessor>[0] = {}, stateKey = newStateKey()) => ({
  processor: await loadProcessor({ mask, ...parsing }, { stateKey }),
});

test('the rest of a line is masked after a pause, a failed batch and a restart, and nothing is stored twice', async () => {
  const { write, append, start, stop, stored, registry } = await scene({ timings });
  const pipeline = await masking();
  write('a.log', 'a password=hu');
  await start(pipeline);
  await stored('a password=***');
  registry.stopAcknowledging();
  append('a.log', 'nter2 b\nc');
  await stored('a password=***', '*** b', 'c');
  await stop();
  await start(pipeline);
  await stored('a password=***', '*** b', 'c');
  append('a.log', '\nd\n');
  await stored('a password=***', '*** b', 'c', 'd');
  expect(registry.losses).toEqual([]);
});

test('a last JSON object needs no line feed', async () => {
  const { write, append, start, stored, registry } = await scene({ timings });
  write('a.log', '{"a":1}');
  await start(await masking({ parser: { type: 'json' } }));
  await stored('{"a":1}');
  append('a.log', '\n{"a":2}\n');
  await stored('{"a":1}', '{"a":2}');
  expect(registry.records.map(({ attributes }) => attributes)).toEqual([{ a: '1' }, { a: '2' }]);
});

test.each([
  ['the key is lost', async () => masking({ multiline }), '1 BEGIN\nkey\n', '1 ***'],
  ['the pipeline had no mask', async () => ({ processor: await loadProcessor({ multiline }) }), '1 BEGIN\n', '1 BEGIN'],
  ['a line was sent without a mask', () => Promise.resolve({}), '1 password=', '1 password='],
])('the rest of a record is withheld if %s', async (_, before, text, first) => {
  const { write, append, start, stop, stored, registry } = await scene({ timings });
  write('a.log', text);
  await start(await before());
  await stored(first);
  await stop();
  append('a.log', 'key\nEND\n2 next\n');
  await start(await masking({ multiline }));
  await stored(first, '2 next');
  expect(registry.losses).toMatchObject([{ cause: 'withheld', bytes: 7 }]);
});

test('what continues lost lines is withheld', async () => {
  const { write, append, rename, start, stop, stored, registry } = await scene({ timings });
  const pipeline = await masking({ multiline });
  write('a.log', '1 first\n');
  await start(pipeline);
  await stored('1 first');
  await stop();
  // The new file is made first, so that it has another inode.
  write('a.new', 'key\nEND\n3 next\n');
  append('a.log', '2 BEGIN\n');
  rename('a.new', 'a.log');
  await start(pipeline);
  await stored('1 first', '3 next');
  append('a.log', `${'\0'.repeat(64)}4 key END\n5 last\n`);
  await stored('1 first', '3 next', '5 last');
  expect(registry.losses.filter(({ cause }) => cause === 'withheld')).toHaveLength(2);
});

const foreign = (...patterns: string[]) => ({ mask: patterns.map((pattern) => ({ pattern, replacement: '***' })) });
const bytesOf = (text: string): Buffer => Buffer.from(text, 'latin1');
const password = '\x83p\x83X\x83\x8f\x81[\x83h';

test.each([
  ['gbk', '\xc3\xdc\xc2\xeb=hunter2 \xc3\n', '密码=*** \ufffd'],
  ['shift_jis', `\x8b\xc9\x94\xe9 hunter2 \x93\n${password}=hunter2 \x96\xbc\x93\n`, 'パスワード=*** 名\ufffd'],
  ['utf-16le', Buffer.from('密码=hunter2 \ud83d\n', 'utf16le').toString('latin1'), '密码=*** \ufffd'],
])('a line that is invalid in %s is masked, dropped and marked', async (encoding, text, expected) => {
  const { write, start, stored, registry } = await scene({ timings });
  write('a.log', bytesOf(text));
  await start({ encoding, ...(await masking({ ...foreign('(密码|パスワード)=(?<v>\\S+)'), drop: ['極秘'] })) });
  await stored(expected);
  expect(registry.records[0]?.attributes).toEqual({ parse_error: expect.stringContaining('encoding') as string });
});

test.each([
  ['shift_jis', bytesOf(`a ${password}=hunter2 b\nc\n`), 5],
  ['utf-16le', Buffer.from('a パスワード=hunter2 b\nc\n', 'utf16le'), 7],
])('a pause within a character of %s hides no secret', async (encoding, bytes, at) => {
  const { write, append, start, stored } = await scene({ timings });
  write('a.log', bytes.subarray(0, at));
  await start({ encoding, ...(await masking(foreign('パスワード=(?<v>\\S+)'))) });
  await stored('a パ');
  append('a.log', bytes.subarray(at));
  await stored('a パ', 'スワード=*** b', 'c');
});
