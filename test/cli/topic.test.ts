import { expect, test } from 'vitest';
import { ServedCommands } from './served-commands.js';

const served = new ServedCommands(['--partitions=2']);
const { run } = served;

const json = async (...args: string[]): Promise<unknown> => JSON.parse((await run([...args, '-o', 'json'])).text);

test('a topic is made, listed, described, changed and deleted', async () => {
  expect((await run(['topic', 'create', 'web', '--shards', '2', '--retention-bytes', '1GiB'])).text).toBe(
    'created topic web with 2 shards\n',
  );
  await served.client.append('web', ['a']);
  const { appendTimeMs } = await served.client.append('web#1', ['b', 'c']);
  expect((await run(['topic', 'ls', 'we'])).text).toMatch(
    /^NAME +SHARDS +RECORDS .* RETENTION\nweb +2 +3 .* 1(\.0+)? GiB per shard\n$/,
  );
  const { text } = await run(['topic', 'describe', 'web']);
  expect(text).toMatch(/^records +3$/m);
  expect(text).toMatch(/^retention bytes 1(\.0+)? GiB per shard$/m);
  expect(text).toMatch(/^web#1 +\d +2 /m);

  await expect.poll(() => Date.now()).toBeGreaterThan(appendTimeMs + 1);
  expect(text).toMatch(/^search index +on$/m);
  expect((await run(['topic', 'update', 'web', '--index', 'off'])).text).toMatch(/^search index +off$/m);
  expect((await run(['topic', 'update', 'web', '--retention-age', '1ms', '--dry-run'])).text).toBe(
    'nothing was changed; retention would delete 3 of 3 records of web, in 2 of its 2 shards\n',
  );
  expect(await json('topic', 'update', 'web', '--shards', '3', '--retention-age', '1h')).toMatchObject({
    shard_count: 3,
    retention_age_ms: 3_600_000,
    index_disabled: true,
    retention_deletes: { records: 0 },
    shards: [{ next_seq: 1 }, { next_seq: 2 }, { name: 'web#2', retention_age_ms: 3_600_000 }],
  });
  expect((await run(['topic', 'rm', 'web'])).text).toBe('deleted topic web with 3 shards and 3 records\n');
  expect((await run(['stream', 'list', 'web'])).text).toBe('');
});

test('whatever creates a topic that keeps its records for ever says so, unless that was asked for', async () => {
  const errorsOf = async (line: string): Promise<string> => (await run(line.split(' '))).errors;
  for (const line of ['topic create kept-1', 'stream create kept-2', 'append kept-3 /dev/null']) {
    expect(await errorsOf(line), line).toMatch(/^kept-\d keeps its records for ever; `logboom topic update kept-\d /);
    expect(await errorsOf(line), line).toBe('');
  }
  for (const [at, flag] of ['--retention-age=0', '--retention-age=36h', '--keep-all=on'].entries())
    expect(await errorsOf(`topic create kept-${4 + at} ${flag}`), flag).toBe('');
  expect(await errorsOf('topic create kept-7 --retention-bytes=0')).toMatch(/^kept-7 keeps its records for ever/);
  expect((await run(['topic', 'list', 'kept-'])).text).toMatch(/^kept-4 .* for ever\nkept-5 .* 36h$/m);
});

test('a rate limit is set, shown and removed', async () => {
  await run(['topic', 'create', 'noisy', '--shards', '2', '--rate-limit', '2MiB/s']);
  expect((await run(['topic', 'describe', 'noisy'])).text).toMatch(
    /^rate limit +2MiB\/s \(1(\.0+)? MiB\/s per shard\)$/m,
  );
  expect(await json('topic', 'update', 'noisy', '--rate-limit', '5MB/s')).toMatchObject({ rate_limit: 5e6 });
  expect((await run(['topic', 'update', 'noisy', '--rate-limit', '5MB/min'])).errors).toContain('such as 5MB/s');
  expect((await run(['topic', 'update', 'noisy', '--rate-limit', 'none'])).text).not.toContain('rate limit');
});

test('refusals say what to do, and names are suggested and completed without shards', async () => {
  await run(['topic', 'create', 'orders', '--shards', '2']);
  const refusals: [string, number, string][] = [
    ['topic describe order', 1, 'Did you mean orders? See `logboom topic list`.'],
    ['topic delete nothing-like-it', 1, '`logboom topic create NAME`'],
    ['topic create orders', 1, '`logboom topic update`'],
    ['topic update orders --shards 1', 1, 'cannot shrink'],
    ['topic update orders', 2, 'nothing to change'],
    ['topic update orders --local-age 2d', 1, 'Set snapshots.repository on every node'],
    ['topic create none --shards 0', 2, 'at least 1'],
    ['stream delete orders#1', 1, '`logboom topic delete orders`'],
    ['stream update orders --retention-age 1d', 1, '`logboom topic update orders`'],
  ];
  for (const [line, code, advice] of refusals) {
    const result = await run(line.split(' '));
    expect(result.code, line).toBe(code);
    expect(result.errors, line).toContain(advice);
  }
  expect((await run(['__complete', '--', 'topic', 'describe', 'or'])).text).toBe('orders\n');
});
