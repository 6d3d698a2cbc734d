/** `consume` and `group`. */
import { exec } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { shardName } from '../../src/lib/base/shards.js';
import { exitOf, startProcess } from './command-runner.js';
import type { CommandOptions, CommandResult } from './command-runner.js';
import { lines, ServedCommands } from './served-commands.js';
import { needsLinux } from '../support/linux.js';
import { logboomScript } from '../support/processes/launcher.js';

const served = new ServedCommands(['--partitions=2', '--retention-check-interval-ms=100']);

const run = (line: string, options?: CommandOptions): Promise<CommandResult> => served.run(line.split(' '), options);

const json = async (line: string): Promise<unknown[]> =>
  (await run(`${line} -o json`)).text
    .split('\n')
    .slice(0, -1)
    .map((text) => JSON.parse(text) as unknown);

async function makeTopic(topic: string, counts: readonly number[]): Promise<void> {
  await served.client.topics.create(topic, { shards: counts.length });
  for (const [shard, count] of counts.entries())
    await served.client.append(shardName(topic, shard), lines(count).split('\n').slice(0, -1));
}

test('consume goes on where the group stopped, in each output format', async () => {
  await makeTopic('web', [6]);
  await makeTopic('api', [1]);
  expect((await run('consume web -g a -n 2 -o raw')).text).toBe(lines(2));
  expect((await run('consume web -g a -n 1')).text).toMatch(/^#0 2 20\S+Z line 2\n$/);
  expect(await json('consume web -g a -n 1')).toMatchObject([{ topic: 'web', shard: 0, seq: 3, value: 'line 3' }]);
  const rest = await run('consume web,api -g a --until-end');
  expect(rest.text.match(/^\S+ \d+/gm)?.sort()).toEqual(['api#0 0', 'web#0 4', 'web#0 5']);
  expect(await run('consume web,api -g a --until-end')).toMatchObject({ code: 0, text: '', errors: '' });
  expect(await run('consume web -g late --start newest --until-end')).toMatchObject({ code: 0, text: '' });
});

test('an interrupt commits what was printed, and leaves', async () => {
  await makeTopic('stopped', [3]);
  const interrupt = new AbortController();
  const result = await run('consume stopped -g b -o raw', {
    signal: interrupt.signal,
    onOutput: () => interrupt.abort(),
  });
  expect(result).toMatchObject({ code: 0, text: lines(3) });
  expect(await json('group describe b')).toMatchObject([{ member_count: 0, lag_records: 0 }]);
});

test('a reader that goes away, as head does, leaves the rest uncommitted', async () => {
  await served.client.topics.create('long');
  await served.client.append('long', Array<string>(3000).fill('x'.repeat(1000)));
  const child = startProcess(['consume', 'long', '-g', 'head', '-o', 'raw'], served.env);
  await once(child.stdout!, 'readable');
  child.stdout!.destroy();
  expect(await exitOf(child)).toEqual({ code: 0, signal: null, errors: '' });
  // The first page is larger than a pipe.
  expect(await json('group describe head')).toMatchObject([{ member_count: 0, lag_records: 3000 }]);
});

test('a pipe that takes more than head uses gives a warning, and -n gives none', async () => {
  await makeTopic('piped', [100]);
  const piped = (flags: string): Promise<{ stdout: string; stderr: string }> =>
    promisify(exec)(`"${process.execPath}" "${logboomScript}" consume piped -o raw ${flags} | head -n 3`, {
      env: { ...process.env, ...served.env },
    });
  const [all, few] = await Promise.all([piped('-g all --until-end'), piped('-g few -n 3')]);
  expect(all.stdout).toBe(lines(3));
  expect(all.stderr).toMatch(/^warning: .* group all skips those that its reader leaves unused.*\n$/);
  expect(few).toEqual({ stdout: lines(3), stderr: '' });
  expect(await json('group describe few')).toMatchObject([{ lag_records: 97 }]);
});

test('an output that cannot be written is a failure, and commits nothing', async (context) => {
  needsLinux(context, '/dev/full');
  await makeTopic('full', [3]);
  const full = openSync('/dev/full', 'w');
  const child = startProcess(['consume', 'full', '-g', 'full', '--until-end'], served.env, full);
  closeSync(full);
  expect(await exitOf(child)).toMatchObject({ code: 1, errors: expect.stringContaining('ENOSPC') as string });
  expect(await json('group describe full')).toMatchObject([{ member_count: 0, lag_records: 3 }]);
});

test('lost records are shown by describe, and reported by consume in every format', async () => {
  await makeTopic('short', [10]);
  for (const group of ['text', 'json']) await run(`group reset ${group} --topic short --to-seq 4`);
  await served.client.topics.update('short', { retentionAgeMs: 1000 });
  await expect.poll(async () => (await served.client.streams.get('short')).firstSeq).toBe(10);
  expect((await run('group describe text')).text).toMatch(/LOST\nshort +0 +- +4 +10 +0 +- +6\n$/);
  expect(await run('consume short -g text --until-end')).toMatchObject({
    code: 0,
    errors: 'lost 6 records to retention: short shard 0, seq 4 to 9\n',
  });
  expect(JSON.parse((await run('consume short -g json --until-end -o json')).errors)).toEqual({
    lost: { topic: 'short', shard: 0, first_seq: 4, next_seq: 10 },
  });
  expect((await run('consume short -g text --until-end')).errors).toBe('');
});

test('reset, hold, list and delete', async () => {
  await makeTopic('orders', [10, 20]);
  const positions = async (): Promise<number[]> =>
    (await served.client.groups.checkpoints('billing')).map(({ nextSeq }) => nextSeq);
  await run('group reset billing --topic orders --to newest');
  expect((await run('group reset billing --to oldest --dry-run')).text).toBe(
    `TOPIC   SHARD  FROM  TO  EFFECT
orders      0    10   0  repeats 10 records
orders      1    20   0  repeats 20 records
nothing was changed; this would reset 2 checkpoints of group billing
`,
  );
  expect(await positions()).toEqual([10, 20]);
  await run('group reset billing --to-time 1h');
  expect(await json('group reset billing --topic orders --shard 1 --to-seq 15')).toEqual([
    { name: 'billing', dry_run: false, resets: [{ topic: 'orders', shard: 1, old_next_seq: 0, new_next_seq: 15 }] },
  ]);
  expect(await positions()).toEqual([0, 15]);
  expect((await run('group ls --topic orders')).text).toMatch(/\nbilling +- +0 +15 +[\d.]+ s +orders\n$/);
  expect((await run('group hold billing --topic orders --bytes 1MiB')).code).toBe(0);
  expect((await run('group describe billing')).text).toMatch(
    /^lag +15 records, .* behind\nhold +1(\.0+)? MiB of each/m,
  );
  expect(await json('group hold billing --topic orders --bytes 0')).toEqual([{ name: 'billing', holds: [] }]);
  expect((await run('group rm billing')).text).toBe('deleted group billing\n');
  expect(await json('group list --topic orders')).toEqual([]);
});

test('describe shows members within 80 columns, and their text stays text', async () => {
  await makeTopic('shown', [1, 1]);
  const consumer = served.client.consume('shown', { group: 'shown', clientId: 'a\u202eb' });
  await consumer[Symbol.asyncIterator]().next();
  const { text } = await run('group describe shown', { terminal: true });
  expect(text).toMatch(new RegExp(`^ +1 +a\\\\u202eb +2 +.* ago +${consumer.memberId}$`, 'm'));
  expect(text).toMatch(/^shown +1 +1 +0 +1 +1 /m);
  expect(text.split('\n').filter((line) => line.length > 80)).toEqual([]);
  expect((await run('group delete shown')).errors).toMatch(
    /GROUP_IN_USE\)\nSee `logboom group describe NAME` for its members\./,
  );
  await consumer.close();
});

