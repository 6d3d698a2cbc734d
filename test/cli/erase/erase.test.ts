/** `logboom erase` against a node. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { erasureListText } from '../../../src/cli/erase/views.js';
import { Erasure } from '../../../src/lib/proto/generated/logboom/v1/erasures.js';
import { temporaryDirectory } from '../../integration/support/temporary-directory.js';
import type { CommandResult } from '../command-runner.js';
import { ServedCommands } from '../served-commands.js';

const { run } = new ServedCommands(['--partitions=1']);
const query = '{} |= "hunter2"';
const left = async (): Promise<string> => (await run(['query', '{}', '-o', 'raw'])).text;

/** Answers when it is asked, after `meanwhile`. Null ends the input, as Ctrl-D does. */
function asked(answer: string | null, meanwhile?: () => Promise<unknown>): Promise<CommandResult> {
  const stdin = Object.assign(new Readable({ read() {} }), { isTTY: true });
  const reply = async (): Promise<void> => {
    await meanwhile?.();
    stdin.push(answer);
  };
  return run(['erase', query], {
    stdin,
    errorTerminal: true,
    onError: (text) => void (text.includes('[y/N]') && reply()),
  });
}

test('it shows and asks, erases no more than it has shown, and waits', async () => {
  await run(['topic', 'create', 'web']);
  await run(['append', 'web'], { stdin: 'one\nhunter2 \u001b[31m\nthree\n' });
  expect(await run(['erase', query])).toMatchObject({ code: 2, errors: expect.stringContaining('--yes') as string });
  const { text, errors } = await run(['erase', query, '--dry-run', '--topic', 'w*']);
  expect(errors).toContain('`logboom topic recover` cannot undo');
  expect(text).toMatch(/^web#0:1: \S+ hunter2 .*\nfound 1 record in web \(1\)\n$/);
  expect(text).not.toContain('\u001b');
  expect((await run(['erase', query, '--dry-run', '--until', '1h'])).text).toBe('found 0 records\n');
  expect(await asked('\n')).toMatchObject({ code: 1, errors: expect.stringContaining('nothing was erased') as string });
  expect((await asked(null)).errors).toMatch(/\[y\/N\] \n.*nothing was erased/);
  expect((await run(['erase', 'list'])).text).toBe('');

  const confirmed = await asked('y\n', () => run(['append', 'web'], { stdin: 'hunter2 later\n' }));
  expect(confirmed.text).toMatch(/^erasure \w+ hid 1 record\n$/);
  expect(await left()).toBe('one\nthree\nhunter2 later\n');
  const waited = await run(['erase', query, '--yes', '--wait', '-o', 'json']);
  expect(JSON.parse(waited.text)).toMatchObject({ state: 'done', records: 1 });
  expect(await left()).toBe('one\nthree\n');
  expect((await run(['erase', 'list'])).text).toMatch(
    /^ID +STATE +ASKED +TOKEN +RECORDS +TOPICS\n(\w+ +done .* 1 +web\n){2}$/,
  );
  const missed = await run(['erase', query, '--yes', '--wait']);
  expect(missed.text).toMatch(/^erasure \w+ hid 0 records\nerasure \w+ is done: nothing matched, /);
  expect(missed.errors).toContain('for a label or an attribute');
  expect((await run(['erase', query, '--yes', '--topic', 'gone'])).errors).toContain('`logboom erase purge NAME`');
  expect((await run(['topic', 'delete', 'logboom.audit'])).errors).toMatch(
    /whatever the token.*\nSee "The audit topic"/,
  );
  expect((await run(['erase', 'purge', 'gone'])).text).toMatch(/^erasure \w+ has begun to purge\n$/);
});

test('it says that other records have the text, without repeating it', async () => {
  await run(['topic', 'create', 'escaped']);
  await run(['append', 'escaped'], { stdin: 'key a&b\n{"key":"a\\u0026b"}\nother\n' });
  const plain = '{topic="escaped"} |= "a&b"';
  const said = 'The text is in 1 other record,';
  expect((await run(['erase', plain, '--dry-run'])).text).toContain(said);
  const erased = await run(['erase', plain, '--yes']);
  expect(erased.errors).toContain(said);
  expect(erased.errors).toContain('`logboom topic recover` cannot undo');
  expect(erased.text + erased.errors).not.toContain('a&b');
  expect(JSON.parse((await run(['erase', plain, '--yes', '-o', 'json'])).text)).toMatchObject({
    records: 0,
    others: { records: 1, is_incomplete: false },
  });
  const rest = await run(['erase', '{topic="escaped"} |= anywhere "a&b"', '--yes']);
  expect([rest.text, rest.errors.includes('other record')]).toEqual([expect.stringContaining('hid 1 record'), false]);
});

test('it does not say that the bytes are gone while it leaves a record with the text', async () => {
  await run(['topic', 'create', 'colours']);
  await run(['append', 'colours'], { stdin: 'e secret\ne sec\u001b[1mret\n' });
  const some = await run(['erase', '{topic="colours"} |= anywhere "secret"', '--yes', '--wait']);
  expect(some.errors).toMatch(/The text is in 1 other record,.* write \|= everywhere "TEXT"/);
  expect(some.text).toContain('is done: the matches are removed, but other records still have the text');
  const rest = await run(['erase', '{topic="colours"} |= everywhere "secret"', '--yes']);
  expect([rest.text, rest.errors.includes('other record')]).toEqual([expect.stringContaining('hid 1 record'), false]);
});

test('it names a topic of the selector that does not exist, and flags that are swapped', async () => {
  await run(['topic', 'create', 'users']);
  await run(['append', 'users'], { stdin: 'ada\n' });
  for (const flags of [['--dry-run'], ['--yes', '--wait']]) {
    const { code, text, errors } = await run(['erase', '{topic="usres"} |= "ada"', ...flags]);
    expect([code === 0, text]).toEqual([false, '']);
    expect(errors).toMatch(/no topic "usres"[^]*Did you mean users/);
  }
  expect((await run(['erase', '{topic=~"usr.*"}', '--dry-run'])).errors).toContain('no topic "usr.*"');
  expect((await run(['erase', '{topic="usres"}', '--topic=users', '--dry-run'])).errors).toContain('no topic "usres"');
  const none = await run(['erase', '{topic="users", app="x"}', '--topic=users,web', '--dry-run', '--until=1h']);
  expect(none).toMatchObject({ code: 0, errors: '' });
  const partly = await run(['erase', '{topic=~"users|ordres"} |= "ada"', '--yes']);
  expect([partly.code, partly.errors]).toEqual([0, expect.stringContaining('no topic "ordres" that')]);
  const swapped = await run(['erase', '{}', '--since=1h', '--until=2h']);
  expect([swapped.code, swapped.errors]).toEqual([2, expect.stringMatching(/--since .* is not before --until/)]);
});

test('it says that saved searches are not erased, if there are any', async () => {
  const notes = async (): Promise<string> => (await run(['erase', '{} |= "swordfish"', '--yes'])).errors;
  expect(await notes()).not.toContain('saved searches');
  const file = path.join(temporaryDirectory(), 'views.yaml');
  writeFileSync(file, 'searches: [{ name: Leak, query: swordfish }]');
  expect(await run(['dashboard', 'apply', file])).toMatchObject({ code: 0 });
  expect(await notes()).toContain('does not change dashboards and saved searches');
});

test('it warns of earlier values in a compacted topic, and of the results of recording rules', async () => {
  const notes = async (text: string): Promise<string> => (await run(['erase', `{} |= "${text}"`, '--dry-run'])).errors;
  await run(['topic', 'create', 'table', '--keep-all', 'on']);
  await run(['append', 'table'], { stdin: 'newest\n' });
  expect(await notes('newest')).toMatch(/matches in table, .* the one before it counts again/);
  expect(await notes('absent')).not.toMatch(/counts again|recording rules/);
  const file = path.join(temporaryDirectory(), 'rules.yaml');
  writeFileSync(file, `groups: [{ name: g, rules: [{ record: lines, expr: 'sum(rate({topic="table"}[1m]))' }] }]`);
  expect(await run(['alert', 'apply', file])).toMatchObject({ code: 0 });
  expect(await notes('absent')).toContain('does not change the results of recording rules');
});

test('the list calls no erasure done without naming what the bucket keeps', () => {
  const erasure = Erasure.fromPartial({ id: 'e1', state: 'done', remains: ['The bucket keeps 1 old version.'] });
  expect(erasureListText([erasure], undefined)).toMatch(
    /e1 +done, with remains .*\ne1: The bucket keeps 1 old version\.\n$/s,
  );
});
