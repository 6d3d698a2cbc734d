/** What a new user trips over on the command line. */
import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import type { CommandOptions } from './command-runner.js';
import { lines, ServedCommands } from './served-commands.js';

const served = new ServedCommands(['--partitions=1']);
const { run } = served;

const typing = (text: string): CommandOptions => ({
  stdin: Object.assign(Readable.from([Buffer.from(text)]), { isTTY: true }),
  errorTerminal: true,
});

test('status begins in plain words, and counts all shards of a topic', async () => {
  await served.client.topics.create('shop', { shards: 3 });
  for (const shard of ['shop', 'shop#1', 'shop#2']) await served.client.append(shard, ['a', 'b']);
  const { text } = await run(['status']);
  expect(text).toMatch(/^health +all is well\ntopics +1, with 6 records in .*\ndisk .* free.*\nrecovery point +none/);
  expect(text).toMatch(/^shop +3 +6 /m);
  expect(text).not.toMatch(/PERSISTED|shop#1/);
});

test('the help puts every command under a purpose', async () => {
  const { text } = await run(['--help']);
  expect(text).toMatch(/^Commands to send logs:\n {2}append/m);
  expect(text).not.toContain('Commands:');
});

test.each(['topic', 'stream'])('%s delete asks in a terminal', async (noun) => {
  await served.client.topics.create('doomed');
  const refused = await run([noun, 'delete', 'doomed'], typing('\n'));
  expect([refused.code, refused.errors]).toEqual([1, expect.stringMatching(/^Delete .*nothing was deleted/)]);
  expect((await run([noun, 'delete', 'doomed'], typing('y\n'))).code).toBe(0);
  await served.client.topics.create('doomed');
  expect(await run([noun, 'delete', 'doomed', '--yes'], typing(''))).toMatchObject({ code: 0, errors: '' });
});

test('append takes the name of a file for a new topic only if lines are piped in', async () => {
  for (const options of [{}, typing('')]) {
    const { code, errors } = await run(['append', 'package.json'], options);
    expect([code, errors]).toEqual([2, expect.stringContaining('logboom append TOPIC package.json')]);
  }
  expect((await run(['read', 'package.json'])).errors).toMatch(/no topic "package.json".*\nSee `logboom topic list`/);
  expect((await run(['append', 'package.json'], { stdin: lines(3) })).text).toContain('appended 3 records');
});

test('context takes -C, which -A and -B override', async () => {
  await run(['append', 'near'], { stdin: lines(9) });
  expect((await run(['context', 'near', '4', '-A', '0', '-C', '1', '-o', 'raw'])).text).toBe('line 3\nline 4\n');
});

test('read shows the time that a record states, and says that its bounds go by another', async () => {
  await run(['append', 'old', '--time', 'auto'], { stdin: '2005-12-04T04:47:44Z error\n' });
  const whole = await run(['read', 'old']);
  expect(whole.text).toBe('0 2005-12-04T04:47:44.000Z 2005-12-04T04:47:44Z error\n');
  expect(whole.errors).not.toContain('the time of the append');
  expect((await run(['read', 'old', '--since', '2006-01-01'])).errors).toContain('go by the time of the append');
});