test('mistakes get advice, and names are completed', async () => {
  await makeTopic('payments', [1]);
  for (const group of ['ledger', 'led;ger']) await run(`group reset ${group} --topic payments --to oldest`);
  for (const [line, code, advice] of [
    ['consume payments', 2, 'required option -g, --group'],
    ['consume , -g g', 2, 'no topic'],
    ['consume paymnets -g g', 1, 'Did you mean payments?'],
    ['consume nope -g g', 1, 'no topic "nope"'],
    ['group describe ledgre', 1, 'no group "ledgre" (GROUP_NOT_FOUND)\nDid you mean ledger? See `logboom group list`.'],
    ['group reset ledger', 2, 'no target position'],
    ['group reset ledger --to oldest --to-seq 1', 2, 'cannot be used with'],
    ['group reset ledger --shard 0 --to oldest', 2, '--shard needs --topic'],
    ['group reset ledger --to-seq 99', 1, 'logboom topic describe'],
    ['groups', 2, 'did you mean group list?'],
  ] as const) {
    const result = await run(line);
    expect([line, result.code, result.errors]).toEqual([line, code, expect.stringContaining(advice)]);
  }
  expect((await run('__complete -- group describe led')).text).toBe('ledger\n');
  expect((await run('__complete -- consume payments --group led')).text).toBe('ledger\n');
  expect((await run('__complete -- group hold ledger --topic pay')).text).toBe('payments\n');
});
